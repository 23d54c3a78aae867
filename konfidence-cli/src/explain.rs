//! `konfidence explain`: the state of an object, and what it waits for.

use std::sync::LazyLock;

use clap::{Arg, Args, Command};
use konfidence_controllers::domains::{self, Context, Flags, Parts};
use konfidence_sdk::kernel::Fact;
use konfidence_types::catalogue;

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say_lines};
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::upgrade::SettingsArgs;
use crate::{hints, name, wording};

/// The flags of the controllers that an explanation depends on. The others are accepted, and not shown.
const RELEVANT: [&str; 4] = ["drain_period", "require_endpoints", "template_namespace", "warm_up"];

fn hide_if_irrelevant(flag: Arg) -> Arg {
    static OF_CONTROLLERS: LazyLock<Command> = LazyLock::new(|| Flags::augment_args(Command::new("controllers")));
    let is_theirs = OF_CONTROLLERS.get_arguments().any(|theirs| theirs.get_id() == flag.get_id());
    if is_theirs && !RELEVANT.contains(&flag.get_id().as_str()) { flag.hide(true) } else { flag }
}

/// Show the state of any Konfidence object, what it is waiting for, and what happens next
#[derive(Args)]
#[command(mut_args = hide_if_irrelevant)]
pub(crate) struct Explain {
    /// KIND/NAME, with the kinds of `get`, or stage/LANDSCAPE/NAME; a NAME alone is the config of that name, else the promotion
    #[arg(value_parser = name::text)]
    subject: String,

    #[command(flatten)]
    app: AppArgs,

    /// Print the explanation as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,

    #[command(flatten)]
    settings: SettingsArgs,

    #[command(flatten)]
    flags: Flags,
}

impl Explain {
    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        if let Some(stage) = &self.app.to {
            self.subject = format!("stage/{stage}/{}", self.subject);
        }
        let subject = &*self.subject;
        let (kind, name) = subject.split_once('/').map_or((None, subject), |(kind, name)| (Some(kind), name));
        let is_stage = kind.is_some_and(|kind| Kind::parse(kind) == Ok(Kind::Stages));
        for part in name.splitn(if is_stage { 2 } else { 1 }, '/') {
            name::object(part).map_err(|why| Failure::Usage(format!("{name:?} cannot be explained: {why}")))?;
        }
        let cluster = self.cluster.connect().await?;
        let mut context = Context::default();
        context.clock = cluster.clock.clone();
        context.snapshot_namespace = self.settings.snapshot_namespace;
        let parts = self.flags.assemble(domains::ALL.iter().copied(), &context);
        let (noun, explanation) = match kind.map(Kind::parse) {
            Some(Ok(kind)) if parts.explains(kind.entry()) => {
                (kind.entry().noun.as_str(), explain(&parts, &cluster, kind, name).await?)
            }
            Some(_) => {
                let nouns: Vec<_> = catalogue::ours().filter(|it| parts.explains(it)).map(|it| &*it.noun).collect();
                let remedy = format!("the kinds are {}", nouns.join(", "));
                return Err(Failure::Usage(format!("{subject:?} cannot be explained: {remedy}")));
            }
            None => match explain(&parts, &cluster, Kind::Configs, name).await? {
                None => ("config or promotion", explain(&parts, &cluster, Kind::Promotions, name).await?),
                config => ("config", config),
            },
        };
        let explanation = explanation.ok_or_else(|| {
            Failure::NotFound(format!("{noun} {}/{name} does not exist: check name and namespace", cluster.namespace))
        })?;
        if explanation.topic == "config" {
            hints::no_controller(&cluster, None).await.into_iter().for_each(complain);
        }
        if let Some(format) = self.output {
            return format.print(&explanation);
        }
        wording::adopt(&cluster).await;
        say_lines(&explanation.to_string())
    }
}

/// Explains an object, if it exists. The `name` of a stage may be `LANDSCAPE/NAME`.
async fn explain(parts: &Parts, cluster: &Cluster, kind: Kind, name: &str) -> Result<Option<Fact>, Failure> {
    let (landscape, name) = name.split_once('/').map_or((None, name), |(landscape, name)| (Some(landscape), name));
    let within = async |namespace: &str| {
        let explained = parts.explanation(&cluster.store, &cluster.clock, kind.entry(), (namespace, name)).await;
        explained.map_err(|error| Failure::of(&*error))
    };
    if let Some(landscape) = landscape {
        let namespaces = cluster.project().stage_namespaces().await?.by_landscape;
        let Some(namespace) = namespaces.get(landscape) else { return Ok(None) };
        return within(namespace).await;
    }
    let explained = within(&cluster.namespace).await?;
    if explained.is_some() || kind != Kind::Stages {
        return Ok(explained);
    }
    // As `get` does, look for the stage in the landscapes of the project. A user who may not list them has none.
    let landscapes = cluster.project().stage_namespaces().await;
    let mut found = Vec::new();
    for namespace in landscapes.map(|it| it.by_landscape).unwrap_or_default().into_values() {
        if let Some(explained) = within(&namespace).await? {
            found.push((namespace, explained));
        }
    }
    if found.len() > 1 {
        let namespaces = found.iter().map(|(namespace, _)| namespace.as_str()).collect::<Vec<_>>().join(", ");
        return Err(Failure::Usage(format!("stage {name} exists in {namespaces}: choose the namespace with -n")));
    }
    Ok(found.pop().map(|(_, explained)| explained))
}
