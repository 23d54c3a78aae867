//! `examples/two-services` under eight clients, while the link to the hub is cut and the hub loses its data.

use std::time::Duration;

use super::Hub;
use crate::clients::{BROKEN, Clients, Door, until_served};
use crate::project::Project;
use crate::rollouts::start_prometheus;
use crate::{guide, shell};

const PROJECT: Project = Project { name: "far", port: 8009 };
const PROD: Door = Door { port: PROJECT.port, host: "node", stage: "prod", may_lack_id: false };
const CREATE_PROD: &str = "kubectl -n far-eu create -f - <<<'---
{apiVersion: konfidence.cloud/v1alpha1, kind: Stage, metadata: {name: prod}, spec: {}}'";
/// Prints the example's rollout with short steps, and a latency that a busy machine keeps.
const POLICY: &str = "sed 's/shop/far/; s/lab/eu/; s/dev/prod/; s/2m/8s/; s/10m/20s/; s/15s/4s/; s/max: 0.5/max: 30, topBucket: 60s/' \
    $REPOSITORY/examples/two-services/policy.yaml";
const RESTART_AGENT: &str = "kubectl --context eu -n konfidence-system delete pods --all";
const ACTIVE: &str = "kubectl -n far-eu get stage prod -o jsonpath={.status.active.vector}";
const ROUTED: &str = r"kubectl --context eu -n far-eu get httproute konfidence-stage-prod -o 'jsonpath={.metadata.annotations.konfidence\.cloud/vector}'";

/// A policy in the agent's cluster that keeps Traefik from reporting a route as programmed, and so the agent from its commit.
const WITHHOLD: &str = "-f - <<'END'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: withhold}
spec:
  matchConstraints: {resourceRules: [{apiGroups: ['*'], apiVersions: ['*'], operations: [UPDATE], resources: [httproutes/status]}]}
  validations: [{expression: 'false'}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: withhold}
spec: {policyName: withhold, validationActions: [Deny]}
END
";

impl Hub {
    fn install(&self) {
        self.run(
            "helm install konfidence $CHART -n konfidence-system --create-namespace \
                --set image.repository=$KONFIDENCE_IMAGE,image.tag=$KONFIDENCE_TAG \
                --set domains.delivery.enabled=true,domains.policy.enabled=true,domains.history.enabled=true,domains.cluster.enabled=true",
        );
        self.start_controllers();
        self.until("kubectl apply -f $REPOSITORY/tests/node/tests/pods/clusters/project.yaml", "");
    }

    /// Joins, installs or upgrades the agent, and returns what the first has printed.
    fn join(&self) -> String {
        self.run(
            "konfidence cluster join eu --landscape far/eu --hub-url $HUB_URL
            helm --kube-context eu upgrade --install konfidence-agent $CHART -n konfidence-system -f eu.values.yaml --wait >&2 \
                --set image.pullSecrets[0].name=registry-login \
                --set domains.agent.servers.main=http://10.99.0.1:9090,domains.agent.servers.gateway=http://10.99.0.1:8009",
        )
    }

