//! The part of the session with a policy: a vector passes a vote and an override, and stays at the second step of its
//! rollout. The Stage has a history, and a Notifier keeps notices that it may not send.

use super::Session;
use crate::{TaskResult, files};

/// Commands that print objects. The fields inside of these are promised by their kinds.
pub(super) const OBJECTS: [&str; 2] = ["get policies -n cafe", "get records -n cafe"];

/// Commands whose output is promised in all its depth.
pub(super) const REPORTS: [&str; 2] = ["status -n cafe", "history stage/dev -n cafe"];

pub(super) const EXPLAINED: [&str; 1] = ["stage/dev -n cafe-eu"];

/// The last step has to wait for as long as any later release is tested with it.
const POLICY: &str = "
apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: cafe, name: canary}
spec:
  target: {landscape: eu, stages: [dev]}
  gates: [{name: vote, approvals: {required: 1}}, {name: stop, freeze: {reason: stocktaking}}]
  rollout:
    keepPrevious: 1h
    steps: [{traffic: 0, approval: true, timeout: 24h}, {traffic: 10, approval: true, timeout: 800000h}]
---
apiVersion: konfidence.cloud/v1alpha1
kind: Notifier
metadata: {namespace: cafe, name: chat}
spec: {type: Slack, secretRef: {name: chat}}
";

impl Session {
    /// Applies the example of routing as the project `cafe`, and leaves its second vector with a tenth of the traffic.
    pub(super) fn roll_out(&self) -> TaskResult {
        let (file, mut example) = (self.cluster.file("cafe.yaml"), String::new());
        for name in self.cluster.run("ls examples/routing")?.lines().filter(|name| name.contains(".yaml")) {
            example =
                format!("{example}\n---\n{}", files::read(&self.cluster.root.join("examples/routing").join(name))?);
        }
        // It fails until the Landscape has its namespace.
        let apply = |text: &str| {
            files::write(&file, text)?;
            self.cluster.until(&format!("kubectl apply -f {}", file.display()), |_| true)
        };
        apply(&example.replace("bakery", "cafe"))?;
        self.cluster.until("konfidence -n cafe publish menu 1.0.0", |_| true)?;
        self.cluster.until("konfidence -n cafe history stage/dev", |shown| shown.contains("Served"))?;
        self.cluster.run("kubectl -n cafe create secret generic chat --from-literal=url=https://chat.example/")?;
        apply(POLICY)?;
        self.cluster.run("kubectl -n cafe wait stagepolicy canary --for=condition=Ready --timeout=10m")?;
        for command in [
            "promote menu-to-dev 1.1.0 --reason=winter --as=anna",
            "approve menu-to-dev-2 --as=ben",
            "override menu-to-dev-2 --gate=stop --reason=counted --as=olga",
            "continue stage/dev --step=1 --as=cleo",
        ] {
            self.cluster.until(&format!("konfidence -n cafe {command}"), |_| true)?;
        }
        self.cluster.until("konfidence -n cafe status", |shown| shown.contains("it has 10% of the traffic"))
    }
}
