//! Parsed files, which are kept while the apps of a repository are searched.
//!
//! Each pattern and each field reads its file again. Without this, a large repository would be parsed dozens of times.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

use konfidence_sdk_base::located::{self, Node};

/// Maximum size of all kept files, in bytes.
const MAX_BYTES: usize = 8 << 20;

/// The documents of a file, or the line of its first mistake.
type Documents = Result<Rc<Vec<Node>>, usize>;

#[derive(Default)]
pub(crate) struct Cache {
    by_text: BTreeMap<String, Documents>,
    bytes: usize,
}

thread_local! {
    static CURRENT: RefCell<Weak<RefCell<Cache>>> = const { RefCell::new(Weak::new()) };
}

/// Keeps what this thread parses, until the result is dropped.
#[must_use]
pub(crate) fn keep() -> Rc<RefCell<Cache>> {
    let cache = CURRENT.with_borrow(Weak::upgrade).unwrap_or_default();
    CURRENT.set(Rc::downgrade(&cache));
    cache
}

/// Parses a file.
pub(crate) fn documents(text: &str) -> Documents {
    let parse = || located::parse(text).map(Rc::new);
    let Some(cache) = CURRENT.with_borrow(Weak::upgrade) else { return parse() };
    let mut cache = cache.borrow_mut();
    if let Some(known) = cache.by_text.get(text) {
        return known.clone();
    }
    let documents = parse();
    if cache.bytes + text.len() <= MAX_BYTES {
        cache.bytes += text.len();
        cache.by_text.insert(text.into(), documents.clone());
    }
    documents
}
