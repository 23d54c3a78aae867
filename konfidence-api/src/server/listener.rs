//! Connections: their number, their timeouts, and their end.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::serve::Listener;
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use konfidence_sdk::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::{ARRIVAL, MAX_SIZE, Response};
use crate::metrics;
use crate::read::Service;

/// Maximum number of open connections. Further ones wait until one ends; an idle one ends after ten seconds.
const MAX_CONNECTIONS: usize = 4096;

/// Maximum time that the first connection waits for the caches.
const FILLING: Duration = Duration::from_secs(3);

type Handler = fn(Arc<Service>, Request<Incoming>) -> BoxFuture<'static, Response>;

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

/// Serves the API and the console. Returns once the service is stopped and the requests in progress are answered.
pub(crate) async fn serve(service: Arc<Service>, listener: TcpListener, tls: Option<TlsAcceptor>) {
    // A first page must not say that there is no project because the caches are a few milliseconds late.
    let filled = async {
        while !service.health.is_ready().0 {
            sleep(Duration::from_millis(5)).await;
        }
    };
    let _ = timeout(FILLING, filled).await;
    accept(service, listener, tls, |service, request| Box::pin(super::handle(service, request))).await;
}

/// Serves health and metrics.
pub(crate) async fn serve_operations(service: Arc<Service>, listener: TcpListener) {
    accept(service, listener, None, |service, request| {
        Box::pin(async move { metrics::answer(&service.metrics, &service.health, &request) })
    })
    .await;
}

async fn accept(service: Arc<Service>, mut listener: TcpListener, tls: Option<TlsAcceptor>, handler: Handler) {
    let mut connections = JoinSet::new();
    loop {
        let socket = tokio::select! {
            () = service.stop.cancelled() => break,
            Some(_) = connections.join_next() => continue,
            (socket, _) = Listener::accept(&mut listener), if connections.len() < MAX_CONNECTIONS => socket,
        };
        // An event is a few bytes, and must not wait for more.
        let _ = socket.set_nodelay(true);
        let (service, tls) = (service.clone(), tls.clone());
        connections.spawn(async move {
            let socket: Box<dyn Socket> = match tls {
                None => Box::new(socket),
                Some(tls) => match timeout(ARRIVAL, tls.accept(socket)).await {
                    Ok(Ok(socket)) => Box::new(socket),
                    _ => return,
                },
            };
            converse(service, socket, handler).await;
        });
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}

async fn converse(service: Arc<Service>, socket: Box<dyn Socket>, handler: Handler) {
    let stop = service.stop.clone();
    let answer = service_fn(move |request| {
        let response = handler(service.clone(), request);
        async { Ok::<_, Infallible>(response.await) }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(ARRIVAL).max_buf_size(MAX_SIZE);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(socket), answer));
    if stop.run_until_cancelled(connection.as_mut()).await.is_none() {
        connection.as_mut().graceful_shutdown();
        let _ = connection.await;
    }
}
