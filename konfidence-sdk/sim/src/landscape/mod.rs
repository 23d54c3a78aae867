//! Landscapes in the simulator: two parents with one project label, whose Landscapes compete for three namespaces.

mod check;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, label};
use serde_json::{Value, json};

pub use self::check::LandscapeChecker;
use super::{Author, Cluster, Plug, Scenario, Violation, World, violates};
use konfidence_sdk_core::naming::managed_namespace;
use konfidence_sdk_core::store::Key;
use konfidence_sdk_core::store::engine::Document;
use konfidence_sdk_landscape::{Landscapes, MANAGER};

const PROJECT: &str = "bakery";
const PARENTS: [&str; 2] = [PROJECT, "confectionery"];
const NAMES: [&str; 2] = ["eu", "us"];
/// The namespace that Landscapes ask for by name.
const NAMED: &str = "menu";
const LABELS: [&str; 5] = [label::MANAGED_BY, label::TYPE, label::LANDSCAPE, label::PROJECT, label::PARENT];
/// The finalizer that stands for the contents of a namespace, and the time that their deletion takes.
const CONTENTS: (&str, SignedDuration) = ("example.com/contents", SignedDuration::from_mins(1));

/// What users do to a Landscape, or to a namespace that one may want.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ProjectAction {
    /// The Landscape is created, with or without `spec.namespace`.
    CreateLandscape,
    /// The Landscape is deleted.
    DeleteLandscape,
    /// The status of the Landscape is set to any namespace and project.
    Forge,
    /// A namespace is created without our labels.
    CreateNamespace,
    /// A namespace is deleted.
    DeleteNamespace,
    /// A namespace gets contents, which the simulated namespace controller takes a minute to delete.
    Fill,
    /// A namespace gets a finalizer that only a user removes.
    Hold,
    /// A namespace loses its finalizers.
    Release,
    /// A namespace loses one of our labels.
    Unlabel,
    /// A namespace gets the labels of the Landscape, with or without `parent`.
    Relabel,
}

/// The plug of the landscape domain.
#[derive(Clone, Debug, Default)]
pub struct Projects {
    /// Whether a user has changed labels, which can orphan a namespace.
    has_relabelled: bool,
}

impl Projects {
    /// Draws a scenario with all actions. Three in four have no resyncs, since a Landscape heals by watch (R62).
    pub fn scenario(seed: u64) -> Scenario<Self> {
        use ProjectAction as A;
        let mut scenario = Scenario::new("landscapes", Self::default())
            .with(&[(A::CreateLandscape, 3), (A::DeleteLandscape, 2), (A::Forge, 2), (A::CreateNamespace, 1)])
            .with(&[(A::DeleteNamespace, 2), (A::Fill, 1), (A::Hold, 1), (A::Release, 2)])
            .with(&[(A::Unlabel, 1), (A::Relabel, 1)])
            .randomized(seed);
        // The world begins empty, and many actions need an object.
        scenario.faults.act *= 6;
        Scenario { resyncs: seed.is_multiple_of(4), controllers: 1 + usize::from(seed.is_multiple_of(3)), ..scenario }
    }
}

impl Plug for Projects {
    type Domain = Landscapes;
    type Action = ProjectAction;
    type Checker = LandscapeChecker;

    const LIVENESS: &'static str = "R62";

    fn process(&self) -> Landscapes {
        Landscapes::default()
    }

    fn checker(scenario: &Scenario<Self>, cluster: &Cluster) -> LandscapeChecker {
        LandscapeChecker { store: cluster.store().clone(), keys: scenario.plug.keys() }
    }

    fn keys(&self) -> Vec<Key<Landscape>> {
        PARENTS.into_iter().flat_map(|parent| NAMES.map(|name| Key::new(parent, name))).collect()
    }

    fn populate(&mut self, cluster: &Cluster) {
        cluster.create(&Key::<Namespace>::cluster(PARENTS[1]), labelled(&json!({label::PROJECT: PROJECT})));
    }

