//! The warning about an annotation in our prefix that nothing reads. A misspelt one would leave a gate open without a word.

use kube::{Resource, ResourceExt};

const PREFIX: &str = "konfidence.cloud/";

/// The names behind [`PREFIX`].
const KNOWN: &str = "aborted accepted activated active-checks adoptable-by adopted allow-no-routes allowance \
    allowed-hosts application assemble assembly attempt attended automatic clearance cleared cluster \
    config-generation corrections delete-when-lifted deployment-result drain-period drift-correction rerun failures fenced gated git-access guarded \
    hosts ingress ingress-path ingress-port ingress-rewrite journal keep kept lifted-by mark mode outdated overrules \
    promoted-by promotions provenance reason recalled record-tags refresh released remove-from requested-by \
    require-source-active require-source-rollout requires-approval resume resume-with retries returned rollback \
    rolled-back rollout route-written-at served services source-active source-version taken-back test unproven vector \
    vector-ref verified written adoption git-app in-git offer passed versions held known-withdrawals version-history \
    failed-vectors overtaken-allowance rejected rollback-from rollback-requested rollback-started applied-file";

/// Maximum number of warnings for one object.
const MAX_WARNINGS: usize = 3;

/// Returns a sentence for each unknown annotation of `object`.
pub fn unknown_annotations(object: &impl Resource) -> impl Iterator<Item = String> {
    let names = object.annotations().keys().filter_map(|key| key.strip_prefix(PREFIX));
    names.filter(|name| !KNOWN.split(' ').any(|known| known == *name)).take(MAX_WARNINGS).map(|name| {
        let nearest = KNOWN.split(' ').min_by_key(|known| strsim::damerau_levenshtein(name, known)).unwrap_or_default();
        format!("the annotation {PREFIX}{name} is unknown and has no effect (the nearest name is {PREFIX}{nearest})")
    })
}
