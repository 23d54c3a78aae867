//! Two applications whose vectors are assembled, promoted and served.
//!
//! ```text
//!   menu ──► dev ──► test ─┬─► prod in eu    two candidates wait, and one was rejected
//!                          └─► prod in us    rolled back, and held
//!   checkout ──► till-dev ──► till           a check has aborted its rollout
//! ```

use std::collections::BTreeSet;

use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::project::{Project, Request};
use konfidence_sdk::promotion::{Asked, Promotions};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_assembly as assembly;
use konfidence_sdk_core::registry::{Access, Artifact, Descriptor, Manifest, media_type, vector};
use konfidence_types::{
    SourceRef, Stage, TargetRef, VectorPromotion, VectorTemplate, annotation, condition, condition_type,
};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{Bakery, PROJECT};
use crate::failure::Failure;

const API: &str = "konfidence.cloud/v1alpha1";

/// A Landscape, and the name of a Stage in it.
type Place = (&'static str, &'static str);

/// The name of a flow, its source, its target, and whether it needs approval. A source without a Landscape is a template.
type Flow = (&'static str, Place, Place, bool);

pub(crate) const FLOWS: [Flow; 6] = [
    ("menu-to-dev", ("", "menu"), ("lab", "dev"), false),
    ("dev-to-test", ("lab", "dev"), ("lab", "test"), false),
    ("test-to-eu", ("lab", "test"), ("eu", "prod"), true),
    ("test-to-us", ("lab", "test"), ("us", "prod"), true),
    ("checkout-to-dev", ("", "checkout"), ("lab", "till-dev"), false),
    ("till-to-eu", ("lab", "till-dev"), ("eu", "till"), true),
];

pub(super) async fn bake(bakery: &Bakery<'_>) -> Result<(), Failure> {
    bakery.apply(places(&FLOWS)).await?;
    bakery.assemble("checkout", &[("till", "4.2.0"), ("receipts", "1.1.3")]).await?;
    bakery.approve("till-to-eu-1", "chloe", "").await?;
    bakery.require_canary("till").await?;
    bakery.assemble("checkout", &[("till", "4.3.0"), ("receipts", "1.1.3")]).await?;
    bakery.candidate("till-to-eu-2").await?;
    let (promotions, project) = (Promotions::over(bakery.store.clone()), Project::open(bakery.store.clone(), PROJECT));
    for user in ["chloe", "ben"] {
        project.approve("till-to-eu-2", &Request::by(user).comment("Card payments")).await.map_err(Failure::other)?;
    }

    let first = bakery.menu(1, &[("recipes", "2.0.4"), ("prices", "1.8.2")]).await?;
    bakery.approve("test-to-eu-1", "ben", "").await?;
    bakery.approve("test-to-us-1", "ben", "").await?;
    bakery.menu(2, &[("recipes", "2.1.0"), ("prices", "1.8.2")]).await?;
    bakery.approve("test-to-eu-2", "anna", "Autumn menu").await?;
    bakery.approve("test-to-us-2", "chloe", "").await?;
    bakery.menu(3, &[("recipes", "2.1.0"), ("prices", "1.8.3")]).await?;
    promotions.reject(&Key::new(PROJECT, "test-to-eu-3"), "ben", "Wrong price of rye").await?;
    bakery.menu(4, &[("recipes", "2.2.0"), ("prices", "1.9.0")]).await?;
    bakery.menu(5, &[("recipes", "2.3.0"), ("prices", "1.9.0"), ("allergens", "0.9.0")]).await?;

    let rollback = promotions.promote(&Key::new(PROJECT, "test-to-us"), &first, Asked::by("ben").comment("")).await?;
    bakery.approve(&rollback.name_any(), "ben", "Ounces are printed as grams").await?;
    bakery.require_office_hours("us").await?;
    bakery.until_aborted("till").await.map(drop)
}

/// Returns the objects of `flows`, with their Landscapes, Gateways and Stages.
pub(crate) fn places(flows: &[Flow]) -> Vec<Value> {
    let object = |kind, namespace: &str, name: &str, spec| json!({"apiVersion": API, "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec});
    let mut objects = Vec::new();
    for landscape in flows.iter().map(|(_, _, (landscape, _), _)| *landscape).collect::<BTreeSet<_>>() {
        let namespace = format!("{PROJECT}-{landscape}");
        objects.push(object("Landscape", PROJECT, landscape, json!({"namespace": namespace})));
        let listeners = json!([{"name": "http", "protocol": "HTTP", "port": 80}]);
        let spec = json!({"gatewayClassName": "simulated", "listeners": listeners});
        objects.push(object("Gateway", &namespace, "konfidence-router", spec));
        objects
            .last_mut()
            .into_iter()
            .for_each(|gateway| gateway["apiVersion"] = json!("gateway.networking.k8s.io/v1"));
    }
    for &(name, (from, source), (to, target), needs_approval) in flows {
        objects.push(object("Stage", &format!("{PROJECT}-{to}"), target, json!({})));
        let source = if from.is_empty() { SourceRef::template(source) } else { SourceRef::stage(from, source) };
        let spec = json!({"source": source, "target": TargetRef::stage(to, target), "requireApproval": needs_approval});
        let mut flow = object("VectorPromotionConfig", PROJECT, name, spec);
        if !from.is_empty() {
            flow["metadata"]["annotations"] = json!({annotation::REQUIRE_SOURCE_ACTIVE: "0s"});
        }
        objects.push(flow);
    }
    objects
}

fn latest(template: &VectorTemplate) -> Option<String> {
    template.status.as_ref()?.latest_vector.clone()
}

impl Bakery<'_> {
    /// Pushes a tiny image, and returns its reference.
    pub(crate) async fn push_image(&self, name: &str, version: &str) -> Result<String, Failure> {
        let (config, layer) = (r#"{"os":"linux"}"#, format!("{name} {version}"));
        let layers = vec![Descriptor::of(media_type::LAYER, layer.as_bytes())];
        let manifest = Manifest::new(None, Descriptor::of(media_type::IMAGE_CONFIG, config.as_bytes()), layers);
        self.push(name, version, &Artifact::new(&manifest, vec![config.into(), layer.into()])).await
    }

    /// Reads a vector from the registry, and lists its components with their versions.
    pub(crate) async fn components(&self, vector: &str) -> Result<String, Failure> {
        let (reference, access) = (vector.parse().map_err(Failure::other)?, Access::default().with_http(true));
        let stored = vector::read(&self.registry, &access, &reference).await.map_err(Failure::other)?;
        let components = stored.vector.content.components.iter().map(|it| format!("{} {}", it.name, it.version));
        Ok(components.collect::<Vec<_>>().join(", "))
    }

    /// Pushes versions of components, and returns the vector that the template assembles from them.
    pub(crate) async fn assemble(&self, template: &str, components: &[(&str, &str)]) -> Result<String, Failure> {
        let key = Key::<VectorTemplate>::new(PROJECT, template);
        let before = self.store.get(&key).await?.as_deref().and_then(latest);
        let mut listed = Vec::new();
        for (name, version) in components {
            self.push_image(name, version).await?;
            // With a wider range, a check between two pushes would assemble one vector more.
            let minor = version.rsplit_once('.').map_or(*version, |(minor, _)| minor);
            listed.push(json!({"name": format!("http://{}:~{minor}", self.repository(name)?)}));
        }
        let metadata =
            json!({"namespace": PROJECT, "name": template, "annotations": {"konfidence.cloud/mode": "assemble"}});
        let spec = json!({"uploadTarget": format!("http://{}", self.repository(template)?), "components": listed, "settle": "0s"});
        self.apply([json!({"apiVersion": API, "kind": "VectorTemplate", "metadata": metadata, "spec": spec})]).await?;
        assembly::refresh(&self.store, &key, SystemClock.now()).await.map_err(Failure::other)?;
        self.vector_after(template, before.as_deref()).await
    }

    /// Waits until a template has another vector than `before`, and returns it.
    pub(crate) async fn vector_after(&self, template: &str, before: Option<&str>) -> Result<String, Failure> {
        self.until(Key::new(PROJECT, template), |it| latest(it).filter(|vector| Some(&**vector) != before)).await
    }

    /// Assembles the menu for the `number`th time, and waits until it is a candidate for both prods.
    async fn menu(&self, number: u8, components: &[(&str, &str)]) -> Result<String, Failure> {
        let vector = self.assemble("menu", components).await?;
        for landscape in ["eu", "us"] {
            self.candidate(&format!("test-to-{landscape}-{number}")).await?;
        }
        Ok(vector)
    }

    /// Waits until a promotion exists and has a state.
    pub(crate) async fn candidate(&self, name: &str) -> Result<(), Failure> {
        self.until(Key::new(PROJECT, name), |it: &VectorPromotion| it.status.as_ref().map(drop)).await
    }

    /// Approves a promotion, and waits until its Stage serves the vector.
    pub(crate) async fn approve(&self, name: &str, user: &str, comment: &str) -> Result<(), Failure> {
        self.candidate(name).await?;
        let promotions = Promotions::over(self.store.clone());
        let spec = &promotions.approve(&Key::new(PROJECT, name), Asked::by(user).comment(comment)).await?.spec;
        self.until_serving(&spec.target.landscape, &spec.target.name, &spec.vector).await
    }

    /// Waits until `vector` has the traffic of a Stage.
    pub(crate) async fn until_serving(&self, landscape: &str, stage: &str, vector: &str) -> Result<(), Failure> {
        let serves = |it: &Stage| {
            let status = it.status.as_ref()?;
            let is_ready = condition(&status.conditions, condition_type::READY)?.status == "True";
            (is_ready && status.active()?.vector == vector).then_some(())
        };
        self.until(Key::new(format!("{PROJECT}-{landscape}"), stage), serves).await
    }
}
