//! The steady requests to one installation, and what its pods and `konfidence status` show meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, Weak, mpsc};
use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::pods::Pods;
use super::watch::{Proxy, Watch};

/// Time between two requests. Each has a thread of its own, so one that hangs holds up no other.
pub(super) const PACE: Duration = Duration::from_millis(250);
/// Number of good answers in a row after which a version counts as serving.
const STREAK: usize = 8;

/// One request, which asks the front end to store its number as a row.
pub(super) struct Request {
    pub(super) number: u32,
    /// The version that has answered, if any has.
    pub(super) version: Option<u32>,
    pub(super) is_acknowledged: bool,
    /// The numbers of the Stage's last change before the request, and before its answer.
    changes: (usize, usize),
}

#[derive(Default)]
pub(super) struct Seen {
    pub(super) requests: Vec<Request>,
    pub(super) pods: Pods,
    /// Number of changes of the Stage so far.
    changes: usize,
    /// The versions that `status` has named as serving, by the number of the last change before it ran.
    named: BTreeMap<usize, BTreeSet<u32>>,
}

impl Seen {
    /// Returns the versions that `status` names, unless the Stage has changed since it ran.
    pub(super) fn named_now(&self) -> Option<&BTreeSet<u32>> {
        self.named.get(&self.changes)
    }

    pub(super) fn serves(&self, version: u32) -> bool {
        let latest = self.requests.iter().rev().take(STREAK);
        latest.filter(|request| request.is_acknowledged && request.version == Some(version)).count() == STREAK
    }

    /// Returns whether `status` has named only other versions than the one that answered, from before the request to after it.
    pub(super) fn was_misnamed(&self, request: &Request) -> bool {
        let Some(version) = request.version else { return false };
        let (sent, answered) = request.changes;
        let first = self.named.range(..=sent).next_back().map_or(0, |(change, _)| *change);
        let last = self.named.range(answered..).next().map_or(usize::MAX, |(change, _)| *change);
        let mut around = self.named.range(first..=last).map(|(_, named)| named);
        // Before the adoption has ended, `status` names none.
        around.all(|named| !named.is_empty() && !named.contains(&version))
    }
}

/// Observes until it is dropped.
pub(super) struct Observer {
    seen: Arc<Mutex<Seen>>,
    _watches: [Watch; 2],
}

impl Observer {
    pub(super) fn start(proxy: &Proxy, project: &str, namespace: &str) -> Self {
        let seen = Arc::new(Mutex::new(Seen { named: [(0, BTreeSet::new())].into(), ..Seen::default() }));
        let for_pods = seen.clone();
        let pods = proxy.watch(&format!("/api/v1/namespaces/{namespace}/pods"), move |pod, is_gone| {
            for_pods.lock().unwrap().pods.note(pod, is_gone);
        });
        let stage = follow_status(proxy, project, namespace, &seen);
        let host = format!("web.{namespace}.svc.cluster.local");
        let for_requests = Arc::downgrade(&seen);
        thread::spawn(move || keep_asking(&host, &for_requests));
        Self { seen, _watches: [pods, stage] }
    }

    pub(super) fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap()
    }

    /// Returns whether `holds` becomes true within this many seconds.
    pub(super) fn wait(&self, seconds: u32, holds: impl Fn(&Seen) -> bool) -> bool {
        (0..seconds * 4).any(|_| {
            thread::sleep(PACE);
            holds(&self.seen())
        })
    }
}

/// Runs `konfidence status` after each change of the Stage's status, from which it takes what serves.
fn follow_status(proxy: &Proxy, project: &str, namespace: &str, seen: &Arc<Mutex<Seen>>) -> Watch {
    let (sender, changes) = mpsc::channel();
    let (counting, sampling, project) = (seen.clone(), seen.clone(), project.to_owned());
    thread::spawn(move || {
        while let Ok(next) = changes.recv() {
            let change = changes.try_iter().last().unwrap_or(next);
            let named = ask_status(&project);
            sampling.lock().unwrap().named.insert(change, named);
        }
    });
    let mut last = Value::Null;
    proxy.watch(&format!("/apis/konfidence.cloud/v1alpha1/namespaces/{namespace}/stages"), move |mut stage, is_gone| {
        let status = if is_gone { Value::Null } else { stage["status"].take() };
        if status != last {
            last = status;
            let mut seen = counting.lock().unwrap();
            seen.changes += 1;
            let _ = sender.send(seen.changes);
        }
    })
}

/// Returns the versions that `konfidence status` names as serving.
fn ask_status(project: &str) -> BTreeSet<u32> {
    let output = Command::new("konfidence").args(["status", "--output=json", "--namespace", project]).output().unwrap();
    let status: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let answering = &status["chains"][0]["stages"][0]["serving"]["answering"];
    let vectors = answering.as_array().into_iter().flatten().filter_map(Value::as_str);
    vectors.map(|vector| vector.rsplit(':').next().unwrap().split('.').next().unwrap().parse().unwrap()).collect()
}

fn keep_asking(host: &str, seen: &Weak<Mutex<Seen>>) {
    for number in 1.. {
        let Some(seen) = seen.upgrade() else { return };
        let host = host.to_owned();
        thread::spawn(move || {
            let sent = seen.lock().unwrap().changes;
            let response = order(&host, number).unwrap_or_default();
            let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
            let mut seen = seen.lock().unwrap();
            let changes = (sent, seen.changes);
            let version = body.trim().parse().ok();
            seen.requests.push(Request { number, version, is_acknowledged: head.contains(" 200 "), changes });
        });
        thread::sleep(PACE);
    }
}

fn order(host: &str, number: u32) -> std::io::Result<String> {
    let mut stream = TcpStream::connect((host, 80))?;
    stream.set_read_timeout(Some(Duration::from_secs(20)))?;
    stream.write_all(format!("GET /cgi-bin/order?{number} HTTP/1.0\r\n\r\n").as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}
