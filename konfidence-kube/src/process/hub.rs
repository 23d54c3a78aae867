//! One client over two clusters: the hub has Konfidence's kinds, and the process's own cluster has all others.

use http::{Request, Uri};
use konfidence_sdk::types::GROUP;
use kube::Client;
use kube::client::Body;

/// Returns a client that sends each request to the cluster that has its kind.
pub(super) fn split(own: Client, hub: Client) -> Client {
    let namespace = own.default_namespace().to_owned();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = if is_for_hub(request.uri()) { hub.clone() } else { own.clone() };
        async move { client.send(request).await }
    });
    Client::new(service, namespace)
}

fn is_for_hub(uri: &Uri) -> bool {
    let is_of_hub = |definition: &str| definition.split_once('.').is_some_and(|(_, group)| group == GROUP);
    match uri.path().split('/').skip(1).collect::<Vec<_>>()[..] {
        // Every event is about an object of the hub.
        ["apis", GROUP, ..] | ["api", "v1", "namespaces", _, "events"] => true,
        ["apis", "apiextensions.k8s.io", _, _, name] => is_of_hub(name),
        // Definitions are listed and watched by name.
        ["apis", "apiextensions.k8s.io", ..] => uri
            .query()
            .unwrap_or_default()
            .split('&')
            .any(|parameter| parameter.strip_prefix("fieldSelector=metadata.name").is_some_and(is_of_hub)),
        _ => false,
    }
}
