//! The client of checks, against a server that answers badly. The simulator's double relies on these answers.

use std::time::Duration;

use konfidence_registry::HttpOutgoing;
use konfidence_sdk::outgoing::{Destination, NoResponse, Outgoing, Request, TIMEOUT};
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
    assert!(matches!(failure(Some(cut), TIMEOUT).await, NoResponse::Unfinished(_)));
    assert!(matches!(failure(None, Duration::from_secs(1)).await, NoResponse::Unfinished(_)));
    assert!(matches!(failure(Some(""), TIMEOUT).await, NoResponse::Unreached(_)));
}
