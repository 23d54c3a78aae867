//! Single stories whose messages and times the generated histories do not look at.

use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::git::Git;
use konfidence_sdk::types::Stage;
use konfidence_sdk_git::project::internal::{OutageCause, Signals};
use serde_json::json;

use super::appliers::Tool::{self, ArgoCd, Kustomization, Values, ValuesFrom};
use super::{Shop, vector_of, with};
use crate::host::remote;

const ACTIVE: &str = r#""reason":"Active""#;
const RETURNED: &str = "has returned";

fn shop(tool: Tool) -> Shop {
    Shop::new(tool, true, &json!({}))
}

#[test]
fn the_simulated_appliers_report_what_the_real_ones_do() {
    let recordings = include_str!("recordings.txt");
    for (tool, name) in [(ArgoCd, "argocd"), (Values, "values"), (ValuesFrom, "valuesFrom")] {
        for (scenario, change, end) in [
            ("good", vec![("web", "v2")], ACTIVE),
            ("crash", vec![("web", "crash")], RETURNED),
            ("hook", vec![("migrate", "crash"), ("cart", "v2")], RETURNED),
        ] {
            let mut shop = shop(tool);
            shop.applier.interval = 10;
            shop.release(&change);
            shop.says_within(600, end);
            let line = recordings.lines().find_map(|line| line.strip_prefix(&format!("{name}-{scenario} "))).unwrap();
            // The real programs pass through further states, for less than the ten seconds of a step.
            let mut real = line.split(' ');
            // The first shape is what the release before has left.
            let shapes = &shop.applier.shapes[1..];
            assert!(shapes.iter().all(|shape| real.any(|it| it == shape)), "{name}-{scenario}: {shapes:?}");
        }
    }
}

#[test]
fn v20_a_failing_pod_is_named_at_once_and_then_reverted() {
    for tool in [ArgoCd, Values, ValuesFrom, Kustomization] {
        for (tag, reason) in [("crash", "CrashLoopBackOff"), ("pull", "ImagePullBackOff")] {
            let mut shop = shop(tool);
            shop.release(&[("web", tag)]);
            shop.says_within(120, reason);
            shop.world.host.git.commit("main", "chart/config.yaml", "broken");
            shop.says_within(100, "someone else's commit: 0000000 by someone (change chart/config.yaml)");
            shop.says_within(100, "aborted");
            assert_eq!(shop.in_git(), shop.first);
        }
    }
}

#[test]
fn v20_a_crash_that_the_old_pods_share_aborts_nothing() {
    for is_before in [true, false] {
        let mut shop = shop(ArgoCd);
        shop.workloads.lack_database = is_before;
        shop.wait(30);
        shop.release(&[("web", "v2")]);
        shop.tick();
        shop.workloads.lack_database = true;
        shop.wait(700);
        shop.says_within(0, "the previous version fails too");
        shop.workloads.lack_database = false;
        shop.says_within(30, ACTIVE);
    }
}

#[test]
fn v20_only_its_own_lasting_failure_is_blamed_on_a_vector() {
    let mut shop = shop(Values);
    shop.release(&[("cart", "late")]);
    shop.says_within(120, ACTIVE);
    shop.says_within(60, "OtherCause");
    shop.says_within(120, "ReleaseFailed");
    shop.release(&[("cart", "v2")]);
    shop.says_within(120, ACTIVE);
    shop.workloads.lack_database = true;
    shop.wait(200);
    shop.says_within(0, "OtherCause");
}

#[test]
fn v19_without_pods_the_first_rollback_of_flux_aborts() {
    let mut shop = Shop::new(Values, false, &json!({}));
    shop.says_within(0, "no permission to read the pods in unseen");
    shop.release(&[("web", "crash")]);
    shop.says_within(400, "aborted: HelmRelease shop/dev has failed, and Flux has rolled it back");
}

#[test]
fn v15_a_hook_counts_only_once_it_has_run() {
    let mut shop = shop(ArgoCd);
    shop.release(&[("migrate", "v2")]);
    shop.wait(700);
    shop.says_within(0, "run `argocd app sync dev`");
    shop.applier.is_asked_to_sync = true;
    shop.says_within(30, ACTIVE);
}

#[test]
fn v15_a_workload_that_has_lost_its_version_is_named() {
    let mut shop = shop(Values);
    shop.release(&[("web", "v2")]);
    shop.says_within(120, ACTIVE);
    shop.workloads.apply(&shop.first, shop.now());
    shop.says_within(30, "Deployment seen/web runs web v1, but git has v2");
    assert!(!shop.is_ready());
}

