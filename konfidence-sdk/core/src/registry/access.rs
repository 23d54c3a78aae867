//! What each request carries besides its subject: a credential, trusted roots and the choice of TLS (A95).

use std::sync::Arc;

use secrecy::{ExposeSecret, SecretString};

use super::{Digest, Hasher, Reference, Repository};

/// A login to a registry. Its `Debug` output holds no secret (A64).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Credential {
    /// A user and a password, for basic authentication or a token service.
    Password {
        /// The user.
        username: String,
        /// The password.
        password: SecretString,
    },
    /// A token that the registry accepts as it is.
    AccessToken(SecretString),
    /// A token that the token service exchanges for access tokens.
    RefreshToken(SecretString),
    /// A program that the client runs to get a login. Only an administrator's file can name one (A58, A115).
    #[non_exhaustive]
    Helper {
        /// The name of the program after `docker-credential-`.
        name: String,
        /// The registry, as the program expects it.
        server: String,
    },
}

impl Credential {
    /// Creates a login with a user and a password.
    pub fn password(username: &str, password: &str) -> Self {
        Self::Password { username: username.to_owned(), password: password.into() }
    }

    /// Returns a digest that is equal for equal credentials. Keep it out of output: a weak password can be guessed
    /// from it.
    pub fn fingerprint(&self) -> Digest {
        Digest::of(match self {
            Self::Password { username, password } => format!("password {username:?} {}", password.expose_secret()),
            Self::AccessToken(token) => format!("access {}", token.expose_secret()),
            Self::Helper { name, server } => format!("helper {name} {server}"),
            Self::RefreshToken(token) => format!("refresh {}", token.expose_secret()),
        })
    }
}

/// How a repository is reached. The default is anonymous, over TLS with the system's roots.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)]
pub struct Access {
    /// The login. `None` is anonymous.
    pub credential: Option<Credential>,
    /// Name of the Secret or file that the credential is from, for messages.
    pub source: Option<String>,
    /// Certificates in DER that are trusted besides the system's roots.
    pub roots: Arc<[Vec<u8>]>,
    /// Whether the registry is reached without TLS.
    pub is_http: bool,
    /// The namespace that the requests are made for. Namespaces take turns at a host's request limit (A56).
    pub tenant: String,
    /// Whether the requests are part of a push, which goes first at that limit. Writes always are.
    pub is_push: bool,
    /// Whether the credential is used only to read: it is granted for no more (A116), or this is the source of a copy.
    pub is_pull_only: bool,
    /// Whether there were logins, of which none matched. A message then says so.
    pub(crate) has_other_logins: bool,
}

impl Access {
    /// Returns the access with this login.
    #[must_use]
    pub fn with_credential(self, credential: Credential) -> Self {
        Self { credential: Some(credential), ..self }
    }

    /// Returns the access with or without plain HTTP.
    #[must_use]
    pub fn with_http(self, is_http: bool) -> Self {
        Self { is_http, ..self }
    }

    /// Returns a key under which answers may be shared: it is equal for equal credentials, roots and schemes (A14).
    pub fn fingerprint(&self) -> Digest {
        let mut hasher = Hasher::default();
        hasher.update(&[u8::from(self.is_http), u8::from(self.credential.is_some()) + u8::from(self.is_pull_only)]);
        if let Some(credential) = &self.credential {
            hasher.update(credential.fingerprint().as_bytes());
        }
        self.roots.iter().for_each(|root| hasher.update(root));
        hasher.finish()
    }
}

/// A repository and the access to it: the first argument of every request.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Location {
    /// The repository.
    pub repository: Repository,
    /// How it is reached.
    pub access: Access,
}

impl Location {
    /// Creates a location.
    pub fn new(repository: Repository, access: Access) -> Self {
        Self { repository, access }
    }

    /// Marks the requests as part of a push.
    #[must_use]
    pub fn for_push(mut self) -> Self {
        self.access.is_push = true;
        self
    }
}

/// A source of credentials: a [`Keyring`](super::Keyring), a user's Docker login, or one [`Access`] for everything.
pub trait Logins: Send + Sync {
    /// Returns the access to a repository, which is anonymous if no credential matches.
    fn access(&self, repository: &Repository, is_http: bool) -> Access;

    /// Returns the repository of a reference with the access to it.
    fn location(&self, reference: &Reference) -> Location {
        let repository = reference.repository();
        let access = self.access(&repository, reference.is_http());
        Location { repository, access }
    }
}

impl Logins for Access {
    fn access(&self, _: &Repository, is_http: bool) -> Access {
        self.clone().with_http(self.is_http || is_http)
    }
}
