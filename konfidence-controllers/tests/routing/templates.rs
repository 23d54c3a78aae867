//! The templates for Argo CD against its definitions, and the limits of what the deployer may write.

use crate::routing::world::World;

pub(crate) async fn fit_argo_cd_and_the_policies(world: &World) {
    let shell = world.shell();
    // A server drops an unknown field of a created object silently; a strict dry run refuses it.
    let checked = shell.run(
        r"for template in configmap/argocd configmap/argocd-components; do
            kubectl -n konfidence-system get $template -o 'jsonpath={.data.objects\.yaml}' |
                sed 's/${[^}]*digest}/sha256:0/g; s/${[^}]*}/value/g' |
                kubectl create --dry-run=server --validate=strict -f -
        done",
    );
    assert_eq!(checked.lines().count(), 2, "{checked}");

    // The stage dev runs on the template for Flux. That for Argo CD gets a vector in the other landscape.
    shell.run(
        r#"kubectl -n bakery-lab get deploymenttarget services -o json |
            sed 's/bakery-lab/bakery-eu/; s/"flux"/"argocd"/' | kubectl create -f -
        kubectl -n bakery-eu patch stage prod --type merge -p '{"spec": {"vector": "registry.example/menu:7"}}'"#,
    );
    shell.until("kubectl -n bakery-eu get applications -o jsonpath={..spec.source.targetRevision}", "7").await;
    shell.run(
        r#"kubectl -n bakery-eu patch $(kubectl -n bakery-eu get applications -o name) --type merge --warnings-as-errors \
            -p '{"status": {"sync": {"status": "Synced"}, "health": {"status": "Healthy"}}}'"#,
    );
    shell.until("kubectl -n bakery-eu get vectordeployments", "ResultsCollected").await;

    let as_controllers = "kubectl --as system:serviceaccount:konfidence-system:konfidence-controllers";
    let elsewhere = "kubectl -n bakery-lab get ocirepositories -o json | sed 's/bakery-lab/default/'";
    shell.fails(
        &format!("{elsewhere} | {as_controllers} create --validate=false -f -"),
        "in the namespace of a Landscape",
    );
    shell.run(
        r#"kubectl -n bakery-lab create -f - <<< '{"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "OCIRepository",
            "metadata": {"name": "foreign"}, "spec": {"interval": "1h", "url": "oci://registry.example/mill"}}'"#,
    );
    let owner = r#"{"apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorDeployment", "name": "a", "uid": "b"}"#;
    let adopt =
        format!(r#"patch ocirepository foreign --type merge -p '{{"metadata": {{"ownerReferences": [{owner}]}}}}'"#);
    shell.fails(&format!("{as_controllers} -n bakery-lab {adopt}"), "only those objects of Flux that belong to");
}
