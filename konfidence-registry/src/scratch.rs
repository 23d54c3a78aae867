//! Temporary folders that do not outlast a killed process for long (V122).

use std::fs::{self, File};
use std::io;
use std::path::Path;

use tempfile::TempDir;

const PREFIX: &str = "konfidence-";
/// The file that marks a folder as locked by its process. One without it is being created, or is not ours.
const MARKER: &str = ".delete-unless-locked";

/// A folder that is deleted when this is dropped, or else by the next process that needs one.
#[derive(Debug)]
pub struct Scratch {
    folder: TempDir,
    /// The system releases the lock however the process ends. A process id would not do: in a container it is always 1.
    _lock: Option<File>,
}

impl Scratch {
    /// Creates a folder for `purpose` in the system's temporary folder.
    pub fn new(purpose: &str) -> io::Result<Self> {
        Self::within(&std::env::temp_dir(), purpose)
    }

    fn within(parent: &Path, purpose: &str) -> io::Result<Self> {
        delete_abandoned(parent);
        let folder = TempDir::with_prefix_in(format!("{PREFIX}{purpose}-"), parent)?;
        let lock = try_lock(folder.path());
        if lock.is_some() {
            File::create(folder.path().join(MARKER))?;
        }
        Ok(Self { folder, _lock: lock })
    }

    /// Returns the folder.
    pub fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Returns `None` if the folder is in use, or if its file system has no locks.
fn try_lock(folder: &Path) -> Option<File> {
    let file = File::open(folder).ok()?;
    file.try_lock().is_ok().then_some(file)
}

fn delete_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let is_ours = entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
            && entry.path().join(MARKER).exists();
        if is_ours && let Some(_lock) = try_lock(&entry.path()) {
            _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v122_only_the_folder_of_an_ended_process_is_deleted() {
        let parent = tempfile::tempdir().unwrap();
        let new = || Scratch::within(parent.path(), "git").unwrap();
        let in_use = new();
        let foreign = parent.path().join("konfidence-git-notes");
        fs::create_dir(&foreign).unwrap();
        let Scratch { folder, _lock: lock } = new();
        let abandoned = folder.keep();
        lock.unwrap().unlock().unwrap();

        new();
        assert_eq!([in_use.path(), &foreign, &abandoned].map(Path::exists), [true, true, false]);
    }
}
