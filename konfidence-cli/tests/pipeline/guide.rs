//! `docs/pipeline/guide.md`, up to its section on clusters.
//!
//! The first `sh` block starts `konfidence dev`. A `text` block shows what the last line of the block before it prints.

use std::net::TcpListener;
use std::time::Duration;
use std::{fs, thread};

use real_apiserver::registry::Clients;
use serde_json::json;
use tokio::time::Instant;

use crate::pipeline::world::{ROOT, dev, has_programs, shell};
use crate::support::{DEADLINE, run};

const HOST: &str = "127.0.0.1:5050";

/// Returns the words of an output without hashes, times and ages, which differ between runs.
fn stable(output: &str) -> Vec<String> {
    let is_hash = |part: &str| part.len() >= 8 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    let word = |word: &str| {
        let has_time = word.contains('T') && word.matches(':').count() >= 2;
        let parts = word.split(|it: char| !it.is_alphanumeric()).filter(|part| !has_time && !is_hash(part));
        parts.collect::<Vec<_>>().join("-").trim_matches('-').to_owned()
    };
    output.split_whitespace().map(word).filter(|word| !word.is_empty()).collect()
}

/// K94, K99, K118
#[test]
fn the_commands_of_the_guide_print_what_it_shows() {
    if !has_programs() {
        return;
    }
    let host = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let page = fs::read_to_string(format!("{ROOT}/docs/pipeline/guide.md")).unwrap().replace(HOST, &host);
    let mut blocks = page.split_once("\n## On a cluster").unwrap().0.split("```").skip(1).step_by(2).peekable();
    assert!(blocks.next().unwrap().contains(&format!("konfidence dev --with-registry {host} --simulate-argocd")));
    let (dev, clients) = (dev(&["--with-registry", &host, "--clock-speed=5"]), Clients::new(&host, None, &json!({})));
    let sh = |script: &str| {
        run(&mut shell(&clients, &dev.folder.join("kubeconfig"), &script.replace("export KUBECONFIG", "#")))
    };
    sh(&format!(
        "mkdir examples; cp -r $ROOT/examples/{{local,promotion-pipeline}} examples
        sed -i s/{HOST}/{host}/ examples/promotion-pipeline/product.yaml"
    ))
    .ok();

    while let Some(block) = blocks.next() {
        let script = block.strip_prefix("sh\n").unwrap().trim_end();
        let Some(shown) = blocks.next_if(|next| next.starts_with("text\n")) else {
            sh(script).ok();
            continue;
        };
        let (first, last) = script.rsplit_once('\n').unwrap_or(("", script));
        sh(first).ok();
        // The controllers may not have caught up with the page yet.
        let began = Instant::now();
        loop {
            let ended = sh(last);
            if stable(&ended.stdout) == stable(&shown["text\n".len()..]) {
                break;
            }
            assert!(
                began.elapsed() < DEADLINE,
                "$ {last}\n{}{}\nbut the page shows {shown}",
                ended.stdout,
                ended.stderr
            );
            thread::sleep(Duration::from_millis(500));
        }
    }
    assert_eq!(dev.stderr(), "");
}
