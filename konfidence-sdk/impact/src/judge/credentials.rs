//! Passwords that a database reads only once, keys that protect stored data, and values that a chart generates (D185).

use std::collections::BTreeSet;

use super::Effect::{Breaks, Interrupts, MayFail};
use super::graph::{Container, Runner, Side, Variable};
use super::{Comparison, Report};
use crate::object::view::Probe;
use crate::object::{GENERATED, Key, Kind, Object, REGENERATED, guess};
use crate::rules::{self, Names};

const VARIABLES: &str = "spec.template.spec.containers.env";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (old, new) in comparison.runners() {
        for (earlier, later) in new.successions(old) {
            compare(comparison, (old, earlier), (new, later), report);
        }
    }
    for secret in comparison.after.of_kind(Kind::Secret).filter(|it| it.annotation(REGENERATED) == Some("true")) {
        // A first release may take over an installation, of which only the workloads are known.
        let was_used = comparison.before.users(secret.key()).next().is_some();
        if comparison.is_forward() && (was_used || !comparison.is_new(secret)) {
            describe_generated(comparison, secret, report);
        }
    }
}

/// Returns whether a container keeps the value of this variable in its data, by the table of stores.
fn is_read_once(runner: &Runner<'_>, container: &Container<'_>, name: &str) -> bool {
    let is_listed = container.image().known().is_some_and(|known| known.program.first_start.contains(&name));
    is_listed && runner.object.is_database() && !runner.mounts(container).is_empty()
}

/// Returns another object than `database` whose pods get this entry of a ConfigMap or a Secret. One that gets all entries
/// is not taken to use that of the admin.
fn client<'a>(side: &Side<'a>, database: &Object, source: (Key<'_>, &str)) -> Option<&'a Object> {
    let gets_it = |runner: &&Runner<'a>| {
        let mut needs = runner.needs.iter().filter(|need| need.object == source.0);
        runner.object.key() != database.key()
            && needs.any(|need| need.key.map_or(!source.1.contains("ROOT"), |own| own == source.1))
    };
    side.users(source.0).find(gets_it).map(|runner| runner.object)
}

fn compare(
    comparison: &Comparison<'_>,
    (old, earlier): (&Runner<'_>, &Container<'_>),
    (new, later): (&Runner<'_>, &Container<'_>),
    report: &mut Report,
) {
    let wanted = new.object;
    for (name, before) in &earlier.variables {
        let after = later.variables.get(name);
        if after.is_none()
            && guess::is_key_of_encryption(name)
            && !later.has_hidden_variables
            && !is_renamed(before, later)
        {
            report.add(MayFail, wanted, VARIABLES, rules::key_lost(name));
        }
        let Some(after) = after.filter(|after| changes(before, after)) else { continue };
        let is_certain = before.value.is_some() && after.value.is_some();
        if is_read_once(old, earlier, name) {
            let client = after.source.and_then(|source| client(&comparison.after, wanted, source));
            let client = client.or_else(|| client_with_value(comparison, wanted, before, after));
            let (effect, fact) = match client {
                Some(client) if is_certain => (Breaks, rules::refuses_client(name, client.key())),
                _ if is_certain && is_probed_with(later, name) => (Breaks, rules::refuses_probe(name)),
                _ => (if is_certain { Interrupts } else { MayFail }, rules::keeps_password(name)),
            };
            report.add(effect, wanted, VARIABLES, fact);
        } else if guess::is_key_of_encryption(name) {
            report.add(MayFail, wanted, VARIABLES, rules::other_key(name));
        } else if guess::is_key_of_password(name) && may_keep_passwords(old, earlier) {
            report.add(MayFail, wanted, VARIABLES, rules::may_keep_password(name));
        }
    }
}

fn is_renamed(variable: &Variable<'_>, later: &Container<'_>) -> bool {
    later.variables.values().any(|other| other == variable)
}

fn is_probed_with(container: &Container<'_>, password: &str) -> bool {
    let mut commands = container.spec.liveness().into_iter().chain(container.spec.readiness()).flat_map(Probe::command);
    guess::is_key_of_password(password) && commands.any(|command| command.contains(password))
}

/// A value that only the cluster knows may change if it comes from another place.
fn changes(before: &Variable<'_>, after: &Variable<'_>) -> bool {
    match (&before.value, &after.value) {
        (Some(before), Some(after)) => before != after,
        _ => before.source != after.source,
    }
}

fn may_keep_passwords(runner: &Runner<'_>, container: &Container<'_>) -> bool {
    container.image().known().is_none() && !runner.mounts(container).is_empty()
}

/// Returns an object that calls `database`, and has a variable that makes the same change.
fn client_with_value<'a>(
    comparison: &Comparison<'a>,
    database: &Object,
    before: &Variable<'_>,
    after: &Variable<'_>,
) -> Option<&'a Object> {
    let has = |runner: &Runner<'_>, wanted: &Variable<'_>| {
        let mut variables = runner.containers.iter().flat_map(|container| container.variables.values());
        wanted.value.is_some() && variables.any(|variable| variable.value == wanted.value)
    };
    let services = comparison.after.services_of(database);
    let calls =
        |runner: &Runner<'_>| runner.addresses.iter().any(|it| services.iter().any(|own| own.name() == it.service));
    let mut others = comparison.runners().filter(|(_, new)| new.object.key() != database.key());
    others.find(|(old, new)| calls(new) && has(old, before) && has(new, after)).map(|(_, new)| new.object)
}

fn describe_generated(comparison: &Comparison<'_>, secret: &Object, report: &mut Report) {
    let entries = comparison.after.entries.get(&secret.key()).into_iter().flatten();
    let keys: Vec<_> = entries.filter(|(_, value)| value.contains(GENERATED)).map(|(key, _)| *key).collect();
    let mut databases = BTreeSet::new();
    for user in comparison.after.users(secret.key()).filter(|user| !comparison.is_new(user.object)) {
        for container in user.servers() {
            let is_generated =
                |it: &Variable<'_>| it.source.is_some_and(|(from, own)| from == secret.key() && keys.contains(&own));
            let mut variables = container.variables.iter();
            if variables.any(|(name, variable)| is_generated(variable) && is_read_once(user, container, name)) {
                databases.insert(user.object.title());
            }
        }
    }
    let keys = if keys.is_empty() { Names::of(["data"]) } else { Names::of(keys) };
    if databases.is_empty() {
        report.add(MayFail, secret, "data", rules::regenerated(keys));
    } else {
        report.add(Breaks, secret, "data", rules::regenerated_for(keys, Names::of(databases)));
    }
}
