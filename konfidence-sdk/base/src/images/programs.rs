//! The programs that hold data, and how their images are recognized (D183).

use super::table::{self, POSTGRESQL, PROGRAMS};
use super::versions::{Down, Up};
use super::{ImageRef, Version};

/// A program that keeps data in files.
#[derive(Debug)]
pub struct Program {
    /// Its name, as a message shows it.
    pub name: &'static str,
    /// Programs of one family have the same clients, so one may take the place of another.
    pub family: &'static str,
    pub(super) builds: &'static [Build],
    /// How many numbers of a version name a series, whose releases have the same files.
    pub(super) series: usize,
    pub(super) up: Up,
    pub(super) down: Down,
    /// From the first version of each pair on, it starts only on the files of the second or a later one.
    pub(super) needs: &'static [[[u32; 2]; 2]],
    /// The other programs whose files it reads, each with the first version for which it no longer does.
    pub(super) reads: &'static [(&'static str, &'static [u32])],
    /// What several of its pods are to each other.
    pub members: Members,
    /// The variables that it reads only when its folder is empty.
    pub first_start: &'static [&'static str],
    /// `false` for an application, which is not protected as a database.
    pub(super) is_store: bool,
}

/// What several pods of a program are to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Members {
    /// Each has all the data.
    Copies,
    /// Depending on its settings they vote, or each has a part of the data.
    Cluster,
    /// It serves only while most of them do.
    Quorum,
}

/// The images of a program that one maker builds alike.
#[derive(Debug)]
pub struct Build {
    /// Who builds them.
    pub maker: Maker,
    /// The ends of their repositories.
    pub(super) images: &'static [&'static str],
    /// Where they keep their data by default. Empty if that is not known.
    pub(super) folder: &'static str,
    /// The variables and the options that name another folder.
    pub folder_settings: &'static [&'static str],
}

/// The maker of an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Maker {
    /// The program's own image, or one that is built on it.
    Project,
    /// Bitnami, whose images have their own user and folders.
    Bitnami,
    /// Another maker, with its name.
    Other(&'static str),
}

/// An image that the table knows.
#[derive(Clone, Debug)]
pub struct KnownImage {
    /// The program that it runs.
    pub program: &'static Program,
    /// The images that are built like it.
    pub build: &'static Build,
    /// The program's version.
    pub version: Version,
    /// Whether it is built on Alpine Linux.
    pub is_alpine: bool,
}

impl KnownImage {
    /// Looks an image up in the table.
    pub fn of(ImageRef { repository, tag, .. }: ImageRef<'_>) -> Option<Self> {
        let tag = tag.unwrap_or_default();
        let name = repository.rsplit('/').next().unwrap_or_default();
        let (program, build) = look_up(repository, name, tag)?;
        let version = match build.maker {
            Maker::Other(table::RED_HAT) => Version::in_name(name),
            _ if program.name == POSTGRESQL.name => Version::of_postgresql(name, tag),
            _ => Version::of_tag(tag),
        };
        Some(Self { program, build, version, is_alpine: tag.contains("alpine") })
    }

    /// Returns where it keeps its data unless it is told otherwise.
    pub fn default_folder(&self) -> Option<String> {
        let major = self.version.major().filter(|major| *major >= 18 && self.is_plain_postgresql());
        match (major, self.build.folder) {
            (Some(major), _) => Some(format!("/var/lib/postgresql/{major}/docker")),
            (None, "") => None,
            (None, folder) => Some(folder.to_owned()),
        }
    }

    /// Returns the user that owns its files unless the pod names one, if that is known.
    pub fn user(&self) -> Option<i64> {
        match self.build.maker {
            Maker::Bitnami => Some(1001),
            _ if self.is_plain_postgresql() => Some(if self.is_alpine { 70 } else { 999 }),
            _ => None,
        }
    }

    /// Returns whether it is protected as a database.
    pub fn is_store(&self) -> bool {
        self.program.is_store
    }

    fn is_plain_postgresql(&self) -> bool {
        self.program.name == POSTGRESQL.name && self.build.maker == Maker::Project
    }
}

fn look_up(repository: &str, name: &str, tag: &str) -> Option<(&'static Program, &'static Build)> {
    // A mirror may hide the maker, but keeps the form of its tags, such as `16.4.0-debian-12-r6`.
    let is_bitnami = repository.contains("bitnami") || (tag.contains("-debian-") && tag.contains("-r"));
    let fits = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(start) => name.strip_prefix(start).is_some_and(|rest| rest.starts_with(|it: char| it.is_ascii_digit())),
        None => repository.strip_suffix(pattern).is_some_and(|rest| rest.is_empty() || rest.ends_with('/')),
    };
    let builds = PROGRAMS.iter().flat_map(|program| program.builds.iter().map(move |build| (*program, build)));
    let mut fitting = builds.filter(|(_, build)| build.images.iter().any(fits));
    let first = fitting.next()?;
    let has_maker = |(_, build): &(_, &Build)| (build.maker == Maker::Bitnami) == is_bitnami;
    Some(if has_maker(&first) { first } else { fitting.find(has_maker).unwrap_or(first) })
}

/// Returns whether `image` is the very image of a known store. One that only has such a word in its name is not.
pub fn is_known_store(image: &str) -> bool {
    ImageRef::parse(image).known().is_some_and(|known| known.is_store())
}

impl Program {
    /// Returns whether it starts on the files of another program.
    pub fn reads_files_of(&self, other: &KnownImage) -> bool {
        self.reads.iter().any(|(name, limit)| *name == other.program.name && other.version.is_below(limit))
    }
}

impl Maker {
    /// Returns its name, as a message shows it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Project => "the project",
            Self::Bitnami => "Bitnami",
            Self::Other(name) => name,
        }
    }
}
