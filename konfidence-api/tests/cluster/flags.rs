//! The flags of the binary and the values of the chart.

use std::fs;
use std::time::Duration;

use browser::{Api, Process, until};
use real_apiserver::tools;
use serde_json::json;
use tempfile::TempDir;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use crate::installation::{Installation, attempt, binary, free_port};

#[test]
fn w6_unsafe_flags_are_refused_with_the_remedy() {
    for (flags, remedy) in [
        ("--listen 0.0.0.0:0 --public-url https://k.example", "give --tls-cert and --tls-key, or --behind-proxy"),
        ("--listen 127.0.0.1:0 --public-url http://k.example", "it must begin with https://"),
        ("--listen 127.0.0.1:0 --public-url https://k.example/console", "needs a host of its own"),
        (
            "--listen 127.0.0.1:0 --public-url https://k.example --tls-cert /dev/null --tls-key /dev/null",
            "not a certificate",
        ),
        ("--listen 127.0.0.1:0 --public-url https://k.example --namespaces bakery", "has to see all namespaces"),
        (
            "--listen 127.0.0.1:0 --public-url https://k.example --oidc-issuer http://id.example --oidc-client-id k",
            "https://",
        ),
    ] {
        let ended = binary(TempDir::new().unwrap().path()).args(flags.split(' ')).output().unwrap();
        assert!(
            !ended.status.success() && String::from_utf8_lossy(&ended.stderr).contains(remedy),
            "{flags}: {ended:?}"
        );
    }
}

#[test]
fn w120_an_older_cluster_needs_a_choice_of_impersonation() {
    if !tools::has(&["helm"], "the chart's api") {
        return;
    }
    let folder = TempDir::new().unwrap();
    let render = |mode: &str| {
        let values =
            format!("api.enabled=true,api.behindProxy=true,api.publicUrl=https://k.example,api.impersonation={mode}");
        attempt(folder.path(), &format!("helm template k deploy/chart --kube-version 1.35.2 --set {values}"))
    };
    assert!(render("constrained").unwrap_err().contains("set api.impersonation to none"));
    let (none, unrestricted) = (render("none").unwrap(), render("unrestricted").unwrap());
    assert!(none.contains("- --read-only") && !none.contains("impersonate"));
    assert!(unrestricted.contains(r#""verbs":["impersonate"]"#) && !unrestricted.contains("--read-only"));
}

#[test]
fn w54_the_chart_fits_openshift_and_a_proxy() {
    if !tools::has(&["helm"], "the chart's api") {
        return;
    }
    let folder = TempDir::new().unwrap();
    let render = |options: &str| {
        let values = "api.enabled=true,api.behindProxy=true,api.publicUrl=https://k.example,api.impersonation=none,\
                      api.oidc.issuer=https://id.example,api.oidc.clientId=k,extraEnv[0].name=OVEN,\
                      extraEnv[1].name=HTTPS_PROXY,extraEnv[1].value=http://proxy.example:3128";
        attempt(folder.path(), &format!("helm template k deploy/chart --set '{values}' {options}")).unwrap()
    };
    let api = render("--show-only templates/api.yaml");
    for part in ["{protocol: UDP, port: 5353}", "{protocol: TCP, port: 3128}", "HTTPS_PROXY", "runAsUser"] {
        assert!(api.contains(part) && !api.contains("OVEN"), "{part}: {api}");
    }
    let openshift = "--api-versions security.openshift.io/v1";
    assert!(!render(openshift).contains("65532"));
    assert!(render(&format!("{openshift} --set podSecurityContext.runAsUser=1000")).contains(r#""runAsUser":1000"#));
}

#[tokio::test]
async fn w54_the_issuer_is_reached_through_the_proxy() {
    let folder = TempDir::new().unwrap();
    let (proxy, port) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), free_port());
    let kubeconfig = "current-context: a\ncontexts: [{name: a, context: {cluster: a}}]\n\
                      clusters: [{name: a, cluster: {server: 'http://127.0.0.1:1'}}]";
    fs::write(folder.path().join("api"), kubeconfig).unwrap();
    let flags = format!(
        "--listen 127.0.0.1:{port} --public-url http://127.0.0.1:{port} --oidc-issuer https://id.example --oidc-client-id k"
    );
    let mut command = binary(folder.path());
    command.args(flags.split(' '));
    command.env("HTTPS_PROXY", format!("http://{}", proxy.local_addr().unwrap())).env("NO_PROXY", "");
    let mut process = Process::start(&mut command);
    process.after("listening").await;
    let api = Api::new(&format!("http://127.0.0.1:{port}"));
    let first_bytes = async {
        let mut request = [0; 22];
        proxy.accept().await.unwrap().0.read_exact(&mut request).await.unwrap();
        request
    };
    let request = tokio::select! {
        biased;
        request = first_bytes => request,
        reply = api.send("GET", "/auth/login", "") => panic!("{reply:?}"),
    };
    assert_eq!(&request, b"CONNECT id.example:443");
}

pub(crate) async fn tls_is_reloaded_and_namespaces_confine(it: &Installation) {
    let (folder, port) = (it.folder.path(), free_port());
    let renew = || {
        let pair = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        fs::write(folder.join("tls.key"), pair.signing_key.serialize_pem()).unwrap();
        fs::write(folder.join("tls.crt"), pair.cert.pem()).unwrap();
    };
    renew();
    let flags = format!(
        "--listen 127.0.0.1:{port} --public-url https://localhost:{port} --tls-cert tls.crt --tls-key tls.key \
         --domains promotion --namespaces mill,mill-lab --read-only"
    );
    let mut process = Process::start(binary(folder).current_dir(folder).args(flags.split(' ')));
    process.after("listening").await;
    let token = it.token("fleet-admin");
    let kubectl = |request: &str| {
        let server = format!("--kubeconfig /dev/null -s https://localhost:{port} --certificate-authority $T/tls.crt");
        attempt(folder, &format!("kubectl {server} --token {token} get --raw /konfidence/v1{request} 2>&1"))
    };
    until(async || kubectl("/me").and_then(|me| if me.contains(r#""projects":["mill"]"#) { Ok(()) } else { Err(me) }))
        .await;
    renew();
    let flow = kubectl("/projects/mill/flows/gated -v 8").unwrap();
    assert!(flow.contains("actions are disabled") && flow.contains("Strict-Transport-Security: max-age="), "{flow}");
    assert!(kubectl("/projects/admin/flows").unwrap_err().contains("NotFound"));
}

pub(crate) async fn an_action_outlasts_its_client_and_a_signal(it: &mut Installation) {
    let approver = it.client("fleet-approver");
    it.publish("mill", "menu:3");
    approver.until("/projects/mill/flows/gated", "/candidates/0/name", "gated-3").await;
    // A client with connections of its own, which close when it gives up.
    let leaving = Api::new(it.api.origin()).with("authorization", &format!("Bearer {}", it.token("fleet-approver")));
    leaving.get("/me").await.ok();
    let server = it.server.process_ids().unwrap();
    it.run(&format!("kill -STOP {} {}", server[0], server[1]));
    let approval = leaving.post("/projects/mill/promotions/gated-3/approve", "*", json!({}));
    assert!(tokio::time::timeout(Duration::from_secs(2), approval).await.is_err());
    it.process.signal("TERM");
    it.process.after("draining").await;
    it.run(&format!("kill -CONT {} {}", server[0], server[1]));
    assert!(it.process.ended().await.success());
    let approved_by = it.run("kubectl -n mill get vectorpromotion gated-3 -o jsonpath={..approvedBy}");
    assert_eq!(approved_by, "system:serviceaccount:default:fleet-approver");
}
