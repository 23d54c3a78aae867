//! What an applier deletes, and the stateful workloads that it leaves running (F11, F12).

use std::collections::{BTreeSet, HashMap};

use super::Scope;
use crate::judge::{Comparison, Report, fixed};
use crate::object::view::Config;
use crate::object::{Kind, Object, Property, Store, Type};
use crate::predict::Fate;
use crate::rules::Effect::{EndangersData, MayFail, NoEffectYet};
use crate::rules::{self, Effect, Prose, Rule};

/// Sets of texts, with an index that finds a superset quickly.
#[derive(Default)]
struct Sets<'a> {
    all: Vec<BTreeSet<&'a str>>,
    places: HashMap<&'a str, Vec<usize>>,
}

/// The keys and the values of each Secret that is new.
#[derive(Default)]
struct NewSecrets<'a> {
    keys: Sets<'a>,
    values: Sets<'a>,
    /// Their names without the hashes of Kustomize.
    stems: BTreeSet<&'a str>,
}

pub(super) fn find(scope: &Scope<'_>, report: &mut Report) {
    let comparison = &scope.comparison;
    let applier = scope.proposal.applier();
    let mut new_secrets = NewSecrets::default();
    for secret in comparison.after.of_kind(Kind::Secret).filter(|secret| comparison.is_new(secret)) {
        let entries = &comparison.after.entries[&secret.key()];
        new_secrets.stems.extend(without_hash(secret.name()));
        new_secrets.keys.add(entries.keys().copied().collect());
        new_secrets.values.add(entries.values().map(String::as_str).collect());
    }
    let deleter = applier.name();
    let mark = applier.keep_mark().map(|(name, value)| format!("give the live object the annotation {name}={value}"));
    let mark = &Prose(mark.as_deref().unwrap_or("exempt the live object from pruning"), ());
    for (_, change) in
        scope.changes.iter().filter(|(_, change)| matches!(change.fate, Fate::Pruned | Fate::Renewed { .. }))
    {
        let Some(object) = change.entry.live.as_deref() else { continue };
        let (effect, fact) = match object.type_() {
            Type::SECRET if change.fate == Fate::Pruned => match loss_of_secret(comparison, object, &new_secrets) {
                Some(effect) if comparison.after.maker_of(object.key()).is_some() => {
                    (effect, rules::secret_handed_over(deleter, mark))
                }
                Some(effect) => (effect, rules::secret_deleted(deleter, mark)),
                None => continue,
            },
            _ if !fixed::holds_data(object) => continue,
            _ if change.fate != Fate::Pruned => (EndangersData, rules::hook_deleted(deleter)),
            Type::CLAIM => (EndangersData, rules::claim_deleted(deleter, mark)),
            Type::NAMESPACE => (EndangersData, rules::namespace_deleted(deleter, mark)),
            Type::CRD => (EndangersData, rules::definition_deleted(deleter, mark)),
            Type::VOLUME => (EndangersData, rules::volume_deleted(deleter, mark)),
            type_ if type_.installs() => (EndangersData, rules::installer_deleted(deleter, mark)),
            _ if object.is_workload() => (EndangersData, rules::deleted_with_claims(deleter, mark)),
            _ => (EndangersData, rules::store_deleted(deleter, mark)),
        };
        report.add(effect, object, "", fact);
    }
    find_left_stores(scope, report);
}

