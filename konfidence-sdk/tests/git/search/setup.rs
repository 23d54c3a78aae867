//! The set-up of a project with apps: with the controllers running between any two of its writes, and with slow controllers.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::ByteString;
use konfidence_sdk::git::Credentials;
use konfidence_sdk::project::SetupHost;
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::store::Precondition;
use konfidence_sdk::store::engine::{Document, EngineError, Scope};
use konfidence_sdk::types::policy::Author;
use konfidence_sdk_git::project::internal::Apps;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::facts::{Images, Settings};
use super::ready;
use super::starts::{MERGE, Start};
use super::world::{Running, World};
use crate::host::URL;

/// All stages that have a file and a cluster.
pub(super) const STAGES: [&str; 4] = ["dev", "staging", "qa", "prod"];

fn file(settings: &Settings) -> String {
    let stages = settings.all_stages().into_iter().map(|stage| {
        let keys = match &*stage {
            "prod" => settings.prod.clone(),
            "qa" if settings.has_sibling => format!("from: {}", settings.stages[settings.stages.len() - 2]),
            _ if settings.has_pull_requests_everywhere => "pullRequest: true".into(),
            _ => "approval: false".into(),
        };
        // Without a watch, a version that crashes in staging stays there, which leaves more to go wrong.
        let times = if stage == "staging" { "soak: 0s, watch: 0s, " } else { "soak: 0s, " };
        let soak = if settings.has_no_wait { times } else { "" };
        format!("  {stage}: {{cluster: {stage}, {soak}{keys}}}\n")
    });
    let field =
        |path, image| format!("{{file: '{{stage}}/{{app}}.yaml', path: {path}, image: registry.example/{image}}}");
    let second = if settings.images == Images::Two { field("worker", "worker") } else { String::new() };
    let apps = if settings.has_neighbour {
        "[{fields: [{file: '{stage}/{app}.yaml', path: tag}], argocd: 'argocd/{app}'}]".into()
    } else {
        format!("[{{fields: [{}, {second}], argocd: argocd/cart}}]", field("tag", "cart"))
    };
    format!(
        "project: shop\ngit: {{url: '{URL}', gateAllPullRequests: true}}\nrequireRunningPod: true\napps: {apps}\nstages:\n{}{}",
        stages.collect::<String>(),
        settings.team.map(super::teams::in_file).unwrap_or_default()
    )
}

/// Returns the objects of a project with `components` whose stages have 1.0.0. CI names a version by promoting it to dev.
fn with_components(settings: &Settings) -> Vec<Value> {
    let object = |kind: &str, namespace: &str, name: &str, spec: Value| {
        let metadata = json!({"namespace": namespace, "name": name});
        json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
    };
    let namespace = |metadata: Value| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
    let observed = STAGES.iter().flat_map(|stage| [format!("Application/argocd/{stage}"), format!("Pod/{stage}/*")]);
    let paths = STAGES.map(|stage| format!("{stage}/"));
    let access = json!([{"url": URL, "branch": "main", "paths": paths, "observe": observed.collect::<Vec<_>>()}]);
    let mut objects = vec![
        namespace(json!({"name": "shop", "annotations": {"konfidence.cloud/git-access": access.to_string()}})),
        object("VectorTemplate", "shop", "git", json!({"uploadTarget": "git//versions", "components": []})),
    ];
    let reference = |stage: &str| json!({"kind": "Stage", "landscape": stage, "name": "cart"});
    for (index, stage) in settings.stages.iter().enumerate() {
        let (home, source) = (format!("shop-{stage}"), index.checked_sub(1).map(|index| &settings.stages[index]));
        let git = json!({
            "url": URL, "branch": "main", "observe": [format!("Application/argocd/{stage}")], "flow": {"source": source, "soak": "0s"},
            "fields": [{"component": "cart", "file": format!("{stage}/cart.yaml"), "path": "tag"}],
            "pullRequest": stage == "prod" && settings.prod == MERGE,
        });
        let target = json!({"type": "konfidence.cloud/git", "connection": {"type": "local"}, "git": git});
        let from = source.map_or(json!({"kind": "VectorTemplate", "name": "git"}), |source| reference(source));
        let flow = json!({"source": from, "target": reference(stage), "requireApproval": false});
        let mut flow = object("VectorPromotionConfig", "shop", &format!("to-{stage}"), flow);
        if source.is_some() {
            flow["metadata"]["annotations"] = json!({"konfidence.cloud/require-source-active": "0s"});
        }
        objects.extend([
            namespace(json!({"name": home, "labels": {konfidence_sdk::types::label::ADOPTABLE_BY: "shop"}})),
            object("Landscape", "shop", stage, json!({"namespace": home})),
            object("DeploymentTarget", &home, "git", target),
            object("Stage", &home, "cart", json!({"vector": "git//versions:cart=1.0.0"})),
            flow,
        ]);
    }
    objects
}

