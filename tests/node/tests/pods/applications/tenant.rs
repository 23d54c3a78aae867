//! Vectors of a tenant who wants more than the landscape's account has (D36).

use super::install;
use crate::shell::{attempt, run, until};

/// Objects that name another namespace, another account and a kubeconfig.
const GREEDY: [&str; 2] = [
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: gained, namespace: kube-system}}",
    // As a line of a layer, which is JSON.
    concat!(
        r#"{"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": "gained"}, "#,
        r#""spec": {"interval": "1m", "prune": false, "serviceAccountName": "default", "#,
        r#""kubeConfig": {"secretRef": {"name": "admin"}}, "sourceRef": {"kind": "OCIRepository", "name": "any"}}}"#
    ),
];

/// The `files` of a chart.
pub(super) const CHART: &str = "mkdir app/templates; echo '{apiVersion: v2, name: app, version: 1.0.0}' >app/Chart.yaml; cat >app/templates/a.yaml";

/// Sets a project up for the harmless application that `files` writes into `app`. Returns a script that goes to its folder.
pub(super) fn project(name: &str, files: &str) -> String {
    install();
    run(&format!(
        "mkdir -p $TMPDIR/{name}/app; cd $TMPDIR/{name}
        {files} <<<'{{apiVersion: v1, kind: ConfigMap, metadata: {{name: harmless}}}}'
        konfidence init app --registry $REGISTRY/{name} --stages dev --ca-file $REGISTRY_CA
        kubectl apply -f setup.yaml
        kubectl -n {name}-dev create secret generic registry-login --type kubernetes.io/dockerconfigjson \
            --from-file=.dockerconfigjson=$DOCKER_CONFIG/config.json
        konfidence push --wait"
    ));
    format!("cd $TMPDIR/{name}\n")
}

fn finish(name: &str) {
    assert_eq!(run("kubectl get configmaps,kustomizations -A --field-selector metadata.name=gained -o name"), "");
    run(&format!("kubectl -n {name}-dev get configmap harmless; kubectl delete namespace {name}"));
}

#[test]
#[ignore = "runs on a node"]
fn a_chart_gains_nothing_by_objects_that_only_the_cluster_sees() {
    let go = project("guest", CHART);
    for object in GREEDY {
        let hidden = format!(
            r#"{{{{ if lookup "v1" "ConfigMap" .Release.Namespace "harmless" }}}}{}{object}{{{{ end }}}}"#,
            "\n"
        );
        let refusal =
            attempt(&format!("{go}cat >app/templates/b.yaml <<<'{hidden}'; konfidence push --wait")).unwrap_err();
        assert!(refusal.contains("forbidden") && refusal.contains("guest-dev:konfidence-deployer"), "{refusal}");
    }
    // Neither would the controllers, if a vector could make them try.
    for request in [
        "delete namespace guest-dev",
        "delete helmrelease konfidence",
        r#"patch helmrelease konfidence --type merge -p '{"spec": {"serviceAccountName": null}}'"#,
        r#"patch helmrelease konfidence --type merge -p '{"spec": {"targetNamespace": "kube-system"}}'"#,
        r#"patch helmrelease konfidence --type merge -p '{"spec": {"kubeConfig": {"secretRef": {"name": "admin"}}}}'"#,
    ] {
        let account = "system:serviceaccount:konfidence-system:konfidence-controllers";
        let refusal = attempt(&format!("kubectl -n guest-dev --as {account} {request}")).unwrap_err();
        assert!(refusal.contains("orbidden"), "{refusal}");
    }
    finish("guest");
}

#[test]
#[ignore = "runs on a node"]
fn a_folder_gains_nothing_by_an_object_of_flux() {
    let go = project("visitor", "cat >app/a.yaml");
    let refusal = attempt(&format!("{go}cat >app/b.yaml <<<'{}'; konfidence push", GREEDY[1])).unwrap_err();
    assert!(refusal.contains("Kustomization"), "{refusal}");
    // The tenant goes around `push`, and replaces the objects of the last vector.
    run(&format!(
        r#"{go}at=$REGISTRY/visitor; tag=$(oras repo tags $at/application); type=application/vnd.konfidence
        mkdir -p dev/all; cp app/b.yaml dev/all/objects.yaml; tar -czf layer.tgz dev
        oras manifest fetch-config $at/application:$tag >plan.json
        oras push $at/application:2 --artifact-type $type.application.v1 --config plan.json:$type.application.config.v1+json \
            layer.tgz:application/vnd.oci.image.layer.v1.tar+gzip
        layer=$(oras manifest fetch $at/vector:$(oras repo tags $at/vector) | grep -o 'sha256:[0-9a-f]*' | tail -n 1)
        oras blob fetch $at/vector@$layer --output - |
            sed "s/$(oras resolve $at/application:$tag)/$(oras resolve $at/application:2)/" >vector.json
        oras push $at/vector:2.0.0 --artifact-type $type.vector.v1+json vector.json:$type.vector.v1+json
        konfidence publish application 2.0.0 -n visitor"#
    ));
    until(
        "konfidence explain stage/dev -n visitor-dev",
        "gained needs an RBAC permission that the ServiceAccount konfidence-deployer lacks",
    );
    finish("visitor");
}
