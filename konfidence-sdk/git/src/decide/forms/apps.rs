//! The rules that only a project with `apps` has.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::kernel::Step;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::version_history::{Departure, Entry, VersionHistory, is_withdrawn};
use konfidence_sdk_core::release::versions::{Versions, committed_changes};
use konfidence_types::deployer::DeployerReason::{ChangedInGit, Deploying, Replaced};
use konfidence_types::git::GitField;
use kube::ResourceExt;

use super::{Form, Steps, adoption};
use crate::decide::{Obstacle, confirm, jobs, store, writing};
use crate::evidence::learning;
use crate::exchange::Answer;
use crate::fault::Fault;
use crate::glob::has_word;
use crate::load::View;
use crate::load::apps::{App, next_round, shared_head_age};
use crate::load::source::named_by;
use crate::record::{Phase, Record, Release};
use crate::{GitReleases, glob};

impl Form for App {
    fn follows_git(&self) -> bool {
        true
    }

    fn argument(&self, view: &View) -> String {
        format!("{} --to {}", view.stage.name_any(), view.landscape)
    }

    fn name(&self, view: &View) -> String {
        format!("{}/{}", view.landscape, view.stage.name_any())
    }

    fn tell_stage(&self, view: &View, record: &Record, now: Timestamp) -> Option<Step<GitReleases>> {
        adoption::tell_stage(view, self, record, now)
    }

    fn first_steps(&self, view: &View, now: Timestamp) -> Option<Steps> {
        let step = self.tell_stage(view, &view.record, now).or_else(|| learn_images(view))?;
        let mut steps = vec![confirm(&*view.deployment_target), step];
        // A cluster that was lost has missed the refresh after the commit.
        let is_syncing = view.record.committed.as_ref().is_some_and(|release| release.phase == Phase::Syncing);
        if is_syncing && self.in_git.observed_since.is_none() && self.lost.is_empty() {
            steps.extend(jobs::refreshes(view));
        }
        Some(steps)
    }

    fn report_fault(&self, view: &View, fault: &Fault) -> Steps {
        Vec::from_iter(adoption::report_fault(view, fault))
    }

    fn adopt(
        &self,
        view: &View,
        record: &mut Record,
        answer: &Answer,
        now: Timestamp,
    ) -> ControlFlow<Option<Obstacle>> {
        record.has_updater = answer.has_updater;
        let has_expected_values =
            writing::expected(view, record).is_none_or(|it| writing::agree(view, &answer.values, &it));
        if has_expected_values && !adoption::is_due(view, record) {
            return ControlFlow::Continue(());
        }
        match adoption::adopt(view, record, answer, now) {
            Ok(Some(release)) => writing::commit(view, record, release, answer),
            Ok(None) => {}
            Err(why) => return ControlFlow::Break(Some(Obstacle::Write((ChangedInGit, why.into())))),
        }
        ControlFlow::Break(None)
    }

    fn has_unknown_image(&self, field: &GitField) -> bool {
        field.image.is_none()
    }

    fn keeps_pull_request(&self, release: &Release) -> bool {
        release.is_draft || release.is_amended || release.goes_back
    }

    fn next_poll(&self, time: Timestamp, _: SignedDuration) -> Timestamp {
        next_round(self.interval, time)
    }

    fn shared_head_age(&self, _: SignedDuration, _: bool) -> Duration {
        shared_head_age(self.interval)
    }

    fn needed_versions(&self, view: &View) -> Vec<Versions> {
        let next_stages =
            view.siblings.iter().filter(|it| it.target.as_ref().and_then(named_by) == Some(&view.landscape));
        next_stages.filter_map(|next| Versions::in_name(InGit::of(next.stage.as_deref()?).present()?)).collect()
    }

    fn versions_at_set_up(&self) -> Option<Versions> {
        Versions::in_name(self.in_git.first_vector()?)
    }

    fn kubeconfig(&self, cluster: &str) -> Option<&String> {
        self.kubeconfigs.get(cluster)
    }

    fn verdict_on_other_values(&self, view: &View, id: &str) -> Option<Verdict> {
        // Unlike an outage of the host, these faults mean that git has something else than the recorded versions.
        let failure = view.exchange.as_ref().and_then(|(_, attempt)| attempt.latest()?.as_ref().err());
        let failure = failure.map(|failed| &failed.fault);
        if let Some(fault @ (Fault::NoFile(_) | Fault::NoValue { .. } | Fault::Line { .. })) = failure
            && id == view.wanted.id
        {
            return Some((ChangedInGit, foreign(&fault.to_string())));
        }
        let adoption = view.record.edit.as_ref()?.adoption.as_ref()?;
        let message = format!(
            "someone else has committed {vector}; Konfidence adopts that version unless the flow is suspended",
            vector = adoption.vector
        );
        if view.is_active(id) {
            Some((Replaced, message))
        } else {
            (id == view.wanted.id).then_some((Deploying, message))
        }
    }

