//! `konfidence detach` (D105, D106). The SDK says what is read and written, and `requests` sends that.

mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use futures::future::try_join_all;
use konfidence_sdk::registry::Reference;
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk_application::detach::{Installation, Step, Write};
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::delivery::{APPLICATION_TYPE, DeploymentTarget};
use konfidence_types::{GoDuration, Landscape, Stage};
use serde_json::json;

use super::change::Content;
use super::may;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::name;
use crate::policy::Subject;
use crate::vector::RegistryArgs;
use crate::wait::within;

/// Time between two looks while it waits.
const PACE: Duration = Duration::from_secs(1);

/// Stop managing a stage with Konfidence, and leave its workloads running
///
/// The command deletes the Stage. A pushed application is handed back to plain Helm or kubectl without a failed
/// request. The command first says which stateful workloads will restart, and what replaces the stage's route.
/// Workloads that run side by side get their original names back. You have to be an admin of the stage's namespace. If
/// the command is interrupted, the application keeps serving, and a second run finishes the work.
#[derive(Args)]
pub(crate) struct Detach {
    /// stage/NAME or stage/LANDSCAPE/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages]))]
    stage: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// For a stage behind an agent: the context of the kubeconfig for the cluster in which it runs
    #[arg(long, value_name = "NAME", value_parser = name::text)]
    stage_context: Option<String>,

    /// Only print what it would do, and check your RBAC permissions
    #[arg(long)]
    dry_run: bool,

    /// How long it may take
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    timeout: GoDuration,

    /// Print the result as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Where a stage is.
struct Place {
    hub: Cluster,
    /// The cluster in which it runs, unless that is the hub's.
    remote: Option<Cluster>,
    key: Key<Stage>,
    /// The name of its DeploymentTarget.
    target: Option<String>,
}

impl Detach {
    /// Runs the command. All that can be refused is checked before the first write.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.stage)?;
        let place = self.locate().await?;
        let name = place.key.name();
        let namespace = place.key.namespace();
        if crate::git::target_of(&place.hub, namespace, name).await.is_some() {
            if !self.dry_run {
                place.hub.in_project(async |project| project.detach_from_git(&Key::new(namespace, name)).await).await?;
            }
            if self.stage.landscape.is_some() {
                crate::format::complain(
                    "note: `setup` and --auto-join add an app again, unless konfidence.yaml has it in `except`",
                );
            }
            let note = "git, any open pull request and the pods stay as they are";
            let data =
                json!({"stage": name, "namespace": namespace, "notes": [note], "steps": [], "detached": !self.dry_run});
            let verb = if self.dry_run { "would be" } else { "is" };
            return self
                .output
                .map_or_else(|| say(format!("{name} {verb} detached; {note}")), |format| format.print(&data));
        }
        let mut installation = Installation::new(namespace, name, place.remote.is_some());
        if let Some(target) = &place.target {
            installation = installation.with_target(target);
        }
        // The first read finds Flux's objects, which name the kinds for the second.
        place.observe(&mut installation).await?;
        place.observe(&mut installation).await?;
        installation.check().map_err(|why| Failure::Refused(why.into()))?;
        if !installation.is_attached() {
            let lack = format!("there is no Stage {name} and no application of it in {namespace}");
            if namespace == place.hub.namespace {
                return Err(Failure::NotFound(format!("{lack}: check its name, and name the project with -n")));
            }
            self.report(format!("{lack}, so nothing is left to detach"))?;
            return self.print_data(&place, &[], &[]);
        }
        self.supply(&mut installation, name).await?;
        // Only now does it know which names it needs back.
        installation.check().map_err(|why| Failure::Refused(why.into()))?;
        let namespace = installation.application_namespace().to_owned();

        let notes = installation.notes();
        let steps = installation.steps();
        notes.iter().try_for_each(|note| self.report(format!("note: {note}")))?;
        place.require_rights(&steps).await?;
        let purposes: Vec<_> = steps.into_iter().filter(|step| !step.writes.is_empty()).map(|it| it.purpose).collect();
        let release = installation.helm_release().map(str::to_owned);
        if self.dry_run {
            purposes.iter().try_for_each(|purpose| self.report(format!("it would {purpose}")))?;
        } else {
            self.hand_over(&place, installation).await?;
            let command = match &release {
                Some(release) => format!("`helm upgrade {release} -n {namespace}`"),
                None => format!("`kubectl apply -n {namespace}`"),
            };
            self.report(format!("stage {name} is detached, and {command} takes its files from here on"))?;
            self.report(format!(
                "remove it from konfidence.yaml, run `konfidence init --setup-only`, and delete the flow to-{name}: the present \
                 setup.yaml would create the Stage again"
            ))?;
        }
        self.print_data(&place, &notes, &purposes)
    }

    fn print_data(&self, place: &Place, notes: &[String], steps: &[String]) -> Result<(), Failure> {
        let Some(format) = self.output else { return Ok(()) };
        format.print(&json!({
            "stage": place.key.name(),
            "namespace": place.key.namespace(),
            "notes": notes,
            "steps": steps,
            "detached": !self.dry_run || steps.is_empty(),
        }))
    }