/// A Secret with a hash in its name is dropped by every edit, and one may go with its only uses. Neither costs data.
fn loss_of_secret(comparison: &Comparison<'_>, secret: &Object, new: &NewSecrets<'_>) -> Option<Effect> {
    let Comparison { before, after, .. } = comparison;
    if secret.view::<Config<'_>>().type_() == "kubernetes.io/service-account-token" {
        let account = Type::ACCOUNT.named(secret.annotation("kubernetes.io/service-account.name").unwrap_or_default());
        return (before.get(account).is_none() || after.get(account).is_some()).then_some(MayFail);
    }
    let entries = secret.entries();
    if new.values.have(&entries.iter().map(|(_, value)| value.as_str()).collect()) {
        return None;
    }
    // A plugin of Argo CD fills such values in from a vault, which keeps them.
    if !entries.is_empty()
        && entries.iter().all(|(_, value)| value.starts_with('<') && value.ends_with('>') && !value.contains("</"))
    {
        return Some(MayFail);
    }
    let is_edited = new.keys.have(&entries.iter().map(|(key, _)| *key).collect());
    let loses_its_users = before.users(secret.key()).next().is_some() && after.users(secret.key()).next().is_none();
    let is_replaced = is_edited || loses_its_users || after.maker_of(secret.key()).is_some();
    let opens_data = before.users(secret.key()).any(|user| user.object.pods.have_claim() && user.object.uses(secret));
    if !opens_data && without_hash(secret.name()).is_some_and(|stem| new.stems.contains(stem)) {
        return None;
    }
    Some(if is_replaced && !opens_data { MayFail } else { EndangersData })
}

fn without_hash(name: &str) -> Option<&str> {
    let (stem, hash) = name.rsplit_once('-')?;
    (hash.len() == 10 && hash.chars().all(|letter| "2456789bcdfghkmt".contains(letter))).then_some(stem)
}

impl<'a> Sets<'a> {
    fn add(&mut self, set: BTreeSet<&'a str>) {
        for text in &set {
            self.places.entry(text).or_default().push(self.all.len());
        }
        self.all.push(set);
    }

    /// Returns whether one of them has all these texts, of which there is at least one.
    fn have(&self, texts: &BTreeSet<&str>) -> bool {
        let rarest = texts
            .iter()
            .map(|text| self.places.get(text).map_or(&[][..], Vec::as_slice))
            .min_by_key(|places| places.len());
        rarest.is_some_and(|places| places.iter().any(|place| texts.is_subset(&self.all[*place])))
    }
}

/// Finds the stateful workloads that the files no longer have, and that keep running.
fn find_left_stores(scope: &Scope<'_>, report: &mut Report) {
    let comparison = &scope.comparison;
    let runs = |object: &&Object| {
        let is_of_operator = object.has(Property::HoldsData) && object.may_be_managed_store();
        ((object.is_store() && object.pods.replicas != Some(0)) || is_of_operator) && comparison.hook(object).is_none()
    };
    let left = scope.changes.iter().filter(|(_, change)| change.fate == Fate::Left && change.entry.wanted.is_none());
    let left: Vec<_> = left.filter_map(|(_, change)| change.before()).filter(runs).collect();
    if left.is_empty() {
        return;
    }
    // The rules see a replacement only once the old one is gone.
    let running: Vec<_> = comparison.before.all().collect();
    let written: Vec<_> = scope.written().collect();
    let mut without = Report::new(comparison.release);
    Comparison::new(&running, &written, comparison.release, comparison.surroundings).judge(&mut without);
    report.findings.extend(without.findings.into_iter().filter(|finding| finding.rule == Rule::StoreReplaced));

    let added: Vec<_> =
        written.into_iter().filter(|object| !object.is_workload() || comparison.is_new(object)).collect();
    let new_stores = Store::all(&added, None);
    for object in left.into_iter().filter(|object| object.is_store()) {
        let earlier = Store::of(object, &running, None);
        let on_its_claim = new_stores.iter().find_map(|new| Some((new, new.shared_claim(&earlier)?)));
        let (effect, fact) = match (on_its_claim, new_stores.iter().find(|new| new.succeeds(&earlier))) {
            (Some((new, claim)), _) if earlier.is_database => (EndangersData, rules::both_write(&new.title, claim)),
            (_, Some(new)) => {
                (if earlier.is_database { EndangersData } else { MayFail }, rules::beside_successor(&new.title))
            }
            _ => (NoEffectYet, rules::left_running()),
        };
        report.add(effect, object, "", fact);
    }
}
