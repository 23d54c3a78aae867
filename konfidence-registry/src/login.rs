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
    known: Mutex<BTreeMap<String, Found>>,
}

/// The login for a host, if there is one, or why that cannot be said.
type Found = Result<Option<Credential>, String>;

impl DockerLogin {
    /// Returns why the login for `host` cannot be read, such as the message of a failing helper. Requests are then anonymous.
    pub fn failure(&self, host: &str) -> Option<String> {
        self.find(host).err()
    }

    fn find(&self, host: &str) -> Found {
        lock(&self.known).entry(host.to_owned()).or_insert_with(|| look_up(host)).clone()
    }
}

impl Logins for DockerLogin {
    fn access(&self, repository: &Repository, is_http: bool) -> Access {
        let mut access = Access::default().with_http(is_http);
        access.credential = self.find(repository.host()).unwrap_or_default();
        access
    }
}

fn look_up(host: &str) -> Found {
    match docker_credential::get_credential(if host == "docker.io" { "https://index.docker.io/v1/" } else { host }) {
        Ok(DockerCredential::UsernamePassword(user, password)) => Ok(Some(Credential::password(&user, &password))),
        Ok(DockerCredential::IdentityToken(token)) => Ok(Some(Credential::RefreshToken(token.into()))),
        // The library cannot tell a missing file from a broken one.
        Err(
            CredentialRetrievalError::NoCredentialConfigured
            | CredentialRetrievalError::ConfigNotFound
            | CredentialRetrievalError::ConfigReadError,
        ) => Ok(None),
        Err(CredentialRetrievalError::HelperFailure { helper, stdout, stderr }) => {
            // This text is a part of the protocol. Amazon's helper also prints it for each failure of its own.
            let has_none = [&stdout, &stderr].iter().any(|text| text.starts_with("credentials not found"));
            if has_none && !(helper.ends_with("ecr-login") && host.contains(".dkr")) {
                return Ok(None);
            }
            // Output in JSON may have a secret in it.
            let message = if stderr.trim().is_empty() && !stdout.contains('{') { stdout } else { stderr };
            let message = message.split_whitespace().collect::<Vec<_>>().join(" ");
            Err(format!("the credential helper {helper} has failed: {message:.300}"))
        }
        Err(CredentialRetrievalError::HelperCommunicationError) => {
            Err("the credential helper that Docker's config names does not start; it has to be in $PATH".into())
        }
        Err(error) => Err(format!("Docker's config is unusable: {error}")),
    }
}
