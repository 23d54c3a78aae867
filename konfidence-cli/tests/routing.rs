//! `examples/routing` as a user runs it: with the two simulators, and with a real Traefik that serves both hops.
#![allow(clippy::expect_used, clippy::panic, reason = "what fails here fails its test")]

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, thread};

use crate::support::{DEADLINE, Dev, eventually, folder, konfidence, run, vector};
use real_apiserver::tools;
use serde_json::{Value, json};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/routing");
const STAGE: &str = "/apis/konfidence.cloud/v1alpha1/namespaces/bakery-eu/stages/dev";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/bakery-eu/endpointslices";
/// Maximum number of requests of one client.
const MAX_REQUESTS: usize = 5_000;
/// Time between two requests of one client.
const PAUSE: Duration = Duration::from_millis(25);

/// Sends a GET request to a loopback port. Returns the body of a 200, and anything else as an error.
fn get(port: u16, path: &str, headers: &[&str]) -> io::Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(DEADLINE))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\n{}\r\n\r\n", headers.join("\r\n")).as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.split(' ').nth(1) == Some("200") => Ok(body.to_owned()),
        _ => Err(io::Error::other(response)),
    }
}

/// Returns the value of a line in a backend's answer.
fn field<'a>(answer: &'a str, name: &str) -> &'a str {
    let value = answer.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    value.unwrap_or_else(|| panic!("no {name} in {answer:?}"))
}

/// The API of a `konfidence dev` with the example, by its port.
#[derive(Clone, Copy)]
struct Api(u16);

