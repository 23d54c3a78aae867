//! Digests, as names that reveal nothing about their content.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

/// Returns the SHA-256 of `text`, in letters that are safe in URLs and headers.
pub(crate) fn digest(text: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(text.as_ref()))
}
