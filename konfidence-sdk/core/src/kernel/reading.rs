//! The check that a domain cannot take a field that does not parse for an absent one (P59).

use super::domain::Domain;
use super::kinds::{KindUse, KindVisitor};
use crate::store::{Object, ObjectStore, is_always_parsed};

/// Checks that every field that a row of `D` [reads](KindUse::reading) either parses or makes the object unreadable.
///
/// # Errors
/// A message for each row whose type may drop such a field.
pub fn check_reading<D: Domain>() -> Result<(), Vec<String>> {
    let mut problems = Problems(Vec::new());
    D::kinds(&mut problems);
    if problems.0.is_empty() { Ok(()) } else { Err(problems.0) }
}

struct Problems(Vec<String>);

impl Problems {
    fn check(&mut self, domain: &str, kind: &str, reads: &[&str], is_always_parsed: fn(&str) -> bool) {
        self.0.extend(reads.iter().find(|field| !is_always_parsed(field)).map(|field| {
            format!(
                "{domain} reads {field} of {kind}, but that type drops what does not parse there; name fewer fields with \
                 KindUse::reading, or read Strict<{kind}>"
            )
        }));
    }
}

impl<D: Domain> KindVisitor<D> for Problems {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        self.check(D::NAME, &K::kind(&()), usage.reads, is_always_parsed::<K>);
    }
}
