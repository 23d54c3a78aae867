//! The certificates of an OCM signature in PEM form (A67).

use std::time::Duration;

use jiff::Timestamp;
use konfidence_sdk_core::registry::KeyError;
use rustls_pki_types::{CertificateDer, UnixTime};
use webpki::{EndEntityCert, Error, KeyUsage};
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::name::Name;

use super::blocks;

/// The extended key usage 1.3.6.1.5.5.7.3.3.
const CODE_SIGNING: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 3];

pub(super) fn is_self_signed(der: &[u8]) -> bool {
    Certificate::from_der(der).is_ok_and(|it| it.tbs_certificate().issuer() == it.tbs_certificate().subject())
}

pub(super) fn verify(chain: &[Vec<u8>], trusted: &str, issuer: Option<&str>, now: Timestamp) -> Result<(), KeyError> {
    let unreadable = || KeyError::new("is unreadable");
    let leaf = chain.first().ok_or_else(|| KeyError::new("is missing from the signature"))?;
    if chain.iter().any(|certificate| is_self_signed(certificate)) {
        return Err(KeyError::new("inside the signature is self-signed"));
    }
    let trusted =
        blocks(trusted.as_bytes()).map_err(|why| KeyError::new(format!("has no root: publicKeyPEM {why}")))?;
    let trusted: Vec<_> = trusted.iter().filter(|block| block.tag() == "CERTIFICATE").map(pem::Pem::contents).collect();
    let Some((root, others)) = trusted.split_last().filter(|(root, _)| is_self_signed(root)) else {
        return Err(KeyError::new("has no root: publicKeyPEM must end with a self-signed certificate"));
    };
    let intermediates = chain[1..].iter().map(Vec::as_slice).chain(others.iter().copied());
    let intermediates: Vec<_> = intermediates.map(CertificateDer::from).collect();
    let (root, leaf) = (CertificateDer::from(*root), CertificateDer::from(leaf.as_slice()));
    let anchors = [webpki::anchor_from_trusted_cert(&root).map_err(|_| unreadable())?];
    let time = UnixTime::since_unix_epoch(Duration::from_secs(now.as_second().try_into().unwrap_or_default()));
    // A certificate that names no usage is good for all, as for `ocm`. CAs usually name none.
    let usage = KeyUsage::required_if_present(CODE_SIGNING);
    let end = EndEntityCert::try_from(&leaf).map_err(|_| unreadable())?;
    let path = end.verify_for_usage(webpki::ALL_VERIFICATION_ALGS, &anchors, &intermediates, time, usage, None, None);
    path.map_err(|error| match error {
        Error::CertExpired { .. } => KeyError::new("has expired"),
        Error::CertNotValidYet { .. } => KeyError::new("is not valid yet"),
        Error::RequiredEkuNotFoundContext(_) => KeyError::new("is not for code signing"),
        Error::CaUsedAsEndEntity => KeyError::new("is that of a CA"),
        _ => KeyError::new("does not lead to the root in publicKeyPEM"),
    })?;
    let Some(wanted) = issuer else { return Ok(()) };
    let leaf = Certificate::from_der(&leaf).map_err(|_| unreadable())?;
    let actual = leaf.tbs_certificate().issuer();
    if parse_name(wanted).is_some_and(|wanted| attributes(&wanted) == attributes(actual)) {
        Ok(())
    } else {
        Err(KeyError::new(format!("has the issuer {actual}, wanted {wanted}")))
    }
}

/// Reads a distinguished name as people write it, with spaces around its separators.
fn parse_name(text: &str) -> Option<Name> {
    let (mut parts, mut is_escaped) = (vec![String::new()], false);
    for letter in text.chars() {
        if letter == ',' && !is_escaped {
            parts.push(String::new());
        } else {
            parts.last_mut()?.push(letter);
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    let tidy = |part: &String| part.split_once('=').map(|(key, value)| format!("{}={}", key.trim(), value.trim()));
    parts.iter().map(tidy).collect::<Option<Vec<_>>>()?.join(",").parse().ok()
}

/// Returns the attributes as text and sorted, so that neither their order nor their ASN.1 type counts.
fn attributes(name: &Name) -> Vec<String> {
    let mut attributes: Vec<_> = name.iter().map(ToString::to_string).collect();
    attributes.sort();
    attributes
}
