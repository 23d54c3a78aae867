//! The file `konfidence.yaml` on the disk (D1), and its JSON schema.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use konfidence_sdk::application::Config;
use konfidence_sdk_application::config::FILE;

use crate::failure::Failure;
use crate::format::ObjectFormat;
use crate::{manifest, name};

/// A `konfidence.yaml`, and the folder to which its paths are relative.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConfigFile {
    pub(crate) config: Config,
    pub(super) folder: PathBuf,
}

impl ConfigFile {
    pub(crate) fn load(path: &Path) -> Result<Self, Failure> {
        let failed = |why: String| Failure::Other(format!("{}: {why}", path.display()));
        if !path.exists() {
            return Err(failed("it does not exist: `konfidence init` writes it, and --file names another".into()));
        }
        let text = manifest::read_text(path)?;
        let config = Config::parse(&text).map_err(|why| failed(why.into()))?;
        for tag in tags_read_as_other_numbers(&text) {
            crate::format::complain(format!(
                "warning: {} has the tag {tag}, which YAML reads as another number: quote it",
                path.display()
            ));
        }
        Ok(Self { config, folder: path.parent().map(Path::to_path_buf).unwrap_or_default() })
    }

    /// Returns where a path of the file is. Backslashes are read as on Windows, where the file may have been written.
    pub(super) fn locate(&self, path: &str) -> PathBuf {
        self.folder.join(path.replace('\\', "/"))
    }
}

/// Returns the values of `tag` without quotes that lose digits as a number, such as `1.10` and `0123456`.
fn tags_read_as_other_numbers(text: &str) -> impl Iterator<Item = &str> {
    let values = text.split("tag: ").skip(1).filter_map(|rest| rest.split([',', '}', ' ', '\r', '\n']).next());
    values.filter(|tag| tag.parse::<f64>().is_ok_and(|number| number.is_finite() && number.to_string() != *tag))
}

/// Returns the project of the `konfidence.yaml` in the working folder. A mistake elsewhere in it must not hold up a rollback.
pub(crate) fn project_here() -> Option<String> {
    let with_wrong_bytes = || Some(String::from_utf8_lossy(&std::fs::read(FILE).ok()?).into_owned());
    let text = manifest::read_text(Path::new(FILE)).ok().or_else(with_wrong_bytes)?;
    let parsed = konfidence_sdk_core::yaml::parse_leniently(&text)
        .ok()
        .and_then(|all| Some(all.first()?["project"].as_str()?.to_owned()));
    let of_line =
        || Some(text.lines().find_map(|line| line.strip_prefix("project:"))?.split_whitespace().next()?.to_owned());
    name::namespace(&parsed.or_else(of_line)?).ok()
}

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct FileArgs {
    /// The path of konfidence.yaml, or of the folder that contains it
    #[arg(short, long, value_name = "PATH", default_value = FILE, value_parser = name::path, value_hint = ValueHint::AnyPath)]
    file: PathBuf,
}

impl FileArgs {
    pub(super) fn path(&self) -> PathBuf {
        if self.file.is_dir() { self.file.join(FILE) } else { self.file.clone() }
    }

    /// Returns whether no file was named, and the working folder has none.
    pub(super) fn is_absent(&self) -> bool {
        self.file == Path::new(FILE) && !self.file.exists()
    }

    pub(super) fn load(&self) -> Result<ConfigFile, Failure> {
        ConfigFile::load(&self.path())
    }
}

/// Print the JSON schema of konfidence.yaml, for editors
#[derive(Args)]
pub(crate) struct Schema {}

impl Schema {
    pub(crate) fn run() -> Result<(), Failure> {
        ObjectFormat::Json.print(&konfidence_sdk::project::file_schema())
    }
}
