//! The binary with the chart's account, roles and policies, on a real API server and with a real OpenID provider.

#![allow(clippy::unwrap_used, clippy::panic)]

mod flags;
mod incident;
mod installation;
mod rights;
mod sign_in;

use browser::Browser;
use browser::node::Packages;
use real_apiserver::{TO_GET_PINNED, has_pinned, tools};

use self::installation::Installation;

/// W1, W6, W16, W28, W36, W40, W41, W42, W43, W44, W45, W48, W52, W57, W58, W59, W61, W68, W104, W119, W129, W130
#[tokio::test(flavor = "multi_thread")]
async fn on_a_cluster_every_role_gets_the_answer_of_kubectl() {
    if !has_pinned() {
        tools::skip(&format!("constrained impersonation needs kube-apiserver 1.36: {TO_GET_PINNED}"));
        return;
    }
    let Some(packages) = Packages::fetch("the API on a cluster") else { return };
    let Some(mut it) = Installation::start(&packages).await else { return };
    rights::tokens_need_the_audience(&it).await;
    rights::another_project_is_invisible(&it).await;
    rights::predictions_are_outcomes(&it).await;
    rights::the_account_can_do_nothing_else(&it);
    rights::users_add_no_watches(&it).await;
    sign_in::a_callback_works_once_in_its_browser(&it).await;
    sign_in::replicas_share_a_session_that_follows_the_provider(&it).await;
    if let Some(browser) = Browser::start("signing in with a browser").await {
        sign_in::in_a_browser(&it, &browser, &packages.axe()).await;
    }
    flags::tls_is_reloaded_and_namespaces_confine(&it).await;
    flags::an_action_outlasts_its_client_and_a_signal(&mut it).await;
}
