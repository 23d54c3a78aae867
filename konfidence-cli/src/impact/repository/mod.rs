//! `konfidence impact --base`: all that a change reaches in a checkout (F32 to F34).
//!
//! | module | says |
//! |---|---|
//! | `checkout` | what the work tree and the merge base have |
//! | `layout` | which files each kustomization reads |
//! | `reach` | which overlays and folders are judged |
//! | `rendering` | which objects those have, and whose fault a failure is |

mod checkout;
mod layout;
mod reach;
mod rendering;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk_impact::forecast::Forecast;
use konfidence_sdk_impact::forecast::internal::{Folder, Input, read_leniently};
use konfidence_sdk_impact::object::Object;

use self::checkout::{Checkout, SIDES, Side};
use self::layout::{Layout, Parsed};
use super::files::is_manifest;
use super::{Fault, Impact};
use crate::failure::Failure;
use crate::input::git::git;

/// Returns the forecast, and the faults that the change brings into folders which therefore could not be judged.
pub(super) async fn forecast(options: &Impact, base: &str) -> Result<(Forecast, Vec<Fault>), Fault> {
    let checkout = Checkout::since(base)?;
    let paths = options.files.iter().map(|path| within(&checkout, path)).collect::<Result<Vec<_>, _>>()?;
    let mut parsed = Parsed::new();
    let layouts = SIDES.map(|side| Layout::of(&checkout, side, &mut parsed));
    let (reached, mut unseen) = reach::of(&layouts, &paths);

    let at_once = std::thread::available_parallelism().map_or(1, usize::from);
    let rendered: Vec<_> =
        stream::iter(&reached).map(|folder| rendering::both(&layouts, folder)).buffered(at_once).try_collect().await?;
    let mut folders = Vec::new();
    let mut faults = (Vec::new(), Vec::new());
    for outcome in rendered {
        folders.extend(outcome.folder);
        faults.extend(outcome.fault);
        unseen.extend(outcome.unseen);
        outcome.raw.lines().filter(|_| options.show_errors).for_each(crate::format::complain);
    }
    let definitions = definitions(&checkout, &folders);
    let mut forecast =
        options.of_folders(folders, |folder| nearest(&definitions, folder), |name| inputs(&layouts, name)).await?;
    forecast.unseen.extend(unseen);
    let (broken, faults) = faults;
    forecast.broken = broken;
    Ok((forecast, faults))
}

/// Returns a user's path from the root of the repository. It may exist on the earlier side alone.
fn within(checkout: &Checkout, path: &Path) -> Result<PathBuf, Failure> {
    let whole = Path::new(".").canonicalize().map_err(Failure::other)?.join(path);
    let own =
        whole.strip_prefix(&checkout.root).ok().and_then(|own| checkout.resolve(Side::After, own, &mut Vec::new()));
    own.filter(|own| checkout.below(own).next().is_some()).ok_or_else(|| {
        Failure::NotFound(format!("the repository has no file below {}: correct the path", path.display()))
    })
}

fn inputs(layouts: &[Layout<'_>; 2], name: &str) -> Vec<Input> {
    let folder = Path::new(if name == "." { "" } else { name });
    let mut seen = BTreeSet::new();
    let files = layouts.iter().rev().flat_map(|layout| layout.inputs(folder)).filter(|file| seen.insert(*file));
    let read = files.map(|file| {
        let [before, after] = SIDES.map(|side| layouts[0].checkout.text(side, file).unwrap_or_default());
        Input { path: file.display().to_string(), before, after }
    });
    read.collect()
}

/// Returns the CRDs of the repository, as far as `folders` may need them.
fn definitions(checkout: &Checkout, folders: &[Folder]) -> Vec<Object> {
    let groups: BTreeSet<_> = folders
        .iter()
        .flat_map(|folder| &folder.after)
        .map(Object::group)
        .filter(|group| group.contains('.'))
        .collect();
    if groups.is_empty() {
        return Vec::new();
    }
    // It fails if it finds nothing.
    let found = git(&checkout.root, &["grep", "-lzF", "--untracked", "CustomResourceDefinition"]).unwrap_or_default();
    let mut all = Vec::new();
    for name in found.split_terminator('\0') {
        let file = Path::new(name);
        if is_manifest(file)
            && !file.ancestors().any(|above| reach::is_fixture(checkout, above))
            && let Some(text) = checkout
                .text(Side::After, file)
                .filter(|text| groups.iter().any(|group| text.contains(&format!(".{group}"))))
        {
            all.extend(read_leniently(&text, name, None).0);
        }
    }
    all.retain(|object| {
        object.kind_name() == "CustomResourceDefinition" && object.json()["spec"]["versions"].is_array()
    });
    all
}

/// Returns a CRD for each kind of `folder`. Environments may have their own copies, so the one with the most similar path counts.
fn nearest(definitions: &[Object], folder: &Folder) -> Vec<Object> {
    let kinds: BTreeSet<_> = folder.after.iter().map(|object| Some(object.kind_name())).collect();
    let mut needed: Vec<_> =
        definitions.iter().filter(|crd| kinds.contains(&crd.json()["spec"]["names"]["kind"].as_str())).collect();
    needed
        .sort_by_key(|crd| crd.origin.split('/').filter(|part| folder.name.split('/').any(|own| own == *part)).count());
    needed.into_iter().map(|crd| (crd.name(), crd)).collect::<BTreeMap<_, _>>().into_values().cloned().collect()
}
