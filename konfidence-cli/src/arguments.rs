//! Options of the connection before the command, where users of kubectl put them: `konfidence -n bakery get`.
//!
//! They are moved behind the command before the line is parsed. As global options of clap, every command would accept
//! them, also `dev`, whose `--kubeconfig` names a file to write.

use std::ffi::{OsStr, OsString};

use clap::{Arg, Args, Command, CommandFactory};

use crate::Cli;
use crate::cluster::ClusterArgs;

/// Returns the words of a command line, which begin with the program, with those options moved.
pub(crate) fn in_order(words: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let (root, connection) = (Cli::command(), ClusterArgs::augment_args(Command::new("connection")));
    let mut words = words.into_iter().peekable();
    let (mut command, mut ordered, mut moved) = (&root, Vec::from_iter(words.next()), Vec::new());
    while command.has_subcommands() {
        let Some(word) = words.peek() else { break };
        if let Some(length) = option_length(&connection, word) {
            moved.extend(words.by_ref().take(length));
        } else if let Some(length) = option_length(command, word) {
            ordered.extend(words.by_ref().take(length));
        } else if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            ordered.extend(words.next());
        } else {
            break;
        }
    }
    // Without a command the line asks for help or is wrong, and the options would only distract from that.
    ordered.extend(moved.into_iter().filter(|_| !command.has_subcommands()));
    ordered.extend(words);
    ordered
}

/// If `word` is an option of `command` that takes a value, returns the number of words that it has with its value.
pub(crate) fn option_length(command: &Command, word: &OsStr) -> Option<usize> {
    let word = word.to_string_lossy();
    let takes_next_word = |option: &&Arg| option.get_action().takes_values() && !option.is_require_equals_set();
    command.get_arguments().filter(takes_next_word).find_map(|option| {
        let mut longs = option.get_long_and_visible_aliases().into_iter().flatten();
        let after_long = longs.find_map(|long| word.strip_prefix("--")?.strip_prefix(long));
        let after_short = option.get_short().and_then(|short| word.strip_prefix('-')?.strip_prefix(short));
        let value = after_long.filter(|rest| rest.is_empty() || rest.starts_with('=')).or(after_short)?;
        Some(if value.is_empty() { 2 } else { 1 })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_the_connection_move_behind_the_command() {
        for (typed, ordered) in [
            ("-n get get -A", "get -n get -A"),
            ("-nbakery --as=anna --as-group a approve x -n eu", "approve -nbakery --as=anna --as-group a x -n eu"),
            (
                "--context a upgrade --snapshot-namespace b --as c status d",
                "upgrade --snapshot-namespace b status --context a --as c d",
            ),
            ("get -n bakery -- -n", "get -n bakery -- -n"),
            ("-n bakery --help", "--help"),
            ("-n bakery bake", "bake"),
            ("--namespaces a get", "--namespaces a get"),
        ] {
            let words = |line: &str| format!("konfidence {line}").split(' ').map(OsString::from).collect::<Vec<_>>();
            assert_eq!(in_order(words(typed)), words(ordered));
        }
    }
}
