//! The paths below `/auth`: redirections and cookies (W41, W42, W58).

use std::collections::BTreeMap;

use http::header::{LOCATION, SET_COOKIE};
use http::request::Parts;
use http::{HeaderMap, HeaderValue};

use super::oidc::ATTEMPT_LIFETIME;
use super::sessions::{COOKIE, random};
use super::{Auth, Sessions};
use crate::http::{Response, cookie, json, respond};
use crate::problem::{Answer, Problem};

/// The cookie that ties a sign-in to the browser that began it.
const BROWSER: &str = "__Host-konfidence-sign-in";

/// Answers `/auth/login` and `/auth/callback`. A sign-in returns only to a path that `is_page`.
pub(crate) async fn sign_in(
    auth: &Auth,
    head: &Parts,
    parameters: &BTreeMap<String, String>,
    is_page: fn(&str) -> bool,
) -> Answer<Response> {
    let Some(sessions) = auth.sessions() else {
        return Err(Problem::new(404, "not-found", "this server has no sign-in: start it with --oidc-issuer"));
    };
    answer(sessions, head, parameters, is_page).await.map_err(|problem| {
        tracing::warn!(target: "audit", verb = "sign-in", outcome = "refused", problem = problem.detail);
        Problem { detail: format!("the sign-in failed: {}", problem.detail), ..problem }
    })
}

async fn answer(
    sessions: &Sessions,
    head: &Parts,
    parameters: &BTreeMap<String, String>,
    is_page: fn(&str) -> bool,
) -> Answer<Response> {
    let (provider, now, browser) = (&sessions.provider, sessions.clock.now(), cookie(&head.headers, BROWSER));
    if head.uri.path() == "/auth/login" {
        // Kept, so that sign-ins in two tabs do not undo each other.
        let is_ours =
            |id: &String| id.len() == 43 && id.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
        let browser = browser.filter(is_ours).unwrap_or_else(random);
        let page = parameters.get("return").filter(|page| is_page(page)).map_or("/", String::as_str);
        let location = provider.begin(&browser, page, now).await?;
        return Ok(redirect(&location, &set(BROWSER, &browser, ATTEMPT_LIFETIME.as_secs())));
    }
    let (identity, page) = provider.finish(browser.as_deref(), parameters, now).await?;
    if let Some(earlier) = cookie(&head.headers, COOKIE) {
        sessions.end(&earlier).await?;
    }
    let id = sessions.begin(identity.clone()).await?;
    tracing::info!(target: "audit", user = identity.name, groups = ?identity.groups, verb = "sign-in", outcome = "done");
    // Without Max-Age the cookie outlasts its session, so that a page can say that this has ended.
    Ok(redirect(&page, &format!("{COOKIE}={id}; {ATTRIBUTES}")))
}

/// Ends the session. The answer has the `location` at which the browser also signs out at the provider (W130).
pub(crate) async fn sign_out(auth: &Auth, headers: &HeaderMap) -> Answer<Response> {
    let mut answer = BTreeMap::new();
    if let Some((sessions, id)) = auth.sessions().zip(cookie(headers, COOKIE))
        && let Some(identity) = sessions.end(&id).await?
    {
        tracing::info!(target: "audit", user = identity.name, verb = "sign-out", outcome = "done");
        answer.extend(sessions.provider.sign_out_url(&identity).await.map(|url| ("location", url)));
    }
    let mut response = respond(200, "application/json", json(&answer));
    response.headers_mut().extend(HeaderValue::from_str(&set(COOKIE, "", 0)).map(|value| (SET_COOKIE, value)));
    Ok(response)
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
