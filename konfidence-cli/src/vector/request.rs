//! Operations on templates: `konfidence vector refresh` and `assemble`, and `suspend` and `resume` (A86).

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use clap::Args;
use k8s_openapi::api::events::v1::Event;
use konfidence_sdk::store::Key;
use konfidence_sdk_assembly::{self as assembly, Refusal, Requested};
use konfidence_types::{VectorTemplate, condition, condition_type};
use kube::ResourceExt;
use kube::api::ListParams;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{complain, say};
use crate::name;
use crate::outcome::ResultArgs;
use crate::wait::{WaitArgs, Watch, within};

/// Interval at which the events about a long copy are read.
const PROGRESS: Duration = Duration::from_secs(2);

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::of(&refusal)
    }
}

/// Have a template read its Secrets and check its tags now
#[derive(Args)]
pub(super) struct Refresh {
    /// The template
    #[arg(value_parser = name::template)]
    template: String,

    #[command(flatten)]
    result: ResultArgs,
}

impl Refresh {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let (cluster, key) = connect(&self.result, &self.template).await?;
        let requested = assembly::refresh(&cluster.store, &key, cluster.clock.now()).await?;
        self.result.report(&*requested.template, format!("template {key} checks its components now"))
    }
}

/// Have a template assemble a new vector, also if no component has changed
#[derive(Args)]
pub(super) struct Assemble {
    /// The template
    #[arg(value_parser = name::template)]
    template: String,

    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    result: ResultArgs,
}

impl Assemble {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let (cluster, key) = connect(&self.result, &self.template).await?;
        let requested = assembly::assemble(&cluster.store, &key, cluster.clock.now()).await?;
        let message = format!("template {key} assembles a new vector");
        if self.wait.limit().is_none() {
            if let Some(problem) = problem(&requested.template) {
                complain(format!("warning: the request waits until the template is ready: {problem}"));
            }
            return self.result.report(&*requested.template, message);
        }
        if !self.result.prints_object() {
            say(message)?;
        }
        let waited = async {
            tokio::select! {
                published = until_published(&cluster, &key, &requested) => published,
                never = show_progress(&cluster, &requested.template) => match never {},
            }
        };
        let template = within(&cluster, self.wait.limit(), waited).await.map_err(|limit| {
            let explain = format!("konfidence explain template/{} -n {}", key.name(), key.namespace());
            let message = format!("template {key} has no new vector after {limit}, and the request stays open");
            Failure::TimedOut(format!("{message}: `{explain}` shows why"))
        })??;
        let vector = template.status.as_ref().and_then(|status| status.latest_vector.as_deref()).unwrap_or_default();
        self.result.report(&template, format!("template {key} has vector {vector}"))
    }
}

/// Returns why a template is not ready, if it is not.
fn problem(template: &VectorTemplate) -> Option<String> {
    let ready = condition(&template.status.as_ref()?.conditions, condition_type::READY)?;
    (ready.status != "True").then(|| format!("{}: {}", ready.reason, ready.message))
}

/// Waits for the vector, and prints each new reason why the template is not ready: the controller keeps trying.
async fn until_published(
    cluster: &Cluster,
    key: &Key<VectorTemplate>,
    requested: &Requested,
) -> Result<VectorTemplate, Failure> {
    let (mut last, mut shown) = ((*requested.template).clone(), String::new());
    let is_done = |seen: Option<VectorTemplate>| {
        last = seen.ok_or_else(|| Failure::Unsuccessful(format!("template {key} is deleted")))?;
        if let Some(problem) = problem(&last).filter(|problem| *problem != shown) {
            complain(format!("waiting: {problem}"));
            shown = problem;
        }
        Ok(requested.is_published(&last))
    };
    Watch::default().until(cluster, cluster.api(), key.name(), is_done).await?;
    Ok(last)
}

/// Prints the events about a long copy that are new. A user who may not read events just waits without them.
async fn show_progress(cluster: &Cluster, template: &VectorTemplate) -> Infallible {
    let fields = format!("reason=CopyingComponents,regarding.uid={}", template.uid().unwrap_or_default());
    let mut known: Option<BTreeSet<_>> = None;
    loop {
        if let Ok(mut events) = cluster.api::<Event>().list(&ListParams::default().fields(&fields)).await {
            events.items.sort_by_key(|event| event.event_time.clone());
            let is_new =
                |event: &&Event| known.as_ref().is_some_and(|known| !known.contains(&event.resource_version()));
            events.items.iter().filter(is_new).filter_map(|event| event.note.as_deref()).for_each(complain);
            known = Some(events.items.iter().map(ResourceExt::resource_version).collect());
        }
        tokio::time::sleep(PROGRESS).await;
    }
}

/// Runs `konfidence suspend template/NAME` or `konfidence resume template/NAME`.
pub(crate) async fn set_suspended(result: &ResultArgs, name: &str, is_suspended: bool) -> Result<(), Failure> {
    let (cluster, key) = connect(result, name).await?;
    let (done, changes) = if is_suspended {
        (assembly::suspend(&cluster.store, &key).await?, ["was suspended already", "suspended"])
    } else {
        (assembly::resume(&cluster.store, &key).await?, ["was not suspended", "resumed"])
    };
    result.report(&*done.object, format!("template {key} {}", changes[usize::from(done.changed)]))
}

async fn connect(result: &ResultArgs, name: &str) -> Result<(Cluster, Key<VectorTemplate>), Failure> {
    let cluster = result.cluster.connect().await?;
    let key = Key::new(&cluster.namespace, name);
    Ok((cluster, key))
}
