//! `konfidence vector diff` (A85).

use clap::Args;
use konfidence_sdk::registry::vector::{Content, Difference, Revision};

use super::source::{FORMS, ReadArgs, Source};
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
        let ((from, old), (to, new)) = (reader.read(&self.from).await?, reader.read(&self.to).await?);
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
