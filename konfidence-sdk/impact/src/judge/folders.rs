//! Whether a store finds its files where they are, and may still write them (D184).
//!
//! A path in a container stands for a folder of a volume. Mounts and settings may change at will, as long as that is the same.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::images::{KnownImage, POSTGRESQL};

use super::Effect::{EndangersData, MayFail};
use super::graph::{Container, Mount, Runner};
use super::{Comparison, Report, certain};
use crate::object::view::Security;
use crate::object::{Type, guess};
use crate::rules::{self, Fact, Names};

const MOUNTS: &str = "spec.template.spec.containers.volumeMounts";

/// A volume, and a folder in it.
type Place<'a> = (&'a str, String);

/// A container with its mounts.
struct View<'c, 'a> {
    container: &'c Container<'a>,
    mounts: Vec<Mount<'a>>,
}

pub(super) fn compare(comparison: &Comparison<'_>, old: &Runner<'_>, new: &Runner<'_>, report: &mut Report) {
    let [before, after] = [old, new].map(|runner| {
        let mounts = runner.servers().flat_map(|container| runner.mounts(container));
        mounts.map(|mount| (mount.volume.to_owned(), mount.is_read_only)).collect::<BTreeSet<_>>()
    });
    let is_mounted = |volume: &str| after.iter().any(|(other, _)| other == volume);
    for (volume, is_read_only) in before.iter().filter(|(volume, _)| !is_mounted(volume)) {
        let is_left_to_others = !old.object.is_database()
            && comparison.after.users(Type::CLAIM.named(volume)).next().is_some()
            && !new.object.pods.claims.contains(volume);
        let effect = if *is_read_only || is_left_to_others { MayFail } else { EndangersData };
        let added = Names::of(after.difference(&before).map(|(volume, _)| volume));
        let fact = if added.is_empty() { rules::unmounted(volume) } else { rules::other_volume(volume, added) };
        report.add(effect, new.object, "spec.template.spec.volumes", fact);
    }
    let programs = old.object.database_containers();
    for earlier in old.servers().filter(|container| programs.is_empty() || programs.contains(&container.name())) {
        let Some(later) = new.successor(earlier, old) else { continue };
        let mut mounts = old.mounts(earlier);
        mounts.retain(|mount| is_mounted(mount.volume) && !mount.is_read_only);
        if mounts.is_empty() {
            continue;
        }
        let before = View { container: earlier, mounts };
        let after = View { container: later, mounts: new.mounts(later) };
        if let Some((field, fact)) = find_move(&before, &after) {
            report.add(EndangersData, new.object, field, fact);
        }
        find_other_owner((old, earlier), (new, later), report);
    }
}

impl<'a> View<'_, 'a> {
    fn place_of(&self, path: &str) -> Option<Place<'a>> {
        let below = self.mounts.iter().filter_map(|mount| {
            let rest = path.strip_prefix(mount.path).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
            Some((mount, rest))
        });
        let (mount, rest) = below.max_by_key(|(mount, _)| mount.path.len())?;
        Some((mount.volume, format!("{}{rest}", mount.folder).trim_matches('/').to_owned()))
    }

    /// Returns each variable and option whose value is a path, with that.
    fn paths(&self) -> BTreeMap<String, String> {
        let variables = self.container.variables.iter();
        let mut all: Vec<_> = variables.filter_map(|(name, it)| Some((name.clone(), it.value.clone()?))).collect();
        let line = self.container.command_line();
        let words: Vec<_> = line.split([' ', '=', '\n', '"', '\'']).filter(|word| !word.is_empty()).collect();
        // The word before a path is shown as the name of its setting, so it must not be a value itself.
        let named = words.windows(2).map(|pair| (if pair[0].starts_with('-') { pair[0] } else { "" }, pair[1]));
        all.extend(named.map(|(option, value)| (option.to_owned(), value.to_owned())));
        all.into_iter().filter(|(_, value)| value.starts_with('/')).collect()
    }

    /// Returns the folder in which a known program keeps its data, with the setting that names it, if both are known.
    ///
    /// With `trusts_default`, an `envFrom` that cannot be seen is taken to name no folder.
    fn data_folder(&self, trusts_default: bool) -> Option<(Option<&'static str>, String)> {
        let known = self.container.image().known()?;
        let mut paths = self.paths();
        for setting in known.build.folder_settings {
            if let Some(path) = paths.remove(*setting) {
                return Some((Some(setting), path));
            } else if self.container.variables.contains_key(*setting) {
                return None;
            }
        }
        Some((None, known.default_folder().filter(|_| trusts_default || !self.container.has_hidden_variables)?))
    }

    fn describe(&self, volume: &str) -> Names {
        let describe = |mount: &Mount<'_>| match mount.folder {
            "" => mount.path.to_owned(),
            folder => format!("{} (subPath {folder})", mount.path),
        };
        Names::of(self.mounts.iter().filter(|mount| mount.volume == volume).map(describe))
    }
}

