//! The user's access to registries: the logins of `docker login`, and the certificates of `--ca-file`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use konfidence_registry::DockerLogin;
use konfidence_sdk::registry::{Access, Keyring, Logins, Repository};

use crate::failure::Failure;
use crate::format::complain;

/// Maximum size of a file with keys or certificates.
const MAX_PEM_BYTES: u64 = 1 << 20;

/// The logins and certificates with which a command reads registries.
pub(crate) struct UserLogins {
    logins: DockerLogin,
    roots: Keyring,
    /// The hosts whose unreadable login has been reported.
    reported: Mutex<BTreeSet<String>>,
}

impl UserLogins {
    /// Trusts the certificates in `files` besides the system's.
    pub(crate) fn trusting(files: &[PathBuf]) -> Result<Self, Failure> {
        let mut roots = Keyring::default();
        for path in files {
            let broken = |_| Failure::Other(format!("{} is not a list of certificates in PEM", path.display()));
            roots.add_roots("", read_pem(path)?.as_bytes()).map_err(broken)?;
        }
        Ok(Self { logins: DockerLogin::default(), roots, reported: Mutex::default() })
    }

    /// Returns why the login for `host` cannot be read.
    pub(crate) fn failure(&self, host: &str) -> Option<String> {
        self.logins.failure(host)
    }
}

impl Logins for UserLogins {
    fn access(&self, repository: &Repository, is_http: bool) -> Access {
        let mut access = self.roots.access(repository, is_http);
        access.credential = self.logins.access(repository, is_http).credential;
        // A public image needs no login, so the request is still made (D262).
        let host = repository.host();
        if let Some(why) = self.failure(host)
            && self.reported.lock().is_ok_and(|mut reported| reported.insert(host.to_owned()))
        {
            complain(format!("warning: no credentials are used for {host}, because {why}"));
        }
        access
    }
}

/// Reads a file that has certificates and nothing secret.
pub(crate) fn read_certificates(path: &Path) -> Result<String, Failure> {
    let text = read_pem(path)?;
    if text.contains("PRIVATE KEY") || Keyring::default().add_roots("", text.as_bytes()).is_err() {
        return Err(Failure::Other(format!("{} is not a list of certificates in PEM, without keys", path.display())));
    }
    Ok(text)
}

/// Reads a file with keys or certificates.
pub(crate) fn read_pem(path: &Path) -> Result<String, Failure> {
    use std::io::Read;
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_PEM_BYTES + 1).read_to_end(&mut bytes));
    match read.map_err(|error| Failure::Other(format!("cannot read {}: {error}", path.display())))? {
        size if size as u64 > MAX_PEM_BYTES => Err(Failure::Other(format!("{} is larger than 1 MiB", path.display()))),
        _ => Ok(String::from_utf8_lossy(&bytes).into_owned()),
    }
}
