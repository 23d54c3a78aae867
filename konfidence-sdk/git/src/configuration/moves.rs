//! The versions that the source takes from a repository to which it has moved since it got the target's version (V80).

use std::collections::BTreeSet;

use konfidence_sdk_core::marks::configuration::Move;
use konfidence_types::git::GitField;

use super::{MAX_COVERED, Revisions, Sides};
use crate::fields::repository;

/// Returns the tag and the repository of `field` in each revision that changes its file, newest first.
fn states<'a>(field: &'a GitField, revisions: &'a Revisions) -> impl Iterator<Item = (String, String)> + 'a {
    let mut last = None;
    let texts = revisions.iter().rev().filter_map(|(_, files)| files.get(&field.file));
    texts.filter(move |text| last.replace(*text) != Some(*text)).filter_map(|text| repository::with_tag(field, text))
}

/// Returns the states of the source back to the first one with the target's `tag`. After a hotfix, its previous tag stands in.
fn since(tag: &str, states: impl Iterator<Item = (String, String)>) -> Vec<(String, String)> {
    let mut all = Vec::<(String, String)>::new();
    for state in states {
        if all.last().is_some_and(|(last, _)| last == tag) && state.0 != tag {
            break;
        }
        all.push(state);
    }
    if all.last().is_some_and(|(last, _)| last != tag) {
        all.truncate(all.chunk_by(|one, other| one.0 == other.0).take(2).map(<[_]>::len).sum());
    }
    all
}

impl Sides {
    pub(super) fn moves(&self, source: &Revisions, target: &Revisions) -> Vec<Move> {
        let mut components = BTreeSet::new();
        let fields = self.source.fields.iter().filter(|field| components.insert(&field.component));
        fields.filter_map(|field| self.moves_of(field, source, target)).flatten().collect()
    }

    fn moves_of(&self, field: &GitField, source: &Revisions, target: &Revisions) -> Option<Vec<Move>> {
        let own = self.target.fields.iter().find(|own| own.component == field.component)?;
        let (present, in_stage) = states(own, target).next()?;
        let of_source = since(&present, states(field, source));
        let (_, original) = of_source.last()?;
        let mut moved: Vec<_> = of_source.chunk_by(|one, other| one.0 == other.0).map(|same| &same[0]).collect();
        moved.truncate(MAX_COVERED);
        moved.retain(|(version, new)| *version != present && new != original && *new != in_stage);
        // A stage with repositories of its own has followed the source if it has changed its repository too.
        let has_followed = || {
            of_source.iter().all(|(_, left)| *left != in_stage)
                && states(own, target).take_while(|(tag, _)| *tag == present).any(|(_, earlier)| earlier != in_stage)
        };
        let all = moved.iter().map(|(version, in_source)| Move {
            component: field.component.clone(),
            version: version.clone(),
            in_source: in_source.clone(),
            in_stage: in_stage.clone(),
        });
        (!moved.is_empty() && !has_followed()).then(|| all.collect())
    }
}
