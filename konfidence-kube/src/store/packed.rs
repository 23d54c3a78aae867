//! Cached objects that are kept as compressed text, and parsed again when they are read.
//!
//! A parsed promotion takes about 3 KB in some fifty allocations. Its text, compressed against that of another object of
//! the kind, takes a few hundred bytes in one. The text is the server's own, less the field owners that decoding
//! skips, so parsing it again gives the same object.

use std::sync::Arc;

use lz4_flex::block::{compress_with_dict, decompress_with_dict};

use super::decode;
use super::kind::{Kind, Parsed};

/// Maximum length of a text that is packed. Most of a longer one may be what the cache trims, and would be kept by packing.
pub(super) const LONGEST: usize = 8 * 1024;

/// The compressed text of one object.
pub(super) struct Packed {
    bytes: Box<[u8]>,
    length: usize,
    dictionary: Arc<Vec<u8>>,
}

/// The compressor of one cache.
#[derive(Default)]
pub(super) struct Packer {
    /// About the longest text so far, which has the most fields that others can refer to.
    dictionary: Arc<Vec<u8>>,
}

impl Packer {
    pub(super) fn pack(&mut self, text: &str) -> Packed {
        let length = text.len();
        // Each is longer than the last by a margin, so there are never many.
        if length > self.dictionary.len() + self.dictionary.len() / 16 {
            self.dictionary = Arc::new(text.into());
        }
        // A copy, because shrinking may leave the buffer as large as the worst case.
        let bytes = compress_with_dict(text.as_bytes(), &self.dictionary).as_slice().into();
        Packed { bytes, length, dictionary: self.dictionary.clone() }
    }
}

impl Packed {
    /// Parses the object, which has parsed from the same text before.
    #[expect(clippy::expect_used, reason = "to leave the object out would let decisions take it for deleted")]
    pub(super) fn unpack(&self, kind: Kind) -> Parsed {
        let bytes = decompress_with_dict(&self.bytes, self.length, &self.dictionary).ok();
        let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
        text.and_then(|text| decode::typed(kind, &text)).expect("a packed text parses as it did when it was received")
    }
}
