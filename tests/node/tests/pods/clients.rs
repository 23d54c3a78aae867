//! Eight clients of the sample application, which judge every response.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::shell::overview;

const CLIENTS: usize = 8;
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of pauses until a version answers.
const ATTEMPTS: usize = 1800;

/// The version that answers with the status 500.
pub(crate) const BROKEN: &str = "5.0.0";

/// Where requests go: to a port of the node, and there to the stage of a host name or else to `stage`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Door {
    pub(crate) port: u16,
    pub(crate) host: &'static str,
    pub(crate) stage: &'static str,
    /// Whether the core split may leave a request without a vector id.
    pub(crate) may_lack_id: bool,
}

impl From<u16> for Door {
    fn from(port: u16) -> Self {
        Self { port, host: "node", stage: "dev", may_lack_id: false }
    }
}

/// Sends a request with a forged id. Returns the version that answers, if both services and the header name one vector.
fn request(Door { port, host, stage, may_lack_id }: Door, cookie: &mut String) -> Result<String, String> {
    let mut response = String::new();
    let exchange = TcpStream::connect(("node", port)).and_then(|mut stream| {
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        stream
            .write_all(format!("GET /web HTTP/1.0\r\nHost: {host}\r\nx-konfidence-stage: {stage}\r\nx-vector-id: forged\r\nCookie: a=b; {cookie}\r\n\r\n").as_bytes())?;
        stream.read_to_string(&mut response)
    });
    exchange.map_err(|error| error.to_string())?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    if let Some(set) = head.lines().find_map(|line| line.strip_prefix("Set-Cookie: ")?.split(';').next()) {
        *cookie = set.into();
    }
    let line = |name: &str| body.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    match line("web").and_then(|web| web.split_once(" of ")) {
        Some((version, id))
            if head.contains(if version == BROKEN { " 500 " } else { " 200 " })
                && line("cart") == line("web")
                && line("x-vector-id").is_some_and(|got| got == id || (may_lack_id && got.is_empty())) =>
        {
            Ok(version.to_owned())
        }
        _ => Err(response.clone()),
    }
}

#[track_caller]
fn wait(what: &str, holds: impl Fn() -> bool) {
    for _ in 0..ATTEMPTS {
        if holds() {
            return;
        }
        thread::sleep(PAUSE);
    }
    panic!("never: {what}\n{}", overview());
}

/// Waits until `version` answers at `door`.
#[track_caller]
pub(crate) fn until_served(door: impl Into<Door>, version: &str) {
    let door = door.into();
    wait(&format!("{version} answers at {door:?}"), || request(door, &mut String::new()).is_ok_and(|it| it == version));
}

/// Returns a client that keeps its cookie, and has been drawn for `version`.
pub(crate) fn browser_on(door: Door, version: &str) -> impl FnMut() -> String + use<> {
    let drawn = (0..ATTEMPTS).find_map(|_| {
        let mut cookie = String::new();
        thread::sleep(PAUSE);
        (request(door, &mut cookie).unwrap() == version && !cookie.is_empty()).then_some(cookie)
    });
    let mut cookie = drawn.unwrap_or_else(|| panic!("no request is drawn for {version}\n{}", overview()));
    move || request(door, &mut cookie).unwrap()
}

/// The versions that have answered one client, in their order.
type Versions = Arc<Mutex<Vec<String>>>;

pub(crate) struct Clients {
    clients: Vec<(JoinHandle<()>, Versions)>,
    stop: Arc<AtomicBool>,
}

impl Clients {
    pub(crate) fn start(port: u16) -> Self {
        Self::pausing(port, PAUSE)
    }

    /// Each request starts processes, so a long test leaves the others no processor unless it pauses longer.
    pub(crate) fn pausing(door: impl Into<Door>, pause: Duration) -> Self {
        let door = door.into();
        let stop = Arc::<AtomicBool>::default();
        let client = |_| {
            let (stop, versions) = (stop.clone(), Versions::default());
            let seen = versions.clone();
            let requests = move || {
                while !stop.load(Ordering::Relaxed) {
                    let version = request(door, &mut String::new())
                        .unwrap_or_else(|response| panic!("a request failed: {response}"));
                    seen.lock().unwrap().push(version);
                    thread::sleep(pause);
                }
            };
            (thread::spawn(requests), versions)
        };
        Self { clients: (0..CLIENTS).map(client).collect(), stop }
    }

    /// Waits until `version` has answered a request that each client began after this call.
    #[track_caller]
    pub(crate) fn until_all_see(&self, version: &str) {
        let counts: Vec<_> = self.clients.iter().map(|(_, seen)| seen.lock().unwrap().len()).collect();
        wait(&format!("all clients see {version}"), || {
            assert!(!self.clients.iter().any(|(thread, _)| thread.is_finished()), "a request has failed");
            let mut clients = self.clients.iter().zip(&counts);
            clients.all(|((_, seen), count)| seen.lock().unwrap().iter().skip(count + 1).any(|it| it == version))
        });
    }

    /// Returns the versions of all responses so far, and forgets them.
    pub(crate) fn take(&self) -> Vec<String> {
        self.clients.iter().flat_map(|(_, seen)| std::mem::take(&mut *seen.lock().unwrap())).collect()
    }

    /// Stops the clients. Each must have got these versions in this order, and the last one until now.
    #[track_caller]
    pub(crate) fn finish(mut self, expected: &[impl AsRef<str>]) {
        let expected: Vec<_> = expected.iter().map(AsRef::as_ref).collect();
        self.until_all_see(expected.last().unwrap());
        self.stop.store(true, Ordering::Relaxed);
        let mut requests = 0;
        for (thread, seen) in self.clients.drain(..) {
            thread.join().unwrap();
            let mut versions = seen.lock().unwrap();
            requests += versions.len();
            versions.dedup();
            assert_eq!(*versions, expected);
        }
        eprintln!("{requests} requests over {} flips; none failed or reached another vector", expected.len() - 1);
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}
