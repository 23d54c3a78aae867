//! The images that services push, and that later pushes keep (D151, D153, D155).

use std::collections::BTreeSet;

use konfidence_sdk_core::first_of;

use super::Base;
use crate::config::Config;
use crate::format::{split_image, visit_containers};
use crate::object::ApplicationError;
use crate::object::json::visit_texts;
use crate::stage::RenderedStage;
use crate::vector::source::Replacements;
use crate::vector::{Unpinned, is_named};

/// Maximum number of objects that a warning names.
const MAX_NAMED: usize = 5;

/// The stages of a push, with the images that it has taken from its base.
#[derive(Debug)]
#[non_exhaustive]
pub struct Composition {
    /// Its [`images`](Unpinned::images) are those for which the base has no digest.
    pub unpinned: Unpinned,
    /// A sentence about each image that is kept or forgotten.
    pub notes: Vec<String>,
    /// What the pusher has to know about the new images.
    pub warnings: Vec<String>,
    /// Whether it has exactly what the base has.
    pub is_unchanged: bool,
}

impl Composition {
    /// Returns `stages` from the files, with the images that `base` remembers, and then the `replacements`.
    ///
    /// Those are not remembered. `forgotten` names remembered images that return to what the files name.
    ///
    /// # Errors
    /// If a name fits no image, or several of one stage.
    pub fn of_files(
        config: &Config,
        stages: Vec<RenderedStage>,
        base: Option<&Base>,
        replacements: &[(String, String)],
        forgotten: &[String],
    ) -> Result<Self, ApplicationError> {
        let mut unpinned = Unpinned::unchanged(stages);
        let mut remembered = base.map(|base| base.source.remembered.clone()).unwrap_or_default();
        let mut notes = forget(&mut remembered, forgotten, &unpinned)?;
        let named = unpinned.named_images();
        let replaced = unpinned.replace_all(replacements)?;
        for (from, image) in remembered {
            if !named.contains(&from) {
                notes.push(format!(
                    "the files no longer name {from}, so {}, which a service has pushed, is forgotten",
                    shown(&image)
                ));
                continue;
            }
            if let Some(other) = replaced.get(&from) {
                notes.push(format!(
                    "--image {other} is not remembered: the next push returns to {}, which a service has pushed",
                    shown(&image)
                ));
            } else {
                notes.push(format!("kept {}, which a service has pushed in place of {from}", shown(&image)));
                unpinned.run(&from, &image);
            }
            unpinned.remembered.insert(from, image);
        }
        unpinned.list_wanted(config);
        Ok(Self { unpinned, notes, warnings: Vec::new(), is_unchanged: false })
    }

    /// Returns the stages of `base` with other `images`, which are remembered. Each should have its digest already.
    ///
    /// # Errors
    /// If a name fits no image, or several of one stage.
    pub fn of_images(base: &Base, images: &[(String, String)], forgotten: &[String]) -> Result<Self, ApplicationError> {
        let mut unpinned = Unpinned::unchanged(Vec::new());
        unpinned.stages =
            base.stages.iter().cloned().zip(base.source.stages.iter().map(|it| it.images.clone())).collect();
        unpinned.known.clone_from(&base.source.digests);
        unpinned.inherited = Some(base.inherited.clone());

        let mut remembered = base.source.remembered.clone();
        let notes = forget(&mut remembered, forgotten, &unpinned)?;
        for from in base.source.remembered.keys().filter(|from| !remembered.contains_key(*from)) {
            unpinned.run(from, from);
        }
        let replaced = unpinned.replace_all(images)?;
        let mut warnings = Vec::new();
        for (from, image) in &replaced {
            unpinned.run(from, image);
            warnings.extend(other_uses(&base.stages, from));
        }
        remembered.extend(replaced);

        let has_same_images = unpinned.stages.iter().zip(&base.source.stages).all(|((_, own), was)| *own == was.images);
        let is_unchanged = has_same_images && remembered == base.source.remembered;
        for ((stage, _), source) in unpinned.stages.iter_mut().zip(&base.source.stages) {
            unpin(stage, source.patches);
            stage.plan.is_composed |= !is_unchanged;
        }
        unpinned.remembered = remembered;
        unpinned.list_wanted(base.config());
        // What the base has left without a digest stays so, or a store would restart because of another service's push.
        let is_of_base =
            |image: &str| base.source.stages.iter().any(|stage| stage.images.values().any(|had| had == image));
        unpinned.keep_wanted(|image| !is_of_base(image) && images.iter().all(|(_, given)| given != image));
        Ok(Self { unpinned, notes, warnings, is_unchanged })
    }
}