impl Api {
    fn of(dev: &Dev) -> Self {
        Self(dev.url.rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port"))
    }

    fn konfidence(self, arguments: &[&str]) -> String {
        let server = format!("http://127.0.0.1:{}", self.0);
        run(konfidence().args(arguments).args(["--server", &server, "--namespace", "bakery"])).ok()
    }

    fn read(self, path: &str) -> Value {
        serde_json::from_str(&get(self.0, path, &["Host: localhost"]).expect("an object")).expect("JSON")
    }

    /// Publishes a version, and returns its vector id once it is active in the stage dev.
    fn activate(self, version: &str) -> String {
        self.konfidence(&["publish", "menu", version]);
        eventually("the vector is active", || self.read(STAGE)["status"]["active"]["vector"] == vector(version));
        self.read(STAGE)["status"]["active"]["vectorDeployment"].as_str().expect("an id").to_owned()
    }

    /// Returns the port of the backend of a vector id, while it has an `EndpointSlice`.
    fn backend(self, id: &str) -> Option<u16> {
        let slices = self.read(SLICES);
        let slice = slices["items"].as_array()?.iter().find(|it| it["metadata"]["ownerReferences"][0]["name"] == id)?;
        slice["ports"][0]["port"].as_u64()?.try_into().ok()
    }

    /// Waits until a vector is retired, and until the connection to its backend is closed.
    fn until_retired(self, id: &str, mut connection: TcpStream) {
        eventually("the endpoints are deleted", || self.backend(id).is_none());
        connection.set_read_timeout(Some(DEADLINE)).expect("a timeout");
        assert_eq!(connection.read(&mut [0]).expect("the backend closes the connection"), 0);
    }

    /// Opens a connection to the backend of a vector id and leaves it idle after one request, as a proxy does.
    fn connect(self, id: &str) -> TcpStream {
        let port = self.backend(id).expect("a backend");
        let mut connection = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("it listens");
        connection.write_all(b"HEAD /app HTTP/1.1\r\nHost: app\r\n\r\n").expect("a request");
        let (mut head, mut byte) = (Vec::new(), [0]);
        while !head.ends_with(b"\r\n\r\n") {
            connection.read_exact(&mut byte).expect("an answer");
            head.extend(byte);
        }
        connection
    }
}

#[test]
fn r87_the_simulators_activate_and_retire_vectors() {
    let data = folder().join("data");
    let (simulate, data) = (["--simulate-deployer", "--simulate-gateway"], data.to_str().expect("text"));
    let options = [&simulate[..], &["--apply", EXAMPLE, "--drain-period=0s", "--data-dir", data]].concat();
    let dev = Dev::start(&options);
    let api = Api::of(&dev);
    let first = api.activate("1.0.0");
    let connection = api.connect(&first);
    let second = api.activate("1.1.0");
    api.until_retired(&first, connection);

    let serving = konfidence_types::condition_type::SERVING;
    let conditions = api.read(STAGE)["status"]["conditions"].clone();
    let serving = conditions.as_array().into_iter().flatten().find(|it| it["type"] == serving).expect("a condition");
    assert_eq!(
        serving["message"],
        format!("serving vector {second} through gateway bakery-eu/konfidence-router: /app")
    );
    let answer = get(api.backend(&second).expect("a backend"), "/app", &["x-vector-id: a", "x-vector-id: b"]);
    let expected =
        format!("vector: {}\ndeployment: {second}\nx-vector-id: a, b\nx-konfidence-stage: \n", vector("1.1.0"));
    assert_eq!(answer.expect("an answer"), expected);
    assert_eq!(dev.stderr(), "");

    // The next run starts the backend again, and writes its new port.
    let port = api.backend(&second).expect("a backend");
    assert!(dev.end_by("-TERM").success());
    let _occupied = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let dev = Dev::start(&options);
    let api = Api::of(&dev);
    eventually("the endpoint is written", || api.backend(&second) != Some(port));
    let answer = get(api.backend(&second).expect("a backend"), "/app", &["Host: app"]).expect("an answer");
    assert_eq!(field(&answer, "deployment"), second);
}

#[test]
fn r86_admission_policies_are_skipped_with_a_warning() {
    let file = folder().join("bundle.json");
    let object = |api_version, kind| json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "safe"}});
    let admission = "admissionregistration.k8s.io/v1";
    let items = [
        object(admission, "ValidatingAdmissionPolicy"),
        object(admission, "ValidatingAdmissionPolicyBinding"),
        object("v1", "Namespace"),
    ];
    fs::write(&file, json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()).expect("a file");
    let dev = Dev::start(&["--apply", file.to_str().expect("text")]);
    assert_eq!(Api::of(&dev).read("/api/v1/namespaces/safe")["metadata"]["name"], "safe");
    let warning = |item, kind| {
        let origin = format!("{} (document 1, item {item})", file.display());
        format!("warning: {origin}: skipped {kind} safe, because this server runs no admission policies\n")
    };
    assert_eq!(dev.stderr(), warning(1, "ValidatingAdmissionPolicy") + &warning(2, "ValidatingAdmissionPolicyBinding"));
}

/// The script of the example, on free ports.
struct Example {
    script: Child,
    output: PathBuf,
    api: Api,
    edge: u16,
}

