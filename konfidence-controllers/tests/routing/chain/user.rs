//! The user of the chain, with `oras` for the registry and `curl` for the Konfidence API and the stages. A command that
//! fails in an outage is repeated.

use std::{env, fs};

use clap::Parser;
use real_apiserver::registry;
use real_apiserver::traefik::EDGE;
use serde_json::{Value, json};

use super::SOAK;
use super::history::History;
use crate::routing::clients::Clients;
use crate::routing::world::{SYSTEM, World, until};

pub(super) const APPROVER: &str = "system:serviceaccount:bakery:head-baker";
const PROJECT: &str = "http://127.0.0.1:8443/konfidence/v1/projects/bakery";
const CURL: &str = "curl --disable --noproxy '*' --silent --show-error --fail-with-body";

/// When the promotion to test is approved. The other gate is then the one that holds it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Approval {
    AtOnce,
    AfterTheSoak,
    Never,
}

pub(super) struct User<'a> {
    /// The vector of each version that was pushed.
    pub(super) vectors: Vec<String>,
    /// The names of the promotions that were rollbacks.
    pub(super) rollbacks: Vec<String>,
    /// The clients of each stage. A step ends only when all have seen its version.
    pub(super) clients: Vec<(&'static str, Clients)>,
    /// The versions that were approved for test, in their order.
    approved: Vec<usize>,
    /// A `curl` with the approver's token.
    api: String,
    oras: registry::Clients,
    world: &'a World,
    history: &'a History,
}

