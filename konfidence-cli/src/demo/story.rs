//! The chapters of the demo. Each waits for what its text says, so the demo fails if the controllers do something else.

use std::time::Duration;

use konfidence_sdk::store::Key;
use konfidence_types::pipeline::Serving;
use konfidence_types::upgrade::{RunState, UpgradeRun};
use serde_json::json;

use super::bakery::ovens::{self, Site};
use super::bakery::storefront::{self, order};
use super::bakery::{Bakery, flows};
use super::narrator::{Narrator, heading, program, report, tell};
use super::traffic;
use crate::embedded::Embedded;
use crate::failure::Failure;

pub(super) const INTRODUCTION: &str = "\
A bakery releases its software with Konfidence. This takes less than a minute, and changes nothing on your machine.
To be that quick, it skips the two minutes for which a version has to run before it goes on.
Real:      the controllers, and every command with its output. The API server and the registry run in this process.
Simulated: the deployer (small web servers instead of pods), the Gateway, Prometheus, Argo CD and Kratix.";

/// Copies of `examples/impact`.
const SHOP: [(&str, &str); 2] =
    [("running.yaml", include_str!("impact/running.yaml")), ("next.yaml", include_str!("impact/next.yaml"))];

/// Seconds for which staging has to be healthy before prod follows.
const SOAK: u32 = 5;
const SITES: [Site; 2] = [("kitchen", 4, "1s succeeds"), ("shops", 16, "1s succeeds")];

/// Plays all chapters on an empty server that has a registry and all simulators.
pub(super) async fn play(embedded: &Embedded, pace: Duration) -> Result<(), Failure> {
    let mut narrator = Narrator::new(embedded.url(), pace);
    let bakery = Bakery::found(embedded).await?;
    let (first, (), ()) = tokio::try_join!(first_menu(&bakery), install_ovens(&bakery), show_impact(&mut narrator))?;
    let mut story = Story { bakery, narrator };
    let second = story.assemble(&first).await?;
    story.promote(&second).await?;
    story.route(&first, &second).await?;
    story.catch(&second).await?;
    story.soak().await?;
    story.upgrade().await?;
    Box::pin(super::git::play(&mut story.narrator)).await?;
    what_next()
}

async fn show_impact(narrator: &mut Narrator) -> Result<(), Failure> {
    let text = "The team of the web shop renames a port and takes a newer PostgreSQL. Kubernetes would accept both.";
    narrator.chapter("An edit of an application is stopped before it does harm", text).await?;
    narrator.run_on(&SHOP, "impact --from running.yaml next.yaml", 3).await
}

/// Brings a first vector to every stage, so that the story has something to replace.
async fn first_menu(bakery: &Bakery<'_>) -> Result<String, Failure> {
    bakery.apply(flows::places(&flows::FLOWS[..3])).await?;
    let vector = bakery.assemble("menu", &[("recipes", "2.0.4"), ("prices", "1.8.2")]).await?;
    bakery.approve("test-to-eu-1", "ben", "").await?;
    Ok(vector)
}

async fn install_ovens(bakery: &Bakery<'_>) -> Result<(), Failure> {
    let groups = json!([
        {"name": "kitchen", "selectors": ovens::at("kitchen")},
        {"name": "shops", "selectors": ovens::at("shops"), "maxConcurrent": 8, "approval": "Before"},
    ]);
    bakery.install_ovens(&SITES, &groups).await
}

struct Story<'a> {
    bakery: Bakery<'a>,
    narrator: Narrator,
}

