//! The same requests to the embedded server and to a real one.

#![allow(clippy::expect_used, reason = "clippy knows tests by their attribute only")]

use std::collections::BTreeSet;

use differential::case::{self, Case};
use differential::client::Server;
use differential::generate::{self, STEPS};
use real_apiserver::{Role, real_pinned};

/// Fails with every unexpected result. On a user's cluster, the namespaces `case-*` are left behind.
async fn assert_no_difference(cases: &[Case]) {
    assert!(!cases.is_empty(), "no cases");
    let Some(real) = real_pinned() else { return };
    let real = Server::at("real", &real.kubeconfig(Role::Admin)).await.expect("a kubeconfig");
    let servers = [Server::embedded().await.expect("an embedded server"), real];
    let found = differential::differences(&servers, cases).await.expect("definitions");
    assert!(found.is_empty(), "{} differences (- embedded, + real)\n{}", found.len(), found.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn written_cases_meet_the_contract() {
    assert_no_difference(&case::read(&differential::cases()).expect("cases")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_cases_meet_the_contract() {
    assert_no_difference(&generate::cases(1, 100, STEPS)).await;
}

#[test]
fn marked_and_documented_differences_are_the_same() {
    let cases = case::read(&differential::cases()).expect("cases");
    let marked: BTreeSet<_> =
        cases.iter().flat_map(|case| &case.steps).filter_map(|step| step.differs.as_deref()).collect();
    let page = include_str!("../../../docs/differences.md");
    assert_eq!(marked, page.lines().filter_map(|line| line.strip_prefix("### `")?.strip_suffix('`')).collect());
}
