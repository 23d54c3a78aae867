//! Clients of the edge, which judge every response.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use real_apiserver::traefik::EDGE;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::routing::world::until;

/// Time between two requests of one client.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends a request with forged headers, which name the other stage and another vector. Returns the version that answers,
/// if it belongs to `stage` and has received its own id; otherwise the whole response.
pub(crate) async fn request(stage: &str) -> Result<usize, String> {
    let other = if stage == "dev" { "test" } else { "dev" };
    let headers = format!("Host: {stage}.bakery.example\r\nx-konfidence-stage: {other}\r\nx-vector-id: forged");
    let mut response = String::new();
    let exchange = async {
        let mut stream = TcpStream::connect(EDGE).await?;
        stream.write_all(format!("GET /shop HTTP/1.0\r\n{headers}\r\n\r\n").as_bytes()).await?;
        stream.read_to_string(&mut response).await
    };
    exchange.await.map_err(|error| error.to_string())?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    match (head.split(' ').nth(1), &*body.split(' ').collect::<Vec<_>>()) {
        (Some("200"), [version, id, received, header])
            if id == received && id.starts_with(stage) && *header == stage =>
        {
            Ok(version.parse().unwrap())
        }
        _ => Err(response.clone()),
    }
}

/// The versions that have answered one client, in their order.
type Versions = Mutex<Vec<usize>>;

/// The clients of one stage.
pub(crate) struct Clients {
    clients: Vec<(JoinHandle<()>, Arc<Versions>)>,
    stop: CancellationToken,
}

impl Clients {
    pub(crate) fn start(stage: &'static str, count: usize) -> Self {
        let stop = CancellationToken::new();
        let client = |_| {
            let (stop, seen) = (stop.clone(), Arc::new(Mutex::new(Vec::new())));
            let versions = seen.clone();
            let task = tokio::spawn(async move {
                while !stop.is_cancelled() {
                    let version = request(stage).await.unwrap_or_else(|it| panic!("a request to {stage} failed: {it}"));
                    versions.lock().unwrap().push(version);
                    tokio::time::sleep(PAUSE).await;
                }
            });
            (task, seen)
        };
        Self { clients: (0..count).map(client).collect(), stop }
    }

    /// Waits until `version` has answered a request that each client began after this call.
    pub(crate) async fn until_all_see(&self, version: usize) {
        let counts: Vec<_> = self.clients.iter().map(|(_, seen)| seen.lock().unwrap().len()).collect();
        until("the new vector answers", async || {
            assert!(!self.clients.iter().any(|(task, _)| task.is_finished()), "a request has failed");
            let mut clients = self.clients.iter().zip(&counts);
            clients.all(|((_, seen), count)| seen.lock().unwrap().iter().skip(count + 1).any(|it| *it == version))
        })
        .await;
    }

    pub(crate) async fn finish(self) -> Vec<Vec<usize>> {
        self.stop.cancel();
        let mut all = Vec::new();
        for (task, seen) in self.clients {
            task.await.unwrap();
            all.push(seen.lock().unwrap().clone());
        }
        all
    }
}
