//! Output: lines for users, data for programs, tables.

use std::ffi::OsString;
use std::fmt::Display;
use std::io::{ErrorKind, Write};

use clap::ValueEnum;
use clap::builder::styling::AnsiColor;
#[cfg(feature = "full")]
use comfy_table::{Table, presets};
use erased_serde::Serialize;
use konfidence_sdk_base::text::OneLine;
#[cfg(feature = "full")]
use konfidence_sdk_core::promotion::split_vector;

use crate::failure::Failure;
#[cfg(feature = "full")]
use crate::wording::lines;

/// Output formats of whole objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ObjectFormat {
    /// The object as JSON
    Json,
    /// The object as YAML
    Yaml,
}

impl ObjectFormat {
    /// Prints one object.
    pub(crate) fn print(self, object: &dyn Serialize) -> Result<(), Failure> {
        match self {
            Self::Json => data(serde_json::to_string_pretty(&object).map_err(Failure::other)?),
            Self::Yaml => data(yaml(object)?.trim_end()),
        }
    }
}

/// Returns `object` as YAML. Its type is erased, or the writer would be compiled again for each struct.
pub(crate) fn yaml(object: &dyn Serialize) -> Result<String, Failure> {
    serde_saphyr::to_string(&object).map_err(Failure::other)
}

#[cfg(not(feature = "full"))]
fn lines(text: String) -> [String; 1] {
    [text]
}

/// Writes a line for users to stdout.
pub(crate) fn say(text: impl Display) -> Result<(), Failure> {
    lines(text.to_string()).iter().try_for_each(|line| data(OneLine(line)))
}

/// Writes a text of several lines for users to stdout. Its line breaks are its own: strings of objects in it have been
/// escaped by [`OneLine`].
pub(crate) fn say_lines(text: &str) -> Result<(), Failure> {
    text.split('\n').try_for_each(say)
}

/// Writes a text for programs to stdout, unescaped, and a line break. If the reader closed stdout, as `head` does, the
/// command ends without a message.
pub(crate) fn data(text: impl Display) -> Result<(), Failure> {
    writeln!(std::io::stdout().lock(), "{text}").map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Failure::Unread,
        _ => Failure::Other(format!("stdout: {error}")),
    })
}

/// Writes a line for users to stderr. A closed stderr is ignored: a panic would hide the exit code.
pub(crate) fn complain(text: impl Display) {
    lines(text.to_string()).iter().for_each(quote);
}

/// Writes the warnings of an operation to stderr.
#[cfg(feature = "full")]
pub(crate) fn warn(warnings: &[String]) {
    for warning in warnings {
        complain(format!("warning: {warning}"));
    }
}

/// Writes a line of another program to stderr, in its own words.
pub(crate) fn quote(text: impl Display) {
    let _ = writeln!(std::io::stderr().lock(), "{}", OneLine(text));
}

/// Escapes the lines of an impact, and on a terminal colors the beginning of each.
pub(crate) fn diagnostics(lines: &[String], is_terminal: bool) -> String {
    let has_colors = is_colored(is_terminal, std::env::var_os("NO_COLOR"));
    let shown = lines.iter().map(|line| OneLine(line).to_string());
    shown.map(|line| has_colors.then(|| colored(&line)).flatten().unwrap_or(line)).collect::<Vec<_>>().join("\n")
}

/// Returns the same lines in the words of the command's project, for stdout or for stderr.
#[cfg(feature = "full")]
pub(crate) fn project_diagnostics(texts: Vec<String>, stream: &impl std::io::IsTerminal) -> String {
    diagnostics(&texts.into_iter().flat_map(lines).collect::<Vec<_>>(), stream.is_terminal())
}

fn colored(line: &str) -> Option<String> {
    let (label, color) = match line.trim_start().split([' ', '[']).next()? {
        mark @ ("-->" | "help:") => (mark, AnsiColor::Cyan),
        "+" => ("+", AnsiColor::Green),
        "~" => ("~", AnsiColor::Yellow),
        "-" => ("-", AnsiColor::Red),
        word => (
            &line[..=line.find("]: ")?],
            if ["refused", "endangers", "breaks"].contains(&word) { AnsiColor::Red } else { AnsiColor::Yellow },
        ),
    };
    let style = color.on_default().bold();
    Some(line.replacen(label, &format!("{style}{label}{style:#}"), 1))
}

