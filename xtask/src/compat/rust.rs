//! The promises of the libraries: signatures, implemented traits, and what makes a type or a trait unable to grow.

use std::path::{Path, PathBuf};

use rustdoc_types::{Attribute, Crate, Id, Item, ItemEnum, StructKind, VariantKind};

use super::paths::{Paths, definition};
use super::{Promises, requires};
use crate::{TaskResult, api, files, pattern, workspace};

/// Traits that the compiler implements and that programs do not name.
const UNNAMED: [&str; 5] = ["Freeze", "UnsafeUnpin", "StructuralPartialEq", "UnwindSafe", "RefUnwindSafe"];

/// Rustdoc's description of the published libraries.
pub(crate) struct Libraries {
    pub(crate) files: Vec<PathBuf>,
    crates: Vec<Crate>,
    pub(crate) paths: Paths,
}

impl Libraries {
    /// Reads the output of [`api::document`]; `None` after a skip.
    pub(crate) fn read(root: &Path) -> TaskResult<Option<Self>> {
        api::descriptions(root, "the listing and the compatibility of the libraries")?.map(Self::of).transpose()
    }

    fn of(files: Vec<PathBuf>) -> TaskResult<Self> {
        let parse = |file: &PathBuf| serde_json::from_str(&files::read(file)?).map_err(files::failed(file));
        let crates = files.iter().map(parse).collect::<TaskResult<Vec<Crate>>>()?;
        Ok(Self { paths: Paths::of(&crates), files, crates })
    }

    pub(super) fn promises(&self) -> TaskResult<Promises> {
        // Private fields do not matter, and `limit` says what the attribute means.
        let noise = pattern(r"#\[non_exhaustive\] |\(_(, _)*\)");
        let mut promises = self.paths.exports();
        for (file, krate) in self.files.iter().zip(&self.crates) {
            let listing = public_api::Builder::from_rustdoc_json(file).omit_blanket_impls(true).build();
            for listed in listing.map_err(files::failed(file))?.items() {
                let Some(item) = krate.index.get(&listed.id()) else { continue };
                if is_promised(krate, item, listed.parent_id()) {
                    let lines = [noise.replace_all(&listed.to_string(), "").into_owned()];
                    promises.extend(
                        lines
                            .into_iter()
                            .chain(limits(krate, item, listed.parent_id()))
                            .filter_map(|it| self.paths.rewrite(&it)),
                    );
                }
            }
        }
        Ok(promises)
    }
}

/// Adds what follows from the promises: a `const fn` is also a `fn`.
pub(super) fn with_weaker(mut promises: Promises) -> Promises {
    let weaker = promises.iter().filter_map(|line| Some(format!("pub fn {}", line.strip_prefix("pub const fn ")?)));
    promises.extend(weaker.collect::<Vec<_>>());
    promises
}

/// Returns whether the listed line of `item` says something that no other line does.
fn is_promised(krate: &Crate, item: &Item, parent: Option<Id>) -> bool {
    let parent = parent.and_then(|id| krate.index.get(&id)).map(|parent| &parent.inner);
    match (&item.inner, parent) {
        (ItemEnum::Module(_) | ItemEnum::Use(_), _) => false,
        (ItemEnum::Impl(block), _) => {
            let name = block.trait_.as_ref().and_then(|it| it.path.rsplit("::").next());
            !block.is_negative && name.is_some_and(|name| !UNNAMED.contains(&name))
        }
        (ItemEnum::Function(_) | ItemEnum::AssocConst { .. }, Some(ItemEnum::Impl(block))) => block.trait_.is_none(),
        _ => true,
    }
}

/// Returns what programs rely on when they construct, match or implement `item`.
fn limits(krate: &Crate, item: &Item, parent: Option<Id>) -> Vec<String> {
    let path = match (&item.inner, parent, &item.name) {
        // Rustdoc may place a variant under a type alias of its enum.
        (ItemEnum::Variant(_), Some(parent), Some(name)) => definition(krate, parent).map(|it| format!("{it}::{name}")),
        _ => definition(krate, item.id),
    };
    let Some(path) = path else { return Vec::new() };
    let items = |ids: &[Id]| ids.iter().filter_map(|id| krate.index.get(id)).collect::<Vec<_>>();
    let names = |ids: &[Id]| items(ids).into_iter().filter_map(|it| it.name.clone()).collect::<Vec<_>>();
    let fields = |ids: &[Id]| {
        let mut names = names(ids);
        names.sort();
        format!("{path} has exactly the fields {}", names.join(", "))
    };
    let unit = || format!("{path} has no fields");
    let tuple = |ids: &[Option<Id>]| ids.iter().copied().collect::<Option<Vec<_>>>().map(|ids| fields(&ids));
    let limit = match &item.inner {
        _ if item.attrs.contains(&Attribute::NonExhaustive) => None,
        ItemEnum::Struct(it) => match &it.kind {
            StructKind::Unit => Some(unit()),
            StructKind::Tuple(ids) => tuple(ids),
            StructKind::Plain { fields: ids, has_stripped_fields } => (!has_stripped_fields).then(|| fields(ids)),
        },
        ItemEnum::Variant(it) => match &it.kind {
            VariantKind::Plain => Some(unit()),
            VariantKind::Tuple(ids) => tuple(ids),
            VariantKind::Struct { fields: ids, .. } => Some(fields(ids)),
        },
        // In their order, which casts and a derived `Ord` show.
        ItemEnum::Enum(it) => Some(format!("{path} has exactly the variants {}", names(&it.variants).join(", "))),
        ItemEnum::Trait(it) => {
            let required = items(&it.items).into_iter().filter(|member| match &member.inner {
                ItemEnum::Function(function) => !function.has_body,
                ItemEnum::AssocConst { value, .. } => value.is_none(),
                _ => true,
            });
            let required = requires(&path, required.filter_map(|member| member.name.clone()));
            return [required].into_iter().chain(it.is_dyn_compatible.then(|| format!("dyn {path}"))).collect();
        }
        _ => None,
    };
    Vec::from_iter(limit)
}

