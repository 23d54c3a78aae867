//! Which workloads have a component's image, and in which version (V15).

use std::collections::BTreeSet;

use konfidence_types::git::{GitField, GitTarget};

use super::{ReleaseCheck, Row, State};
use crate::fields;
use crate::observe::kinds::Body;
use crate::observe::{GroupKind, Kind, Observed, Sight, argocd, items, text};
use crate::record::Release;
use crate::versions::Version;

/// Maximum number of kinds that a row names.
const MAX_KINDS: usize = 4;

/// A component with the version that a release gives it.
pub(super) struct Component<'a> {
    pub(super) name: &'a str,
    pub(super) fields: Vec<&'a GitField>,
    /// Its image without a tag. `None`: it is a chart.
    pub(super) image: Option<&'a str>,
    pub(super) version: Version,
    pub(super) is_changed: bool,
}

impl<'a> Component<'a> {
    pub(super) fn all(target: &'a GitTarget, release: &Release, charts: &BTreeSet<String>) -> Vec<Self> {
        let names: BTreeSet<_> = target.fields.iter().map(|field| &*field.component).collect();
        let components = names.into_iter().filter_map(|name| {
            let fields: Vec<_> = target.fields.iter().filter(|field| field.component == name).collect();
            let is_chart = charts.contains(name) || fields.iter().any(|field| fields::is_chart(field));
            let image = fields.iter().find_map(|field| field.image.as_deref()).unwrap_or(name);
            Some(Self {
                name,
                image: (!is_chart).then_some(image),
                version: fields::version_of(&target.fields, name, &release.values)?,
                is_changed: release.changed.contains(name),
                fields,
            })
        });
        components.collect()
    }

    /// Returns in how many parts the end of `image`'s name agrees with this one's. A mirror may have changed all but the last.
    fn likeness(&self, image: &str) -> usize {
        let parts = self.image.into_iter().flat_map(|own| own.rsplit('/'));
        parts.zip(split(image).0.rsplit('/')).take_while(|(own, other)| own == other).count()
    }

    pub(super) fn has_version_of(&self, image: &str) -> bool {
        has_version(image, &self.version)
    }

    pub(super) fn label(&self) -> String {
        format!("{} {}", self.name, if self.version.tag.is_empty() { &self.version.digest } else { &self.version.tag })
    }
}

/// Returns whether `image` has the `wanted` version. A chart that has a digest often leaves the tag out.
pub(super) fn has_version(image: &str, wanted: &Version) -> bool {
    let (_, version) = split(image);
    if wanted.digest.is_empty() {
        version.split('@').next() == Some(&wanted.tag)
    } else {
        version.ends_with(&wanted.digest)
    }
}

/// Returns the images of an object's workloads, and those that Argo CD reports.
pub(super) fn all_images(object: &Observed) -> impl Iterator<Item = &str> {
    let read = object.workloads.iter().flat_map(|workload| &workload.images).map(String::as_str);
    read.chain(object.body.iter().flat_map(|body| reported(object, body)).map(|it| it.image))
}

/// Splits an image into its name, and its tag with its digest.
pub(super) fn split(image: &str) -> (&str, &str) {
    let last = image.rfind('/').unwrap_or(0);
    image[last..].find([':', '@']).map_or((image, "latest"), |end| (&image[..last + end], &image[last + end + 1..]))
}

impl ReleaseCheck<'_> {
    /// Returns the components that `image` is most like. Several may share one image.
    pub(super) fn owners(&self, image: &str) -> impl Iterator<Item = &Component<'_>> {
        let best = self.components.iter().map(|component| component.likeness(image)).max().unwrap_or(0);
        self.components.iter().filter(move |component| best > 0 && component.likeness(image) == best)
    }

    /// Returns whether `image` is the new version of a changed component.
    pub(super) fn is_new_image(&self, image: &str) -> bool {
        self.owners(image).any(|component| component.is_changed && component.has_version_of(image))
    }

    /// Returns whether a changed component of an Application runs in pods that are not read, such as those of an operator.
    pub(super) fn has_unread_pods(&self, object: &Observed, application: &Body) -> bool {
        let read = || object.workloads.iter().flat_map(|workload| &workload.images);
        let is_unread = |image: &&str| read().all(|other| split(other).0 != split(image).0);
        let live = reported(object, application).into_iter().filter(|it| !it.is_hook).map(|it| it.image);
        live.filter(is_unread).any(|image| self.owners(image).any(|component| component.is_changed))
    }
}

