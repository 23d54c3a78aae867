//! The JSON API. One table of routes serves the requests and generates the OpenAPI document (W7, W12).

mod apps;
mod events;
mod general;
mod history;
pub(crate) mod openapi;
mod pipeline;
mod policy;
mod promotion;
mod shapes;
mod templates;
mod upgrade;

use std::sync::LazyLock;

use http::Method;
use http::request::Parts;
use hyper::body::Incoming;
use konfidence_sdk::BoxFuture;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::events::stream;
use crate::act::{Action, Done, Operation};
use crate::auth::check_post;
use crate::http::{BASE, Response, header, is_read, json, read_body, respond, respond_compressed};
use crate::problem::{Answer, Problem};
use crate::read::{Area, Call, require_project, variables};

const JSON: &str = "application/json";

static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let areas = [
        (None, general::routes()),
        (Some(Area::Promotion), promotion::routes()),
        (Some(Area::Templates), templates::routes()),
        (Some(Area::Assembly), templates::actions()),
        (Some(Area::Pipeline), pipeline::routes()),
        (Some(Area::Pipeline), policy::of_environments()),
        (Some(Area::Policy), policy::routes()),
        (Some(Area::History), history::routes()),
        (Some(Area::Upgrade), upgrade::routes()),
        (Some(Area::Promotion), apps::routes()),
    ];
    areas.into_iter().flat_map(|(area, routes)| routes.into_iter().map(move |route| Route { area, ..route })).collect()
});

type Described = fn(&mut SchemaGenerator) -> Schema;
type Reader = Box<dyn Fn(Call) -> BoxFuture<'static, Answer<Vec<u8>>> + Send + Sync>;
type Parser = Box<dyn Fn(&Call, &[u8]) -> Answer<Operation> + Send + Sync>;

struct Route {
    path: &'static str,
    summary: &'static str,
    area: Option<Area>,
    parameters: &'static [&'static str],
    response: Described,
    handler: Handler,
}

enum Handler {
    Read(Reader),
    Stream,
    Act { request: Described, needs_tag: bool, parse: Parser },
}

impl Route {
    fn get<T, F>(path: &'static str, summary: &'static str, read: fn(Call) -> F) -> Self
    where
        T: Serialize + JsonSchema,
        F: Future<Output = Answer<T>> + Send + 'static,
    {
        let reader: Reader = Box::new(move |call| Box::pin(async move { Ok(json(&read(call).await?)) }));
        let response = SchemaGenerator::subschema_for::<T>;
        Self { path, summary, area: None, parameters: &[], response, handler: Handler::Read(reader) }
    }

    /// Describes an action that answers with a `K`. The operation of an empty body gives the path.
    fn post<K: JsonSchema, B>(summary: &'static str, operation: fn(&str, B) -> Operation) -> Self
    where
        B: DeserializeOwned + JsonSchema + Default + 'static,
    {
        let parse: Parser = Box::new(move |call, body| Ok(operation(&call.part, parse(body)?)));
        let sample = operation("", B::default());
        let handler =
            Handler::Act { request: SchemaGenerator::subschema_for::<B>, needs_tag: sample.needs_tag(), parse };
        let response = SchemaGenerator::subschema_for::<Done<K>>;
        Self { path: sample.route(), summary, area: None, parameters: &[], response, handler }
    }

    fn with(self, parameters: &'static [&'static str]) -> Self {
        Self { parameters, ..self }
    }

    fn paged(self) -> Self {
        self.with(&["limit", "cursor"])
    }

    fn is_action(&self) -> bool {
        matches!(self.handler, Handler::Act { .. })
    }

    fn check(&self, call: &Call) -> Answer<()> {
        if let Some(unknown) = call.parameters.keys().find(|name| !self.parameters.contains(&name.as_str())) {
            let known = if self.parameters.is_empty() { "none".to_owned() } else { self.parameters.join(", ") };
            return Err(Problem::bad_request(format!("the parameter {unknown} is unknown: this route has {known}")));
        }
        call.require(self.area)
    }
}

