//! Tables for the rules, on a Stage with one component that is built by hand.

mod goal;
mod message;
mod watching;
mod writing;

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::json;

use crate::Remote;
use crate::exchange::Answer;
use crate::fields::{self, Values};
use crate::load::{StageVector, View};
use crate::record::{Pending, Phase, Record, Release};
use crate::versions::versions_in_name;

const NOW: Timestamp = Timestamp::UNIX_EPOCH;

fn stage_vector(tag: &str) -> StageVector {
    StageVector { id: format!("prod-{tag}"), vector: format!("git//versions:web={tag}") }
}

/// Returns a Stage on which `v1` is committed and active, and which asks for `wanted`.
fn view(wanted: &str) -> View {
    let git = json!({
        "url": "https://git.example/deploy", "branch": "main", "observe": [],
        "fields": [{"component": "web", "file": "values.yaml", "path": "tag"}],
    });
    let metadata = json!({"namespace": "shop", "name": "prod"});
    let spec = json!({"type": "konfidence.cloud/git", "connection": {"type": "local"}, "git": git});
    let stage = json!({"metadata": metadata, "spec": {"vector": stage_vector(wanted).vector}});
    let mut view = View {
        stage: Arc::new(serde_json::from_value(stage).unwrap()),
        deployment_target: Arc::new(serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()),
        target: serde_json::from_value(git).unwrap(),
        record: Record::default(),
        record_fault: None,
        wanted: stage_vector(wanted),
        active: Some(stage_vector("v1")),
        deployments: Vec::new(),
        project: "shop".into(),
        remote: Ok(Remote::new("https://git.example/deploy", "main")),
        siblings: Vec::new(),
        observed: Vec::new(),
        app: None,
        landscape: "prod".into(),
        failing_apps: Vec::new(),
        source: crate::load::source::Source::default(),
        promotion: None,
        template: None,
        source_vector: None,
        exchange: None,
        reading: None,
    };
    for vector in ["v1", "v2", "v3"].map(|tag| stage_vector(tag).vector) {
        view.record.versions.insert(vector.clone(), versions_in_name(&vector).unwrap());
    }
    view.record.committed = Some(release(&view, "v1", Phase::Running));
    view
}

fn values(view: &View, tag: &str) -> Values {
    fields::render(&view.target.fields, &versions_in_name(&stage_vector(tag).vector).unwrap()).unwrap()
}

/// Returns the release that replaces `v1` by `tag`.
fn release(view: &View, tag: &str, phase: Phase) -> Release {
    let StageVector { id, vector } = stage_vector(tag);
    let (values, replaced) = (values(view, tag), values(view, "v1"));
    Release { id, vector, phase, values, replaced, changed: ["web".into()].into(), ..Release::default() }
}

/// Gives the Stage an open pull request for `tag`.
fn propose(view: &mut View, tag: &str) {
    view.target.pull_request = true;
    let release = release(view, tag, Phase::Proposing);
    view.record.pending = Some(Pending { release, number: Some(1), ..Pending::default() });
}

/// Returns the answer of a branch that has `tag`.
fn answer(view: &View, tag: &str) -> Answer {
    let mut answer = Answer::default();
    (answer.head, answer.values) = ("head".into(), values(view, tag));
    answer
}
