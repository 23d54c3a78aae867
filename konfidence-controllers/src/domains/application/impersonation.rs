//! The objects of an application's namespace, read and changed as the account that Flux applies them as.

use std::fmt;
use std::sync::OnceLock;
use std::time::Duration;

use http::HeaderValue;
use konfidence_sdk::BoxFuture;
use konfidence_sdk::application::{LiveError, LiveObjects, LiveRequest, LiveVerb};
use konfidence_sdk::types::deployer::APPLICATION_ACCOUNT;
use kube::Client;
use kube::api::{DeleteParams, DynamicObject, GetParams, ListParams, Patch, PatchParams, PostParams, Preconditions};
use kube::core::{Request, Resource};
use serde_json::Value;
use tokio::sync::OnceCell;

/// Timeout for one request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The field manager of patches. Flux removes the fields of managers whose name begins with `kubectl`, and leaves these.
const MANAGER: &str = "konfidence";

/// [`LiveObjects`] on a cluster. Its client needs the right to impersonate the account `konfidence-deployer` of each stage.
#[derive(Default)]
pub(super) struct Impersonation {
    /// It exists only once the domain runs.
    pub(super) client: OnceLock<Client>,
    /// Whether the server's version names it as that of `konfidence dev`. It is asked before the first request.
    is_embedded: OnceCell<bool>,
}

impl fmt::Debug for Impersonation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Impersonation").finish_non_exhaustive()
    }
}

impl LiveObjects for Impersonation {
    fn runs_workloads(&self) -> bool {
        self.is_embedded.get() != Some(&true)
    }

    fn send<'a>(&'a self, request: &'a LiveRequest) -> BoxFuture<'a, Result<Value, LiveError>> {
        Box::pin(async move {
            let request = encode(request).map_err(|why| LiveError::new(400, why, Vec::new()))?;
            let client =
                self.client.get().ok_or_else(|| LiveError::new(0, "the process is starting".into(), Vec::new()))?;
            let sending = async {
                self.is_embedded.get_or_try_init(|| is_embedded(client)).await?;
                client.request(request).await
            };
            match tokio::time::timeout(TIMEOUT, sending).await {
                Ok(Ok(answer)) => Ok(answer),
                Ok(Err(kube::Error::Api(status))) => {
                    let causes = status.details.iter().flat_map(|details| &details.causes);
                    let fields = causes.map(|cause| cause.field.clone()).filter(|field| !field.is_empty()).collect();
                    Err(LiveError::new(status.code, status.message, fields))
                }
                Ok(Err(error)) => Err(LiveError::new(0, error.to_string(), Vec::new())),
                Err(_) => Err(LiveError::new(0, "the API server has not answered in time".into(), Vec::new())),
            }
        })
    }
}

async fn is_embedded(client: &Client) -> Result<bool, kube::Error> {
    match client.apiserver_version().await {
        Err(kube::Error::Api(status)) if status.is_forbidden() => Ok(false),
        version => Ok(version?.git_version.contains("+konfidence")),
    }
}

fn encode(live: &LiveRequest) -> Result<http::Request<Vec<u8>>, String> {
    let LiveRequest { namespace, landscape_namespace, resource, name, .. } = live;
    // A vector names these, and must not reach another path by them.
    let parts = [&resource.group, &resource.version, &resource.plural, name];
    if parts.iter().any(|part| *part == ".." || part.contains(['/', '%', '?', '#'])) {
        return Err(format!("{} {name} is no valid name of an object", resource.kind));
    }
    let url =
        Request::new(DynamicObject::url_path(resource, Some(namespace.as_str()).filter(|_| !live.is_cluster_wide)));
    let request = match &live.verb {
        LiveVerb::Get => url.get(name, &GetParams::default()),
        LiveVerb::List => url.list(&ListParams::default()),
        LiveVerb::Patch(patch) => url.patch(
            name,
            &PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() },
            &Patch::Merge(patch),
        ),
        LiveVerb::Delete(uid, version) => {
            let preconditions = Preconditions { uid: Some(uid.clone()), resource_version: Some(version.clone()) };
            url.delete(name, &DeleteParams::background().preconditions(preconditions))
        }
        LiveVerb::Apply(object, manager) => url.patch(name, &PatchParams::apply(manager), &Patch::Apply(object)),
        LiveVerb::Try(object, manager) => {
            url.patch(name, &PatchParams::apply(manager).force().dry_run(), &Patch::Apply(object))
        }
        LiveVerb::Review(review) => url.create(&PostParams::default(), review.to_string().into_bytes()),
        other => return Err(format!("{other:?} is not supported")),
    };
    let mut request = request.map_err(|error| error.to_string())?;
    let account = HeaderValue::try_from(format!("system:serviceaccount:{landscape_namespace}:{APPLICATION_ACCOUNT}"));
    request.headers_mut().insert("impersonate-user", account.map_err(|error| error.to_string())?);
    Ok(request)
}
