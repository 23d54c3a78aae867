//! Vector ids.

use crate::naming::fnv;

/// Characters of the hash at the end of a vector id.
pub const VECTOR_ID_HASH: usize = 13;

/// Returns the name of the objects of one generation of a Stage.
pub fn vector_id(stage: &str, vector: &str, generation: i64) -> String {
    format!("{stage}-{}", fnv(&format!("{stage}-{vector}-{generation}"), VECTOR_ID_HASH))
}

/// Returns the name of the Stage and the hash, if `id` has the form of a vector id.
pub fn split_vector_id(id: &str) -> Option<(&str, &str)> {
    id.rsplit_once('-').filter(|(_, hash)| hash.len() == VECTOR_ID_HASH)
}
