//! Charts and layers as tar archives with gzip, packed and unpacked in memory.

use std::io::{self, Read};

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;

const END_OF_ARCHIVE: [u8; 1024] = [0; 1024];

/// How the owner of a file is written. Both mean root, but give other bytes, and released digests rest on each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// As in charts and the layers of applications.
    Blank,
    /// As in the layers of pipelines.
    Zero,
}

/// The path of an entry, and its content if it is a regular file.
pub type Entry = (String, Option<Vec<u8>>);

/// Packs files without times, so that equal files give equal bytes.
pub fn pack(
    files: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<[u8]>)>,
    owner: Owner,
    compression: Compression,
) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), compression));
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.as_ref().len() as u64);
        header.set_mode(0o644);
        if owner == Owner::Zero {
            header.set_uid(0);
            header.set_gid(0);
        }
        archive.append_data(&mut header, path.as_ref(), content.as_ref())?;
    }
    archive.into_inner()?.finish()
}

/// Returns all entries but the folders, and takes their size from `room`. Returns `None` if they do not fit into it.
pub fn unpack(packed: &[u8], room: &mut u64) -> io::Result<Option<Vec<Entry>>> {
    let mut unpacked = Vec::new();
    let read = MultiGzDecoder::new(packed).take(*room + 1).read_to_end(&mut unpacked);
    // The tar of macOS pads its output with bytes that are no gzip. They do no harm after the end of the archive.
    if !unpacked.ends_with(&END_OF_ARCHIVE) {
        read?;
    }
    let Some(left) = room.checked_sub(unpacked.len() as u64) else { return Ok(None) };
    *room = left;

    let mut entries = Vec::new();
    for entry in tar::Archive::new(&unpacked[..]).entries()? {
        let mut entry = entry?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let kind = entry.header().entry_type();
        if kind.is_file() {
            let mut content = Vec::new();
            entry.read_to_end(&mut content)?;
            entries.push((path, Some(content)));
        } else if !kind.is_dir() {
            entries.push((path, None));
        }
    }
    Ok(Some(entries))
}
