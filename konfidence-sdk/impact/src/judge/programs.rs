//! Another version or another program on the data of a stateful workload (D183).

use konfidence_sdk_base::images::{Maker, POSTGRESQL, Program, Risk, Step, Version};

use super::Effect::{Breaks, CannotBeUndone, EndangersData, MayFail};
use super::graph::{Container, Runner};
use super::stores::Holder;
use super::{Comparison, Effect, Report, Rule, folders};
use crate::object::ImageRef;
use crate::rules::{self, Fact};

const IMAGE: &str = "spec.template.spec.containers.image";

pub(super) fn compare(comparison: &Comparison<'_>, old: Holder<'_, '_>, new: Holder<'_, '_>, report: &mut Report) {
    let wanted = new.runner.object;
    let mut add = |(effect, fact)| report.add(effect, wanted, IMAGE, fact);
    for (image, present) in new.store.changed_programs(old.store) {
        let [from, to] = [present, image].map(|image| ImageRef::parse(&image.reference));
        if !comparison.is_forward() && old.runner.object.key() == wanted.key() {
            add((CannotBeUndone, rules::stays_at(from, to)));
        } else if let Some(fact) = revert_of_failure(old.runner, from, to) {
            add((MayFail, fact));
        } else if let Some(verdict) = judge(from, to, converts_for(new.runner, to)) {
            add(verdict);
        } else if comparison.is_protected() || !can_go_back(from, to) {
            add((
                CannotBeUndone,
                if from.to_string() == to.to_string() { rules::other_build(to) } else { rules::other_image(from, to) },
            ));
        }
    }
    if old.store.is_database && !old.store.claims.is_empty() {
        return;
    }
    // An application with a PVC may have rules too, and the pods of a database without one copy their data from each other.
    let has_files = !old.store.claims.is_empty() || old.runner.object.pods.node.has_folder;
    for (earlier, later) in new.runner.successions(old.runner).filter(|_| has_files || wanted.pods.replicas > Some(1)) {
        let holds_data = !has_files || !old.runner.mounts(earlier).is_empty();
        let is_known = earlier.image().known().is_some_and(|known| old.store.is_database || !known.is_store());
        match judge(earlier.image(), later.image(), false).filter(|_| holds_data && is_known) {
            Some(verdict) if has_files => add(verdict),
            Some((EndangersData, fact)) if fact.rule == Rule::StoreVersion => {
                add((MayFail, rules::members_disagree(earlier.image(), later.image())));
            }
            _ => {}
        }
    }
}

/// Returns whether `to` is a release of the same image and series as `from`, whose files `from` still reads.
///
/// Konfidence's deployer keeps a database's new image in a rollback even then.
fn can_go_back(from: ImageRef<'_>, to: ImageRef<'_>) -> bool {
    let known = from.known().zip(to.known()).filter(|_| from.name() == to.name());
    known.is_some_and(|(old, new)| is_minor(new.program, &old.version, &new.version))
}

pub(super) fn is_minor(program: &Program, from: &Version, to: &Version) -> bool {
    from.major().is_some() && from.major() == to.major() && program.step(to, from) == Step::Supported
}

/// Returns the version to which an init container converts the files of PostgreSQL. It is empty if the container does not say.
fn conversion(runner: &Runner<'_>) -> Option<Version> {
    let target = |container: &Container<'_>| {
        let image = container.image();
        match image.name() {
            "pgautoupgrade" => Some(image.version()),
            "postgres-upgrade" => Some(Version::of_tag(image.tag?.split_once("-to-")?.1)),
            _ => container.runs("pg_upgrade").then(Version::default),
        }
    };
    runner
        .containers
        .iter()
        .filter(|container| container.is_init && !runner.mounts(container).is_empty())
        .find_map(target)
}

fn converts_for(runner: &Runner<'_>, image: ImageRef<'_>) -> bool {
    conversion(runner).is_some_and(|target| {
        target.major().is_none() || target.major() == image.known().and_then(|known| known.version.major())
    })
}

/// Describes a downgrade of PostgreSQL from a version that cannot have started on these files.
fn revert_of_failure(old: &Runner<'_>, from: ImageRef<'_>, to: ImageRef<'_>) -> Option<Fact> {
    let (failed, earlier) = from.known().zip(to.known())?;
    let is_downgrade = [&failed, &earlier].iter().all(|image| image.program.name == POSTGRESQL.name)
        && POSTGRESQL.step(&failed.version, &earlier.version) == Step::Downgrade;
    let is_unconverted = || conversion(old).is_some_and(|target| target.major() == earlier.version.major());
    let has_failed = is_downgrade && (is_unconverted() || folders::misses_its_volume(old, &earlier));
    has_failed.then(|| rules::reverts(POSTGRESQL.name, failed.version, earlier.version))
}

/// Returns what speaks against starting the image `to` on the files of `from`.
fn judge(from: ImageRef<'_>, to: ImageRef<'_>, converts_files: bool) -> Option<(Effect, Fact)> {
    let (Some(old), Some(new)) = (from.known(), to.known()) else { return judge_unknown(from, to) };
    if old.program.name != new.program.name {
        return (!new.program.reads_files_of(&old)).then(|| (EndangersData, rules::other_program(from, to)));
    }
    let of_version = judge_versions(old.program, &old.version, &new.version, converts_files);
    let is_postgresql = old.program.name == POSTGRESQL.name;
    if of_version.as_ref().is_some_and(|(effect, _)| *effect <= Breaks) {
        of_version
    } else if old.build.maker != new.build.maker && is_postgresql && old.build.maker == Maker::Bitnami {
        Some((EndangersData, rules::leaves_bitnami(from, to)))
    } else if old.build.maker != new.build.maker {
        Some((MayFail, rules::other_maker(from, to, new.build.maker.name())))
    } else if is_postgresql && old.is_alpine != new.is_alpine {
        Some((MayFail, rules::other_collation(from, to)))
    } else if is_postgresql && !from.name().starts_with("postgres") && !to.name().starts_with(from.name()) {
        Some((MayFail, rules::lacks_extension(from, to)))
    } else {
        of_version
    }
}

/// Judges a database that a person has named, and of whose program nothing is known.
fn judge_unknown(from: ImageRef<'_>, to: ImageRef<'_>) -> Option<(Effect, Fact)> {
    if from.name() != to.name() {
        return Some((CannotBeUndone, rules::unknown_program(from, to)));
    }
    to.version()
        .order(&from.version())
        .is_lt()
        .then(|| (EndangersData, rules::risky_version(&Risk::Downgrade, to.name(), &from.version(), &to.version())))
}

/// Returns what speaks against starting the version `to` of `program` on the files of `from`.
pub(super) fn judge_versions(
    program: &Program,
    from: &Version,
    to: &Version,
    converts_files: bool,
) -> Option<(Effect, Fact)> {
    let risk = program.risk(from, to, converts_files)?;
    let effect = match risk {
        Risk::Floats => MayFail,
        Risk::Converts => CannotBeUndone,
        Risk::NeedsPgUpgrade => Breaks,
        Risk::Downgrade | Risk::Skips(_) | Risk::NeedsConversion => EndangersData,
    };
    Some((effect, rules::risky_version(&risk, program.name, from, to)))
}
