//! The network between an agent and its hub: a TCP proxy that delays all bytes, and that can be cut.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

/// A proxy in front of a server. It ends with the process.
#[derive(Debug)]
pub struct Link {
    /// Its `https` URL.
    pub url: String,
    /// The number of cuts and mends so far, which is odd while it is cut.
    changes: Arc<AtomicUsize>,
}

impl Link {
    /// Listens on a free port of `host`, and adds `round_trip` to each exchange with the server at `url`.
    pub fn start(host: &str, url: &str, round_trip: Duration) -> io::Result<Self> {
        let (listener, server) = (TcpListener::bind((host, 0))?, url.trim_start_matches("https://").to_owned());
        let link = Self { url: format!("https://{}", listener.local_addr()?), changes: Arc::default() };
        let changes = link.changes.clone();
        let connect = move |client: TcpStream| -> io::Result<()> {
            let server = TcpStream::connect(&server)?;
            forward(client.try_clone()?, server.try_clone()?, round_trip / 2, changes.clone())?;
            forward(server, client, round_trip / 2, changes.clone())
        };
        thread::spawn(move || listener.incoming().flatten().for_each(|client| _ = connect(client)));
        Ok(link)
    }

    /// Cuts or mends it. A cut tells neither side: all connections that exist then stay open, and are silent for ever.
    pub fn cut(&self, is_cut: bool) {
        _ = self
            .changes
            .try_update(Ordering::SeqCst, Ordering::SeqCst, |it| (it % 2 != usize::from(is_cut)).then_some(it + 1));
    }
}

#[expect(clippy::disallowed_methods, reason = "it delays by real time, outside of any runtime")]
fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration, changes: Arc<AtomicUsize>) -> io::Result<()> {
    to.set_nodelay(true)?;
    let ((sender, receiver), opened) = (mpsc::channel(), changes.load(Ordering::SeqCst));
    thread::spawn(move || {
        let mut buffer = vec![0; 65536];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            _ = sender.send((Instant::now() + delay, buffer[..length].to_vec()));
        }
    });
    thread::spawn(move || {
        let is_open = || opened.is_multiple_of(2) && opened == changes.load(Ordering::SeqCst);
        for (due, bytes) in receiver.iter().filter(|_| is_open()) {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            _ = to.write_all(&bytes);
        }
        if is_open() {
            _ = to.shutdown(Shutdown::Write);
        }
    });
    Ok(())
}
