//! What the Stages that are released through git have recorded about their versions, for the texts and links of notices.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::IN_GIT;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::release::links;
use konfidence_sdk_core::release::versions::{Versions, committed_changes, title};
use konfidence_types::Stage;
use kube::ResourceExt;

/// Maximum number of links to source changes in one notice.
const MAX_LINKS: usize = 3;

#[derive(Default)]
pub(super) struct Ledgers {
    /// By Stage, each with its app. That is empty in a project with `components`.
    by_stage: BTreeMap<String, (Ledger, String)>,
    /// The Stages of each app.
    by_app: BTreeMap<String, Vec<String>>,
}

impl Ledgers {
    pub(super) fn of(stages: &BTreeMap<String, Arc<Stage>>) -> Self {
        let mut all = Self::default();
        for (name, stage) in stages {
            let ledger = Ledger::of(&**stage);
            if !ledger.entries.is_empty() {
                let app = if stage.has(&IN_GIT) { stage.name_any() } else { String::new() };
                all.by_app.entry(app.clone()).or_default().push(name.clone());
                all.by_stage.insert(name.clone(), (ledger, app));
            }
        }
        all
    }

    pub(super) fn get(&self, stage: &str) -> Option<&Ledger> {
        self.by_stage.get(stage).map(|(ledger, _)| ledger)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &Ledger)> {
        self.by_stage.iter().map(|(stage, (ledger, _))| (stage, ledger))
    }

    /// Returns the vector that git has for `stage`, or nothing.
    pub(super) fn present(&self, stage: &str) -> &str {
        self.get(stage).and_then(|ledger| ledger.entries.first()).map_or("", |entry| &entry.vector)
    }

    pub(super) fn versions(&self, vector: &str) -> Option<Versions> {
        Some(vector)
            .filter(|vector| !vector.is_empty())
            .and_then(|vector| self.iter().find_map(|(_, ledger)| ledger.versions(vector)))
    }

    /// Names a vector by what it changes in `stage` (V40).
    pub(super) fn name(&self, stage: &str, vector: &str) -> Option<String> {
        let ledger = self.get(stage)?;
        ledger.name(vector).or_else(|| title(&committed_changes(&ledger.present()?, &self.versions(vector)?)))
    }

    /// Returns the links to the source changes that `stage` gains from one vector to another, or loses if it `goes_back` (N23).
    pub(super) fn links(&self, stage: &str, [from, to]: [&str; 2], goes_back: bool) -> Vec<String> {
        // A git host shows nothing for a comparison that ends at the older commit.
        let (old, new) = if goes_back { (to, from) } else { (from, to) };
        let Some((own, app)) = self.by_stage.get(stage) else { return Vec::new() };
        let Some((old, new)) = self.versions(old).zip(self.versions(new)) else { return Vec::new() };
        let others = self.by_app[app].iter().filter_map(|other| self.get(other));
        let ledgers: Vec<_> = std::iter::once(own).chain(others).collect();
        let mut found: Vec<_> = committed_changes(&old, &new).iter().filter_map(|it| links::of(it, &ledgers)).collect();
        found.dedup();
        found.truncate(MAX_LINKS);
        found
    }
}