    async fn locate(&self) -> Result<Place, Failure> {
        let hub = self.cluster.connect().await?;
        let name = &self.stage.name;
        // A second run finds no Stage, and `konfidence init` names a Landscape as its Stage.
        let landscape = match self.stage.stage(&hub).await {
            Ok(stage) => stage.landscape,
            Err(Failure::NotFound(_) | Failure::Refused(_)) => name.clone(),
            Err(failure) => return Err(failure),
        };
        // Without a project, or without rights in it, -n names the stage's own namespace.
        let landscape = hub.store.get(&Key::<Landscape>::new(&hub.namespace, landscape)).await.ok().flatten();
        let namespace = landscape.and_then(|landscape| landscape.status.as_ref()?.namespace.clone());
        let namespace = namespace.unwrap_or_else(|| hub.namespace.clone());

        let targets = hub.store.list(&Query::<DeploymentTarget>::within(&namespace)).await;
        let targets = targets.map_err(|error| hub.read_failure(error))?.items;
        let agent = targets.iter().find_map(|target| target.spec.connection.cluster.as_deref());
        let remote = match (&self.stage_context, agent) {
            (None, None) => None,
            (None, Some(agent)) => {
                return Err(Failure::Refused(format!(
                    "stage {name} runs in the cluster {agent}: name the context of your kubeconfig for that cluster with \
                     --stage-context"
                )));
            }
            (Some(_), None) if !targets.is_empty() => {
                return Err(Failure::Usage(format!("stage {name} runs in this cluster: leave out --stage-context")));
            }
            (Some(context), _) => {
                let kubeconfig = self.cluster.kubeconfig.clone();
                Some(
                    ClusterArgs { kubeconfig, context: Some(context.clone()), ..ClusterArgs::default() }
                        .connect()
                        .await?,
                )
            }
        };
        let target = targets.iter().find(|target| target.spec.type_ == APPLICATION_TYPE);
        Ok(Place {
            key: Key::new(namespace, name),
            target: target.and_then(|it| it.metadata.name.clone()),
            hub,
            remote,
        })
    }

    /// Reads the objects that a copy or the stage's route has taken the place of.
    async fn supply(&self, installation: &mut Installation, name: &str) -> Result<(), Failure> {
        let Some(source) = installation.source() else { return Ok(()) };
        let reader = self.registry.reader()?;
        let content = if source.is_vector {
            Content::read(&reader, &source.reference, name).await?
        } else {
            let reference: Reference = source.reference.parse().map_err(Failure::other)?;
            Content::read_application(&reader, &reference, name).await?
        };
        let plan = content.plan.ok_or_else(|| Failure::Other(format!("{} has no stage {name}", source.reference)))?;
        installation.supply(plan, content.objects);
        Ok(())
    }

    /// Performs the steps, and prints each once.
    async fn hand_over(&self, place: &Place, mut installation: Installation) -> Result<(), Failure> {
        let drain = installation.drain_period();
        let mut purpose = String::new();
        let performing = async {
            let mut has_drained = false;
            while let Some(step) = installation.steps().into_iter().next() {
                if step.follows_drain && !has_drained {
                    complain(format!("wait {}s for the last requests to the copies", drain.as_secs()));
                    tokio::time::sleep(drain).await;
                    has_drained = true;
                } else if step.purpose == purpose {
                    tokio::time::sleep(PACE).await;
                    place.perform(&step).await?;
                } else {
                    complain(&step.purpose);
                    purpose.clone_from(&step.purpose);
                    place.perform(&step).await?;
                }
                place.observe(&mut installation).await?;
            }
            Ok(())
        };
        let again = "the application keeps serving, and a second run goes on from here";
        match within(&place.hub, Some(self.timeout), performing).await {
            Ok(done) => done.map_err(|failure: Failure| failure.within(|why| format!("{why}; {again}"))),
            Err(limit) => Err(Failure::TimedOut(format!("after {limit} it still has to {purpose}; {again}"))),
        }
    }

    /// Prints a line about the result. With `--output`, standard output has only the data.
    fn report(&self, line: String) -> Result<(), Failure> {
        if self.output.is_none() {
            return say(line);
        }
        complain(line);
        Ok(())
    }
}

impl Place {
    fn cluster(&self, is_for_hub: bool) -> &Cluster {
        self.remote.as_ref().filter(|_| !is_for_hub).unwrap_or(&self.hub)
    }

    async fn observe(&self, installation: &mut Installation) -> Result<(), Failure> {
        let stage = self.hub.store.get(&self.key).await.map_err(|error| self.hub.read_failure(error))?;
        let reads = installation.reads();
        let objects = try_join_all(reads.iter().map(|read| requests::read(self.cluster(false), read))).await?;
        installation.observe(stage.as_deref().cloned(), objects.concat());
        Ok(())
    }

    /// Makes the writes of a step, up to the first whose object has changed since it was read.
    async fn perform(&self, step: &Step) -> Result<(), Failure> {
        for write in &step.writes {
            if !requests::write(self.cluster(write.is_for_hub), write).await? {
                break;
            }
        }
        Ok(())
    }

    /// Refuses unless the caller may make all writes of `steps`.
    async fn require_rights(&self, steps: &[Step]) -> Result<(), Failure> {
        let mut asked = BTreeSet::new();
        let mut denied = BTreeMap::<_, Vec<&str>>::new();
        for write in steps.iter().flat_map(|step| &step.writes) {
            let cluster = self.cluster(write.is_for_hub);
            let Write { resource, namespace, .. } = write;
            for verb in write.rights() {
                let is_new = asked.insert((verb, namespace, &resource.group, &resource.plural));
                if is_new && !may(cluster, verb, resource, namespace, None).await? {
                    denied.entry((namespace, verb)).or_default().push(&resource.plural);
                }
            }
        }
        if denied.is_empty() {
            return Ok(());
        }
        let lacks = denied.iter().map(|((namespace, verb), kinds)| {
            let place = if namespace.is_empty() { "the cluster" } else { namespace };
            format!("{verb} {} in {place}", kinds.join(", "))
        });
        Err(Failure::Refused(format!(
            "to detach stage {} you need the permissions to {}: have an admin run it; nothing was changed",
            self.key.name(),
            lacks.collect::<Vec<_>>().join("; to ")
        )))
    }
}
