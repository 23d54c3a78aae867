//! `konfidence dev`: start, refused manifests and arguments, end.

#![allow(clippy::expect_used, reason = "what fails in a helper fails its test")]

use std::fs;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::num::NonZero;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use crate::support::{DEADLINE, Dev, Ended, eventually, folder, konfidence, run, three_stages, vector};
use serde_json::json;

/// Runs `dev` with a manifest that it has to refuse; returns whether it wrote its kubeconfig too.
fn dev_with(name: &str, manifest: &str) -> (Ended, bool) {
    let folder = folder();
    let (file, kubeconfig) = (folder.join(name), folder.join("kubeconfig"));
    fs::write(&file, manifest).expect("a file");
    let mut command = konfidence();
    // With valid ones before and after it, which must not be served either.
    command.args(["dev", "--listen", "127.0.0.1:0", "--apply", &three_stages(), "--apply"]).arg(&file);
    command.arg("--apply").arg(three_stages()).arg("--kubeconfig").arg(&kubeconfig);
    (run(&mut command), kubeconfig.exists())
}

#[track_caller]
fn refused(name: &str, manifest: &str, parts: &[&str]) {
    let (ended, has_kubeconfig) = dev_with(name, manifest);
    ended.fails(1, &[&[name], parts].concat());
    assert!(!has_kubeconfig, "nothing is written");
}

#[test]
fn malformed_yaml_is_refused_in_one_line() {
    refused("a.yaml", "apiVersion: v1\nkind: [unclosed\n", &[]);
    refused("a.yaml", "just text", &["not an object"]);
    refused("a.yaml", "kind: Stage\n", &["apiVersion is missing"]);
    refused("a.yaml", "\u{0}\u{1}", &[]);
}

#[test]
fn an_unknown_field_is_refused_by_name() {
    let stage = "apiVersion: konfidence.cloud/v1alpha1\nkind: Stage\nmetadata: {name: dev, namespace: bakery-lab}\n";
    refused("a.yaml", &format!("{stage}spec: {{vector: '', vektor: ''}}\n"), &["spec.vektor"]);
    refused("a.yaml", &format!("{stage}spec: {{vector: 7}}\n"), &["spec.vector"]);
}

#[test]
fn a_kind_that_is_not_served_is_refused_by_name() {
    refused("a.yaml", "apiVersion: v1\nkind: Oven\nmetadata: {name: a}\n", &["no kind Oven of v1"]);
    refused("a.yaml", "apiVersion: bakery/v1\nkind: Stage\nmetadata: {name: a}\n", &["no kind Stage of bakery/v1"]);
}

#[test]
fn a_broken_rule_is_refused_with_field_and_rule() {
    let config = "apiVersion: konfidence.cloud/v1alpha1\nkind: VectorPromotionConfig\nmetadata: {name: a}\n\
                  spec:\n  source: {kind: Stage, name: dev}\n  target: {kind: Stage, landscape: lab, name: test}\n";
    refused("a.yaml", config, &["spec.source", "landscape must be set exactly when kind is Stage"]);
}

