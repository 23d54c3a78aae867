//! The guide and the shipped templates with the real Flux. The tests run side by side, each in a project of its own.

use crate::clients::{Clients, until_served};
use crate::guide::{self, blocks, commands};
use crate::project::{MOTTO, Project};
use crate::shell::{attempt, run, until};

fn project(name: &'static str, port: u16, template: &str, edit: &str) -> Project {
    guide::install();
    Project::create(name, port, template, edit)
}

/// C4, R83, R89
#[test]
#[ignore = "runs on a node"]
fn the_guide_leads_to_traffic_that_survives_the_leader() {
    guide::install();
    let replicas =
        run("kubectl -n konfidence-system get deployment konfidence-controllers -o jsonpath={.status.readyReplicas}");
    assert_eq!(replicas, "2");
    run(&commands("2."));
    let refusal = attempt(
        r#"kubectl -n shop-lab patch stage dev --subresource status --type merge -p '{"status": {"vectorHistory": ["a"]}}'"#,
    );
    assert!(refusal.unwrap_err().contains("reserved for the Konfidence controllers"), "the user is not exempt");
    let acts_as_flux =
        "kubectl auth can-i create kustomizations -n shop-lab --as system:serviceaccount:shop-lab:deployer";
    assert_eq!(attempt(acts_as_flux).unwrap_err(), "no\n");
    run(&commands("3."));
    let (shop, answer) = (Project { name: "shop", port: 8000 }, run(&commands("4.")));
    let first = shop.active_id();
    let shown = blocks("4.", "text")[0].replace("dev-454d9sd667v7z", &first);
    assert!(answer.ends_with(&shown), "{answer}");

    let clients = Clients::start(shop.port);
    clients.until_all_see("1.0.0");
    run(&commands("5."));
    clients.until_all_see("1.1.0");

    // A flip lasts a few seconds, so on a busy machine the deletion can come too late. Then the next flip is tried.
    let mut versions = vec!["1.0.0".to_owned(), "1.1.0".to_owned()];
    let was_in_a_flip = (2..6).any(|minor| {
        let (version, route) = (format!("1.{minor}.0"), "httproute konfidence-stage-dev");
        let backends = shop.kubectl(&format!("get {route} -o 'jsonpath=weights={{..weight}}.'"));
        until(&backends, "weights=1.");
        run(&blocks("5.", "sh")[0].replace("1.1.0", &version));
        let after_the_deletion = run(&format!(
            "leader=$(kubectl -n konfidence-system get lease konfidence-delivery -o jsonpath={{.spec.holderIdentity}})
            kubectl -n shop-lab wait {route} --for 'jsonpath={{.spec.rules[0].backendRefs[?(@.weight==0)].name}}' --timeout 3m
            kubectl -n konfidence-system delete pod ${{leader%-*}} --wait=false
            {backends}"
        ));
        clients.until_all_see(&version);
        versions.push(version);
        !after_the_deletion.contains("weights=1.")
    });
    assert!(was_in_a_flip);

    shop.until_removed(&first);
    until(&shop.kubectl("get pods -o name | wc -l | sed 's/.*/pods=&./'"), "pods=2.");
    until(
        "kubectl -n konfidence-system get configmaps -o name | grep -c shop-lab.dev- | sed 's/.*/records=&./'",
        "records=1.",
    );
    clients.finish(&versions);
}

/// R83, R89
#[test]
#[ignore = "runs on a node"]
fn a_new_chart_outlasts_a_quota_and_keeps_its_claim() {
    let it = project("chart", 8001, "flux-components", "");
    run(&it.kubectl("create quota none --hard services=0"));
    let named_by_release = "sed -i 's/name: data/name: \"{{ .Release.Name }}\"/' templates/claim.yaml";
    it.claim("");
    it.push_image("1.0.0");
    it.assemble_with_chart(&format!("{}; {named_by_release}", it.claim("templates/claim.yaml")));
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
    assert_eq!(run(&it.kubectl("get pvc -o 'jsonpath={..phase}{..deletionTimestamp}'")), "Bound Bound");
}

/// R82, R90
#[test]
#[ignore = "runs on a node"]
fn a_release_that_flux_gives_up_is_stalled_with_a_remedy() {
    let it = project("stalled", 8002, "flux-components", "/install:/,+3d");
    run(&it.kubectl("create quota none --hard services=0"));
    it.push_image("1.0.0");
    it.assemble_with_chart("");
    let status = it.until_status_says("DeploymentStalled");
    assert!(status.contains("RetriesExceeded") && status.contains("exceeded quota"), "{status}");
    run(&it.kubectl("wait stage/dev --for condition=Stalled --timeout 1m"));
    run(&it.kubectl("delete quota none"));
    run(command_in(&status, "flux"));
    until_served(it.port, "1.0.0");
}