#[test]
fn v81_v86_no_version_is_called_wrong_while_git_is_down() {
    let mut shop = shop(Values);
    shop.release(&[("web", "v2")]);
    shop.says_within(120, ACTIVE);
    shop.world.host.state().is_down = true;
    shop.workloads.apply(&shop.first, shop.now());
    shop.says_within(60, "GitNotRead");
    shop.wait(120);
    assert!(!shop.is_ready() && !shop.world.conditions().contains("but git has"));
    let outage = |shop: &Shop| Signals::of(&serde_json::from_value(shop.world.get::<Stage>()).unwrap()).outage;
    assert_eq!(outage(&shop), Some(("git.example/deploy".into(), OutageCause::HostUnavailable)));
    shop.world.host.state().is_down = false;
    shop.says_within(60, "runs web v1, but git has v2");
    assert_eq!(outage(&shop), None);
}

#[test]
fn v83_a_token_is_reported_two_weeks_before_its_end() {
    let mut shop = shop(Values);
    for (days, is_reported) in [(15, false), (14, true), (90, false)] {
        shop.world.host.state().token_expiry = jiff::Timestamp::from_second(shop.now() + days * 86_400).ok();
        shop.wait(60);
        let signals = Signals::of(&serde_json::from_value(shop.world.get::<Stage>()).unwrap());
        assert_eq!(signals.expiring_token.is_some(), is_reported, "{days}");
    }
}

#[test]
fn v21_a_merged_vector_is_judged_beside_a_newer_pull_request() {
    for (tag, newer, closes, in_git) in
        [("v2", "v2", true, "v2"), ("crash", "crash", false, "v1"), ("crash", "v3", false, "v1")]
    {
        let mut shop = Shop::new(ArgoCd, true, &json!({"pullRequest": true}));
        shop.release(&[("web", tag)]);
        shop.says_within(20, "is waiting to be merged");
        shop.world.host.merge();
        shop.wait(20);
        shop.release(&[("web", newer), ("cart", "v2")]);
        shop.says_within(20, "pulls/2 is waiting to be merged");
        if closes {
            shop.world.host.decline();
        }
        shop.wait(150);
        shop.world.host.merge();
        shop.wait(60);
        assert_eq!(shop.in_git()["web"], in_git);
        let text = [
            ("v2", "serving vector git//versions:cart=v1,migrate=v1,report=v1,web=v2"),
            ("crash", "the same new versions as the failed vector"),
            ("v3", "pulls/4 is waiting"),
        ];
        shop.says_within(0, text.into_iter().find(|(tag, _)| *tag == newer).unwrap().1);
    }
}

#[test]
fn v22_an_adopted_hotfix_is_undone_only_by_a_person() {
    // A person may adopt the commit before the next poll has found it.
    for (hotfix, is_noticed) in [("fix", true), ("crash", true), ("fix", false), ("crash", false)] {
        let mut shop = shop(ArgoCd);
        let fixed = with(&shop.first, &[("web", hotfix)]);
        let head = block_on(shop.world.host.git.head(&remote(), Duration::ZERO)).unwrap();
        shop.world.host.state().shared_head = (!is_noticed).then_some(head);
        shop.commit(&fixed);
        if is_noticed {
            shop.says_within(40, "someone other than Konfidence");
        }
        shop.promote(&fixed);
        shop.wait(200);
        if hotfix == "fix" {
            assert_eq!(shop.world.get::<Stage>()["status"]["active"]["vector"], vector_of(&fixed));
            shop.release(&[("cart", "v2")]);
        }
        shop.says_within(20, "web v1 would undo the hotfix");
        assert_eq!(shop.in_git(), fixed);
        shop.annotate("drift-correction", Some("now"));
        shop.wait(20);
        assert_eq!(shop.in_git()["web"], "v1");
    }
}

#[test]
fn v17_the_first_release_of_an_added_component_is_reverted() {
    let mut shop = shop(ArgoCd);
    let mut earlier = shop.first.clone();
    earlier.remove("cart");
    shop.promote(&earlier);
    shop.says_within(30, ACTIVE);
    shop.release(&[("cart", "crash")]);
    shop.says_within(300, RETURNED);
    assert_eq!(shop.in_git(), shop.first);
}
