//! The revision file: the high-water mark of acknowledged writes.
//!
//! It has 32 bytes, written at once: a magic number, the format, the revision, and their checksum. It is not synced on
//! every write. After a killed process it is current; after a power loss it may be older, which detects less damage but
//! never reports any wrongly.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use xxhash_rust::xxh3::xxh3_64;

use super::{FORMAT, OpenError};

const MAGIC: u64 = u64::from_le_bytes(*b"konfiden");

/// The file of the newest acknowledged revision.
pub(super) struct Mark(File);

impl Mark {
    /// Wraps a file that is open for writing.
    pub(super) fn new(file: File) -> Self {
        Self(file)
    }

    /// Records a revision.
    pub(super) fn write(&self, revision: u64) -> io::Result<()> {
        self.0.write_all_at(&encode(FORMAT, revision), 0)
    }

    /// Syncs the file to disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.0.sync_all()
    }

    /// Returns the recorded revision.
    ///
    /// # Errors
    /// When the format is newer or the file is damaged.
    pub(super) fn read(&self, path: &Path) -> Result<u64, OpenError> {
        let mut bytes = [0; 32];
        match self.0.read_exact_at(&mut bytes, 0) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(OpenError::damaged(path, "it is too short"));
            }
            read => read.map_err(OpenError::io(path))?,
        }
        let [magic, format, revision, sum] = words(bytes);
        if magic != MAGIC {
            return Err(OpenError::damaged(path, "it is not a revision file"));
        }
        // Before the checksum, because a newer format may have another layout.
        if format > FORMAT {
            return Err(OpenError::Newer { path: path.to_owned(), found: format, known: FORMAT });
        }
        if sum != checksum([magic, format, revision]) {
            return Err(OpenError::damaged(path, "its checksum is wrong"));
        }
        Ok(revision)
    }
}

pub(super) fn encode(format: u64, revision: u64) -> [u8; 32] {
    let mut bytes = [0; 32];
    let all = [MAGIC, format, revision, checksum([MAGIC, format, revision])];
    bytes.copy_from_slice(all.map(u64::to_le_bytes).as_flattened());
    bytes
}

fn words(bytes: [u8; 32]) -> [u64; 4] {
    std::array::from_fn(|index| u64::from_le_bytes(bytes.as_chunks().0[index]))
}

fn checksum(words: [u64; 3]) -> u64 {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    xxh3_64(&bytes)
}
