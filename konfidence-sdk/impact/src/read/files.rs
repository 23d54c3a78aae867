//! The two sides from two renderings, without a cluster (F13).
//!
//! A repository often has one name in the files of several environments, as in `prod/db.yaml` and `staging/db.yaml`. Each of those is a
//! *variant*, which is compared by itself, together with the objects that occur only once.

use std::collections::{BTreeMap, BTreeSet};

use super::{Entry, Proposal, Sides};
use crate::appliers::{Applies, Role};
use crate::object::{Id, Object};

/// Maximum number of variants that are compared with the other objects beside them.
const MAX_WITH_OTHERS: usize = 20;

/// Returns the sides of each variant. Most inputs have one.
pub(crate) fn read(proposal: &mut Proposal, before: Vec<Object>) -> Vec<Sides> {
    let after = std::mem::take(&mut proposal.objects);
    let namespace = proposal.namespace.get_or_insert_with(|| presumed_namespace(&before, &after)).clone();
    let mut copies = BTreeMap::<Id, [Vec<Box<Object>>; 2]>::new();
    for (side, objects) in [before, after].into_iter().enumerate() {
        for object in objects {
            copies.entry(Id::of(&object, &namespace, object.is_cluster_wide())).or_default()[side]
                .push(Box::new(object.normalized()));
        }
    }
    let mut common = Vec::new();
    let mut variants = BTreeMap::<String, Sides>::new();
    for (id, sides) in copies {
        let Some(depth) = sides.iter().filter_map(|copies| telling_depth(copies)).max() else {
            common.push((id, entry_of(proposal.applier(), sides)));
            continue;
        };
        for (name, sides) in paired(sides, depth) {
            variants.entry(name).or_default().entries.insert(id.clone(), entry_of(proposal.applier(), sides));
        }
    }
    let mut variants: Vec<_> = variants.into_values().collect();
    if variants.is_empty() || variants.len() > MAX_WITH_OTHERS {
        let unseen =
            format!("what links the objects that more than {MAX_WITH_OTHERS} files or folders repeat to the others");
        proposal.unseen.extend((!variants.is_empty()).then_some(unseen));
        variants.push(Sides { entries: common.into_iter().collect(), ..Sides::default() });
    } else {
        for variant in &mut variants {
            variant.entries.extend(common.iter().cloned());
        }
    }
    variants
}

/// The earlier and the later objects of one identity.
type Copies = [Vec<Box<Object>>; 2];

fn entry_of(applier: &dyn Applies, [mut before, mut after]: Copies) -> Entry {
    let was_twice = before.len() > 1;
    let role = before.last().map(|earlier| applier.role(earlier, None));
    let live = before.pop().filter(|_| !matches!(role, Some(Role::Hook(hook)) if hook.is_deleted_after));
    let wanted = after.pop();
    let twin =
        after.pop().filter(|twin| !was_twice && wanted.as_ref().is_some_and(|wanted| folder(wanted) == folder(twin)));
    Entry { live, wanted, twin, is_in_inventory: role == Some(Role::Ordinary), ..Entry::default() }
}

fn folder(object: &Object) -> &str {
    object.origin.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// Returns how far from their ends the paths of these copies differ at most, if they are in several files.
fn telling_depth(copies: &[Box<Object>]) -> Option<usize> {
    let (first, others) = copies.split_first()?;
    // Many applications of one cluster may each bring the same Namespace or CRD.
    let others = others
        .iter()
        .filter(|other| other.origin != first.origin && !(other.is_cluster_wide() && other.json() == first.json()));
    let depth = |other: &str| {
        let parts = first.origin.rsplit('/').zip(other.rsplit('/')).enumerate();
        parts.filter(|(_, (own, other))| own != other).last().map_or(0, |(depth, _)| depth)
    };
    others.map(|other| depth(&other.origin)).max()
}

/// Pairs the copies by the ends of their paths, and those whose files were renamed by their order.
fn paired(sides: Copies, depth: usize) -> BTreeMap<String, Copies> {
    let [mut before, after] = sides.map(|copies| {
        let mut named = BTreeMap::<_, Vec<_>>::new();
        let has_own_folders = copies.iter().map(|copy| folder(copy)).collect::<BTreeSet<_>>().len() == copies.len();
        for copy in copies {
            let parts = copy.origin.rsplit('/').take(depth + 1).skip(usize::from(depth > 0 && has_own_folders));
            named.entry(parts.collect::<Vec<_>>().join("/")).or_default().push(copy);
        }
        named
    });
    let mut pairs: BTreeMap<_, _> = after
        .into_iter()
        .map(|(name, later)| (name.clone(), [before.remove(&name).unwrap_or_default(), later]))
        .collect();
    for [earlier, _] in pairs.values_mut().filter(|[earlier, _]| earlier.is_empty()) {
        earlier.extend(before.pop_first().into_iter().flat_map(|(_, copies)| copies));
    }
    pairs.extend(before.into_iter().map(|(name, earlier)| (name, [earlier, Vec::new()])));
    pairs
}

/// Returns the namespace of the objects that name none. It is empty if the files give no hint.
///
/// An update of a chart often begins to name the namespace, which must not look like a move to another one.
fn presumed_namespace(before: &[Object], after: &[Object]) -> String {
    let all = || before.iter().chain(after).filter(|object| !object.is_cluster_wide());
    let without: std::collections::HashSet<_> =
        all().filter(|object| object.namespace().is_none()).map(Object::key).collect();
    let mut votes = BTreeMap::<_, (usize, usize)>::new();
    for (object, namespace) in all().filter_map(|object| Some((object, object.namespace()?))) {
        let (of_twins, of_all) = votes.entry(namespace).or_default();
        *of_twins += usize::from(without.contains(&object.key()));
        *of_all += 1;
    }
    let best = votes.iter().max_by_key(|(_, votes)| **votes);
    best.filter(|(_, (of_twins, _))| *of_twins > 0 || votes.len() == 1)
        .map_or_else(String::new, |(name, _)| (*name).to_owned())
}
