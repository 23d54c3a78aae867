//! Connection of a command to a cluster, and the identity of its caller.

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderValue, Uri};
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use konfidence_kube::access::{Access, AccessError, Choice};
use konfidence_kube::events::PostedEvents;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::pushes::Pushes;
use konfidence_sdk::project::{Project, ProjectError, Request};
use konfidence_sdk::store::StoreError;
use konfidence_types::Stage;
use konfidence_types::policy::Author;
use kube::api::PostParams;
use kube::config::AuthInfo;
use kube::core::Status;
use kube::{Api, Client};

pub(crate) use crate::failure::root_cause;
use crate::failure::{Failure, one_line};
pub(crate) use crate::input::ClusterArgs;
use crate::{application, clock, name, retry};

/// Timeout for posting the events of a command.
const LAST_EVENTS: Duration = Duration::from_secs(3);

/// Minimum to which a fast clock shortens a timeout: requests take real time.
const MIN_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection to a cluster.
pub(crate) struct Cluster {
    pub(crate) client: Client,
    pub(crate) namespace: String,
    pub(crate) store: KubeStore,
    /// The system clock, until a response reports the clock of `konfidence dev`.
    pub(crate) clock: Arc<dyn Clock>,
    url: String,
}

impl ClusterArgs {
    /// Creates a client from the configuration. It sends no request, but runs a credential plugin.
    pub(crate) async fn connect(&self) -> Result<Cluster, Failure> {
        let mut access = self.access()?;
        self.impersonate(&mut access.config.auth_info)?;
        let namespace = self.namespace.clone().or_else(application::project_here);
        let namespace = namespace.unwrap_or_else(|| access.config.default_namespace.clone());
        name::namespace(&namespace).map_err(|why| {
            Failure::Other(format!(
                "namespace {namespace:?} of the kubeconfig's context is not a valid name ({why}): correct it with \
                 `kubectl config set-context --current --namespace NAME`, or name another with -n"
            ))
        })?;
        let mut url = access.config.cluster_url.to_string();
        if let Some(proxy) = access.config.proxy_url.as_ref().and_then(Uri::authority) {
            let host = proxy.as_str().rsplit('@').next().unwrap_or_default();
            url = format!("{url} (by the proxy {host})");
        }
        // A credential plugin may prompt the user, so it must not block the runtime.
        let connecting = tokio::task::spawn_blocking(|| access.connect("cli"));
        let client = connecting.await.map_err(Failure::other)?.map_err(|error| unusable(&error))?;
        Ok(Cluster::new(retry::reads(client), namespace, url))
    }

    /// Returns the same options for Helm, which has none for a kubeconfig's cluster or user.
    pub(crate) fn for_helm(&self) -> Result<Vec<String>, Failure> {
        let rename = |option: String| match option.split_once('=').unwrap_or_default() {
            ("--kubeconfig", _) => Ok(option),
            ("--context", name) => Ok(format!("--kube-context={name}")),
            ("--server", url) => Ok(format!("--kube-apiserver={url}")),
            ("--as", user) => Ok(format!("--kube-as-user={user}")),
            ("--as-group", group) => Ok(format!("--kube-as-group={group}")),
            (other, _) => {
                Err(Failure::Usage(format!("Helm has no option like {other}: name a context with --context")))
            }
        };
        self.for_kubectl().into_iter().map(rename).collect()
    }

    /// Returns whether an option, a kubeconfig or a pod names a cluster, usable or not.
    pub(crate) fn names_a_cluster(&self) -> bool {
        self.server.is_some() || !matches!(Access::find(&self.choice()), Err(AccessError::NoCluster { .. }))
    }

