//! The rule that `konfidence_sdk` has a narrow API: a program can reach only a limited number of names through it.
//!
//! The count is read from the formatted sources, so it covers all features and hidden items, and needs no build. It
//! leaves out modules and the types of the kinds. A re-export of a glob or of a module is refused, because it would let
//! a change of a part widen the API.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::pattern;

/// Maximum number of named items.
const MAX_NAMES: usize = 400;
/// The re-export of the kinds' types.
const KINDS: &str = "konfidence_types as types";
/// Matches a public module, a re-export, and the start of a public item or of a macro call that declares one.
const PUBLIC: &str = concat!(
    r"(?ms)^(?:pub mod (?<file>\w+);|pub mod (?<inline>\w+) \{\n(?<body>.*?)^\}|pub use (?<imports>[^;]+);",
    r"|(?:pub (?:async |const )?(?:fn|struct|enum|trait|type|const|static) ",
    r"|[\w:]+! \{\s*(?:///[^\n]*\s*)*(?:pub trait )?)(?<name>\w+))",
);

/// Returns the violations in `sdk`, the sources of the SDK and its parts.
pub(super) fn violations(sdk: &BTreeMap<PathBuf, String>) -> Vec<String> {
    let Api { names, mut violations, .. } = Api::of(sdk);
    if names.len() > MAX_NAMES {
        let remedy = "export only what programs need, and import the rest from the parts";
        violations.push(format!("konfidence_sdk exports {} names, more than {MAX_NAMES}; {remedy}", names.len()));
    }
    violations
}

/// What is reachable from the SDK's root.
struct Api<'a> {
    sdk: &'a BTreeMap<PathBuf, String>,
    /// The path of each item below the root.
    names: Vec<String>,
    violations: Vec<String>,
}

impl<'a> Api<'a> {
    fn of(sdk: &'a BTreeMap<PathBuf, String>) -> Self {
        let mut api = Self { sdk, names: Vec::new(), violations: Vec::new() };
        api.add_file(Path::new(""), &["src/lib.rs".into()]);
        api
    }

    /// Adds the items of `module`, whose text is in one of `files`.
    fn add_file(&mut self, module: &Path, files: &[PathBuf]) {
        let sdk = self.sdk;
        match files.iter().find_map(|file| sdk.get(file)) {
            Some(text) => self.add_items(module, text),
            None => self.violations.push(format!("the SDK's module {} has no file", module.display())),
        }
    }

    /// Adds the public items that `text` has without indentation.
    fn add_items(&mut self, module: &Path, text: &str) {
        for item in pattern(PUBLIC).captures_iter(text) {
            if let Some(name) = item.name("file") {
                let module = module.join(name.as_str());
                let path = Path::new("src").join(&module);
                self.add_file(&module, &[path.with_extension("rs"), path.join("mod.rs")]);
            } else if let Some(name) = item.name("inline") {
                let lines: Vec<_> =
                    item["body"].lines().map(|line| line.strip_prefix("    ").unwrap_or(line)).collect();
                self.add_items(&module.join(name.as_str()), &lines.join("\n"));
            } else if let Some(imports) = item.name("imports") {
                self.add_reexports(module, imports.as_str());
            } else {
                self.add(module, &item["name"]);
            }
        }
    }

    /// Adds each name in the tree of a `pub use`.
    fn add_reexports(&mut self, module: &Path, imports: &str) {
        let is_own = ["konfidence_sdk_", "crate::", "self::", "super::"].iter().any(|root| imports.starts_with(root));
        let leaves = imports.split(['{', ',', '}']).map(str::trim);
        for leaf in leaves.filter(|leaf| !leaf.is_empty() && !leaf.ends_with("::") && *leaf != KINDS) {
            let (path, alias) = leaf.split_once(" as ").unwrap_or((leaf, ""));
            let name = path.rsplit("::").next().unwrap_or(path);
            if name == "*" || (is_own && self.is_module(name)) {
                self.violations.push(format!("konfidence_sdk re-exports all of `{leaf}`; list its items instead"));
            }
            self.add(module, if alias.is_empty() { name } else { alias });
        }
    }

    fn add(&mut self, module: &Path, name: &str) {
        self.names.push(module.join(name).display().to_string().replace('/', "::"));
    }

    /// Returns whether `name`, at the end of a path, stands for a part or for a public module of one.
    fn is_module(&self, name: &str) -> bool {
        let is_declared = |end: &str| {
            let declaration = format!("pub mod {name}{end}");
            self.sdk.values().any(|text| text.contains(&declaration))
        };
        let may_be_module = name.starts_with(char::is_lowercase);
        name == "self"
            || name.starts_with("konfidence_sdk_")
            || (may_be_module && (is_declared(";") || is_declared(" {")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sdk(files: &[(&str, &str)]) -> BTreeMap<PathBuf, String> {
        files.iter().map(|(path, text)| (path.into(), (*text).to_owned())).collect()
    }

    #[test]
    fn the_sdk_has_at_most_400_names() {
        let sdk =
            crate::layering::read_sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../konfidence-sdk")).unwrap();
        let names = Api::of(&sdk).names;
        println!("{} names", names.len());
        for name in ["project::Project", "project::ReleaseStore", "store::engine::Journal", "Timestamp"] {
            assert!(names.iter().any(|found| found == name), "{name} is not counted");
        }
        assert_eq!(violations(&sdk), [""; 0]);
    }

    #[test]
    fn every_form_of_a_public_item_is_counted() {
        let lib = "mod private;\npub mod oven;\npub use konfidence_types as types;\npub use jiff::{self, Timestamp};";
        let oven = r"
pub use konfidence_sdk_core::{
    heat::{Fan, Flame as Fire},
    rest,
};
pub(crate) struct Door;
#[doc(hidden)]
pub const fn bake() {}
pub const LIMIT: u8 = 1;
impl Door {
    pub fn open() {}
}
domain_store! {
    /// Its kinds.
    pub trait OvenStore: Stage
}
konfidence_sdk_core::overlay! {
    OvenOverlay {}
}
pub mod trays {
    pub async fn load() {}
}
pub enum Loaf {}
";
        let sdk = sdk(&[("src/lib.rs", lib), ("src/oven/mod.rs", oven), ("src/private.rs", "pub struct Hidden;")]);
        assert_eq!(
            Api::of(&sdk).names.join(" "),
            "oven::Fan oven::Fire oven::rest oven::bake oven::LIMIT oven::OvenStore oven::OvenOverlay \
             oven::trays::load oven::Loaf self Timestamp"
        );
    }

    #[test]
    fn a_wider_api_is_refused() {
        let [full, too_many] = [MAX_NAMES, MAX_NAMES + 1].map(|count| "pub struct Loaf;\n".repeat(count));
        for (lib, is_refused) in [
            (full.as_str(), false),
            (too_many.as_str(), true),
            ("pub use konfidence_sdk_core::store::Key;", false),
            ("pub use konfidence_sdk_core::store::*;", true),
            ("pub use konfidence_sdk_core::store::{self, Key};", true),
            ("pub use konfidence_sdk_core::{Error, store};", true),
            ("pub use konfidence_sdk_git as git;", true),
        ] {
            let sdk = sdk(&[("src/lib.rs", lib), ("core/src/lib.rs", "pub mod store;")]);
            assert_eq!(!violations(&sdk).is_empty(), is_refused, "{lib}");
        }
    }
}
