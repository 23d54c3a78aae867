//! The comparison of two sides without a cluster, as a whole or overlay by overlay.

use std::path::Path;

use konfidence_sdk_impact::forecast::internal::{Folder, Input, add_folder, follow_moves, locate};
use konfidence_sdk_impact::forecast::{Applier, Forecast, Proposal};
use konfidence_sdk_impact::object::Object;

use super::files::Files;
use super::{Fault, Impact, kustomize};

impl Impact {
    /// Compares FILES with those of `--from`.
    pub(super) async fn between_files(&self) -> Result<Forecast, Fault> {
        let applier = self.applied_by.map(Applier::from);
        let (mut before, mut after) = Files::read_both(&self.from, &self.files, applier).await?;
        let mut forecast =
            if let Some(folders) = Files::by_overlay([(&mut before, &self.from), (&mut after, &self.files)]) {
                self.of_folders(folders, |_| Vec::new(), |name| kustomize::inputs(Path::new(name))).await?
            } else {
                let presumed =
                    || Applier::presumed_for(if after.objects.is_empty() { &before.objects } else { &after.objects });
                let applier = applier.unwrap_or_else(presumed);
                let proposal = Proposal::of_files(after.objects, applier, self.cluster.namespace.as_deref());
                let mut forecast = self.with_options(proposal).await?.after(before.objects);
                if let [overlay] = &self.files[..]
                    && !forecast.findings.is_empty()
                {
                    locate(&mut forecast, &kustomize::inputs(overlay));
                }
                forecast
            };
        forecast.unseen.splice(..0, before.unread.into_iter().chain(after.unread).chain(after.unseen));
        Ok(forecast)
    }

    /// Judges each folder by itself, with its further CRDs, and points its findings at its `inputs`.
    pub(super) async fn of_folders(
        &self,
        mut folders: Vec<Folder>,
        definitions: impl Fn(&Folder) -> Vec<Object>,
        inputs: impl Fn(&str) -> Vec<Input>,
    ) -> Result<Forecast, Fault> {
        let applier = self.applied_by.map_or(Applier::KubectlPrune, Applier::from);
        let mut all = Proposal::of_files(Vec::new(), applier, None).after(Vec::new());
        all.unseen = follow_moves(&mut folders);
        let given = Files::read(&self.crds, None).await?.objects;
        for folder in folders {
            let found = definitions(&folder);
            let mut proposal = Proposal::of_files(folder.after, applier, self.cluster.namespace.as_deref());
            proposal.add_definitions(found);
            let mut own = self.with_definitions(proposal, given.clone()).after(folder.before);
            #[cfg(feature = "full")]
            {
                own = super::images::looked_up(own, &self.registry).await?;
            }
            if !own.findings.is_empty() {
                locate(&mut own, &inputs(&folder.name));
            }
            add_folder(&mut all, &folder.name, own);
        }
        let has_definition =
            all.changed.iter().any(|subject| subject.object.split(' ').next() == Some("CustomResourceDefinition"));
        if has_definition || !all.deleted.is_empty() {
            all.unseen.push(
                "whether another folder needs a deleted object or an earlier CRD, because each is judged by itself"
                    .into(),
            );
        }
        Ok(all)
    }
}
