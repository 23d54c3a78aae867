//! The check `http` (G62).

use konfidence_types::delivery::STAGE_HEADER;
use konfidence_types::policy::{HttpCheck, Outcome, PREVIEW_HEADER};
use serde_json::Value;

use super::{Reading, Run};
use crate::outgoing::{Destination, NoResponse, Outgoing, Request, Response};
use crate::text::decode_lossy;

/// Returns the verdict on one series of requests, or why there is none.
pub(super) async fn measure(outgoing: &dyn Outgoing, run: &Run, check: &HttpCheck) -> Result<Reading, String> {
    let (path, expected, count) = (run.fill(&check.path), check.status.unwrap_or(200), check.count.unwrap_or(3).max(1));
    let service = check.service.as_ref().map(|name| run.own_services.get(name).unwrap_or(name));
    let host = service.map(|it| format!("{it}.{}.svc:{}", run.namespace, check.port.unwrap_or(80)));
    let mut request = Request::to(match &host {
        Some(host) => Destination::Service(host.clone(), path.clone()),
        None => Destination::Server(check.server.clone(), path.clone()),
    });
    request.headers.extend(match run.host.clone() {
        _ if host.is_some() => None,
        Some(name) => Some(("host", name)),
        None => run.services.is_some().then(|| (STAGE_HEADER, run.stage.clone())),
    });
    let preview = run.preview.as_ref().filter(|_| host.is_none());
    request.headers.extend(preview.cloned().map(|value| (PREVIEW_HEADER, value)));
    let failed = |why: String| Ok(Reading::new(Outcome::Failed, format!("{path} {why}")));
    for _ in 0..count {
        let response = match outgoing.probe(&request).await {
            Ok(response) => response,
            Err(NoResponse::Unfinished(why)) => return failed(format!("was not answered whole and in time ({why})")),
            Err(NoResponse::Unreached(why)) => {
                return Err(super::unanswered(host.as_ref().unwrap_or(&check.server), &why));
            }
        };
        // A Gateway may report a route before it applies it, and the active vector must not answer for the new one.
        if preview.is_some() && !response.headers.get(PREVIEW_HEADER).is_some_and(|id| id.contains(&run.id)) {
            return Err(format!(
                "the response to {path}, with the status {}, is not from the preview; check the path, and that server {} is the Gateway of the Stage",
                response.status, check.server
            ));
        }
        if i32::from(response.status) != expected {
            return failed(format!("answered {}, not {expected}", response.status));
        }
        if let Some(fault) = fault_of_body(run, check, &response) {
            return failed(fault);
        }
    }
    Ok(Reading::new(Outcome::Passed, format!("{count} of {count} requests to {path} got {expected}")))
}

/// Says what the body lacks, without quoting it (G64).
fn fault_of_body(run: &Run, check: &HttpCheck, response: &Response) -> Option<String> {
    if check.contains.is_none() && check.json.is_none() {
        return None;
    }
    let Some(body) = &response.body else { return Some("answered with more than 1 MiB, which is not searched".into()) };
    let body = decode_lossy(body);
    if let Some(wanted) = check.contains.as_ref().map(|it| run.fill(it)).filter(|wanted| !body.contains(wanted)) {
        return Some(format!("answered without the text {wanted:?}"));
    }
    let wanted = check.json.as_ref()?;
    let Ok(document) = serde_json::from_str::<Value>(&body) else {
        return Some("answered with a body that is not JSON".into());
    };
    // 1 and 1.0 are the same number.
    let is_equal =
        |found: &Value| *found == wanted.equals || (found.is_number() && found.as_f64() == wanted.equals.as_f64());
    match document.pointer(&wanted.pointer) {
        Some(found) if is_equal(found) => None,
        Some(_) => Some(format!("answered with another value than {} at {}", wanted.equals, wanted.pointer)),
        None => Some(format!("answered without a value at {}", wanted.pointer)),
    }
}
