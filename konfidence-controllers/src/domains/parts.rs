//! The controllers and explanations of the chosen domains, with their types erased.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_kube::election::lease_name;
use konfidence_kube::process::{Controller, Process};
use konfidence_kube::store::KubeStore;
use konfidence_sdk::BoxFuture;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::{Key, Object, ObjectStore, StoreError};
use konfidence_sdk::types::Conditions;
use konfidence_sdk::types::catalogue::{self, Kind};
use konfidence_sdk_core::kernel::{
    self, Classified, Domain, Explain, Fact, FactState, Permission, Seen, StoreOver, check_reading,
};

use super::Entry;

/// The explanation of an object. `None`: it does not exist.
pub(super) type Explained = Result<Option<Fact>, Box<dyn Classified>>;

type Explainer = Box<dyn Fn(KubeStore, Arc<dyn Clock>, &str, &str) -> BoxFuture<'static, Explained> + Send + Sync>;

/// One [`Domain`] of the kernel.
struct Part {
    name: &'static str,
    permissions: BTreeSet<Permission>,
    check_reading: fn() -> Result<(), Vec<String>>,
    join: Box<dyn FnOnce(Process) -> Process + Send + Sync>,
}

/// The domains that [`Flags::assemble`](super::Flags::assemble) has built.
#[derive(Default)]
pub struct Parts {
    controllers: Vec<Part>,
    explainers: Vec<(&'static Kind, Explainer)>,
    failure: Option<String>,
}

impl Parts {
    /// Adds a domain of the kernel, or a controller of one.
    pub(super) fn run<D: Domain<Store: StoreOver<KubeStore>>>(&mut self, controller: impl Into<Controller<D>>) {
        let controller = controller.into();
        self.controllers.push(Part {
            name: D::NAME,
            permissions: kernel::permissions(controller.domain()),
            check_reading: check_reading::<D>,
            join: Box::new(|process| process.with(controller)),
        });
    }

    /// Adds a permission that the last controller needs for a port, which its table of kinds does not show.
    pub(super) fn also_needs(&mut self, permission: Permission) {
        if let Some(part) = self.controllers.last_mut() {
            part.permissions.insert(permission);
        }
    }

    /// Adds the explanation of objects of `K`, which has to be in the catalogue.
    pub(super) fn explain<K: Object, F: Future<Output = Explained> + Send + 'static>(
        &mut self,
        explain: impl Fn(KubeStore, Arc<dyn Clock>, Key<K>) -> F + Send + Sync + 'static,
    ) {
        let explainer: Explainer =
            Box::new(move |store, clock, namespace, name| Box::pin(explain(store, clock, Key::new(namespace, name))));
        self.explainers.extend(catalogue::of::<K>().map(|kind| (kind, explainer)));
    }

    /// Adds the explanation of the objects that are the keys of `domain`. One that does not parse is explained too.
    pub(super) fn explain_keys<K: Object, D: Explain<Key = Key<K>, Store: StoreOver<KubeStore>>>(&mut self, domain: D) {
        let domain = Arc::new(domain);
        self.explain::<K, _>(move |store, clock, key| {
            let domain = domain.clone();
            async move {
                if Seen::from_read(store.get(&key).await)?.is_absent() {
                    return Ok(None);
                }
                Ok(Some(kernel::explain(&*domain, &*D::Store::over(store), &*clock, &key).await?))
            }
        });
    }

    /// Adds the explanation of objects of `K` by their conditions, which `domain` writes. `predicate` describes the spec.
    pub(super) fn explain_conditions<K: Object + Conditions>(&mut self, domain: Entry, predicate: fn(&K) -> String) {
        self.explain::<K, _>(move |store, _, key| async move {
            Ok(store.get(&key).await?.map(|it| Fact::of_conditions(&*it, predicate(&it), domain.name)))
        });
    }

    /// Notes why a domain cannot start.
    pub(super) fn fail(&mut self, why: String) {
        self.failure.get_or_insert(why);
    }

    /// Returns why a domain cannot start, such as an address that is in use. A program should report it and end.
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Adds all controllers to `process`.
    pub fn join(self, process: Process) -> Process {
        self.controllers.into_iter().fold(process, |process, part| (part.join)(process))
    }

    /// Returns the names of the controllers' leases.
    pub fn leases(&self) -> Vec<String> {
        self.controllers.iter().map(|part| lease_name(part.name)).collect()
    }

    /// Returns the permissions that the controllers need: one for each resource and namespace, in order.
    pub fn permissions(&self) -> BTreeSet<Permission> {
        let mut merged = BTreeMap::<_, Permission>::new();
        for permission in self.controllers.iter().flat_map(|part| &part.permissions) {
            let on = (&permission.group, &permission.resource, &permission.namespace);
            merged.entry(on).or_insert_with(|| permission.clone()).verbs.extend(&permission.verbs);
        }
        merged.into_values().collect()
    }

    /// Returns a message for each mistake in the controllers' tables of kinds: a kind that is not in the catalogue, or a
    /// field that could look absent because it does not parse.
    pub fn mistakes(&self) -> Vec<String> {
        let mut mistakes = Vec::new();
        for part in &self.controllers {
            mistakes.extend((part.check_reading)().err().unwrap_or_default());
            for Permission { group, resource, .. } in part.permissions.iter().filter(|it| !it.resource.contains('/')) {
                if !catalogue::all().iter().any(|it| it.resource.group == *group && it.resource.plural == *resource) {
                    mistakes.push(format!("{} uses {resource}: add the kind to the catalogue", part.name));
                }
            }
        }
        mistakes
    }

    /// Returns whether a domain explains the objects of `kind`.
    pub fn explains(&self, kind: &Kind) -> bool {
        self.explainers.iter().any(|(explained, _)| *explained == kind)
    }

    /// Explains one object without writing. Returns `None` if it does not exist, or if no domain
    /// [explains](Self::explains) its kind. `namespace` is ignored for a cluster-scoped kind.
    ///
    /// The first domain that explains the kind gives the root, and each further one adds the facts below its own root.
    /// A further domain that is not installed adds nothing, and one that fails otherwise adds a note.
    ///
    /// # Errors
    /// That of the first domain.
    pub async fn explanation(
        &self,
        store: &KubeStore,
        clock: &Arc<dyn Clock>,
        kind: &Kind,
        (namespace, name): (&str, &str),
    ) -> Result<Option<Fact>, Box<dyn Classified>> {
        let namespace = if kind.is_namespaced { namespace } else { "" };
        let mut root: Option<Fact> = None;
        for (_, explain) in self.explainers.iter().filter(|(explained, _)| *explained == kind) {
            match (explain(store.clone(), clock.clone(), namespace, name).await, &mut root) {
                (Ok(None), None) => return Ok(None),
                (first, None) => root = first?,
                (Ok(further), Some(root)) => root.facts.extend(further.into_iter().flat_map(|it| it.facts)),
                (Err(error), Some(_)) if matches!(error.store_error(), Some(StoreError::NotServed { .. })) => {}
                (Err(error), Some(root)) => {
                    let text = format!("the explanation is incomplete: {error}");
                    root.facts.push(Fact::new("incomplete", FactState::Note, text).reason(error.code()));
                }
            }
        }
        Ok(root)
    }
}
