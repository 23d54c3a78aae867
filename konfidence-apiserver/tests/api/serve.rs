//! Clients over TCP, shutdown, and leases.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use konfidence_apiserver::ApiServer;
use konfidence_types::Stage;
use kube::api::{Api, ListParams, PostParams};
use kube::{Client, Config};
use kube_lease_manager::LeaseManagerBuilder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::support::{self, stage};

/// Timeout for steps that hang when they fail.
const TIMEOUT: Duration = Duration::from_mins(10);

#[tokio::test]
async fn an_open_watch_does_not_delay_the_shutdown() {
    let server = support::server();
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    let (stop, stopped) = oneshot::channel::<()>();
    let running = {
        let server = server.clone();
        tokio::spawn(async move {
            let stopped = async {
                let _ = stopped.await;
            };
            server.serve(listener, stopped).await
        })
    };
    let client = Client::try_from(Config::new(format!("http://{address}").parse().expect("a URL"))).expect("a client");
    let stages: Api<Stage> = Api::default_namespaced(client);
    let dev: Stage = serde_json::from_value(stage("dev")).expect("a stage");
    stages.create(&PostParams::default(), &dev).await.expect("created");
    assert_eq!(stages.list(&ListParams::default()).await.expect("listed").items.len(), 1);

    let mut watch = TcpStream::connect(address).await.expect("connected");
    let request = format!("GET {}?watch=true HTTP/1.1\r\nHost: localhost\r\n\r\n", support::STAGES);
    watch.write_all(request.as_bytes()).await.expect("sent");
    let mut first = [0; 1];
    watch.read_exact(&mut first).await.expect("answered");
    stop.send(()).expect("running");
    timeout(TIMEOUT, running).await.expect("it ends").expect("no panic").expect("no error");
}

#[tokio::test]
async fn a_client_can_finish_sending_a_refused_body() {
    let server = support::server();
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    let serving = tokio::spawn(async move { server.serve(listener, std::future::pending()).await });
    let body = vec![b' '; 16 << 20];
    let mut client = TcpStream::connect(address).await.expect("connected");
    let head = format!("POST {} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n", support::STAGES);
    client.write_all(format!("{head}Content-Length: {}\r\n\r\n", body.len()).as_bytes()).await.expect("sent");
    client.write_all(&body).await.expect("all of it is taken");
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.expect("answered");
    assert!(answer.starts_with("HTTP/1.1 415 ") && answer.contains("Content-Type"), "{answer}");
    serving.abort();
}

#[tokio::test]
async fn a_lease_has_one_holder() {
    let server: ApiServer = support::server();
    let client = Client::new(server.service(), "default");
    let leases: Api<Lease> = Api::default_namespaced(client.clone());
    let manager = |identity: &str| {
        LeaseManagerBuilder::new(client.clone(), "leader").with_identity(identity).with_duration(15).with_grace(5)
    };
    let (mut first, task) = manager("one").build().await.expect("a manager").watch().await;
    timeout(TIMEOUT, first.wait_for(|leads| *leads)).await.expect("in time").expect("runs");
    let lease = leases.get("leader").await.expect("a lease");
    assert_eq!(lease.spec.and_then(|spec| spec.holder_identity).as_deref(), Some("one"));
    let (mut second, other) = manager("two").build().await.expect("a manager").watch().await;
    let waits = timeout(Duration::from_secs(1), second.wait_for(|leads| *leads)).await.is_err();
    assert!(waits, "one leads, so two does not");
    drop(first);
    task.await.expect("no panic").expect("the lease is released");
    timeout(TIMEOUT, second.wait_for(|leads| *leads)).await.expect("in time").expect("runs");
    drop(second);
    let _ = other.await;
}
