//! The pipelines of a project, from the cache.

use std::sync::Arc;

use konfidence_sdk::kernel::Reader;
use konfidence_sdk::store::Object;
use konfidence_sdk::types::pipeline::{Order, Serving};
use konfidence_sdk_pipeline::{Pipelines, User};

use super::tag;
use crate::digest::digest;
use crate::problem::Answer;
use crate::read::Call;

/// Reads all that the views of `project` need. The caller has checked the user's right for the kind that it shows.
pub(crate) async fn pipelines(call: &Call, project: &str) -> Answer<Pipelines> {
    Ok(Pipelines::load(&Reader::cached(&call.service.store), project).await?)
}

pub(crate) fn named<'a, K: Object>(objects: &'a [Arc<K>], name: &str) -> Option<&'a K> {
    objects.iter().find(|object| object.meta().name.as_deref() == Some(name)).map(|object| &**object)
}

/// Returns the `etag` of an Order (W15).
pub(crate) fn order_tag(order: &Order, serving: Option<&Serving>) -> String {
    digest(format!("{} {:?}", tag(order), serving.map(tag)))[..20].to_owned()
}

/// Returns the user with the groups that admission will see.
pub(crate) fn voter(call: &Call) -> User {
    User::new(&*call.user.name, call.user.groups.iter().map(String::as_str).chain(["system:authenticated"]))
}
