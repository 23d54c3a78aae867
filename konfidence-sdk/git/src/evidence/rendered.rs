//! What the status of an Application or a Kustomization shows of a version that no workload names (V15, V79).
//!
//! A parent is synced and healthy once it has applied an ApplicationSet or a HelmRelease, whatever becomes of that.

use konfidence_types::git::GitField;

use super::images::Component;
use super::statuses::{applied, is_same_chart_version};
use super::{ReleaseCheck, Row, State, argocd, flux};
use crate::fields;
use crate::observe::kinds::Body;
use crate::observe::{self, Observed, Sight, items, text};

/// One observed object, and the component that it is asked about.
pub(super) struct Applier<'a> {
    pub(super) check: &'a ReleaseCheck<'a>,
    pub(super) component: &'a Component<'a>,
    pub(super) object: &'a Observed,
    pub(super) body: &'a Body,
    /// Whether the stage also observes an object that passes nothing on. That one's health has a row of its own.
    pub(super) has_witness: bool,
}

fn has_chart(application: &Body, version: &str) -> bool {
    let sources = observe::argocd::sources(&application.spec);
    sources.iter().any(|source| is_same_chart_version(text(&source["targetRevision"]), version))
}

/// Returns whether the spec of an Application still names the version of a chart that the release replaces.
pub(super) fn has_old_chart(check: &ReleaseCheck<'_>, component: &Component<'_>, application: &Body) -> bool {
    let replaced = fields::version_of(&check.target.fields, component.name, &check.release.replaced);
    let is_wanted = |old: &_| check.components.iter().any(|it| it.image.is_none() && it.version == *old);
    component.image.is_none()
        && !has_chart(application, &component.version.tag)
        && replaced.is_some_and(|old| !is_wanted(&old) && has_chart(application, &old.tag))
}

impl Applier<'_> {
    /// Returns the row of a version that may be meant for an object of this kind, unless another observed object can show it.
    fn passed_on(&self, kind: &str) -> Option<Row> {
        (!self.has_witness).then(|| {
            Row::unconfirmable(format!(
                "{parent} applies an object of the kind {kind}, so its own status does not show whether {version} runs; have \
                 an admin run `konfidence setup` again, and if that finds no other object, name the Applications, \
                 HelmReleases or Kustomizations that deploy the version under `names`, `argocd` or `flux` in konfidence.yaml",
                parent = self.object.name,
                version = self.component.label()
            ))
        })
    }

    /// Returns the row of a chart or a base that the object has rendered itself, and that has these `installers` in it.
    fn rendered(&self, installers: &[&str]) -> Option<Row> {
        let has_workloads = !self.object.inventory().is_empty();
        match installers.first() {
            Some(kind) if !has_workloads && !self.has_witness => self.passed_on(kind),
            _ => Some(applied(self.object, self.component)),
        }
    }

    /// Returns the row of a version in a file that the object has read. Any of its installers may be what deploys that.
    fn read(&self) -> Option<Row> {
        self.object.installers().first().map_or(Some(applied(self.object, self.component)), |kind| self.passed_on(kind))
    }

    pub(super) fn application(&self) -> Option<Row> {
        let Self { check, component, object, body, .. } = *self;
        if component.image.is_some() {
            // Before 3.2, Argo CD reports no image of a hook or a CronJob. A sync with the new values has applied both.
            let synced = items(&observe::argocd::result(body)["resources"]);
            let is_old_argo_cd = !synced.is_empty() && synced.iter().all(|resource| resource["images"].is_null());
            let has_job = synced.iter().any(|resource| resource["kind"] == "CronJob" || resource["kind"] == "Job");
            let has_synced = argocd::is_our_sync(check, object, body) && observe::argocd::phase(body) == "Succeeded";
            return (is_old_argo_cd && has_job && has_synced).then(|| self.read())?;
        }
        if has_chart(body, &component.version.tag) {
            return self.rendered(&object.installers());
        }
        if has_old_chart(check, component, body) {
            return Some(Row::applier(State::Old, argocd::awaits_parent(object)));
        }
        let sources = observe::argocd::sources(&body.spec);
        let is_in_folder = |field: &&&GitField| {
            let mut folders = sources.iter().filter_map(|it| it["path"].as_str()).map(|it| it.trim_matches(['.', '/']));
            folders.any(|folder| folder.is_empty() || field.file.starts_with(&format!("{folder}/")))
        };
        match component.fields.iter().find(is_in_folder).filter(|_| object.revision(check.target).is_some()) {
            Some(field) if fields::is_listed_chart(field) || fields::is_git_ref(field) => {
                self.rendered(&object.installers())
            }
            Some(_) => self.read(),
            // The version may be in a file of values, or in a base.
            None => self.passed_on(object.installers().first().filter(|_| !observe::argocd::cannot_compare(body))?),
        }
    }

    pub(super) fn kustomization(&self) -> Option<Row> {
        let Self { check, component, object, body, .. } = *self;
        let waits = body.spec["wait"] == true;
        let checks_health = waits || !items(&body.spec["healthChecks"]).is_empty();
        let mut installers = object.installers();
        if component.image.is_some() {
            let has_value = component.fields.iter().any(|field| flux::has(body, field, &check.release.values));
            if object.sight == Sight::Pods || !(has_value || check.has_fetched(object) == Some(true)) {
                return None;
            }
            return Some(if checks_health && installers.is_empty() {
                applied(object, component)
            } else {
                self.blind()
            });
        }
        let has_applied = if component.fields.iter().any(|field| fields::is_git_ref(field)) {
            check.has_fetched(object) == Some(true)
                && object.synced_revision(check.target) == object.revision(check.target)
        } else if body.spec["sourceRef"]["kind"] == "GitRepository" && !installers.is_empty() && !self.has_version() {
            return self.passed_on(installers[0]);
        } else {
            self.has_version()
        };
        if has_applied && object.sight != Sight::Pods && !checks_health && !self.has_witness {
            return Some(self.blind());
        }
        installers.retain(|kind| !(waits && *kind == "HelmRelease"));
        has_applied.then(|| self.rendered(&installers))?
    }

    /// Returns whether a Kustomization has applied the artifact or the tag with the component's version.
    fn has_version(&self) -> bool {
        is_same_chart_version(text(&self.body.status["lastAppliedRevision"]), &self.component.version.tag)
    }

    /// Returns the row of a Kustomization whose pods are not read, and whose own status says nothing about them.
    fn blind(&self) -> Row {
        Row::unconfirmable(format!(
            "the status of {kustomization} does not show whether {version} is running; have an admin run \
             `konfidence setup` so that Konfidence may read the pods, or set `wait: true` on the Kustomization, \
             or list its workloads and HelmReleases under `flux` in konfidence.yaml",
            kustomization = self.object.name,
            version = self.component.label()
        ))
    }
}
