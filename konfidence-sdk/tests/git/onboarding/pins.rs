//! Apps whose files have gained a digest, a lock file or a vendored chart since their set-up.

use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::{Place, Request};

use super::has;
use super::safety::Pod;
use super::world::{file, ready, story};

#[test]
fn v138_a_crash_and_a_rollback_pass_only_the_digest_of_the_earlier_tag() {
    for is_by_hand in [false, true] {
        for (digest, tag) in [("aa", "v1"), ("bb", "v2")] {
            story(|team| {
                for values in ["tag: v0", "tag: v1\nsha: sha256:aa", "tag: v1"] {
                    team.commit("cart/prod", values);
                }
                team.run_well();
                team.set_up("approval: false", |_| ());
                team.release();
                team.commit("cart/prod", &format!("tag: v2\nsha: sha256:{digest}"));
                team.pass(30);
                if is_by_hand {
                    let prod = Place { landscape: "prod", name: "cart" };
                    ready(team.project.roll_back(prod, None, &Request::by("anna").comment("slow"))).unwrap();
                } else {
                    team.in_prod(vec![Pod::Ends(team.clock.now().as_second(), "Error")], |_, _, _| Vec::new());
                }
                team.pass(420);
                let status = team.status();
                assert_eq!(team.values("cart/prod"), format!("tag: {tag}\nsha: sha256:{digest}"), "{status}");
                assert_eq!(status.starts_with("cart | v2 | v1"), tag == "v1", "{status}");
                has(&status, if tag == "v1" { "pinned by a digest" } else { "would not bring v1 back" });
            });
        }
    }
}

#[test]
fn v5_the_status_names_the_lock_or_the_copy_that_holds_a_release() {
    let chart = |version| format!("dependencies: [{{name: cart, version: {version}}}]");
    for stage in ["dev", "prod"] {
        for (pin, named) in [("Chart.lock", "Chart.lock"), ("charts/cart-1.0.0.tgz", "charts")] {
            story(|team| {
                team.git.commit("main", "cart/dev/Chart.yaml", &chart("1.0.0"));
                team.git.commit("main", "cart/prod/Chart.yaml", &chart("1.0.0"));
                team.sync();
                let file = file("approval: false").replace("values.yaml", "Chart.yaml");
                let plan = team.plan(&file.replace("**.tag", "dependencies[name=cart].version"), |_| ()).unwrap();
                ready(team.project.set_up(&plan, team)).unwrap();
                team.wait();
                team.git.commit("main", &format!("cart/{stage}/{pin}"), "");
                team.git.commit("main", "cart/dev/Chart.yaml", &chart("1.0.1"));
                team.pass(300);
                has(&team.status(), &format!("cart/{stage}/{named} pins this chart dependency"));
            });
        }
    }
}
