//! The console of `konfidence dev` (W5, W48).

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use clap::Args;
use konfidence_api::Development;
use konfidence_sdk::clock::Clock;
use tokio::net::TcpListener;

use crate::embedded::{Embedded, Setup};
use crate::failure::Failure;
use crate::format::{complain, say};
use crate::name;

const DEFAULT_PORT: u16 = 7410;

#[derive(Clone, Copy)]
enum Address {
    Off,
    At(SocketAddr),
}

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(crate) struct ConsoleArgs {
    /// The loopback address on which the web console listens, or `off` for no console [default: 127.0.0.1:7410, or a
    /// free port if that port is in use]
    #[arg(long = "console", value_name = "ADDR", value_parser = address)]
    address: Option<Address>,

    /// The user name that is recorded for approvals and other actions in the web console [default: your user name in
    /// the operating system]
    #[arg(long = "console-user", value_name = "NAME", value_parser = name::text)]
    user: Option<String>,

    /// The groups of that user.
    #[arg(skip)]
    groups: Vec<String>,
}

/// A console that has its address, and does not serve yet.
pub(crate) struct Console {
    listener: TcpListener,
    /// Whether the user named no address.
    is_default: bool,
    user: String,
    groups: Vec<String>,
}

impl ConsoleArgs {
    /// Makes `user` the default, and the user a member of `group`.
    pub(crate) fn or_user(self, user: &str, group: &str) -> Self {
        Self { user: self.user.or_else(|| Some(user.to_owned())), groups: vec![group.to_owned()], ..self }
    }

    pub(crate) fn is_given(&self) -> bool {
        self.address.is_some() || self.user.is_some()
    }

    /// Takes the address. Returns `None` if there is to be no console.
    pub(crate) async fn listen(&self) -> Result<Option<Console>, Failure> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let listener = match self.address {
            Some(Address::Off) => None,
            Some(Address::At(address)) => Some(TcpListener::bind(address).await.map_err(|error| {
                Failure::Other(format!("cannot listen on {address}: {error}; name another address with --console"))
            })?),
            // A console that nobody asked for must not keep the server from starting.
            None => match bind(DEFAULT_PORT).await {
                Ok(listener) => Some(listener),
                Err(_) => bind(0).await.inspect_err(|error| complain(format!("warning: no console: {error}"))).ok(),
            },
        };
        let system = ["USER", "LOGNAME"].into_iter().filter_map(|variable| std::env::var(variable).ok());
        let user = self.user.clone().into_iter().chain(system).find(|user| !user.trim().is_empty());
        let user = user.unwrap_or_else(|| "developer".to_owned());
        Ok(listener.map(|listener| Console {
            listener,
            is_default: self.address.is_none(),
            user,
            groups: self.groups.clone(),
        }))
    }
}

impl Console {
    /// Warns if the default port was taken: commands that are pasted from the manual would reach another server.
    pub(crate) fn warn_if_moved(&self) {
        if self.is_default && self.listener.local_addr().is_ok_and(|address| address.port() != DEFAULT_PORT) {
            complain(format!("warning: another program has port {DEFAULT_PORT}, so use the console's address below"));
        }
    }

    /// Prints the address, and serves until the future is dropped.
    pub(crate) async fn serve(self, embedded: &Embedded, setup: &Setup<'_>, clock: Arc<dyn Clock>) {
        if let Ok(address) = self.listener.local_addr() {
            // A script may have closed the pipe after the ready line.
            let _ = say(format!("console: http://{address}"));
        }
        let (domains, hosts) = (setup.domains.unwrap_or_default().to_vec(), setup.accept_hosts.to_vec());
        let console = Development::new(embedded.client(), domains, &self.user).with_groups(self.groups);
        embedded
            .registry()
            .into_iter()
            .fold(console, |console, (host, _)| console.with_registry(host))
            .with_clock(clock)
            .with_flags(setup.flags.clone())
            .accepting_hosts(move |host| hosts.iter().any(|pattern| pattern.matches(host)))
            .serve(self.listener)
            .await;
    }
}

fn address(text: &str) -> Result<Address, &'static str> {
    match text.replacen("localhost:", "127.0.0.1:", 1).parse::<SocketAddr>() {
        _ if text == "off" => Ok(Address::Off),
        Ok(address) if address.ip().is_loopback() => Ok(Address::At(address)),
        Ok(_) => Err("the console has no sign-in, so it needs a loopback address, such as 127.0.0.1:7410"),
        Err(_) => Err("off, or an address with a port is expected, such as 127.0.0.1:0 for a free port"),
    }
}
