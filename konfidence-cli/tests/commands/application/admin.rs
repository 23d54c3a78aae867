//! `install`, `setup` and a CI job's login, on a real API server without a kubelet. `tests/node` has them with pods.

use browser::node::Packages;
use real_apiserver::definitions::{FLUX_HELM, FLUX_KUSTOMIZE, FLUX_SOURCE, GATEWAY_API};
use real_apiserver::{Disk, Role, Server};
use serde_json::Value;

use super::layout::{INGRESS, ROUTE, SERVICE};
use super::{CONFIG, Work, assert_has, assert_refused};
use crate::support::{Ended, eventually};

const DEPLOYER: &str = "system:serviceaccount:shop-dev:konfidence-deployer";
const INSTALL: &str = "konfidence install --registry registry.example --image registry.example/konfidence:1 --no-login";

/// A user's folder, with a registry and a real API server.
pub(super) struct Admin {
    work: Work,
    server: Server,
}

impl Admin {
    pub(super) fn start(work: Work, flags: &[&str]) -> Option<Self> {
        let server = real_apiserver::is_available().then(|| Server::start_with(Disk::Unsynced, flags).unwrap())?;
        Some(Self { work: work.serving(), server })
    }

    pub(super) fn sh(&self, script: &str) -> Ended {
        self.work.sh(&format!("export KUBECONFIG={}\n{script}", self.server.kubeconfig(Role::Admin).display()))
    }

    /// Applies the definitions of Flux and the manifests that `install` exports.
    pub(super) fn equip(&self) {
        for definitions in [FLUX_SOURCE, FLUX_KUSTOMIZE, FLUX_HELM, GATEWAY_API] {
            self.sh(&format!("kubectl apply --server-side -f {}", definitions.fetch().unwrap().display())).ok();
        }
        self.sh(&format!(
            "{INSTALL} --export | kubectl apply --server-side -f -; kubectl wait crds --all --for condition=Established"
        ))
        .ok();
    }
}

/// D144, D145, D171
#[test]
fn each_mistake_gets_its_cause_and_remedy_before_the_first_write() {
    let Some(admin) = Work::with(&[("app/a.yaml", CONFIG)]).and_then(|work| Admin::start(work, &[])) else { return };
    assert_refused(&admin.sh(&format!("{INSTALL} --server https://localhost:1")), &["start the cluster"]);
    assert_refused(&admin.sh(&format!("{INSTALL} --as anna")), &["anna may not create", "as an admin"]);
    assert_refused(&admin.sh("konfidence install --registry registry.example"), &["built from source", "--image"]);
    assert_refused(&admin.sh(INSTALL), &["Flux is not installed", "--without-flux"]);
    assert_refused(
        &admin.sh(&format!("{INSTALL} --without-flux --set replicas=many")),
        &["replicas", "nothing was changed"],
    );
    admin.sh(&format!("kubectl apply --server-side -f {}", FLUX_SOURCE.fetch().unwrap().display())).ok();
    assert_refused(&admin.sh(INSTALL), &["upgrade it to 2.9"]);
    assert_refused(&admin.sh("init; konfidence setup --yes"), &["run `konfidence install` first"]);
    assert_eq!(admin.sh("kubectl get namespaces konfidence-system shop --ignore-not-found").ok(), "");

    admin.equip();
    assert_refused(&admin.sh(INSTALL), &["is no Helm release", "--export"]);
    assert_refused(&admin.sh("konfidence setup --yes --as anna"), &["anna may not create"]);
    let quota =
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: a, namespace: shop}, spec: {hard: {pods: many}}}";
    let edited = format!("(cat setup.yaml; echo '---\n{quota}') >edited.yaml; konfidence setup --yes edited.yaml");
    assert_refused(&admin.sh(&edited), &["ResourceQuota a is refused", "nothing was changed"]);
    assert_refused(&admin.sh("konfidence setup </dev/null"), &["add --yes"]);
    assert_refused(&admin.sh("echo n | konfidence setup"), &["nothing was changed"]);
    assert_eq!(admin.sh("kubectl get namespace shop --ignore-not-found").ok(), "");
    let summary = admin.sh("echo y | konfidence setup").ok();
    assert!(
        summary.lines().count() < 16 && summary.contains("a push goes to dev, then to prod after an approval"),
        "{summary}"
    );
    assert_has(&summary, &["the policy prod has one approval for prod", "created "]);
    assert_has(&admin.sh("konfidence setup --yes").ok(), &["has all objects of this file already"]);
    let neighbour = "sed -i 's/^project: .*/project: other/; s/^  dev:.*/  dev: {namespace: shop-dev}/' konfidence.yaml
        konfidence init --setup-only; konfidence setup --yes";
    assert_refused(&admin.sh(neighbour), &["shop-dev is a stage of the project shop", "nothing was changed"]);
}