    /// Replaces the impersonated user and groups of the kubeconfig by those of the options.
    fn impersonate(&self, user: &mut AuthInfo) -> Result<(), Failure> {
        let groups = self.impersonated_groups.iter().map(|group| ("--as-group", group));
        for (option, name) in self.impersonated.iter().map(|user| ("--as", user)).chain(groups) {
            HeaderValue::from_str(name).map_err(|_| {
                Failure::Usage(format!("{option} {name:?} cannot be sent as a header: use printable ASCII characters"))
            })?;
        }
        user.impersonate = self.impersonated.clone().or(user.impersonate.take());
        if !self.impersonated_groups.is_empty() {
            if user.impersonate.is_none() {
                return Err(Failure::Usage("--as-group needs a user who is in the group: add --as NAME".into()));
            }
            user.impersonate_groups = Some(self.impersonated_groups.clone());
        }
        Ok(())
    }

    pub(crate) fn access(&self) -> Result<Access, Failure> {
        if let Some(server) = &self.server {
            let wrong = |why: &str| Failure::Usage(format!("--server {server}: {why}; name it as http://HOST:PORT"));
            let url: Uri = server.parse().map_err(|_| wrong("it is not a URL"))?;
            if url.scheme().is_none() || url.authority().is_none() {
                return Err(wrong("scheme and host are missing"));
            }
            return Access::to_server(url).map_err(|error| unusable(&error));
        }
        Access::find(&self.choice()).map_err(|error| unusable(&error))
    }

    fn choice(&self) -> Choice {
        Choice {
            kubeconfig: self.kubeconfig.clone(),
            context: self.context.clone(),
            cluster: self.cluster.clone(),
            user: self.user.clone(),
        }
    }
}

impl Cluster {
    pub(crate) fn new(client: Client, namespace: String, url: String) -> Self {
        let (client, clock) = clock::follow(client);
        Self { store: KubeStore::direct(client.clone()), client, namespace, clock, url }
    }

    /// Returns the real time after which a wait of `limit` on the cluster's clock times out.
    pub(crate) fn timeout(&self, limit: Duration) -> Duration {
        self.clock.real_time(limit).max(limit.min(MIN_TIMEOUT))
    }

    /// Returns the API of a kind in the command's namespace.
    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Converts an error of the client, adding the URL to those that are not about an object.
    pub(crate) fn failure(&self, error: kube::Error) -> Failure {
        match error {
            kube::Error::Api(status) if status.code == 404 && names_no_object(&status) => Failure::NotFound(format!(
                "{} does not serve this kind: check its URL. If Helm installed Konfidence, turn the kind's domain on with \
                 domains.NAME.enabled=true; otherwise `konfidence crds | kubectl apply -f -` installs the CRDs, \
                 and `--with-pipeline` adds those of pipelines",
                self.url
            )),
            kube::Error::Api(_) => error.into(),
            other => Failure::Other(format!("{} does not respond as an API server: {}", self.url, root_cause(&other))),
        }
    }

    /// Converts an error of the store in a command that only reads, where nothing is left uncertain.
    pub(crate) fn read_failure(&self, error: impl Into<ProjectError>) -> Failure {
        match error.into() {
            ProjectError::Store(StoreError::Unavailable { message, source, .. }) => {
                let cause = source.as_deref().map_or(message, |source| root_cause(source));
                Failure::Other(format!("cannot read from {}: {cause}", self.url))
            }
            other => other.into(),
        }
    }

    /// Returns a cluster that is reached by `client`.
    #[cfg(test)]
    pub(crate) fn of_tests(client: Client) -> Self {
        let namespace = client.default_namespace().to_owned();
        Self::new(client, namespace, "http://test".into())
    }

    /// Returns the name that the server has for the caller, under which decisions are recorded.
    pub(crate) async fn caller(&self) -> Result<String, Failure> {
        Ok(self.caller_with_groups().await?.0)
    }

    /// Returns the name and the groups that the server has for the caller.
    pub(crate) async fn caller_with_groups(&self) -> Result<(String, Vec<String>), Failure> {
        let reviews: Api<SelfSubjectReview> = Api::all(self.client.clone());
        let review = reviews.create(&PostParams::default(), &SelfSubjectReview::default()).await;
        let review = review.map_err(|error| self.failure(error))?;
        let user = review.status.and_then(|status| status.user_info).unwrap_or_default();
        let name = user.username.filter(|name| !name.is_empty()).ok_or_else(|| {
            Failure::Refused("the server does not know who you are: log in, or name a user with --as".into())
        })?;
        Ok((name, user.groups.unwrap_or_default()))
    }

