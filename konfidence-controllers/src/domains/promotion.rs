//! The domain `promotion`.

use std::process::ExitCode;
use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::BoxFuture;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Key, Object, ObjectRef, ObjectStore, StoreError};
use konfidence_sdk::types::{Stage, VectorPromotion, VectorTemplate};

use super::parts::Explained;
use super::{Assemble, Context, Entry, Parts};
use crate::arguments::Arguments;
use crate::metrics::Metrics;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("promotion", "Promotes vectors").on_by_default().accepting_namespaces();

/// The flags of the domain promotion.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
pub struct Flags {
    /// Holds the first promotion to a Stage if the project's policies may not be listed. Set it if the domain policy runs in another process
    #[arg(long)]
    await_policies: bool,
}

fn controller(metrics: &Metrics, must_list_policies: bool) -> Controller<Promotions> {
    let promotions = Promotions::default();
    metrics.instrument(promotions.clone()).beside(move |store, _| {
        if must_list_policies {
            promotions.await_policies(store);
        } else {
            promotions.await_permitted_policies(store);
        }
        std::future::ready(())
    })
}

/// Runs `promotion-controller`.
pub fn run_alone(arguments: Arguments, flags: Flags) -> BoxFuture<'static, ExitCode> {
    arguments.run_alone(const { (ENTRY.name, ENTRY.accepts_namespaces) }, move |process, started| {
        process.with(controller(&started.metrics, flags.await_policies))
    })
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let awaits_policies = self.await_policies || context.chosen.contains(&super::policy::ENTRY.name);
        parts.run(controller(&context.metrics, awaits_policies));
        parts.explain_keys(Promotions::default());
        parts.explain::<VectorPromotion, _>(|store, clock, key| async move {
            Ok(Promotions::over(store).with_clock(clock).explain_promotion(&key).await?)
        });
        parts.explain(users::<Stage>);
        parts.explain(users::<VectorTemplate>);
    }
}

/// Explains the configs that use an object. Those of a Stage are found by lists of all namespaces, which the roles of a
/// project do not allow; its users still get what other domains say about the Stage.
async fn users<K: Object>(store: KubeStore, clock: Arc<dyn Clock>, key: Key<K>) -> Explained {
    let Some(object) = store.get(&key).await? else { return Ok(None) };
    match Promotions::over(store).with_clock(clock).explain_affected(&*object).await {
        Err(refusal @ StoreError::Forbidden { .. }) => {
            let subject = ObjectRef::of(&*object);
            let root = Fact::new("affected", FactState::Note, subject.to_string()).object(subject);
            Ok(Some(root.with([Fact::withheld(refusal)])))
        }
        explained => Ok(Some(explained?)),
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::http::{Request, Response};
    use konfidence_sdk::clock::SystemClock;
    use konfidence_sdk::json;
    use kube::client::{Body, Client};

    use super::*;

    #[tokio::test]
    async fn a_stage_is_explained_in_part_to_a_user_who_may_not_list() {
        let server = tower::service_fn(async |request: Request<Body>| {
            let (code, body) = if request.uri().path().ends_with("/stages/dev") {
                (200, json!({"metadata": {"namespace": "lab", "name": "dev"}, "spec": {}}))
            } else {
                (403, json!({"status": "Failure", "code": 403, "reason": "Forbidden", "message": "anna may not"}))
            };
            Ok::<_, Infallible>(
                Response::builder().status(code).body(Body::from(body.to_string().into_bytes())).unwrap(),
            )
        });
        let store = KubeStore::direct(Client::new(server, "lab"));
        let explained = users::<Stage>(store, Arc::new(SystemClock), Key::new("lab", "dev")).await.unwrap().unwrap();
        let expected = "a fuller explanation needs more permissions: VectorPromotion is refused: anna may not";
        assert_eq!((&*explained.text, &*explained.facts[0].text), ("Stage lab/dev", expected));
    }
}
