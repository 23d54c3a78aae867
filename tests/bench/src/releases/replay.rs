//! A bare client that repeats the recorded requests of the controllers for another stage.

use http::{Method, Request};
use hyper::body::Bytes;
use serde_json::Value;

use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::Watch;
use crate::promotion::proxy::Proxy;

pub(super) struct Recording(Vec<Request<Bytes>>);

impl Recording {
    /// Takes the requests in `namespace` up to the first patch of `last`. Events are sent on the side, and left out.
    pub(super) fn until(proxy: &Proxy, namespace: &str, last: &str) -> BenchResult<Self> {
        let mut requests = proxy.take().requests;
        requests.retain(|it| it.uri().path().contains(namespace) && !it.uri().path().contains("/events"));
        let end = requests.iter().position(|it| it.method() == Method::PATCH && it.uri().path().contains(last));
        requests.truncate(end.ok_or("the last request was not recorded")? + 1);
        for request in &requests {
            eprintln!("  {} {}", request.method(), request.uri());
        }
        Ok(Self(requests))
    }

    /// Returns the methods, URLs and bodies with other names, and without preconditions.
    pub(super) fn renamed(&self, from: &[String], to: &[String]) -> Vec<[String; 3]> {
        let rename = |text: String| from.iter().zip(to).fold(text, |text, (from, to)| text.replace(from, to));
        let renamed = self.0.iter().map(|request| {
            let body = serde_json::from_slice(request.body()).map(|mut body: Value| {
                body["metadata"]
                    .as_object_mut()
                    .into_iter()
                    .for_each(|it| it.retain(|field, _| field != "uid" && field != "resourceVersion"));
                body.to_string()
            });
            [request.method().to_string(), request.uri().to_string(), body.unwrap_or_default()].map(rename)
        });
        renamed.collect()
    }
}

/// Sends them in turn. After the write that has `handover`, it waits for the watch as the second domain does.
pub(super) async fn send(
    api: &mut Connection,
    requests: Vec<[String; 3]>,
    watch: &mut Watch,
    name: &str,
    handover: &str,
) -> BenchResult {
    for [method, url, body] in requests {
        let hands_over = body.contains(handover);
        api.send(&method, &url, "application/merge-patch+json", body).await?;
        if hands_over {
            watch.expect(1, name).await?;
        }
    }
    Ok(())
}
