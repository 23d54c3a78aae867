//! How a command finds its server and logs in, and what it says if it cannot.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::thread;

use serde_json::{Value, json};

use crate::support::{self, Dev, konfidence, run};

#[test]
fn an_unusable_server_or_kubeconfig_is_exit_code_1() {
    run(konfidence().args(["get", "--server", "http://127.0.0.1:1"])).fails(1, &["127.0.0.1:1"]);
    run(konfidence().args(["approve", "a", "--server", "http://127.0.0.1:1"])).fails(1, &["127.0.0.1:1"]);
    run(konfidence().args(["get"])).fails(1, &["no cluster found", "--server", "KUBECONFIG"]);
    let absent = run(konfidence().args(["get", "--kubeconfig", "/nonexistent"]));
    assert_eq!(absent.stderr.matches("/nonexistent").count(), 1, "{}", absent.stderr);
    absent.fails(1, &["/nonexistent", "current-context", "--server"]);
    let (no_yaml, folder) = ("no kubeconfig\nat all: [\n", support::folder());
    fs::write(folder.join("text"), no_yaml).expect("a file");
    run(konfidence().args(["get", "--kubeconfig"]).arg(folder.join("text"))).fails(1, &["text", "kubeconfig"]);
    for empty in ["{}", "", "current-context: nowhere\n", "apiVersion: v1\nkind: Config\n"] {
        fs::write(folder.join("empty"), empty).expect("a file");
        let ended = run(konfidence().args(["get", "--kubeconfig"]).arg(folder.join("empty")));
        ended.fails(1, &["empty", "current-context", "--server"]);
    }
    let no_namespace = "current-context: a\ncontexts:\n- name: a\n  context: {cluster: a, namespace: A/b}\n\
                        clusters:\n- name: a\n  cluster: {server: 'http://127.0.0.1:1'}\n";
    fs::write(folder.join("namespace"), no_namespace).expect("a file");
    let ended = run(konfidence().args(["approve", "a", "--kubeconfig"]).arg(folder.join("namespace")));
    ended.fails(1, &["\"A/b\"", "kubectl config set-context", "-n"]);
}

#[test]
fn a_kubeconfig_names_the_server() {
    let dev = Dev::with_three_stages();
    let kubeconfig = dev.folder.join("kubeconfig");
    let by_option = run(konfidence().args(["get", "configs", "-n", "bakery", "--kubeconfig"]).arg(&kubeconfig)).ok();
    let by_variable = run(konfidence().args(["get", "configs", "-n", "bakery"]).env("KUBECONFIG", &kubeconfig)).ok();
    assert_eq!(by_option.lines().count(), 4, "{by_option}");
    assert_eq!(by_variable.lines().count(), 4, "{by_variable}");
    // The context names no namespace.
    let ended = run(konfidence().args(["get", "configs"]).env("KUBECONFIG", &kubeconfig));
    assert_eq!(ended.stderr, "no configs in namespace default; -A looks in all namespaces\n");
}

#[test]
fn a_kubeconfig_is_resolved_as_by_kubectl() {
    let dev = Dev::with_three_stages();
    let mine = dev.folder.join("mine");
    let contexts = "contexts:\n- name: oven\n  context: {cluster: konfidence, user: anna, namespace: bakery}\n\
                    - name: far\n  context: {cluster: far, user: ''}\nclusters:\n\
                    - name: far\n  cluster: {server: 'http://oven.example'}\n\
                    users:\n- name: anna\n  user: {token: abc}\n- name: bert\n  user: {token: \"a\\nb\"}\n";
    fs::write(&mine, contexts).expect("a file");
    let list = format!("/nonexistent/a:{}:{}", mine.display(), dev.folder.join("kubeconfig").display());
    let command = |arguments: &[&str]| {
        let mut command = konfidence();
        command.args(["get", "configs"]).args(arguments).env("KUBECONFIG", &list);
        command
    };
    assert_eq!(run(&mut command(&["-n", "bakery"])).ok().lines().count(), 4);
    assert_eq!(run(&mut command(&["--context", "oven"])).ok().lines().count(), 4);
    run(&mut command(&["--context", "cold"])).fails(1, &["cold", "oven, far, konfidence", "mine"]);
    run(&mut command(&["--context", "oven", "--user", "bert"])).fails(1, &["bert", "token has line breaks", "mine"]);
    // The proxy cannot be reached, and is not used for a local server.
    for no_proxy in ["", "127.0.0.0/8, .example"] {
        let mut proxied = command(&["--context", "oven"]);
        proxied.env("HTTPS_PROXY", "http://127.0.0.1:1").env("HTTP_PROXY", "127.0.0.1:1").env("NO_PROXY", no_proxy);
        assert_eq!(run(&mut proxied).ok().lines().count(), 4);
    }

    let proxy = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = proxy.local_addr().expect("an address").to_string();
    let request = thread::spawn(move || {
        let (stream, _) = proxy.accept().expect("a connection");
        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line).expect("a line");
        line
    });
    run(command(&["--context", "far"]).env("HTTP_PROXY", &address)).fails(1, &["oven.example", "proxy", &address]);
    assert_eq!(request.join().expect("a request"), "CONNECT oven.example:80 HTTP/1.1\r\n");
}

