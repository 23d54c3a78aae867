//! The part of a project that concerns one team, or some apps (V169).

use std::collections::BTreeSet;

use super::VersionTable;
use crate::project::unknown::{Sought, lacks};
use crate::project::{Project, ProjectError, ReleaseStore, Status};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the apps of `team` in alphabetical order: those in `landscape`, or else all. The list is never empty.
    ///
    /// # Errors
    /// [`ProjectError::UnknownTeam`] if the team has no app there, [`ProjectError::UnknownLandscape`] if the project
    /// has no such stage, and [`ProjectError::Store`] if a read fails.
    pub async fn apps_of_team(&self, team: &str, landscape: Option<&str>) -> Result<Vec<String>, ProjectError> {
        let mut stages = self.stages().await?;
        let mut owner = format!("project {}", self.name);
        if let Some(landscape) = landscape {
            stages.retain(|(name, _)| name.landscape == landscape);
            if stages.is_empty() {
                let sought = Sought { project: &self.name, landscape, name: None };
                return Err(Box::pin(sought.unknown_landscape(&self.store)).await);
            }
            owner = format!("{landscape} of {owner}");
        }
        let own = stages.iter().filter(|(_, stage)| stage.team() == Some(team));
        let apps: BTreeSet<_> = own.map(|(name, _)| name.name.clone()).collect();
        if !apps.is_empty() {
            return Ok(apps.into_iter().collect());
        }
        let known: BTreeSet<_> = stages.iter().filter_map(|(_, stage)| stage.team().map(str::to_owned)).collect();
        let message = if known.is_empty() {
            format!("{owner} has no teams: add `teams` to konfidence.yaml, and run `konfidence setup`")
        } else {
            lacks(&owner, "team", team, &Vec::from_iter(known))
        };
        Err(ProjectError::UnknownTeam { team: team.into(), message })
    }

    /// Returns the [status](Self::status) of `apps` alone, as [`Status::retain_apps`] leaves it.
    ///
    /// # Errors
    /// [`ProjectError::UnknownApp`] if no stage has one of the apps, and [`ProjectError::Store`] if a read fails.
    pub async fn status_of(&self, apps: &[String]) -> Result<Status, ProjectError> {
        let mut status = Box::pin(self.listing_entry_for(apps).await?.status()).await?;
        let rows = status.versions.iter().flat_map(|table| &table.rows);
        let known: BTreeSet<_> = rows.map(|row| row.app().to_owned()).collect();
        if let Some(app) = apps.iter().find(|app| !known.contains(*app)) {
            let message = lacks(&format!("project {}", self.name), "app in git", app, &Vec::from_iter(known));
            return Err(ProjectError::UnknownApp { app: app.clone(), stage: String::new(), message });
        }
        status.retain_apps(apps);
        Ok(status)
    }
}

impl VersionTable {
    /// Removes all that is only about other apps than `apps`. A note about a whole stage or the project stays.
    pub fn retain_apps(&mut self, apps: &[String]) {
        let apps: BTreeSet<_> = apps.iter().map(String::as_str).collect();
        self.rows.retain(|row| apps.contains(row.app()));
        self.notes.retain_mut(|note| {
            let is_general = note.apps.is_empty();
            note.apps.retain(|app| apps.contains(app.as_str()));
            is_general || !note.apps.is_empty()
        });
        // With `components`, one promotion belongs to several rows.
        let next = self.rows.iter().flat_map(|row| row.cells.iter().flatten()).flat_map(|cell| &cell.next);
        let mut promotions: BTreeSet<_> = next.filter_map(|next| next.promotion.clone()).collect();
        self.decisions.retain(|review| apps.contains(review.app.as_str()) || promotions.contains(&review.promotion));
        promotions.extend(self.decisions.iter().map(|review| review.promotion.clone()));
        self.gates.retain(|promotion, _| promotions.contains(promotion));
    }
}

impl Status {
    /// Removes the Stages and the versions of all apps but `apps`. The problems of the project stay.
    pub fn retain_apps(&mut self, apps: &[String]) {
        let mut names: BTreeSet<_> = apps.iter().cloned().collect();
        if let Some(table) = &mut self.versions {
            table.retain_apps(apps);
            let cells = table.rows.iter().flat_map(|row| row.cells.iter().flatten());
            names.extend(cells.map(|cell| cell.stage_name.clone()));
        }
        for chain in &mut self.overview.chains {
            chain.stages.retain(|stage| names.contains(&stage.name));
        }
        self.overview.chains.retain(|chain| !chain.stages.is_empty());
        self.states.retain(|place, _| place.split_once('/').is_some_and(|(_, name)| names.contains(name)));
        self.policies.retain(|gates| names.contains(&gates.stage.name));
    }
}