impl Story<'_> {
    async fn assemble(&mut self, first: &str) -> Result<String, Failure> {
        let text = "The application \"menu\" has two images. A build pushes a new one, and Konfidence pins both in a vector:\n\
                    one immutable version of the whole application.";
        self.narrator.chapter("An image is pushed, and a vector is assembled", text).await?;
        report(format!("pushed {}", self.bakery.push_image("recipes", "2.0.5").await?))?;
        self.narrator.run("vector refresh menu -n bakery").await?;
        let second = self.bakery.vector_after("menu", Some(first)).await?;
        self.narrator.run("vector diff promotion/test-to-eu-1 template/menu -n bakery").await?;
        Ok(second)
    }

    async fn promote(&mut self, second: &str) -> Result<(), Failure> {
        let text = "The stages dev and test follow by themselves. Prod keeps the old vector until a person approves.";
        self.narrator.chapter("The vector is promoted", text).await?;
        for stage in ["dev", "test"] {
            self.bakery.until_serving("lab", stage, second).await?;
        }
        self.bakery.candidate("test-to-eu-2").await?;
        self.narrator.run("status -n bakery").await
    }

    async fn route(&mut self, first: &str, second: &str) -> Result<(), Failure> {
        let text = "The new vector starts beside the old one, and the stage's HTTPRoute switches once it is ready.\n\
                    The demo sends a request along that route, as a Gateway would.";
        self.narrator.chapter("Anna approves: the vector is deployed and gets the traffic", text).await?;
        self.request(first).await?;
        self.narrator.run("approve test-to-eu-2 -n bakery --as anna").await?;
        self.bakery.until_serving("eu", "prod", second).await?;
        self.request(second).await
    }

    async fn catch(&mut self, good: &str) -> Result<(), Failure> {
        let text =
            "Prod now has a policy: two approvers, and then steps of traffic while Prometheus watches the errors.";
        self.narrator.chapter("A bad vector is caught at 10 percent, and withdrawn", text).await?;
        self.bakery.require_canary("prod").await?;
        self.bakery.assemble("menu", &[("recipes", "2.1.0"), ("prices", "1.8.2")]).await?;
        self.bakery.candidate("test-to-eu-3").await?;
        for user in ["anna", "ben"] {
            self.narrator.run(&format!("approve test-to-eu-3 -n bakery --as {user}")).await?;
        }
        report(self.bakery.until_aborted("prod").await?)?;
        self.request(good).await
    }

    async fn request(&self, expected: &str) -> Result<(), Failure> {
        let vector = traffic::answering_vector(&self.bakery.client, "bakery-eu", "prod").await?;
        if vector != expected {
            return Err(Failure::Other(format!("prod answered with {vector} instead of {expected}; this is a bug")));
        }
        let version = vector.rsplit(':').next().unwrap_or_default();
        report(format!("GET /app in prod is answered by {version}: {}", self.bakery.components(&vector).await?))
    }

    async fn soak(&mut self) -> Result<(), Failure> {
        let text =
            "Argo CD deploys the manifests of the storefront. Prod follows once staging has stayed healthy: the soak.";
        self.narrator.chapter("A pipeline soaks and promotes", text).await?;
        let bakery = &self.bakery;
        let after = json!([{"order": "storefront-staging", "soakSeconds": SOAK}]);
        let orders = [
            order("staging", "staging", &json!({"mode": "Automatic"})),
            order("prod", "prod", &json!({"mode": "Automatic", "after": after})),
        ];
        let (reference, product) = bakery.release("3.4.0").await?;
        report(format!("pushed {reference}"))?;
        bakery.apply(storefront::platform(&["staging", "prod"]).chain([product]).chain(orders)).await?;

        let recorded = |it: &Serving| it.deployed().filter(|entry| entry.deployment_record.is_some()).cloned();
        let healthy = bakery.until(storefront::key("staging"), |it| recorded(it)?.healthy_time).await?;
        self.narrator.run("pipeline graph storefront -n bakery").await?;
        let started = bakery.until(storefront::key("prod"), recorded).await?.started_time;
        let waited = started.0.duration_since(healthy.0).as_secs();
        report(format!("prod was promoted {waited} seconds after staging became healthy, with signed records"))?;
        self.narrator.run("pipeline history storefront-prod -n bakery --verify").await
    }

    async fn upgrade(&mut self) -> Result<(), Failure> {
        let text =
            "Twenty ovens are resources of Kratix. The test kitchen goes first, and the shops wait for approval.";
        self.narrator.chapter("A fleet is upgraded, group by group", text).await?;
        self.narrator.run("upgrade start ovens --name winter").await?;
        self.bakery.until_approval_is_due("winter").await?;
        self.narrator.run("upgrade status winter").await?;
        self.narrator.run("upgrade approve winter --as anna").await?;
        let is_complete = |run: &UpgradeRun| (run.state() == Some(RunState::Completed)).then_some(());
        self.bakery.until(Key::cluster("winter"), is_complete).await?;
        self.narrator.run("upgrade status winter").await
    }
}

fn what_next() -> Result<(), Failure> {
    let konfidence = program();
    heading("What to try next")?;
    tell(&format!(
        "Open the web console of a larger bakery, in which decisions wait for you:\n  \
           {konfidence} demo --serve\n\
         Or serve a flow of three stages from manifests that you can edit:\n  \
           {konfidence} demo --save bakery\n  \
           {konfidence} dev --apply bakery --kubeconfig dev.kubeconfig\n\
         and promote a version through it, in a second terminal in the same folder:\n  \
           {konfidence} publish menu 1.0.0 -n bakery --kubeconfig dev.kubeconfig\n  \
           {konfidence} status -n bakery --kubeconfig dev.kubeconfig"
    ))
}
