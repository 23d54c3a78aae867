//! `konfidence completion`: completion scripts for shells and for the kubectl plugin.

use std::ffi::OsString;

use clap::{Args, CommandFactory, ValueEnum};
use clap_complete::{Shell, engine, generate};

use crate::Cli;
use crate::failure::Failure;
use crate::format::data;

/// Script that kubectl runs to complete `kubectl konfidence`, if `$PATH` has it as `kubectl_complete-konfidence`.
const KUBECTL: &str = "\
#!/bin/sh
# Save as kubectl_complete-konfidence in a folder of $PATH and make it executable.
exec kubectl-konfidence __complete \"$@\"";

/// Last line of the output for kubectl's completion (cobra): the shell completes file names as well.
const FILES_TOO: &str = ":0";
/// Last line of the output for kubectl's completion (cobra): the shell completes no file names.
const NO_FILES: &str = ":4";

/// Print the completion script for a shell or for the kubectl plugin
#[derive(Args)]
pub(crate) struct Completion {
    /// The shell; `kubectl` for the executable kubectl_complete-konfidence
    shell: Target,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Target {
    Bash,
    Elvish,
    Fish,
    #[value(name = "powershell")]
    PowerShell,
    Zsh,
    Kubectl,
}

impl Completion {
    /// Runs the command.
    pub(crate) fn run(&self) -> Result<(), Failure> {
        let shell = match self.shell {
            Target::Bash => Shell::Bash,
            Target::Elvish => Shell::Elvish,
            Target::Fish => Shell::Fish,
            Target::PowerShell => Shell::PowerShell,
            Target::Zsh => Shell::Zsh,
            Target::Kubectl => return data(KUBECTL),
        };
        let mut script = Vec::new();
        generate(shell, &mut Cli::command(), "konfidence", &mut script);
        data(String::from_utf8_lossy(&script).trim_end())
    }
}

/// Complete the last of the arguments that follow `kubectl konfidence`
#[derive(Args)]
pub(crate) struct Complete {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl Complete {
    /// Prints the candidates with their help, one per line, and whether files are candidates too.
    pub(crate) fn run(self) -> Result<(), Failure> {
        let mut arguments = vec![OsString::from("konfidence")];
        arguments.extend(self.arguments);
        if arguments.len() == 1 {
            arguments.push(OsString::new());
        }
        // The word that is being typed keeps its place.
        let typed = arguments.pop();
        let mut arguments = crate::arguments::in_order(arguments);
        arguments.extend(typed);
        let last = arguments.len() - 1;
        // It fails where no argument is allowed, hence there is no candidate.
        let candidates = engine::complete(&mut Cli::command(), arguments, last, None).unwrap_or_default();
        let shown: Vec<_> = candidates.iter().filter(|candidate| !candidate.is_hide_set()).collect();
        for candidate in &shown {
            let value = candidate.get_value().to_string_lossy();
            match candidate.get_help() {
                Some(help) => data(format!("{value}\t{}", help.to_string().lines().next().unwrap_or_default()))?,
                None => data(value)?,
            }
        }
        data(if shown.is_empty() { FILES_TOO } else { NO_FILES })
    }
}