/// One image in one workload.
pub(super) struct Use<'a> {
    pub(super) subject: String,
    /// `None`: it is a pod of any of an Application's resources.
    kind: Option<GroupKind<'a>>,
    pub(super) image: &'a str,
    pub(super) is_hook: bool,
}

/// Returns the images that Argo CD reports for what was not read: those of its last sync, and those of all its pods.
pub(super) fn reported<'a>(object: &Observed, application: &'a Body) -> Vec<Use<'a>> {
    let mut uses = Vec::new();
    for synced in items(&argocd::result(application)["resources"]) {
        let subject = argocd::title(synced);
        let is_hook = argocd::is_hook(synced);
        let is_read = object.workloads.iter().any(|workload| workload.name.to_string() == subject);
        let is_present = is_hook || argocd::resources(application).any(|resource| argocd::title(resource) == subject);
        if is_present && !is_read && synced["status"] != "SyncFailed" {
            let images = items(&synced["images"]).iter().map(text);
            let kind = Some(GroupKind::of(synced));
            uses.extend(images.map(|image| Use { subject: subject.clone(), kind, image, is_hook }));
        }
    }
    let read = object.workloads.iter().flat_map(|it| it.images.iter().map(|image| (&**image, it.is_hook)));
    let known: Vec<_> = uses.iter().map(|it| (it.image, it.is_hook)).chain(read).collect();
    let of_pods = items(&application.status["summary"]["images"]).iter().map(text).filter_map(|image| {
        let mut same = known.iter().filter(|(other, _)| split(other).0 == split(image).0).peekable();
        let is_known = same.peek().is_some();
        let is_hook = is_known && same.all(|(_, is_hook)| *is_hook);
        // The pods of a hook or a CronJob outlast their version, so this list counts only where nothing better is known.
        let adds_something = !is_known || (!is_hook && object.sight != Sight::Pods);
        adds_something.then(|| Use { subject: format!("a pod of {}", object.name), kind: None, image, is_hook })
    });
    let of_pods: Vec<_> = of_pods.collect();
    uses.extend(of_pods);
    uses
}

/// Returns where `object` has the image of `component`. A hook counts only if nothing else has that image.
fn uses_of<'a>(check: &ReleaseCheck<'_>, component: &Component<'_>, object: &'a Observed) -> Vec<Use<'a>> {
    let mut uses = Vec::new();
    for workload in &object.workloads {
        let images = workload.images.iter();
        let kind = Some(workload.name.kind.with_group());
        uses.extend(images.map(|image| Use {
            subject: workload.name.to_string(),
            kind,
            image,
            is_hook: workload.is_hook,
        }));
    }
    if let Some(application) = object.body.as_ref().filter(|_| object.name.kind == Kind::Application) {
        uses.extend(reported(object, application));
    }
    uses.retain(|it| check.owners(it.image).any(|owner| owner.name == component.name));
    let best = uses.iter().map(|it| (!it.is_hook, component.likeness(it.image))).max();
    uses.retain(|it| Some((!it.is_hook, component.likeness(it.image))) == best);
    uses
}

/// Returns the rows of one component, and the workloads that have or had its version.
pub(super) fn rows(
    check: &ReleaseCheck<'_>,
    component: &Component<'_>,
    observed: &[&Observed],
) -> (Vec<Row>, BTreeSet<String>) {
    let earlier = check.release.seen_in.get(component.name).cloned().unwrap_or_default();
    let mut rows = Vec::new();
    let mut seen_in = BTreeSet::new();
    for object in observed {
        let (new, mut others): (Vec<_>, Vec<_>) =
            uses_of(check, component, object).into_iter().partition(|it| component.has_version_of(it.image));
        let label = component.label();
        rows.extend(new.iter().map(|it| Row::workload(State::Running, format!("{} has {label}", it.subject))));
        seen_in.extend(new.iter().filter(|it| !it.is_hook).map(|it| it.subject.clone()));
        // Where components share an image, a workload may have the version of another one.
        others.retain(|it| check.owners(it.image).all(|owner| !owner.has_version_of(it.image)));
        for other in others {
            let is_shared = check.owners(other.image).count() > 1;
            if earlier.contains(&other.subject) && new.iter().all(|it| it.subject != other.subject) {
                rows.push(changed_by_hand(component, &other));
                seen_in.insert(other.subject);
            } else if component.is_changed && !check.has_run() && (new.is_empty() || is_shared) {
                // An applier renders all its workloads at once. So beside one with the new version, another is pinned on purpose.
                rows.push(lacking(check, component, object, &other));
            }
        }
        for deleted in object.missing.iter().map(ToString::to_string).filter(|name| earlier.contains(name)) {
            let text = format!("{deleted} has been deleted; sync {} to recreate it", object.name);
            rows.push(Row::workload(State::Unhealthy, text));
            seen_in.insert(deleted);
        }
    }
    (rows.into_iter().map(|row| row.about(component)).collect(), seen_in)
}

