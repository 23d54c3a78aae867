//! `konfidence install` (D145).

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueHint};
use k8s_openapi::api::admissionregistration::v1::ValidatingAdmissionPolicy;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk_application::chart::values::parse;
use konfidence_sdk_application::parse_image;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::GoDuration;
use kube::api::ApiResource;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::access::Access;
use super::chart::{self, Helm};
use super::undo::Undo;
use super::values::{AUTHORITY, Values, repository_below};
use super::{existing, flux, require_rights};
use crate::application::Doctor;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, data};
use crate::vector::RegistryArgs;
use crate::{manifest, name};

const NAMESPACE: &str = "konfidence-system";
/// The image of the release that this command belongs to, by its digest.
const RELEASED_IMAGE: Option<&str> = option_env!("KONFIDENCE_RELEASE_IMAGE");
/// The same with git.
const RELEASED_GIT_IMAGE: Option<&str> = option_env!("KONFIDENCE_RELEASE_GIT_IMAGE");
const NO_IMAGE: &str = "this command was built from source, so it knows no image of the controllers: in the checkout, run `cargo \
    xtask image` and `skopeo copy --all oci:target/image/oci docker://REGISTRY/konfidence:TAG`, and then add `--image \
    REGISTRY/konfidence:TAG` here; nothing was changed";

