//! The observed objects that several apps or stages have in common (V28, V37).

use std::collections::{BTreeMap, BTreeSet};

use super::{AppStage, Expansion};
use crate::observe::apps::{clusters_of, observed_in};
use crate::observe::image_name;

impl Expansion<'_> {
    /// Returns the positions of the Stages that observe each object, by its cluster and its name.
    pub(super) fn observers(&self) -> BTreeMap<(String, String), Vec<usize>> {
        let mut observers = BTreeMap::<_, Vec<_>>::new();
        for (index, stage) in self.stages.iter().enumerate() {
            for cluster in clusters_of(&stage.target) {
                for object in observed_in(&stage.target, cluster) {
                    observers.entry((cluster.into(), object.clone())).or_default().push(index);
                }
            }
        }
        observers
    }

    /// Notes which objects apps share. Their workloads are told apart by their images, so two apps with one image are left out.
    pub(super) fn mark_shared(&mut self) {
        for ((_, object), observers) in self.observers() {
            let first = &self.stages[observers[0]].app;
            if observers.iter().all(|index| self.stages[*index].app == *first) {
                continue;
            }
            let mut owners = BTreeMap::<String, BTreeSet<String>>::new();
            for index in observers {
                let AppStage { app, target, .. } = &mut self.stages[index];
                let shared = &mut target.app.get_or_insert_default().shared;
                shared.extend((!shared.contains(&object)).then(|| object.clone()));
                for image in target.fields.iter().filter_map(|field| field.image.as_ref()) {
                    owners.entry(image_name(image).into()).or_default().insert(app.clone());
                }
            }
            for (image, apps) in owners.into_iter().filter(|(_, apps)| apps.len() > 1) {
                let why = format!(
                    "{object} also deploys another app with the image {image}, so their workloads cannot be told \
                     apart; list each app's own Deployment under `names` in konfidence.yaml"
                );
                let new = apps.into_iter().filter(|app| self.faulty.insert(app.clone()));
                self.remarks.extend(new.map(|app| format!("the app {app} is left out of the project: {why}")));
            }
        }
        self.stages.retain(|stage| !self.faulty.contains(&stage.app));
    }
}
