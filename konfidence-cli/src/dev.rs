//! `konfidence dev`: a control plane in one process, for development and tests.

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, Command, FromArgMatches, ValueHint};
use futures::future::OptionFuture;
use konfidence_apiserver::HostPattern;
use konfidence_controllers::domains::{self, Entry, Flags};
use konfidence_sdk::clock::{Clock, SystemClock};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::clock::ClockArgs;
use crate::console::{Console, ConsoleArgs};
use crate::demo::{self, bakery};
use crate::embedded::{Embedded, Setup};
use crate::failure::Failure;
use crate::format::{complain, say};
use crate::git::apps::trial::Trial;
use crate::simulate::Simulators;
use crate::{kubeconfig, manifest, name, pipeline};

/// Run a local Kubernetes API server with Konfidence's controllers, until you stop it
///
/// Prints `ready: http://ADDR` once requests are accepted, the CRDs are served, the manifests are applied and
/// the controllers run, and then `console: http://ADDR`. There is no authentication: every client that reaches an
/// address may do everything. Objects are lost at the end, unless a data directory keeps them.
#[derive(Args)]
pub(crate) struct Dev {
    /// Address to listen on; port 0 takes a free one
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8420", value_parser = host_and_port)]
    listen: String,

    /// Regular expressions for hosts that requests may name, besides localhost and the address listened on
    ///
    /// One of them has to match the host, without its port, as a whole. If any host were accepted, a web page could
    /// reach the server by a name that resolves to your machine.
    #[arg(long, value_name = "REGEX", value_delimiter = ',', value_parser = host_pattern)]
    accept_hosts: Vec<HostPattern>,

    /// Manifest, or folder of manifests, to apply at the start, or - for standard input; may be repeated
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::AnyPath)]
    apply: Vec<PathBuf>,

    /// Directory to store everything in: the next run continues from it, also after a crash
    ///
    /// Every write is on disk before it is acknowledged. One process uses the directory at a time.
    #[arg(long, value_name = "DIR", value_parser = name::path, value_hint = ValueHint::AnyPath)]
    data_dir: Option<PathBuf>,

    /// Write a kubeconfig for the server to this file
    ///
    /// An existing file is replaced only if this command wrote it.
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::AnyPath)]
    kubeconfig: Option<PathBuf>,

    /// Also serve an OCI registry on this address, over plain HTTP and without authentication; port 0 takes a free one
    ///
    /// `registry: http://ADDR` is printed after the ready line. References to it begin with http://. Its content is in
    /// memory, and also in the data directory if there is one.
    #[arg(long, value_name = "HOST:PORT", value_parser = host_and_port)]
    with_registry: Option<String>,

    /// Serve the resource bindings and promise revisions of Kratix, and simulate the upgrades of their resources
    ///
    /// An upgrade succeeds after three seconds, unless an annotation of the binding says otherwise, such as
    /// `simulated.konfidence.cloud/attempts: "20s fails: the oven is cold; 5s succeeds"`.
    #[arg(long)]
    simulate_kratix: bool,

    /// Run the controllers of these domains; the kinds of the others are served too, except those of pipeline
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = domains::parser())]
    #[arg(default_values_t = domains::defaults_in_dev().collect::<Vec<_>>())]
    domains: Vec<Entry>,

    #[command(flatten)]
    console: ConsoleArgs,

    #[command(flatten)]
    simulators: Simulators,

    #[command(flatten)]
    clock: ClockArgs,

    #[command(flatten)]
    flags: Flags,

    /// Whether the server is filled with the bakery of the demo.
    #[arg(skip)]
    is_demo: bool,

    /// The private clone whose apps it promotes.
    #[arg(skip)]
    trial: Option<Box<Trial>>,
}

impl Dev {
    /// Returns the server of the demo: on free ports, with a registry and every simulator.
    pub(crate) fn for_demo(console: ConsoleArgs, prometheus: &str) -> Result<Self, Failure> {
        let line = "dev --listen 127.0.0.1:0 --with-registry 127.0.0.1:0 --warm-up 0 --simulate-deployer --simulate-gateway \
                    --simulate-kratix --simulate-argocd";
        let dev = Self::of_line(&format!("{line} --check-servers main={prometheus}"))?;
        Ok(Self { console: console.or_user(bakery::USER, bakery::GROUP), is_demo: true, ..dev })
    }

    pub(crate) fn for_git() -> Result<Self, Failure> {
        Self::of_line("dev --listen 127.0.0.1:0 --simulate-git --git-plain --git-interval 2 --git-auto-join")
    }

    pub(crate) fn with_trial(self, trial: Trial, console: ConsoleArgs) -> Self {
        Self { kubeconfig: Some(trial.kubeconfig()), trial: Some(Box::new(trial)), console, ..self }
    }

