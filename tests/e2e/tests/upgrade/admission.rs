//! Admission on a real server: a tenant's webhook, and the policy for approvals.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::serve::Listener;
use e2e::{apply_manifest, until};
use http::StatusCode;
use jiff::SignedDuration;
use k8s_openapi::ByteString;
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use konfidence_sdk::store::Query;
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{UpgradeCondition, UpgradeRun};
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::{TlsAcceptor, server};

use crate::fleet::{Fleet, RUN};

struct TlsListener(TcpListener, TlsAcceptor);

impl Listener for TlsListener {
    type Io = server::TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (socket, address) = Listener::accept(&mut self.0).await;
            if let Ok(stream) = self.1.accept(socket).await {
                return (stream, address);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Installs a webhook for ovens with the annotation `guarded`. Until `open` is set, it denies changes in `east` and
/// fails on those in `north`.
async fn install_webhook(fleet: &Fleet, open: Arc<AtomicBool>) {
    let review = async move |body: String| {
        let mut review: Value = serde_json::from_str(&body).unwrap();
        let (request, open) = (review["request"].take(), open.load(Ordering::SeqCst));
        review["response"] = json!({"uid": request["uid"], "allowed": open, "status": {"message": "we are baking"}});
        let fails = !open && request["namespace"] == "north";
        let code = if fails { StatusCode::INTERNAL_SERVER_ERROR } else { StatusCode::OK };
        (code, [("content-type", "application/json")], review.to_string())
    };
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = identity.signing_key.serialize_der().try_into().unwrap();
    #[expect(deprecated, reason = "it takes ring, which is the only provider here")]
    let tls = ServerConfig::builder().with_no_client_auth().with_single_cert(vec![identity.cert.der().clone()], key);
    let listener = TlsListener(TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::new(tls.unwrap()).into());
    let url = format!("https://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(review)).into_future());
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "ovens"},
        "webhooks": [{
            "name": "ovens.bakery.example", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": url, "caBundle": ByteString(identity.cert.pem().into_bytes())},
            "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "resources": ["resourcebindings"], "operations": ["UPDATE"]}],
            "matchConditions": [{"name": "guarded", "expression": "object.metadata.?annotations.guarded.hasValue()"}],
        }],
    });
    apply_manifest(&fleet.server.admin, configuration).await;
    let ovens = Api::<ResourceBinding>::namespaced(fleet.server.admin.clone(), "east");
    let (dry, nothing) = (PatchParams::default().dry_run(), Patch::Merge(json!({})));
    until("the webhook is in force", async || ovens.patch("dev-1", &dry, &nothing).await.is_err()).await;
}

pub(crate) async fn u101_a_webhook_stops_its_own_tenant_only(fleet: &Fleet) {
    let _controller = fleet.controller(None).await;
    fleet.oven("east/dev-1", &[("guarded", "true")]).await;
    fleet.oven("north/dev-1", &[("guarded", "true")]).await;
    fleet.oven("west/dev-1", &[]).await;
    fleet.oven("west/dev-2", &[]).await;
    let open = Arc::new(AtomicBool::new(false));
    install_webhook(fleet, open.clone()).await;
    fleet.plan(json!({"maxConcurrent": 2})).await;
    fleet.run(None).await;
    until("the third tenant is started", async || fleet.versions().await == ["v1", "v1", "v2", "v2"]).await;
    // The webhook that fails does so for the fence too, which is given up after two minutes (U100).
    fleet.await_run("InProgress/FenceFailed").await;
    fleet.advance(SignedDuration::from_secs(121)).await;
    let run = fleet.await_run("InProgress/StartRefused").await;
    let stalled = &run.condition(UpgradeCondition::Stalled).unwrap().message;
    assert!(stalled.contains("east/dev-1") && stalled.contains("north/dev-1"), "{stalled}");

    open.store(true, Ordering::SeqCst);
    fleet.advance(SignedDuration::from_mins(6)).await;
    fleet.await_run("Completed/RunCompleted").await;
    assert_eq!(fleet.versions().await, ["v2"; 4]);
    fleet.delete_all(Query::<ValidatingWebhookConfiguration>::all()).await;
}

/// Allows the user `approver` one verb on [`RUN`].
async fn grant(fleet: &Fleet, verb: &str, resource: &str) {
    let (version, name) = ("rbac.authorization.k8s.io/v1", format!("e2e-{verb}-run"));
    let allowed = json!({"apiGroups": ["platform.syntasso.io"], "resources": [resource], "resourceNames": [RUN], "verbs": [verb]});
    let role = json!({"apiVersion": version, "kind": "ClusterRole", "metadata": {"name": name}, "rules": [allowed]});
    apply_manifest(&fleet.server.admin, role).await;
    let binding = json!({
        "apiVersion": version, "kind": "ClusterRoleBinding", "metadata": {"name": name},
        "roleRef": {"kind": "ClusterRole", "name": name}, "subjects": [{"kind": "User", "name": "approver"}],
    });
    apply_manifest(&fleet.server.admin, binding).await;
}

pub(crate) async fn u89_an_approval_takes_the_own_name_and_a_right(fleet: &Fleet) {
    let _controller = fleet.controller(None).await;
    fleet.oven("east/dev-1", &[]).await;
    fleet.plan(json!({"approval": "Before"})).await;
    fleet.run(None).await;
    fleet.await_run("InProgress/Approval").await;
    let earlier = json!({"group": "staging", "approver": "admin"});
    fleet.change::<UpgradeRun>(RUN, json!({"spec": {"approvals": [earlier]}})).await;

    let runs = Api::<UpgradeRun>::all(fleet.server.approver.clone());
    let change = async |spec: Value, dry_run| {
        let params = PatchParams { dry_run, ..PatchParams::default() };
        runs.patch(RUN, &params, &Patch::Merge(json!({"spec": spec}))).await.map_err(|error| error.to_string())
    };
    let by = |name: &str| json!({"approvals": [earlier, {"group": "dev", "approver": name}]});
    grant(fleet, "patch", "upgraderuns").await;
    let lacks_right = async || change(by("approver"), true).await.is_err_and(|it| it.contains("upgraderuns/approve"));
    until("patching is not enough", lacks_right).await;
    change(json!({"suspend": false}), false).await.expect("other changes take no further right");

    grant(fleet, "update", "upgraderuns/approve").await;
    until("the right is in force", async || change(by("approver"), true).await.is_ok()).await;
    let forged = change(by("admin"), false).await.unwrap_err();
    assert!(forged.contains("must be your own user name, approver"), "{forged}");
    assert_eq!(fleet.versions().await, ["v1"]);
    change(by("approver"), false).await.unwrap();
    fleet.await_run("Completed/RunCompleted").await;
}
