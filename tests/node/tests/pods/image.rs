//! The image of `cargo xtask image`: an upgrade to it under traffic, one process for each domain, the console's pod, and
//! the real Argo CD behind the deployer and behind a pipeline.

use std::path::PathBuf;
use std::{env, thread};

use real_apiserver::argocd::{self, ArgoCd};

use crate::clients::{Clients, until_served};
use crate::guide;
use crate::project::{MOTTO, Project};
use crate::shell::{run, until};

const UPGRADE: &str =
    "helm upgrade konfidence deploy/chart -n konfidence-system --reset-then-reuse-values --wait --timeout 4m";

/// R83, R84, R91
#[test]
#[ignore = "runs on a node"]
fn the_last_release_is_upgraded_and_runs_argo_cd() {
    let node = PathBuf::from(env::var("KONFIDENCE_NODE").unwrap());
    let (programs, kubeconfig) = (argocd::build().unwrap(), node.join("admin.kubeconfig"));
    let _argocd = ArgoCd::start_for_all_namespaces(&programs, &kubeconfig, &node.join("log")).unwrap();
    run(r#"node-image push $KONFIDENCE_IMAGE:released /konfidence-controllers "$KONFIDENCE_RELEASED_CONTROLLERS"
        oras cp --from-oci-layout target/image/oci:$(sed -n 's/^version: //p' deploy/chart/Chart.yaml) $KONFIDENCE_IMAGE:built
        kubectl -n argocd create secret generic registry --from-literal type=oci --from-literal url=oci://$REGISTRY \
            --from-literal username=$REGISTRY_USER --from-literal password=$REGISTRY_PASSWORD
        kubectl -n argocd label secret registry argocd.argoproj.io/secret-type=repo-creds"#);

    let upgraded = upgrade_under_traffic();
    the_console_answers_from_its_pod(&upgraded);
    thread::scope(|scope| {
        scope.spawn(|| the_template_changes_to_argo_cd(&upgraded));
        scope.spawn(argo_cd_runs_a_chart);
        scope.spawn(a_pipeline_runs_pods);
    });
    the_last_release_cannot_write_a_frozen_stage(&upgraded);
    let restarts = run("kubectl -n konfidence-system get pods -o jsonpath={..restartCount}");
    assert!(restarts.split(' ').all(|count| count == "0"), "{restarts}");
}

/// G9
fn the_last_release_cannot_write_a_frozen_stage(it: &Project) {
    run(&format!(
        "{UPGRADE} --set domains.policy.enabled=true
        konfidence -n upgraded freeze stage/dev --reason 'an incident'
        promotion=$(kubectl -n konfidence-system get deployments -o name | grep promotion)
        # That release does not know the flag which the chart adds for policies.
        kubectl -n konfidence-system get $promotion -o yaml |
            sed \"/- --await-policies/d; s|image: $KONFIDENCE_IMAGE.*|image: $KONFIDENCE_IMAGE:released|\" | kubectl replace -f -
        kubectl -n konfidence-system rollout status $promotion
        konfidence -n upgraded publish upgraded 9.0.0"
    ));
    until("kubectl -n upgraded get vectorpromotions,events -o json", "changes only with a clearance");
    assert!(run(&it.kubectl("get stage dev -o jsonpath={.spec.vector}")).ends_with(":2.1.0"));
}

fn upgrade_under_traffic() -> Project {
    let released = guide::commands("1.").replace("deploy/chart", "tests/released/data/8397d8f/chart.tgz");
    run(&released.replace("$KONFIDENCE_TAG", "released"));
    let it = Project::create("upgraded", 8000, "flux", "");
    let first = it.release("1.0.0", "");
    until_served(it.port, "1.0.0");
    let (clients, pods) = (Clients::start(it.port), it.kubectl("get pods -o jsonpath={..uid}"));
    let (pin, before) = (it.kubectl(&format!("get ocirepository {first} -o jsonpath={{.spec.ref}}")), run(&pods));
    assert!(!run(&pin).contains("digest"), "the released controllers run");

    run(&format!("{UPGRADE} --set-string image.tag=built"));
    until(&pin, "sha256:");
    run(&it.kubectl("wait kustomizations --all --for condition=Ready --timeout 1m"));
    assert_eq!(run(&pods), before, "the running vector keeps its pods");

    let helper = provide_a_credential_helper();
    // This time a release is under way while the controllers are replaced.
    it.release("1.1.0", "");
    let api = "api.enabled=true,api.behindProxy=true,api.publicUrl=http://127.0.0.1:8443";
    run(&format!(
        "kubectl create namespace kokumi; {UPGRADE} --set layout=separate,replicas=1,domains.pipeline.enabled=true,{api},{helper}"
    ));
    clients.until_all_see("1.1.0");
    it.until_removed(&first);
    clients.finish(&["1.0.0", "1.1.0"]);
    let processes = run("kubectl -n konfidence-system get deployments -o name");
    assert_eq!(processes.lines().count(), 7, "six domains and the API: {processes}");
    it
}

/// Returns the values with which the deployer gets its login from a helper. The image has no shell for a script.
fn provide_a_credential_helper() -> &'static str {
    run(r#"cd $(mktemp -d)
        musl-gcc -static -include stdio.h -x c -o docker-credential-test - <<END
int main() { puts("{\"Username\": \"$REGISTRY_USER\", \"Secret\": \"$REGISTRY_PASSWORD\"}"); }
END
        node-image push $REGISTRY/helper:1 /bin/env busybox docker-credential-test
        kubectl -n konfidence-system create secret generic helper \
            --from-literal .dockerconfigjson="{\"credHelpers\": {\"$REGISTRY\": \"test\"}}""#);
    "registries.loginSecret=helper,registries.helper.image=$REGISTRY/helper:1,registries.helper.path=/docker-credential-test"
}

fn the_console_answers_from_its_pod(it: &Project) {
    let curl = run(r#"{
            kubectl -n upgraded create serviceaccount reader
            for namespace in upgraded upgraded-lab; do
                kubectl -n $namespace create rolebinding reader --clusterrole konfidence-viewer --serviceaccount upgraded:reader
            done
        } >&2
        until kubectl auth can-i --quiet --as system:serviceaccount:upgraded:reader -n upgraded-lab list stages; do sleep 1; done
        token=$(kubectl -n upgraded create token reader --audience konfidence)
        address=$(kubectl -n konfidence-system get service konfidence-api -o jsonpath={.spec.clusterIP})
        printf '%s' "curl -sS --fail-with-body -H 'Host: 127.0.0.1:8443' -H 'Authorization: Bearer $token' http://$address""#);
    until(&format!("{curl}/konfidence/v1/projects/{}/flows", it.name), "app:1.1.0");
    let page = run(&format!("{curl}/p/{}", it.name));
    assert!(page.contains("<html") && page.contains("upgraded-to-dev"), "{page}");
    // The explanation of a Stage reads its Gateway, with the rights that the chart gives the API.
    let stage = run(&format!("{curl}/p/{}/stages/lab/dev", it.name));
    assert!(stage.contains("Serving") && !stage.contains("needs more permissions"), "{stage}");
}

/// Applies the AppProject of `docs/routing/guide.md` for a project, after the `sed` script `edit`.
fn admit_in_argo_cd(it: &Project, edit: &str) {
    let page = include_str!("../../../../docs/routing/guide.md");
    let block = page.split("```").find(|block| block.contains("kind: AppProject")).unwrap();
    let manifest = block.split_once('\n').unwrap().1.replace("bakery", it.name);
    run(&format!("sed '{edit}' <<'END' | kubectl apply -f -\n{manifest}\nEND"));
}

fn the_template_changes_to_argo_cd(it: &Project) {
    let push = |tag: &str, version: &str, edit: &str| {
        let push = format!("oras push $REGISTRY/upgraded/app:{tag} .");
        run(&(Project::manifests(version, edit) + &push));
    };
    let (by_flux, clients) = (it.active_id(), Clients::start(it.port));
    admit_in_argo_cd(it, "/namespaceResourceBlacklist/d");
    it.add_template("upgraded-argocd", "cat examples/deployer/argocd.yaml", "");
    run(&it.kubectl(r#"patch deploymenttarget services --type merge -p '{"spec": {"template": "upgraded-argocd"}}'"#));
    push("2.0.0", "2.0.0", &format!("{}; kustomize edit add resource claim.yaml", it.claim("claim.yaml")));
    let with_claim = it.publish("2.0.0");
    clients.until_all_see("2.0.0");
    assert_eq!(run(&it.kubectl("get applications -o jsonpath={.items[*].metadata.name}")), with_claim);
    it.until_removed(&by_flux);

    let application = format!("application {with_claim}");
    let revision = it.kubectl(&format!("get {application} -o jsonpath={{.status.sync.revision}}"));
    let pinned = run(&revision);
    push("2.0.0", "6.6.6", "");
    run(&it.kubectl(&format!("annotate {application} argocd.argoproj.io/refresh=hard")));
    until(&it.kubectl(&format!("get {application} -o 'jsonpath=refresh={{.metadata.annotations.*}}.'")), "refresh=.");
    assert_eq!(run(&revision), pinned);

    // Argo CD calls the Application Synced and Healthy while this hook waits for its ConfigMap.
    let hook = r#"cat >hook.yaml <<END
apiVersion: batch/v1
kind: Job
metadata: {name: check, annotations: {argocd.argoproj.io/hook: PostSync}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: check, image: "$BUSYBOX", envFrom: [{configMapRef: {name: go}}]}]}}}
END
kustomize edit add resource hook.yaml"#;
    push("2.1.0", "2.1.0", hook);
    it.publish("2.1.0");
    it.until_status_says("sync Synced, health Healthy: waiting for completion of hook");
    assert_eq!(it.active_id(), with_claim);
    run(&it.kubectl("create configmap go"));
    clients.until_all_see("2.1.0");
    it.until_removed(&with_claim);
    clients.finish(&["1.1.0", "2.0.0", "2.1.0"]);
    assert_eq!(run(&it.kubectl("get pvc -o 'jsonpath={..phase}{..deletionTimestamp}'")), "Bound");
}

