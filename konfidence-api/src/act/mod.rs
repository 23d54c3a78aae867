//! Actions: an operation of the SDK, sent to the cluster as the user (W44, W45).
//!
//! The same code predicts whether an action is possible (W16): it runs the operation on the cache, and stops at its
//! first write. So a disabled button shows the refusal that the real operation would give. For an open dialog it runs
//! to the end, with its writes kept in memory (W139).

mod operation;
mod orders;
mod outcome;
mod outlook;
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
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk::types::{VectorPromotion, VectorPromotionConfig};
use konfidence_sdk::upgrade::Upgrades;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::APP;
use konfidence_sdk_core::promotion::is_version;
use konfidence_sdk_core::registry::vector::check_name;
use kube::Client;
use kube::client::Body;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use self::operation::Operation;
pub(crate) use self::orders::{Edit, Stage, Upstream};
pub(crate) use self::outcome::{Done, Explanation, Rehearsed};
use self::perform::Performer;
pub(crate) use self::stages::{Extent, StageOperation};
use self::store::Acting;
use crate::auth::{Right, User};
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

/// The prediction whether an action is possible.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Can {
    pub(crate) allowed: bool,
    /// The missing right, or the state that forbids the action.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) because: Option<String>,
    /// Whether no other input would help this user.
    #[serde(skip)]
    pub(crate) lacks_right: bool,
}

impl Can {
    pub(crate) fn yes() -> Self {
        Self { allowed: true, because: None, lacks_right: false }
    }

