//! One verb for all domains: `konfidence approve run/NAME` is `konfidence upgrade approve run/NAME`.
//!
//! The group is inserted before the line is parsed, so the verb has the options, output and errors of that command.

use std::ffi::OsString;

use clap::{Command, CommandFactory};

use crate::Cli;
use crate::arguments::option_length;
use crate::kind::Kind;

/// The groups that have the verbs of the top level for kinds of their own.
const GROUPS: [(&str, &[&str], Kind); 4] = [
    ("upgrade", &["suspend", "resume"], Kind::Plans),
    ("upgrade", &["suspend", "resume", "approve"], Kind::Runs),
    ("pipeline", &["approve", "reject"], Kind::Preparations),
    ("pipeline", &["promote"], Kind::Orders),
];

/// Returns the words of a command line, which begin with the program and the verb, with the group that its object needs.
pub(crate) fn routed(mut words: Vec<OsString>) -> Vec<OsString> {
    let [_, verb, rest @ ..] = &words[..] else { return words };
    let group = GROUPS.iter().filter(|(_, verbs, _)| verbs.iter().any(|it| verb == it)).find(|(group, _, kind)| {
        let root = Cli::command();
        let command = root.find_subcommand(group).and_then(|group| Some((group, group.find_subcommand(verb)?)));
        command.and_then(|(group, command)| kind_of_object([group, command], rest)) == Some(*kind)
    });
    if let Some((group, ..)) = group {
        words.insert(1, group.into());
    }
    words
}

/// Returns the kind of the first word that is neither an option of `commands` nor the value of one.
fn kind_of_object(commands: [&Command; 2], mut words: &[OsString]) -> Option<Kind> {
    loop {
        let word = words.first()?.to_str()?;
        if !word.starts_with('-') {
            return Kind::parse(word.split_once('/')?.0).ok();
        }
        let length = commands.iter().find_map(|command| option_length(command, word.as_ref()));
        words = words.get(length.unwrap_or(1)..)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verb_goes_to_the_group_of_its_object() {
        for (typed, group) in [
            ("approve run/monday --group eu", "upgrade "),
            ("approve -n bakery --wait preparation/till-r1", "pipeline "),
            ("reject -m run/monday preparations.delivery.kokumi.dev/till-r1", "pipeline "),
            ("suspend --snapshot-namespace ovens plan/spring", "upgrade "),
            ("resume upgraderun/monday", "upgrade "),
            ("promote order/till r1", "pipeline "),
            ("reject --reason preparation/till-r1 menu-1", ""),
            ("promote menu order/till", ""),
            ("approve plan/spring", ""),
            ("suspend template/menu", ""),
            ("explain run/monday", ""),
            ("approve -n", ""),
        ] {
            let words = |line: &str| format!("konfidence {line}").split(' ').map(OsString::from).collect::<Vec<_>>();
            assert_eq!(routed(words(typed)), words(&format!("{group}{typed}")));
        }
    }
}
