//! Both sides of one overlay or folder. Only a fault that the change brings fails the command (F33).

use std::path::Path;

use konfidence_sdk_impact::forecast::internal::{Flaw, Folder, read_leniently};
use konfidence_sdk_impact::forecast::{Applier, Broken, has_objects};
use konfidence_sdk_impact::object::Object;

use super::layout::Layout;
use crate::failure::Failure;
use crate::impact::{Fault, kustomize};

#[derive(Default)]
pub(super) struct Outcome {
    /// `None`: it cannot be judged.
    pub(super) folder: Option<Folder>,
    pub(super) fault: Option<(Broken, Fault)>,
    pub(super) unseen: Vec<String>,
    /// What Kustomize has said about a failure that is not the change's fault.
    pub(super) raw: String,
}

type Rendered = Result<(Vec<Object>, Vec<Flaw>), Fault>;

/// A repository does not show whether Flux substitutes `${NAME}`, so that is accepted.
const SUBSTITUTING: Option<Applier> = Some(Applier::Flux);

pub(super) async fn both([earlier, later]: &[Layout<'_>; 2], folder: &Path) -> Result<Outcome, Failure> {
    let name = if folder.as_os_str().is_empty() { ".".into() } else { folder.display().to_string() };
    let (before, after) = tokio::try_join!(render(earlier, folder, &name), render(later, folder, &name))?;
    let broken = |fault: Fault| {
        let mut broken = Broken::default();
        broken.folder.clone_from(&name);
        let (file, cause) = flawed_file(later, folder).unzip();
        let fault = cause.filter(|_| !later.is_plain(folder)).unwrap_or(fault);
        let mut files = later.inputs(folder);
        files.sort_by_key(|file| !(later.checkout.changed.contains(*file) && later.checkout.has(later.side, file)));
        broken.file = file.or(files.first().map(|file| file.display().to_string())).unwrap_or_default();
        broken.text = fault.failure.to_string();
        Outcome { fault: Some((broken, fault)), ..Outcome::default() }
    };
    let (after, flaws) = match after {
        Ok(after) => after,
        Err(fault) => {
            let [needed, needs] =
                [earlier, later].map(|layout| layout.included(folder).iter().any(|own| own.needs_more));
            let why = match before {
                Ok(_) if needed || !needs => return Ok(broken(fault)),
                _ if needs && flawed_file(earlier, folder).is_none() && flawed_file(later, folder).is_some() => {
                    return Ok(broken(fault));
                }
                _ if needs => "needs a URL, a chart or a plugin that is not available here",
                _ => "renders neither before nor after this change",
            };
            let unseen = vec![format!("{name}, which {why}; --show-errors prints the cause")];
            return Ok(Outcome { unseen, raw: fault.raw, ..Outcome::default() });
        }
    };
    let mut outcome = Outcome::default();
    let (before, earlier_flaws) = before.unwrap_or_else(|fault| {
        outcome.unseen.push(format!("what {name} had before, because that did not render"));
        outcome.raw = fault.raw;
        Default::default()
    });
    let is_among = |flaw: &Flaw, others: &[Flaw]| others.iter().any(|other| other.identity == flaw.identity);
    // A new file may be a template, but one that had objects must not become one.
    let had_objects = |flaw: &Flaw| before.iter().any(|object| flaw.identity.starts_with(&object.origin));
    if let Some(new) =
        flaws.iter().find(|flaw| !is_among(flaw, &earlier_flaws) && (!flaw.is_template || had_objects(flaw)))
    {
        return Ok(broken(new.error.clone().into()));
    }
    outcome.unseen.extend(flaws.iter().map(|flaw| flaw.error.to_string()));
    let is_repaired = earlier_flaws.iter().any(|flaw| !is_among(flaw, &flaws));
    outcome
        .unseen
        .extend(is_repaired.then(|| format!("some of what {name} had before, because that could not be read")));
    outcome.folder = Some(Folder { name, before, after });
    Ok(outcome)
}

/// Returns a changed file whose fault shows without Kustomize.
fn flawed_file(layout: &Layout<'_>, folder: &Path) -> Option<(String, Fault)> {
    layout.inputs(folder).into_iter().filter(|file| layout.checkout.changed.contains(*file)).find_map(|file| {
        let name = file.display().to_string();
        let cause = kustomize::cause(std::iter::once((name.clone(), layout.checkout.text(layout.side, file)?)))?;
        Some((name, cause))
    })
}

/// The outer error is one of this machine, such as a missing program.
async fn render(layout: &Layout<'_>, folder: &Path, name: &str) -> Result<Rendered, Failure> {
    let Layout { checkout, side, .. } = layout;
    let inputs = layout.inputs(folder);
    if layout.kustomizations.contains_key(folder) {
        kustomize::program()?;
        let copy = checkout.copy(*side, &inputs.into_iter().cloned().collect()).map_err(Failure::other)?;
        let built = kustomize::build(&copy.path().join(folder), copy.path(), name).await;
        return Ok(built.map(|text| read_leniently(&text, &format!("{name}/"), SUBSTITUTING)));
    }
    let mut all = (Vec::new(), Vec::new());
    for file in inputs {
        if let Some(text) = checkout.text(*side, file).filter(|text| has_objects(text)) {
            let (objects, flaws) = read_leniently(&text, &file.display().to_string(), SUBSTITUTING);
            all.0.extend(objects);
            all.1.extend(flaws);
        }
    }
    Ok(Ok(all))
}