/// Returns whether a database keeps its data on no volume, while it mounts one where the image `earlier` keeps its own.
pub(super) fn misses_its_volume(runner: &Runner<'_>, earlier: &KnownImage) -> bool {
    runner.servers().any(|container| {
        let view = View { container, mounts: runner.mounts(container) };
        view.data_folder(true).is_some_and(|(_, path)| view.place_of(&path).is_none())
            && earlier.default_folder().is_some_and(|path| view.place_of(&path).is_some())
    })
}

/// Returns the field and the fact of a finding, if the program no longer looks where its files are.
fn find_move(before: &View<'_, '_>, after: &View<'_, '_>) -> Option<(&'static str, Fact)> {
    let remounted = |volume: &str| {
        let (from, to) = (before.describe(volume), after.describe(volume));
        (from != to).then(|| (MOUNTS, rules::remounted(volume, from, to)))
    };
    let resettled = |fact| ("spec.template.spec.containers.env", fact);
    // With the same mounts and the same sources of variables, only the image can have moved the folder.
    let is_same_pod = before.mounts == after.mounts
        && before.container.spec.env_from().eq(after.container.spec.env_from())
        && before.paths() == after.paths();
    let known = before.data_folder(is_same_pod).and_then(|(setting, path)| Some((setting, before.place_of(&path)?)));
    if let Some(((earlier, place), (setting, path))) = known.zip(after.data_folder(is_same_pod)) {
        if after.place_of(&path).as_ref() == Some(&place) {
            let is_read_only = after.mounts.iter().filter(|it| it.volume == place.0).all(|mount| mount.is_read_only);
            return is_read_only.then(|| (MOUNTS, rules::read_only(place.0)));
        }
        return remounted(place.0).or_else(|| {
            Some(resettled(match (setting, earlier) {
                (Some(setting), _) => rules::other_folder(setting),
                (None, Some(setting)) => rules::default_folder(path, setting),
                (None, None) => rules::folder_of_image(path),
            }))
        });
    }
    let (old_paths, new_paths) = (before.paths(), after.paths());
    let mut followed = BTreeSet::new();
    for (name, place) in old_paths.iter().filter_map(|(name, path)| Some((name, before.place_of(path)?))) {
        let Some(path) = new_paths.get(name) else { continue };
        if after.place_of(path).as_ref() == Some(&place) {
            followed.extend((*path != old_paths[name]).then_some(place.0));
        } else if guess::is_setting_of_data_folder(name) {
            return remounted(place.0).or_else(|| Some(resettled(rules::other_folder(name))));
        }
    }
    // Without a setting that follows it, each path has to show what it has shown. One of several may go.
    let is_same = |mount: &Mount<'_>| after.place_of(mount.path) == before.place_of(mount.path);
    let is_moved = |mount: &&Mount<'_>| {
        let mut siblings = before.mounts.iter().filter(|other| other.volume == mount.volume);
        !is_same(mount) && (after.place_of(mount.path).is_some() || !siblings.any(is_same))
    };
    before
        .mounts
        .iter()
        .filter(|mount| !followed.contains(mount.volume))
        .find(is_moved)
        .and_then(|it| remounted(it.volume))
}

/// Returns whether a container that runs first sets the owner or the mode of the files.
fn repairs_owner(runner: &Runner<'_>) -> bool {
    let mut first = runner.containers.iter().filter(|container| container.is_init);
    first.any(|it| ["chown", "chmod"].iter().any(|tool| it.runs(tool)) && !runner.mounts(it).is_empty())
}

fn find_other_owner(
    (old, earlier): (&Runner<'_>, &Container<'_>),
    (new, later): (&Runner<'_>, &Container<'_>),
    report: &mut Report,
) {
    if repairs_owner(new) {
        return;
    }
    let known = earlier.image().known();
    let before = old.security(earlier, Security::user).filter(|user| *user != 0).or_else(|| known.as_ref()?.user());
    let after = new.security(later, Security::user).filter(|user| *user != 0 && Some(*user) != before);
    // PostgreSQL wants to own its folder, so a group that may write there does not help it.
    let is_strict = known.is_some_and(|known| known.program.name == POSTGRESQL.name);
    let has_group = new.pod().security().fs_group().is_some();
    if let Some(user) = after.filter(|_| is_strict || !has_group) {
        report.add(
            certain(is_strict && before.is_some()),
            new.object,
            "spec.template.spec.securityContext",
            rules::other_user(user),
        );
    } else if repairs_owner(old) {
        report.add(MayFail, new.object, "spec.template.spec.initContainers", rules::no_longer_chowned());
    }
}
