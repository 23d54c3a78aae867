//! The entries of a cache by key: parsed, or packed while nothing reads them.

use std::cell::RefCell;
use std::collections::VecDeque;

use foldhash::HashMap;

use super::entry::{Entry, Text};
use super::kind::{AnyContent, AnyKey, Kind, Parsed, Trim};
use super::packed::{LONGEST, Packed, Packer};

/// Number of objects up to which a cache keeps all of them parsed as well.
pub(super) const PARSED: usize = 512;

/// A larger cache keeps a quarter of its objects parsed, up to this number: enough for 64 workers that each read eleven promotions.
const RECENT: usize = 768;

enum Form {
    /// Has no text to be packed.
    Parsed(AnyContent),
    /// Is among the recent ones since it arrived. Most versions of an object are replaced before they have to be packed.
    Fresh(Parsed, Box<str>),
    /// With the parsed object, while it is among the recent ones.
    Packed(Packed, Option<Parsed>),
}

impl Form {
    fn is_recent(&self) -> bool {
        matches!(self, Self::Fresh(..) | Self::Packed(_, Some(_)))
    }
}

/// Entries, each with a note of type `N`.
pub(super) struct Shelf<N> {
    kind: Kind,
    entries: HashMap<AnyKey, (RefCell<Form>, N)>,
    /// `None`: nothing is packed.
    packer: Option<RefCell<Packer>>,
    /// The entries that were last written or parsed again, oldest first. A key may be outdated.
    recent: RefCell<VecDeque<AnyKey>>,
    /// Removes what is not kept of an object.
    trim: Option<Trim>,
}

impl<N> Shelf<N> {
    pub(super) fn new(kind: Kind) -> Self {
        Self { kind, entries: HashMap::default(), packer: None, recent: RefCell::default(), trim: None }
    }

    /// Packs from now on. `trim` is what was applied to the entries that arrive.
    pub(super) fn pack(&mut self, trim: Option<Trim>) {
        self.packer.get_or_insert_default();
        self.trim = trim;
    }

    /// Returns whether an entry with `text` stays parsed only while it is recent.
    pub(super) fn packs(&self, text: &Text) -> bool {
        self.entries.len() > PARSED && self.can_pack(text)
    }

    fn can_pack(&self, text: &Text) -> bool {
        self.packer.is_some() && text.whole.len() - text.skipped.len() <= LONGEST
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn get(&self, key: &AnyKey) -> Option<AnyContent> {
        let (key, (form, _)) = self.entries.get_key_value(key)?;
        let mut form = form.borrow_mut();
        let content = self.content(&form);
        if let (Form::Packed(_, parsed @ None), Ok(object)) = (&mut *form, &content) {
            *parsed = Some(object.clone());
            drop(form);
            self.note_recent(key);
        }
        Some(content)
    }

    /// Stores `entry`, and returns the content and the note that it replaces.
    pub(super) fn insert(&mut self, entry: Entry, note: N) -> Option<(AnyContent, N)> {
        let Entry { key, content, text } = entry;
        let form = match (content, text.filter(|text| self.can_pack(text)), &self.packer) {
            (Ok(object), Some(text), _) if self.packs(&text) => Form::Fresh(object, text.parsed()),
            // A small cache needs the text only if it grows, and would otherwise keep it whole for ever.
            (Ok(object), Some(text), Some(packer)) => {
                Form::Packed(packer.borrow_mut().pack(&text.parsed()), Some(object))
            }
            (content, ..) => Form::Parsed(content),
        };
        let is_recent = form.is_recent();
        let before = self.entries.insert(key.clone(), (RefCell::new(form), note));
        let before = before.map(|(form, note)| (form.into_inner(), note));
        if is_recent && !before.as_ref().is_some_and(|(form, _)| form.is_recent()) {
            self.note_recent(&key);
        }
        before.map(|(form, note)| (self.content(&form), note))
    }

    pub(super) fn remove(&mut self, key: &AnyKey) -> Option<(AnyContent, N)> {
        self.entries.remove(key).map(|(form, note)| (self.content(&form.into_inner()), note))
    }

    /// Returns the stored copy of `key`, and the note of its entry.
    pub(super) fn note(&self, key: &AnyKey) -> Option<(&AnyKey, &N)> {
        self.entries.get_key_value(key).map(|(key, (_, note))| (key, note))
    }

    pub(super) fn set_note(&mut self, key: &AnyKey, note: N) {
        if let Some(entry) = self.entries.get_mut(key) {
            entry.1 = note;
        }
    }

    fn content(&self, form: &Form) -> AnyContent {
        match form {
            Form::Parsed(content) => content.clone(),
            Form::Fresh(object, _) | Form::Packed(_, Some(object)) => Ok(object.clone()),
            Form::Packed(packed, None) => {
                let object = packed.unpack(self.kind);
                Ok(match &self.trim {
                    Some(trim) => trim(object),
                    None => object,
                })
            }
        }
    }

    fn note_recent(&self, key: &AnyKey) {
        let mut recent = self.recent.borrow_mut();
        recent.push_back(key.clone());
        let kept = if self.entries.len() <= PARSED { PARSED } else { RECENT.min(self.entries.len() / 4) };
        let surplus = recent.len().saturating_sub(kept);
        for (form, _) in recent.drain(..surplus).filter_map(|oldest| self.entries.get(&oldest)) {
            let form = &mut *form.borrow_mut();
            match (&mut *form, &self.packer) {
                (Form::Fresh(_, text), Some(packer)) => *form = Form::Packed(packer.borrow_mut().pack(text), None),
                (Form::Packed(_, parsed), _) => *parsed = None,
                _ => {}
            }
        }
    }
}