fn argo_cd_runs_a_chart() {
    let it = Project::create("chart", 8001, "argocd-components", "");
    admit_in_argo_cd(&it, "");
    run(&it.kubectl("create quota none --hard services=0"));
    it.push_image("1.0.0");
    it.assemble_with_chart(
        "sed -i 's/^  labels:$/&\\n    {{- toYaml .Values.commonLabels | nindent 4 }}/' templates/service.yaml",
    );
    it.until_status_says("exceeded quota");
    run(&it.kubectl("delete quota none"));
    until_served(it.port, "1.0.0");
    assert_eq!(it.motto_of_pods(), MOTTO);
    let (first, clients) = (it.active_id(), Clients::start(it.port));
    clients.until_all_see("1.0.0");
    it.push_image("1.1.0");
    clients.until_all_see("1.1.0");
    it.until_removed(&first);
    clients.finish(&["1.0.0", "1.1.0"]);
}

/// The example of `docs/pipeline/guide.md`. The Helm in the image renders it.
fn a_pipeline_runs_pods() {
    let store_login = guide::blocks("1.", "sh")[0];
    run(&format!(
        r#"{store_login}
        kubectl create namespace till; store_login till; store_login kokumi
        for registry in kokumi/in-cluster/stages till/charts/; do
            IFS=/ read -r namespace name path <<<"$registry"
            kubectl -n $namespace apply -f - <<END
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Registry
metadata: {{name: $name}}
spec: {{url: "oci://$REGISTRY${{path:+/$path}}", secretRef: {{name: registry-login}}, certSecretRef: {{name: registry-ca}}}}
END
        done
        kubectl -n argocd apply -f - <<END
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {{name: default}}
spec: {{sourceNamespaces: [till], sourceRepos: ["*"], destinations: [{{server: "*", namespace: till}}]}}
END
        until kubectl -n till patch serviceaccount default -p '{{"imagePullSecrets": [{{"name": "registry-login"}}]}}'; do sleep 1; done
        node-image push $REGISTRY/bakery/till:1.0.0 /bin/sleep,infinity busybox
        folder=$(mktemp -d); helm package examples/promotion-pipeline/chart --destination $folder
        helm push $folder/till-1.0.0.tgz oci://$REGISTRY/charts
        kubectl -n till apply -k examples/local
        kubectl -n till apply -k examples/promotion-pipeline/platform
        sed "s/127.0.0.1:5050/$REGISTRY/; s/^spec:/&\n  registryRefs: [{{name: charts}}]/" examples/promotion-pipeline/product.yaml |
            kubectl -n till apply -f -
        kubectl -n till apply -f examples/promotion-pipeline/orders.yaml"#
    ));
    let ready = |order: &str| {
        until(
            &format!(
                "kubectl -n till wait serving/{order} --for condition=Ready --timeout 0 || {{ konfidence pipeline graph -n till; exit 1; }}"
            ),
            "met",
        );
        run(&format!("kubectl -n till get deployment {order} -o jsonpath={{.status.readyReplicas}}"))
    };
    assert_eq!(ready("till-staging"), "2");
    run("konfidence pipeline promote till-prod -n till");
    assert_eq!(ready("till-prod"), "3");
    until(
        "konfidence pipeline history till-prod --verify --chain -n till --ca-file $REGISTRY_CA",
        "Deployment of till-dev",
    );
}