impl World {
    /// Creates an object, or gives it this spec and these annotations. Kinds that no controller reads are left out.
    pub(super) fn apply(&self, object: &Value) {
        let Some(collection) = self.collection(object["kind"].as_str().unwrap()) else { return };
        let [namespace, name] = ["namespace", "name"].map(|key| object["metadata"][key].as_str().unwrap_or_default());
        let changed = |stored: &Document| {
            let mut json = stored.json().clone();
            json_patch::merge(&mut json["metadata"], &object["metadata"]);
            if object["spec"].as_object().is_some_and(|spec| !spec.is_empty()) {
                json["spec"] = object["spec"].clone();
            }
            Ok::<_, EngineError>(json)
        };
        if collection.create(object.clone(), Scope::Whole).is_err() {
            collection
                .update(namespace, name, &Precondition { uid: None, resource_version: None }, Scope::Whole, changed)
                .unwrap();
        }
    }
}

struct Admin<'a, 'b> {
    running: &'a Running<'b>,
    verdict: RefCell<Result<(), String>>,
}

impl Admin<'_, '_> {
    fn note(&self, verdict: Result<(), String>) {
        _ = self.verdict.replace_with(|earlier| earlier.clone().and(verdict));
    }
}

impl SetupHost for Admin<'_, '_> {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        self.running.world.apply(object);
        self.note(self.running.reconcile());
        Ok(())
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Author::new("admin", Vec::new()))
    }

    async fn pause(&self, _: Duration) {
        self.note(self.running.tick());
    }
}

impl Running<'_> {
    /// Sets the project up with these settings, and returns the lines of its plan about releases that wait.
    pub(super) fn set_up(&self, settings: Settings) -> Result<Vec<String>, String> {
        let world = self.world;
        if settings.has_components {
            for object in &with_components(&settings) {
                world.apply(object);
            }
            world.facts().settings = settings;
            return Ok(Vec::new());
        }
        let apps = Apps::parse(&file(&settings)).unwrap().unwrap();
        world.facts().settings = settings;
        let expansion = apps.expand(&ready(apps.read(&*world.host, &Credentials::default())).unwrap()).unwrap();
        let project = world.project();
        let changes = ready(project.compare_apps(&expansion)).unwrap();

        let keys = STAGES.iter().map(|stage| (format!("cluster.{stage}"), *stage)).chain([("url".into(), URL)]);
        let data: BTreeMap<_, _> = keys.map(|(key, text)| (key, ByteString(text.into()))).collect();
        let mut common = vec![
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "konfidence-system"}}),
            json!({
                "apiVersion": "v1", "kind": "Secret", "data": data,
                "metadata": {"namespace": "konfidence-system", "name": "git-shop"},
            }),
        ];
        common.extend(expansion.common_objects(
            &changes,
            true,
            &konfidence_sdk_git::project::internal::SetupRecord::default(),
        ));
        // A move between the teams changes no policy, so none has to wait for the Stages.
        let has_teams = world.facts().settings.team.is_some();
        common.extend(expansion.as_stored().0.iter().filter(|_| has_teams).map(|policy| {
            let metadata = json!({"namespace": "shop", "name": policy.metadata.name, "labels": policy.labels()});
            json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": metadata, "spec": policy.spec})
        }));
        let admin = Admin { running: self, verdict: RefCell::new(Ok(())) };
        for stage in changes.gone.values() {
            ready(project.detach_from_git(stage)).unwrap();
            admin.note(self.reconcile());
        }
        ready(project.set_up_apps(&expansion, &common, &admin))
            .map_err(|error| format!("the set-up fails: {error}"))?;
        admin.verdict.into_inner().map(|()| changes.offered_again)
    }
}

/// Stands in for controllers that give one of these Stages a vector every minute, starting with the last.
struct SlowControllers<'a> {
    world: &'a World,
    stages: RefCell<Vec<Value>>,
    seconds: Cell<u64>,
}

impl SetupHost for SlowControllers<'_> {
    async fn apply(&self, _: &Value) -> Result<(), PushesError> {
        Ok(())
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Author::new("admin", Vec::new()))
    }

    async fn pause(&self, time: Duration) {
        self.seconds.set(self.seconds.get() + time.as_secs());
        if self.seconds.get().is_multiple_of(60)
            && let Some(stage) = self.stages.borrow_mut().pop()
        {
            self.world.apply(&stage);
        }
    }
}

#[test]
fn the_set_up_waits_for_as_long_as_further_stages_read_git() {
    // The number of Stages that never get a vector, the result, and its time.
    for (stuck, is_ok, seconds) in [(0, true, 180), (1, false, 270), (3, false, 90)] {
        let world = World::restore(Start::named("nothing waits").world());
        let apps = Apps::parse(&file(&world.facts().settings)).unwrap().unwrap();
        let expansion = apps.expand(&ready(apps.read(&*world.host, &Credentials::default())).unwrap()).unwrap();
        let mut stages = Vec::new();
        for stage in &expansion.stages {
            let metadata = json!({"namespace": stage.environment.namespace, "name": stage.app});
            let with = |vector| json!({"kind": "Stage", "metadata": metadata, "spec": {"vector": vector}});
            world.apply(&with(""));
            stages.push(with("git//versions:cart=1.0.0"));
        }
        let host = SlowControllers { world: &world, stages: stages.split_off(stuck).into(), seconds: Cell::new(0) };
        let result = ready(world.project().set_up_apps(&expansion, &[], &host));
        assert_eq!((result.is_ok(), host.seconds.get()), (is_ok, seconds), "{stuck}: {result:?}");
    }
}
