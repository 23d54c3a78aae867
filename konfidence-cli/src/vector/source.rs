//! The ways to name a vector (A85), and reading it from its registry.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use konfidence_registry::{HttpRegistry, Settings};
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::store::Object;
use konfidence_sdk_application::preflight::{missing_repository, nested_path};
use konfidence_sdk_core::registry::vector::{self, StoredVector};
use konfidence_sdk_core::registry::{
    self, Access, HostPattern, HostPolicy, Logins, Outage, Reference, RegistryError, Repository,
};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorTemplate};
use kube::Api;
use kube::core::NamespaceResourceScope;

use crate::cluster::{Cluster, ClusterArgs, names_no_object};
use crate::failure::Failure;
use crate::kind::Kind;
use crate::logins::UserLogins;
use crate::name;

/// Help text of an argument that names a vector.
pub(super) const FORMS: &str = "A reference with a version, template/NAME, stage/LANDSCAPE/NAME or promotion/NAME";

/// A vector, or an object that names one.
#[derive(Clone, Debug)]
pub(super) enum Source {
    Reference(Reference),
    /// A vector that has its versions in its name.
    InGit(String),
    Template(String),
    /// The landscape, unless the Stage is in the command's namespace, and the name.
    Stage(Option<String>, String),
    Promotion(String),
    /// A reference with a login. It is refused later, because the parser's error would print the password.
    WithLogin,
}

/// Where the content of a vector is.
pub(super) enum Found {
    Stored(Reference),
    InGit(String, Versions),
}

impl Source {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if Versions::in_name(text).is_some() {
            return Ok(Self::InGit(text.into()));
        }
        let authority = text.split_once("://").map_or(text, |(_, rest)| rest).split_once('/');
        if authority.is_some_and(|(authority, _)| authority.contains('@')) {
            return Ok(Self::WithLogin);
        }
        let (kind, rest) = text.split_once('/').unwrap_or_default();
        match (Kind::parse(kind), rest.split_once('/')) {
            (Ok(Kind::Templates), None) => name::object(rest).map(Self::Template),
            (Ok(Kind::Promotions), None) => name::object(rest).map(Self::Promotion),
            (Ok(Kind::Stages), None) => Ok(Self::Stage(None, name::object(rest)?)),
            (Ok(Kind::Stages), Some((landscape, name))) => {
                Ok(Self::Stage(Some(name::object(landscape)?), name::object(name)?))
            }
            _ => reference(text).map(Self::Reference).map_err(|why| {
                format!("{why}; a vector is a reference, template/NAME, stage/LANDSCAPE/NAME or promotion/NAME")
            }),
        }
    }
}

fn reference(text: &str) -> Result<Reference, String> {
    let reference: Reference = text.parse().map_err(|why| format!("{why}"))?;
    match (reference.target(), reference.range()) {
        (Some(_), _) => Ok(reference),
        (None, Some(_)) => Err("has a range, which only the components of a template may have".into()),
        (None, None) => Err("needs a version or a digest".into()),
    }
}

/// Arguments of the commands that read registries.
#[derive(Args)]
pub(super) struct ReadArgs {
    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

// No doc comment: clap would take it for the description of the command.
#[derive(Args, Default)]
pub(crate) struct RegistryArgs {
    /// A PEM file with CA certificates to trust in addition to the system's, for a registry or another server with a
    /// private CA; may be repeated
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    ca_file: Vec<PathBuf>,

    /// The registry hosts that may be contacted without TLS, when a reference begins with http:// [default: localhost,
    /// loopback addresses, *.svc, *.svc.cluster.local]
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    plain_http: Option<Vec<HostPattern>>,
}

/// Reads vectors with the user's Docker login.
pub(crate) struct Reader {
    pub(crate) registry: HttpRegistry,
    logins: UserLogins,
    hosts: HostPolicy,
    cluster: ClusterArgs,
}

impl Logins for Reader {
    fn access(&self, repository: &Repository, is_http: bool) -> Access {
        self.logins.access(repository, is_http)
    }
}

impl ReadArgs {
    pub(super) fn reader(self) -> Result<Reader, Failure> {
        Ok(Reader { cluster: self.cluster, ..self.registry.reader()? })
    }
}

impl RegistryArgs {
    pub(crate) fn is_plain_http(&self, host: &str) -> bool {
        self.plain_http.iter().flatten().any(|pattern| pattern.matches(host))
    }

