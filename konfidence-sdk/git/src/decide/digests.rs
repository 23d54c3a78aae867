//! A new tag under which the previous image still runs, as when a chart has a default digest (V111).

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_sdk_core::marks::ledger::{Entry, Ledger};
use konfidence_sdk_core::release::versions::tag;

use crate::evidence::{Digest, ReleaseCheck, Row, State};
use crate::fields;
use crate::load::View;
use crate::record::{Phase, Record, Release};

/// Returns the digests behind the tags of `release`, once its workloads have those tags.
pub(super) fn running(
    view: &View,
    record: &Record,
    release: &Release,
    verdict: &Row,
    now: Timestamp,
) -> BTreeMap<String, Digest> {
    if verdict.state != State::Running {
        return BTreeMap::new();
    }
    ReleaseCheck::new(&view.target, release, &record.charts, None, now).digests(&view.observed)
}

/// Returns the tag and the digest that `component` had in each entry of `ledger` that has both.
fn seen<'a>(ledger: &'a Ledger, component: &'a str) -> impl Iterator<Item = (&'a Entry, String, &'a String)> {
    ledger.entries.iter().filter_map(move |entry| {
        let digest = entry.digests.get(component)?;
        Some((entry, tag(ledger.versions(&entry.vector)?.get(component)?).to_owned(), digest))
    })
}

/// Returns why `release` is not confirmed although its workloads have its tags. `digests` is what runs under those.
pub(super) fn kept(view: &View, release: &Release, digests: &BTreeMap<String, Digest>) -> Option<String> {
    if release.goes_back || release.phase == Phase::Running || digests.is_empty() {
        return None;
    }
    let own = Ledger::of(&*view.stage);
    let source = view.earlier_stages().next().and_then(|source| source.stage.as_deref());
    let source = source.map(Ledger::of).unwrap_or_default();
    digests.iter().filter(|(name, _)| release.changed.contains(*name)).find_map(|(name, digest)| {
        let new = fields::version_of(&view.target.fields, name, &release.values)?.tag;
        let (_, old, _) = seen(&own, name).find(|(_, old, digits)| *old != new && **digits == digest.digits)?;
        // The source may have the same fault, so only what was confirmed there counts.
        let [before, after] = [&old, &new].map(|wanted| {
            let mut confirmed = seen(&source, name).filter(|(entry, ..)| entry.unconfirmable.is_none());
            confirmed.find(|(_, tag, _)| tag == wanted).map(|(.., digits)| digits)
        });
        // Without a pin the kubelet has looked the tag up, so the two tags do name one image.
        let is_same_image = before.zip(after).map_or(!digest.is_pinned, |(before, after)| before == after);
        (!is_same_image).then(|| {
            format!(
                "{name} has the tag {new}, but still runs the image of {old} (sha256:{}); remove the digest from the \
                 chart's values, or promote it too, with a field for it in konfidence.yaml",
                digest.digits
            )
        })
    })
}
