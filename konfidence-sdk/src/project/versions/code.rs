//! The code that covers the reviews of several apps (V90).
//!
//! Each review has a part of its own, which names its promotion and what was shown about that. So the code alone tells which review
//! has changed, and which promotions an interrupted call has approved already.

use konfidence_sdk_core::naming::fnv;

use super::Review;

const ALPHABET: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// Number of characters in each half of a part.
const HALF: u32 = 4;

fn digest(text: &str) -> String {
    let number = fnv(text, 13).bytes().fold(0_u64, |number, byte| number.wrapping_mul(131).wrapping_add(byte.into()));
    let digit = |place| usize::try_from(number / 62_u64.pow(place) % 62).unwrap_or_default();
    (0..HALF).map(|place| char::from(ALPHABET[digit(place)])).collect()
}

/// Returns how the part of a promotion begins.
pub(super) fn of_promotion(name: &str, vector: &str) -> String {
    digest(&format!("{name} {vector}"))
}

pub(super) fn of_review(review: &Review) -> String {
    let replaced: Vec<_> = review.changes.iter().flatten().map(|change| change.from.as_deref().unwrap_or("")).collect();
    let shown = digest(&format!("{} {} {}", review.stage, review.version, replaced.join(" ")));
    of_promotion(&review.promotion, &review.vector) + &shown
}

/// Returns the parts of `code`. `None`: it is no such code.
pub(super) fn parts(code: &str) -> Option<Vec<&str>> {
    let length = 2 * HALF as usize;
    let is_whole =
        !code.is_empty() && code.len().is_multiple_of(length) && code.bytes().all(|it| ALPHABET.contains(&it));
    is_whole.then(|| (0..code.len()).step_by(length).map(|start| &code[start..start + length]).collect())
}
