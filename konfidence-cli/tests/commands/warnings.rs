//! The same warnings for each operation through the command, the HTTP API and the SDK (D290).
#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

use std::net::TcpListener;
use std::process::Command;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::project::{Place, Project, ProjectError, Request};
use serde_json::{Value, json};

use self::Operation::{
    Continue, Freeze, FreezeLandscape, Lift, Override, Pause, Release, Report, Resume, Suspend, Unfreeze,
    UnfreezeLandscape,
};
use crate::support::{Dev, eventually, run, vector};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples");
const DEV: Place<'_> = Place { landscape: "eu", name: "dev" };
const FLOW: &str = "menu-to-dev";

#[derive(Clone, Copy, Debug)]
enum Operation {
    Freeze,
    FreezeLandscape,
    Unfreeze,
    UnfreezeLandscape,
    Lift,
    Override,
    Report,
    Pause,
    Continue,
    Suspend,
    Resume,
    Release,
}

/// A server of its own, on which anna acts in one of the three ways.
struct Bakery {
    dev: Dev,
    console: String,
    project: Project<KubeStore>,
}

impl Bakery {
    /// Starts a rollout of 1.0.0 in `dev`, which waits for an approval before its first users.
    fn start() -> Self {
        let console = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let routing = format!("{EXAMPLES}/routing");
        let dev =
            Dev::start(&["--simulate-deployer", "--simulate-gateway", "--apply", &routing, "--console", &console]);
        dev.kubectl(&["apply", "-f", &format!("{EXAMPLES}/policies/rollout.yaml")]).ok();
        dev.kubectl(&["wait", "stagepolicy", "canary", "-n", "bakery", "--for=condition=Ready"]).ok();
        dev.publish("1.0.0");
        let mut config = kube::Config::new(dev.url.parse().unwrap());
        config.auth_info.impersonate = Some("anna".into());
        let project = Project::open(KubeStore::direct(config.try_into().unwrap()), "bakery");
        Self { dev, console, project }
    }

