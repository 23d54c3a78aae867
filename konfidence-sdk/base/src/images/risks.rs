//! The risks of another version on a program's files. The impact and a review in git describe them in the same words.

use super::{ImageRef, POSTGRESQL, Program, Step, Version};

/// What speaks against a change of version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Risk {
    /// A floating tag may stand for a version that does not fit the files.
    Floats,
    /// The earlier version may not read the files of the later one.
    Downgrade,
    /// The program has to run in this version first.
    Skips(String),
    /// The files are converted, which cannot be undone.
    Converts,
    /// PostgreSQL does not start on the files of another major version.
    NeedsPgUpgrade,
    /// The files have to be migrated first.
    NeedsConversion,
}

impl Program {
    /// Returns what speaks against starting the version `to` on the files of `from`. `converts_files` says whether the
    /// image or its operator converts them.
    pub fn risk(&self, from: &Version, to: &Version, converts_files: bool) -> Option<Risk> {
        Some(match self.step(from, to) {
            Step::Supported => return None,
            Step::Unknown => Risk::Floats,
            Step::Downgrade => Risk::Downgrade,
            Step::Skips(next) => Risk::Skips(next),
            Step::NeedsConversion if converts_files => Risk::Converts,
            Step::NeedsConversion if self.name == POSTGRESQL.name => Risk::NeedsPgUpgrade,
            Step::NeedsConversion => Risk::NeedsConversion,
        })
    }
}

impl Risk {
    /// Returns a headline that follows an object's name, the details, which may be empty, and the remedy.
    pub fn describe(&self, program: &str, from: &Version, to: &Version) -> [String; 3] {
        let (addition, details, remedy) = match self {
            Self::Floats => (
                "",
                "a floating tag may stand for a version that does not fit its files",
                "look up the version that runs, and name that or one that reads its files".into(),
            ),
            Self::Downgrade => (
                "",
                "that may not read the files of the later version",
                format!("stay at {from}, or restore a backup into a new PVC"),
            ),
            Self::Skips(next) => (", which skips a version", "", format!("release {next} first")),
            Self::Converts => (", and converts its files for good", "", "make a backup first".into()),
            Self::NeedsPgUpgrade => (
                "",
                "it does not start on the files of another major version",
                format!("stay at {from}, or move the data with a pg_upgrade for {to} or a dump"),
            ),
            Self::NeedsConversion => (
                "",
                "that does not take over the earlier files as they are",
                format!("stay at {from}, or migrate the data as its manual says"),
            ),
        };
        [format!("takes {program} from {from} to {to}{addition}"), details.into(), remedy]
    }
}

/// Returns the risk of another tag of `image` with its remedy, as the predicate of a sentence.
pub fn risk_of_tags(image: &str, from: &str, to: &str) -> Option<String> {
    let [from, to] = [from, to].map(|tag| ImageRef::parse(&format!("{image}:{tag}")).known());
    let (from, to) = from.zip(to)?;
    let risk = to.program.risk(&from.version, &to.version, false)?;
    let words = risk.describe(to.program.name, &from.version, &to.version);
    Some(words.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; "))
}
