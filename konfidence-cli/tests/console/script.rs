//! The checks of the console's script.

use std::fs;

use browser::node::Packages;

use crate::console::support::{Project, Server};

const ASSETS: &str = "../konfidence-api/assets";

#[test]
fn w96_the_script_is_typed_and_linted() {
    let Some(packages) = Packages::fetch("the checks of the console's script") else { return };
    let types = "--noEmit --allowJs --checkJs --strict --noUncheckedIndexedAccess --target es2024 --moduleDetection force \
                 --lib es2024,dom";
    let lints = "--deny-warnings --deny correctness --deny suspicious --deny perf ../tests/browser/node/provider.js";
    let assets = fs::read_dir(fs::canonicalize(ASSETS).unwrap()).unwrap().map(|file| file.unwrap().path());
    let modules: Vec<_> = assets.filter(|path| path.extension().is_some_and(|extension| extension == "js")).collect();
    for (program, flags) in [("tsc", types), ("oxlint", lints)] {
        let absolute = |word: &str| if word.starts_with("..") { fs::canonicalize(word).unwrap() } else { word.into() };
        let ended = packages.command(program).args(flags.split(' ').map(absolute)).args(&modules).output().unwrap();
        assert!(
            ended.status.success(),
            "{}{}",
            String::from_utf8_lossy(&ended.stdout),
            String::from_utf8_lossy(&ended.stderr)
        );
    }
}

#[tokio::test]
async fn w97_a_page_and_its_dialog_can_be_read_without_it() {
    let project = Project::with_candidates(Server::shared().await, "plain").await;
    let page = project.api.send("GET", "/p/plain/flows/dev-to-test?dialog=approve&of=dev-to-test-2", "").await.text();
    for text in ["2 promotions wait for approval.", "<dialog open", "Approve #2 for test in lab", "supersedes #1"] {
        assert!(page.contains(text), "{text}: {page}");
    }
}