    pub(crate) fn not(because: impl Into<String>) -> Self {
        Self { allowed: false, because: Some(because.into()), lacks_right: false }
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
        missing(call, &self.project, self.operation.rights()).await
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

    /// Returns why the operation is not even tried, if it is not.
    async fn obstacle(&self, call: &Call) -> Answer<Option<Can>> {
        if let Some(because) = self.lacking(call).await? {
            return Ok(Some(Can { lacks_right: true, ..Can::not(because) }));
        }
        Ok(self.malformed(call).await?.map(|expected| Can::not(format!("this is not a vector: {expected}"))))
    }

    /// Runs the operation over a store that does not reach the cluster.
    async fn dry_run(&self, call: &Call, store: Acting) -> Answer<Done<Value>> {
        let performer = Performer { call, action: self, store, tag: None, events: Arc::default() };
        performer.perform().await.map_err(|refusal| Problem::of(&*refusal))
    }

    /// Predicts whether it is possible. Sends nothing to the cluster but reviews of rights.
    pub(crate) async fn can(&self, call: &Call) -> Answer<Can> {
        if let Some(can) = self.obstacle(call).await? {
            return Ok(can);
        }
        Ok(match self.needs(call).await {
            Ok(rights) => missing(call, &self.project, rights).await?.map_or_else(Can::yes, Can::not),
            Err(problem) => Can::not(problem.detail),
        })
    }

    /// Predicts the rights that its first write needs, or the refusal that comes before it.
    pub(crate) async fn needs(&self, call: &Call) -> Answer<Vec<Right>> {
        let store = Acting::dry(call.service.store.clone());
        let outcome = self.dry_run(call, store.clone()).await;
        store.intended().map_or_else(|| outcome.map(|_| Vec::new()), |written| Ok(self.operation.rights_for(&written)))
    }

    /// Returns what it would do now, with this user's rights (W139).
    pub(crate) async fn rehearse(&self, call: &Call) -> Answer<Rehearsed> {
        if let Some(can) = self.obstacle(call).await? {
            return Ok(Rehearsed::refused(can));
        }
        Ok(match self.dry_run(call, Acting::rehearsing(call, &self.project)).await {
            Ok(done) => {
                let expect = (!self.operation.only_stops()).then(|| done.digest());
                Rehearsed::of(self.readable(call, done).await, expect)
            }
            Err(problem) => Rehearsed::refused(Can::not(problem.detail)),
        })
    }

    /// Performs it as the user, if the object still has the `etag` of `if_match` (W21), and its dry run still has the
    /// digest `expect` (W140).
    pub(crate) async fn perform(
        &self,
        call: &Call,
        if_match: Option<&str>,
        expect: Option<&str>,
    ) -> Answer<Done<Value>> {
        if call.service.is_read_only {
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
        let problem = match Box::pin(self.as_foreseen(call, tag, expect)).await {
            Ok(done) => {
                let (message, next) =
                    (done.summary(self.operation.is_request()), Box::pin(self.next(call, &done)).await);
                return Ok(Done { message, next, ..self.readable(call, done).await });
            }
            Err(problem) => problem,
        };
        let is_about_access = problem.status == 403 || problem.status == 404;
        if is_about_access && !call.may(&self.operation.resource().right("list"), &self.project).await? {
            return Err(Problem::not_found(self.subject()));
        }
        Err(problem)
    }

    fn subject(&self) -> String {
        self.operation.resource().describe(&self.project, &self.name)
    }

    /// Writes, after a dry run if the request or the result needs one.
    async fn as_foreseen(&self, call: &Call, tag: Option<&str>, expect: Option<&str>) -> Answer<Done<Value>> {
        let (expect, is_foreseen) = (expect.filter(|_| !self.operation.only_stops()), self.operation.is_foreseen());
        if expect.is_none() && !is_foreseen {
            return self.write(call, tag).await;
        }
        // The dry run reads the cache, so a user without the rights must not learn its refusal.
        let foreseen = match self.lacking(call).await? {
            Some(because) => Err(Problem::forbidden(because)),
            None => self.dry_run(call, Acting::rehearsing(call, &self.project)).await,
        };
        if let Some(expect) = expect
            && foreseen.as_ref().map_err(Problem::clone)?.digest() != expect
        {
            let detail = "what this would do has changed since you read it: look at it again before you decide";
            return Err(Problem::new(412, "changed", detail));
        }
        let done = self.write(call, tag).await?;
        Ok(if is_foreseen { done.with(foreseen.map(|it| it.effects).map_err(|it| it.detail)) } else { done })
    }

    async fn write(&self, call: &Call, tag: Option<&str>) -> Answer<Done<Value>> {
        let service = &call.service;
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

        outcome.map_err(
            |refusal| if store.has_changed() { Problem::changed(self.subject()) } else { Problem::of(&*refusal) },
        )
    }

    /// Leaves out the states of the gates, which are below the effects, unless the user may read policies.
    async fn readable(&self, call: &Call, mut done: Done<Value>) -> Done<Value> {
        let has_gates = done.effects.iter().any(|effect| !effect.facts.is_empty());
        if has_gates && !call.may_list::<StagePolicy>(&self.project).await.unwrap_or(false) {
            done.effects.iter_mut().for_each(|effect| effect.facts.clear());
        }
        done
    }

    /// Returns the page on which this user can approve the promotion of `done`, if that still waits.
    async fn next(&self, call: &Call, done: &Done<Value>) -> Option<String> {
        let object = Some(&done.object).filter(|object| done.waits() && object["kind"] == "VectorPromotion")?;
        let VectorPromotion { metadata, spec, .. } = VectorPromotion::deserialize(object).ok()?;
        let (name, flow) = (metadata.name?, spec.vector_promotion_config_name);
        let approval = Self::new(Operation::Approve(String::new()), &self.project, &name);
        approval.can(call).await.ok().filter(|can| can.allowed)?;
        let config =
            call.service.store.get(&Key::<VectorPromotionConfig>::new(&*self.project, &*flow)).await.ok()??;
        let (folder, page) = if config.has(&APP) { ("apps", &spec.target.name) } else { ("flows", &flow) };
        Some(format!("/p/{}/{folder}/{}?dialog=approve&of={}", encode(&self.project), encode(page), encode(&name)))
    }
}

/// Names the first of `rights` that the user lacks in `project`.
async fn missing(call: &Call, project: &str, rights: Vec<Right>) -> Answer<Option<String>> {
    for right in rights {
        if !call.may(&right, project).await? {
            let place = if project.is_empty() { String::new() } else { format!(" in {project}") };
            return Ok(Some(format!("you lack the permission {right}{place}")));
        }
    }
    Ok(None)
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
