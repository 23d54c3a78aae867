//! Validation of a kubeconfig's credentials and certificates.

use http::HeaderValue;
use kube::client::RustlsTlsError;
use kube::config::{AuthInfo, Cluster, ExecAuthCluster, KubeconfigError};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use secrecy::{ExposeSecret, SecretString};

/// Returns `user` without its empty fields, which mean the same as none.
///
/// # Errors
/// A message that names the field. It never contains a secret.
pub(super) fn checked(mut user: AuthInfo) -> Result<AuthInfo, String> {
    let fields = [
        &mut user.token_file,
        &mut user.client_certificate,
        &mut user.client_certificate_data,
        &mut user.client_key,
        &mut user.impersonate,
        &mut user.impersonate_uid,
    ];
    for field in fields {
        field.take_if(|text| text.is_empty());
    }
    for secret in [&mut user.token, &mut user.client_key_data] {
        secret.take_if(|secret| secret.expose_secret().is_empty());
    }
    token(&mut user)?;
    identity(&mut user)?;
    impersonation(&user)?;
    if user.exec.as_ref().is_some_and(|exec| exec.command.as_deref().unwrap_or_default().is_empty()) {
        return Err("exec has no command".into());
    }
    Ok(user)
}

fn token(user: &mut AuthInfo) -> Result<(), String> {
    if let Some(path) = &user.token_file {
        match token_file(path) {
            // The client reads the file itself. The token is set for a client that a program builds with kube, which
            // would send the line break at the end of the file.
            Ok(text) => user.token = (text.trim() != text).then(|| SecretString::from(text.trim())),
            // As in client-go, `token` stands in while the file cannot be used.
            Err(_) if user.token.is_some() => {}
            Err(why) => return Err(why),
        }
    }
    if let Some(token) = &user.token {
        sendable("token", token.expose_secret())?;
    }
    let provided = user.auth_provider.iter().flat_map(|provider| &provider.config);
    for (name, token) in provided.filter(|(name, _)| matches!(name.as_str(), "id-token" | "access-token")) {
        sendable(&format!("auth-provider {name}"), token)?;
    }
    Ok(())
}

/// Returns the content of a token file, if it is a token that can be sent.
fn token_file(path: &str) -> Result<String, String> {
    let text = std::fs::read_to_string(path).map_err(|error| format!("tokenFile {path:?}: {error}"))?;
    if text.trim().is_empty() {
        return Err(format!("tokenFile {path:?} is empty"));
    }
    sendable(&format!("tokenFile {path:?}"), text.trim())?;
    Ok(text)
}

/// Describes why TLS cannot use a client certificate, with the remedy. Returns `None` for any other error.
pub(super) fn unsupported(error: &kube::Error) -> Option<&'static str> {
    let kube::Error::RustlsTls(RustlsTlsError::InvalidPrivateKey(cause)) = error else { return None };
    // rustls has no variant for the first cause, and reports it as an opaque error.
    let cause = format!("{cause:?}");
    Some(if cause.contains("UnsupportedCertVersion") {
        "the client certificate is not of X.509 version 3; kubectl accepts version 1, but Konfidence cannot: have it \
         issued again with an extension such as extendedKeyUsage=clientAuth (`openssl x509 -req -extfile FILE`) or by a \
         CertificateSigningRequest, or use a token"
    } else if cause.contains("KeyMismatch") {
        "the client key does not belong to the client certificate: name the key that the certificate was issued for"
    } else if cause.contains("InvalidCertificate") {
        "the client certificate cannot be parsed: have it issued again, or use a token"
    } else {
        "the client key is damaged, or of a type that kubectl accepts but Konfidence cannot, such as ECDSA P-521: have a \
         certificate issued for a key of ECDSA P-256 or P-384, Ed25519, or RSA with 2048 to 4096 bits, or use a token"
    })
}

/// Rejects text that is not valid in a header.
fn sendable(field: &str, text: &str) -> Result<(), String> {
    match HeaderValue::from_str(text) {
        Ok(_) if !text.trim().is_empty() => Ok(()),
        Ok(_) => Err(format!("{field} is blank")),
        Err(_) => Err(format!("{field} has line breaks or other characters that cannot be sent in a header")),
    }
}

/// Validates the client's certificate and key. Those of an exec plugin are not known yet.
fn identity(user: &mut AuthInfo) -> Result<(), String> {
    // As in Go, base64 may be broken into lines.
    if let Some(data) = &mut user.client_certificate_data {
        data.retain(|character| !matches!(character, '\r' | '\n'));
    }
    if let Some(data) = user.client_key_data.take() {
        let data: String = data.expose_secret().chars().filter(|character| !matches!(character, '\r' | '\n')).collect();
        user.client_key_data = Some(data.into());
    }
    let certificate = load(user.client_certificate_data.as_deref(), user.client_certificate.as_deref())
        .and_then(|pem| pem.map(|pem| certificates(&pem)).transpose())
        .map_err(|why| format!("client-certificate: {why}"))?;
    let key = user.client_key_data.as_ref().map(ExposeSecret::expose_secret);
    let key = load(key, user.client_key.as_deref())
        .and_then(|pem| pem.map(|pem| private_key(&pem)).transpose())
        .map_err(|why| format!("client-key: {why}"))?;
    match (certificate, key) {
        (Some(_), None) => Err("client-certificate is without client-key".into()),
        (None, Some(())) => Err("client-key is without client-certificate".into()),
        _ => Ok(()),
    }
}

fn impersonation(user: &AuthInfo) -> Result<(), String> {
    let groups = user.impersonate_groups.iter().flatten().map(|group| ("as-groups", group));
    let extra = user.impersonate_user_extra.iter().flat_map(|extra| extra.values().flatten());
    let extra = extra.map(|value| ("as-user-extra", value));
    let names = user.impersonate.iter().map(|name| ("as", name));
    let uids = user.impersonate_uid.iter().map(|uid| ("as-uid", uid));
    names.chain(uids).chain(groups).chain(extra).try_for_each(|(field, text)| sendable(field, text))
}

/// Reads a field that is base64 in the kubeconfig itself, or else the path of a file.
pub(super) fn load(data: Option<&str>, file: Option<&str>) -> Result<Option<Vec<u8>>, String> {
    let owned = |text: Option<&str>| text.filter(|text| !text.is_empty()).map(str::to_owned);
    let data = owned(data).map(|data| data.replace(['\r', '\n'], ""));
    // All such fields are alike; this is the one that kube reads on demand.
    let field = Cluster { certificate_authority_data: data, certificate_authority: owned(file), ..Cluster::default() };
    match ExecAuthCluster::try_from(&field) {
        Ok(read) => Ok(read.certificate_authority_data),
        Err(KubeconfigError::LoadCertificateAuthority(error)) => Err(error.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

/// Parses the certificates of a PEM text; at least one is required.
pub(super) fn certificates(pem: &[u8]) -> Result<Vec<Vec<u8>>, String> {
    let read: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(pem).map(|read| read.map(|der| der.to_vec())).collect();
    match read {
        Ok(certificates) if certificates.is_empty() => Err("there is no PEM certificate in it".into()),
        Ok(certificates) => Ok(certificates),
        Err(error) => Err(format!("it is not PEM: {error}")),
    }
}

fn private_key(pem: &[u8]) -> Result<(), String> {
    PrivateKeyDer::from_pem_slice(pem).map(drop).map_err(|error| format!("there is no PEM private key in it: {error}"))
}
