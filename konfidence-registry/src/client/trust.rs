//! Which certificates of servers are trusted (A57).

use std::sync::{Arc, LazyLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use x509_cert::Certificate;
use x509_cert::der::Decode;

static SYSTEM_ROOTS: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
});

/// Returns settings that trust the certificates `named`, in DER, as authorities and as a server's own certificate.
pub fn tls_config(named: &[Vec<u8>], with_system_roots: bool) -> Result<ClientConfig, Error> {
    let mut roots = if with_system_roots { SYSTEM_ROOTS.clone() } else { RootCertStore::empty() };
    named.iter().try_for_each(|root| roots.add(CertificateDer::from(root.as_slice())))?;
    #[expect(deprecated, reason = "kube uses ring too, and the other provider would add a second library in C")]
    let provider = rustls::crypto::ring::default_provider();
    let verifier = Verifier { roots, named: named.to_vec(), algorithms: provider.signature_verification_algorithms };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider)).with_safe_default_protocol_versions()?;
    Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
}

/// The usual verification, except that a certificate which the user has named needs no issuer. `openssl req -x509` marks
/// its certificates as authorities, which rustls refuses for a server, and Go and curl accept.
#[derive(Debug)]
struct Verifier {
    roots: RootCertStore,
    named: Vec<Vec<u8>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(leaf)?;
        if self.named.iter().any(|named| named == leaf.as_ref()) {
            check_validity(leaf, now)?;
        } else {
            verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all)?;
        }
        verify_server_name(&parsed, host).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, leaf, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, leaf, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn check_validity(der: &[u8], now: UnixTime) -> Result<(), CertificateError> {
    let certificate = Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding)?;
    let validity = certificate.tbs_certificate().validity();
    match now.as_secs() {
        now if now < validity.not_before.to_unix_duration().as_secs() => Err(CertificateError::NotValidYet),
        now if now > validity.not_after.to_unix_duration().as_secs() => Err(CertificateError::Expired),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a57_a_named_certificate_needs_its_host_and_its_time() {
        let [own, other] = [(); 2].map(|()| {
            let mut parameters = rcgen::CertificateParams::new(["oven.example".to_owned()]).unwrap();
            parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
            parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().der().clone()
        });
        #[expect(deprecated, reason = "kube uses ring too, and the other provider would add a second library in C")]
        let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms;
        let verifier = Verifier { roots: RootCertStore::empty(), named: vec![own.to_vec()], algorithms };
        let accepts = |leaf, host: &str, seconds| {
            let now = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
            verifier.verify_server_cert(leaf, &[], &host.try_into().unwrap(), &[], now).is_ok()
        };
        assert!(accepts(&own, "oven.example", 1 << 31));
        assert!(!accepts(&other, "oven.example", 1 << 31) && !accepts(&own, "till.example", 1 << 31));
        assert!(!accepts(&own, "oven.example", 1) && !accepts(&own, "oven.example", 1 << 40));
    }
}