/// Returns a block of at most about `limit` bytes, whose fence no line can close. `command` prints all lines.
pub(crate) fn markdown_block(language: &str, lines: &[String], limit: usize, command: &str) -> String {
    let mut text = String::new();
    for line in lines.iter().map(|line| OneLine(line).to_string()) {
        if text.len() + line.len() > limit {
            text.extend(["Further lines are not shown; `", command, "` prints all.\n"]);
            break;
        }
        text.extend([&line, "\n"]);
    }
    let longest = text.split(|letter| letter != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest.max(2) + 1);
    format!("{fence}{language}\n{text}{fence}")
}

/// Formats a table as kubectl does: columns below upper-case headers, without lines.
#[cfg(feature = "full")]
pub(crate) fn columns(headers: &[String], rows: &[Vec<String>]) -> String {
    table(headers, rows).trim_fmt()
}

/// Number of columns that a report fills.
#[cfg(feature = "full")]
pub(crate) const WIDTH: u16 = 100;

/// Escapes a line, and breaks it to [`WIDTH`]. A command in backquotes stays whole, so that it can be copied.
#[cfg(feature = "full")]
pub(crate) fn wrapped(text: &str) -> String {
    let text = OneLine(text).to_string();
    let mut is_quoted = false;
    let words = text.split(|letter| {
        is_quoted ^= letter == '`';
        letter == ' ' && !is_quoted
    });
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        // A CI system would take a line that begins so for a command.
        let may_begin = !word.is_empty() && !word.starts_with([':', '#']);
        match lines.last_mut() {
            Some(last) if !may_begin || last.chars().count() + word.chars().count() < WIDTH.into() => {
                last.extend([" ", word]);
            }
            Some(_) => lines.push(format!("    {word}")),
            None => lines.push(word.into()),
        }
    }
    lines.join("\n")
}

#[cfg(feature = "full")]
pub(crate) fn table(headers: &[String], rows: &[Vec<String>]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(headers.iter().map(|header| first_line(&header.to_uppercase())));
    table.add_rows(rows.iter().map(|row| row.iter().map(|cell| first_line(cell))));
    for column in table.column_iter_mut() {
        column.set_padding((0, 3));
    }
    table
}

/// Returns the version of `vector` if its component is `usual`, else the whole vector: a version alone would hide that
/// it is of another application or registry.
#[cfg(feature = "full")]
pub(crate) fn version<'a>(vector: &'a str, usual: Option<&str>) -> &'a str {
    split_vector(vector).filter(|(component, _)| Some(*component) == usual).map_or(vector, |(_, version)| version)
}

/// Cuts a cell at its first line break, as kubectl does.
fn first_line(cell: &str) -> String {
    match cell.split_once(['\n', '\r', '\u{c}']) {
        Some((first, _)) => format!("{}...", OneLine(first)),
        None => OneLine(cell).to_string(),
    }
}

/// Reports whether to use colors. By <https://no-color.org> any value that is not empty, even `0`, disables them. Help and
/// usage are left to clap, which does the same.
pub(crate) fn is_colored(is_terminal: bool, no_color: Option<OsString>) -> bool {
    is_terminal && no_color.is_none_or(|value| value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_is_cut_at_a_line_break_and_escaped() {
        let row = |cells: [&str; 2]| cells.map(str::to_owned).to_vec();
        let rows = [row(["a\nforged   row", "\u{1b}[2J\u{202e}x"]), row(["b\rc", "d\u{c}e"])];
        let text = columns(&row(["Na\nme", "State"]), &rows);
        assert_eq!(text, "NA...   STATE\na...    \\u{1b}[2J\\u{202e}x\nb...    d...");
    }

    #[test]
    fn tables_have_no_lines_and_no_trailing_blanks() {
        let row = |cells: [&str; 2]| cells.map(str::to_owned).to_vec();
        let text = columns(&row(["Name", "State"]), &[row(["menu-to-dev-1", "Succeeded"]), row(["x", ""])]);
        assert_eq!(text, "NAME            STATE\nmenu-to-dev-1   Succeeded\nx");
    }
}