    /// Waits until `Ready` and `Serving` of prod have this status, and the first this reason.
    #[track_caller]
    fn until_prod_is(&self, status: &str, reason: &str) {
        let field = |type_: &str, field: &str| format!(r#"{{.status.conditions[?(@.type=="{type_}")].{field}}}"#);
        let fields = [field("Ready", "status"), field("Serving", "status"), field("Ready", "reason")].join(" ");
        self.until(
            &format!("kubectl -n far-eu get stage prod -o 'jsonpath={fields}'"),
            &format!("{status} {status} {reason}"),
        );
    }

    /// Takes a version through dev, as whose deployer it acts, and through both approvals.
    fn release(&self, version: &str, edit: &str) {
        PROJECT.push(version, version, edit);
        self.run(&format!("konfidence -n far publish far {version}"));
        let named = |kind: &str| {
            format!(
                r#"kubectl get {kind} -o 'jsonpath={{.items[?(@.spec.vector=="registry.test/far/app:{version}")].metadata.name}}'"#
            )
        };
        let id = self.until(&named("-n far-lab vectordeployments"), "dev-");
        let ready = "{type: Ready, status: 'True', reason: Up, message: '', observedGeneration: 1, lastTransitionTime: '2026-01-01T00:00:00Z'}";
        self.run(&format!(r#"kubectl -n far-lab patch vectordeployment {id} --subresource status --type merge -p "status: {{conditions: [{ready}]}}""#));
        let promotion = self.until(&(named("-n far vectorpromotions") + " | grep -o 'to-prod-[0-9]*'"), "to-prod-");
        for user in ["anna", "ben"] {
            assert!(!self.run("kubectl -n far-eu get stage prod -o jsonpath={.spec.vector}").contains(version));
            self.until(&format!("konfidence --as {user} -n far approve {}", promotion.trim()), "");
        }
    }
}

/// Gives the node what the admin of an agent's cluster provides. `printed` is the output of `join`.
fn prepare_landscape(printed: &str) {
    let commands: Vec<_> = printed.lines().filter(|line| line.starts_with("  kubectl")).collect();
    let gateway = guide::blocks("2.", "sh")[1].replace("shop-lab", "far-eu").replace("$GATEWAY_PORT", "8009");
    PROJECT.add_template("far", "cat examples/deployer/flux.yaml", "");
    shell::run(&format!(
        r#"{}{}
        sed '1,/template: two-services/d; s/shop-lab/far-eu/' examples/two-services/landscape.yaml | kubectl apply -f -
        store_login far-eu
        kubectl -n far-eu patch serviceaccount default -p '{{"imagePullSecrets": [{{"name": "registry-login"}}]}}'
        sed "s|image: .*|image: $BUSYBOX|; s|gateway.example|10.99.0.1:8009|" examples/two-services/smoke-test.yaml | kubectl apply -f -
        {gateway}"#,
        guide::blocks("1.", "sh")[0],
        commands.join("\n")
    ));
}

/// Asserts that the clients get `version` alone.
#[track_caller]
fn assert_only(clients: &Clients, version: &str) {
    // Traefik applies changes at most every two seconds.
    std::thread::sleep(Duration::from_secs(4));
    clients.take();
    (0..3).for_each(|_| clients.until_all_see(version));
    assert!(clients.take().iter().all(|it| it == version));
}

/// L6, L9, L11, L12, L13, L14, L16, L18, L20, L23
#[test]
#[ignore = "runs on a node"]
fn prod_keeps_serving_whatever_happens_to_the_hub() {
    let mut hub = Hub::start();
    shell::run(&format!(
        "{}kubectl create namespace konfidence-system; store_login konfidence-system",
        guide::blocks("1.", "sh")[0]
    ));
    hub.install();
    hub.run(CREATE_PROD);
    hub.until_prod_is("Unknown", "UnknownCluster");
    let printed = hub.join();
    hub.until("konfidence explain stage/prod -n far-eu", "namespace far-eu is missing");
    prepare_landscape(&printed);
    hub.release("1.0.0", "");
    until_served(PROD, "1.0.0");
    hub.until_prod_is("True", "");
    let clients = Clients::pausing(PROD, Duration::from_millis(500));
    the_token_has_no_further_rights(&hub);
    hub.with_data("cp -a $etcd backup");
    start_prometheus();

    cuts(&hub, &clients);
    hub.run(&format!("{POLICY} | sed '/smoke/d; /reachable/d; s/8s/2m/' | kubectl apply -f -"));
    hub.release(BROKEN, r"sed -i 's/Content-Type/Status: 500 Burnt\\r\\n&/' web.yaml");
    hub.until("konfidence status -n far", "check errors failed at 10% of the traffic");
    hub.until("konfidence -n far history stage/prod", "check errors failed");
    assert_only(&clients, "1.1.0");

    restores(&mut hub, &clients);
    clients.take();
    clients.finish(&["1.1.0"]);
    hub.refuses("konfidence cluster remove eu", "remove-from=eu");
    hub.run("kubectl -n far-eu annotate stage prod konfidence.cloud/remove-from=eu");
    hub.until("kubectl --context eu -n far-eu get anchors,httproutes,deployments,jobs 2>&1", "No resources found");
    hub.until("konfidence cluster remove eu", "its tokens are revoked");
    assert_eq!(
        hub.run("kubectl get sa,leases,roles,rolebindings,clusterrolebindings -A -l konfidence.cloud/cluster -o name"),
        ""
    );
}

fn the_token_has_no_further_rights(hub: &Hub) {
    hub.run("cp $KUBECONFIG agent.kubeconfig; kubectl --kubeconfig agent.kubeconfig config set-credentials hub --token $(grep -o 'eyJ.*' eu.values.yaml)");
    let kubectl = "kubectl --kubeconfig agent.kubeconfig";
    hub.run(&format!("{kubectl} -n far-eu get stage prod"));
    for (request, denial) in [
        ("-n far-lab get stages", "cannot list"),
        ("-n far-eu get secrets", "cannot list"),
        ("-n konfidence-system get lease konfidence-policy", "cannot get"),
        ("-n far-eu patch stage prod --type merge -p 'spec: {vector: mine}'", "denied request"),
        ("-n far-eu annotate stage prod konfidence.cloud/allowance={}", "denied request"),
        ("-n far-eu annotate stage prod konfidence.cloud/accepted={}", "denied request"),
        ("-n far-eu label stage prod owner=me", "an agent may change nothing of a Stage"),
        ("-n far-eu delete deploymenttarget services", "cannot delete"),
        ("create --raw /apis/konfidence.cloud/v1alpha1/namespaces/far/gaterecords -f - <<<{}", "cannot create"),
    ] {
        hub.refuses(&format!("{kubectl} {request}"), denial);
    }
}

fn cuts(hub: &Hub, clients: &Clients) {
    hub.link.cut(true);
    hub.run(RESTART_AGENT);
    hub.until_prod_is("Unknown", "AgentSilent");
    hub.until("konfidence status -n far", "cluster eu was last in contact at");
    hub.until("konfidence cluster list", "AgentSilent");
    hub.until("curl -s localhost:8180/metrics", r#"konfidence_cluster_last_contact_timestamp_seconds{cluster="eu"} 1"#);
    hub.link.cut(false);
    hub.until_prod_is("True", "");

    hub.run(&format!(
        "{POLICY} | kubectl apply -f -; kubectl -n far wait stagepolicy canary --for condition=Ready --timeout 2m"
    ));
    hub.release("1.1.0", "");
    let step = || {
        hub.until("konfidence status -n far", "step 3 of 3: it has 50%");
        clients.until_all_see("1.1.0");
    };
    step();
    hub.link.cut(true);
    hub.until(
        "kubectl --context eu -n konfidence-system logs -l app.kubernetes.io/name=konfidence",
        "switched back to the active vector",
    );
    assert_only(clients, "1.0.0");
    hub.run(RESTART_AGENT);
    hub.until_prod_is("Unknown", "AgentSilent");
    hub.link.cut(false);
    step();

    hub.run(&format!("kubectl --context eu create {WITHHOLD}"));
    // The API server takes a second to load a policy, in which the flip would be committed.
    let probe = "patch httproute konfidence-stage-prod --subresource status --type merge -p {} --dry-run=server";
    hub.until(&format!("! kubectl --context eu -n far-eu {probe} 2>&1"), "withhold");
    hub.until("konfidence -n far continue stage/prod --step 3", "");
    hub.until(ROUTED, ":1.1.0");
    assert_only(clients, "1.1.0");
    assert!(hub.run(ACTIVE).ends_with(":1.0.0"), "the commit is not withheld");
    hub.link.cut(true);
    hub.run(RESTART_AGENT);
    hub.until(ROUTED, ":1.0.0");
    assert_only(clients, "1.0.0");
    hub.until_prod_is("Unknown", "AgentSilent");
    assert!(hub.run(ACTIVE).ends_with(":1.0.0"));
    hub.run(&format!("kubectl --context eu delete {WITHHOLD}"));
    hub.link.cut(false);
    hub.until(ACTIVE, ":1.1.0");
    hub.until_prod_is("True", "");
}

fn restores(hub: &mut Hub, clients: &Clients) {
    let running =
        "kubectl --context eu -n far-eu get anchors,httproutes,kustomizations,deployments -o jsonpath={..metadata.uid}";
    let before = hub.run(running);
    hub.with_data("rm -r $etcd");
    hub.refuses("konfidence doctor --context eu", "the hub refuses the agent's token");
    hub.install();
    hub.join();
    hub.until("konfidence cluster list", "it keeps running the Stage far-eu/prod");
    hub.run(CREATE_PROD);
    hub.until_prod_is("Unknown", "HubDiffers");

    hub.with_data("rm -r $etcd; cp -a backup $etcd");
    hub.start_controllers();
    hub.join();
    hub.until_prod_is("Unknown", "HubDiffers");
    hub.refuses(
        "konfidence cluster resume stage/prod -n far-eu",
        "app:1.0.0, and its cluster serves registry.test/far/app:1.1.0",
    );
    assert_eq!(hub.run(running), before);
    assert_only(clients, "1.1.0");

    hub.release("1.1.0", "");
    hub.until("konfidence cluster resume stage/prod -n far-eu", "follows the Stage prod again");
    hub.until_prod_is("True", "");
}
