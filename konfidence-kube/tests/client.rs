//! Tests of the client's headers and timeout.

#![allow(clippy::unwrap_used, reason = "clippy knows tests by their attribute only")]

use std::env::consts::{ARCH, OS};

use konfidence_kube::client::connect_as;
use kube::Config;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

#[tokio::test]
async fn a_request_names_its_program_and_does_not_wait_for_ever() {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let client = connect_as("controllers", Config::new(format!("http://{address}").parse().unwrap())).unwrap();
    let asking = tokio::spawn(async move { client.apiserver_version().await });
    let (mut connection, _) = listener.accept().await.unwrap();
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(connection.read_u8().await.unwrap());
    }
    let head = String::from_utf8(head).unwrap();
    let agent = format!("user-agent: konfidence-controllers/{} ({OS}/{ARCH})\r\n", env!("CARGO_PKG_VERSION"));
    assert!(head.contains(&agent), "{head}");
    tokio::time::pause();
    let answer = tokio::time::timeout(std::time::Duration::from_mins(2), asking).await.unwrap().unwrap();
    assert!(answer.unwrap_err().to_string().contains("did not answer"));
}