/// R91, R92, R95
#[test]
#[ignore = "runs on a node"]
fn a_vector_outlasts_a_missing_account_a_new_push_and_edits() {
    let it = project("pinned", 8003, "flux", "");
    let account = run(&it.kubectl("get serviceaccount deployer -o json"));
    run(&it.kubectl("delete serviceaccount deployer"));
    let id = it.release("1.0.0", "");
    it.until_status_says("'pinned-lab/deployer' not found");
    until(&it.kubectl(&format!("get ocirepository {id} -o jsonpath={{.metadata.annotations}}")), "requestedAt");
    run(&format!("kubectl create -f - <<'END'\n{account}\nEND"));
    until_served(it.port, "1.0.0");

    let revision = it.kubectl(&format!("get ocirepository {id} -o jsonpath={{.status.artifact.revision}}"));
    let (pinned, clients) = (run(&revision), Clients::start(it.port));
    it.push("1.0.0", "6.6.6", "");
    run(&format!("flux -n pinned-lab reconcile source oci {id}"));
    assert_eq!(run(&revision), pinned);
    run(&it.kubectl(&format!("delete ocirepository {id}")));
    assert_eq!(until(&revision, "sha256:"), pinned);

    let spec = it.kubectl(&format!("get kustomization {id} -o jsonpath={{.spec}}"));
    let before = run(&spec);
    run(&it.kubectl(&format!(
        r#"patch kustomization {id} --type merge -p '{{"spec": {{"prune": false, "force": true}}}}'"#
    )));
    until(&spec, &before);
    run(&it.kubectl("wait stage/dev --for condition=Ready --timeout 2m"));
    clients.finish(&["1.0.0"]);
}

/// R83, R93
#[test]
#[ignore = "runs on a node"]
fn claims_stay_and_suspended_workloads_are_named() {
    let it = project("state", 8004, "flux", "");
    let with_claim = it.release("1.0.0", &format!("{}; rm kustomization.yaml", it.claim("claim.yaml")));
    until_served(it.port, "1.0.0");
    let suspended = it.release("1.1.0", "");
    until_served(it.port, "1.1.0");
    run(&format!("flux -n state-lab suspend kustomization {suspended}"));
    it.release("1.2.0", "");

    let warnings = until(&it.kubectl("events --for stage/dev --types Warning"), "WorkloadsLeftBehind");
    let deployment = suspended.replace("dev", "web");
    assert!(warnings.contains(&format!("Deployment/{deployment}")), "{warnings}");
    run(&it.kubectl(&format!("get deployment {deployment}")));
    it.until_removed(&with_claim);
    assert_eq!(run(&it.kubectl("get pvc -o 'jsonpath={..phase}{..deletionTimestamp}'")), "Bound");
}

