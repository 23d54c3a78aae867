//! The API server of a deployment, reached as its command reaches it.

use std::path::PathBuf;
use std::time::Duration;

use futures::future::BoxFuture;
use http::Uri;
use http::header::CONTENT_TYPE;
use http::response::Parts;
use konfidence_kube_access::access::{Access, AccessError, Choice};
use konfidence_sdk_impact::forecast::{Connection, Request, Response, Server};
use kube::Client;
use kube::config::{AuthInfo, Config};

use crate::failure::{Failure, one_line, root_cause};

/// Timeout for one request. The server gives a webhook up to 30 seconds.
const TIMEOUT: Duration = Duration::from_secs(40);

pub(super) struct ApiServer {
    client: Client,
    url: String,
    /// That of the objects that name none.
    pub(super) namespace: String,
}

impl ApiServer {
    /// Creates the client. It sends no request, but runs a credential plugin.
    pub(super) async fn connect(connection: Connection) -> Result<Self, Failure> {
        let mut access = access_of(&connection)?;
        let namespace = connection.namespace.clone().unwrap_or_else(|| access.config.default_namespace.clone());
        apply_overrides(&mut access.config, connection)?;
        let url = &access.config.cluster_url;
        let host = url.authority().and_then(|authority| authority.as_str().rsplit('@').next()).unwrap_or_default();
        let url = format!("{}://{host}{}", url.scheme_str().unwrap_or("https"), url.path().trim_end_matches('/'));
        let connecting = tokio::task::spawn_blocking(|| access.connect("cli"));
        let client = connecting.await.map_err(Failure::other)?.map_err(|error| Failure::Other(one_line(&error)))?;
        Ok(Self { client, url, namespace })
    }

    async fn answer(&self, request: &Request) -> Result<(Parts, Vec<u8>), String> {
        let answer = tokio::time::timeout(TIMEOUT, self.answer_at_any_time(request)).await;
        answer.unwrap_or_else(|_| Err(format!("no response in {} seconds", TIMEOUT.as_secs())))
    }

    async fn answer_at_any_time(&self, request: &Request) -> Result<(Parts, Vec<u8>), String> {
        let head = http::Request::builder()
            .method(request.method)
            .uri(&request.path)
            .header(CONTENT_TYPE, request.content_type);
        let request = head.body(request.body.clone().into()).map_err(|error| error.to_string())?;
        let response = self.client.send(request).await.map_err(|error| root_cause(&error))?;
        let (head, body) = response.into_parts();
        let body = body.collect_bytes().await.map_err(|error| root_cause(&error))?;
        Ok((head, body.into()))
    }
}

impl Server for ApiServer {
    fn url(&self) -> String {
        self.url.clone()
    }

    fn send<'a>(&'a self, request: &'a Request) -> BoxFuture<'a, Result<(u16, Vec<u8>), String>> {
        Box::pin(async { self.answer(request).await.map(|(head, body)| (head.status.as_u16(), body)) })
    }

    fn exchange<'a>(&'a self, request: &'a Request) -> BoxFuture<'a, Result<Response, String>> {
        Box::pin(async {
            let (head, body) = self.answer(request).await?;
            let headers = head
                .headers
                .iter()
                .filter_map(|(name, value)| Some((name.as_str(), str::from_utf8(value.as_bytes()).ok()?)));
            Ok(Response::new(head.status.as_u16(), body, headers))
        })
    }

    fn pause(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(tokio::time::sleep(duration))
    }
}

fn access_of(connection: &Connection) -> Result<Access, Failure> {
    let choice = Choice {
        kubeconfig: connection.kubeconfig.as_ref().map(PathBuf::from),
        context: connection.context.clone(),
        cluster: connection.cluster.clone(),
        user: connection.user.clone(),
    };
    let found = Access::find(&choice);
    let Some(server) = &connection.server else {
        return found.map_err(|error| {
            let cause = match error {
                AccessError::NoCluster { .. } => "no cluster was found".to_owned(),
                error => one_line(&error),
            };
            Failure::Other(format!(
                "{cause}: set KUBECONFIG as for your deployment, or compare two renderings without a cluster, with --from"
            ))
        });
    };
    let url = if server.contains("://") { server.clone() } else { format!("https://{server}") };
    let url: Uri =
        url.parse().map_err(|_| Failure::Usage("the server is no URL: name it as https://HOST:PORT".into()))?;
    let bare = Access::to_server(url).map_err(|error| Failure::Other(one_line(&error)))?;
    match found {
        // As with Helm and kubectl, the kubeconfig's login goes to another server only over TLS.
        Ok(mut access) if bare.config.cluster_url.scheme_str() == Some("https") => {
            access.config.proxy_url = bare.config.proxy_url;
            access.config.cluster_url = bare.config.cluster_url;
            Ok(access)
        }
        _ => Ok(bare),
    }
}

fn apply_overrides(config: &mut Config, connection: Connection) -> Result<(), Failure> {
    if let Some(path) = &connection.certificate_authority {
        let certificates =
            std::fs::read(path).ok().and_then(|text| pem::parse_many(text).ok()).filter(|all| !all.is_empty());
        let certificates = certificates
            .ok_or_else(|| Failure::Other(format!("{path} has no certificate in PEM: correct the path")))?;
        config.root_cert = Some(certificates.into_iter().map(pem::Pem::into_contents).collect());
        config.root_cert_file = None;
    }
    config.accept_invalid_certs |= connection.is_insecure;
    config.tls_server_name = connection.tls_server_name.or(config.tls_server_name.take());

    let user = &mut config.auth_info;
    let names =
        [&connection.token, &connection.as_user, &connection.as_uid].into_iter().flatten().chain(&connection.as_groups);
    if names.into_iter().any(|name| http::HeaderValue::from_str(name).is_err()) {
        return Err(Failure::Usage(
            "the token or the user of the command has a line break or another control character: remove it".into(),
        ));
    }
    if let Some(token) = connection.token {
        *user =
            AuthInfo { token: Some(token.into()), token_file: None, exec: None, auth_provider: None, ..user.clone() };
    }
    if connection.client_certificate.is_some() {
        (user.client_certificate, user.client_certificate_data) = (connection.client_certificate, None);
    }
    if connection.client_key.is_some() {
        (user.client_key, user.client_key_data) = (connection.client_key, None);
    }
    user.impersonate = connection.as_user.or(user.impersonate.take());
    user.impersonate_uid = connection.as_uid.or(user.impersonate_uid.take());
    if !connection.as_groups.is_empty() {
        user.impersonate_groups = Some(connection.as_groups);
    }
    Ok(())
}
