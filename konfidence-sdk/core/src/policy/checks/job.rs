//! The check `job`: one Job for each run, from a template of the cluster's admin (G63).

use std::sync::Arc;

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::policy::{Job, JobCheck, Outcome, PREVIEW_HEADER};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{Checking, Reading, Run};
use crate::clock::after;
use crate::condition::cut;
use crate::kernel::{Facts, OnFailure, Plan, Reader, Seen, Step, Write, controller_of};
use crate::naming::fnv;
use crate::policy::Action;
use crate::store::{Key, ObjectStore, StoreError};

const TEMPLATE_LABEL: &str = "konfidence.cloud/check-template";
const TEMPLATE_KEY: &str = "job.yaml";
/// Time between two reads of a Job. It is created only after as long, because a Gateway may report a route before it applies it.
const POLL: SignedDuration = SignedDuration::from_secs(3);
/// Time after which a Job that could not be created is tried again.
const RETRY: SignedDuration = SignedDuration::from_secs(15);

#[derive(Debug)]
pub(super) enum CheckJob {
    Stored(Arc<Job>),
    Wanted(Box<Job>),
    /// Why there can be none.
    Impossible(String),
}

pub(super) async fn load<S: ObjectStore<Job> + ObjectStore<ConfigMap> + ?Sized>(
    read: &Reader<'_, S>,
    run: &Run,
    check: &str,
    templates: &str,
    wanted: &JobCheck,
) -> Result<CheckJob, StoreError> {
    let (namespace, owner) = &run.owner;
    let name = format!("check-{}-{}", cut(check, 30), fnv(&format!("{}/{check}", run.attempt), 13));
    Ok(match read.live().optional().get(&Key::<Job>::new(namespace, &name)).await? {
        Seen::Found(job) if controller_of(&*job).is_some_and(|it| it.uid == owner.uid) => CheckJob::Stored(job),
        Seen::Absent => {
            let key = Key::<ConfigMap>::new(templates, &wanted.template);
            match from_template(read.live().get(&key).await?.found().map(|it| &**it), run, &name) {
                Ok(job) => CheckJob::Wanted(Box::new(job)),
                Err(why) => {
                    CheckJob::Impossible(format!("its template, ConfigMap {key}, {why}; ask the cluster's admin"))
                }
            }
        }
        Seen::NotServed => CheckJob::Impossible("this server has no Jobs; use a cluster".into()),
        _ => CheckJob::Impossible(format!("Job {name} exists with another owner; delete it")),
    })
}

fn from_template(template: Option<&ConfigMap>, run: &Run, name: &str) -> Result<Job, String> {
    let template = template.filter(|it| it.labels().get(TEMPLATE_LABEL).is_some_and(|value| value == "true"));
    let template = template.ok_or_else(|| format!("does not exist, or lacks the label {TEMPLATE_LABEL}=true"))?;
    let text = template
        .data
        .as_ref()
        .and_then(|data| data.get(TEMPLATE_KEY))
        .ok_or_else(|| format!("has no key {TEMPLATE_KEY}"))?;
    // Tenants read this message, and may not read the template.
    let parsed = serde_saphyr::from_str_with_options(text, serde_saphyr::options! { with_snippet: false });
    let mut job: Value = parsed.map_err(|error| format!("is not YAML: {error}"))?;
    if job["kind"] != "Job" || !job["spec"]["template"]["spec"]["containers"].is_array() {
        return Err("is not a Job with containers".into());
    }
    let preview = format!("{PREVIEW_HEADER}: {}", run.preview.as_ref().unwrap_or(&run.id));
    let variables =
        [("VECTOR_ID", &run.id), ("STAGE", &run.stage), ("NAMESPACE", &run.namespace), ("PREVIEW_HEADER", &preview)];
    let variables = variables.into_iter().chain(run.host.as_ref().map(|host| ("HOST", host)));
    let suffix = run.own_services.iter().find_map(|(name, own)| own.strip_prefix(name)).map(str::to_owned);
    let variables = variables.chain(suffix.as_ref().map(|suffix| ("SUFFIX", suffix)));
    let variables: Vec<_> =
        variables.map(|(name, value)| json!({"name": format!("KONFIDENCE_{name}"), "value": value})).collect();
    for list in ["initContainers", "containers"] {
        let containers = job["spec"]["template"]["spec"].get_mut(list).and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten().filter(|it| it.is_object()) {
            // Ours come first, so that the template's own can refer to them.
            container["env"] =
                variables.iter().chain(container["env"].as_array().into_iter().flatten()).cloned().collect();
        }
    }
    // It is the evidence, so it has to outlast the run. One that disappeared would run again.
    let longest = run.duration.saturating_add(run.timeout).as_secs().clamp(1, 1 << 30);
    job["spec"]["ttlSecondsAfterFinished"] = (longest + 24 * 3600).into();
    for (field, default) in [("backoffLimit", 0), ("activeDeadlineSeconds", longest)] {
        if job["spec"][field].is_null() {
            job["spec"][field] = default.into();
        }
    }
    let (labels, annotations) = (&job["metadata"]["labels"], &job["metadata"]["annotations"]);
    let metadata = json!({"name": name, "namespace": run.owner.0, "ownerReferences": [run.owner.1], "labels": labels, "annotations": annotations});
    serde_json::from_value(json!({"metadata": metadata, "spec": job["spec"]}))
        .map_err(|error| format!("has invalid metadata: {error}"))
}

impl Run {
    pub(super) fn follow_job<D: Checking>(&self, facts: &Facts<'_, D>, job: &CheckJob, plan: &mut Plan<D>) -> Reading {
        let refusal =
            facts.failures.iter().filter(|it| it.step.action == Action::CreateJob).find_map(|it| it.failure());
        let (reading, pause) = match (job, refusal) {
            (CheckJob::Stored(job), _) => (verdict(job), POLL),
            (CheckJob::Impossible(why), _) => (Reading::inconclusive(why), RETRY),
            (CheckJob::Wanted(_), Some(refusal)) => {
                (Reading::inconclusive(format!("its Job cannot be created: {refusal}")), RETRY)
            }
            (CheckJob::Wanted(job), None) => {
                if facts.now < after(self.since, POLL) {
                    plan.wake_at(after(self.since, POLL));
                } else {
                    plan.push(Step::write(Action::CreateJob, Write::create(&**job)).on_failure(OnFailure::INFORM));
                }
                return Reading::inconclusive("its Job is being created");
            }
        };
        if reading.outcome == Outcome::Inconclusive {
            plan.wake_at(after(facts.now, pause));
        }
        reading.at(self.since)
    }
}

fn verdict(job: &Job) -> Reading {
    let (status, name, namespace) =
        (job.status.clone().unwrap_or_default(), job.name_any(), job.namespace().unwrap_or_default());
    let holds = |type_: &str| status.conditions.iter().find(|it| it.type_ == type_ && it.status == "True");
    match (holds("Failed"), holds("Complete")) {
        (Some(failed), _) => Reading::new(
            Outcome::Failed,
            format!("its Job has failed ({}); see `kubectl logs job/{name} -n {namespace}`", failed.reason),
        ),
        (None, Some(_)) if status.succeeded > 0 => Reading::new(Outcome::Passed, format!("Job {name} is complete")),
        _ if status.ready > 0 => Reading::inconclusive(format!("Job {name} is running")),
        _ => Reading::inconclusive(format!(
            "its Job has no running pod; if that lasts, see `kubectl describe job,pod -l job-name={name} -n {namespace}`"
        )),
    }
}
