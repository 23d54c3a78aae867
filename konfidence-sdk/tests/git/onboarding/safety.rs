//! What the default settings do about a bad version, with pods whose statuses follow the kubelet's.

use jiff::Timestamp;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::{Place, ProjectError, Request, SetupHost};
use serde_json::{Value, json};

use super::has;
use super::world::{Team, file, ready, story};

const DIRECT: &str = "approval: false";

/// What a pod does.
#[derive(Clone, Copy)]
pub(super) enum Pod {
    Runs,
    /// Since this Unix time, it has been ending every 40 seconds for this reason.
    Ends(i64, &'static str),
}

fn metadata(folder: &str, name: &str) -> Value {
    json!({"namespace": folder.rsplit('/').next(), "name": name, "generation": 1})
}

fn template(image: &str) -> Value {
    json!({"spec": {"containers": [{"image": image}]}})
}

/// Returns a Deployment that is named after `image`, and its pods at the time `now`.
pub(super) fn deployment(folder: &str, image: &str, pods: &[Pod], now: i64) -> Vec<Value> {
    let (name, tag) = image.split_once(':').unwrap();
    let time = |second| Timestamp::from_second(second).unwrap();
    let count = pods.len();
    let status =
        json!({"observedGeneration": 1, "replicas": count, "updatedReplicas": count, "availableReplicas": count});
    let spec = json!({"replicas": count, "template": template(image)});
    let mut all =
        vec![json!({"kind": "Deployment", "metadata": metadata(folder, name), "spec": spec, "status": status})];
    for (index, pod) in pods.iter().enumerate() {
        let mut container = json!({"name": name, "image": image, "ready": true, "state": {"running": {}}});
        if let Pod::Ends(since, reason) = *pod
            && now >= since
        {
            let last = now - (now - since) % 40;
            container["restartCount"] = ((now - since) / 40 + 1).into();
            container["state"]["running"]["startedAt"] = json!(time(last));
            container["lastState"]["terminated"] =
                json!({"exitCode": 137, "reason": reason, "startedAt": time(last - 40), "finishedAt": time(last)});
        }
        let mut metadata = metadata(folder, &format!("{name}-{index}"));
        metadata["labels"] = json!({"pod-template-hash": tag});
        metadata["ownerReferences"] =
            json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{name}-{tag}"), "uid": ""}]);
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [container]});
        all.push(json!({"kind": "Pod", "metadata": metadata, "spec": template(image)["spec"], "status": status}));
    }
    all
}

fn job(folder: &str, image: &str, end: &str) -> Value {
    let status = json!({"conditions": [{"type": end, "status": "True"}]});
    json!({"kind": "Job", "metadata": metadata(folder, "migrate"), "spec": {"template": template(image)}, "status": status})
}

/// Returns the image of the app in `folder`.
fn image(folder: &str, tag: &str) -> String {
    format!("{}:{tag}", folder.split('/').next().unwrap())
}

impl Team {
    fn now(&self) -> i64 {
        self.clock.now().as_second()
    }

    pub(super) fn pass(&self, seconds: i64) {
        (0..seconds / 30).for_each(|_| ready(self.pause(std::time::Duration::ZERO)));
    }

    /// Gives each app a Deployment with these pods, and `more` resources.
    fn run(
        &self,
        pods: impl Fn(&str, &str) -> Vec<Pod> + 'static,
        more: impl Fn(&str, &str, i64) -> Vec<Value> + 'static,
    ) {
        *self.resources.borrow_mut() = Box::new(move |folder, tag, now| {
            [deployment(folder, &image(folder, tag), &pods(folder, tag), now), more(folder, tag, now)].concat()
        });
        self.sync();
    }

    pub(super) fn run_well(&self) {
        self.run(|_, _| vec![Pod::Runs], |_, _, _| Vec::new());
    }

