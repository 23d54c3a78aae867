//! The paths of Rust items. An item may have several, and programs do not see in which module it is defined, so every
//! mention of it is rewritten to one preferred public path.

use std::collections::{BTreeMap, BTreeSet};

use regex::{Captures, Regex};
use rustdoc_types::{Crate, Id, ItemEnum, ItemKind};

use super::Promises;
use crate::pattern;
use crate::workspace::{exporter, is_part};

/// Stands between two paths of one item.
const IS: &str = " is ";

pub(crate) struct Paths {
    /// The preferred path of each item of the libraries, by each of its paths, that of its definition included.
    preferred: BTreeMap<String, String>,
    /// The path of the definition by each public path.
    public: BTreeMap<String, String>,
    crates: BTreeSet<String>,
    path: Regex,
}

impl Paths {
    pub(super) fn of(crates: &[Crate]) -> Self {
        let (mut public, mut in_parts) = (BTreeMap::new(), BTreeMap::new());
        let mut names = BTreeSet::new();
        for krate in crates {
            let name = definition(krate, krate.root).unwrap_or_default();
            visit(crates, krate, krate.root, &name, if is_part(&name) { &mut in_parts } else { &mut public });
            names.insert(name);
        }
        let mut preferred = BTreeMap::new();
        // A type that occurs in signatures without being exported is known by its name alone.
        for item in crates.iter().flat_map(|krate| krate.paths.values()) {
            if let (0, ItemKind::Struct | ItemKind::Enum | ItemKind::Trait, [first, .., last]) =
                (item.crate_id, item.kind, &item.path[..])
            {
                preferred.insert(item.path.join("::"), format!("{}::_::{last}", exporter(first)));
            }
        }
        let mut by_item: BTreeMap<&String, Vec<&String>> = BTreeMap::new();
        for (path, item) in &public {
            by_item.entry(item).or_default().push(path);
        }
        for (item, paths) in by_item {
            let Some((home, _)) = item.split_once("::").filter(|(home, _)| names.contains(*home)) else { continue };
            let best = paths.iter().min_by_key(|path| (!path.starts_with(exporter(home)), path.len())).unwrap_or(&item);
            preferred.extend(paths.iter().chain([&item]).map(|path| ((*path).clone(), (*best).clone())));
        }
        let exported: BTreeSet<_> = public.values().collect();
        for (path, item) in in_parts {
            match preferred.get(&item).filter(|_| exported.contains(&item)).cloned() {
                Some(best) => preferred.insert(path, best),
                // The parts share it only with each other, so it keeps the name of its part.
                None => preferred.remove(&item),
            };
        }
        Self { preferred, public, crates: names, path: pattern(r"\b[a-z]\w*(::\w+)+") }
    }

    /// Returns a line for each further path of an item, and for each item of another crate that is exported.
    pub(super) fn exports(&self) -> Promises {
        let lines = self.public.iter().map(|(path, item)| (path, self.shorten(item)));
        lines.filter(|(path, item)| *path != item).map(|(path, item)| format!("use {path}{IS}{item}")).collect()
    }

    /// Rewrites all paths of a line; returns `None` if it says no more than that two paths name the same item, and
    /// they do, or if it names an item of a part that is not exported.
    pub(crate) fn rewrite(&self, line: &str) -> Option<String> {
        let line = self.path.replace_all(line, |found: &Captures<'_>| self.shorten(&found[0]));
        let is_same =
            line.strip_prefix("use ").and_then(|it| it.split_once(IS)).is_some_and(|(one, other)| one == other);
        (!is_same && !line.contains("konfidence_sdk_") && !line.contains("konfidence_kube_")).then(|| line.into_owned())
    }

    /// Returns the preferred form of the path of an item or of its member.
    fn shorten(&self, path: &str) -> String {
        let (Some((first, _)), Some((_, last))) = (path.split_once("::"), path.rsplit_once("::")) else {
            return path.to_owned();
        };
        if !self.crates.contains(first) {
            // Other crates move their definitions as well.
            return if ["core", "alloc", "std"].contains(&first) {
                last.to_owned()
            } else {
                format!("{first}::{last}")
            };
        }
        let ends = [path.len()].into_iter().chain(path.rmatch_indices("::").map(|(end, _)| end));
        let mut known = ends.filter_map(|end| Some(format!("{}{}", self.preferred.get(&path[..end])?, &path[end..])));
        known.next().unwrap_or_else(|| path.to_owned())
    }
}

/// Returns the path at which an item of any crate is defined.
pub(super) fn definition(krate: &Crate, id: Id) -> Option<String> {
    Some(krate.paths.get(&id)?.path.join("::"))
}

/// Collects all that `module` exports below the public path `at`.
fn visit(crates: &[Crate], krate: &Crate, module: Id, at: &str, public: &mut BTreeMap<String, String>) {
    let Some(ItemEnum::Module(module)) = krate.index.get(&module).map(|item| &item.inner) else { return };
    for item in module.items.iter().filter_map(|id| krate.index.get(id)) {
        let (id, path) = match (&item.inner, &item.name) {
            (ItemEnum::Use(export), _) if export.is_glob => (export.id, at.to_owned()),
            (ItemEnum::Use(export), _) => (export.id, format!("{at}::{}", export.name)),
            // The simulator has this module for the tests of the other parts.
            (ItemEnum::Module(_), Some(name)) if name == "internal" && !at.split("::").next().is_some_and(is_part) => {
                continue;
            }
            (_, Some(name)) => (Some(item.id), format!("{at}::{name}")),
            (_, None) => continue,
        };
        if let Some(id) = id.filter(|id| krate.index.get(id).is_some_and(|it| matches!(it.inner, ItemEnum::Module(_))))
        {
            visit(crates, krate, id, &path, public);
            continue;
        }
        let Some(target) = id.and_then(|id| krate.paths.get(&id)) else { continue };
        // An exported crate is one promise; its items have their own. A part is a module of the SDK.
        let is_module = target.kind == ItemKind::Module && (target.path.len() > 1 || is_part(&target.path[0]));
        let home = crates.iter().filter(|_| is_module).find_map(|home| {
            let found =
                home.paths.iter().find(|(_, it)| it.crate_id == 0 && it.kind == target.kind && it.path == target.path);
            Some((home, *found?.0))
        });
        match home {
            Some((home, module)) => visit(crates, home, module, &path, public),
            None => _ = public.insert(path, target.path.join("::")),
        }
    }
}