    pub(crate) fn ca_files(&self) -> &[PathBuf] {
        &self.ca_file
    }

    pub(crate) fn reader(&self) -> Result<Reader, Failure> {
        let hosts = self.plain_http.clone().into_iter().fold(HostPolicy::default(), HostPolicy::with_plain_http);
        let (registry, logins) = (HttpRegistry::default(), UserLogins::trusting(&self.ca_file)?);
        Ok(Reader { registry, logins, hosts, cluster: ClusterArgs::default() })
    }
}

impl Reader {
    /// Returns the vector and its reference. The cluster is asked only for an object.
    pub(super) async fn read(&self, source: &Source) -> Result<(Reference, StoredVector), Failure> {
        match self.find(source).await? {
            Found::Stored(reference) => Ok((reference.clone(), self.stored(&reference).await?)),
            Found::InGit(vector, _) => Err(Failure::Refused(format!(
                "{vector} stands only in git, so no registry has it or a signature of it"
            ))),
        }
    }

    pub(super) async fn stored(&self, reference: &Reference) -> Result<StoredVector, Failure> {
        self.admit(reference)?;
        Ok(vector::read(&self.registry, self, reference).await?)
    }

    pub(super) async fn find(&self, source: &Source) -> Result<Found, Failure> {
        Ok(match source {
            Source::Reference(reference) => Found::Stored(reference.clone()),
            Source::InGit(vector) => Found::InGit(vector.clone(), Versions::in_name(vector).unwrap_or_default()),
            Source::WithLogin => {
                return Err(Failure::Usage("a reference cannot hold credentials: use `docker login`".into()));
            }
            Source::Template(name) => {
                let vector = |it: VectorTemplate| it.status?.latest_vector;
                named_by(&self.cluster.connect().await?, None, ("template", name), vector).await?
            }
            Source::Promotion(name) => {
                let vector = |it: VectorPromotion| Some(it.spec.vector);
                named_by(&self.cluster.connect().await?, None, ("promotion", name), vector).await?
            }
            Source::Stage(landscape, name) => {
                let (cluster, mut namespace) = (self.cluster.connect().await?, None);
                if let Some(landscape) = landscape {
                    let status = get::<Landscape>(&cluster, &cluster.namespace, ("landscape", landscape)).await?.status;
                    let missing = || Failure::NotFound(format!("landscape {landscape} has no namespace yet"));
                    namespace = Some(status.and_then(|status| status.namespace).ok_or_else(missing)?);
                }
                named_by(&cluster, namespace.as_deref(), ("stage", name), vector_in).await?
            }
        })
    }

    /// Returns why the user's login for `host` cannot be read, such as the message of a failing credential helper.
    pub(crate) fn login_failure(&self, host: &str) -> Option<String> {
        self.logins.failure(host)
    }

