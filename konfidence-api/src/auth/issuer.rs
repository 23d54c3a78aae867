//! Requests to the OpenID provider.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk::BoxFuture;
use openidconnect::url::Url;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::is_loopback;

/// Timeout for a request, and the maximum size of its answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER: usize = 1 << 20;

pub(super) fn is_confidential(url: &Url) -> bool {
    url.scheme() == "https" || (url.scheme() == "http" && url.host_str().is_some_and(is_loopback))
}

/// Returns the messages of an error and its causes.
pub(super) fn chain(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |error| (*error).source())
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(": ")
}

/// The client for the issuer's endpoints. It follows no redirection, which could lead anywhere (W54).
pub(super) struct Http(reqwest::Client);

impl Http {
    pub(super) fn new(ca_file: Option<&Path>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        if let Some(file) = ca_file {
            let certificates = CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
            let certificates = certificates.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
            if roots.add_parsable_certificates(certificates).0 == 0 {
                return Err(format!("{} has no certificate in PEM", file.display()));
            }
        } else {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let tls = tls.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
        let builder = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).timeout(REQUEST_TIMEOUT);
        let builder = builder.tls_backend_preconfigured(tls.with_root_certificates(roots).with_no_client_auth());
        builder.no_proxy().build().map(Self).map_err(|error| chain(&error))
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, Box<dyn Error + Send + Sync>> {
        let request = reqwest::Request::try_from(request)?;
        if !is_confidential(request.url()) {
            return Err(format!("{} does not use https", request.url()).into());
        }
        let mut received = self.0.execute(request).await?;
        let mut response = HttpResponse::default();
        (*response.status_mut(), *response.headers_mut()) = (received.status(), received.headers().clone());
        while let Some(chunk) = received.chunk().await? {
            response.body_mut().extend(chunk);
            if response.body().len() > MAX_ANSWER {
                return Err("the answer is larger than 1 MiB".into());
            }
        }
        Ok(response)
    }
}

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = std::io::Error;
    type Future = BoxFuture<'c, Result<HttpResponse, Self::Error>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async move { self.send(request).await.map_err(|error| std::io::Error::other(chain(&*error))) })
    }
}
