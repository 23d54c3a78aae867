//! Test of the server's start, users and shutdown.

#![allow(clippy::unwrap_used, reason = "clippy knows tests by their attribute only")]

use std::process::{Command, Output};

use real_apiserver::{Real, Role, Server, real};

fn kubectl(server: &Server, role: Role, arguments: &[&str]) -> Output {
    let mut command = Command::new(server.binaries().kubectl());
    command.arg("--kubeconfig").arg(server.kubeconfig(role)).args(arguments);
    command.output().unwrap()
}

#[test]
fn a_server_knows_its_roles_and_stops_with_its_value() {
    let Some(Real::Own(server)) = real() else { return };
    assert!(kubectl(server, Role::Admin, &["auth", "can-i", "*", "*"]).status.success());
    for role in [Role::Controllers, Role::Approver, Role::Viewer] {
        let refused = kubectl(server, role, &["get", "namespaces"]);
        let message = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(message.contains(&format!("User \"{}\" cannot list", role.user())), "{message}");
    }
    let [etcd, api_server] = server.process_ids().unwrap();
    assert_ne!(etcd, api_server);

    let second = Server::start(real_apiserver::Disk::Synced).unwrap();
    let url = second.url();
    assert_ne!(url, server.url());
    drop(second);
    let port = url.rsplit(':').next().unwrap().parse::<u16>().unwrap();
    assert!(std::net::TcpStream::connect(("127.0.0.1", port)).is_err(), "{url} still answers");
}
