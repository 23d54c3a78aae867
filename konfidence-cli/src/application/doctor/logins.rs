//! The logins of the three that use the registry: the user, Konfidence and Flux. Each is tried from this machine.

use k8s_openapi::api::core::v1::{Namespace, Secret, ServiceAccount};
use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::registry::{Keyring, Location, Logins, Prefix, Reference, Registry, RegistryError};
use konfidence_sdk_application::preflight::expiry;
use konfidence_types::delivery::{LoginIdentity, RegistryLogin};
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use konfidence_types::label;
use kube::api::ApiResource;
use kube::{Api, ResourceExt};

use super::fetch;
use super::installation::{Installation, arguments, pod};
use crate::application::preflight::{Finding, State, apply_setup, get};
use crate::cluster::Cluster;
use crate::vector::Reader;

const GATE: &str = "ObjectLevelWorkloadIdentity=true";
const UNTRIED: &str = "logs in with its identity in the cloud, which only a release can try";

pub(super) struct Check<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) reader: &'a Reader,
    pub(super) repository: &'a Reference,
    /// The identity in a cloud with which Flux is to log in.
    pub(super) identity: Option<RegistryLogin>,
}

impl Check<'_> {
    pub(super) async fn of_user(&self) -> Finding {
        if let Some(why) = self.reader.login_failure(self.repository.host()) {
            return Finding::new(
                State::Missing,
                format!("your credentials cannot be read, because {why}; correct that"),
            );
        }
        let remedy = format!("run `docker login {}`", self.repository.host());
        self.attempt("you", self.reader.location(self.repository), &remedy).await
    }

    /// The project is the one that the namespace `home` names, or else that namespace.
    pub(super) async fn of_controllers(&self, installation: &Installation, home: &str) -> Vec<Finding> {
        let Some(controllers) = installation.controllers() else {
            return vec![Finding::unknown(
                "Konfidence's credentials",
                "no Deployment of the chart runs the domain application",
            )];
        };
        let namespace = get(self.cluster, &ApiResource::erase::<Namespace>(&()), "", home).await;
        let project = namespace.ok().flatten().and_then(|it| it.labels().get(label::PROJECT).cloned());
        let project = project.as_deref().unwrap_or(home);
        let repository = self.repository.repository();
        let prefixes =
            arguments(controllers).filter_map(|it| it.strip_prefix("--registry=")).flat_map(|it| it.split(','));
        let is_admitted =
            prefixes.filter_map(|it| it.parse::<Prefix>().ok()).any(|prefix| prefix.admits(&repository, project));
        let parent = repository.to_string().trim_end_matches("/application").to_owned();
        let lack = (!is_admitted).then(|| {
            format!("Konfidence may not read {parent} for this project: add {project}={parent} to the chart's domains.application.registry")
        });
        let volumes = pod(controllers).into_iter().flat_map(|pod| pod.volumes.iter().flatten());
        let secrets = volumes.filter_map(|volume| volume.secret.as_ref()?.secret_name.clone()).collect();
        let namespace = controllers.namespace().unwrap_or_default();
        let remedy = "run `konfidence install --replace-login`, or name a Secret with credentials in the chart's registries.loginSecret";
        let login = if arguments(controllers).any(|argument| argument.starts_with("--registry-provider")) {
            Finding::new(State::Note, format!("Konfidence {UNTRIED}"))
        } else {
            self.with_secrets("Konfidence", &namespace, secrets, remedy).await
        };
        vec![Finding::unless(lack, format!("Konfidence may read {parent}")), login]
    }

    /// Checks what Flux needs for a cloud's identity, as far as its own arguments show that (D140).
    fn of_identity(login: RegistryLogin, installation: &Installation, namespace: &str) -> Finding {
        let given: Vec<_> = installation.source_controller().into_iter().flat_map(arguments).collect();
        let has = |text: &str| given.iter().any(|argument| argument.contains(text));
        let lack = match login.identity {
            LoginIdentity::Stage if !has(GATE) => {
                format!(
                    "Flux stalls on the identity of a ServiceAccount: give source-controller --feature-gates={GATE}, or write `identity: Flux`"
                )
            }
            LoginIdentity::Flux if has("--default-service-account") => {
                "source-controller has a default ServiceAccount, so it never uses its own identity: write `identity: Stage`"
                    .into()
            }
            _ => return Finding::new(State::Note, format!("Flux in {namespace} {UNTRIED}")),
        };
        Finding::new(State::Missing, format!("{lack} into `registryLogin`"))
    }

    /// Checks Flux's login from this machine, and unless that is lacking, has Flux itself fetch.
    pub(super) async fn of_flux(&self, installation: &Installation, stage: &RenderedStage) -> Vec<Finding> {
        let login = self.login_of_flux(installation, stage).await;
        if login.state == State::Missing || !installation.can_fetch() {
            return vec![login];
        }
        // The fetch tries a cloud's identity, which this machine cannot.
        let login = self.identity.is_none().then_some(login);
        login.into_iter().chain(fetch::findings(self, installation, stage).await).collect()
    }

    async fn login_of_flux(&self, installation: &Installation, stage: &RenderedStage) -> Finding {
        let namespace = stage.landscape_namespace();
        if let Some(login) = self.identity {
            return Self::of_identity(login, installation, namespace);
        }
        let account = match Api::<ServiceAccount>::namespaced(self.cluster.client.clone(), namespace)
            .get_opt(APPLICATION_ACCOUNT)
            .await
        {
            Ok(Some(account)) => account,
            Ok(None) => {
                return Finding::new(
                    State::Missing,
                    format!("{namespace} has no ServiceAccount {APPLICATION_ACCOUNT}: {}", apply_setup(stage)),
                );
            }
            Err(error) => {
                return Finding::unknown(format!("Flux's credentials in {namespace}"), self.cluster.failure(error));
            }
        };
        let secrets: Vec<_> = account.image_pull_secrets.into_iter().flatten().map(|secret| secret.name).collect();
        let stored = Api::<Secret>::namespaced(self.cluster.client.clone(), namespace);
        for name in secrets.iter().filter(|_| !installation.is_embedded) {
            if stored.get_opt(name).await.is_ok_and(|secret| secret.is_none()) {
                let lack =
                    format!("Flux in {namespace} needs the Secret {name}, even for a registry without authentication");
                return Finding::new(State::Missing, format!("{lack}: run `konfidence setup`, or create it"));
            }
        }
        let remedy = format!(
            "run `konfidence setup --replace-login`, or `kubectl -n {namespace} create secret docker-registry {} --docker-server={} --docker-username=USER --docker-password=PASSWORD`, after deleting that Secret if it exists",
            secrets.first().map_or("NAME", String::as_str),
            self.repository.host()
        );
        self.with_secrets(&format!("Flux in {namespace}"), namespace, secrets, &remedy).await
    }

    async fn with_secrets(&self, who: &str, namespace: &str, names: Vec<String>, remedy: &str) -> Finding {
        let secrets = Api::<Secret>::namespaced(self.cluster.client.clone(), namespace);
        let mut keyring = Keyring::default();
        for name in names {
            match secrets.get_opt(&name).await {
                // A Secret without a login, such as one with a certificate, adds nothing.
                Ok(secret) => _ = secret.map(|secret| keyring.add_secret(&secret)),
                Err(error) => {
                    return Finding::unknown(format!("the credentials of {who}"), self.cluster.failure(error));
                }
            }
        }
        let mut at = self.reader.location(self.repository);
        at.access.credential = keyring.location(self.repository).access.credential;
        let expiry = at.access.credential.as_ref().and_then(expiry);
        match (self.attempt(who, at, remedy).await, expiry) {
            (finding, Some(expiry)) if finding.state == State::Ok => {
                Finding::new(State::Note, format!("the credentials of {who} for {} {expiry}", self.repository.host()))
            }
            (finding, _) => finding,
        }
    }

    async fn attempt(&self, who: &str, at: Location, remedy: &str) -> Finding {
        // Some registries refuse every request about a repository that does not exist yet, so a login is tried alone.
        let answer = match at.access.credential {
            None => self.reader.registry.tags(&at).await.map(drop),
            Some(_) => self.reader.registry.ping(&at).await,
        };
        let host = self.repository.host();
        match answer {
            Ok(()) | Err(RegistryError::NotFound) => Finding::new(State::Ok, format!("{host} accepts {who}")),
            Err(RegistryError::Unauthorized | RegistryError::Forbidden) => {
                Finding::new(State::Missing, format!("{host} refuses {who}: {remedy}"))
            }
            Err(error) => Finding::unknown(
                format!("whether {host} accepts {who}"),
                format!("{error}; check its name, and --ca-file"),
            ),
        }
    }
}
