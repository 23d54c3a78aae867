//! The HTTP server. Every request passes the guards against other sites, is authenticated, and goes to the API's routes
//! or to the pages. Every response gets the same protective headers.

mod listener;
mod tls;

use std::collections::BTreeMap;
use std::sync::Arc;

use http::header::{RETRY_AFTER, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderValue, Method, Request};
use hyper::body::Incoming;

pub(crate) use self::listener::{serve, serve_operations};
pub(crate) use self::tls::Tls;
use crate::http::{ARRIVAL, BASE, MAX_SIZE, Response, assets, is_read, json, respond};
use crate::problem::{Answer, Problem};
use crate::read::{Call, Service};
use crate::{auth, pages, routes};

async fn handle(service: Arc<Service>, request: Request<Incoming>) -> Response {
    let (head, body) = request.into_parts();
    let path = head.uri.path();
    let is_for_programs = path.starts_with(BASE) || !is_read(&head);
    let mut response = match service.site.check(&head, !is_for_programs && assets::find(path).is_none()) {
        // A page would link to assets that are refused as well.
        Err(problem) => refuse(&problem),
        Ok(()) => match dispatch(&service, &head, body).await {
            Ok(response) => response,
            Err(problem) if is_for_programs => refuse(&problem),
            Err(problem) => pages::outside(&service, &head, &problem),
        },
    };
    service.site.protect(response.headers_mut());
    service.metrics.count_request(response.status());
    response
}

async fn dispatch(service: &Arc<Service>, head: &Parts, body: Incoming) -> Answer<Response> {
    let path = head.uri.path();
    if let Some(asset) = assets::find(path).filter(|_| is_read(head)) {
        return Ok(asset.respond(head));
    }
    if head.method == Method::GET && matches!(path, "/auth/login" | "/auth/callback") {
        return auth::sign_in(&service.auth, head, &parameters(head)?, pages::exists).await;
    }
    let user = service.auth.authenticate(&head.headers).await?;
    if head.method == Method::POST && path == "/auth/logout" {
        auth::check_post(head, &user)?;
        return auth::sign_out(&service.auth, &head.headers).await;
    }
    let (project, name, part) = Default::default();
    let (service, parameters) = (service.clone(), parameters(head)?);
    let call = Call { service, user, path: path.to_owned(), project, name, part, parameters };
    match path.strip_prefix(BASE) {
        Some(route) => routes::answer(&call, route, head, body).await,
        None if is_read(head) => Ok(pages::answer(&call, head).await),
        None => Err(Problem::not_found(format!("{} {path}", head.method))),
    }
}

fn parameters(head: &Parts) -> Answer<BTreeMap<String, String>> {
    let mut parameters = BTreeMap::new();
    for (name, value) in form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes()) {
        if parameters.insert(name.to_string(), value.into_owned()).is_some() {
            return Err(Problem::bad_request(format!("the parameter {name} is given twice")));
        }
    }
    Ok(parameters)
}

fn refuse(problem: &Problem) -> Response {
    let mut response = respond(problem.status, "application/problem+json", json(problem));
    match problem.status {
        401 => response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer")),
        429 => response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1")),
        _ => None,
    };
    response
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::store::{ObjectRef, StoreError};

    use super::*;

    #[test]
    fn w13_an_outage_is_a_sentence_with_a_time_to_retry() {
        let message = "the watch is failing: Status { code: 503 }".into();
        let problem = Problem::from(StoreError::Unavailable {
            object: ObjectRef::default(),
            message,
            outage: true,
            source: None,
        });
        assert!(problem.detail.contains("try again") && !problem.detail.contains("Status"), "{problem:?}");
        assert_eq!(refuse(&problem).headers()[RETRY_AFTER], "5");
    }
}
