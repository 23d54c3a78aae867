//! Pushes of one image, and where a vector comes from.

use super::{Work, assert_has, assert_refused};
use crate::support::eventually;

/// Returns the first blocks of the guide's section as one script.
fn page(blocks: usize) -> String {
    let all = super::commands_of("Release each service from its own repository");
    all.take(blocks).collect::<String>().replace("localhost:5050/shop", "$R")
}

/// D151, D153, D156, D158
#[test]
fn the_page_releases_two_services_and_then_the_files() {
    let Some(work) = Work::with(&[]).map(Work::serving) else { return };
    let printed = work.sh(&format!("exec 2>&1\n{}", page(usize::MAX))).ok();
    assert_has(&printed, &["4f2a9c1", "b81d07e", "prod/prod serves"]);
    assert!(!printed.contains("error: "), "{printed}");
    let vector = work.sh("konfidence vector show $(kubectl -n shop-dev get stage dev -o jsonpath={.spec.vector})").ok();
    assert_has(&vector, &["1.1.0", "1.4.2"]);
    assert_has(&work.sh("cd shop; konfidence push --dry-run --forget-image web").ok(), &["web:1.0.0"]);
}

#[test]
fn d152_pushes_with_versions_begin_together_and_can_run_again() {
    let Some(work) = Work::with(&[]).map(Work::serving) else { return };
    let job = "job() { build $1:2; konfidence push --project shop --image $1=$R/$1:2 --version $1-2 --wait; }";
    let printed = work
        .sh(&format!("{}{job}\njob web & job cart; wait $!\n{}", page(2), "build() { :; }; job web; job cart"))
        .ok();
    assert_eq!(printed.matches("has that already").count(), 2, "{printed}");
}

/// D151, D152
#[test]
fn a_push_of_an_image_that_cannot_be_released_gets_its_cause_and_remedy() {
    let Some(work) = Work::with(&[]).map(Work::serving) else { return };
    let push = |image: &str| work.sh(&format!("konfidence push --project shop --image {image}"));
    let script = page(2);
    let (set_up, release) = script.split_at(script.find("konfidence push").unwrap());
    assert_refused(&push("web=$R/web:1"), &["shop", "konfidence setup"]);
    work.sh(&format!("{set_up}build web:2; build web:3; build old/cart:1; sed 's/: cart/: old/; s|/cart:1.0.0|/old/cart:1|' deploy/cart.yaml >deploy/old.yaml")).ok();
    assert_refused(&push("web=$R/web:2"), &["serves no vector yet", "once where the files are"]);
    work.sh(&format!("cd shop\n{release}")).ok();
    assert_refused(&push("wbe=$R/web:2"), &["wbe", "/web"]);
    assert_refused(&push("cart=$R/web:2"), &["/old/cart", "/shop/cart"]);
    assert_refused(&push("web=$R/web:9"), &["web:9 does not exist"]);

    work.sh("konfidence freeze stage/dev -n shop --as anna --reason audit").ok();
    push("web=$R/web:2").ok();
    assert_refused(&push("web=$R/web:3"), &["audit", "nothing was pushed"]);
}

#[test]
fn d141_the_commit_and_the_run_are_shown_and_are_no_part_of_the_vector() {
    let Some(work) = Work::with(&[]).map(Work::serving) else { return };
    let job = |commit: &str| {
        format!(
            "export GITHUB_SERVER_URL=https://git.example GITHUB_REPOSITORY=a/b GITHUB_RUN_ID=7 GITHUB_SHA={commit}\n"
        )
    };
    work.sh(&(job("aaaaaaa") + &page(2))).ok();
    let again = work.sh(&(job("bbbbbbb") + "cd shop; konfidence push")).ok();
    assert_has(&again, &["the latest vector of project shop already"]);
    work.sh(&(job("ccccccc") + "cd shop; konfidence push --wait --version 2.0.0")).ok();

    let link = "https://git.example/a/b/compare/aaaaaaa...ccccccc";
    assert_has(&work.sh("cd shop; konfidence status").ok(), &["ccccccc"]);
    assert_has(&work.sh("cd shop; konfidence diff to-prod-2").ok(), &[link, "https://git.example/a/b/actions/runs/7"]);
    eventually("the history has it", || work.sh("cd shop; konfidence history stage/dev").ok().contains(link));
    let dialog = format!("curl -sS 'http://{}/p/shop/flows/to-prod?dialog=approve&of=to-prod-2'", work.console);
    eventually("the approval has it", || work.sh(&dialog).ok().contains(link));
}

#[test]
fn d157_a_rolled_back_image_needs_its_approvers_consent() {
    let Some(work) = super::hotfixes::shop() else { return };
    work.sh("konfidence approve to-prod-3 --as anna --wait; konfidence rollback stage/prod --as anna -m slow --wait
        konfidence push --project shop --image web=$R/web:2 --version 1.1.0 --wait")
        .ok();
    let refused = work.sh("konfidence approve to-prod-5 --as anna");
    assert_refused(&refused, &["cart:3, which this stage has rolled back from", "-m 'releases 1.1.0'"]);
    work.sh("konfidence approve to-prod-5 --as anna -m 'releases 1.1.0' --wait").ok();
}
