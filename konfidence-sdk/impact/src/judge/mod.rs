//! The third step: what the difference between two states of a cluster means (D70). All of it is pure.
//!
//! `graph` models each side, and each family of rules compares the two:
//!
//! | file | finds |
//! |---|---|
//! | `fixed` | immutable fields, and PVCs that grow or shrink |
//! | `claims` | PVCs and other holders of data that are dropped, and PVCs that two pods need |
//! | `stores` | stateful workloads that are replaced, dropped or restarted |
//! | `programs` | another version or program on the same data |
//! | `folders` | data that is looked for in another place, or by another user |
//! | `operators` | the same for the databases of operators |
//! | `quorum` | members of a replicated database that go, come or restart |
//! | `credentials` | passwords and keys that change or are generated |
//! | `services` | Services that lose their pods or ports, or gain the wrong pods |
//! | `entries` | routes that lead nowhere, and hosts or load balancers that go |
//! | `addresses` | pods that call a Service which goes |
//! | `needs` | config, PVCs and ServiceAccounts that pods lack |
//! | `rights` | RBAC permissions that a ServiceAccount loses |
//! | `policies` | connections that a NetworkPolicy cuts |
//! | `capacity` | fewer pods, PodDisruptionBudgets and nodes |
//! | `containers` | less memory, less time to start, and fewer privileges |
//! | `pods` | restarts, older images, config that no pod reads again, and migrations |
//! | `installers` | what Argo CD and Flux uninstall |
//! | `validation/` `embedded` `blanks` `references` | invalid objects, broken JSON and YAML, empty values, and names that lead nowhere |
//! | `summary` | nothing, and says what changes |
//! | `deployment/` | what only a prediction shows: refusals, deletions, hooks and merges |
//!
//! A finding may name an image, a port, a size, a Service or the path of a mount. It never has the value of an environment variable, a
//! ConfigMap or a Secret, because any may be secret.

mod addresses;
mod blanks;
mod capacity;
mod claims;
mod containers;
mod credentials;
pub(crate) mod deployment;
mod embedded;
mod entries;
mod fixed;
mod folders;
mod graph;
mod installers;
mod needs;
mod operators;
mod pods;
mod policies;
mod programs;
mod quorum;
mod references;
mod rights;
mod services;
mod stores;
mod summary;
mod validation;

use std::collections::BTreeSet;

use self::graph::{Runner, Side, Surroundings};
pub use self::summary::{describe, table};
use crate::appliers::Applies;
use crate::object::{KEEP_IN_FLUX, KEEP_IN_HELM, Key, Object, Plan, Type, differs};
use crate::rules::{Doubt, Effect, Fact, Finding, Rule, sorted, waive};

/// Whether a vector is new in a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Direction {
    /// It has not run there.
    Forward,
    /// It is the target of a rollback, which keeps PVCs and databases as they are, and asks for no acceptance.
    Back,
}

/// How the wanted objects are released.
#[derive(Clone, Copy)]
pub struct Release<'a> {
    pub namespace: &'a str,
    pub applier: &'a dyn Applies,
    /// That of the vector that runs. `None`: Konfidence takes an installation over.
    pub earlier_plan: Option<&'a dyn Plan>,
    pub plan: &'a dyn Plan,
    pub direction: Direction,
    /// Whether the running side has only workloads, Services and PVCs, so that the lack of another object means nothing.
    pub is_partial: bool,
}

/// The two sides of a release, in one namespace.
struct Comparison<'a> {
    before: Side<'a>,
    after: Side<'a>,
    release: Release<'a>,
    surroundings: &'a Surroundings<'a>,
    /// Each running object with the wanted one of its identity.
    pairs: Vec<(&'a Object, &'a Object)>,
    /// The wanted objects that are new or differ, each after the running one.
    changed: Vec<(Option<&'a Object>, &'a Object)>,
    /// The places of those that run pods, among the runners of each side.
    runners: Vec<(usize, usize)>,
    /// The objects of both sides whose pod template changes.
    restarting: BTreeSet<Key<'a>>,
}

