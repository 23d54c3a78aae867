//! A borrowed store behind an owned one. The deprecated functions borrow their store, and a reconciler owns its own.

use std::sync::Arc;

use async_trait::async_trait;

use crate::store::{Key, Listed, Object, ObjectStore, Patch, Precondition, Query, StoreError};

/// A reference to a store as a sized store, which a trait object can be made of.
pub struct Borrowed<'a, S: ?Sized>(pub &'a S);

/// Implements every method of `ObjectStore` as `$call!(self, method, arguments)`.
#[doc(hidden)]
#[macro_export]
macro_rules! store_by {
    ($call:ident, $($header:tt)+) => {
        #[async_trait]
        $($header)+ {
            async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
                $call!(self, get, key)
            }
            async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
                $call!(self, list, query)
            }
            async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
                $call!(self, get_live, key)
            }
            async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
                $call!(self, list_live, query)
            }
            async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
                $call!(self, create, object)
            }
            async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
                $call!(self, patch, key, patch)
            }
            async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
                $call!(self, patch_status, key, patch)
            }
            async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
                $call!(self, delete, key, precondition)
            }
        }
    };
}

macro_rules! forward {
    ($self:ident, $method:ident, $($argument:ident),+) => {
        $self.0.$method($($argument),+).await
    };
}

store_by!(forward, impl<K: Object, S: ObjectStore<K> + ?Sized> ObjectStore<K> for Borrowed<'_, S>);

#[doc(hidden)]
#[macro_export]
macro_rules! send {
    ($self:ident, $method:ident, $($argument:ident),+) => {{
        $(let $argument = $argument.clone();)+
        let (answer, answered) = oneshot::channel();
        // Neither channel closes early: `lend` serves requests for as long as this store exists.
        let _ = $self.0.unbounded_send(Box::new(move |store| {
            Box::pin(async move { _ = answer.send(ObjectStore::<K>::$method(store, $(&$argument),+).await) })
        }));
        match answered.await {
            Ok(result) => result,
            Err(oneshot::Canceled) => std::future::pending().await,
        }
    }};
}

/// Declares a module whose function `lend` lends the store of a domain.
#[doc(hidden)]
#[macro_export]
macro_rules! lender {
    ($module:ident, $store:path) => {
        mod $module {
            use std::sync::Arc;

            use async_trait::async_trait;
            use futures::StreamExt;
            use futures::channel::{mpsc, oneshot};
            use futures::future::{BoxFuture, join};

            use $crate::store::{Key, Listed, Object, ObjectStore, Patch, Precondition, Query, StoreError};

            type Store<'s> = dyn $store + 's;
            type Request = Box<dyn for<'s> FnOnce(&'s Store<'s>) -> BoxFuture<'s, ()> + Send>;

            struct Lent(mpsc::UnboundedSender<Request>);

            use $crate::send;
            $crate::store_by!(send, impl<K: Object> ObjectStore<K> for Lent where for<'s> Store<'s>: ObjectStore<K>);

            /// Runs `work` with an owned store whose requests `store` answers.
            pub(crate) async fn lend<F: Future>(store: &Store<'_>, work: impl FnOnce(Arc<Store<'static>>) -> F) -> F::Output {
                let (sender, mut requests) = mpsc::unbounded::<Request>();
                let serve = async {
                    while let Some(request) = requests.next().await {
                        request(store).await;
                    }
                };
                join(work(Arc::new(Lent(sender))), serve).await.0
            }
        }
    };
}