    /// Refuses plain HTTP to a host that the user has not allowed: an object or a vector could expose their login.
    pub(crate) fn admit(&self, reference: &Reference) -> Result<(), Failure> {
        self.hosts.admit(reference).map_err(|why| Failure::Refused(format!("{reference}: {why}")))
    }
}

/// Returns the vector that git has for a Stage, or else the one that it asks for.
fn vector_in(stage: Stage) -> Option<String> {
    let placed = konfidence_sdk_git::project::internal::LandscapeStage::new("", stage.into());
    Some(placed.ledger.entries.first().map_or(&placed.stage.spec.vector, |entry| &entry.vector).clone())
        .filter(|vector| !vector.is_empty())
}

/// Returns the vector that an object names, by default one in the command's namespace.
async fn named_by<K: Object + kube::Resource<DynamicType = (), Scope = NamespaceResourceScope>>(
    cluster: &Cluster,
    namespace: Option<&str>,
    (kind, name): (&str, &str),
    vector: impl FnOnce(K) -> Option<String>,
) -> Result<Found, Failure> {
    let namespace = namespace.unwrap_or(&cluster.namespace);
    let object = format!("{kind} {namespace}/{name}");
    let vector = vector(get(cluster, namespace, (kind, name)).await?).filter(|it| !it.is_empty()).ok_or_else(|| {
        let explain = format!("konfidence explain {kind}/{name} -n {namespace}");
        Failure::NotFound(format!("{object} has no vector yet: `{explain}` shows why"))
    })?;
    if let Some(versions) = Versions::in_name(&vector) {
        return Ok(Found::InGit(vector, versions));
    }
    reference(&vector)
        .map(Found::Stored)
        .map_err(|why| Failure::Other(format!("the vector {vector:?} of {object} cannot be read: {why}")))
}

async fn get<K: Object + kube::Resource<DynamicType = (), Scope = NamespaceResourceScope>>(
    cluster: &Cluster,
    namespace: &str,
    (kind, name): (&str, &str),
) -> Result<K, Failure> {
    Api::<K>::namespaced(cluster.client.clone(), namespace).get(name).await.map_err(|error| match error {
        kube::Error::Api(status) if status.code == 404 && !names_no_object(&status) => {
            let is_in_project = kind == "stage" && namespace == cluster.namespace;
            let hint = if is_in_project { "; a stage of a landscape is stage/LANDSCAPE/NAME" } else { "" };
            Failure::NotFound(format!("{kind} {namespace}/{name} does not exist: check name and namespace{hint}"))
        }
        other => cluster.failure(other),
    })
}

impl From<registry::Failure> for Failure {
    fn from(failure: registry::Failure) -> Self {
        let is_write = failure.action != registry::Action::Pull;
        let limit = nested_path(&failure.repository).or(missing_repository(&failure.repository).filter(|_| is_write));
        let limit = limit.filter(|_| !failure.error.is_transient());
        Self::of_registry(&failure).within(|why| limit.map_or(why.to_owned(), |limit| format!("{why}; {limit}")))
    }
}

impl Failure {
    fn of_registry(failure: &registry::Failure) -> Self {
        match &failure.error {
            RegistryError::NotFound => Self::NotFound(failure.to_string()),
            RegistryError::Unauthorized | RegistryError::Forbidden => {
                Self::Refused(format!("{failure}: log in with `docker login {}`", failure.repository.host()))
            }
            RegistryError::Certificate { why } if *why == RegistryError::UNKNOWN_AUTHORITY => {
                Self::Other(format!("{failure}: name its CA with --ca-file"))
            }
            RegistryError::Unavailable { class: Outage::Timeout } => {
                let (limit, repository) = (Settings::default().timeout.as_secs(), &failure.repository);
                Self::Other(format!("{failure}: no complete answer about {} within {limit} s", repository.path()))
            }
            _ => Self::other(failure),
        }
    }
}

#[cfg(test)]
mod tests {
    use konfidence_sdk_core::registry::{Action, Location};

    use super::*;

    #[test]
    fn d261_a_failed_push_names_the_limit_of_its_registry() {
        let ecr = "1.dkr.ecr.eu-west-1.amazonaws.com/shop/chart";
        for (repository, action, remedy) in [
            (ecr, Action::PushBlob, Some("--repository-name shop/$name")),
            (ecr, Action::Pull, None),
            ("docker.io/acme/shop/vector", Action::Pull, Some("no nested paths")),
            ("docker.io/acme/vector", Action::PushBlob, None),
            ("registry.example/acme/shop/vector", Action::PushBlob, None),
        ] {
            let at = Location::new(repository.parse::<Reference>().unwrap().repository(), Access::default());
            let failure = RegistryError::NotFound.during(action, &at, "");
            let message = Failure::from(failure.clone()).to_string();
            assert!(remedy.map_or(message == failure.to_string(), |remedy| message.contains(remedy)), "{message}");
        }
    }
}