/// Returns the row of a new image that may run in an object which is not read as a workload (V110).
///
/// An applier calls a kind healthy that it does not know either, so its status confirms nothing.
pub(super) fn in_unknown_kind(
    check: &ReleaseCheck<'_>,
    component: &Component<'_>,
    observed: &[&Observed],
) -> Option<Row> {
    if !component.is_changed || component.image.is_none() || check.has_run() {
        return None;
    }
    let is_own = |image: &str| check.owners(image).any(|owner| owner.name == component.name);
    let mut workloads = observed.iter().flat_map(|object| &object.workloads).filter(|workload| !workload.is_hook);
    let is_in_workload = workloads.any(|workload| workload.images.iter().any(|image| is_own(image)));
    observed.iter().filter(|object| object.sight == Sight::Pods).find_map(|object| {
        let mut kinds = object.unknown_kinds();
        if is_in_workload && !kinds.is_empty() {
            // Only Argo CD says which of its other resources have the image too.
            let uses = uses_of(check, component, object);
            kinds.retain(|kind| uses.iter().any(|it| it.kind == Some(*kind)));
        }
        let kinds = kinds.iter().take(MAX_KINDS).map(ToString::to_string).reduce(|all, next| format!("{all} or {next}"))?;
        let remedy = if object.has_unseen_rollout() {
            "have an admin run `konfidence setup`, or `konfidence cluster grant` for another cluster, so that it may read Rollouts"
        } else {
            "check the version yourself, and approve it for the next stage"
        };
        let text = format!(
            "{} may run {} in a {kinds}, and Konfidence cannot tell whether that is healthy; {remedy}",
            object.name,
            component.label()
        );
        Some(Row::unconfirmable(text).about(component))
    })
}

fn changed_by_hand(component: &Component<'_>, other: &Use<'_>) -> Row {
    let text = format!(
        "{workload} runs {name} {running}, but git has {committed}; have Argo CD or Flux apply \
         the version from git again, or release the version that should run",
        workload = other.subject,
        name = component.name,
        running = split(other.image).1,
        committed = component.version
    );
    Row::workload(State::Old, text)
}

/// Returns the row of a workload that has yet to get a new version.
fn lacking(check: &ReleaseCheck<'_>, component: &Component<'_>, object: &Observed, other: &Use<'_>) -> Row {
    let workload = &other.subject;
    let old_version = format!("{} {}", component.name, split(other.image).1);
    match object.name.kind {
        _ if other.is_hook && check.release.goes_back => {
            Row::workload(State::Running, format!("{workload} need not run again"))
        }
        Kind::Application if other.is_hook => {
            let sync = format!("`argocd app sync {}`", object.name.object);
            let text = format!(
                "the hook {workload} last ran with {old_version}, and Argo CD does not \
                 start a sync when only a hook has changed; run {sync}"
            );
            Row::applier(State::Waiting, text)
        }
        _ if component.version.tag.parse::<f64>().is_ok_and(|number| split(other.image).1.parse() == Ok(number)) => {
            let tag = &component.version.tag;
            let text = format!(
                "{workload} has {old_version}, because YAML reads the tag {tag} as a number; put the tag in quotes"
            );
            Row::workload(State::Old, text)
        }
        _ if component.version.digest.is_empty() && split(other.image).1.starts_with("sha256:") => {
            Row::unconfirmable(format!(
                "{workload} names the image of {} only by a digest, so the tag in git may have no effect; promote the \
                 digest too, with a field for it in konfidence.yaml",
                component.name
            ))
        }
        Kind::HelmRelease if !check.has_new_attempt(object) => super::flux::awaits_values(object, component),
        _ => {
            let text = format!(
                "{workload} still has {old_version}; a parent Application or Kustomization may \
                 not have synced yet, or another file may override the version"
            );
            Row::workload(State::Old, text)
        }
    }
}
