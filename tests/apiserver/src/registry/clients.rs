//! `oras`, `helm` and `cosign` for one registry, with a home of their own.
#![allow(clippy::expect_used, clippy::missing_panics_doc)]

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::tools;

/// The real clients. References are given without the host, as `shop/web:1.0.0`. Methods panic if a program fails,
/// unless they return a `Result`.
#[derive(Debug)]
pub struct Clients {
    host: String,
    has_tls: bool,
    home: TempDir,
}

impl Clients {
    /// Prepares the programs for `host`, which has TLS if there is a `ca_pem`.
    pub fn new(host: &str, ca_pem: Option<&str>, docker_config: &Value) -> Self {
        let clients =
            Self { host: host.to_owned(), has_tls: ca_pem.is_some(), home: TempDir::new().expect("a folder") };
        clients.write("config.json", docker_config.to_string());
        clients.write("ca.crt", ca_pem.unwrap_or_default());
        clients
    }

    /// Returns the folder in which the programs run.
    pub fn home(&self) -> &Path {
        self.home.path()
    }

    /// Writes a file into that folder.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.home().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).and_then(|()| fs::write(path, content)).expect("a file");
    }

    /// Returns a command with the login and the root.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let (mut command, home) = (tools::command(program), self.home());
        command.current_dir(home).stdin(Stdio::null()).env("HOME", home).env("DOCKER_CONFIG", home);
        command.env("HELM_REGISTRY_CONFIG", home.join("config.json")).env("SSL_CERT_FILE", home.join("ca.crt"));
        // Loopback bypasses a proxy, and the registry is none: a call to a public service fails on this machine.
        for name in ["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"] {
            command.env(name, format!("http://{}", self.host));
        }
        command.env_remove("NO_PROXY").env_remove("no_proxy").env("COSIGN_PASSWORD", "x");
        command
    }

    /// Runs a command line whose words hold no spaces, in which `HOST` stands for the registry. Returns its output, or
    /// what it wrote to standard error.
    pub fn try_run(&self, line: &str) -> Result<String, String> {
        let line = line.replace("HOST", &self.host);
        let mut words = line.split_whitespace();
        let output = self.command(words.next().unwrap_or_default()).args(words).output().expect("the program starts");
        if output.status.success() {
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        } else {
            Err(format!("{line}: {}", String::from_utf8_lossy(&output.stderr)))
        }
    }

    /// Runs a command line as [`try_run`](Self::try_run) does. `oras` and `helm push` get `--plain-http` if needed.
    pub fn run(&self, line: &str) -> String {
        let needs_flag = !self.has_tls && (line.starts_with("oras") || line.starts_with("helm push"));
        self.try_run(&format!("{line} {}", if needs_flag { "--plain-http" } else { "" })).expect("the program succeeds")
    }

    /// Pushes an image with one layer by `oras`, and returns its digest.
    pub fn push_image(&self, reference: &str, content: &str) -> String {
        self.write("layer", content);
        self.write("image.json", r#"{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[]}}"#);
        let files = "image.json:application/vnd.oci.image.config.v1+json layer:application/vnd.oci.image.layer.v1.tar";
        self.run(&format!("oras push HOST/{reference} --format go-template={{{{.digest}}}} --config {files}"))
            .trim()
            .into()
    }

    /// Packages a chart with one ConfigMap and pushes it to `FOLDER/NAME` by `helm`.
    pub fn push_chart(&self, folder: &str, name: &str, version: &str) {
        self.write(&format!("{name}/Chart.yaml"), format!("apiVersion: v2\nname: {name}\nversion: {version}\n"));
        self.write(&format!("{name}/templates/map.yaml"), "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: oven}\n");
        self.run(&format!("helm package {name}"));
        self.run(&format!("helm push {name}-{version}.tgz oci://HOST/{folder}"));
    }

    /// Returns the public key of the pair that `cosign` signs with, which is generated on the first call.
    pub fn cosign_public_key(&self) -> String {
        if !self.home().join("cosign.pub").exists() {
            self.run("cosign generate-key-pair");
        }
        fs::read_to_string(self.home().join("cosign.pub")).expect("a key")
    }

    /// Runs `cosign sign` or `cosign attest`, with its own flags in `verb`, with that pair and without public services.
    pub fn cosign(&self, verb: &str, reference: &str) {
        self.cosign_public_key();
        self.run(&format!(
            "cosign {verb} -y --key cosign.key --use-signing-config=false --tlog-upload=false HOST/{reference}"
        ));
    }

    /// Runs `cosign verify` or `cosign verify-attestation`, with its own flags in `verb`, with a public key.
    pub fn cosign_verify(&self, verb: &str, public_pem: &str, reference: &str) -> Result<String, String> {
        if !self.home().join("root.json").exists() {
            self.write("root.json", self.run("cosign trusted-root create"));
        }
        self.write("verify.pub", public_pem);
        let flags = "--key verify.pub --insecure-ignore-tlog=true --trusted-root root.json";
        self.try_run(&format!("cosign {verb} {flags} HOST/{reference}"))
    }
}
