//! The choice of a template, its checks and its placeholders.

use super::world::*;
use crate::Deployer;

#[test]
fn r80_only_the_accepted_target_chooses_a_template() {
    for spec in [json!({"template": null}), json!({"connection": {"type": "kubeconfig"}})] {
        let world = World::with(&[SOURCE]);
        world.patch::<DeploymentTarget>("services", json!({"spec": spec}));
        world.add_target("younger", "web");
        world.pass();
        assert!(world.written().is_empty(), "{spec}");
        world.delete::<DeploymentTarget>("services");
        assert_eq!(world.state(), "False/Deploying");
    }
}

#[test]
fn r80_a_config_map_without_the_label_is_no_template() {
    let world = World::with(&[SOURCE]);
    world.patch::<ConfigMap>("web", json!({"metadata": {"labels": null}}));
    assert_eq!(world.state(), "False/TemplateNotFound");
    assert!(world.deployed("message").contains("konfidence-system/web with the label konfidence.cloud/deployer-t"));
    assert_eq!(world.written(), ["VectorDeployment"]);
}

#[test]
fn r80_r82_an_invalid_template_creates_nothing() {
    let changed = |from, to| APPLY.replace(from, to);
    for (second, expected) in [
        (
            changed("Kustomization", "ClusterRole"),
            r#"object 2 has the kind "ClusterRole", which is not one of OCIRepo"#,
        ),
        (changed("io/v1", "io/v1beta2"), "instead of kustomize.toolkit.fluxcd.io/v1"),
        (changed("spec", "operation"), r#"has the unknown field "operation""#),
        (changed("spec: {}", "spec: 1"), "has no spec"),
        (changed("name:", "namespace: kube-system, name:"), "names a namespace"),
        (changed("name:", "labels: {a: 1}, name:"), "has invalid metadata"),
        (changed("${id}", "${ID}"), r#"has the name "${ID}""#),
        (changed("spec: {}", "spec: {patch: 'a: ${vector.config}'}"), "where it needs ${vector.config.quoted}"),
        (SOURCE.into(), "the kind and the name of an earlier one"),
        ("a text".into(), r#"has the kind """#),
        ("{password: rye".into(), "is not YAML"),
        ([APPLY; 8].join("\n---\n"), "has 9 objects, and may have 1 to 8"),
    ] {
        let world = World::with(&[SOURCE, &second]);
        assert_eq!(world.state(), "False/InvalidTemplate", "{second}");
        let message = world.deployed("message");
        assert!(message.contains(expected) && message.ends_with("admin has to correct it"), "{message}");
        assert!(!message.contains("password"), "{message}");
        assert_eq!(world.written(), ["VectorDeployment"]);
        assert_eq!(world.events.reasons(), ["VectorNotDeployed"]);
    }
}

#[test]
fn r81_placeholders_are_replaced_in_string_values() {
    let saved = "\u{feff}# Saved from a cluster.\r
apiVersion: source.toolkit.fluxcd.io/v1\r
kind: OCIRepository\r
metadata: {name: 'a-${hash}', namespace: '${namespace}', uid: old, finalizers: [a.example/b], labels: {a: '${stage}'}}\r
spec: {url: 'oci://${repository}', '${id}': ['${version}', '${id}${id}', '${other} ${id', '${a:=${id}}', 2]}\r
status: {observedGeneration: 1}";
    let world = World::of(Deployer::default(), "https://registry.example:5000/menu:1.10", &[saved, "# Nothing."]);
    world.pass();
    let created = world.get::<OciRepository>("a-454d9sd667v7z");
    let values = json!(["1.10", format!("{ID}{ID}"), "${other} ${id", format!("${{a:={ID}}}"), 2]);
    assert_eq!(created["spec"], json!({"url": "oci://registry.example:5000/menu", "${id}": values}));
    let (metadata, uid) = (&created["metadata"], &world.get::<VectorDeployment>(ID)["metadata"]["uid"]);
    assert_eq!(metadata["labels"], json!({"a": "dev", "konfidence.cloud/managed-by": "deployer-controller"}));
    assert_eq!((&metadata["ownerReferences"][0]["uid"], &metadata["finalizers"]), (uid, &json!(["a.example/b"])));
    assert!(created["status"].is_null());
}

#[test]
fn r82_a_vector_needs_a_version_and_plain_characters() {
    for vector in ["menu", "menu:", ":1", "registry.example:5000/menu", "oci://menu", "menu:1,replicas=0", "menu:${id}"]
    {
        let world = World::of(Deployer::default(), vector, &[SOURCE]);
        assert_eq!(world.state(), "False/InvalidVector", "{vector}");
        assert_eq!(world.written(), ["VectorDeployment"]);
    }
}

#[test]
fn r82_a_kind_that_is_not_served_is_waited_for() {
    let world = World::with(&[SOURCE, APPLY]);
    // Once for the decision that writes, and once for the one after it.
    (0..2).for_each(|_| world.faults.fail_next::<Kustomization>(Verb::Get, Fault::NotServed));
    assert!(world.pass().retry);
    assert_eq!((world.deployed("reason"), world.written().len()), ("InvalidTemplate".into(), 1));
    assert!(world.deployed("message").ends_with("install Flux"));
    assert_eq!(world.state(), "False/Deploying");
}