    /// Returns the command's project, for reads. It posts no events.
    pub(crate) fn project(&self) -> Project<KubeStore> {
        Project::open(self.store.clone(), &self.namespace).with_clock(self.clock.clone())
    }

    /// Reads a Stage of the command's project.
    pub(crate) async fn stage(&self, name: &StageName) -> Result<Arc<Stage>, ProjectError> {
        self.project().stage(name.into()).await
    }

    /// Returns the pushes to the project of the command's namespace.
    pub(crate) fn pushes(&self) -> Pushes<'_> {
        Pushes::over(&self.store, self.clock.clone(), &self.namespace)
    }

    pub(crate) async fn author(&self) -> Result<Author, Failure> {
        let (caller, groups) = self.caller_with_groups().await?;
        Ok(Author::new(&caller, groups))
    }

    /// Calls the SDK's entry for the command's project, and waits until its events are posted.
    pub(crate) async fn in_project<T>(&self, call: impl AsyncFnOnce(&Project<KubeStore>) -> T) -> T {
        let (events, posting) = self.events();
        let project = self.project().with_events(events);
        let done = Box::pin(call(&project)).await;
        drop(project);
        posting.await;
        done
    }

    /// Calls it with a request of the caller that has `comment`. Returns the result and the caller.
    pub(crate) async fn decide<T>(
        &self,
        comment: &str,
        call: impl AsyncFnOnce(&Project<KubeStore>, Request) -> Result<T, ProjectError>,
    ) -> Result<(T, String), Failure> {
        let author = self.author().await?;
        let request = Request::from(author.clone()).comment(comment);
        Ok((self.in_project(async |project| call(project, request).await).await?, author.name))
    }

    /// Returns a sink for events, and the posting of those, which ends when the sink is dropped.
    fn events(&self) -> (Arc<PostedEvents>, impl Future<Output = ()>) {
        let controller = "konfidence.cloud/cli";
        let (events, posting) = PostedEvents::start(self.client.clone(), self.clock.clone(), controller, "konfidence");
        // The operation is complete, also if its events are not posted in time.
        (Arc::new(events), async { _ = tokio::time::timeout(LAST_EVENTS, posting).await })
    }
}

/// Describes an error of the configuration, with the remedy.
fn unusable(error: &AccessError) -> Failure {
    let message = one_line(error);
    Failure::Other(match error {
        AccessError::NoCluster { .. } | AccessError::File { .. } | AccessError::Context { .. } => format!(
            "{message}; name a kubeconfig whose current-context leads to a cluster with --kubeconfig or KUBECONFIG, or a \
             server with --server URL"
        ),
        _ => message,
    })
}

/// Reports whether a 404 is about the path of the request: one about an object names it.
pub(crate) fn names_no_object(status: &Status) -> bool {
    status.details.as_ref().is_none_or(|details| details.name.is_empty())
}

#[cfg(test)]
mod tests {
    use konfidence_apiserver::ApiServer;
    use konfidence_sdk_core::clock::{ScaledClock, SystemClock};

    use super::*;
    use crate::embedded::in_process;

    #[tokio::test]
    async fn timeouts_follow_the_clock_of_the_server_to_a_floor() {
        let clock = ScaledClock::new(SystemClock, jiff::Timestamp::UNIX_EPOCH, 600.0);
        let cluster = Cluster::of_tests(in_process(&ApiServer::builder().clock(clock).build().expect("a server")));
        let timeouts = || [3600, 60, 1].map(|limit| cluster.timeout(Duration::from_secs(limit)).as_secs());
        assert_eq!(timeouts(), [3600, 60, 1]);
        cluster.caller().await.expect("a response");
        assert_eq!(timeouts(), [6, 2, 1]);
    }
}
