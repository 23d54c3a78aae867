//! A token service for the registry: it checks a password, and signs what was asked for.

use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use rcgen::SigningKey;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use super::{Identity, PASSWORD, READER, USER};

/// The name of the issuer and of the service that its tokens are for.
pub(super) const NAME: &str = "bakery";

pub(super) fn basic(user: &str) -> String {
    STANDARD.encode(format!("{user}:{PASSWORD}"))
}

#[derive(Debug)]
pub(super) struct Service {
    pub(super) url: String,
    address: SocketAddr,
    issued: Arc<AtomicUsize>,
    is_stopped: Arc<AtomicBool>,
}

impl Service {
    pub(super) fn start(identity: Identity, has_tls: bool) -> io::Result<Self> {
        let key = PrivatePkcs8KeyDer::from(identity.key.serialize_der()).into();
        #[expect(deprecated, reason = "kube uses ring too, and the other provider would add a second library in C")]
        let tls = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|it| it.with_no_client_auth().with_single_cert(vec![identity.certificate.der().clone()], key));
        let (tls, identity) = (Arc::new(tls.map_err(io::Error::other)?), Arc::new(identity));
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let url = format!("{}://{address}/token", if has_tls { "https" } else { "http" });
        let service = Self { url, address, issued: Arc::default(), is_stopped: Arc::default() };
        let (issued, is_stopped) = (Arc::clone(&service.issued), Arc::clone(&service.is_stopped));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten().take_while(|_| !is_stopped.load(Ordering::Relaxed)) {
                let (tls, identity, issued) = (Arc::clone(&tls), Arc::clone(&identity), Arc::clone(&issued));
                std::thread::spawn(move || match ServerConnection::new(tls) {
                    Ok(connection) if has_tls => answer(StreamOwned::new(connection, stream), &identity, &issued),
                    _ => answer(stream, &identity, &issued),
                });
            }
        });
        Ok(service)
    }

    pub(super) fn issued(&self) -> usize {
        self.issued.load(Ordering::Relaxed)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        let _ = TcpStream::connect(self.address);
    }
}

fn answer(stream: impl Read + Write, identity: &Identity, issued: &AtomicUsize) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let header = |name: &str| {
        head.iter().filter_map(|line| line.split_once(": ")).find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1)
    };
    let mut form = head.first().and_then(|line| line.split([' ', '?']).nth(2)).unwrap_or_default().to_owned() + "&";
    let length = header("content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
    (&mut reader).take(length).read_to_string(&mut form)?;
    let form = [("%3A", ":"), ("%2F", "/"), ("%2C", ","), ("+", " ")].iter().fold(form, |it, (a, b)| it.replace(a, b));
    let has = |pair: String| form.split('&').any(|it| it == pair);
    let is = |user| header("authorization") == Some(&format!("Basic {}", basic(user)));
    let may_push = is(USER) || has(format!("refresh_token={PASSWORD}")) || has(format!("password={PASSWORD}"));
    let (status, body) = if may_push || is(READER) {
        let scopes = form.split('&').filter_map(|pair| pair.strip_prefix("scope=")).flat_map(str::split_whitespace);
        let access = scopes.filter_map(|scope| {
            let (name, actions) = scope.strip_prefix("repository:")?.rsplit_once(':')?;
            let actions: Vec<_> = actions.split(',').filter(|action| may_push || *action == "pull").collect();
            Some(json!({"type": "repository", "name": name, "actions": actions}))
        });
        issued.fetch_add(1, Ordering::Relaxed);
        let token = sign(identity, &access.collect())?;
        ("200 OK", json!({"token": token, "access_token": token, "expires_in": 3600}).to_string())
    } else {
        ("401 Unauthorized", "{}".to_owned())
    };
    let (stream, length) = (reader.get_mut(), body.len());
    let reply = format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    stream.write_all(reply.as_bytes())?;
    stream.flush()
}

/// Returns a JSON Web Token by ES256 that carries its certificate.
fn sign(identity: &Identity, access: &Value) -> io::Result<String> {
    let header = json!({"typ": "JWT", "alg": "ES256", "x5c": [STANDARD.encode(identity.certificate.der())]});
    let claims = json!({"iss": NAME, "aud": NAME, "sub": USER, "nbf": 0, "exp": u32::MAX, "access": access});
    let mut token = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    // The signature is a sequence of two ASN.1 integers; a token wants them as 32 bytes each.
    let der = identity.key.sign(token.as_bytes()).map_err(io::Error::other)?;
    let (r, s) = der[4..].split_at(usize::from(der[3]));
    let fixed = |integer: &[u8]| [&[0; 32], integer].concat().split_off(integer.len());
    let _ = write!(token, ".{}", URL_SAFE_NO_PAD.encode([fixed(r), fixed(&s[2..])].concat()));
    Ok(token)
}
