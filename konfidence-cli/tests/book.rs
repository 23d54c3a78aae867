//! Transcripts and manifests of the book, run with the binary.
//!
//! In a `console` block, `$ konfidence dev` starts a new server, and every other command runs in a shell. In place of
//! a long wait, the comment `<!-- clock: TIME -->` restarts the server with its objects at that time.
#![allow(clippy::expect_used, reason = "what fails here fails its test")]

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs, thread};

use crate::support::{DEADLINE, Dev, PATIENT, eventually, folder, konfidence, run, three_stages};
use tokio::time::Instant;

pub(crate) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Commands that only read. They are repeated until the controllers have caught up with the page.
const READS: [&str; 5] = ["get", "history", "explain", "status", "preview"];

/// Returns the text of the pages at the root and below `docs`.
pub(crate) fn pages(folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for path in fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()) {
        if path.is_dir() && path.starts_with(Path::new(ROOT).join("docs")) {
            found.extend(pages(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(fs::read_to_string(path).expect("text"));
        }
    }
    found
}

/// Starts a server with the options of a page, apart from its kubeconfig and the speed of its clock.
fn serve(options: &str, data: &Path, time: Option<&str>) -> Dev {
    let has_kratix = options.contains("--simulate-kratix");
    // At this speed the shortest timeout of the upgrade example is still longer than `DEADLINE`.
    let speed = if has_kratix { "10" } else { "1" };
    let mut arguments = vec!["--data-dir", data.to_str().expect("text"), "--clock-speed", speed];
    let mut words = options.split_whitespace();
    while let Some(word) = words.next() {
        match word {
            "--kubeconfig" | "--clock-speed" => _ = words.next(),
            // A reader who waits applies nothing again. Doing so could set back a binding that a run has just upgraded.
            "--apply" if time.is_some() => _ = words.next(),
            "--clock-start" => arguments.extend([word, time.or(words.next()).expect("a time")]),
            _ => arguments.push(word),
        }
    }
    let mut command = konfidence();
    command.current_dir(ROOT);
    let dev = Dev::start_by(command, &arguments);
    // A reader is never quick enough to begin a run before Kratix has deployed the resources.
    let preview = || dev.konfidence(&["upgrade", "preview", "ovens"]).ok();
    eventually("the ovens are deployed", || !has_kratix || !preview().contains("not applied yet"));
    dev
}

/// Removes the last column of a table if it is the age.
fn without_ages(output: &str) -> Vec<&str> {
    let has_ages = output.lines().next().is_some_and(|header| header.ends_with(" AGE"));
    output.lines().map(|line| line.rsplit_once(' ').filter(|_| has_ages).map_or(line, |(rest, _)| rest)).collect()
}

fn assert_prints(dev: &Dev, line: &str, shown: &str) {
    let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().expect("a folder").display();
    let mut shell = Command::new("sh");
    shell
        .args(["-c", &format!("{PATIENT}{line}")])
        .current_dir(ROOT)
        .env("PATH", format!("{programs}:{}", env::var("PATH").expect("a path")));
    shell.env("KUBECONFIG", dev.folder.join("kubeconfig")).env("KUBECACHEDIR", dev.folder.join("cache"));
    let (reads, began) = (line.split(' ').take(3).any(|word| READS.contains(&word)), Instant::now());
    loop {
        let ended = run(&mut shell);
        if ended.code == Some(0) && without_ages(&ended.stdout) == without_ages(shown) {
            return;
        }
        let printed = ended.stdout + &ended.stderr;
        assert!(reads && began.elapsed() < DEADLINE, "$ {line}\n{printed}\nbut the page shows\n{shown}");
        thread::sleep(Duration::from_millis(200));
    }
}

/// Runs the transcripts of a page, and returns the number of their commands.
fn replay(page: &str) -> usize {
    let (mut dev, mut started, mut count) = (None, None, 0);
    for part in page.split("```") {
        if let Some((_, rest)) = part.split_once("\n<!-- clock: ") {
            drop(dev.take());
            dev = started
                .clone()
                .map(|(options, data): (String, Box<Path>)| serve(&options, &data, rest.split(' ').next()));
        }
        for step in part.strip_prefix("console").unwrap_or_default().replace("\\\n", "").split("\n$ ").skip(1) {
            let (line, shown) = step.split_once('\n').unwrap_or((step, ""));
            if let Some(options) = line.strip_prefix("konfidence dev") {
                let data = folder().join("data");
                dev = Some(serve(options, &data, None));
                started = Some((options.to_owned(), data.into()));
            } else {
                assert_prints(dev.as_ref().expect("a page begins with `$ konfidence dev`"), line, shown);
                count += 1;
            }
        }
    }
    count
}

#[test]
fn u98_transcripts_show_what_the_commands_print() {
    assert_ne!(pages(Path::new(ROOT)).iter().map(|page| replay(page)).sum::<usize>(), 0);
}

#[test]
fn manifests_of_our_kinds_are_valid() {
    let groups: Vec<String> =
        konfidence_types::crds::including_optional().into_iter().map(|crd| crd.spec.group).collect();
    let text = pages(Path::new(ROOT)).concat();
    let mut manifests: Vec<&str> = text.split("```").filter_map(|part| part.strip_prefix("yaml\n")).collect();
    manifests.retain(|manifest| groups.iter().any(|group| manifest.contains(&format!("apiVersion: {group}/"))));
    assert!(!manifests.is_empty());
    // The guide for applications creates this namespace with `konfidence init`.
    manifests.push("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}\n");
    let file = folder().join("book.yaml");
    fs::write(&file, manifests.join("---\n")).expect("a file");
    // It is not ready if a manifest is refused, and unlike an API server it also validates schedules and patterns.
    // The hosts that the templates of the book name must not be contacted.
    Dev::start(&["--registries=localhost", "--apply", &three_stages(), "--apply", file.to_str().expect("text")]);
}

/// Returns the words of an output, without those that differ from run to run: versions of vectors, digests and ages.
fn lasting_words(output: &str) -> Vec<&str> {
    let varies = |word: &str| {
        let is_digest = word.len() >= 12 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_digest || (word.starts_with(|first: char| first.is_ascii_digit()) && word.ends_with(['Z', 's']))
    };
    output.split([' ', '\n', ':', ',']).filter(|word| !word.is_empty() && !varies(word)).collect()
}

/// A block `sh` that a block `text` follows only reads, and is repeated until it prints that text.
#[test]
fn the_guide_of_assembly_shows_what_its_commands_print() {
    if !real_apiserver::tools::has(&["kubectl", "oras", "cosign", "openssl", "helm"], "the guide of assembly") {
        return;
    }
    let port = std::net::TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr()).expect("a free port").port();
    let (host, work) = (format!("localhost:{port}"), folder());
    let read = |path| fs::read_to_string(Path::new(ROOT).join(path)).expect("a file").replace("localhost:5050", &host);
    let manifest = work.join("shop.yaml");
    fs::write(&manifest, read("examples/assembly/shop.yaml")).expect("a file");
    let dev = Dev::start(&["--with-registry", &host, "--apply", manifest.to_str().expect("text")]);

    let guide = read("docs/promotion/guide.md");
    let local =
        guide.split("\n### Push the images").nth(1).and_then(|rest| rest.split("\n### Use it in a cluster").next());
    let blocks: Vec<_> = local.expect("the sections").split("```").skip(1).step_by(2).collect();
    let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().expect("a folder").display();
    for (number, script) in blocks.iter().enumerate().filter_map(|(at, block)| Some((at, block.strip_prefix("sh\n")?)))
    {
        let shown = blocks.get(number + 1).and_then(|block| block.strip_prefix("text\n"));
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", &format!("{PATIENT}{script}")])
            .current_dir(&work)
            .env("HOME", &work)
            .env("KUBECONFIG", dev.folder.join("kubeconfig"));
        shell.env("PATH", format!("{programs}:{}", real_apiserver::tools::path().display()));
        let began = Instant::now();
        loop {
            let ended = run(&mut shell);
            if ended.code == Some(0) && shown.is_none_or(|shown| lasting_words(shown) == lasting_words(&ended.stdout)) {
                break;
            }
            assert!(shown.is_some() && began.elapsed() < DEADLINE, "{script}{}{}", ended.stdout, ended.stderr);
            thread::sleep(Duration::from_millis(500));
        }
    }
}