    /// Releases v2 of cart, and returns as soon as it is active in prod.
    pub(super) fn release(&self) {
        self.commit("cart/dev", "tag: v2");
        assert!((0..12).any(|_| {
            self.pass(30);
            self.status().starts_with("cart | v2 | v2 |")
        }));
    }

    /// Lets the pods of v2 in prod do this from now on.
    pub(super) fn in_prod(&self, pods: Vec<Pod>, more: impl Fn(&str, &str, i64) -> Vec<Value> + 'static) {
        self.run(
            move |folder, tag| {
                if (folder, tag) == ("cart/prod", "v2") { pods.clone() } else { vec![Pod::Runs; pods.len()] }
            },
            more,
        );
    }
}

#[test]
fn v96_a_version_that_crashes_after_a_minute_stays_in_dev() {
    story(|team| {
        team.run_well();
        team.set_up(DIRECT, |_| ());
        let crash = Pod::Ends(team.now() + 90, "Error");
        team.run(move |_, tag| vec![if tag == "v2" { crash } else { Pod::Runs }], |_, _, _| Vec::new());
        team.commit("cart/dev", "tag: v2");
        team.pass(60);
        has(&team.status(), "v1 → v2 waits for the stage before");
        team.pass(600);
        assert_eq!(team.values("cart/prod"), "tag: v1");
    });
}

#[test]
fn v96_an_early_approval_waits_unless_its_comment_names_the_version() {
    for (comment, is_at_once) in [("fine", false), ("v2 is the fix", true), ("cart=v2", true), ("v20", false)] {
        story(move |team| {
            team.run_well();
            team.set_up("", |_| ());
            team.commit("cart/dev", "tag: v2");
            team.pass(30);
            ready(team.project.approve_version(
                Place { landscape: "prod", name: "cart" },
                "v2",
                &Request::by("anna").comment(comment),
            ))
            .unwrap();
            team.pass(30);
            assert_eq!(team.values("cart/prod") == "tag: v2", is_at_once, "{comment}");
            team.pass(120);
            assert_eq!(team.values("cart/prod"), "tag: v2");
        });
    }
}

#[test]
fn v96_a_busy_source_does_not_starve_the_next_stage() {
    story(|team| {
        team.run_well();
        team.set_up(DIRECT, |_| ());
        for number in 2..12 {
            team.commit("cart/dev", &format!("tag: v{number}"));
            team.pass(60);
            assert_eq!(team.values("cart/prod"), format!("tag: v{}", (number - 2).max(1)));
        }
    });
}

#[test]
fn v97_only_a_release_whose_own_pods_keep_crashing_in_its_first_minutes_is_reverted() {
    type More = fn(&str, &str, i64) -> Vec<Value>;
    let nothing: More = |_, _, _| Vec::new();
    let migration: More = |folder, tag, _| vec![job(folder, &image(folder, tag), "Complete")];
    let other_job: More = |folder, _, _| vec![job(folder, "kubectl:v1", "Complete")];
    // Of so many pods so many end for this reason, after so many seconds. Without a text, the release is reverted.
    for (keys, (all, ending), reason, delay, more, text) in [
        ("", (2, 1), "OOMKilled", 0, nothing, ""),
        ("", (1, 1), "OOMKilled", 540, other_job, ""),
        ("", (3, 1), "OOMKilled", 0, nothing, "v2 not ready"),
        ("", (1, 1), "Unknown", 0, nothing, "v2 not ready"),
        ("", (1, 1), "OOMKilled", 660, nothing, "v2 not ready"),
        (", watch: 1h", (1, 1), "OOMKilled", 660, nothing, ""),
        ("", (1, 1), "Error", 0, migration, "does not revert it, because the release has run Job prod/migrate"),
    ] {
        story(move |team| {
            team.in_prod(vec![Pod::Runs; all], more);
            team.set_up(&format!("{DIRECT}{keys}"), |_| ());
            team.release();
            let since = team.now() + delay;
            team.in_prod(
                (0..all).map(|index| if index < ending { Pod::Ends(since, reason) } else { Pod::Runs }).collect(),
                more,
            );
            team.pass(delay + 300);
            let status = team.status();
            assert_eq!(
                team.values("cart/prod"),
                if text.is_empty() { "tag: v1" } else { "tag: v2" },
                "{reason}: {status}"
            );
            has(&status, text);
        });
    }
}