impl Unpinned {
    fn named_images(&self) -> BTreeSet<String> {
        self.stages.iter().flat_map(|(_, images)| images.keys().cloned()).collect()
    }

    /// Runs `image` wherever the files name `from`.
    fn run(&mut self, from: &str, image: &str) {
        for running in self.stages.iter_mut().filter_map(|(_, images)| images.get_mut(from)) {
            image.clone_into(running);
        }
        self.known.extend(
            split_image(image).2.and_then(|digest| digest.parse().ok()).map(|digest| (image.to_owned(), digest)),
        );
    }
}

/// Returns an image without its digest, unless it has no tag.
pub(super) fn shown(image: &str) -> &str {
    if split_image(image).1.is_some() { image.split('@').next().unwrap_or(image) } else { image }
}

/// Removes the images with these `names`, and returns a sentence about each. A job that runs twice finds them gone.
fn forget(remembered: &mut Replacements, names: &[String], unpinned: &Unpinned) -> Result<Vec<String>, String> {
    let mut known = unpinned.named_images();
    known.extend(remembered.keys().cloned());
    if let Some(unknown) = names.iter().find(|name| !known.iter().any(|image| is_named(image, name))) {
        let known = Vec::from_iter(known).join(", ");
        return Err(format!("--forget-image {unknown}: the application has no such image: name one of {known}"));
    }
    let forgotten = remembered.extract_if(.., |from, _| names.iter().any(|name| is_named(from, name)));
    Ok(forgotten.map(|(from, image)| format!("forgot {}, so {from} of the files runs again", shown(&image))).collect())
}

/// Takes back what the pinning has added to the plan of a stage.
fn unpin(stage: &mut RenderedStage, patches: usize) {
    stage.plan.images.clear();
    if let Some(copy) = &mut stage.plan.layout.copy {
        copy.id.clear();
    }
    if let Some(chart) = &mut stage.plan.chart {
        chart.patches.truncate(patches);
    }
}

/// Returns a warning if an image also stands where no replacement reaches it, as in a variable or an argument.
fn other_uses(stages: &[RenderedStage], image: &str) -> Option<String> {
    let repository = split_image(image).0;
    // A name without a path, such as `cart`, is also that of a Service.
    let sign = if repository.contains('/') { repository } else { image };
    let mut users = BTreeSet::new();
    for object in stages.iter().flat_map(|stage| &stage.objects).filter(|_| sign.contains(['/', ':'])) {
        let mut json = object.json().clone();
        visit_containers(&mut json, &mut |container| _ = container.get_mut("image").map(serde_json::Value::take));
        let has_image = |text: &str| {
            text.split(sign)
                .skip(1)
                .any(|rest| !rest.starts_with(|it: char| it.is_alphanumeric() || "-_/".contains(it)))
        };
        let mut is_user = object.entries().iter().any(|(_, text)| has_image(text));
        visit_texts(&json["spec"], "", &mut |_, text| is_user |= has_image(text));
        users.extend(is_user.then(|| object.title()));
    }
    (!users.is_empty()).then(|| {
        let users = first_of(&users, MAX_NAMED, ", ");
        format!("{sign} also stands in a variable, an argument or the config of {users}, and stays there: change that in the files")
    })
}
