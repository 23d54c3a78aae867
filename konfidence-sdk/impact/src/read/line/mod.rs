//! A team's own `helm upgrade`, `helm install` or `kubectl apply`, and the dry runs that stand for it (F1, F7).
//!
//! A dry run is built anew from the parsed line. Its own options follow the verb, and every other option has its value in the
//! same word. So no word of the team's can take one of ours as its value, or turn it off.

mod connection;
mod flags;
mod helm;
mod kubectl;

use std::fmt;

pub use self::connection::Connection;
use self::flags::{Flag, Grammar, is_plain, long_name};
pub(super) use self::helm::objects_in;
use super::ForecastError;

const ACCEPTED: &str = "`helm upgrade`, `helm install` and `kubectl apply`";

/// A program whose command lines are understood.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Program {
    /// Helm 3.13 or newer.
    Helm,
    /// kubectl.
    Kubectl,
}

/// A command line that deploys.
#[derive(Clone)]
pub struct CommandLine {
    program: Program,
    words: Vec<String>,
    verb: String,
    flags: Vec<Flag>,
    /// The words after the verb that are no options.
    arguments: Vec<String>,
}

impl CommandLine {
    /// Reads the words of a command line, of which the first is the program.
    ///
    /// # Errors
    /// If it is another command, is a dry run itself, or has an option whose end is not certain.
    pub fn parse(words: Vec<String>) -> Result<Self, ForecastError> {
        let program = program_of(words.first().map_or("", String::as_str))?;
        refuse_dry_runs(&words)?;
        let mut grammar = if program == Program::Helm { Grammar::HELM } else { Grammar::KUBECTL };
        let mut line = Self { program, words, verb: String::new(), flags: Vec::new(), arguments: Vec::new() };
        let mut index = 1;
        while let Some(word) = line.words.get(index) {
            if word.starts_with('-') && word != "-" {
                let (flags, next) = grammar.read(&line.words, index)?;
                line.flags.extend(flags);
                index = next;
                continue;
            }
            if line.verb.is_empty() {
                grammar = grammar_of(program, word)?;
                line.verb = word.clone();
            } else {
                line.arguments.push(word.clone());
            }
            index += 1;
        }
        if line.verb.is_empty() || line.is_on("help") {
            return Err(ForecastError::usage(format!("the command deploys nothing: Konfidence reads {ACCEPTED}")));
        }
        if program == Program::Kubectl {
            line.check_apply()?;
        }
        Ok(line)
    }

    /// Returns which program it runs.
    pub fn program(&self) -> Program {
        self.program
    }

    /// Returns its words, which begin with the program. They may have secrets.
    pub fn words(&self) -> &[String] {
        &self.words
    }

    /// Returns the words of its dry run, which begin with the program.
    ///
    /// Helm's prints the release as JSON. That of kubectl prints the objects that it applies and those that it prunes.
    pub fn dry_run(&self) -> Vec<String> {
        let (ours, left_out) = match self.program {
            Program::Helm => helm::DRY_RUN,
            Program::Kubectl => kubectl::DRY_RUN,
        };
        let mut words = vec![self.words[0].clone(), self.verb.clone()];
        words.extend(ours.iter().map(|word| (*word).to_owned()));
        words.extend(self.flags.iter().filter(|flag| !left_out.contains(&flag.name.as_str())).map(Flag::spelled));
        words.extend(self.arguments.iter().cloned());
        words
    }

    /// Returns the paths of its manifests or its values, in which `-` is the standard input.
    pub fn inputs(&self) -> Vec<&str> {
        self.flags
            .iter()
            .filter(|flag| flag.name != "kubeconfig")
            .flat_map(entries)
            .map(|(_, path)| path)
            .filter(|path| !path.is_empty())
            .collect()
    }

    /// Returns the same line with another path for its kubeconfig or one of its [inputs](Self::inputs).
    #[must_use]
    pub fn with_input(mut self, path: &str, other: &str) -> Self {
        for flag in &mut self.flags {
            let entries = entries(flag);
            if entries.iter().all(|(_, own)| *own != path) {
                continue;
            }
            let replaced = entries.iter().map(|(key, own)| format!("{key}{}", if *own == path { other } else { own }));
            let value = replaced.collect::<Vec<_>>().join(",");
            let word = &mut self.words[flag.word];
            word.truncate(word.len() - flag.value.as_ref().map_or(0, String::len));
            word.push_str(&value);
            flag.value = Some(value);
        }
        self
    }

    /// Returns the values of an option that may be repeated.
    fn values<'a>(&'a self, name: &'a str) -> impl DoubleEndedIterator<Item = &'a str> {
        self.flags.iter().filter(move |flag| flag.name == name).map(|flag| flag.value.as_deref().unwrap_or("true"))
    }

    /// Returns the value that counts, unless it is empty.
    fn value<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.values(name).next_back().filter(|value| !value.is_empty())
    }

    fn is_on(&self, name: &str) -> bool {
        self.value(name).is_some_and(is_true)
    }
}

/// Shows no word of the team's, because those may be secret.
impl fmt::Debug for CommandLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CommandLine").field("program", &self.program).field("verb", &self.verb).finish_non_exhaustive()
    }
}

/// Reads a boolean as Go does.
fn is_true(value: &str) -> bool {
    matches!(value, "1" | "t" | "T" | "true" | "True" | "TRUE")
}

/// Returns the paths that an option names, each with what stands before it.
fn entries(flag: &Flag) -> Vec<(&str, &str)> {
    let entries = flag.value.iter().flat_map(|value| value.split(','));
    match flag.name.as_str() {
        "values" | "filename" | "kubeconfig" => entries.map(|path| ("", path)).collect(),
        "set-file" => entries.map(|entry| entry.split_at(entry.find('=').map_or(entry.len(), |at| at + 1))).collect(),
        _ => Vec::new(),
    }
}

/// Recognizes a program by the name of its file, which may end in a version, as `helm3` does.
fn program_of(path: &str) -> Result<Program, ForecastError> {
    let name = path.rsplit('/').next().unwrap_or_default();
    match name.trim_end_matches(|letter: char| letter.is_ascii_digit() || "-_.v".contains(letter)) {
        "helm" => Ok(Program::Helm),
        "kubectl" => Ok(Program::Kubectl),
        _ => Err(unknown_command(if is_plain(name) { name } else { "this program" })),
    }
}

fn grammar_of(program: Program, verb: &str) -> Result<Grammar, ForecastError> {
    match (program, verb) {
        (Program::Helm, "upgrade") => Ok(Grammar::UPGRADE),
        (Program::Helm, "install") => Ok(Grammar::INSTALL),
        (Program::Kubectl, "apply") => Ok(Grammar::APPLY),
        _ if is_plain(verb) => Err(unknown_command(&format!("the verb {verb}"))),
        _ => Err(unknown_command("this verb")),
    }
}

fn unknown_command(what: &str) -> ForecastError {
    ForecastError::usage(format!(
        "Konfidence does not know {what}, and reads only {ACCEPTED}: with another tool, render the objects and pipe them into \
         `konfidence impact -`"
    ))
}

fn refuse_dry_runs(words: &[String]) -> Result<(), ForecastError> {
    for word in words {
        if word == "--" {
            return Err(ForecastError::usage("the command has a `--` of its own: remove it"));
        }
        if long_name(word).starts_with("--dry-run") {
            return Err(ForecastError::usage(
                "the command has a --dry-run of its own: remove it, since nothing is deployed without `konfidence impact --run`",
            ));
        }
    }
    Ok(())
}