#[test]
fn manifests_too_large_or_too_deep_are_refused() {
    let large =
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata: {{a: {}}}\n", "x".repeat(10 << 20));
    refused("a.yaml", &large, &["may have at most"]);
    refused("a.json", &format!("{}1{}", r#"{"a":"#.repeat(10_000), "}".repeat(10_000)), &[]);
    refused("a.yaml", &format!("{}1{}", "[".repeat(10_000), "]".repeat(10_000)), &[]);
}

#[test]
fn a_path_without_manifests_is_refused() {
    run(konfidence().args(["dev", "--listen", "127.0.0.1:0", "--apply", "/nonexistent"])).fails(1, &["/nonexistent"]);
    let empty = folder();
    run(konfidence().args(["dev", "--listen", "127.0.0.1:0", "--apply"]).arg(&empty)).fails(1, &["no .yaml"]);
}

#[test]
fn manifests_are_read_from_standard_input() {
    let file = folder().join("a.yaml");
    fs::write(&file, "apiVersion: v1\nkind: Namespace\nmetadata: {name: north}\n").expect("a file");
    let mut command = konfidence();
    command.stdin(fs::File::open(file).expect("a file"));
    Dev::start_by(command, &["--apply", "-"]).kubectl(&["get", "namespace", "north"]).ok();
    run(konfidence().args(["dev", "--listen", "127.0.0.1:0", "--apply", "-"])).fails(1, &["standard input", "empty"]);
}

#[test]
fn a_wait_for_a_namespace_is_reported_while_it_lasts() {
    let folder = folder();
    let (file, stderr) = (folder.join("a.yaml"), folder.join("stderr"));
    let stage = "apiVersion: konfidence.cloud/v1alpha1\nkind: Stage\nmetadata: {name: dev, namespace: nowhere}\n";
    fs::write(&file, format!("{stage}spec: {{vector: ''}}\n")).expect("a file");
    let mut command = konfidence();
    command.args(["dev", "--listen", "127.0.0.1:0", "--apply"]).arg(&file);
    let mut waiting = command.stderr(fs::File::create(&stderr).expect("a file")).spawn().expect("it starts");
    eventually("the wait is reported", || {
        fs::read_to_string(&stderr).expect("text").contains("a.yaml (document 1): waits for namespace nowhere")
    });
    assert_eq!(waiting.try_wait().expect("its own child"), None, "it still waits");
    waiting.kill().expect("its own child");
    waiting.wait().expect("its own child");
}

#[test]
fn a_port_in_use_is_an_error_with_remedy() {
    let dev = Dev::start(&[]);
    let address = dev.url.strip_prefix("http://").expect("a URL");
    run(konfidence().args(["dev", "--listen", address])).fails(1, &[address, "in use", "--listen"]);
    run(konfidence().args(["dev", "--listen", "203.0.113.1:0"])).fails(1, &["203.0.113.1:0", "HOST:PORT"]);
}

#[test]
fn only_hosts_that_were_named_are_accepted() {
    let dev = Dev::start(&["--accept-hosts", r"^dev\.example$,[a-z]+\.internal"]);
    let address = dev.url.strip_prefix("http://").expect("a URL");
    for (host, code) in [(address, 200), ("dev.example", 200), ("a.internal:80", 200), ("evil.example", 403)] {
        let mut stream = TcpStream::connect(address).expect("it listens");
        let request = format!("GET /version HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).expect("sent");
        stream.set_read_timeout(Some(DEADLINE)).expect("set");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        assert!(response.starts_with(&format!("HTTP/1.1 {code} ")), "{host}: {response}");
        assert!(code == 200 || response.contains("--accept-hosts"), "the remedy is named: {response}");
    }
    let wrong = run(konfidence().args(["dev", "--accept-hosts", "("]));
    assert!(wrong.code == Some(2) && wrong.stderr.contains("--accept-hosts"), "{}", wrong.stderr);
}

#[test]
fn both_signals_end_it_with_exit_code_0() {
    for signal in ["-INT", "-TERM"] {
        let dev = Dev::with_three_stages();
        assert_eq!(dev.end_by(signal).code(), Some(0), "{signal}");
    }
}

#[test]
fn a_signal_ends_it_while_it_reads_a_pipe() {
    let pipe = folder().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("mkfifo").success());
    let mut command = konfidence();
    let mut reading =
        command.args(["dev", "--listen", "127.0.0.1:0", "--apply"]).arg(&pipe).spawn().expect("it starts");
    let status = format!("/proc/{}/status", reading.id());
    let catches_interrupts = || {
        let status = fs::read_to_string(&status).expect("it runs");
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).expect("a mask");
        u64::from_str_radix(caught.trim(), 16).expect("hexadecimal") & 0b10 != 0
    };
    eventually("it catches SIGINT", catches_interrupts);
    assert!(Command::new("kill").args(["-INT", &reading.id().to_string()]).status().expect("kill").success());
    let mut ended = None;
    eventually("it ends", || {
        ended = reading.try_wait().expect("its own child");
        ended.is_some()
    });
    assert_eq!(ended.and_then(|status| status.code()), Some(0));
}

#[test]
fn it_prints_an_address_that_clients_can_connect_to() {
    let kubeconfig = folder().join("kubeconfig");
    let mut command = konfidence();
    command.args(["dev", "--listen", "0.0.0.0:0", "--kubeconfig"]).arg(&kubeconfig);
    let mut dev = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("it starts");
    let mut ready = String::new();
    BufReader::new(dev.stdout.take().expect("piped")).read_line(&mut ready).expect("a line");
    let url = ready.trim().strip_prefix("ready: ").expect("the ready line");
    assert!(url.starts_with("http://127.0.0.1:"), "{url}");
    assert!(fs::read_to_string(&kubeconfig).expect("written").contains(&format!("server: {url}")), "{url}");
    run(konfidence().args(["get", "configs", "--server", url])).ok();
    dev.kill().expect("its own child");
    dev.wait().expect("its own child");
}

#[test]
fn an_open_watch_does_not_keep_it_alive() {
    let dev = Dev::with_three_stages();
    let mut watch = Command::new("kubectl");
    watch.arg("--kubeconfig").arg(dev.folder.join("kubeconfig"));
    let watch = watch.args(["get", "vpc", "-n", "bakery", "-w"]).stdout(Stdio::piped()).spawn();
    let mut watch = watch.expect("kubectl");
    let mut table = BufReader::new(watch.stdout.take().expect("piped"));
    let mut first = String::new();
    table.read_line(&mut first).expect("a line");
    assert!(first.starts_with("NAME"), "{first}");
    assert_eq!(dev.end_by("-TERM").code(), Some(0));
    let _ = watch.kill();
    let _ = watch.wait();
}

#[test]
fn a_manifest_that_kubectl_applies_again_keeps_the_vector() {
    let dev = Dev::with_three_stages();
    dev.publish("1.0.0");
    dev.until_promotion_is("menu-to-dev-1", "Succeeded");
    for how in [&["apply"][..], &["apply"], &["apply", "--server-side"], &["apply", "--server-side"]] {
        dev.kubectl(&[how, &["-f", &three_stages()]].concat()).ok();
        assert_eq!(dev.vector_of("bakery-lab", "dev"), vector("1.0.0"), "{how:?}");
    }
    let bare = dev.object("bakery-lab", "stage", "test");
    assert_eq!(bare["spec"], json!({"vector": ""}), "a stage without spec has no vector");
}

/// Sends a request; the response is read from the stream.
fn send(dev: &Dev, method: &str, path: &str, body: &str) -> TcpStream {
    let address = dev.url.strip_prefix("http://").expect("a URL");
    let mut stream = TcpStream::connect(address).expect("it listens");
    let length = body.len();
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {length}"
    );
    stream.write_all(format!("{head}\r\nConnection: close\r\n\r\n{body}").as_bytes()).expect("sent");
    stream.set_read_timeout(Some(DEADLINE)).expect("set");
    stream
}

