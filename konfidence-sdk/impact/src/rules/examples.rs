//! The examples of rules, which are edits of one sample application, and the page that shows them.

use std::fmt::Write;

use super::Declaration;

const SAMPLE: &str = include_str!("sample.yaml");

/// Who deploys an example.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// Two renderings are compared for the applier of this name.
    Files(&'static str),
    /// This command deploys the sample to a cluster, and is then judged.
    Command(&'static str),
    /// Konfidence goes back to the edited files.
    Rollback,
    /// Only Konfidence's deployer can find it, so its simulator has the test.
    Deployer,
}

/// One step of an example.
#[derive(Clone, Copy, Debug)]
pub enum Edit {
    /// Replaces a text in the object with this kind and name.
    Set(&'static str, &'static str, &'static str),
    Add(&'static str),
    Remove(&'static str),
    /// A person runs this command.
    Run(&'static str),
}

/// Returns the sample after these edits, or `None` if one of them changes nothing.
pub fn edited<'a>(edits: impl IntoIterator<Item = &'a Edit>) -> Option<String> {
    let mut documents: Vec<_> = SAMPLE.split("---\n").map(str::to_owned).collect();
    let place_of = |documents: &[String], title: &str| {
        let (kind, name) = title.split_once(' ')?;
        documents.iter().position(|document| document.contains(&format!("kind: {kind}\nmetadata: {{name: {name}")))
    };
    for edit in edits {
        match *edit {
            Edit::Set(title, old, new) => {
                let place = place_of(&documents, title).filter(|place| documents[*place].contains(old))?;
                documents[place] = documents[place].replace(old, new);
            }
            Edit::Add(object) => documents.push(format!("{object}\n")),
            Edit::Remove(title) => _ = documents.remove(place_of(&documents, title)?),
            Edit::Run(_) => {}
        }
    }
    Some(documents.join("---\n"))
}

pub(super) fn page(rule: &Declaration) -> String {
    let effects: Vec<_> = rule.effects.iter().map(|effect| format!("`{effect}`")).collect();
    let setting = match rule.setting {
        Setting::Files(applier) => format!("compare two renderings with `--applied-by {applier}`"),
        Setting::Command(command) => format!("are deployed by `{command}`"),
        Setting::Rollback => "are rollbacks by Konfidence".into(),
        Setting::Deployer => "are releases by Konfidence".into(),
    };
    let mut page = format!("## {}\n\n{}\n\n", rule.name, rule.explanation.trim());
    _ = writeln!(page, "Its effect is {}. The examples {setting}.", effects.join(" or "));
    for (heading, edits) in [("Given", rule.given), ("Reported", rule.harmful), ("Not reported", rule.harmless)] {
        if !edits.is_empty() {
            _ = writeln!(page, "\n{heading}:\n\n```diff\n{}```", edits.iter().map(shown).collect::<String>());
        }
    }
    page
}

fn shown(edit: &Edit) -> String {
    let marked = |sign: &str, text: &str| text.lines().flat_map(|line| [sign, line, "\n"]).collect::<String>();
    match edit {
        Edit::Set(title, old, new) => format!("  # {title}\n{}{}", marked("- ", old), marked("+ ", new)),
        Edit::Add(object) => marked("+ ", object),
        Edit::Remove(title) => format!("- # all of {title}\n"),
        Edit::Run(command) => format!("  $ {command}\n"),
    }
}