/// Returns the features of the published crates, and which other features each of them enables.
pub(super) fn features(root: &Path) -> TaskResult<Promises> {
    let mut promises = Promises::new();
    for package in workspace::published(root)?.iter().filter(|package| !workspace::is_part(&package.name)) {
        for (feature, enables) in &package.features {
            promises.insert(format!("{} has the feature {feature}", package.name));
            let own = enables.iter().filter(|it| package.features.contains_key(*it));
            promises.extend(own.map(|other| format!("{}: {feature} enables {other}", package.name)));
        }
    }
    Ok(promises)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::compat::broken;

    const RELEASED: &str = "
        pub mod kitchen {
            #[derive(Clone)] pub struct Oven { pub heat: u8 }
            #[non_exhaustive] pub struct Shelf { pub loaves: u8 }
            pub struct Timer { pub seconds: u8, ticks: u8 }
            pub enum Dough { Rye, Wheat { grams: u8 } }
            #[non_exhaustive] pub enum Shape { Round }
            pub trait Baker { fn knead(&self); fn rest(&self) {} }
            pub fn bake(_: &Oven) -> u8 { 1 }
        }
        pub use kitchen::Oven as Stove;";

    fn libraries(source: &str) -> Option<(Libraries, Promises)> {
        let folder = files::scratch().unwrap();
        files::write(&folder.path().join("bakery.rs"), source).unwrap();
        let mut rustdoc = Command::new("rustdoc");
        rustdoc.current_dir(&folder).env("RUSTC_BOOTSTRAP", "1").args(["bakery.rs", "--edition=2024", "-o."]);
        assert!(rustdoc.args(["-Zunstable-options", "--output-format=json"]).status().unwrap().success(), "{source}");
        let file = folder.path().join("bakery.json");
        api::is_readable(&file, "the test of the compatibility check").unwrap().then(|| {
            let libraries = Libraries::of(vec![file]).unwrap();
            let promises = libraries.promises().unwrap();
            (libraries, promises)
        })
    }

    #[test]
    fn changes_that_break_programs_are_found_and_no_others() {
        let Some((_, released)) = libraries(RELEASED) else { return };
        let found = |changes: &[(&str, &str)]| {
            let source = changes.iter().fold(RELEASED.to_owned(), |source, (old, new)| {
                assert!(source.contains(old), "{old}");
                source.replace(old, new)
            });
            let (now, promises) = libraries(&source).unwrap();
            let owed = released.iter().filter_map(|line| now.paths.rewrite(line)).collect();
            broken(&owed, &with_weaker(promises)).join("\n")
        };
        for (old, new, line) in [
            ("pub fn bake", "fn bake", "pub fn bakery::kitchen::bake"),
            ("-> u8", "-> u16", "pub fn bakery::kitchen::bake"),
            ("pub use kitchen::Oven as Stove;", "", "bakery::Stove"),
            ("pub heat: u8", "pub heat: u8, pub fan: u8", "exactly the fields heat"),
            ("pub heat: u8", "pub heat: u8, fan: u8", "exactly the fields heat"),
            ("#[derive(Clone)]", "#[derive(Clone)] #[non_exhaustive]", "exactly the fields heat"),
            ("#[derive(Clone)]", "", "impl Clone for"),
            ("ticks: u8", "ticks: std::rc::Rc<u8>", "impl Send for bakery::kitchen::Timer"),
            ("Rye,", "Rye, Spelt,", "exactly the variants Rye, Wheat"),
            ("grams: u8", "grams: u8, salt: u8", "Wheat has exactly the fields grams"),
            ("fn knead(&self);", "fn knead(&self); fn proof(&self);", "Baker requires: knead"),
            ("fn rest(&self) {}", "fn rest(&self);", "Baker requires: knead"),
            ("fn knead(&self);", "fn knead(&self); fn taste<T>(&self) {}", "dyn bakery::kitchen::Baker"),
            ("trait Baker", "trait Baker: Send", "pub trait bakery::kitchen::Baker"),
        ] {
            let found = found(&[(old, new)]);
            assert!(found.contains(line), "{old} -> {new}: {found}");
        }
        assert!(released.iter().all(|line| !line.contains("::_::")), "{released:?}");
        let harmless = [
            ("pub mod kitchen {", "pub use hall::*; pub mod kitchen { pub use crate::hall::*; } mod hall {"),
            ("pub loaves: u8", "pub loaves: u8, pub rolls: u8"),
            ("ticks: u8", "pub minutes: u8, tocks: u16"),
            ("Round", "Round, Long"),
            ("pub enum Dough", "pub type Batter = Dough; pub enum Dough"),
            ("fn knead(&self);", "fn knead(&self) {} fn proof(&self) {}"),
            ("pub fn bake", "pub const fn bake"),
        ];
        assert_eq!(found(&harmless), "");
    }
}
