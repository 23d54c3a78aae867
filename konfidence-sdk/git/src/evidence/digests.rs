//! The digest that runs under the tag of each component whose version names none (V111).

use std::collections::{BTreeMap, BTreeSet};

use super::ReleaseCheck;
use super::health::workloads;
use super::images::Component;
use crate::observe::Observed;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Digest {
    /// Its first twelve digits.
    pub(crate) digits: String,
    /// Whether a workload's template has it. The tag beside it is then never looked up.
    pub(crate) is_pinned: bool,
}

impl ReleaseCheck<'_> {
    /// Returns the digest of each component, if all its workloads have the same one.
    pub(crate) fn digests(&self, observed: &[Observed]) -> BTreeMap<String, Digest> {
        let tagged = self.components.iter().filter(|it| it.image.is_some() && it.version.digest.is_empty());
        tagged.filter_map(|it| Some((it.name.to_owned(), self.digest(it, observed)?))).collect()
    }

    fn digest(&self, component: &Component<'_>, observed: &[Observed]) -> Option<Digest> {
        let is_own = |image: &&String| self.owners(image).any(|owner| owner.name == component.name);
        let has_tag = |image: &&String| is_own(image) && component.has_version_of(image);
        let digits = |image: &String| Some(format!("{:.12}", image.split_once("@sha256:")?.1));
        let templates = workloads(observed).flat_map(|workload| &workload.images);
        let mut all: BTreeSet<_> = templates.filter(has_tag).filter_map(digits).collect();
        let is_pinned = !all.is_empty();
        if !is_pinned {
            let pods = workloads(observed).flat_map(|workload| &workload.pods);
            let pods = pods.filter(|pod| pod.images.iter().any(|image| has_tag(&image)));
            all.extend(pods.filter_map(|pod| digits(pod.pulled.iter().find(is_own)?)));
        }
        let digits = all.pop_first()?;
        all.is_empty().then_some(Digest { digits, is_pinned })
    }
}