    /// With many apps, a link on each would hide the remarks that matter, so this is only a warning.
    fn remark(&self, view: &View, release: &Release) -> Option<String> {
        // A force-push that removes a rollback looks like this too.
        if release.is_adopted && has_taken_again(&view.history(), &Versions::in_name(&release.vector)?) {
            return Some(format!(
                "warning: someone has committed {} again, although this stage had gone back from it",
                release.vector
            ));
        }
        let source = view.earlier_stages().next()?;
        is_withdrawn(source.stage.as_deref()?, &release.vector)
            .then(|| format!("warning: the source stage {} has reverted {}", source.name, release.vector))
    }

    fn hotfixes(&self, _: &View, _: &Record, ledger: &mut Ledger) -> BTreeSet<String> {
        let entry = &mut ledger.entries[0];
        if self.in_git.present() == Some(&entry.vector) {
            entry.hotfixes = hotfixes_of_app(self, &entry.hotfixes);
        }
        entry.hotfixes.clone()
    }

    fn owner_of(&self, view: &View, fields: &[&GitField], file: &str) -> Option<String> {
        let app = view.stage.name_any();
        let patterns = fields.iter().map(|field| as_pattern(&field.file, &app));
        patterns.filter_map(|pattern| Some(glob::find(&pattern, file)?.app?.to_owned())).find(|other| *other != app)
    }

    fn may_configure(&self, view: &View, file: &str, is_in_same_commit: bool) -> bool {
        let app = view.stage.name_any();
        // The first part of a field's path that has the app's name has that of another app in that app's files.
        let homes = view.target.fields.iter().filter_map(|field| {
            let parts: Vec<_> = field.file.split('/').collect();
            let place = parts.iter().position(|part| has_word(part, &app))?;
            Some(format!("{}/**", as_pattern(&parts[..=place].join("/"), &app)))
        });
        let path = format!("{file}/");
        let owners: Vec<_> = homes.filter_map(|pattern| glob::find(&pattern, &path)?.app).collect();
        if owners.is_empty() { is_in_same_commit || has_word(file, &app) } else { owners.contains(&&*app) }
    }

    /// A file with this app's version that does not have its name may have the versions of many apps.
    fn is_own_file(&self, view: &View, file: &str) -> bool {
        if view.target.fields.iter().any(|field| field.file == file) {
            return has_word(&file.to_lowercase(), &view.stage.name_any());
        }
        self.may_configure(view, file, false)
    }
}

/// Returns whether the stage has one of `versions` again after it had withdrawn that.
fn has_taken_again(history: &VersionHistory, versions: &Versions) -> bool {
    versions.iter().any(|(component, version)| {
        let [present, before, ..] = history.entries(component) else { return false };
        let is_disputed = |entry: &Entry| entry.departure == Some(Departure::WithdrawnBefore);
        present.version == version && is_disputed(present) && !before.is_withdrawn()
    })
}

/// Returns `path` with a placeholder for the name of `app`. The `app` in `apps/` is not that name.
fn as_pattern(path: &str, app: &str) -> String {
    let mut pattern = path.to_owned();
    for (start, _) in path.rmatch_indices(app) {
        let end = start + app.len();
        if !path[..start].ends_with(char::is_alphanumeric) && !path[end..].starts_with(char::is_alphanumeric) {
            pattern.replace_range(start..end, glob::APP);
        }
    }
    pattern
}

/// Returns the write of the images that the clusters show for an app's fields, if those are new.
fn learn_images(view: &View) -> Option<Step<GitReleases>> {
    let record = &view.record;
    let values = record.present_values()?;
    let images = learning::learn(
        &view.stage.name_any(),
        view.deployment_target.spec.git.as_ref()?,
        values,
        &view.observed,
        &record.images,
    );
    (images != record.images).then(|| store(view, &Record { images, ..record.clone() }))
}

/// Returns the components that people have changed since the last promotion, to versions that the source has never had.
fn hotfixes_of_app(app: &App, earlier: &BTreeSet<String>) -> BTreeSet<String> {
    let vectors = &app.in_git.vectors;
    let promoted = vectors.iter().find(|entry| !(entry.is_adopted && entry.has_skipped_gates));
    let [before, present] = [promoted, vectors.first()]
        .map(|entry| entry.and_then(|entry| Versions::in_name(&entry.vector)).unwrap_or_default());
    let is_from_source = |name: &str| {
        let mut known = app.source.vectors.iter().filter_map(|entry| Versions::in_name(&entry.vector));
        known.any(|versions| versions.get(name) == present.get(name))
    };
    committed_changes(&before, &present)
        .into_iter()
        .map(|change| change.component)
        .chain(earlier.iter().cloned())
        .filter(|name| !is_from_source(name))
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn v41_only_a_whole_word_is_the_name_of_an_app() {
        for (path, app, expected) in [
            ("apps/app/dev.yaml", "app", "apps/{app}/dev.yaml"),
            ("apps/a/values-a.yaml", "a", "apps/{app}/values-{app}.yaml"),
            ("dev/web-api.yaml", "web-api", "dev/{app}.yaml"),
        ] {
            assert_eq!(super::as_pattern(path, app), expected);
        }
    }
}
