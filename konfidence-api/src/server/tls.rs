//! TLS with a certificate that is read again when its files change (W6).

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;
use tracing::warn;

use crate::digest::digest;
use crate::lock::lock;

#[derive(Debug)]
pub(crate) struct Tls {
    /// The certificate and the key.
    files: [PathBuf; 2],
    /// The digests of the files as they were last read, and the last pair that was valid.
    current: Mutex<([String; 2], Option<Arc<CertifiedKey>>)>,
}

impl Tls {
    pub(crate) fn acceptor(certificate: PathBuf, key: PathBuf) -> Result<TlsAcceptor, String> {
        let tls = Self { files: [certificate, key], current: Mutex::default() };
        tls.reload()?;
        #[expect(deprecated, reason = "kube uses ring too, and the other provider would add a second library in C")]
        let builder = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
        Ok(Arc::new(builder.with_no_client_auth().with_cert_resolver(Arc::new(tls))).into())
    }

    /// Reads the files, which costs less than the handshake that follows. Times of modification would miss a change
    /// within one tick of the file system.
    fn reload(&self) -> Result<(), String> {
        let read = |file: &PathBuf| fs::read(file).map_err(|error| format!("cannot read {}: {error}", file.display()));
        let (certificate, key) = (read(&self.files[0])?, read(&self.files[1])?);
        let (digests, mut current) = ([digest(&certificate), digest(&key)], lock(&self.current));
        if current.0 == digests {
            return Ok(());
        }
        current.0 = digests;
        let [first, second] = self.files.each_ref().map(|file| file.display());
        let invalid = |why: String| format!("{first} and {second} are not a certificate and its key in PEM: {why}");
        let chain = CertificateDer::pem_slice_iter(&certificate).collect::<Result<_, _>>();
        let chain = chain.map_err(|error| invalid(error.to_string()))?;
        let key = PrivateKeyDer::from_pem_slice(&key).map_err(|error| invalid(error.to_string()))?;
        #[expect(deprecated, reason = "kube uses ring too, and the other provider would add a second library in C")]
        let pair = CertifiedKey::from_der(chain, key, &ring::default_provider());
        current.1 = Some(Arc::new(pair.map_err(|error| invalid(error.to_string()))?));
        Ok(())
    }
}

impl ResolvesServerCert for Tls {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let Err(error) = self.reload() {
            warn!(error, "the previous certificate stays in use");
        }
        lock(&self.current).1.clone()
    }
}
