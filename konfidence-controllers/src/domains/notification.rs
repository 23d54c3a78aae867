//! The domain `notification`.

use std::path::PathBuf;
use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_registry::HttpOutgoing;
use konfidence_sdk::kernel::{Observer, Report};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::notification::Notifier;
use konfidence_sdk_core::registry::HostPattern;
use konfidence_sdk_notification::{Action, Notifications};
use prometheus_client::metrics::counter::Counter;

use super::{Assemble, Context, Entry, Parts};
use crate::metrics::metric;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("notification", "Sends messages to Slack, Teams and webhooks").on_in_dev();

#[derive(clap::Args, Debug, Default)]
struct Flags {
    /// Notification: the hosts that Notifiers may send to, such as hooks.slack.com [default: none]
    #[arg(
        long = "notify-hosts",
        id = "notify_hosts",
        env = "KONFIDENCE_NOTIFY_HOSTS",
        value_name = "HOST",
        value_delimiter = ','
    )]
    hosts: Vec<HostPattern>,

    /// Notification: a folder with ca.crt, for receivers with a private CA
    #[arg(long, env = "KONFIDENCE_NOTIFY_CREDENTIALS", value_name = "PATH", value_parser = super::policy::folder)]
    notify_credentials: Option<PathBuf>,

    /// Notification: the URL of the console, for the links in messages
    #[arg(long, env = "KONFIDENCE_NOTIFY_CONSOLE_URL", value_name = "URL", value_parser = console_url)]
    notify_console_url: Option<String>,
}

fn console_url(text: &str) -> Result<String, &'static str> {
    let is_url = (text.starts_with("https://") || text.starts_with("http://"))
        && text.len() <= 150
        && !text.contains([' ', '|', '?']);
    is_url
        .then(|| text.into())
        .ok_or("a URL of at most 150 characters is expected, such as https://konfidence.example.com")
}

struct Requests {
    delivered: Counter,
    undelivered: Counter,
}

impl Observer<Notifications> for Requests {
    fn step(&self, _: &Key<Notifier>, report: &Report<Notifications>) {
        match (report.step.action, report.failure()) {
            (Action::Delivered, None) => _ = self.delivered.inc(),
            (Action::Undelivered, None) => _ = self.undelivered.inc(),
            _ => {}
        }
    }
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let requests = Arc::new(context.metrics.registry.add(|registry| Requests {
            delivered: metric(registry, "notifications_delivered", "Messages that a receiver accepted"),
            undelivered: metric(registry, "notifications_failed", "Attempts to send a message that failed"),
        }));
        let outgoing = Arc::new(HttpOutgoing::new(Vec::new(), self.hosts.clone(), self.notify_credentials.clone()));
        parts.run(
            Controller::new(Notifications::new(outgoing, self.notify_console_url.as_deref())).observed_by(requests),
        );
        parts.explain_conditions::<Notifier>(ENTRY, |notifier| {
            let waiting = notifier
                .status
                .as_ref()
                .map_or(0, |it| it.outbox.len() + it.sending.as_ref().map_or(0, |it| it.notices.len()));
            format!("sends to {:?}; notices that wait: {waiting}", notifier.spec.type_)
        });
    }
}
