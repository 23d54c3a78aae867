//! A correction for `prod`, while `dev` has unfinished work.

use super::{CONFIG, Work, assert_has, assert_refused};
use crate::support::eventually;

const FIX: &str = "konfidence push --hotfix prod --image web=$R/web:2 --version 1.0.1";

fn deployment(name: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{template: {{spec: {{containers: \
         [{{name: {name}, image: 'REGISTRY/{name}:1'}}]}}}}}}}}"
    )
}

/// Returns a project whose `prod` serves `cart:2` from a service, and whose `dev` has `cart:3`, which waits as `to-prod-3`.
pub(super) fn shop() -> Option<Work> {
    let work = Work::with(&[("app/web.yaml", &deployment("web")), ("app/cart.yaml", &deployment("cart"))])?.serving();
    work.sh("for image in web:1 web:2 web:3 cart:1 cart:2 cart:3 cart:4; do oras push --plain-http --annotation v=$image $R/$image; done
        sed -i \"s|REGISTRY|$R|\" app/*; init; kubectl apply -f setup.yaml; konfidence push --wait
        konfidence push --project shop --image cart=$R/cart:2 --version 1.0.0 --wait; konfidence approve to-prod-2 --as anna --wait
        konfidence push --project shop --image cart=$R/cart:3 --wait")
        .ok();
    Some(work)
}

fn shown(work: &Work, stage: &str) -> String {
    work.sh(&format!("konfidence vector show $(kubectl -n shop-{stage} get stage {stage} -o jsonpath={{.status.active.vector}}) -o json"))
        .ok()
}

const UNPROMOTED: &str = "no promotion carries it: konfidence promote to-prod 1.0.1-hotfix.prod -n shop";

#[test]
fn d238_status_names_a_hotfix_without_a_promotion() {
    let Some(work) = shop() else { return };
    work.sh(&format!("{FIX}; konfidence reject to-prod-4 --as anna -m later")).ok();
    eventually("the promotion has ended", || work.sh("konfidence status").ok().contains(UNPROMOTED));
}

/// D237, D238, D239
#[test]
fn a_hotfix_passes_the_gates_of_prod_and_ends_only_by_name() {
    let Some(work) = shop() else { return };
    assert_refused(&work.sh("konfidence push --hotfix dev --image web=$R/web:2"), &["dev needs no approval"]);
    assert_refused(&work.sh("konfidence push --hotfix prod"), &["--image", "--with-files"]);
    assert_refused(&work.sh(&FIX.replace("prod", "live")), &["name one of dev, prod"]);
    let gate = r#"[{"op": "add", "path": "/spec/gates/-", "value": {"name": "tested", "servedIn": [{"landscape": "dev", "name": "dev"}]}}]"#;
    work.sh(&format!("kubectl -n shop patch stagepolicy prod --type json -p '{gate}'")).ok();
    work.write("app/unfinished.yaml", &deployment("unfinished"));

    assert_has(&work.sh(&format!("{FIX} --wait")).ok(), &["vector:1.0.1-hotfix.prod", "konfidence approve to-prod-4"]);
    assert!(!work.sh("konfidence status").ok().contains(UNPROMOTED));
    assert_has(&work.sh(FIX).ok(), &["promotion shop/to-prod-4 takes it"]);
    let approved = work.sh("konfidence approve to-prod-4 --as anna 2>&1").ok();
    assert_has(&approved, &["tested"]);
    work.sh(
        "konfidence override to-prod-4 --gate tested --as anna -m outage
        kubectl -n shop-prod wait stage prod --for jsonpath={.status.active.vector}=http://$R/vector:1.0.1-hotfix.prod",
    )
    .ok();
    assert_has(&shown(&work, "prod"), &["/web:2", "/cart:2"]);
    assert_has(&shown(&work, "dev"), &["/web:1", "/cart:3"]);

    assert_has(&work.sh(FIX).ok(), &["has that already"]);

    work.sh("konfidence push --project shop --image cart=$R/cart:4 --wait").ok();
    assert_refused(&work.sh("konfidence approve to-prod-5 --as anna"), &["-m 'replaces 1.0.1-hotfix.prod'"]);
    assert_has(&work.sh("konfidence diff to-prod-5").ok(), &["the end of the hotfix 1.0.1-hotfix.prod"]);
    let dialog = format!("curl -sS 'http://{}/p/shop/flows/to-prod?dialog=approve&of=to-prod-5'", work.console);
    eventually("the console names it", || work.sh(&dialog).ok().contains("Ends a hotfix"));

    work.sh("konfidence push --project shop --image web=$R/web:2 --wait").ok();
    assert!(!work.sh("konfidence diff to-prod-6").ok().contains("hotfix 1.0.1"));
    work.sh("konfidence approve to-prod-6 --as anna --wait").ok();
}

/// D237, D239
#[test]
fn a_hotfix_of_the_files_keeps_the_images_of_prod_and_undoes_no_release() {
    let Some(work) = shop() else { return };
    work.sh(&format!("{FIX}; konfidence approve to-prod-3 --as anna --wait")).ok();
    assert_refused(&work.sh("konfidence approve to-prod-4 --as anna"), &["would undo what prod has got since"]);

    // The outdated hotfix still waits, and nobody has to name it.
    work.sh("konfidence push --project shop --image cart=$R/cart:4 --wait
        sed -i s/web:1/web:3/ app/web.yaml; konfidence push --hotfix prod --with-files --version 1.1.1
        konfidence approve to-prod-6 --as anna --wait")
        .ok();
    assert_has(&shown(&work, "prod"), &["/web:3", "/cart:3"]);
    work.sh("konfidence push --wait").ok();
    assert_refused(&work.sh("konfidence approve to-prod-7 --as anna -m 'looks fine'"), &["1.1.1-hotfix.prod"]);
    work.sh("konfidence approve to-prod-7 --as anna -m 'replaces 1.1.1-hotfix.prod' --wait").ok();
}

#[test]
fn d239_a_later_push_of_the_branch_does_not_have_a_hotfix_of_the_files() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    work.sh("init --from prod=push; kubectl apply -f setup.yaml
        konfidence push --stage prod --wait; konfidence approve to-prod-1 --as anna --wait; sed -i s/config/fixed/ app/a.yaml
        konfidence push --hotfix prod --with-files --version 1.0.1; konfidence approve to-prod-2 --as anna --wait
        sed -i s/fixed/later/ app/a.yaml; konfidence push --stage prod --wait")
        .ok();
    assert_refused(&work.sh("konfidence approve to-prod-3 --as anna"), &["1.0.1-hotfix.prod"]);
}