#[test]
fn d122_a_bound_namespace_admits_only_its_own_hosts() {
    let Some(admin) = Work::with(&[("app/a.yaml", SERVICE)]).and_then(|work| Admin::start(work, &[])) else { return };
    admin.equip();
    admin.sh("init --stages dev; konfidence setup --yes; kubectl annotate namespace shop-dev konfidence.cloud/bound-hosts='a.example,*.dev.example'").ok();
    let create = |object: &str| {
        admin.sh(&format!("echo '---\n{object}' | kubectl -n shop-dev --as {DEPLOYER} create --dry-run=server -f -"))
    };
    eventually("the policy is in force", || create(INGRESS).stderr.contains("bound-hosts"));
    for (object, without) in [(INGRESS, "host: shop.example, "), (ROUTE, "hostnames: [shop.example], ")] {
        for (host, is_admitted) in
            [("a.example", true), ("b.dev.example", true), ("shop.example", false), ("xdev.example", false)]
        {
            assert_eq!(
                create(&object.replace("shop.example", host)).code == Some(0),
                is_admitted,
                "{host} in {object}"
            );
        }
        assert_has(&create(&object.replace(without, "")).stderr, &["bound-hosts"]);
    }
    admin.work.write("app/b.yaml", INGRESS);
    let doctor = admin.sh("kubectl label namespace shop-dev pod-security.kubernetes.io/enforce-; konfidence doctor");
    assert_has(&doctor.stdout, &["a push can run a privileged pod in shop-dev"]);
    assert_refused(&admin.sh("konfidence push"), &["is bound to the hosts"]);
}

#[tokio::test]
async fn d146_the_written_job_pushes_with_its_openid_token_and_cannot_approve() {
    let what = "a CI job's login";
    let (Some(work), Some(packages)) = (Work::with(&[("app/a.yaml", CONFIG)]), Packages::fetch(what)) else { return };
    if !real_apiserver::tools::has(&["actionlint", "openssl"], what) {
        return;
    }
    work.sh("openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=localhost \
        -addext subjectAltName=DNS:localhost -addext basicConstraints=critical,CA:FALSE")
        .ok();
    let (_provider, issuer) = packages.provider_with_tls(&work.folder).await;
    let page = include_str!("../../../../docs/logins.md").split("```yaml").nth(1).unwrap().split("```").next().unwrap();
    let mut config: Value = serde_saphyr::from_str(page).unwrap();
    config["jwt"][0]["issuer"]["url"] = issuer.clone().into();
    config["jwt"][0]["issuer"]["certificateAuthority"] = work.sh("cat tls.crt").ok().into();
    work.write("authentication.yaml", &config.to_string());
    let flag = format!("--authentication-config={}/authentication.yaml", work.folder.display());
    let Some(admin) = Admin::start(work, &[&flag]) else { return };
    admin.equip();
    admin
        .sh("init --ci github=acme@1/shop@2; konfidence setup --yes; actionlint .github/workflows/konfidence.yml")
        .ok();

    let workflow = admin.work.objects("cat .github/workflows/konfidence.yml").remove(0);
    // No controller runs, so there is nothing to wait for.
    let step = workflow["jobs"]["push"]["steps"][3]["run"].as_str().unwrap().replace(" --wait", "");
    let job = |branch: &str, script: &str| {
        admin.work.sh(&format!(
            "export RUNNER_TEMP=$PWD SSL_CERT_FILE=$PWD/tls.crt SERVER={} SERVER_CA=\"$(cat {})\" ACTIONS_ID_TOKEN_REQUEST_TOKEN=job \
                ACTIONS_ID_TOKEN_REQUEST_URL='{issuer}/job?subject=repo:acme@1/shop@2:ref:refs/heads/{branch}'\n{script}",
            admin.server.url(),
            admin.server.certificate().display()
        ))
    };
    eventually("the server knows the issuer", || {
        job("other", &step).stderr.contains("github:repo:acme@1/shop@2:ref:refs/heads/other")
    });
    assert_has(&job("main", &step).ok(), &["published it to project shop"]);
    let may = "kubectl --kubeconfig kubeconfig -n shop auth can-i patch vectorpromotions --subresource status";
    assert_eq!(job("main", may).stdout, "no\n");
    assert!(!admin.work.sh("cat kubeconfig").ok().contains("token:"));
}

