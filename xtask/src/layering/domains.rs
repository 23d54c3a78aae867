//! The domains of the SDK, found in its sources, and the shared files in which each has to be entered.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::facts::Facts;

/// Domains that were released without a cargo feature. One would remove them for `default-features = false`.
const WITHOUT_FEATURE: [&str; 3] = ["landscape", "promotion", "upgrade"];

/// Returns the folders of the SDK that implement `Domain`, given its sources. The kernel's tests and the simulator's
/// doubles do so too, and are no domains.
pub(crate) fn discover(sdk: &BTreeMap<PathBuf, String>) -> Vec<&str> {
    let implements = |text: &str| text.lines().any(|line| line.starts_with("impl") && line.contains("Domain for "));
    let files =
        sdk.iter().filter(|(_, text)| implements(text)).map(|(path, _)| path.strip_prefix("core/src").unwrap_or(path));
    let mut folders: Vec<_> = files.filter_map(|path| path.iter().next()?.to_str()).collect();
    folders.sort_unstable();
    folders.dedup();
    folders.retain(|folder| !["kernel", "sim", "tests"].contains(folder));
    folders
}

/// Returns a message for each place where one of `domains` is missing, and for each mistake in a table of kinds.
pub(crate) fn omissions(root: &Path, facts: &Facts, domains: &[&str]) -> Vec<String> {
    let read = |path: &str| fs::read_to_string(root.join(path)).ok();
    let mut omissions: Vec<_> = domains.iter().flat_map(|domain| omissions_of(domain, &facts.domains, &read)).collect();
    omissions.extend_from_slice(&facts.mistakes);
    omissions
}

/// Returns the omissions that the compiler does not report. `read` returns a file of the repository.
fn omissions_of(domain: &str, entered: &[String], read: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
    let own = format!("konfidence-sdk/{domain}/src/lib.rs");
    let mut lines = vec![("deploy/chart/values.yaml", format!("  {domain}:"))];
    if read(&format!("konfidence-sdk/{domain}/src/sim/mod.rs")).is_some() {
        lines.push((&own, "mod sim;".to_owned()));
    }
    if !WITHOUT_FEATURE.contains(&domain) {
        lines.push(("konfidence-sdk/Cargo.toml", format!("{domain} = [")));
        lines.push(("konfidence-sdk/src/lib.rs", format!("#[cfg(feature = \"{domain}\")]")));
    }
    lines.retain(|(path, line)| !read(path).is_some_and(|text| text.contains(line)));
    let mut omissions: Vec<_> = lines.iter().map(|(path, line)| format!("{path} lacks `{line}`")).collect();
    if !entered.iter().any(|name| name == domain) {
        omissions.push(format!("konfidence-controllers/src/domains/mod.rs lacks `{domain}::ENTRY`"));
    }
    let chart = format!("deploy/chart/domains/{domain}/domain.yaml");
    if read(&chart).is_none() {
        omissions.push(format!("{chart} is missing"));
    }
    omissions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_that_implements_the_trait_is_a_domain() {
        let sources = [
            ("core/src/kernel/tests.rs", "impl Domain for Oven {"),
            ("oven/src/domain.rs", "impl Domain for Ovens {"),
            ("core/src/mill/timer.rs", "impl kernel::Domain for Timers {"),
            ("src/project/mod.rs", "//! impl Domain for Nothing"),
            ("sim/src/kratix/mod.rs", "impl Domain for Kratix {"),
        ];
        assert_eq!(discover(&sources.map(|(path, text)| (path.into(), text.into())).into()), ["mill", "oven"]);
    }

    #[test]
    fn every_place_that_lacks_a_domain_is_named() {
        let read = |path: &str| path.ends_with("oven/src/sim/mod.rs").then(String::new);
        assert_eq!(
            omissions_of("oven", &[], &read),
            [
                "deploy/chart/values.yaml lacks `  oven:`",
                "konfidence-sdk/oven/src/lib.rs lacks `mod sim;`",
                "konfidence-sdk/Cargo.toml lacks `oven = [`",
                "konfidence-sdk/src/lib.rs lacks `#[cfg(feature = \"oven\")]`",
                "konfidence-controllers/src/domains/mod.rs lacks `oven::ENTRY`",
                "deploy/chart/domains/oven/domain.yaml is missing",
            ]
        );
    }
}