impl<'a> User<'a> {
    /// Starts the Konfidence API with the arguments and the account of its Deployment, and sets up the project.
    pub(super) async fn start(world: &'a World, history: &'a History) -> Self {
        let (shell, name) = (world.shell(), "konfidence-api".to_owned());
        fs::copy(world.cluster.account(SYSTEM, &name), env::var("KUBECONFIG").unwrap()).unwrap();
        let arguments = world.cluster.container(SYSTEM, &name).arguments;
        tokio::spawn(konfidence_api::Arguments::parse_from([name].into_iter().chain(arguments)).run());

        let (oras, prefix) = (world.registry.clients(), world.registry.prefix());
        oras.push_chart("bakery", "chart", "1.0.0");
        let components = ["web:latest", "chart:^1"].map(|name| json!({"name": format!("{prefix}/bakery/{name}")}));
        let template = json!({
            "metadata": {"annotations": {"konfidence.cloud/mode": "assemble"}},
            "spec": {
                "uploadTarget": format!("{prefix}/bakery/menu"),
                "components": components,
                "credentials": {"ocm": {"refs": [{"name": "login"}]}},
                // A registry that is killed loses the notifications that it has not sent.
                "reconcileInterval": "10s",
                "settle": "0s",
            },
        });
        let token = shell.run(&format!(
            r#"{{
                kubectl -n bakery create secret generic login --from-file .dockerconfigjson=$T/login
                kubectl -n bakery annotate vpc dev-to-test konfidence.cloud/require-source-active={soak}s
                kubectl -n bakery-lab patch deploymenttarget services --type merge -p '{{"spec": {{"template": "flux-components"}}}}'
                kubectl -n bakery patch vectortemplate menu --type merge -p '{template}'
                kubectl -n bakery create serviceaccount head-baker
                for namespace in bakery bakery-lab; do
                    kubectl -n $namespace create rolebinding approver --clusterrole konfidence-approver --user {APPROVER}
                done
            }} >&2
            kubectl -n bakery create token head-baker --audience konfidence"#,
            soak = SOAK.as_secs(),
        ));
        // The roles are aggregated by a controller, and the API remembers a refusal for a minute.
        shell.until(&format!("kubectl auth can-i --as {APPROVER} -n bakery-lab list stages"), "yes").await;
        let api = format!("{CURL} -H 'Authorization: Bearer {}' -H 'Content-Type: application/json'", token.trim());
        let (vectors, rollbacks, clients, approved) = Default::default();
        Self { vectors, rollbacks, clients, approved, api, oras, world, history }
    }

    /// Returns the versions that a stage has to serve, in their order.
    pub(super) fn versions_for(&self, stage: &str) -> Vec<usize> {
        if stage == "dev" { (0..self.vectors.len()).collect() } else { self.approved.clone() }
    }

    /// Takes the next version from its push to the last stage that it may reach.
    pub(super) async fn release(&mut self, approval: Approval) {
        let (version, promotion) = (self.vectors.len(), self.push().await);
        eprintln!("version {version} is pushed; its approval: {approval:?}");
        if approval != Approval::AtOnce {
            let opened = "/metadata/annotations/konfidence.cloud~1source-active";
            let is_it = |it: &Value| it["metadata"]["name"] == *promotion;
            until("the soak ends", async || !self.history.values("VectorPromotion", opened, is_it).is_empty()).await;
        }
        if approval != Approval::Never {
            self.approve(&promotion).await;
            self.until_served("test", version).await;
        }
        self.until_served("dev", version).await;
    }

    /// Returns test to the version that it served before.
    pub(super) async fn roll_back(&mut self) {
        let version = self.approved[self.approved.len() - 2];
        eprintln!("test is rolled back to version {version}");
        let earlier = self.promotions_of(version).len();
        self.act("flows/dev-to-test", "promote", &json!({"vector": self.vectors[version]})).await;
        until("the rollback is recorded", async || self.promotions_of(version).len() > earlier).await;
        let promotion = self.promotions_of(version).remove(earlier);
        self.approve(&promotion).await;
        self.rollbacks.push(promotion);
        self.until_served("test", version).await;
    }

    /// Pushes an image whose content is the next version. Returns the promotion of its vector to test.
    pub(super) async fn push(&mut self) -> String {
        let version = self.vectors.len();
        self.oras.write("version", version.to_string());
        let push = "oras push --plain-http HOST/bakery/web:latest version";
        until("the image is pushed", async || self.oras.try_run(push).inspect_err(|it| eprintln!("{it}")).is_ok())
            .await;
        until("its vector is assembled", async || self.history.published().len() > version).await;
        self.vectors.push(self.history.published().remove(version));
        until("it waits for test", async || !self.promotions_of(version).is_empty()).await;
        self.promotions_of(version).remove(0)
    }

    pub(super) async fn approve(&mut self, promotion: &str) {
        let version = (0..self.vectors.len()).find(|it| self.promotions_of(*it).iter().any(|name| name == promotion));
        self.approved.push(version.unwrap());
        self.act(&format!("promotions/{promotion}"), "approve", &json!({})).await;
    }

    pub(super) async fn until_explained(&self, promotion: &str, reason: &str) {
        self.world.shell().until(&format!("{} {PROJECT}/promotions/{promotion}", self.api), reason).await;
    }

    /// Waits until a stage answers with the content of the image of `version`.
    pub(super) async fn until_served(&self, stage: &str, version: usize) {
        for (_, clients) in self.clients.iter().filter(|(name, _)| *name == stage) {
            clients.until_all_see(version).await;
        }
        let curl = format!("printf 'version '; {CURL} -H 'Host: {stage}.bakery.example' http://{EDGE}/shop");
        self.world.shell().until(&curl, &format!("version {version} {stage}-")).await;
    }

    fn promotions_of(&self, version: usize) -> Vec<String> {
        let is_meant = |it: &Value| {
            it["spec"]["vectorPromotionConfigName"] == "dev-to-test" && it["spec"]["vector"] == *self.vectors[version]
        };
        self.history.values("VectorPromotion", "/metadata/name", is_meant)
    }

    /// Reads an object, and sends an action with its `etag`.
    async fn act(&self, object: &str, verb: &str, body: &Value) {
        let (shell, api) = (self.world.shell(), &self.api);
        let attempt = || {
            let view: Value = shell.attempt(&format!("{api} {PROJECT}/{object}"))?.parse().unwrap();
            let etag = view["etag"].as_str().unwrap();
            shell.attempt(&format!("{api} -H 'If-Match: {etag}' -d '{body}' {PROJECT}/{object}/{verb}"))
        };
        until("the API accepts", async || attempt().inspect_err(|it| eprintln!("{verb} {object}: {it}")).is_ok()).await;
    }
}