fn parse<B: DeserializeOwned>(body: &[u8]) -> Answer<B> {
    let body = if body.is_empty() { b"{}" } else { body };
    let object: serde_json::Map<_, _> = serde_json::from_slice(body)
        .map_err(|error| Problem::bad_request(format!("the body is not a JSON object: {error}")))?;
    serde_path_to_error::deserialize(serde_json::Value::Object(object)).map_err(|error| {
        let (field, message) = (error.path().to_string(), error.inner().to_string());
        // The path of a missing field is that of its parent.
        Problem::invalid(message.split('`').nth(1).filter(|_| field == ".").unwrap_or(&field), &message)
    })
}

/// Answers a request for `path`, which is below [`BASE`].
pub(crate) async fn answer(call: &Call, path: &str, head: &Parts, body: Incoming) -> Answer<Response> {
    let fits = |route: &&Route| if route.is_action() { head.method == Method::POST } else { is_read(head) };
    let route = ROUTES.iter().filter(fits).find(|route| variables(route.path, path).is_some());
    let Some((route, call)) = route.and_then(|route| Some((route, call.matching(route.path, path)?))) else {
        let detail = format!("there is no route {} {}: {BASE}/openapi.json lists all", head.method, call.path);
        return Err(Problem::new(404, "not-found", detail));
    };
    match &route.handler {
        Handler::Read(read) => {
            route.check(&call)?;
            let body = read(call.clone()).await?;
            // After the read, so that only a user who may list learns which projects exist.
            require_project(&call).await?;
            // It has the session's token.
            Ok(if route.path == "/me" { respond(200, JSON, body) } else { respond_compressed(head, 200, JSON, body) })
        }
        Handler::Stream => route.check(&call).and_then(|()| stream(&call)),
        Handler::Act { parse, .. } => {
            let body = read_body(body).await;
            let operation =
                check_post(head, &call.user).and(route.check(&call)).and(body).and_then(|it| parse(&call, &it));
            let conditions =
                ["if-match", "konfidence-expect"].map(|name| header(&head.headers, name).map(str::to_owned));
            // A task of its own, so that it ends and is recorded also if the client goes away (W28).
            let acting = call.service.actions.clone().spawn(act(call, route, operation, conditions));
            let done =
                acting.await.map_err(|error| Problem::unavailable(format!("the action was cut off: {error}")))?;
            Ok(respond(200, JSON, json(&done?)))
        }
    }
}

/// Performs an action, and records it whatever the outcome (W36).
async fn act(
    call: Call,
    route: &Route,
    operation: Answer<Operation>,
    [if_match, expect]: [Option<String>; 2],
) -> Answer<Done<serde_json::Value>> {
    let comment = operation
        .as_ref()
        .ok()
        .and_then(Operation::comment)
        .map(|(_, text)| text.chars().take(1024).collect::<String>());
    let done = match operation {
        Ok(operation) => {
            Action::new(operation, &call.project, &call.name)
                .perform(&call, if_match.as_deref(), expect.as_deref())
                .await
        }
        Err(problem) => Err(problem),
    };
    let outcome = match &done {
        Ok(done) if done.repeated => "repeated",
        Ok(_) => "done",
        Err(problem) => &problem.code,
    };
    let verb = match route.path.rsplit('/').next().unwrap_or_default() {
        "runs" | "orders" => "create",
        verb => verb,
    };
    let (user, groups) = (&call.user.name, &call.user.groups);
    let object = call.path.trim_start_matches(BASE);
    let object = object.strip_suffix(verb).unwrap_or(object).trim_matches('/');
    tracing::info!(target: "audit", user, ?groups, verb, object, outcome, comment);
    call.service.metrics.count_action(verb, done.is_ok());
    done
}
