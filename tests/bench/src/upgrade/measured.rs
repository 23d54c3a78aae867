//! Processes that are measured: the controller, and a bare client that sends the same patches.
//!
//! Each prints a line when it has listed the bindings, and its [`Usage`] at the end.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};

use clap::Args;
use konfidence_kube::process::Process;
use konfidence_sdk::upgrade::Upgrades;
use konfidence_sdk_core::clock::{Clock, ScaledClock, SystemClock};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::annotation::{ACTED, STARTED_BY};
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use wire::Call;

use crate::BenchResult;
use crate::serve::parent_ends;
use crate::target::{config, cpu_seconds, memory};

/// What a process has used since it started.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Usage {
    /// Number of requests by verb and resource, failed ones too.
    pub(super) requests: BTreeMap<String, u32>,
    pub(super) writes: u32,
    pub(super) cpu_seconds: f64,
    pub(super) peak_megabytes: f64,
}

/// A measured process, as its parent sees it.
pub(super) struct Running {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Running {
    /// Starts it with the arguments of [`Measured`], and waits until it is ready.
    pub(super) async fn start(arguments: &[&str]) -> BenchResult<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("measured").args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn()?;
        let mut output = BufReader::new(child.stdout.take().ok_or("the process has no output")?).lines();
        output.next_line().await?.ok_or("the measured process does not start")?;
        Ok(Self { child, output })
    }

    /// Stops the controller, or waits for the last patch of the bare client.
    pub(super) async fn end(mut self) -> BenchResult<Usage> {
        drop(self.child.stdin.take());
        Ok(serde_json::from_str(&self.output.next_line().await?.ok_or("the measured process failed")?)?)
    }
}

/// Arguments of a measured process.
#[derive(Args)]
pub(crate) struct Measured {
    location: String,
    #[arg(long)]
    floor: bool,
    #[arg(long, default_value_t = 1.0)]
    clock_speed: f64,
}

impl Measured {
    pub(crate) async fn run(self) -> BenchResult {
        let usage = Arc::<Mutex<Usage>>::default();
        let client = counting(konfidence_kube::client::connect(config(&self.location).await?)?, usage.clone());
        if self.floor {
            patch_all(&client).await?;
        } else {
            let clock = ScaledClock::new(SystemClock, SystemClock.now(), self.clock_speed);
            clock.start();
            let mut upgrades = Upgrades::default();
            upgrades.settings.start_within = clock.clock_time(upgrades.settings.start_within);
            super::start(Process::new(client).with_clock(Arc::new(clock)).with(upgrades)).await;
            println!("ready");
            parent_ends().await;
        }
        let mut usage = usage.lock().unwrap_or_else(PoisonError::into_inner);
        usage.cpu_seconds = cpu_seconds(std::process::id())?;
        usage.peak_megabytes = f64::from(u32::try_from(memory(std::process::id(), "VmHWM:")? / 1000)?) / 1e3;
        println!("{}", json!(*usage));
        Ok(())
    }
}

/// Returns a client that counts its requests in `usage`.
fn counting(client: Client, usage: Arc<Mutex<Usage>>) -> Client {
    let service = tower::service_fn(move |request: http::Request<_>| {
        if let Some(call) = Call::of(request.method(), request.uri(), Value::Null) {
            let mut usage = usage.lock().unwrap_or_else(PoisonError::into_inner);
            *usage.requests.entry(format!("{} {}", call.verb, call.resource)).or_default() += 1;
            usage.writes += u32::from(call.writes());
        }
        let client = client.clone();
        async move { client.send(request).await }
    });
    Client::new(service, "default")
}

/// Starts the upgrade of every binding, one request after the other as the controller does, and waits for none.
async fn patch_all(client: &Client) -> BenchResult {
    let (mut bindings, mut params) = (Vec::new(), ListParams::default().limit(500));
    loop {
        let page = Api::<ResourceBinding>::all(client.clone()).list(&params).await?;
        bindings.extend(page.iter().map(|it| (it.namespace(), it.name_any(), it.uid(), it.resource_version())));
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            break;
        }
    }
    println!("ready");
    for (namespace, name, uid, version) in bindings {
        let annotations = json!({STARTED_BY: uid, ACTED: format!("{:.0}/v3", SystemClock.now())});
        let metadata = json!({"uid": uid, "resourceVersion": version, "annotations": annotations});
        let start = Patch::Merge(json!({"metadata": metadata, "spec": {"version": "v3"}}));
        let api = Api::<ResourceBinding>::namespaced(client.clone(), &namespace.unwrap_or_default());
        api.patch(&name, &PatchParams::default(), &start).await?;
    }
    Ok(())
}
