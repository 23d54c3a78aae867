//! Actions: an operation of the SDK, sent to the cluster as the user (W44, W45).
//!
//! The same code predicts whether an action is possible (W16): it runs the operation on the cache, and stops at its
//! first write. So a disabled button shows the refusal that the real operation would give.

mod operation;
mod orders;
mod perform;
mod stages;
mod store;

use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use konfidence_kube::events::PostedEvents;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::event::{EventSink, RecordedEvents};
use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::project::{Project, ReleaseStore};
use konfidence_sdk::types::VectorPromotion;
use konfidence_sdk::upgrade::Upgrades;
use konfidence_sdk_core::promotion::is_version;
use konfidence_sdk_core::registry::vector::check_name;
use kube::Client;
use kube::client::Body;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

pub(crate) use self::operation::Operation;
pub(crate) use self::orders::Stage;
use self::perform::Performer;
pub(crate) use self::stages::StageOperation;
use self::store::Acting;
use crate::auth::User;
use crate::http::BASE;
use crate::problem::{Answer, Problem};
use crate::read::{Call, Service, encode};

/// Maximum number of characters of a comment or a reason (W49).
const MAX_COMMENT: usize = 1024;

/// Maximum time that the events of an action get to be posted.
const POSTING: Duration = Duration::from_secs(3);

const READ_ONLY: &str = "actions are disabled on this server, which may not impersonate: use the command line";

/// An operation, and the object that its route names.
pub(crate) struct Action {
    operation: Operation,
    /// Empty for plans and runs.
    project: String,
    name: String,
}

/// The result of an action.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Done{K}")]
pub(crate) struct Done<K> {
    /// The object as it is stored.
    pub(crate) object: K,
    /// Whether the action had been done before, so that nothing was written.
    pub(crate) repeated: bool,
    /// What the user has to know, such as that an approval replaces a hotfix, or that a freeze does not stop a rollout.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<String>,
}

impl Done<Value> {
    fn of(object: Value) -> Self {
        Self { object, repeated: false, warnings: Vec::new() }
    }
}

/// The prediction whether an action is possible.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Can {
    pub(crate) allowed: bool,
    /// The missing right, or the state that forbids the action.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) because: Option<String>,
    /// The object that the action would create.
    #[serde(skip)]
    pub(crate) creates: Option<Value>,
}

impl Can {
    pub(crate) fn yes() -> Self {
        Self { allowed: true, because: None, creates: None }
    }

    pub(crate) fn not(because: impl Into<String>) -> Self {
        Self { allowed: false, because: Some(because.into()), creates: None }
    }
}

impl Call {
    /// Returns the route's project over the cache alone. It cannot write.
    pub(crate) fn cached_project(&self) -> Project<impl ReleaseStore + Clone + use<>> {
        Project::open(Acting::dry(self.service.store.clone()), &self.project).with_clock(self.service.clock.clone())
    }

    /// Returns the operations of upgrades over the cache alone, also where they would read live. They cannot write.
    pub(crate) fn cached_upgrades(&self) -> Reconciler<Upgrades> {
        let Service { store, upgrades, clock, .. } = &*self.service;
        Upgrades::over(Acting::dry(store.clone()), upgrades.clone()).with_clock(clock.clone())
    }
}

impl Action {
    pub(crate) fn new(operation: Operation, project: &str, name: &str) -> Self {
        Self { operation, project: project.to_owned(), name: name.to_owned() }
    }

    /// Returns the path of its route.
    pub(crate) fn path(&self) -> String {
        let path =
            self.operation.route().replace("{project}", &encode(&self.project)).replace("{name}", &encode(&self.name));
        match &self.operation {
            Operation::ApproveGroup { group, .. } => format!("{BASE}{}", path.replace("{group}", &encode(group))),
            Operation::Stage(landscape, _) | Operation::ApproveVersion { landscape, .. } => {
                format!("{BASE}{}", path.replace("{landscape}", &encode(landscape)))
            }
            _ => format!("{BASE}{path}"),
        }
    }

    /// Returns why the user's rights do not allow it, if they do not.
    pub(crate) async fn lacking(&self, call: &Call) -> Answer<Option<String>> {
        if call.service.is_read_only {
            return Ok(Some(READ_ONLY.to_owned()));
        }
        for right in self.operation.rights() {
            if !call.may(&right, &self.project).await? {
                let place = if self.project.is_empty() { String::new() } else { format!(" in {}", self.project) };
                return Ok(Some(format!("you lack the permission {right}{place}")));
            }
        }
        Ok(None)
    }