/// D263, D264
#[test]
fn setup_gives_flux_an_empty_login_and_the_private_authority() {
    let work =
        Work::with(&[("app/a.yaml", CONFIG)]).filter(|_| real_apiserver::tools::has(&["openssl"], "an authority"));
    let Some(admin) = work.and_then(|work| Admin::start(work, &[])) else { return };
    admin.equip();
    admin
        .sh("openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /CN=ca; init --stages dev")
        .ok();
    assert_has(
        &admin.sh("konfidence setup --yes --ca-file ca.crt").ok(),
        &["Flux trusts the CA of --ca-file in shop-dev"],
    );
    // A later run without the option takes nothing away.
    admin.sh("konfidence setup --yes").ok();
    let entry = |secret: &str| {
        admin.sh(&format!("kubectl -n shop-dev get secret {secret} -o 'jsonpath={{.data.*}}' | base64 -d")).ok()
    };
    let named =
        admin.sh("kubectl -n shop-dev get deploymenttarget application -o 'jsonpath={.spec.registryCaSecret}'").ok();
    assert_eq!(entry(&named), admin.sh("cat ca.crt").ok());
    assert_eq!(entry("registry-login"), r#"{"auths":{}}"#);
}

/// The test answers in Flux's place, with the messages of source-controller 1.9.
#[test]
fn d265_doctor_has_flux_fetch_and_leaves_nothing_behind() {
    let Some(admin) = Work::with(&[("app/a.yaml", CONFIG)]).and_then(|work| Admin::start(work, &[])) else { return };
    admin.equip();
    admin.sh(r#"init --stages dev; konfidence setup --yes
        kubectl create deployment source-controller --image none
        kubectl label deployment source-controller app.kubernetes.io/part-of=flux
        kubectl patch deployment source-controller --subresource status -p '{"status": {"replicas": 1, "readyReplicas": 1, "availableReplicas": 1}}'"#)
        .ok();
    let doctor = |status: &str, message: &str| {
        let ready = serde_json::json!({"type": "Ready", "status": status, "reason": "Any", "message": message, "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let script = format!(
            "konfidence doctor & until source=$(kubectl -n shop-dev get ocirepositories -o name | grep .); do kill -0 $!; sleep 0.1; done
            kubectl -n shop-dev patch $source --subresource status --type merge -p '{{\"status\": {{\"conditions\": [{ready}]}}}}'; wait"
        );
        admin.sh(&script).ok()
    };
    let absent = "failed to determine artifact digest: MANIFEST_UNKNOWN: manifest unknown";
    assert_has(&doctor("False", absent), &["ok       Flux in shop-dev reaches"]);
    let untrusted = doctor("False", "tls: failed to verify certificate: x509: certificate signed by unknown authority");
    assert_has(&untrusted, &["missing  Flux in shop-dev cannot fetch", "--ca-file to `konfidence setup`"]);
    admin.sh("konfidence push --no-publish").ok();
    assert_has(&doctor("False", absent), &["missing  Flux in shop-dev cannot fetch"]);
    assert_has(&doctor("True", "stored artifact"), &["ok       Flux in shop-dev has fetched"]);
    assert_eq!(admin.sh("kubectl get ocirepositories -A -o name").ok(), "");
    let lacking = admin.sh("kubectl -n shop-dev delete secret registry-login; konfidence doctor");
    assert_has(&lacking.stdout, &["needs the Secret registry-login"]);
}

#[test]
fn v118_a_grant_outlasts_a_servers_limit_on_tokens() {
    let start = |work| Admin::start(work, &["--service-account-max-token-expiration=24h"]);
    let Some(admin) = Work::with(&[("app/a.yaml", CONFIG)]).and_then(start) else { return };
    admin.sh("kubectl create namespace konfidence-system").ok();
    let grant = "konfidence cluster grant dev --from-context test --project shop";
    assert_has(&admin.sh(&format!("{grant} --duration 720h 2>&1")).ok(), &["expires early"]);
    assert_eq!(admin.sh("kubectl -n konfidence-access get secrets -o name").ok(), "");

    let said = admin.sh(grant).ok();
    assert_has(&said, &["valid until you delete the Secret konfidence-access/shop-token-"]);
    assert_eq!(admin.sh(grant).ok(), said);
    admin
        .sh(r"kubectl -n konfidence-system get secret git-shop -o 'jsonpath={.data.cluster\.dev}' | base64 -d >granted")
        .ok();
    let read = || admin.sh("kubectl --kubeconfig granted get pods -A");
    eventually("the token works", || read().code == Some(0));
    admin.sh("kubectl -n konfidence-access delete secrets --all").ok();
    eventually("the token is revoked", || read().stderr.contains("logged in"));
}
