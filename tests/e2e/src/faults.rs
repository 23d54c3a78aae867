//! A client layer that records requests and injects faults.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http::{Request, Response, StatusCode};
use kube::Client;
use kube::client::Body;
use serde_json::json;
use tokio::sync::watch;
use tower::service_fn;
use wire::Call;

/// Time without requests after which a client counts as idle.
const QUIET: Duration = Duration::from_millis(400);

/// A fault of one request.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Answered with this code and never seen by the server.
    Refused(StatusCode),
    /// Delayed before it reaches the server.
    Slow(Duration),
    /// Held back until [`Wire::clear_faults`].
    Held,
    /// Never seen by the server, and never answered.
    Lost,
    /// Done by the server, and never answered.
    AnswerLost,
}

type Injector = dyn Fn(&Call) -> Option<Fault> + Send + Sync;

/// The recorder and fault injector between a client and its server.
#[derive(Default)]
pub struct Wire {
    calls: Mutex<Vec<Call>>,
    forbidden: Mutex<Vec<Call>>,
    fault: Mutex<Option<Box<Injector>>>,
    /// Whether held requests still have to wait.
    holds: watch::Sender<bool>,
}

impl Wire {
    /// Returns a client whose requests pass this wire and then `client`.
    pub fn client(self: &Arc<Self>, client: &Client) -> Client {
        let (wire, inner) = (self.clone(), client.clone());
        let service = service_fn(move |request: Request<Body>| {
            let (wire, inner) = (wire.clone(), inner.clone());
            async move { Ok::<_, Infallible>(wire.pass(request, &inner).await) }
        });
        Client::new(service, client.default_namespace())
    }

    /// Lets `fault` choose the fault of each request.
    pub fn inject(&self, fault: impl Fn(&Call) -> Option<Fault> + Send + Sync + 'static) {
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = Some(Box::new(fault));
        self.holds.send_replace(true);
    }

    /// Lets every request through, those that are held too.
    pub fn clear_faults(&self) {
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.holds.send_replace(false);
    }

    /// Returns the recorded requests.
    pub fn calls(&self) -> Vec<Call> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Waits until no more requests come.
    pub async fn rest(&self) {
        let mut seen = self.calls().len();
        loop {
            // Each short sleep needs a turn on a processor, so the quiet lasts longer on a busy machine.
            for _ in 0..40 {
                tokio::time::sleep(QUIET / 40).await;
            }
            let now = self.calls().len();
            if now == seen {
                return;
            }
            seen = now;
        }
    }

    /// Forgets the requests so far.
    pub fn clear(&self) {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    /// Returns the requests that the server itself rejected as `Forbidden`.
    pub fn forbidden(&self) -> Vec<Call> {
        self.forbidden.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn pass(&self, request: Request<Body>, inner: &Client) -> Response<Body> {
        let (parts, body) = request.into_parts();
        let Ok(body) = body.collect_bytes().await else { return refusal(StatusCode::BAD_REQUEST) };
        let call = Call::of(&parts.method, &parts.uri, serde_json::from_slice(&body).unwrap_or_default());
        let request = Request::from_parts(parts, body.to_vec());
        let injected = call.as_ref().and_then(|call| {
            let fault = self.fault.lock().unwrap_or_else(PoisonError::into_inner);
            fault.as_ref().and_then(|fault| fault(call))
        });
        if let Some(call) = &call {
            self.calls.lock().unwrap_or_else(PoisonError::into_inner).push(call.clone());
        }
        let request = request.map(Body::from);
        match injected {
            Some(Fault::Refused(code)) => return refusal(code),
            Some(Fault::Lost) => std::future::pending().await,
            Some(Fault::Slow(by)) => tokio::time::sleep(by).await,
            Some(Fault::Held) => {
                // The channel cannot be closed: `self` owns the sender.
                let _ = self.holds.subscribe().wait_for(|holds| !holds).await;
            }
            Some(Fault::AnswerLost) | None => {}
        }
        // Transport errors are reported as a proxy would report them.
        let Ok(answer) = inner.send(request).await else { return refusal(StatusCode::BAD_GATEWAY) };
        if matches!(injected, Some(Fault::AnswerLost)) {
            std::future::pending::<()>().await;
        }
        if let (StatusCode::FORBIDDEN, Some(call)) = (answer.status(), call) {
            self.forbidden.lock().unwrap_or_else(PoisonError::into_inner).push(call);
        }
        answer
    }
}

fn refusal(code: StatusCode) -> Response<Body> {
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure", "metadata": {},
        "message": format!("injected: {code}"), "reason": reason(code), "code": code.as_u16(),
    });
    let mut answer = Response::new(Body::from(status.to_string().into_bytes()));
    *answer.status_mut() = code;
    answer.headers_mut().insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static("application/json"));
    answer
}

fn reason(code: StatusCode) -> &'static str {
    match code {
        StatusCode::FORBIDDEN => "Forbidden",
        StatusCode::SERVICE_UNAVAILABLE => "ServiceUnavailable",
        _ => "",
    }
}
