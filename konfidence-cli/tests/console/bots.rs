//! The routes of apps on `konfidence try`, and a TypeScript client that is generated from the committed description.

use std::fs;
use std::process::Command;

use browser::Api;
use browser::node::Packages;
use serde_json::json;

use crate::console::support::shop;

const DESCRIPTION: &str = "../docs/openapi/openapi.json";

#[tokio::test]
async fn w138_a_generated_client_reads_a_review_and_approves() {
    let Some(packages) = Packages::fetch_generator("the TypeScript client") else { return };
    let home = tempfile::tempdir().unwrap();
    let (_shop, console) = shop(home.path(), 5).await;
    let api = Api::new(&console);
    api.until("/projects/shop/versions", "/decisions/1/configuration/total", 1).await;
    assert_eq!(api.get("/projects/shop/apps/mill/stages/prod/candidates").await.outcome(), "404 not-found");
    for (stage, version, outcome) in
        [("prod", "17.2", "412 changed"), ("prod", "18.0", "404 not-found"), ("moon", "17.2", "404 not-found")]
    {
        let route = format!("/projects/shop/apps/postgres/stages/{stage}/approve");
        assert_eq!(api.post(&route, "", json!({"version": version})).await.outcome(), outcome, "{version} for {stage}");
    }

    let run = |command: &mut Command| {
        let ended = command.current_dir(home.path()).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8(ended.stdout).unwrap()
    };
    std::os::unix::fs::symlink(packages.modules(), home.path().join("node_modules")).unwrap();
    fs::copy("../tests/browser/typescript/approve.mts", home.path().join("approve.mts")).unwrap();
    run(packages
        .command("openapi-typescript")
        .arg(fs::canonicalize(DESCRIPTION).unwrap())
        .args(["-o", "konfidence.ts"]));
    run(packages.command("tsc").args(["--strict", "--skipLibCheck", "--module", "nodenext", "approve.mts"]));
    let printed = run(real_apiserver::tools::command("node").args(["approve.mjs", &console]));
    assert_eq!(printed, "postgres 16.4 → 17.2\nsharedBuffers Added\napproved by anna\n");
    // The server has closed the idle connection meanwhile.
    Api::new(&console).until("/projects/shop/versions", "/rows/2/cells/3/version", "17.2").await;
}
