//! The paths below `/auth`: redirections and cookies (W41, W42, W58).

use std::collections::BTreeMap;

use http::header::{LOCATION, SET_COOKIE};
use http::request::Parts;
use http::{HeaderMap, HeaderValue};

use super::oidc::ATTEMPT_LIFETIME;
use super::sessions::{COOKIE, random};
use super::{Auth, Cluster};
use crate::http::{Response, cookie, respond};
use crate::pages;
use crate::problem::{Answer, Problem};

/// The cookie that ties a sign-in to the browser that began it.
const BROWSER: &str = "__Host-konfidence-sign-in";

/// Answers `/auth/login` and `/auth/callback`.
pub(crate) async fn sign_in(auth: &Auth, head: &Parts, parameters: &BTreeMap<String, String>) -> Answer<Response> {
    let cluster = if let Auth::Cluster(cluster) = auth { Some(&**cluster) } else { None };
    let Some(Cluster { provider: Some(provider), sessions, .. }) = cluster else {
        return Err(Problem::new(404, "not-found", "this server has no sign-in: start it with --oidc-issuer"));
    };
    let browser = cookie(&head.headers, BROWSER);
    if head.uri.path() == "/auth/login" {
        // Kept, so that sign-ins in two tabs do not undo each other.
        let is_ours =
            |id: &String| id.len() == 43 && id.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
        let browser = browser.filter(is_ours).unwrap_or_else(random);
        let page = parameters.get("return").filter(|page| pages::exists(page)).map_or("/", String::as_str);
        let location = provider.begin(&browser, page).await.inspect_err(log_outage)?;
        return Ok(redirect(&location, &set(BROWSER, &browser, ATTEMPT_LIFETIME.as_secs())));
    }
    let (name, groups, page) = provider.finish(browser.as_deref(), parameters).await.inspect_err(log_outage)?;
    if let Some(earlier) = cookie(&head.headers, COOKIE) {
        sessions.end(&earlier);
    }
    tracing::info!(target: "audit", user = name, ?groups, verb = "sign-in", outcome = "done");
    // Without Max-Age the cookie outlasts its session, so that a page can say that this has ended.
    let id = sessions.begin(name, groups);
    Ok(redirect(&page, &format!("{COOKIE}={id}; {ATTRIBUTES}")))
}

/// Logs a failure that the operator has to mend. A user's own mistakes are only shown to the user.
fn log_outage(problem: &Problem) {
    if problem.status >= 500 {
        tracing::warn!(problem = problem.detail, "a sign-in has failed");
    }
}

pub(crate) fn sign_out(auth: &Auth, headers: &HeaderMap) -> Response {
    if let (Auth::Cluster(cluster), Some(id)) = (auth, cookie(headers, COOKIE)) {
        cluster.sessions.end(&id);
    }
    let mut response = respond(200, "application/json", "{}");
    response.headers_mut().extend(HeaderValue::from_str(&set(COOKIE, "", 0)).map(|value| (SET_COOKIE, value)));
    response
}

const ATTRIBUTES: &str = "Secure; HttpOnly; SameSite=Lax; Path=/";

fn set(name: &str, value: &str, seconds: u64) -> String {
    format!("{name}={value}; {ATTRIBUTES}; Max-Age={seconds}")
}

fn redirect(location: &str, cookie: &str) -> Response {
    let mut response = respond(303, "text/plain", "");
    for (name, value) in [(LOCATION, location), (SET_COOKIE, cookie)] {
        response.headers_mut().extend(HeaderValue::from_str(value).map(|value| (name, value)));
    }
    response
}