#[test]
fn a_server_without_the_definitions_is_an_error_with_remedy() {
    let dev = Dev::start(&[]);
    let elsewhere = format!("{}/elsewhere", dev.url);
    run(konfidence().args(["get", "--server", &elsewhere])).fails(4, &["/elsewhere", "konfidence crds"]);
    run(konfidence().args(["approve", "a-1", "--server", &elsewhere])).fails(4, &["/elsewhere", "konfidence crds"]);
    dev.kubectl(&["delete", "crd", "stages.konfidence.cloud"]).ok();
    run(konfidence().args(["get", "stages", "--server", &dev.url])).fails(4, &[&dev.url, "Helm", "konfidence crds"]);
}

#[test]
fn version_names_the_server_if_there_is_one() {
    let own = run(konfidence().arg("--version")).ok();
    assert_eq!(run(konfidence().arg("version").env_remove("KUBERNETES_SERVICE_HOST")).ok(), own);
    let dev = Dev::start(&[]);
    assert_eq!(dev.konfidence(&["version", "--client"]).ok(), own);
    assert!(dev.konfidence(&["version"]).ok().starts_with(&format!("{own}API server v1.")));
    let url = dev.url.clone();
    drop(dev);
    let ended = run(konfidence().args(["version", "--server", &url]));
    assert_eq!((ended.code, ended.stdout), (Some(1), own));
}

#[test]
fn a_command_runs_its_plugin_once_and_sends_the_groups() {
    let (folder, listener) = (support::folder(), TcpListener::bind("127.0.0.1:0").expect("a port"));
    let server = format!("http://{}", listener.local_addr().expect("an address"));
    // The token has expired on arrival, which must not run the plugin for each request either.
    let script = r#"echo "$KUBERNETES_EXEC_INFO" >> "$0"; echo '{"status": {"token": "rye", "expirationTimestamp": "2020-01-01T00:00:00Z"}}'"#;
    let kubeconfig = json!({
        "current-context": "a", "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": server}}],
        "users": [{"name": "a", "user": {"exec": {"command": "sh", "args": ["-c", script, folder.join("runs")]}}}],
    });
    fs::write(folder.join("kubeconfig"), kubeconfig.to_string()).expect("a file");
    let heads = thread::spawn(move || {
        ["429 Too Many Requests\r\nRetry-After: 0", "200 OK"].map(|status| {
            let (mut stream, _) = listener.accept().expect("a connection");
            let lines = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let head: Vec<String> = lines.collect();
            let response = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{{}}");
            stream.write_all(response.as_bytes()).expect("sent");
            head
        })
    });
    let get =
        |options: &[&str]| run(konfidence().args(options).arg("get").env("KUBECONFIG", folder.join("kubeconfig")));
    get(&["--as-group", "bakers"]).fails(2, &["--as NAME"]);
    get(&["--as", "anna", "--as-group", "bakers", "--as-group", "tasters"]).ok();
    for head in heads.join().expect("two requests") {
        for header in ["authorization: Bearer rye", "impersonate-group: bakers", "impersonate-group: tasters"] {
            assert!(head.iter().any(|line| line == header), "{header} in {head:?}");
        }
    }
    let told: Value = serde_json::from_slice(&fs::read(folder.join("runs")).expect("it ran")).expect("one run");
    assert_eq!(told["spec"], json!({"interactive": false}));
}
