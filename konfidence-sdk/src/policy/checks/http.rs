//! The check `http` (G62).

use konfidence_types::delivery::STAGE_HEADER;
use konfidence_types::policy::{HttpCheck, Outcome, PREVIEW_HEADER};

use super::{Reading, Run};
use crate::outgoing::{Destination, Outgoing, Request};

/// Returns the verdict on one series of requests, or why there is none.
pub(super) async fn measure(outgoing: &dyn Outgoing, run: &Run, check: &HttpCheck) -> Result<Reading, String> {
    let (path, expected, count) = (run.fill(&check.path), check.status.unwrap_or(200), check.count.unwrap_or(3).max(1));
    let host = check.service.as_ref().map(|it| format!("{it}.{}.svc:{}", run.namespace, check.port.unwrap_or(80)));
    let mut request = Request::to(match &host {
        Some(host) => Destination::Service(host.clone(), path.clone()),
        None => Destination::Server(check.server.clone(), path.clone()),
    });
    if run.services.is_some() {
        request.headers = vec![(STAGE_HEADER, run.stage.clone()), (PREVIEW_HEADER, run.id.clone())];
    }
    for _ in 0..count {
        let response = outgoing
            .send(&request)
            .await
            .map_err(|why| super::unanswered(host.as_ref().unwrap_or(&check.server), &why))?;
        // A Gateway may report a route before it applies it, and the active vector must not answer for the new one.
        if run.services.is_some() && !response.headers.get(PREVIEW_HEADER).is_some_and(|id| id.contains(&run.id)) {
            return Err(format!(
                "the response to {path}, with the status {}, is not from the preview; check the path, and that server {} is the Gateway of the Stage",
                response.status, check.server
            ));
        }
        if i32::from(response.status) != expected {
            return Ok(Reading::new(Outcome::Failed, format!("{path} answered {}, not {expected}", response.status)));
        }
    }
    Ok(Reading::new(Outcome::Passed, format!("{count} of {count} requests to {path} got {expected}")))
}
