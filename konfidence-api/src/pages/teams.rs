//! The choice of a team, which the parameter `team` keeps for a page and its dialogs (W160).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::Stage;
use maud::{Html, html};

use super::parts::tabs;
use crate::read::Call;

/// The project and the name of each app, by its team.
#[derive(Default)]
pub(super) struct Teams(BTreeMap<String, BTreeSet<(String, String)>>);

impl Teams {
    pub(super) fn add<'a>(&mut self, project: &str, stages: impl IntoIterator<Item = &'a Stage>) {
        for stage in stages {
            if let Some(team) = stage.team() {
                self.0.entry(team.into()).or_default().insert((project.into(), stage.name_any()));
            }
        }
    }

    /// Returns the team that the URL names, with its apps. An unknown team has none.
    pub(super) fn chosen<'a>(&'a self, call: &'a Call) -> Option<(&'a str, &'a BTreeSet<(String, String)>)> {
        static NONE: BTreeSet<(String, String)> = BTreeSet::new();
        let team = Some(call.parameter("team")).filter(|team| !team.is_empty())?;
        Some((team, self.0.get(team).unwrap_or(&NONE)))
    }

    /// Shows the choice, if there are teams.
    pub(super) fn choice(&self, call: &Call) -> Html {
        let names: BTreeSet<_> = self.0.keys().map(String::as_str).chain(self.chosen(call).map(|it| it.0)).collect();
        let options = names.iter().map(|name| (*name, html! { (name) }));
        let options: Vec<_> = [("", html! { "All teams" })].into_iter().chain(options).collect();
        html! { @if !names.is_empty() { (tabs(call, "Teams", "team", &options)) } }
    }
}