/// Install or upgrade Konfidence in a cluster, as an ordinary Helm release
///
/// For promotion through git, add --git. For pushed applications, add --registry instead; the command then also checks
/// that Flux is installed.
///
/// The command asks before it copies your registry credentials from Docker's config into the cluster. It waits for the
/// controllers' pods, and then runs the checks of `konfidence doctor`. An upgrade keeps the Helm release's values, and
/// running the same command twice changes nothing. `helm uninstall` removes Konfidence and leaves your applications
/// running.
#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub(crate) struct Install {
    /// The OCI registry of your pushed applications, or of git projects with `components` in konfidence.yaml. Each
    /// project may read only the repositories under this address followed by the project's name. If the project's name
    /// belongs elsewhere in the address, mark its place with {project}, as in registry.example/{project}/vectors
    #[arg(long, value_name = "HOST[/PATH]", value_parser = name::text)]
    registry: Option<String>,

    /// Enable promotion through git instead of pushed applications. This does not require Flux, and selects the
    /// controller image that includes git. You need --registry as well only for projects with `components` in
    /// konfidence.yaml
    #[arg(long, conflicts_with = "agent")]
    git: bool,

    /// Make the controllers authenticate to the registry with this cloud's workload identity, instead of with
    /// credentials in a Secret
    #[arg(long, value_name = "CLOUD", value_parser = ["aws", "gcp", "azure"])]
    registry_provider: Option<String>,

    /// The container image of the controllers [default: the image that was released with this version of the command]
    #[arg(long, value_name = "REF", value_parser = name::text)]
    image: Option<String>,

    /// For pushed applications in another cluster than the hub: install an agent, using the values file that
    /// `konfidence cluster join` has written
    #[arg(long, value_name = "FILE", value_parser = name::path, value_hint = ValueHint::FilePath)]
    agent: Option<PathBuf>,

    /// The name of Konfidence's Helm release [default: the release that is already installed; otherwise konfidence, or
    /// konfidence-agent with --agent]
    #[arg(long, value_name = "NAME", value_parser = name::namespace)]
    release: Option<String>,

    /// A values file for Konfidence's Helm chart; may be repeated
    #[arg(short = 'f', long, value_name = "FILE", value_parser = name::path, value_hint = ValueHint::FilePath)]
    values: Vec<PathBuf>,

    /// Set a value of Konfidence's Helm chart, as `helm --set` does; may be repeated
    #[arg(long, value_name = "PATH=VALUE", value_parser = name::text)]
    set: Vec<String>,

    /// Print Konfidence's manifests instead of installing them, so that you can commit them for Flux or Argo CD to
    /// apply. The command then contacts no cluster
    #[arg(long, conflicts_with_all = ["output", "yes"])]
    export: bool,

    /// Do not ask before installing Flux, or before copying your registry credentials into the cluster
    #[arg(short, long)]
    yes: bool,

    /// Do not copy your registry credentials from Docker's config into the cluster
    #[arg(long)]
    no_login: bool,

    /// Replace the registry credentials that are stored in the cluster with yours from Docker's config, even if the
    /// stored credentials still work
    #[arg(long, conflicts_with_all = ["no_login", "export"])]
    replace_login: bool,

    /// For pushed applications: do not check that Flux is installed. Use this for a hub whose stages all run in other
    /// clusters
    #[arg(long)]
    without_flux: bool,

    /// How long to wait for the controllers' pods to become ready
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: GoDuration,

    /// Print the results of the checks that follow the installation as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    access: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Install {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        if self.export {
            return self.print_manifests().await;
        }
        let cluster = ClusterArgs { namespace: Some(NAMESPACE.into()), ..self.cluster.clone() }.connect().await?;
        let helm = self.choose_release(&cluster).await?;
        let installed = helm.status().await?;
        let mut values = self.values(installed.as_ref())?;
        let needs_flux = !self.without_flux && !values.is_for_git();
        let installs_flux = needs_flux && flux::must_be_installed(&cluster, self.yes).await?;
        let stored = Api::namespaced(cluster.client.clone(), &helm.namespace);
        let access =
            Access { stored, reader: self.access.reader()?, is_agreed: self.yes, replaces: self.replace_login };
        let mut secrets = Vec::from_iter(access.authority(self.access.ca_files(), &mut values).await?);
        secrets.extend(access.logins(!self.no_login, &mut values).await?);
        let values = helm.try_values(&values.0, &self.options()).await?;

        if installs_flux {
            flux::install(&self.cluster).await?;
        }
        let name = format!("{}/{}", helm.namespace, helm.release);
        let running = existing::all(&cluster, self.agent.is_some()).await?;
        let is_current = installed.as_ref().is_some_and(|it| has_this_chart(it) && it["config"] == values)
            && running.iter().any(|it| it.namespace == helm.namespace && it.release == helm.release);
        for name in secrets.iter().map(ResourceExt::name_any) {
            complain(format!("writing the Secret {}/{name}", helm.namespace));
        }
        let undo = Undo::write(&cluster, &helm.namespace, secrets).await?;
        if is_current {
            complain(format!("the Helm release {name} is up to date"));
        } else {
            complain(format!(
                "{} the Helm release {name}, and waiting for its pods",
                if installed.is_some() { "upgrading" } else { "installing" }
            ));
            if let Err(failure) = self.upgrade(&cluster, &helm, &values).await {
                undo.perform().await;
                return Err(failure);
            }
        }
        Doctor::of_installation(&cluster, needs_flux, self.output).await
    }

    fn default_release(&self) -> &str {
        self.release.as_deref().unwrap_or(if self.agent.is_some() { "konfidence-agent" } else { "konfidence" })
    }

    fn options(&self) -> Vec<String> {
        self.set.iter().map(|value| format!("--set={value}")).collect()
    }

    /// Returns Helm for the release that exists or is to be created, if the caller can manage that.
    async fn choose_release(&self, cluster: &Cluster) -> Result<Helm, Failure> {
        cluster.client.apiserver_version().await.map_err(|error| {
            cluster
                .failure(error)
                .within(|why| format!("{why}: start the cluster, or name another with --context; nothing was changed"))
        })?;
        let wanted = self.cluster.namespace.as_deref();
        let of_cluster = [
            ApiResource::erase::<CustomResourceDefinition>(&()),
            ApiResource::erase::<ClusterRole>(&()),
            ApiResource::erase::<ClusterRoleBinding>(&()),
            ApiResource::erase::<ValidatingAdmissionPolicy>(&()),
        ];
        let inside = [ApiResource::erase::<Deployment>(&()), ApiResource::erase::<Secret>(&())];
        let inside = inside.map(|kind| (kind, wanted.unwrap_or(NAMESPACE).to_owned()));
        require_rights(
            cluster,
            &of_cluster.map(|kind| (kind, String::new())).into_iter().chain(inside).collect::<Vec<_>>(),
        )
        .await?;

        let mut found = existing::all(cluster, self.agent.is_some()).await?;
        let other = found.first().map(|it| format!("{}/{}", it.namespace, it.release));
        found.retain(|it| {
            wanted.is_none_or(|wanted| wanted == it.namespace)
                && self.release.as_ref().is_none_or(|name| *name == it.release)
        });
        let Some(existing) = found.pop() else {
            if let Some(other) = other.filter(|_| self.release.is_none()) {
                return Err(Failure::Usage(format!(
                    "this cluster has the installation {other}: leave -n out to upgrade that, or name a second one with --release"
                )));
            }
            return Helm::new(&self.cluster, wanted.unwrap_or(NAMESPACE), self.default_release());
        };
        let name = format!("{}/{}", existing.namespace, existing.release);
        if let Some(other) = found.first() {
            let others = format!("{}/{}", other.namespace, other.release);
            return Err(Failure::Usage(format!(
                "this cluster has the installations {name} and {others}: name one with -n and --release"
            )));
        }
        let helm = Helm::new(&self.cluster, &existing.namespace, &existing.release)?;
        let manager = match (existing.owner, helm.status().await?) {
            (None, Some(release)) if release["info"]["status"].as_str().is_some_and(|it| it.starts_with("pending")) => {
                let command = format!("helm rollback {} -n {}", existing.release, existing.namespace);
                return Err(Failure::Refused(format!(
                    "Helm is still at work on {name}: wait for that, or if it was interrupted run `{command}`"
                )));
            }
            (None, Some(_)) => return Ok(helm),
            (Some(owner), _) => format!("{owner} manages {name}, and would undo an upgrade"),
            (None, None) => format!("{name} is no Helm release, so Argo CD or plain manifests have installed it"),
        };
        Err(Failure::Refused(format!(
            "{manager}: change it at its source, for which `konfidence install --export` prints the manifests; nothing was changed"
        )))
    }

    /// Returns the values of the `installed` release, with those of the files and the options over them.
    fn values(&self, installed: Option<&Value>) -> Result<Values, Failure> {
        let mut values = Values(json!({}));
        values.merge(installed.map(|release| &release["config"]).filter(|it| it.is_object()).unwrap_or(&json!({})));
        if self.git && installed.is_none() {
            values.merge(&json!({"domains": {"upgrade": {"enabled": false}}}));
        }
        let before = values.image();
        for file in self.agent.iter().chain(&self.values) {
            // The parser's message could quote a line with the agent's token.
            let read = parse(&manifest::read_text(file)?);
            values.merge(
                &read.map_err(|_| {
                    Failure::Other(format!("{} is no map of values in YAML: correct it", file.display()))
                })?,
            );
        }
        let is_named = values.image() != before
            || (self.agent.is_some() && before.is_some())
            || self.set.iter().any(|it| it.contains("image."));
        // An upgrade does not repeat --git, and must not replace the image with one that lacks git.
        let needs_git = self.git
            || values.0["domains"]["git"]["enabled"] == true
            || self.set.iter().any(|it| it.contains("domains.git.enabled=true"));
        let released = if needs_git { RELEASED_GIT_IMAGE } else { RELEASED_IMAGE };
        match self.image.as_deref().or(released.filter(|_| !is_named)) {
            Some(image) => values
                .set_image(parse_image(image).map(|_| image).map_err(|why| Failure::Usage(format!("--image: {why}")))?),
            // Another chart may need flags that the installed image lacks, and --git needs git in it.
            None if is_named || (!self.git && installed.is_some_and(has_this_chart)) => {}
            None if needs_git => return Err(Failure::Usage(NO_IMAGE.replace("xtask image", "xtask image --git"))),
            None => return Err(Failure::Usage(NO_IMAGE.into())),
        }
        if let Some(registry) = &self.registry {
            let wrong = || {
                Failure::Usage(
                    "--registry is invalid: write a host without credentials, such as registry.example.com".into(),
                )
            };
            values.add_registry(
                registry,
                &repository_below(registry).ok_or_else(wrong)?,
                if self.git { "git" } else { "application" },
            );
        } else if self.git {
            values.merge(&json!({"domains": {"git": {"enabled": true}}}));
        } else if installed.is_none() && self.agent.is_none() && values.registries().is_empty() {
            return Err(Failure::Usage(
                "name the registry of your applications, as in --registry registry.example.com, or add --git".into(),
            ));
        }
        if let Some(provider) = &self.registry_provider {
            values.merge(&json!({"registries": {"provider": provider, "loginSecret": ""}}));
        }
        if !self.access.ca_files().is_empty() {
            values.merge(&json!({"registries": {"caSecret": AUTHORITY}}));
        }
        Ok(values)
    }

    /// Runs Helm, and meanwhile notes what keeps a pod from starting, because Helm removes that pod when it gives up.
    async fn upgrade(&self, cluster: &Cluster, helm: &Helm, values: &Value) -> Result<(), Failure> {
        let mut upgrading = Box::pin(helm.upgrade(values, self.timeout.as_signed_duration().as_secs()));
        let mut trouble = None;
        loop {
            if let Ok(ended) = tokio::time::timeout(Duration::from_secs(5), &mut upgrading).await {
                let cause = trouble.map(|trouble| format!("{trouble}; ")).unwrap_or_default();
                return ended.map_err(|failure| {
                    failure.within(|why| format!("{cause}{why}; correct that, and run this again"))
                });
            }
            if let Some(found) = existing::trouble(cluster, &helm.namespace).await {
                trouble.is_none().then(|| complain(&found));
                trouble = Some(found);
            }
        }
    }

    async fn print_manifests(&self) -> Result<(), Failure> {
        let namespace = self.cluster.namespace.as_deref().unwrap_or(NAMESPACE);
        let mut values = self.values(None)?;
        if values.is_set("/domains/agent/hub/token") {
            let remedy =
                "put its entries into a Secret, and name that in domains.agent.hubSecret in place of domains.agent.hub";
            return Err(Failure::Refused(format!("the manifests would have the agent's token: {remedy}")));
        }
        if let Some(registry) = values.registries().into_iter().next().filter(|_| {
            !self.no_login && !values.is_set("/registries/provider") && !values.is_set("/registries/loginSecret")
        }) {
            values.use_login(
                true,
                values.image().is_some_and(|image| image.starts_with(&format!("{}/", registry.host()))),
            );
        }
        let manifests = Helm::new(&ClusterArgs::default(), namespace, self.default_release())?
            .template(&values.0, &self.options())
            .await?;
        for name in ["loginSecret", "caSecret"]
            .iter()
            .filter_map(|key| values.0["registries"][key].as_str())
            .filter(|it| !it.is_empty())
        {
            complain(format!("note: the manifests need the Secret {name} in {namespace}, which they do not have"));
        }
        data(format!(
            "---\napiVersion: v1\nkind: Namespace\nmetadata:\n  name: \"{namespace}\"\n{}",
            manifests.trim_end()
        ))
    }
}

fn has_this_chart(release: &Value) -> bool {
    release["info"]["status"] == "deployed" && release["info"]["description"] == chart::description()
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    #[test]
    fn git_needs_no_registry_and_an_upgrade_keeps_one() {
        let line = ["install", "--git", "--image", "registry.example/konfidence:1"];
        let matches = Install::augment_args(Command::new("install")).try_get_matches_from(line).expect("a valid line");
        let install = Install::from_arg_matches(&matches).expect("the options");
        assert_eq!(install.values(None).expect("values").0["domains"]["git"], json!({"enabled": true}));

        let domains = json!({"git": {"enabled": true, "registry": ["registry.example/{project}"]}});
        let installed = json!({"config": {"domains": domains}});
        assert_eq!(install.values(Some(&installed)).expect("values").0["domains"], domains);
    }
}
