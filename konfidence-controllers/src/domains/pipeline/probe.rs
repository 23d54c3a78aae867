//! The probe of a Cluster: `/readyz` of the server that a tenant's kubeconfig names (K114).

use std::time::Duration;

use async_trait::async_trait;
use http::{Request, StatusCode};
use konfidence_kube::kube::client::Body;
use konfidence_sdk_pipeline::{ClusterProbe, ProbeError};

use crate::domains::kubeconfig::{clients, unreachable};

/// Timeout for one probe.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Readyz;

#[async_trait]
impl ClusterProbe for Readyz {
    async fn probe(&self, kubeconfig: &[u8]) -> Result<String, ProbeError> {
        let silent = |_| ProbeError::Unreachable(format!("no answer within {} s", TIMEOUT.as_secs()));
        tokio::time::timeout(TIMEOUT, ask(kubeconfig)).await.map_err(silent)?
    }
}

async fn ask(kubeconfig: &[u8]) -> Result<String, ProbeError> {
    let (server, clients) = clients("cluster-probe", kubeconfig).await?;
    let mut failure = ProbeError::Unreachable(format!("{server} has no address"));
    for client in clients {
        let request = Request::get("/readyz").body(Body::empty());
        match client.send(request.map_err(|error| unreachable(&error))?).await.map(|response| response.status()) {
            Ok(StatusCode::OK) => return Ok(server),
            Ok(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => return Err(ProbeError::Unauthorized),
            Ok(status) => failure = ProbeError::Unreachable(format!("/readyz answers {status}")),
            Err(error) => failure = unreachable(&error),
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::http::HeaderMap;
    use axum::routing::get;
    use http::header::HOST;

    use super::*;
    use crate::domains::kubeconfig::{parse, permitted};

    fn kubeconfig(cluster: &str, user: &str) -> Vec<u8> {
        let contexts = "contexts: [{name: it, context: {cluster: it, user: it}}], current-context: it";
        format!(
            "{{clusters: [{{name: it, cluster: {{{cluster}}}}}], users: [{{name: it, user: {{{user}}}}}], {contexts}}}"
        )
        .into()
    }

    #[test]
    fn k114_a_kubeconfig_may_name_no_program_file_or_link_local() {
        let server = "server: https://eu.example";
        for (cluster, user, why) in [
            (server, "exec: {command: knead}", "names a program"),
            (server, "auth-provider: {name: oidc}", "names a program"),
            (server, "tokenFile: token", "names a file"),
            (server, "client-certificate: tls.crt", "names a file"),
            (server, "client-key: tls.key", "names a file"),
            ("certificate-authority: ca.crt", "", "names a file"),
            ("proxy-url: http://proxy.example", "", "names a proxy"),
            ("server: https://ada:rye@eu.example", "", "user name"),
            ("", "", "no server"),
            ("[", "", "not a kubeconfig"),
        ] {
            assert!(parse(&kubeconfig(cluster, user)).unwrap_err().contains(why), "{cluster} {user}");
        }
        let is_permitted =
            |second: &str| permitted(vec!["10.0.0.1:443".parse().unwrap(), second.parse().unwrap()]).is_ok();
        assert_eq!(["169.254.1.1:443", "[fe80::1]:443", "10.0.0.2:443"].map(is_permitted), [false, false, true]);
    }

    #[tokio::test]
    async fn k114_the_server_is_asked_for_readyz_with_the_token() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://localhost:{}/eu", listener.local_addr().unwrap().port());
        let readyz = async |headers: HeaderMap| match headers["authorization"].as_bytes() {
            b"Bearer rye" if headers[HOST].as_bytes().starts_with(b"localhost:") => StatusCode::OK,
            b"Bearer early" => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::UNAUTHORIZED,
        };
        tokio::spawn(axum::serve(listener, Router::new().route("/eu/readyz", get(readyz))).into_future());
        let probe = async |user| Readyz.probe(&kubeconfig(&format!("server: '{server}/'"), user)).await;
        assert_eq!(probe("token: rye").await, Ok(server.clone()));
        assert_eq!(probe("token: oat").await, Err(ProbeError::Unauthorized));
        assert!(matches!(probe("token: early").await, Err(ProbeError::Unreachable(_))));
    }
}
