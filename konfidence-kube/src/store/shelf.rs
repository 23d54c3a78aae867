//! The entries of a cache by key: parsed, or packed while nothing reads them.

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use konfidence_sdk::store::{Key, Object};

use super::entry::{Content, Entry};
use super::packed::{Packed, Packer};

/// Number of objects up to which a cache keeps all of them parsed as well.
pub(super) const PARSED: usize = 2048;

/// Number of packed objects that a larger cache keeps parsed as well.
const RECENT: usize = 512;

enum Form<K> {
    Parsed(Content<K>),
    /// With the parsed object, while it is among the recent ones.
    Packed(Packed, RefCell<Option<Arc<K>>>),
}

/// Entries, each with a note of type `N`.
pub(super) struct Shelf<K, N> {
    entries: HashMap<Key<K>, (Form<K>, N)>,
    /// `None`: nothing is packed.
    packer: Option<Packer>,
    /// The packed entries that were last written or parsed again, oldest first. A key may be outdated.
    recent: RefCell<VecDeque<Key<K>>>,
    /// Removes what is not kept of an object.
    trim: Option<fn(&mut K)>,
}

impl<K: Object, N> Shelf<K, N> {
    pub(super) fn new() -> Self {
        Self { entries: HashMap::new(), packer: None, recent: RefCell::default(), trim: None }
    }

    /// Packs from now on. `trim` is what was applied to the entries that arrive.
    pub(super) fn pack(&mut self, trim: Option<fn(&mut K)>) {
        self.packer.get_or_insert_default();
        self.trim = trim;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn get(&self, key: &Key<K>) -> Option<Content<K>> {
        let (key, (form, _)) = self.entries.get_key_value(key)?;
        let content = self.content(form);
        if let (Form::Packed(_, parsed), Ok(object)) = (form, &content)
            && parsed.replace(Some(object.clone())).is_none()
        {
            self.note_recent(key);
        }
        Some(content)
    }

    /// Stores `entry`, and returns the content and the note that it replaces.
    pub(super) fn insert(&mut self, entry: Entry<K>, note: N) -> Option<(Content<K>, N)> {
        let Entry { key, content, text } = entry;
        let form = match (text.and_then(|text| self.packer.as_mut()?.pack(&text)), content) {
            (Some(packed), Ok(object)) => Form::Packed(packed, RefCell::new(Some(object))),
            (_, content) => Form::Parsed(content),
        };
        let is_recent = |form: &Form<K>| matches!(form, Form::Packed(_, parsed) if parsed.borrow().is_some());
        let is_packed = is_recent(&form);
        let before = self.entries.insert(key.clone(), (form, note));
        if is_packed && !before.as_ref().is_some_and(|(form, _)| is_recent(form)) {
            self.note_recent(&key);
        }
        before.map(|(form, note)| (self.content(&form), note))
    }

    pub(super) fn remove(&mut self, key: &Key<K>) -> Option<(Content<K>, N)> {
        self.entries.remove(key).map(|(form, note)| (self.content(&form), note))
    }

    /// Returns the stored copy of `key`, and the note of its entry.
    pub(super) fn note(&self, key: &Key<K>) -> Option<(&Key<K>, &N)> {
        self.entries.get_key_value(key).map(|(key, (_, note))| (key, note))
    }

    pub(super) fn set_note(&mut self, key: &Key<K>, note: N) {
        if let Some(entry) = self.entries.get_mut(key) {
            entry.1 = note;
        }
    }

    fn content(&self, form: &Form<K>) -> Content<K> {
        match form {
            Form::Parsed(content) => content.clone(),
            Form::Packed(packed, parsed) => Ok(parsed.borrow().clone().unwrap_or_else(|| {
                let mut object = packed.unpack();
                self.trim.inspect(|trim| trim(&mut object));
                Arc::new(object)
            })),
        }
    }

    fn note_recent(&self, key: &Key<K>) {
        let mut recent = self.recent.borrow_mut();
        recent.push_back(key.clone());
        let kept = if self.entries.len() <= PARSED { PARSED } else { RECENT };
        let surplus = recent.len().saturating_sub(kept);
        for oldest in recent.drain(..surplus) {
            if let Some((Form::Packed(_, parsed), _)) = self.entries.get(&oldest) {
                parsed.take();
            }
        }
    }
}