    fn act(&mut self, cluster: &Cluster, action: ProjectAction, key: usize, pick: usize) -> Option<String> {
        let key = self.keys().into_iter().nth(key)?;
        let name = NAMES.get(pick % 3).map_or_else(|| NAMED.to_owned(), |name| managed_namespace(PROJECT, name));
        let (namespace, pick) = (Key::<Namespace>::cluster(&name), pick / 3);
        let mut relabel =
            |labels| cluster.patch(&namespace, &labelled(&labels)).inspect(|_| self.has_relabelled = true);
        match action {
            ProjectAction::CreateLandscape => {
                let spec = if pick.is_multiple_of(2) { json!({"namespace": NAMED}) } else { json!({}) };
                cluster.create(&key, json!({"spec": spec}))
            }
            ProjectAction::DeleteLandscape => cluster.delete(&key),
            ProjectAction::Forge => {
                cluster.patch(&key, &json!({"status": {"namespace": name, "projectName": PARENTS[pick % 2]}}))
            }
            ProjectAction::CreateNamespace => {
                cluster.create(&namespace, labelled(&json!({"example.com/team": "ovens"})))
            }
            ProjectAction::DeleteNamespace => cluster.delete(&namespace),
            ProjectAction::Fill => set_finalizers(cluster, &namespace, &[CONTENTS.0]),
            ProjectAction::Hold => set_finalizers(cluster, &namespace, &["example.com/hold"]),
            ProjectAction::Release => set_finalizers(cluster, &namespace, &[]),
            ProjectAction::Unlabel => relabel(json!({LABELS[pick % LABELS.len()]: null})),
            ProjectAction::Relabel => relabel(json!({
                label::MANAGED_BY: MANAGER, label::LANDSCAPE: key.name(), label::PROJECT: PROJECT,
                label::PARENT: pick.is_multiple_of(2).then(|| key.namespace()),
            })),
        }
    }

    fn next_tick(&self, cluster: &Cluster) -> Option<Timestamp> {
        next_emptied(cluster).map(|(at, _)| at)
    }

    fn tick(&mut self, cluster: &Cluster, _: usize) -> Option<String> {
        set_finalizers(cluster, &next_emptied(cluster)?.1, &[])
    }

    fn describe(kind: &str, object: &Document) -> String {
        let part = if kind == "Namespace" { "/metadata/labels" } else { "/status" };
        object.json().pointer(part).map(Value::to_string).unwrap_or_default()
    }

    /// Checks the world at rest, then deletes every Landscape and checks that nothing is left behind.
    fn settle(world: &mut World<Self>) -> Result<(), Violation> {
        // No timer (R62): however long one waits, the only wake-ups are those that earlier faults have left.
        world.run_for(SignedDuration::MAX, 20, |_| Ok(false))?;
        world.check_rest()?;
        let has_relabelled = world.edit(Author::User, |plug, cluster| {
            for (namespace, _) in cluster.all() {
                set_finalizers(cluster, &namespace, &[]);
            }
            for landscape in plug.keys() {
                cluster.delete(&landscape);
            }
            plug.has_relabelled
        })?;
        world.come_to_rest()?;
        if let Some((key, _)) = world.cluster().all::<Landscape>().first() {
            return violates("R63", format!("{key} keeps its finalizer"));
        }
        // A create has no precondition: that of a paused controller can arrive after another released the Landscape.
        let may_leak = has_relabelled || world.scenario().controllers > 1;
        let is_ours = |namespace: &Document| namespace.json()["metadata"]["labels"][label::MANAGED_BY] == MANAGER;
        match world.cluster().all::<Namespace>().iter().find(|(_, namespace)| is_ours(namespace)) {
            Some((key, _)) if !may_leak => violates("R63", format!("namespace {key} is left behind")),
            _ => Ok(()),
        }
    }
}

fn labelled(labels: &Value) -> Value {
    json!({"metadata": {"labels": labels}})
}

fn set_finalizers(cluster: &Cluster, namespace: &Key<Namespace>, finalizers: &[&str]) -> Option<String> {
    let finalizers = Some(finalizers).filter(|finalizers| !finalizers.is_empty());
    cluster.patch(namespace, &json!({"metadata": {"finalizers": finalizers}}))
}

/// Returns the terminating namespace whose contents are gone first, and when.
fn next_emptied(cluster: &Cluster) -> Option<(Timestamp, Key<Namespace>)> {
    let filled = cluster.all().into_iter().filter(|(_, it)| it.json()["metadata"]["finalizers"][0] == CONTENTS.0);
    let deleted = |it: &Document| Some(it.parse::<Namespace>().ok()?.metadata.deletion_timestamp.as_ref()?.0);
    filled.filter_map(|(key, it)| Some((deleted(&it)? + CONTENTS.1, key))).min()
}
