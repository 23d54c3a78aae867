//! The promises of the command lines, read from the help of the built programs.

use std::process::Command;

use super::{Promises, requires};
use crate::{TaskResult, pattern, program};

pub(crate) const PROGRAMS: [&str; 6] = [
    "konfidence",
    "konfidence-api",
    "konfidence-controllers",
    "landscape-controller",
    "promotion-controller",
    "upgrade-controller",
];

/// Returns all commands with their arguments, flags, values, defaults and environment variables.
pub(super) fn commands() -> TaskResult<Promises> {
    let mut promises = Promises::new();
    let mut commands = Vec::from(PROGRAMS.map(str::to_owned));
    while let Some(command) = commands.pop() {
        let mut words = command.split(' ');
        let mut program = Command::new(program::built(words.next().unwrap_or_default())?);
        // The short help of `konfidence` itself has only the most used commands.
        let flag = if command == "konfidence" { "--help" } else { "-h" };
        let help = program::output(program.env_clear().args(words).arg(flag))?;
        commands.extend(read(&command, &help, &mut promises));
    }
    let hidden = hidden_flags_of_explain(&promises)?;
    promises.extend(hidden);
    Ok(promises)
}

/// `konfidence explain` accepts the controllers' flags, but its help shows only those that matter to it.
fn hidden_flags_of_explain(shown: &Promises) -> TaskResult<Vec<String>> {
    let (konfidence, mut hidden) = (program::built("konfidence")?, Vec::new());
    for promise in shown.iter().filter_map(|line| line.strip_prefix("konfidence-controllers --")) {
        let flag = format!("--{}", promise.split(' ').next().unwrap_or_default());
        let answer = Command::new(&konfidence).env_clear().args(["explain", &flag, "-h"]).output();
        let answer = answer.map_err(|error| crate::TaskError::new(format!("cannot run konfidence: {error}")))?;
        let is_shown = shown.iter().any(|line| line.starts_with(&format!("konfidence explain {flag} ")));
        if !is_shown && !String::from_utf8_lossy(&answer.stderr).contains("unexpected argument") {
            hidden.push(format!("konfidence explain --{promise}"));
        }
    }
    Ok(hidden)
}

/// Adds the promises of one help of clap, and returns the subcommands.
fn read(command: &str, help: &str, promises: &mut Promises) -> Vec<String> {
    let usage = help.lines().find_map(|line| line.strip_prefix("Usage: ")).unwrap_or_default();
    let usage = pattern(r"(--[\w-]+)( <[^>]+>)?|\[[^\]]*\]").replace_all(usage, "$1");
    let flags = usage.split(' ').filter(|word| word.starts_with("--")).map(str::to_owned);
    let arguments = (1..=usage.matches('<').count()).map(|number| format!("argument {number}"));
    promises.insert(requires(command, flags.chain(arguments)));

    let flag = pattern(r"^(?:(-\w), )?(--[\w-]+)( ?\[=?<| <)?");
    let note = pattern(r"\[(default|env|possible values|aliases|alias): ([^\]]*)\]");
    // A description may stand on the line after its flag.
    let help = pattern(r"\n {8,}").replace_all(help, " ");
    let (mut heading, mut arguments, mut subcommands) = ("", 0, Vec::new());
    for line in help.lines() {
        let Some(entry) = line.strip_prefix("  ").map(str::trim_start) else {
            heading = line;
            continue;
        };
        let subject = if let Some(found) = flag.captures(entry) {
            let subject = format!("{command} {}", &found[2]);
            promises.extend(found.get(1).map(|short| format!("{subject} is also {}", short.as_str())));
            let value = found.get(3).map(|it| it.as_str());
            promises.extend(value.is_some().then(|| format!("{subject} takes a value")));
            promises.extend((value != Some(" <")).then(|| format!("{subject} needs no value")));
            subject
        } else if heading == "Arguments:" {
            arguments += 1;
            promises.insert(format!("{command} argument {arguments}"));
            format!("{command} argument {arguments}")
        } else {
            let name =
                entry.split(' ').next().filter(|name| heading.to_lowercase().ends_with("commands:") && *name != "help");
            subcommands.extend(name.map(|name| format!("{command} {name}")));
            continue;
        };
        for (_, [what, values]) in note.captures_iter(entry).map(|found| found.extract()) {
            // A default of several words is a description, unless it is a list of possible values.
            if what == "default" && values.contains(' ') && !entry.contains("[possible values: ") {
                continue;
            }
            promises.extend(values.split(", ").map(|value| format!("{subject} {what}: {value}")));
        }
    }
    subcommands
}

#[cfg(test)]
mod tests {
    use clap::{Arg, ArgAction, Command};

    use super::*;
    use crate::compat::broken;

    #[test]
    fn a_command_line_may_gain_only_what_is_optional() {
        let of = |mut command: Command| {
            let mut promises = Promises::new();
            let subcommands = read("bake", &command.render_help().to_string(), &mut promises);
            promises.extend(subcommands);
            promises
        };
        let heat = || Arg::new("heat").long("heat").short('t').value_parser(["low", "high"]).default_value("low");
        let fan = Arg::new("fan").long("fan").action(ArgAction::SetTrue);
        let command = Command::new("bake").args([Arg::new("loaf"), heat(), fan]).subcommand(Command::new("rolls"));
        let released = of(command.clone());
        let found = |changed: Command| broken(&released, &of(changed)).join("; ");
        let with = |name: &str, change: fn(Arg) -> Arg| found(command.clone().mut_arg(name, change));
        assert_eq!(found(command.clone().arg(Arg::new("steam").long("steam")).next_line_help(true)), "");
        assert_eq!(with("loaf", |it| it.required(true)), "bake requires: nothing");
        assert_eq!(with("fan", |it| it.action(ArgAction::Set)), "bake --fan needs no value");
        assert_eq!(with("heat", |it| it.value_parser(["low"])), "bake --heat possible values: high");
        assert_eq!(
            with("heat", |it| it.short('e').default_value("high")),
            "bake --heat default: low; bake --heat is also -t"
        );
        assert_eq!(found(Command::new("bake").arg(heat())), "bake --fan needs no value; bake argument 1; bake rolls");
    }
}
