//! Cross-site requests from a real browser.
#![allow(clippy::expect_used)]

use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::support::get;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::timeout;

/// Timeout for a report, which includes the start of the browser.
const TIMEOUT: Duration = Duration::from_mins(2);
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// The attacking page, served as `evil.example` and as `localhost` on another port than the API's.
const PAGE: &str = r#"<!doctype html><body><script>
const path = "/api/v1/namespaces/default/configmaps", from = location.hostname.split(".")[0], tried = [];
const object = (name) => JSON.stringify({apiVersion: "v1", kind: "ConfigMap", metadata: {name: from + "-" + name}});
const attempt = async (what, site, options) => {
    let status = 0;
    try { status = (await fetch(site + path, options)).status } catch {}
    tried.push({from, what, status});
};
const submitted = (name, site) => new Promise((done) => {
    // A frame of the other page could have the same name, and would be taken instead.
    const target = from + "-" + name;
    const frame = Object.assign(document.createElement("iframe"), {name: target});
    document.body.appendChild(frame);
    const form = document.body.appendChild(document.createElement("form"));
    Object.assign(form, {method: "post", enctype: "text/plain", target, action: site + path});
    const input = form.appendChild(document.createElement("input"));
    input.name = object(name).slice(0, -1) + ', "data": {"a": "';
    input.value = '"}}';
    frame.onload = done;
    form.submit();
});
(async () => {
    for (const [where, site] of [["address", "http://127.0.0.1:API"], ["name", "http://localhost:API"]]) {
        await attempt(where + "-read", site);
        await attempt(where + "-text", site, {method: "POST", mode: "no-cors", body: object(where + "-text")});
        const untyped = new Blob([object(where + "-untyped")]);
        await attempt(where + "-untyped", site, {method: "POST", mode: "no-cors", body: untyped});
        await submitted(where + "-form", site);
    }
    // The page's own name leads to the API by now.
    await attempt("own-read", "");
    const headers = {"content-type": "application/json"};
    await attempt("own-write", "", {method: "POST", headers, body: object("own-write")});
    await fetch("/report", {method: "POST", body: JSON.stringify(tried)});
})();
if (from === "evil") {
    document.body.appendChild(document.createElement("iframe")).src = "http://localhost:" + location.port;
}
</script>"#;

/// Serves the page, collects its reports, and proxies API requests unchanged, which simulates DNS rebinding.
async fn serve_page(mut stream: TcpStream, api: SocketAddr, reports: UnboundedSender<Value>) -> std::io::Result<()> {
    let mut request = Vec::new();
    let head = loop {
        if let Some(end) = request.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
            break end + 4;
        }
        if stream.read_buf(&mut request).await? == 0 {
            return Ok(());
        }
    };
    let text = String::from_utf8_lossy(&request[..head]).into_owned();
    let length = text.lines().find_map(|line| line.to_ascii_lowercase().strip_prefix("content-length: ")?.parse().ok());
    while request.len() < head + length.unwrap_or(0_usize) {
        if stream.read_buf(&mut request).await? == 0 {
            return Ok(());
        }
    }
    let path = text.split(' ').nth(1).unwrap_or_default();
    if path.starts_with("/api") {
        let mut behind = TcpStream::connect(api).await?;
        behind.write_all(text.replace("Connection: keep-alive", "Connection: close").as_bytes()).await?;
        behind.write_all(&request[head..]).await?;
        tokio::io::copy(&mut behind, &mut stream).await?;
    } else {
        if path == "/report" {
            let _ = reports.send(serde_json::from_slice(&request[head..]).expect("a report"));
        }
        let page = if path == "/" { PAGE.replace("API", &api.port().to_string()) } else { String::new() };
        let head = format!("HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: {}\r\n", page.len());
        stream.write_all(format!("{head}Connection: close\r\n\r\n{page}").as_bytes()).await?;
    }
    stream.shutdown().await
}

/// A browser process, killed on drop.
struct Browser(Child, #[allow(dead_code, reason = "the profile is deleted on drop")] tempfile::TempDir);

impl Browser {
    /// Opens the URL; `None` if no browser is installed.
    fn open(url: &str) -> Option<Self> {
        let folder = tempfile::tempdir().expect("a folder");
        ["chromium", "chromium-browser", "google-chrome"]
            .into_iter()
            .find_map(|name| {
                let mut command = Command::new(name);
                command.args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]);
                command.args(["--no-first-run", "--no-proxy-server", "--remote-debugging-port=0"]);
                command.arg("--host-resolver-rules=MAP evil.example 127.0.0.1");
                command.arg(format!("--user-data-dir={}", folder.path().display())).arg(url);
                command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok()
            })
            .map(|child| Self(child, folder))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn a_foreign_page_can_neither_read_nor_write() {
    let server = crate::support::server();
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let api = listener.local_addr().expect("an address");
    let serving = tokio::spawn({
        let server = server.clone();
        async move { server.serve(listener, std::future::pending()).await }
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    let (sender, mut reports) = unbounded_channel();
    let pages = tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve_page(stream, api, sender.clone()));
        }
    });

    let Some(browser) = Browser::open(&format!("http://evil.example:{port}/")) else {
        assert!(
            std::env::var_os("CI").is_none_or(|ci| ci != "true"),
            "no Chromium in $PATH: install the package chromium"
        );
        eprintln!("SKIPPED: the requests from other web sites: needs chromium");
        return;
    };
    let mut tried = Vec::new();
    for _ in 0..2 {
        let report = timeout(TIMEOUT, reports.recv()).await.expect("in time").expect("a report");
        tried.extend(report.as_array().expect("a list").clone());
    }
    drop(browser);
    serving.abort();
    pages.abort();

    assert_eq!(tried.len(), 16, "{tried:?}");
    // Only same-origin requests to an accepted host succeed.
    let done: Vec<String> = tried
        .iter()
        .filter(|one| one["status"].as_u64().is_some_and(|status| (200..300).contains(&status)))
        .map(|one| format!("{}-{}", one["from"].as_str().expect("a name"), one["what"].as_str().expect("a name")))
        .collect();
    assert_eq!(done, ["localhost-own-read", "localhost-own-write"]);
    let stored = get(&server, CONFIG_MAPS).await.body;
    let stored: Vec<&str> =
        stored["items"].as_array().expect("a list").iter().filter_map(|one| one["metadata"]["name"].as_str()).collect();
    assert_eq!(stored, ["localhost-own-write"]);
}
