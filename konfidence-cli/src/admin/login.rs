//! The user's login for a registry, as a Secret for the cluster. It is in no argument and no output.

use base64::prelude::{BASE64_STANDARD, Engine};
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::registry::{Credential, ExposeSecret, Keyring, Logins, Reference, Registry, RegistryError};
use konfidence_sdk_application::preflight::expiry;
use konfidence_sdk_application::setup::LOGIN;
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::format::complain;
use crate::vector::Reader;

/// The user for which Azure's registry takes the token that `az acr login` stores.
const TOKEN_USER: &str = "00000000-0000-0000-0000-000000000000";

/// What Docker's config has for one registry, which has accepted it.
pub(super) struct Login {
    pub(super) host: String,
    user: String,
    credential: Credential,
}

impl Login {
    /// Returns the login for the host of `repository`, if there is one. It fails if the registry refuses that.
    pub(super) async fn find(reader: &Reader, repository: &Reference) -> Result<Option<Self>, Failure> {
        let at = reader.location(repository);
        let host = repository.host().to_owned();
        if let Some(why) = reader.login_failure(&host) {
            return Err(Failure::Other(format!(
                "your credentials for {host} cannot be read, because {why}; correct that, or add --no-login; nothing was changed"
            )));
        }
        let Some(credential) = at.access.credential.clone() else {
            if let Err(RegistryError::Unauthorized) = reader.registry.ping(&at).await {
                complain(format!(
                    "warning: {host} asks for credentials, and Docker's config has none: run `docker login {host}` first"
                ));
            }
            return Ok(None);
        };
        match reader.registry.ping(&at).await {
            Ok(()) => {}
            Err(RegistryError::Unauthorized | RegistryError::Forbidden) => {
                return Err(Failure::Refused(format!(
                    "{host} refuses your credentials: run `docker login {host}`; nothing was changed"
                )));
            }
            Err(error) => {
                let remedy = "check its name, name its private CA with --ca-file, or add --no-login";
                return Err(Failure::Other(format!(
                    "the credentials cannot be tried at {host} ({error}): {remedy}; nothing was changed"
                )));
            }
        }
        if let Some(expiry) = expiry(&credential) {
            complain(format!("warning: your credentials for {host} {expiry}"));
        }
        let user = if let Credential::Password { username, .. } = &credential { username } else { TOKEN_USER };
        Ok(Some(Self { host, user: user.to_owned(), credential }))
    }

    /// Names it without its password.
    pub(super) fn describe(&self) -> String {
        format!("the credentials of {} for {} from Docker's config", self.user, self.host)
    }
}

/// Returns whether a `stored` Secret has a login for the host of `repository` that this does not refuse.
pub(super) async fn works(reader: &Reader, stored: Option<&Secret>, repository: &Reference) -> bool {
    let mut keyring = Keyring::default();
    _ = stored.map(|secret| keyring.add_secret(secret));
    let mut at = reader.location(repository);
    at.access.credential = keyring.location(repository).access.credential;
    at.access.credential.is_some()
        && !matches!(reader.registry.ping(&at).await, Err(RegistryError::Unauthorized | RegistryError::Forbidden))
}

pub(super) fn entry(secret: Option<&Secret>, key: &str) -> String {
    let bytes = secret.and_then(|secret| secret.data.as_ref()?.get(key));
    bytes.map(|bytes| String::from_utf8_lossy(&bytes.0).into_owned()).unwrap_or_default()
}

/// Returns the Secret with these logins, and with those that the `stored` one has for other hosts.
pub(super) fn secret(stored: Option<&Secret>, logins: &[Login]) -> Secret {
    let mut config =
        serde_json::from_str(&entry(stored, ".dockerconfigjson")).ok().filter(Value::is_object).unwrap_or(json!({}));
    let mut entries = config["auths"].as_object().cloned().unwrap_or_default();
    for Login { host, user, credential } in logins {
        if let Credential::Password { password, .. } | Credential::RefreshToken(password) = credential {
            let pair = BASE64_STANDARD.encode(format!("{user}:{}", password.expose_secret()));
            let key = if host == "docker.io" { "https://index.docker.io/v1/" } else { host };
            entries.insert(key.into(), json!({"auth": pair}));
        }
    }
    config["auths"] = entries.into();
    let mut secret = with_entry(LOGIN, ".dockerconfigjson", config.to_string());
    secret.type_ = Some("kubernetes.io/dockerconfigjson".into());
    secret
}

pub(super) fn with_entry(name: &str, key: &str, text: String) -> Secret {
    let mut secret = Secret::default();
    secret.metadata.name = Some(name.into());
    secret.data = Some([(key.to_owned(), k8s_openapi::ByteString(text.into_bytes()))].into());
    secret
}
