//! Requests to the OpenID provider. Answers are read as plain JSON, so that a member which is not used cannot fail them.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE};
use konfidence_sdk_core::condition::foreign;
use openidconnect::url::Url;
use reqwest::RequestBuilder;
use serde_json::Value;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::unauthenticated;
use crate::http::is_loopback;
use crate::problem::{Answer, Problem};

/// Timeout for a request, and the maximum size of its answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER: usize = 1 << 20;

pub(super) fn is_confidential(url: &Url) -> bool {
    url.scheme() == "https" || (url.scheme() == "http" && url.host_str().is_some_and(is_loopback))
}

/// Returns the messages of an error and its causes.
fn chain(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |error| (*error).source())
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(": ")
}

/// Describes an `error` of the provider with its `error_description`.
pub(super) fn refusal(error: &str, description: Option<&str>) -> Problem {
    let description = description.map(|text| format!(": {}", foreign(text))).unwrap_or_default();
    unauthenticated(format!("the provider answered with {}{description}", foreign(error)))
}

/// An answer that is not an outage.
pub(super) struct Reply {
    status: u16,
    body: Value,
}

impl Reply {
    /// Returns whether the provider has not accepted the client's secret in the way that it was sent.
    pub(super) fn refuses_client(&self) -> bool {
        self.status == 401
            || matches!(self.body["error"].as_str(), Some("invalid_client" | "invalid_request" | "unauthorized_client"))
    }

    pub(super) fn json(self) -> Answer<Value> {
        match self.body["error"].as_str() {
            Some(error) => Err(refusal(error, self.body["error_description"].as_str())),
            None if self.status != 200 => Err(refusal(&format!("the status {}", self.status), None)),
            None if !self.body.is_object() => Err(refusal("something other than JSON", None)),
            None => Ok(self.body),
        }
    }
}

/// The client for the issuer's endpoints. It follows no redirection, which could lead anywhere (W54).
pub(super) struct Http {
    /// It follows `HTTPS_PROXY` and `NO_PROXY`.
    remote: reqwest::Client,
    /// For loopback addresses, which may lack TLS, so that a proxy would see the tokens.
    direct: reqwest::Client,
}

impl Http {
    pub(super) fn new(ca_file: Option<&Path>) -> Result<Self, String> {
        let mut roots = Vec::new();
        if let Some(file) = ca_file {
            let certificates =
                CertificateDer::pem_file_iter(file).and_then(|all| all.map(|it| Ok(it?.to_vec())).collect());
            roots = certificates.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
            if roots.is_empty() {
                return Err(format!("{} has no certificate in PEM", file.display()));
            }
        }
        let tls = konfidence_registry::tls_config(&roots, ca_file.is_none())
            .map_err(|error| format!("--oidc-ca-file: {error}"))?;
        let builder = || {
            let builder =
                reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).timeout(REQUEST_TIMEOUT);
            builder.tls_backend_preconfigured(tls.clone()).user_agent(concat!("konfidence/", env!("CARGO_PKG_VERSION")))
        };
        let remote = builder().build().map_err(|error| chain(&error))?;
        let direct = builder().no_proxy().build().map_err(|error| chain(&error))?;
        Ok(Self { remote, direct })
    }

    pub(super) async fn get(&self, url: &str, token: Option<&str>) -> Answer<Value> {
        self.send(token.into_iter().fold(self.remote.get(url), RequestBuilder::bearer_auth)).await?.json()
    }

    /// Posts a form, with a user and a password for basic authentication if there is a `login`.
    pub(super) async fn post(&self, url: &str, form: &[(&str, &str)], login: Option<[&str; 2]>) -> Answer<Reply> {
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        let mut request = self.remote.post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(form);
        if let Some(login) = login {
            let [user, password] =
                login.map(|text| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>());
            request = request.basic_auth(user, Some(password));
        }
        let reply = self.send(request).await?;
        // A proxy answers so while the provider restarts, and that must not end a session.
        if !matches!(reply.status, 400 | 401)
            && reply.body["error"].is_null()
            && !(reply.status == 200 && reply.body.is_object())
        {
            return Err(Problem::unavailable(format!("{url} answered with the status {} and no tokens", reply.status)));
        }
        Ok(reply)
    }

    async fn send(&self, request: RequestBuilder) -> Answer<Reply> {
        let failed = |error: reqwest::Error| Problem::unavailable(chain(&error));
        let request = request.header(ACCEPT, "application/json").build().map_err(failed)?;
        let url = request.url().clone();
        if !is_confidential(&url) {
            return Err(Problem::unavailable(format!("{url} does not use https")));
        }
        let client = if url.host_str().is_some_and(is_loopback) { &self.direct } else { &self.remote };
        let (mut received, mut body) = (client.execute(request).await.map_err(failed)?, Vec::new());
        while let Some(chunk) = received.chunk().await.map_err(failed)? {
            body.extend(chunk);
            if body.len() > MAX_ANSWER {
                return Err(Problem::unavailable(format!("the answer of {url} is larger than 1 MiB")));
            }
        }
        let (status, body) = (received.status().as_u16(), serde_json::from_slice::<Value>(&body).unwrap_or_default());
        if matches!(status, 429 | 500..)
            || matches!(body["error"].as_str(), Some("temporarily_unavailable" | "server_error"))
        {
            let why = body["error_description"].as_str().map(|text| format!(": {}", foreign(text))).unwrap_or_default();
            return Err(Problem::unavailable(format!("{url} answered with the status {status}{why}")));
        }
        Ok(Reply { status, body })
    }
}