#[test]
fn slow_rules_block_neither_other_requests_nor_the_end() {
    let dev = Dev::start(&[]);
    // Two million iterations are within the cost limit, and take seconds in a build without optimizations.
    let rules = vec![json!({"rule": "self.all(a, self.exists(b, a + b < 0) || true)"}); 10];
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "loaves.bakery.example"}, "spec": {"group": "bakery.example", "scope": "Namespaced",
        "names": {"plural": "loaves", "singular": "loaf", "kind": "Loaf"}, "versions": [{"name": "v1", "served": true,
        "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "properties": {"sizes": {"type": "array",
        "items": {"type": "integer"}, "x-kubernetes-validations": rules}}}}}]}});
    let mut response = String::new();
    let definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    send(&dev, "POST", definitions, &definition.to_string()).read_to_string(&mut response).expect("a response");
    assert!(response.starts_with("HTTP/1.1 201 "), "{response}");
    let loaves = "/apis/bakery.example/v1/namespaces/default/loaves";
    // The server evaluates as many at a time as there are processors, so this is work for many grace periods.
    let processors = thread::available_parallelism().map_or(1, NonZero::get);
    let busy: Vec<TcpStream> = (0..(24 * processors).min(400))
        .map(|number| {
            let loaf = json!({"apiVersion": "bakery.example/v1", "kind": "Loaf", "metadata": {"name": format!("l{number}")},
                "sizes": vec![1; 440]});
            send(&dev, "POST", loaves, &loaf.to_string())
        })
        .collect();
    thread::sleep(Duration::from_millis(500));
    let are_busy = || {
        for stream in &busy {
            stream.set_nonblocking(true).expect("set");
            let received = stream.peek(&mut [0; 1]).map_err(|error| error.kind());
            assert_eq!(received, Err(ErrorKind::WouldBlock), "the rule takes long");
        }
    };
    are_busy();
    let mut response = String::new();
    send(&dev, "GET", "/version", "").read_to_string(&mut response).expect("a response");
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
    are_busy();
    assert_eq!(dev.end_by("-TERM").code(), Some(0));
    // Requests that complete within the grace period get a response; the server does not wait for the others.
    let has_responded = |mut stream: &TcpStream| {
        let mut response = Vec::new();
        stream.set_nonblocking(false).expect("set");
        let _ = stream.read_to_end(&mut response);
        response.starts_with(b"HTTP/1.1 201")
    };
    assert!(!busy.iter().all(has_responded), "the end came after the last rule");
}

#[test]
fn the_kubeconfig_has_one_context_and_replaces_no_other() {
    let dev = Dev::start(&[]);
    let text = fs::read_to_string(dev.folder.join("kubeconfig")).expect("written");
    assert!(text.contains(&dev.url), "{text}");
    assert_eq!(dev.kubectl(&["config", "get-contexts", "-o", "name"]).ok(), "konfidence\n");

    // The kubeconfig is checked first: the arguments after it are wrong too.
    let start = |kubeconfig: &str| {
        let later = ["--apply", "/nonexistent", "--listen", "127.0.0.1:0"];
        run(konfidence().args(["dev", "--kubeconfig", kubeconfig]).args(later))
    };
    start("/dev/stdin").fails(1, &["/dev/stdin: it is a symbolic link", "--kubeconfig"]);
    start("/nonexistent/kubeconfig").fails(1, &["/nonexistent/kubeconfig: its folder does not exist"]);

    // After kubectl has set a namespace in it, the next start still recognizes the file.
    dev.kubectl(&["config", "set-context", "--current", "--namespace=bakery"]).ok();
    start(&dev.folder.join("kubeconfig").display().to_string()).fails(1, &["error: /nonexistent: "]);
}