#[test]
fn v97_a_crash_that_may_have_another_cause_is_only_reported() {
    for cause in ["Deployment prod/worker has begun", "the app web has begun", "has changed the configuration since"] {
        story(move |team| {
            team.add("web/dev", "tag: v1");
            team.add("web/prod", "tag: v1");
            let run = |since: i64| {
                let pod = move |is_affected| if is_affected { Pod::Ends(since, "Error") } else { Pod::Runs };
                team.run(
                    move |folder, _| {
                        vec![pod(folder == "cart/prod" || (folder == "web/prod" && cause.contains("web")))]
                    },
                    move |folder, _, now| match folder {
                        "cart/prod" => deployment(folder, "worker:v1", &[pod(cause.contains("worker"))], now),
                        _ => Vec::new(),
                    },
                );
            };
            run(i64::MAX);
            team.set_up(DIRECT, |_| ());
            team.release();
            if cause.contains("configuration") {
                team.commit("cart/prod", "tag: v2\nmemory: 1Mi");
            }
            run(team.now() + 30);
            team.pass(420);
            has(&team.values("cart/prod"), "tag: v2");
            has(&team.status(), cause);
        });
    }
}

#[test]
fn v97_v98_a_revert_passes_a_freeze_and_a_retry_clears_the_failure() {
    story(|team| {
        team.run_well();
        team.set_up(DIRECT, |_| ());
        team.release();
        let freeze = |until: &str| {
            let spec =
                json!({"target": {"landscape": "prod"}, "gates": [{"name": "stop", "freeze": {"until": until}}]});
            let metadata = json!({"namespace": "shop", "name": "stop"});
            ready(team.apply(&json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": metadata, "spec": spec}))).unwrap();
        };
        freeze("2028-01-01T00:00:00Z");
        team.in_prod(vec![Pod::Ends(team.now(), "OOMKilled")], |_, _, _| Vec::new());
        team.pass(300);
        assert_eq!(team.values("cart/prod"), "tag: v1", "{}", team.status());
        freeze("2027-01-01T00:00:00Z");
        team.run_well();
        team.pass(300);
        assert_eq!(team.values("cart/prod"), "tag: v1");
        let promote =
            || ready(team.project.promote("cart-to-prod", "git//versions:cart=v2", &Request::by("anna").dry_run(true)));
        has(&promote().unwrap_err().to_string(), "cart v2 has failed in prod");
        ready(team.project.retry_stage(Place { landscape: "prod", name: "cart" }, &Request::by("anna"))).unwrap();
        team.pass(90);
        assert_eq!(team.values("cart/prod"), "tag: v2", "{}", team.status());
        let has_failure =
            || team.all::<konfidence_sdk::types::Stage>().iter().any(|it| it.to_string().contains("failures"));
        assert!(has_failure(), "one moment of health is not enough");
        team.pass(180);
        assert!(!has_failure());
    });
}

#[test]
fn v97_a_release_is_reverted_while_the_next_one_waits_for_its_approval() {
    story(|team| {
        team.run_well();
        team.set_up(DIRECT, |_| ());
        team.release();
        // A lower version is promoted only after an approval.
        team.commit("cart/dev", "tag: v0");
        team.pass(180);
        team.in_prod(vec![Pod::Ends(team.now(), "OOMKilled")], |_, _, _| Vec::new());
        team.pass(300);
        assert_eq!(team.values("cart/prod"), "tag: v1", "{}", team.status());
    });
}

#[test]
fn v101_v103_a_new_major_version_of_a_database_needs_a_person_with_its_code() {
    story(|team| {
        team.add("postgres/dev", "tag: 16.4.0");
        team.add("postgres/prod", "tag: 16.4.0");
        team.run_well();
        team.set_up(DIRECT, |_| ());
        team.commit("postgres/dev", "tag: 17.2.0");
        team.pass(300);
        assert_eq!(team.values("postgres/prod"), "tag: 16.4.0");
        has(&team.status(), "17.2.0 waits for approval");
        let review = ready(team.project.candidates(Place { landscape: "prod", name: "postgres" })).unwrap().remove(0);
        let by_name = ready(team.project.approve(&review.promotion, &Request::by("anna"))).unwrap_err();
        let by_hand =
            ready(team.project.promote("postgres-to-prod", &review.vector, &Request::by("anna"))).unwrap_err();
        for refusal in [by_name, by_hand] {
            assert!(
                matches!(&refusal, ProjectError::ConsentRequired { names, .. } if *names == [&*review.version]),
                "{refusal}"
            );
        }
        ready(team.project.approve_version(
            Place { landscape: "prod", name: "postgres" },
            &review.version,
            &Request::by("anna"),
        ))
        .unwrap();
        team.pass(60);
        assert_eq!(team.values("postgres/prod"), "tag: 17.2.0");
    });
}

#[test]
fn v103_the_name_of_a_promotion_is_no_consent_to_lose_a_hotfix() {
    story(|team| {
        team.set_up("", |_| ());
        team.change("cart/prod", "tag: v1.1");
        team.change("cart/dev", "tag: v2");
        let review = ready(team.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
        has(
            &ready(team.project.approve(&review.promotion, &Request::by("anna"))).unwrap_err().to_string(),
            "hotfix cart v1.1",
        );
        ready(team.project.approve(&review.promotion, &Request::by("anna").consenting_to([review.version]))).unwrap();
        team.pass(60);
        assert_eq!(team.values("cart/prod"), "tag: v2");
    });
}

#[test]
fn v101_a_dropped_claim_holds_its_version_and_the_later_ones_until_prod_has_passed_it() {
    story(|team| {
        let claim = |folder: &str| json!({"kind": "PersistentVolumeClaim", "metadata": metadata(folder, "data")});
        team.run(|_, _| vec![Pod::Runs], move |folder, tag, _| Vec::from_iter((tag == "v1").then(|| claim(folder))));
        team.set_up(DIRECT, |_| ());
        for tag in ["v2", "v3"] {
            team.commit("cart/dev", &format!("tag: {tag}"));
            team.pass(300);
            assert_eq!(team.values("cart/prod"), "tag: v1");
        }
        let review = ready(team.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
        has(&review.warnings.join("\n"), "with cart v2, dev has dropped PersistentVolumeClaim dev/data");
        ready(team.project.approve_version(
            Place { landscape: "prod", name: "cart" },
            &review.version,
            &Request::by("anna"),
        ))
        .unwrap();
        team.pass(60);
        team.commit("cart/dev", "tag: v4");
        team.pass(300);
        assert_eq!(team.values("cart/prod"), "tag: v4");
    });
}

#[test]
fn v101_a_failed_chart_is_reverted_if_it_has_touched_no_data() {
    for (added, is_reverted) in [("ConfigMap", true), ("PersistentVolumeClaim", false), ("Secret", false)] {
        story(move |team| {
            let since = team.now();
            team.run(
                move |folder, tag| {
                    vec![if (folder, tag) == ("cart/prod", "v2") { Pod::Ends(since, "Error") } else { Pod::Runs }]
                },
                move |folder, tag, _| {
                    Vec::from_iter((tag == "v2").then(|| json!({"kind": added, "metadata": metadata(folder, "new")})))
                },
            );
            team.is_chart.set(true);
            let file = file(DIRECT).replace("path: '**.tag'", "path: '**.tag', value: '{version}'");
            ready(team.project.set_up(&team.plan(&file, |_| ()).unwrap(), team)).unwrap();
            team.pass(60);
            team.commit("cart/dev", "tag: v2");
            team.pass(540);
            let status = team.status();
            assert_eq!(team.values("cart/prod") == "tag: v1", is_reverted, "{added}: {status}");
            has(&status, "failed");
        });
    }
}

#[test]
fn v102_without_a_pod_or_a_completed_job_a_version_stays() {
    for (end, goes_on) in [(None, false), (Some("Complete"), true)] {
        story(move |team| {
            let pods = |folder: &str, _: &str| Vec::from_iter((folder != "cart/dev").then_some(Pod::Runs));
            team.run(pods, move |folder, tag, _| Vec::from_iter(end.map(|end| job(folder, &image(folder, tag), end))));
            team.set_up(DIRECT, |_| ());
            team.commit("cart/dev", "tag: v2");
            team.pass(300);
            assert_eq!(team.values("cart/prod") == "tag: v2", goes_on, "{}", team.status());
        });
    }
}

#[test]
fn v102_a_lost_permission_holds_a_version_unless_the_project_has_no_pods() {
    for hides_pods in [false, true] {
        story(move |team| {
            team.run_well();
            team.set_up(DIRECT, if hides_pods { |request| request.hides_pods = true } else { |_| () });
            team.shop.cluster().forbid("Pod");
            team.commit("cart/dev", "tag: v2");
            team.pass(300);
            assert_eq!(team.values("cart/prod") == "tag: v2", hides_pods, "{}", team.status());
        });
    }
}

#[test]
fn v102_a_cron_job_need_not_have_run_but_must_not_have_failed() {
    for (end, goes_on) in [(None, true), (Some("Complete"), true), (Some("Failed"), false)] {
        story(move |team| {
            *team.resources.borrow_mut() = Box::new(move |folder, tag, _| {
                let spec = json!({"jobTemplate": {"spec": {"template": template(&image(folder, tag))}}});
                let run = end.filter(|_| tag == "v2").map(|end| {
                    let mut job = job(folder, &image(folder, tag), end);
                    job["metadata"]["ownerReferences"] =
                        json!([{"apiVersion": "batch/v1", "kind": "CronJob", "name": "nightly", "uid": ""}]);
                    job
                });
                [json!({"kind": "CronJob", "metadata": metadata(folder, "nightly"), "spec": spec})]
                    .into_iter()
                    .chain(run)
                    .collect()
            });
            team.sync();
            team.set_up(DIRECT, |_| ());
            team.commit("cart/dev", "tag: v2");
            team.pass(300);
            assert_eq!(team.values("cart/prod") == "tag: v2", goes_on, "{}", team.status());
        });
    }
}

#[test]
fn v62_every_looser_default_needs_its_own_confirmation() {
    story(|team| {
        team.set_up("", |_| ());
        for (keys, count) in [
            (DIRECT, 1),
            ("soak: 0s", 1),
            ("soak: 119s", 1),
            ("soak: 2m", 0),
            ("watch: 9m", 1),
            ("watch: 11m", 0),
            ("holdsOthers: false", 1),
        ] {
            assert_eq!(team.plan(&file(keys), |_| ()).unwrap().loosened_gates().len(), count, "{keys}");
        }
    });
}

#[test]
fn v104_credentials_go_only_over_https() {
    let parse = |url: &str| {
        let text = file("").replace(&format!("'{}'", crate::host::URL), url);
        konfidence_sdk_git::project::internal::Apps::parse(&text).unwrap().map(drop)
    };
    for url in ["http://git.example/a", "http://localhost.example/a", "http://127.0.0.1.example/a", "http://git.svc/a"]
    {
        has(&parse(&format!("'{url}'")).unwrap_err(), "plainHttp: true");
        assert_eq!(parse(&format!("'{url}', plainHttp: true")), Ok(()));
    }
    for url in ["'http://localhost:3000/a'", "'http://127.0.0.2/a'", "'http://[::1]:3000/a'"] {
        assert_eq!(parse(url), Ok(()));
    }
}