    /// Returns the form that is expected, if it promotes a text that is no vector. One that the project has had is
    /// accepted in any form: a publisher may have named it, and a rollback to it has to be possible.
    async fn malformed(&self, call: &Call) -> Answer<Option<String>> {
        let Operation::Promote(text, _) = &self.operation else { return Ok(None) };
        let Some(expected) = check_name(text).err().filter(|_| !is_version(text)) else { return Ok(None) };
        // The answer must not tell a user what a project has had that they may not read.
        let is_known = call.may_list::<VectorPromotion>(&self.project).await? && {
            let resolved = call.service.project(&self.project).resolve_vector(&self.name, text).await;
            resolved.is_ok_and(|resolved| resolved.is_known)
        };
        Ok((!is_known).then_some(expected))
    }

    /// Predicts whether it is possible. Sends nothing to the cluster but reviews of rights.
    pub(crate) async fn can(&self, call: &Call) -> Answer<Can> {
        if let Some(because) = self.lacking(call).await? {
            return Ok(Can::not(because));
        }
        if let Some(expected) = self.malformed(call).await? {
            return Ok(Can::not(format!("this is not a vector: {expected}")));
        }
        let store = Acting::dry(call.service.store.clone());
        let performer = Performer { call, action: self, store: store.clone(), tag: None, events: Arc::default() };
        let outcome = performer.perform().await;
        let creates = match (store.intended(), outcome) {
            (Some(written), _) => Some(written),
            (None, Ok(_)) => None,
            (None, Err(refusal)) => return Ok(Can::not(Problem::of(&*refusal).detail)),
        };
        for right in creates.iter().filter_map(|created| self.operation.rights_for(created)) {
            if !call.may(&right, &self.project).await? {
                return Ok(Can::not(format!("you lack the permission {right} in {}", self.project)));
            }
        }
        Ok(Can { creates, ..Can::yes() })
    }

    /// Performs it as the user, if the object still has the `etag` of `if_match` (W21).
    pub(crate) async fn perform(&self, call: &Call, if_match: Option<&str>) -> Answer<Done<Value>> {
        let (service, subject) = (&call.service, self.operation.resource().describe(&self.project, &self.name));
        if service.is_read_only {
            return Err(Problem::forbidden(READ_ONLY));
        }
        if let Some((field, _)) = self.operation.comment().filter(|(_, text)| text.chars().count() > MAX_COMMENT) {
            return Err(Problem::invalid(field, "it has at most 1,024 characters"));
        }
        if let Some(expected) = self.malformed(call).await? {
            return Err(Problem::invalid("vector", expected));
        }
        if if_match.is_none() && self.operation.needs_tag() {
            let detail = "send the `etag` of what you decided on in If-Match, or * to act on whatever has this name";
            return Err(Problem::new(428, "precondition-required", detail));
        }
        let tag = if_match.map(str::trim).filter(|tag| *tag != "*").map(|tag| tag.trim_matches('"'));
        let client = impersonating(service.store.client(), &call.user)?;
        let store =
            Acting::new(KubeStore::direct(client.clone()), service.store.clone(), self.operation.expected(self, tag));
        let events = Arc::<RecordedEvents>::default();
        let performer = Performer { call, action: self, store: store.clone(), tag, events: events.clone() };
        let outcome = performer.perform().await;

        let (sink, posting) = PostedEvents::start(client, service.clock.clone(), "konfidence.cloud/api", "konfidence");
        events.take().into_iter().for_each(|event| sink.emit(event));
        drop(sink);
        service.actions.spawn(tokio::time::timeout(POSTING, posting));

        let problem = match outcome {
            Ok(done) => return Ok(done),
            Err(_) if store.has_changed() => Problem::changed(&subject),
            Err(refusal) => Problem::of(&*refusal),
        };
        let is_about_access = problem.status == 403 || problem.status == 404;
        if is_about_access && !call.may(&self.operation.resource().right("list"), &self.project).await? {
            return Err(Problem::not_found(subject));
        }
        Err(problem)
    }
}

/// Returns a client whose requests the cluster authorizes, admits and records as those of `user`.
fn impersonating(client: &Client, user: &User) -> Answer<Client> {
    // The API server derives the groups of a service account, and constrained impersonation refuses any that are sent.
    let groups = user.groups.iter().filter(|_| !user.name.starts_with("system:serviceaccount:"));
    let names = [("impersonate-user", &user.name)].into_iter().chain(groups.map(|group| ("impersonate-group", group)));
    let headers = names.map(|(header, name)| {
        let value = HeaderValue::from_bytes(name.as_bytes()).ok().filter(|_| name.trim() == name && !name.is_empty());
        Ok((header, value.ok_or_else(|| Problem::forbidden(format!("the name {name:?} cannot be impersonated")))?))
    });
    let (headers, client) = (headers.collect::<Answer<Vec<_>>>()?, client.clone());
    let service = tower::service_fn(move |mut request: http::Request<Body>| {
        for (header, value) in &headers {
            request.headers_mut().append(*header, value.clone());
        }
        let client = client.clone();
        async move { client.send(request).await }
    });
    Ok(Client::new(service, "default"))
}