/// What has been found so far.
struct Report {
    direction: Direction,
    /// Whether Konfidence applies the objects, so that a finding may promise its protections.
    is_protected: bool,
    is_between_files: bool,
    findings: Vec<Finding>,
    /// The kinds of the changed objects that could not be validated.
    without_schema: BTreeSet<String>,
}

/// Returns what a release of the `wanted` objects does to the `running` ones.
pub fn compare(running: &[&Object], wanted: &[&Object], release: Release<'_>) -> Vec<Finding> {
    let mut surroundings = Surroundings::default();
    for object in wanted {
        let is_changed = object.type_().installs() && running.iter().all(|earlier| earlier.json() != object.json());
        surroundings.add(object, object.namespace().unwrap_or(release.namespace), is_changed);
    }
    let mut report = Report::new(release);
    let comparison = Comparison::new(running, wanted, release, &surroundings);
    comparison.judge(&mut report);
    report.findings.retain(|finding| !matches!(finding.doubt.as_deref(), Some(Doubt::Object { is_likely: false, .. })));
    for finding in &mut report.findings {
        if let Some(object) = comparison.after.get(finding.id.key()) {
            finding.locate(object);
        }
    }
    waive(&mut report.findings, wanted.iter().copied());
    sorted(report.findings)
}

impl<'a> Comparison<'a> {
    fn new(
        running: &[&'a Object],
        wanted: &[&'a Object],
        release: Release<'a>,
        surroundings: &'a Surroundings<'a>,
    ) -> Self {
        let [before, after] = [running, wanted].map(|all| Side::new(all, release.namespace, release.applier.is_helm()));
        let mut changed: Vec<_> = after.all().map(|wanted| (before.get(wanted.key()), wanted)).collect();
        let pairs = changed.iter().filter_map(|(running, wanted)| Some(((*running)?, *wanted))).collect();
        changed.retain(|(running, wanted)| running.is_none_or(|running| running.json() != wanted.json()));
        let places = after.runners.iter().enumerate();
        let runners = places.filter_map(|(place, new)| Some((before.place_of(new.object)?, place))).collect();
        let mut comparison =
            Self { before, after, release, surroundings, pairs, changed, runners, restarting: BTreeSet::new() };
        let changed = comparison.runners().filter(|(old, new)| differs(old.object, old.template.0, new.template.0));
        comparison.restarting = changed.map(|(_, new)| new.object.key()).collect();
        comparison
    }

    fn judge(&self, report: &mut Report) {
        let of_workloads = [
            fixed::find,
            claims::find,
            stores::find,
            quorum::find,
            credentials::find,
            services::find,
            addresses::find,
            pods::find,
        ];
        let of_all_kinds = [
            operators::find,
            entries::find,
            needs::find,
            rights::find,
            policies::find,
            capacity::find,
            containers::find,
            installers::find,
        ];
        let has_all_kinds = !self.release.is_partial && !self.before.is_empty();
        for family in of_workloads.into_iter().chain(of_all_kinds.into_iter().filter(|_| has_all_kinds)) {
            family(self, report);
        }
        if self.before.is_empty() && !self.is_protected() {
            entries::find(self, report);
            needs::find(self, report);
        }
        // What a rollback brings has run before.
        if self.is_forward() && (self.before.is_empty() || !self.release.is_partial) {
            validation::find(self, report);
            embedded::find(self, report);
            blanks::find(self, report);
        }
        if self.is_forward() && !self.release.is_partial {
            references::find(self, report);
        }
    }

    fn pairs(&self) -> impl Iterator<Item = (&'a Object, &'a Object)> {
        self.pairs.iter().copied()
    }

    fn changed(&self) -> impl Iterator<Item = (Option<&'a Object>, &'a Object)> {
        self.changed.iter().copied()
    }

    fn runners(&self) -> impl Iterator<Item = (&Runner<'a>, &Runner<'a>)> {
        self.runners.iter().map(|(old, new)| (&self.before.runners[*old], &self.after.runners[*new]))
    }

    /// Returns the running objects that the wanted side lacks.
    fn dropped(&self) -> impl Iterator<Item = &'a Object> {
        self.before.all().filter(|running| self.after.get(running.key()).is_none())
    }

    fn is_new(&self, wanted: &Object) -> bool {
        self.before.get(wanted.key()).is_none()
    }

    fn restarts(&self, wanted: &Object) -> bool {
        self.restarting.contains(&wanted.key())
    }

    fn is_copied(&self, object: &Object) -> bool {
        self.release.plan.is_copied(object)
    }

    fn is_forward(&self) -> bool {
        self.release.direction == Direction::Forward
    }

    fn is_protected(&self) -> bool {
        self.release.applier.protects()
    }

    /// Returns whether an object stays although the vector drops it. A prediction has such objects on both sides.
    fn is_kept(&self, object: &Object) -> bool {
        self.is_protected() && [KEEP_IN_HELM, KEEP_IN_FLUX].into_iter().any(|mark| object.is_set(mark))
    }

    /// Returns the phases of an object that Helm treats as a hook.
    fn hook<'o>(&self, object: &'o Object) -> Option<&'o str> {
        object.hook().filter(|_| self.release.applier.is_helm())
    }

    /// Returns whether a Service of the running side is gone, and no new operator provides its name.
    fn is_gone(&self, service: &str) -> bool {
        self.before.service(service).is_some_and(|running| !self.is_kept(running))
            && self.after.service(service).is_none()
            && self.after.maker(service).is_none_or(|maker| !self.is_new(maker))
    }

    /// Returns the effect of a missing object. It may have moved into a chart that Argo CD or Flux renders.
    fn effect_of_absence(&self) -> Effect {
        certain(!self.surroundings.may_install_into(self.release.namespace))
    }

    /// Returns the replicas of a workload before and after. If the files drop the field, the server sets its default of one.
    fn replicas(&self, running: &Object, wanted: &Object) -> (i32, i32) {
        let before = running.pods.replicas.unwrap_or(1);
        let stays = running.is_live() || self.after.autoscaler(wanted).is_some();
        (before, wanted.pods.replicas.unwrap_or(if stays { before } else { 1 }))
    }
}

