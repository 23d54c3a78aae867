//! Which Registry serves a location, and with which login.

use futures::executor::block_on;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::registry::{Access, Action, Credential, HostPolicy, Location, RegistryError};
use konfidence_sdk_core::store::StaleStore;
use konfidence_types::pipeline::{Order, Preparation, Registry};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::Bakery;
use crate::PipelineStore;
use crate::access::Denied;

fn login(host: &str, password: &str) -> Value {
    let config = json!({"auths": {host: {"username": "baker", "password": password}}}).to_string();
    json!({"data": {".dockerconfigjson": k8s_openapi::ByteString(config.into())}})
}

/// Returns the Registry and the Secret through which the namespace `bakery` reaches `location`, or the access reason.
fn reached(bakery: &Bakery, refs: &[&str], location: &str) -> String {
    let read = Reader::<dyn PipelineStore>::cached(&bakery.store);
    match block_on(bakery.ports.reach(&read, "bakery", refs, location)).unwrap() {
        Ok(reach) => [reach.registry_ref, reach.at.access.source].map(|it| it.unwrap_or("-".into())).join(" "),
        Err(denied) => denied.reason.to_string(),
    }
}

#[test]
fn k89_the_longest_prefix_by_whole_elements_serves() {
    let mut bakery = Bakery::new();
    bakery.apply::<Secret>("login", login("mill.example", "rye"));
    for (name, spec) in [
        ("host", json!({"url": "oci://mill.example"})),
        ("team", json!({"url": "oci://mill.example/team/", "secretRef": {"name": "login"}})),
        ("lost", json!({"url": "oci://lost.example", "secretRef": {"name": "absent"}})),
        ("other", json!({"url": "oci://other.example", "secretRef": {"name": "login"}})),
        ("ca", json!({"url": "oci://ca.example", "certSecretRef": {"name": "login"}})),
        ("plain", json!({"url": "oci://plain.example", "scheme": "HTTP"})),
    ] {
        bakery.spec::<Registry>(name, spec);
    }
    for (location, expected) in [
        ("oci://mill.example/team/till", "team login"),
        ("mill.example/team:1.0", "team login"),
        ("oci://mill.example/teams/till", "host -"),
        ("oci://mill.example:5000/team/till", "- -"),
        ("oci://lost.example/till", "SecretNotFound"),
        ("oci://other.example/till", "SecretInvalid"),
        ("oci://ca.example/till", "CertificateInvalid"),
        ("oci://plain.example/till", "RegistryNotFound"),
    ] {
        assert_eq!(
            reached(&bakery, &["host", "team", "lost", "other", "ca", "plain"], location),
            expected,
            "{location}"
        );
    }
    assert_eq!(reached(&bakery, &["absent"], "oci://mill.example/till"), "RegistryNotFound");
    bakery.ports = bakery.ports.with_hosts(HostPolicy::default().with_registries(vec!["*.test".parse().unwrap()]));
    assert_eq!(reached(&bakery, &[], "oci://mill.example/till"), "RegistryNotFound");
}

#[test]
fn k89_a_named_registry_is_found_before_the_cache_has_it() {
    let mut bakery = Bakery::new();
    let cache = StaleStore::new(bakery.store.clone());
    bakery.spec::<Registry>("mill", json!({"url": "oci://mill.example"}));
    let read = Reader::<dyn PipelineStore>::cached(&cache);
    let reach = block_on(bakery.ports.reach(&read, "bakery", &["mill"], "oci://mill.example/till")).unwrap();
    assert_eq!(reach.unwrap().registry_ref.as_deref(), Some("mill"));
}

#[test]
fn a_host_without_tls_gets_a_remedy_that_a_product_can_follow() {
    let denied = Denied::of(&RegistryError::Certificate { why: RegistryError::NO_TLS.into() }.during(
        Action::Pull,
        &Location::new("mill.example/till".parse().unwrap(), Access::default()),
        "",
    ));
    assert!(denied.unwrap().message.starts_with("mill.example does not use TLS: give it a Registry with scheme HTTP"));
}

#[test]
fn k110_the_default_registry_lends_its_login_below_the_namespace() {
    let mut bakery = Bakery::new();
    bakery.apply::<Secret>("kokumi/shared", login("registry.example", "rye"));
    bakery.spec::<Registry>("kokumi/in-cluster", json!({"secretRef": {"name": "shared"}}));
    let lent = ["bakery/dev", "bakery", "bakery-eu/dev", "mill/dev"];
    let lent = lent.map(|path| reached(&bakery, &[], &format!("oci://registry.example/stages/{path}")));
    assert_eq!(lent, ["- shared", "- -", "- -", "- -"]);

    bakery.delete::<Registry>("kokumi/in-cluster");
    bakery.order("dev", json!({}));
    bakery.assert_ready::<Order>("dev", "RegistryNotFound", "kokumi/in-cluster does not exist");
}

#[test]
fn k89_a_refused_push_names_the_login_and_is_retried() {
    let mut bakery = Bakery::new();
    bakery.registry.configure("mill.example", |it| it.writers = vec![Credential::password("baker", "rye")]);
    bakery.order("dev", json!({"destination": {"url": "oci://mill.example/dev"}}));
    bakery.assert_ready::<Order>("dev", "SecretNotFound", "add a Registry with a secretRef");
    bakery.apply::<Secret>("login", login("mill.example", "oat"));
    bakery.spec::<Registry>("mill", json!({"url": "oci://mill.example", "secretRef": {"name": "login"}}));
    bakery.order("dev", json!({"registryRefs": [{"name": "mill"}]}));
    bakery.assert_ready::<Order>("dev", "SecretInvalid", r#"with Secret "login""#);

    bakery.apply::<Secret>("login", login("mill.example", "rye"));
    bakery.wait(120);
    let preparation = bakery.newest("dev");
    assert_eq!(preparation.spec.artifact.registry_ref.as_ref().unwrap().name, "mill");
    bakery.assert_ready::<Preparation>(&preparation.name_any(), "Ready", "");
}
