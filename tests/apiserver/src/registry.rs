//! The real `distribution` registry on loopback, with TLS, a password or a token service, and the programs that push
//! to it.

mod clients;
mod tokens;

use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

pub use clients::Clients;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::process::Supervised;
use crate::server::free_ports;
use crate::{Error, tools};

/// The user who may pull and push.
pub const USER: &str = "baker";
/// A user who may only pull. Only the token service knows it.
pub const READER: &str = "reader";
/// The password of both, which the token service also takes as a refresh token of [`USER`].
pub const PASSWORD: &str = "open-sesame";
/// [`PASSWORD`] by bcrypt at its lowest cost.
const HASH: &str = "$2b$04$konfidencekonfidencekeeyABhGx2xCaY4/ZN0FgIZXME8raE9BK";

/// Returns the content of a password file that admits [`USER`].
pub fn htpasswd() -> String {
    format!("{USER}:{HASH}\n")
}

/// How a registry asks for a login.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Login {
    /// It does not.
    #[default]
    None,
    /// By basic authentication.
    Password,
    /// By a token service, which has TLS if the registry does.
    Token,
}

/// How a registry is started. The default is plain HTTP without a login.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Whether it has TLS, with a certificate of [`Distribution::ca_pem`].
    pub has_tls: bool,
    /// The login.
    pub login: Login,
    /// The address of a hook as `http://HOST:PORT`, and its token. The path is `/hooks/registry/` and the own host.
    pub hook: Option<(String, String)>,
}

/// A running registry. It stops and loses its content when this is dropped.
#[derive(Debug)]
pub struct Distribution {
    host: String,
    ca_pem: String,
    options: Options,
    tokens: Option<tokens::Service>,
    process: Mutex<Option<Supervised>>,
    folder: TempDir,
}

impl Distribution {
    /// Starts `docker-registry` on a free port, and waits until it listens.
    pub fn start(options: Options) -> Result<Self, Error> {
        let folder = tempfile::tempdir().map_err(Error::file("create a folder"))?;
        let write = |name: &str, content: &str| {
            let path = folder.path().join(name);
            fs::write(&path, content).map(|()| path).map_err(Error::file(format!("write {name}")))
        };
        let [port] = free_ports()?;
        let host = format!("127.0.0.1:{port}");
        let identity =
            Identity::generate().map_err(|error| Error::Start(format!("no certificate is made: {error}")))?;
        let (ca_pem, ca) = (identity.ca_pem.clone(), write("ca.crt", &identity.ca_pem)?);
        let mut config = json!({
            "version": "0.1",
            "log": {"level": "error", "accesslog": {"disabled": true}},
            "storage": {"filesystem": {"rootdirectory": folder.path().join("data")}, "delete": {"enabled": true}},
            "http": {"addr": host},
        });
        if options.has_tls {
            let certificate = write("tls.crt", &identity.certificate.pem())?;
            config["http"]["tls"] =
                json!({"certificate": certificate, "key": write("tls.key", &identity.key.serialize_pem())?});
        }
        let tokens = (options.login == Login::Token).then(|| tokens::Service::start(identity, options.has_tls));
        let tokens = tokens.transpose().map_err(Error::file("start the token service"))?;
        if let Some(service) = &tokens {
            let name = tokens::NAME;
            config["auth"] =
                json!({"token": {"realm": service.url, "service": name, "issuer": name, "rootcertbundle": ca}});
        } else if options.login == Login::Password {
            config["auth"] = json!({"htpasswd": {"realm": "test", "path": write("htpasswd", &htpasswd())?}});
        }
        if let Some((address, token)) = &options.hook {
            config["notifications"] = json!({"endpoints": [{
                "name": "konfidence", "url": format!("{address}/hooks/registry/{host}"),
                "headers": {"Authorization": [format!("Bearer {token}")]},
                "timeout": "5s", "threshold": 1000, "backoff": "100ms",
            }]});
        }
        write("config.yaml", &config.to_string())?;
        let registry = Self { host, ca_pem, options, tokens, process: Mutex::default(), folder };
        registry.restart(Duration::ZERO).map(|()| registry)
    }

    /// Kills it, starts it after `outage` with the same port and content, and waits until it listens. Outside a
    /// [network namespace](crate::network), another program may take the port meanwhile.
    pub fn restart(&self, outage: Duration) -> Result<(), Error> {
        let mut process = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        *process = None;
        std::thread::sleep(outage);
        let mut programs =
            std::env::split_paths(&tools::path()).map(|it| it.join("docker-registry")).collect::<Vec<_>>();
        programs.retain(|program| program.is_file());
        let program = programs.first().ok_or_else(|| Error::Start("docker-registry is not installed".to_owned()))?;
        let [config, log] = ["config.yaml", "log"].map(|name| self.folder.path().join(name));
        *process = Some(Supervised::start(program, &["serve".to_owned(), config.display().to_string()], &log)?);
        for _ in 0..6000 {
            if TcpStream::connect(&self.host).is_ok() {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Err(Error::Start(format!("the registry does not listen: {}", fs::read_to_string(log).unwrap_or_default())))
    }

    /// Returns `127.0.0.1:PORT`.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the start of a reference: the host, with `http://` if there is no TLS.
    pub fn prefix(&self) -> String {
        format!("{}{}", if self.options.has_tls { "" } else { "http://" }, self.host)
    }

    /// Returns the root of its certificate, for `ca.crt` of a Secret.
    pub fn ca_pem(&self) -> &str {
        &self.ca_pem
    }

    /// Returns a file with that root.
    pub fn ca_file(&self) -> PathBuf {
        self.folder.path().join("ca.crt")
    }

    /// Returns the `.dockerconfigjson` of [`USER`].
    pub fn docker_config(&self) -> Value {
        json!({"auths": {&self.host: {"auth": tokens::basic(USER)}}})
    }

    /// Returns how many tokens its token service has given out.
    pub fn tokens_issued(&self) -> usize {
        self.tokens.as_ref().map_or(0, tokens::Service::issued)
    }

    /// Returns `oras`, `helm` and `cosign`, which trust this registry and are logged in to it.
    pub fn clients(&self) -> Clients {
        Clients::new(&self.host, self.options.has_tls.then_some(&self.ca_pem), &self.docker_config())
    }
}

/// A certificate for 127.0.0.1 from a CA of its own.
struct Identity {
    ca_pem: String,
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl Identity {
    fn generate() -> Result<Self, rcgen::Error> {
        // The token service signs by ES256, which needs this curve.
        let new_key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256);
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "test CA");
        let (ca, key) = (CertifiedIssuer::self_signed(ca, new_key()?)?, new_key()?);
        let certificate = CertificateParams::new(["127.0.0.1".to_owned()])?.signed_by(&key, &ca)?;
        Ok(Self { ca_pem: ca.pem(), certificate, key })
    }
}
