//! `konfidence vector diff` (A85).

use clap::Args;
use konfidence_sdk::project::versions::{Change, Versions};
use konfidence_sdk_core::registry::vector::{Content, Difference, Revision};
use serde_json::json;

use super::source::{FORMS, Found, ReadArgs, Reader, Source};
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, say, say_lines};

/// Print what changes from one vector to another; a difference is no error
#[derive(Args)]
pub(super) struct Diff {
    #[arg(value_parser = Source::parse, help = FORMS)]
    from: Source,

    /// The second vector, in the same forms
    #[arg(value_parser = Source::parse)]
    to: Source,

    /// Print the difference for programs
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    read: ReadArgs,
}

impl Diff {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let reader = self.read.reader()?;
        let (from, to) = match (reader.find(&self.from).await?, reader.find(&self.to).await?) {
            (Found::Stored(from), Found::Stored(to)) => (from, to),
            (from, to) => return compare_versions(&reader, from, to, self.output).await,
        };
        let (old, new) = tokio::try_join!(reader.stored(&from), reader.stored(&to))?;
        let difference = Difference::between(&old.vector.content, &new.vector.content);
        match self.output {
            Some(format) => format.print(&difference.to_json(&from.to_string(), &to.to_string())),
            None if difference.is_empty() => say("the vectors have the same components and config"),
            None => say_lines(&columns(
                &["change", "name", "from", "to"].map(String::from),
                &rows(&difference, [&old.vector.content, &new.vector.content]),
            )),
        }
    }
}

/// Compares two vectors of which at least one stands only in git, and so has neither all digests nor a config.
async fn compare_versions(
    reader: &Reader,
    from: Found,
    to: Found,
    output: Option<ObjectFormat>,
) -> Result<(), Failure> {
    let read = async |found| match found {
        Found::InGit(vector, versions) => Ok::<_, Failure>((vector, versions)),
        Found::Stored(reference) => {
            Ok((reference.to_string(), Versions::in_content(&reader.stored(&reference).await?.vector.content)))
        }
    };
    let ((from, old), (to, new)) = tokio::try_join!(read(from), read(to))?;
    let changes = old.changes_to(&new);
    let row = |Change { component, from, to, .. }: &Change| {
        let word = match (from, to) {
            (None, _) => "Added",
            (_, None) => "Removed",
            _ => "Changed",
        };
        [word, component, from.as_deref().unwrap_or("-"), to.as_deref().unwrap_or("-")].map(str::to_owned).to_vec()
    };
    match output {
        Some(format) => format.print(&json!({"from": from, "to": to, "changes": changes})),
        None if changes.is_empty() => say("the vectors have the same versions"),
        None => say_lines(&columns(
            &["change", "name", "from", "to"].map(String::from),
            &changes.iter().map(row).collect::<Vec<_>>(),
        )),
    }
}

fn rows(difference: &Difference, contents: [&Content; 2]) -> Vec<Vec<String>> {
    let row = |cells: [&str; 4]| cells.map(str::to_owned).to_vec();
    let mut rows: Vec<_> = difference.added.iter().map(|it| row(["Added", &it.name, "-", &it.version])).collect();
    rows.extend(difference.removed.iter().map(|it| row(["Removed", &it.name, &it.version, "-"])));
    rows.extend(difference.changed.iter().map(|it| {
        // With equal versions only the digests tell the two apart.
        let cell = |side: &Revision| {
            let digest = format!(" ({:.12})", side.digest.hex());
            format!("{}{}", side.version, if it.from.version == it.to.version { &digest } else { "" })
        };
        let mark = if it.rebuilt { " rebuilt" } else { "" };
        row(["Changed", &it.name, &cell(&it.from), &(cell(&it.to) + mark)])
    }));
    rows.sort_by(|one, other| one[1].cmp(&other[1]));
    let config = &difference.config;
    for (change, pointers) in [("Added", &config.added), ("Removed", &config.removed), ("Changed", &config.changed)] {
        rows.extend(pointers.iter().map(|pointer| {
            let [from, to] = contents.map(|content| value_at(content, pointer));
            row([change, &format!("config {pointer}"), &from, &to])
        }));
    }
    rows
}

/// Returns a value of the config as JSON that fits into a cell.
fn value_at(content: &Content, pointer: &str) -> String {
    const WIDTH: usize = 32;
    match content.config.as_ref().and_then(|config| config.value().pointer(pointer)).map(ToString::to_string) {
        Some(text) if text.chars().count() > WIDTH => format!("{text:.WIDTH$}..."),
        text => text.unwrap_or_else(|| "-".to_owned()),
    }
}