    fn of_line(line: &str) -> Result<Self, Failure> {
        // Variables such as KONFIDENCE_REGISTRIES are meant for the user's own controllers.
        let command = Self::augment_args(Command::new("dev")).mut_args(|argument| argument.env(None::<&'static str>));
        command
            .try_get_matches_from(line.split(' '))
            .and_then(|matches| Self::from_arg_matches(&matches))
            .map_err(Failure::other)
    }

    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let mut stop = Stop::listen()?;
        if let Some(path) = &self.kubeconfig {
            kubeconfig::check(path)?;
        }
        let domains = self.simulators.domains(&self.domains);
        let setup = self.setup(&domains);
        // Nothing is served before all manifests are valid.
        let manifests = tokio::select! {
            biased;
            () = stop.requested() => return Ok(()),
            checked = manifest::read_and_check(&self.apply, &setup) => checked?,
        };
        let (embedded, mut parts) = Embedded::start(&self.listen, &setup).await?;
        let clock: Arc<dyn Clock> = if let Some(own) = &setup.clock { own.clone() } else { Arc::new(SystemClock) };
        let ended = tokio::select! {
            biased;
            () = stop.requested() => Ok(()),
            failure = parts.failure() => Err(failure),
            failed = async {
                let console = self.console.listen().await?;
                self.prepare(&embedded, &setup, &manifests).await?;
                let serving = async {
                    if self.is_demo {
                        Box::pin(bakery::fill(&embedded)).await?;
                        demo::explain_addresses(&embedded.url());
                        console.iter().for_each(Console::warn_if_moved);
                    }
                    if let Some(trial) = &self.trial {
                        Box::pin(trial.begin(&embedded)).await?;
                    }
                    announce(&embedded)?;
                    OptionFuture::from(console.map(|it| it.serve(&embedded, &setup, clock.clone()))).await;
                    Ok(())
                };
                let simulating = self.simulators.run::<Result<(), Failure>>(embedded.client(), clock.clone());
                tokio::try_join!(simulating, Box::pin(serving)).map(drop)
            } => failed,
        };
        ended.and(embedded.stop().await)
    }

    /// Serves the API with the controllers and simulators until `work` ends. It prints nothing, and has no console.
    pub(crate) async fn run_during(
        &self,
        work: impl AsyncFnOnce(&Embedded) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let domains = self.simulators.domains(&self.domains);
        let setup = self.setup(&domains);
        let (embedded, mut parts) = Embedded::start(&self.listen, &setup).await?;
        let ended = tokio::select! {
            failure = parts.failure() => Err(failure),
            never = self.simulators.run(embedded.client(), Arc::new(SystemClock)) => never,
            ended = async {
                self.prepare(&embedded, &setup, &[]).await?;
                work(&embedded).await
            } => ended,
        };
        ended.and(embedded.stop().await)
    }

    fn setup<'a>(&'a self, domains: &'a [Entry]) -> Setup<'a> {
        Setup {
            accept_hosts: &self.accept_hosts,
            data_dir: self.data_dir.as_deref(),
            with_registry: self.with_registry.as_deref(),
            clock: self.clock.clock(),
            simulate_kratix: self.simulate_kratix,
            simulate_gateway: self.simulators.gateway,
            simulate_argocd: self.simulators.argocd,
            domains: Some(domains),
            flags: self.flags.clone(),
        }
    }

    /// Applies the manifests and writes the kubeconfig, then starts the clock.
    async fn prepare(
        &self,
        embedded: &Embedded,
        setup: &Setup<'_>,
        manifests: &[manifest::Manifest],
    ) -> Result<(), Failure> {
        if !embedded.address().ip().is_loopback() {
            complain(format!("warning: every client that reaches {} may do everything", embedded.address()));
        }
        if setup.runs_pipeline() {
            let registry = embedded.registry().map(|(host, _)| host.as_str());
            let provided = pipeline::dev::manifests(&setup.flags.pipeline_settings(), registry, setup.simulate_argocd)?;
            manifest::apply(&embedded.client(), &provided).await?;
        }
        if self.simulators.git {
            crate::simulate::git::announce(embedded.client()).await?;
        }
        manifest::apply(&embedded.client(), manifests).await?;
        if let Some(path) = &self.kubeconfig {
            kubeconfig::write(path, embedded.reached_at())?;
        }
        if let Some(clock) = &setup.clock {
            clock.start();
        }
        Ok(())
    }
}

/// Prints the ready line, and the address of the registry.
fn announce(embedded: &Embedded) -> Result<(), Failure> {
    say(format!("ready: {}", embedded.url()))?;
    embedded.registry().map_or(Ok(()), |(host, _)| say(format!("registry: http://{host}")))
}

/// Accepts a pattern that is not blank: a blank one matches no host.
fn host_pattern(text: &str) -> Result<HostPattern, String> {
    name::text(text)?.parse::<HostPattern>().map_err(|error| {
        // The lines before the last one have the pattern unescaped; clap's error shows it escaped.
        let message = error.to_string();
        let why = message.lines().last().unwrap_or_default();
        format!("it is not a regular expression: {}", why.strip_prefix("error: ").unwrap_or(why))
    })
}

/// Accepts a text of the form of an address. Whether the host exists is known once the server listens on it.
fn host_and_port(text: &str) -> Result<String, String> {
    match text.rsplit_once(':') {
        Some((host, port)) if !host.trim().is_empty() && port.parse::<u16>().is_ok() => Ok(text.to_owned()),
        _ => Err("HOST:PORT is expected, such as 127.0.0.1:0 for a free port".into()),
    }
}

/// Signals that end the process.
struct Stop {
    interrupt: Signal,
    terminate: Signal,
}

impl Stop {
    fn listen() -> Result<Self, Failure> {
        let listen = |kind| signal(kind).map_err(|error| Failure::Other(format!("cannot catch signals: {error}")));
        Ok(Self { interrupt: listen(SignalKind::interrupt())?, terminate: listen(SignalKind::terminate())? })
    }

    /// Waits for one of the signals.
    async fn requested(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}
