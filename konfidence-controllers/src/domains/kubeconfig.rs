//! Clients for a kubeconfig from a Secret, which must not make the controller run or read anything (K114, V37).

use std::error::Error;
use std::net::SocketAddr;

use http::Uri;
use http::header::HOST;
use konfidence_kube::client::connect_as;
use konfidence_registry::is_link_local;
use konfidence_sdk_pipeline::ProbeError;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};

/// Returns a kubeconfig that makes the controller run and read nothing, and the server of its current context.
pub(super) fn parse(bytes: &[u8]) -> Result<(Kubeconfig, String), &'static str> {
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
pub(super) fn permitted(addresses: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, ProbeError> {
    if addresses.iter().any(|address| is_link_local(address.ip())) {
        return Err(ProbeError::Invalid("its server has a link-local address, which is refused".into()));
    }
    Ok(addresses)
}

/// Returns the server of a kubeconfig, and a client for each of its addresses.
pub(super) async fn clients(program: &str, kubeconfig: &[u8]) -> Result<(String, Vec<Client>), ProbeError> {
    let (kubeconfig, server) = parse(kubeconfig).map_err(|why| ProbeError::Invalid(why.into()))?;
    // kube's messages may quote the kubeconfig, so they are not passed on.
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    let mut config = config.map_err(|_| ProbeError::Invalid("its server or its certificates do not parse".into()))?;
    let url = config.cluster_url.clone();
    let (Some(scheme), Some(authority)) = (url.scheme_str(), url.authority()) else {
        return Err(ProbeError::Invalid("its server is not a URL".into()));
    };
    let host = authority.host().trim_matches(['[', ']']);
    let port = authority.port_u16().unwrap_or(if scheme == "http" { 80 } else { 443 });
    let addresses = tokio::net::lookup_host((host, port)).await.map_err(|error| unreachable(&error))?;
    config.proxy_url = None;
    config.tls_server_name.get_or_insert_with(|| host.to_owned());

    config.headers.extend(authority.as_str().parse().map(|authority| (HOST, authority)));
    // Requests go to the address that was checked: a second look-up of the name could give another.
    let clients = permitted(addresses.collect())?.into_iter().map(|address| {
        config.cluster_url =
            format!("{scheme}://{address}{}", url.path()).parse::<Uri>().map_err(|it| unreachable(&it))?;
        connect_as(program, config.clone())
            .map_err(|_| ProbeError::Invalid("its token, certificate or key is not usable".into()))
    });
    Ok((server, clients.collect::<Result<_, _>>()?))
}

pub(super) fn unreachable(error: &dyn Error) -> ProbeError {
    error.source().map_or_else(|| ProbeError::Unreachable(error.to_string()), unreachable)
}
