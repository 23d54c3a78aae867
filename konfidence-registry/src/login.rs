//! The logins of `docker login` (A85).

use std::collections::BTreeMap;
use std::sync::Mutex;

use docker_credential::{CredentialRetrievalError, DockerCredential};
use konfidence_sdk::registry::{Access, Credential, Logins, Repository};

use crate::lock;

/// The logins in `$DOCKER_CONFIG/config.json` or `~/.docker/config.json`.
///
/// It runs the credential helpers that the file names, once for each host, so a controller must not use it (A58).
#[derive(Debug, Default)]
pub struct DockerLogin {
    known: Mutex<BTreeMap<String, Option<Credential>>>,
}

impl Logins for DockerLogin {
    fn access(&self, repository: &Repository, is_http: bool) -> Access {
        let host = repository.host();
        let mut access = Access::default().with_http(is_http);
        access.credential.clone_from(lock(&self.known).entry(host.to_owned()).or_insert_with(|| look_up(host)));
        access
    }
}

fn look_up(host: &str) -> Option<Credential> {
    match docker_credential::get_credential(if host == "docker.io" { "https://index.docker.io/v1/" } else { host }) {
        Ok(DockerCredential::UsernamePassword(username, password)) => Some(Credential::password(&username, &password)),
        Ok(DockerCredential::IdentityToken(token)) => Some(Credential::RefreshToken(token.into())),
        // A helper fails if it has no login for the host, and the library cannot tell a missing file from a broken one.
        Err(
            CredentialRetrievalError::NoCredentialConfigured
            | CredentialRetrievalError::ConfigNotFound
            | CredentialRetrievalError::ConfigReadError
            | CredentialRetrievalError::HelperFailure { .. },
        ) => None,
        Err(error) => {
            tracing::warn!("the Docker login for {host} cannot be read, so it is not used: {error}");
            None
        }
    }
}