    fn curl(&self, path: &str, options: &[&str]) -> Value {
        let url = format!("http://{}/konfidence/v1/projects/bakery/{path}", self.console);
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "-H", "Konfidence-As: anna", &url]).args(options);
        run(&mut curl).ok().parse().unwrap()
    }

    fn rollout(&self) -> Value {
        self.curl("stages/eu/dev/gates", &[])["rollout"].clone()
    }

    /// Brings the project into the state in which `operation` is possible and has something to warn of.
    fn prepare(&self, operation: Operation) {
        match operation {
            Continue => eventually("a step waits", || self.rollout()["awaitsApproval"] == true),
            Pause => eventually("the vector has users", || self.rollout()["traffic"].as_i64() > Some(0)),
            Override => {
                self.dev.publish("1.0.1");
                self.dev.until_promotion_is("menu-to-dev-2", "Waiting");
            }
            Report => {
                let patch = "spec: {gates: [{name: tested, reported: {users: [anna]}}]}";
                self.dev.kubectl(&["patch", "stagepolicy", "canary", "-n", "bakery", "--type=merge", "-p", patch]).ok();
            }
            Release => _ = self.dev.konfidence(&["promote", FLOW, "0.9.0"]).ok(),
            _ => {}
        }
    }

    fn by_command(&self, operation: Operation) -> Vec<String> {
        let words = match operation {
            Freeze => "freeze stage/dev -m incident",
            FreezeLandscape => "freeze landscape/eu -m incident",
            Unfreeze => "unfreeze stage/dev",
            UnfreezeLandscape => "unfreeze landscape/eu",
            Lift => "lift canary",
            Override => "override stage/dev --gate emergency -m incident",
            Report => "report stage/dev tested passed --vector 1.0.1",
            Pause => "pause stage/dev",
            Continue => "continue stage/dev",
            Suspend => "suspend menu-to-dev",
            Resume => "resume menu-to-dev",
            Release => "release menu-to-dev",
        };
        let ended = self.dev.konfidence(&words.split(' ').chain(["--as", "anna"]).collect::<Vec<_>>());
        assert_eq!(ended.code, Some(0), "{words}: {}", ended.stderr);
        ended.stderr.lines().map(|line| line.strip_prefix("warning: ").unwrap().to_owned()).collect()
    }

    fn by_api(&self, operation: Operation) -> Vec<String> {
        let (path, body) = match operation {
            Freeze => ("stages/eu/dev/freeze", json!({"reason": "incident"})),
            FreezeLandscape => ("stages/eu/dev/freeze", json!({"reason": "incident", "wholeLandscape": true})),
            Unfreeze => ("stages/eu/dev/unfreeze", json!({})),
            UnfreezeLandscape => ("stages/eu/dev/unfreeze", json!({"wholeLandscape": true})),
            Lift => ("policies/canary/lift", json!({})),
            Override => ("stages/eu/dev/override", json!({"gates": ["emergency"], "reason": "incident"})),
            Report => ("stages/eu/dev/report", json!({"name": "tested", "vector": vector("1.0.1"), "passed": true})),
            Pause => ("stages/eu/dev/pause", json!({"reason": "incident"})),
            Continue => ("stages/eu/dev/continue", json!({"attempt": self.rollout()["attempt"]})),
            Suspend => ("flows/menu-to-dev/suspend", json!({})),
            Resume => ("flows/menu-to-dev/resume", json!({})),
            Release => ("flows/menu-to-dev/release", json!({})),
        };
        let reply =
            self.curl(path, &["-H", "If-Match: *", "-H", "Content-Type: application/json", "-d", &body.to_string()]);
        assert!(reply["object"].is_object(), "{path}: {reply}");
        reply.get("warnings").map_or_else(Vec::new, |warnings| serde_json::from_value(warnings.clone()).unwrap())
    }

    async fn by_sdk(&self, operation: Operation) -> Result<Vec<String>, ProjectError> {
        let (project, anna) = (&self.project, &Request::by("anna").comment("incident"));
        Ok(match operation {
            Freeze => project.freeze(DEV, anna).await?.warnings,
            FreezeLandscape => project.freeze_landscape("eu", anna).await?.warnings,
            Unfreeze => project.unfreeze(DEV, anna).await?.warnings,
            UnfreezeLandscape => project.unfreeze_landscape("eu", anna).await?.warnings,
            Lift => project.lift("canary", anna).await?.warnings,
            Override => project.override_gates(DEV, None, &["emergency"], anna).await?.warnings,
            Report => project.report(DEV, "tested", "1.0.1", true, anna).await?.warnings,
            Pause => project.pause_rollout(DEV, anna).await?.warnings,
            Continue => project.continue_rollout(DEV, None, anna).await?.warnings,
            Suspend => project.suspend(FLOW, anna).await?.warnings,
            Resume => project.resume(FLOW, anna).await?.warnings,
            Release => project.release(FLOW, anna).await?.warnings,
        })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn d290_each_operation_warns_alike_in_three_ways() {
    if !real_apiserver::tools::has(&["curl", "kubectl"], "the warnings of operations") {
        return;
    }
    let bakeries = [(); 3].map(|()| Bakery::start());
    for (operation, expected) in [
        (Continue, None),
        (Pause, None),
        (Freeze, Some("the rollout in eu/dev goes on")),
        (Override, Some("1.0.1, which waits behind it")),
        (FreezeLandscape, Some("the rollout in eu/dev goes on")),
        (Unfreeze, Some("by policy freeze.eu, eu/dev is still")),
        (UnfreezeLandscape, None),
        (Report, None),
        (Release, None),
        (Suspend, None),
        (Resume, None),
        (Lift, Some("the rollout in eu/dev keeps its steps")),
    ] {
        for bakery in &bakeries {
            bakery.prepare(operation);
        }
        let warnings = Box::pin(bakeries[0].by_sdk(operation)).await.unwrap();
        match (&warnings[..], expected) {
            ([], None) => {}
            ([warning], Some(text)) if warning.contains(text) => {}
            _ => panic!("{operation:?} warns of {warnings:?}, and not of {expected:?}"),
        }
        assert_eq!(bakeries[1].by_command(operation), warnings, "{operation:?} through the command");
        assert_eq!(bakeries[2].by_api(operation), warnings, "{operation:?} through the API");
    }
}