/// R82, R94
#[test]
#[ignore = "runs on a node"]
fn four_broken_vectors_do_not_hold_up_a_good_one() {
    let it = project("broken", 8005, "flux", "");
    // On a busy machine the drain would retire the broken vectors before they are inspected.
    run(&it.kubectl("annotate stage dev konfidence.cloud/drain-period=1h"));
    let (crash, no_image) =
        (r#"sed -i 's/command: .*/command: ["false"]/' web.yaml"#, "sed -i 's/busybox:1/busybox:none/' web.yaml");
    let mut broken = Vec::new();
    for (version, edit) in [("1.0.1", no_image), ("1.0.2", crash), ("1.0.3", no_image), ("1.0.4", crash)] {
        broken.push(it.release(version, edit));
        until(&it.kubectl("get deployments -o name"), &broken.last().unwrap().replace("dev", "web"));
    }
    let status = it.until_status_says("HealthCheckFailed");
    assert!(
        status.contains(&broken[3].replace("dev", "Deployment/broken-lab/web")) && !status.contains(r"\n"),
        "{status}"
    );
    until(command_in(&status, "kubectl"), "CrashLoopBackOff");

    it.release("1.1.0", "");
    until_served(it.port, "1.1.0");
    // Flux has stopped waiting for those that stay for inspection, and their pods are still there.
    for id in &broken[1..] {
        run(&it.kubectl(&format!("wait kustomization/{id} --for condition=Ready --timeout 2m")));
        let explained = run(&format!("konfidence explain vectordeployment/{id} -n broken-lab"));
        assert!(
            explained.contains("Superseded") && run(command_in(&explained, "kubectl")).contains("0/1"),
            "{explained}"
        );
    }
    run(&it.kubectl("annotate stage dev konfidence.cloud/drain-period-"));
    it.until_removed(&broken[0]);
}

/// R91, R96
#[test]
#[ignore = "runs on a node"]
fn a_service_with_pods_of_another_vector_gets_no_traffic() {
    let it = project("mixed", 8006, "flux", "/patches:/,$d");
    let first = it.release("1.0.0", "");
    assert_eq!(it.active_id(), first);
    it.release("1.1.0", "");
    assert!(it.until_status_says("BackendOfAnotherVector").contains(&format!("of the vector {first}")));
    assert_eq!(it.active_id(), first);

    // The remedy works although the active vector's Service also selects the new pods.
    it.add_template("mixed", "cat examples/deployer/flux.yaml", "");
    it.release("1.2.0", "");
    until_served(it.port, "1.2.0");
}

/// R45, R56, R70, R97
#[test]
#[ignore = "runs on a node"]
fn a_vector_whose_pods_die_is_neither_ready_nor_promoted() {
    let it = project("dying", 8007, "flux", "");
    // Each pod is unready while it has a certain file. Flux looks again only after ten minutes.
    let probe = r#"sed -i 's|tcpSocket: .*|exec: {command: [test, "!", -e, /tmp/dead]}|; s/periodSeconds: 2/periodSeconds: 1/' *.yaml"#;
    let set_dead = |deployment: &str, command: &str| {
        run(&it.kubectl(&format!("exec deployment/{deployment} -- {command} /tmp/dead")))
    };
    let old = it.release("1.0.0", "");
    until_served(it.port, "1.0.0");
    it.release("1.0.1", "sed -i 's/targetPort: 8080/targetPort: none/' web.yaml");
    it.until_status_says("BackendNotReady");
    let id = it.release("1.1.0", probe);
    until(&it.kubectl("get stage dev -o jsonpath={.status.active.vectorDeployment}"), &id);
    set_dead(&id.replace("dev", "web"), "touch");
    run(&it.kubectl("wait stage/dev --for condition=Serving=false --timeout 1m"));

    run(r"kubectl create -f - <<END
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: dying-lab, name: prod}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: dying, name: to-prod, annotations: {konfidence.cloud/require-source-active: 5s}}
spec: {source: {kind: Stage, landscape: lab, name: dev}, target: {kind: Stage, landscape: lab, name: prod}, requireApproval: false}
END");
    until("konfidence explain stage/dev -n dying-lab", "stays while the active vector is not ready");
    // The vector with the wrong port never had traffic, so its retirement shows that the drain is over.
    until(&it.kubectl("get stageversions -o name | wc -l | sed 's/.*/versions=&./'"), "versions=2.");
    run(&it.kubectl(&format!("get deployment {}", old.replace("dev", "web"))));
    let in_prod = it.kubectl("get stage prod -o jsonpath={.spec.vector}");
    assert_eq!(run(&in_prod), "");

    set_dead(&id.replace("dev", "web"), "rm");
    until(&in_prod, "app:1.1.0");
    it.until_removed(&old);
    set_dead(&id.replace("dev", "cart"), "touch");
    it.until_status_says(&format!("Service {} of the active vector", id.replace("dev", "cart")));
}

/// Returns the command in backticks that a message suggests.
fn command_in<'a>(message: &'a str, program: &str) -> &'a str {
    let mut commands = message.split('`').skip(1).step_by(2);
    commands.find(|command| command.starts_with(program)).unwrap_or_else(|| panic!("no {program} in {message}"))
}

/// R89
#[test]
#[ignore = "runs on a node"]
fn a_failed_job_holds_its_vector_although_it_would_delete_itself() {
    let it = project("job", 8008, "flux", "");
    let pod = "{restartPolicy: Never, containers: [{name: job, image: '$BUSYBOX', command: [sh, -c, exit 1]}]}";
    let spec = format!("{{ttlSecondsAfterFinished: 0, backoffLimit: 0, template: {{spec: {pod}}}}}");
    it.release(
        "1.0.0",
        &format!(
            r#"printf '%s\n' 'apiVersion: batch/v1' 'kind: Job' 'metadata: {{name: migrate}}' "spec: {spec}" >job.yaml
            rm kustomization.yaml"#
        ),
    );
    it.until_status_says("status: 'Failed'");
    assert_eq!(run(&it.kubectl("get jobs -o 'jsonpath={..ttlSecondsAfterFinished}{.items[*].status.failed}'")), "1");
}
