//! The probe of a Cluster: `/readyz` of the server that a tenant's kubeconfig names (K114).

use std::error::Error;
use std::net::SocketAddr;
use std::time::Duration;

use async_trait::async_trait;
use http::header::HOST;
use http::{Request, StatusCode, Uri};
use konfidence_kube::client::connect_as;
use konfidence_kube::kube::Config;
use konfidence_kube::kube::client::Body;
use konfidence_kube::kube::config::{KubeConfigOptions, Kubeconfig};
use konfidence_registry::is_link_local;
use konfidence_sdk::pipeline::{ClusterProbe, ProbeError};

/// Timeout for one probe.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Readyz;

#[async_trait]
impl ClusterProbe for Readyz {
    async fn probe(&self, kubeconfig: &[u8]) -> Result<String, ProbeError> {
        let (kubeconfig, server) = parse(kubeconfig).map_err(|why| ProbeError::Invalid(why.into()))?;
        // kube's messages may quote the kubeconfig, so they are not passed on.
        let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
        let config = config.map_err(|_| ProbeError::Invalid("its server or its certificates do not parse".into()))?;
        let silent = |_| ProbeError::Unreachable(format!("no answer within {} s", TIMEOUT.as_secs()));
        tokio::time::timeout(TIMEOUT, ask(config)).await.map_err(silent)??;
        Ok(server)
    }
}

/// Returns a kubeconfig that makes the controller run and read nothing, and the server of its current context.
fn parse(bytes: &[u8]) -> Result<(Kubeconfig, String), &'static str> {
    let parsed = str::from_utf8(bytes).ok().and_then(|text| Kubeconfig::from_yaml(text).ok());
    let kubeconfig = parsed.ok_or("it is not a kubeconfig in YAML")?;
    let users = || kubeconfig.auth_infos.iter().filter_map(|it| it.auth_info.as_ref());
    let clusters = || kubeconfig.clusters.iter().filter_map(|it| it.cluster.as_ref());
    if users().any(|it| it.exec.is_some() || it.auth_provider.is_some()) {
        return Err(
            "it names a program or an auth provider, which the controller never runs: use a token or a certificate",
        );
    }
    if users().any(|it| it.token_file.is_some() || it.client_certificate.is_some() || it.client_key.is_some())
        || clusters().any(|it| it.certificate_authority.is_some())
    {
        return Err("it names a file, which the controller never reads: embed it with `kubectl config view --flatten`");
    }
    if clusters().any(|it| it.proxy_url.is_some()) {
        return Err("it names a proxy, behind which the server's address cannot be checked: remove proxy-url");
    }
    let context = kubeconfig.contexts.iter().find(|it| Some(&it.name) == kubeconfig.current_context.as_ref());
    let name = context.and_then(|it| it.context.as_ref()).map(|it| &it.cluster);
    let cluster = kubeconfig.clusters.iter().find(|it| Some(&it.name) == name).and_then(|it| it.cluster.as_ref());
    let server =
        cluster.and_then(|it| it.server.as_deref()).ok_or("its current-context leads to no server: set one")?;
    if server.contains('@') {
        return Err("its server has a user name in the URL, which the status would show: move it into the user");
    }
    let server = server.trim_end_matches('/').to_owned();
    Ok((kubeconfig, server))
}

/// Refuses the addresses at which clouds serve the credentials of a machine.
fn permitted(addresses: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, ProbeError> {
    if addresses.iter().any(|address| is_link_local(address.ip())) {
        return Err(ProbeError::Invalid("its server has a link-local address, which is refused".into()));
    }
    Ok(addresses)
}

async fn ask(mut config: Config) -> Result<(), ProbeError> {
    let url = config.cluster_url.clone();
    let (Some(scheme), Some(authority)) = (url.scheme_str(), url.authority()) else {
        return Err(ProbeError::Invalid("its server is not a URL".into()));
    };
    let host = authority.host().trim_matches(['[', ']']);
    let port = authority.port_u16().unwrap_or(if scheme == "http" { 80 } else { 443 });
    let addresses = tokio::net::lookup_host((host, port)).await.map_err(|error| unreachable(&error))?;
    config.proxy_url = None;
    config.tls_server_name.get_or_insert_with(|| host.to_owned());
    let mut failure = ProbeError::Unreachable(format!("{host} has no address"));
    // The request goes to the address that was checked: a second look-up of the name could give another.
    for address in permitted(addresses.collect())? {
        config.cluster_url =
            format!("{scheme}://{address}{}", url.path()).parse::<Uri>().map_err(|it| unreachable(&it))?;
        let client = connect_as("cluster-probe", config.clone());
        let client = client.map_err(|_| ProbeError::Invalid("its token, certificate or key is not usable".into()))?;
        let request = Request::get("/readyz").header(HOST, authority.as_str()).body(Body::empty());
        match client.send(request.map_err(|error| unreachable(&error))?).await.map(|response| response.status()) {
            Ok(StatusCode::OK) => return Ok(()),
            Ok(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => return Err(ProbeError::Unauthorized),
            Ok(status) => failure = ProbeError::Unreachable(format!("/readyz answers {status}")),
            Err(error) => failure = unreachable(&error),
        }
    }
    Err(failure)
}

fn unreachable(error: &dyn Error) -> ProbeError {
    error.source().map_or_else(|| ProbeError::Unreachable(error.to_string()), unreachable)
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::http::HeaderMap;
    use axum::routing::get;

    use super::*;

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