impl Example {
    fn start(options: &[&str]) -> Self {
        let free = [(); 3].map(|()| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port"));
        let [api, edge, inner] = free.map(|listener| listener.local_addr().expect("an address").port());
        let (folder, binary) = (folder(), Path::new(env!("CARGO_BIN_EXE_konfidence")));
        let output = folder.join("output");
        let file = File::create(&output).expect("a file");
        let path = format!("{}:{}", binary.parent().expect("a folder").display(), tools::path().display());
        let mut command = Command::new(Path::new(EXAMPLE).join("run"));
        command.args(options).current_dir(folder).env("PATH", path).env_remove("RUST_LOG").stdin(Stdio::null());
        command
            .envs([("API_PORT", api), ("EDGE_PORT", edge), ("INNER_PORT", inner)].map(|it| (it.0, it.1.to_string())));
        let script = command.stdout(file.try_clone().expect("a file")).stderr(file).spawn().expect("it starts");
        let mut example = Self { script, output, api: Api(api), edge };
        eventually("the example is ready", || {
            assert!(example.script.try_wait().expect("its own child").is_none(), "the script has ended");
            fs::read_to_string(&example.output).is_ok_and(|output| output.contains("ready: "))
        });
        example
    }

    /// Sends a request to the edge with forged headers, which name the other stage and another vector.
    fn request(&self, stage: &str) -> io::Result<String> {
        let other = if stage == "dev" { "prod" } else { "dev" };
        let (host, forged) = (format!("Host: {stage}.localhost"), format!("x-konfidence-stage: {other}"));
        get(self.edge, "/app", &[&host, &forged, "x-vector-id: forged"])
    }

    /// Waits for the first response of a version: Traefik reports a route as programmed before it applies it.
    fn until_served(&self, stage: &str, version: &str) {
        let is_served = || self.request(stage).is_ok_and(|answer| field(&answer, "vector") == vector(version));
        eventually("the vector answers", is_served);
    }

    /// Sends requests until `done`, and returns the vectors that answered, in their order.
    fn client(&self, stage: &str, done: &AtomicBool) -> Vec<String> {
        let mut vectors = Vec::new();
        for _ in (0..MAX_REQUESTS).take_while(|_| !done.load(Ordering::Relaxed)) {
            let answer = self.request(stage).expect("no request fails");
            assert_eq!(field(&answer, "x-vector-id"), field(&answer, "deployment"));
            assert_eq!(field(&answer, "x-konfidence-stage"), stage);
            vectors.push(field(&answer, "vector").to_owned());
            thread::sleep(PAUSE);
        }
        vectors.dedup();
        vectors
    }
}

impl Drop for Example {
    fn drop(&mut self) {
        // SIGTERM lets the script stop its two programs.
        if matches!(self.script.try_wait(), Ok(None)) {
            let _ = Command::new("kill").arg(self.script.id().to_string()).status();
            let _ = self.script.wait();
        }
        eprintln!("{}", fs::read_to_string(&self.output).unwrap_or_default());
    }
}

#[test]
fn r86_traefik_changes_vectors_without_a_failed_request() {
    let what = "real traffic through konfidence dev";
    if !tools::has(&["traefik"], what) {
        return;
    }
    if env::var_os("GATEWAY_API_CRDS").is_none() && Command::new("go").arg("version").output().is_err() {
        return tools::skip(&format!("{what}: needs Go, or the Gateway API's definitions in GATEWAY_API_CRDS"));
    }
    // The drain has to outlast the lag of Traefik on a busy machine. It is waited for once, after the last flip.
    let example = Example::start(&["--drain-period=15s"]);
    let (api, versions) = (example.api, ["1.0.0", "1.1.0", "1.2.0", "1.3.0"]);
    let first = api.activate(versions[0]);
    eventually("prod waits", || api.konfidence(&["get", "promotions"]).contains("dev-to-prod-1"));
    api.konfidence(&["approve", "dev-to-prod-1"]);
    example.until_served("dev", versions[0]);
    example.until_served("prod", versions[0]);
    let connection = api.connect(&first);

    let done = AtomicBool::new(false);
    let seen = thread::scope(|scope| {
        let (example, done) = (&example, &done);
        let clients = ["dev", "dev", "dev", "prod"].map(|stage| scope.spawn(move || example.client(stage, done)));
        for version in &versions[1..] {
            api.activate(version);
            example.until_served("dev", version);
        }
        api.until_retired(&first, connection);
        done.store(true, Ordering::Relaxed);
        clients.map(|client| client.join().expect("every response is right"))
    });
    let [dev @ .., prod] = seen;
    assert_eq!(prod, [vector(versions[0])]);
    for vectors in dev {
        assert!(vectors.is_sorted() && vectors.len() > 1, "traffic only moves forward: {vectors:?}");
        assert_eq!(vectors.last(), Some(&vector(versions[3])));
    }
}
