//! The watches, and what each change tells the streams and the boards.

use std::any::Any;
use std::sync::Arc;

use futures::stream::{self, BoxStream, StreamExt};
use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Domain, KindUse, KindVisitor, keys};
use konfidence_sdk::policy::Policies;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Key, Namespace, Object, ObjectStore};
use konfidence_sdk::types::history::StageHistory;
use konfidence_sdk::types::pipeline::{Approval, Environment, Order, Preparation, Product, Serving};
use konfidence_sdk::types::policy::GateRecord;
use konfidence_sdk::types::{VectorPromotion, VectorPromotionConfig, VectorTemplate, label};
use konfidence_sdk::upgrade::Upgrades;
use konfidence_sdk::{BoxFuture, ResourceExt};

use super::histories;
use super::service::{Area, Service};
use crate::auth::Resource;

/// Starts the watches of all areas that are served (W2).
pub(super) fn watch(service: &Arc<Service>) {
    if service.serves(Area::Templates) {
        // First, because promotion's own cache would leave out a template's configuration.
        follow_whole::<VectorTemplate>(service, Area::Templates);
    }
    if service.serves(Area::Pipeline) {
        follow_whole::<Product>(service, Area::Pipeline);
        follow_whole::<Order>(service, Area::Pipeline);
        follow_whole::<Preparation>(service, Area::Pipeline);
        follow_whole::<Serving>(service, Area::Pipeline);
        follow_whole::<Environment>(service, Area::Pipeline);
        follow_whole::<Approval>(service, Area::Pipeline);
    }
    if service.serves(Area::Promotion) {
        Promotions::kinds(&mut Watcher { service, domain: None, area: Area::Promotion });
    }
    if service.serves(Area::History) {
        let usage = KindUse::<StageHistory, Promotions>::watched(|_, _| keys([])).optional();
        service.store.start_whole_cache(&usage.trimmed(|it| it.spec.releases.truncate(histories::RECENT)));
        follow::<StageHistory>(service, Area::History);
    }
    if service.serves(Area::Policy) {
        Policies::kinds(&mut Watcher { service, domain: None, area: Area::Policy });
    }
    if service.serves(Area::Upgrade) {
        let upgrades = Upgrades { settings: service.upgrades.clone() };
        Upgrades::kinds(&mut Watcher { service, domain: Some(&upgrades), area: Area::Upgrade });
    }
}

/// A visitor that caches what a domain caches, with the same indexes, so that its explanations read from memory.
struct Watcher<'a, D> {
    service: &'a Arc<Service>,
    /// The domain, if its settings narrow a cache.
    domain: Option<&'a D>,
    area: Area,
}

impl<D: Domain> KindVisitor<D> for Watcher<'_, D> {
    fn kind<K: Object>(&mut self, mut usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        if usage.scope.is_some() {
            // The boards keep these parsed anyway, and a table of apps reads each of them several times.
            usage.is_packed &= !["Stage", "VectorPromotion", "VectorPromotionConfig"].contains(&&*K::kind(&()));
            // Every kind is optional here: a missing definition fails only the reads of that kind.
            match self.domain {
                Some(domain) => self.service.store.start_cache(domain, &usage.optional()),
                None => self.service.store.start_whole_cache(&usage.optional()),
            }
            follow::<K>(self.service, self.area);
        }
    }
}

fn follow_whole<K: Object>(service: &Arc<Service>, area: Area) {
    service.store.start_whole_cache(&KindUse::<K, Promotions>::watched(|_, _| keys([])).optional());
    follow::<K>(service, area);
}

fn follow<K: Object>(service: &Arc<Service>, area: Area) {
    if !service.changes.begin(Resource::of::<K>()) {
        return;
    }
    let Some(mut changes) = service.store.changes::<K>() else { return };
    let touches = stream::poll_fn(move |context| changes.poll_recv(context).map(|it| it.as_ref().map(Touch::of)));
    let store = service.store.clone();
    record_all(service, area, &K::kind(&()), touches.boxed(), Box::pin(async move { store.filled::<K>().await }));
}

