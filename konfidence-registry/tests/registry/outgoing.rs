//! The client of checks, against a server that answers badly. The simulator's double relies on these answers.

use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Duration;

use konfidence_registry::HttpOutgoing;
use konfidence_sdk::outgoing::{Destination, NoResponse, Outgoing, Request};
use real_apiserver::PATIENCE;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

/// Asks a server that writes `answer` and hangs up, or without one stays silent.
async fn failure(answer: Option<&'static str>, timeout: Duration) -> NoResponse {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = format!("shop=http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
        while lines.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}
        let Some(answer) = answer else { return std::future::pending().await };
        lines.get_mut().write_all(answer.as_bytes()).await.unwrap();
    });
    let mut request = Request::to(Destination::Server("shop".into(), "/web".into()));
    request.timeout = timeout;
    HttpOutgoing::new(vec![server.parse().unwrap()], Vec::new(), None).probe(&request).await.unwrap_err()
}

#[tokio::test]
async fn g62_a_late_or_cut_response_is_unfinished_and_a_closed_connection_is_not() {
    let cut = "HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nhalf";
    assert!(matches!(failure(Some(cut), PATIENCE).await, NoResponse::Unfinished(_)));
    assert!(matches!(failure(None, Duration::from_secs(1)).await, NoResponse::Unfinished(_)));
    assert!(matches!(failure(Some(""), PATIENCE).await, NoResponse::Unreached(_)));
}

#[tokio::test]
async fn r108_tls_names_the_host_of_the_request_and_trusts_ca_crt() {
    let issued = rcgen::generate_simple_self_signed(["shop.example".to_owned()]).unwrap();
    let key = rustls::pki_types::PrivatePkcs8KeyDer::from(issued.signing_key.serialize_der());
    #[expect(deprecated, reason = "kube uses ring too, and the other provider would add a second library in C")]
    let config = rustls::ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = Arc::new(config.with_single_cert(vec![issued.cert.der().clone()], key.into()).unwrap());
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("gateway=https://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let mut stream = rustls::StreamOwned::new(rustls::ServerConnection::new(config.clone()).unwrap(), socket);
            _ = stream.read(&mut [0; 4096]).and_then(|_| stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n"));
        }
    });
    let credentials = tempfile::tempdir().unwrap();
    std::fs::write(credentials.path().join("ca.crt"), issued.cert.pem()).unwrap();
    let client = HttpOutgoing::new(vec![server.parse().unwrap()], Vec::new(), Some(credentials.path().into()));
    let status = async |host: &str| {
        let mut request = Request::to(Destination::Server("gateway".into(), "/web".into()));
        request.headers.push(("host", host.into()));
        client.send(&request).await.map(|response| response.status)
    };
    assert_eq!(status("shop.example").await, Ok(204));
    assert!(status("mill.example").await.unwrap_err().contains("is for another host"));
}