/// Returns the effect of something that fails, by whether that is certain.
fn certain(is_certain: bool) -> Effect {
    if is_certain { Effect::Breaks } else { Effect::MayFail }
}

impl Report {
    fn new(release: Release<'_>) -> Self {
        Self {
            direction: release.direction,
            is_protected: release.applier.protects(),
            is_between_files: false,
            findings: Vec::new(),
            without_schema: BTreeSet::new(),
        }
    }

    fn add_in_doubt(&mut self, doubt: Doubt, effect: Effect, object: &Object, field: &str, fact: Fact) {
        self.findings.push(Finding { doubt: Some(Box::new(doubt)), ..fact.about(effect, object.key(), field) });
    }

    fn add<'o>(&mut self, mut effect: Effect, object: impl Into<Key<'o>>, field: &str, mut fact: Fact) {
        let object = object.into();
        if !self.is_protected {
            fact = fact.unprotected();
        }
        let is_about_secret =
            fact.rule == Rule::Credential || (fact.rule == Rule::ConfigUnread && object.type_ == Type::SECRET);
        if self.is_between_files && is_about_secret {
            fact = fact.between_files();
        }
        // A rollback asks no question, so what would stop a release is only shown.
        if self.direction == Direction::Back && matches!(effect, Effect::EndangersData | Effect::Breaks) {
            if effect == Effect::EndangersData && !matches!(fact.rule, Rule::ForceRecreates | Rule::Uninstall) {
                fact = fact.of_rollback();
            }
            effect = Effect::Interrupts;
        }
        self.findings.push(fact.about(effect, object, field));
    }
}