/// Starts the task that records the changes of one kind. It is not generic, because a task is costly to compile.
fn record_all(
    service: &Arc<Service>,
    area: Area,
    kind: &str,
    mut touches: BoxStream<'static, Touch>,
    mut filling: BoxFuture<'static, ()>,
) {
    let mut filled = Some(service.health.latch(format!("cache/{kind}"), "not filled yet"));
    let (service, stop) = (service.clone(), service.stop.clone());
    tokio::spawn(stop.run_until_cancelled_owned(async move {
        loop {
            tokio::select! {
                // The objects of the first list are counted before the kind is ready.
                biased;
                Some(touch) = touches.next() => record(&service, area, touch).await,
                () = &mut filling, if filled.is_some() => filled.take().into_iter().for_each(|latch| latch.set(None)),
                else => break,
            }
        }
    }));
}

/// What a change of an object of any kind means here.
struct Touch {
    resource: Resource,
    namespace: String,
    name: String,
    /// How the number of objects changed.
    added: isize,
    /// The flow of a promotion.
    flow: Option<String>,
    /// The name of the Stage that a `GateRecord` is about.
    stage: Option<String>,
    /// The projects that a Namespace was or is labelled for.
    parents: Vec<String>,
}

impl Touch {
    fn of<K: Object>(change: &Change<K>) -> Self {
        let sides = || change.before.iter().chain(&change.after);
        let (namespace, name) = sides().next().map_or_else(Default::default, |content| match content {
            Ok(object) => (object.namespace().unwrap_or_default(), object.name_any()),
            Err(unreadable) => (unreadable.object.namespace.clone(), unreadable.object.name.clone()),
        });
        let parsed = || sides().flatten().map(|object| &**object as &dyn Any);
        let promotion = parsed().find_map(<dyn Any>::downcast_ref::<VectorPromotion>);
        let record = parsed().find_map(<dyn Any>::downcast_ref::<GateRecord>);
        Self {
            stage: record.and_then(|record| Some(record.spec.stage.split_once('/')?.1.to_owned())),
            resource: Resource::of::<K>(),
            namespace,
            name,
            added: isize::from(change.after.is_some()) - isize::from(change.before.is_some()),
            flow: promotion.map(|promotion| promotion.spec.vector_promotion_config_name.clone()),
            parents: parsed().filter_map(<dyn Any>::downcast_ref::<Namespace>).filter_map(parent).collect(),
        }
    }
}

fn parent(namespace: &Namespace) -> Option<String> {
    namespace.labels().get(label::PARENT).cloned()
}

async fn record(service: &Service, area: Area, touch: Touch) {
    let Touch { resource, namespace, name, added, flow, stage, parents } = touch;
    let projects = match &*resource.kind {
        "Namespace" => parents,
        "Stage" | "VectorActivation" => {
            let managed = service.store.get(&Key::<Namespace>::cluster(&*namespace)).await.ok().flatten();
            managed.as_deref().and_then(parent).into_iter().collect()
        }
        _ if area == Area::Upgrade => vec![String::new()],
        _ => vec![namespace.clone()],
    };
    service.changes.count(&namespace, &resource, added);
    for project in projects {
        match area {
            Area::Pipeline => {
                // The view of each of these shows the states of the others.
                for shown in [
                    Resource::of::<Product>(),
                    Resource::of::<Order>(),
                    Resource::of::<Preparation>(),
                    Resource::of::<Serving>(),
                ] {
                    service.changes.publish(&project, &project, shown);
                }
            }
            Area::Promotion | Area::Templates | Area::Policy | Area::Assembly => {
                let (kind, name) = stage.as_ref().map_or((&*resource.kind, &name), |stage| ("Stage", stage));
                service.boards.touch(&project, kind, flow.as_deref(), name);
                // The view of a flow shows the states and vectors of all these kinds.
                service.changes.publish(&project, &project, Resource::of::<VectorPromotionConfig>());
                service.changes.publish(&project, &namespace, resource.clone());
            }
            Area::History => service.changes.publish(&project, &namespace, resource.clone()),
            // That of a snapshot comes before the run that refers to it.
            Area::Upgrade if resource.kind == "ConfigMap" => {}
            Area::Upgrade => service.changes.publish("", "", resource.clone()),
        }
    }
}
