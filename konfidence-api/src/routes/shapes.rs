//! The shapes that all routes share: lists, views and explanations (W10, W11).

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use konfidence_sdk::ResourceExt;
use konfidence_sdk::store::Object;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(super) use crate::act::Explanation;
use crate::act::{Action, Can, Operation};
use crate::problem::{Answer, Problem};
use crate::read::{Call, tag};

const DEFAULT_LIMIT: usize = 100;
const MAX_LIMIT: usize = 500;

/// One page of a list.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{T}List")]
pub(super) struct List<T> {
    pub(super) items: Vec<T>,
    /// The number of items on all pages.
    total: usize,
    /// The `cursor` of the next page; null on the last.
    next: Option<String>,
}

impl<T> List<T> {
    /// Returns the page that the request asks for. The cursor is the last key of a page, so that items that come or go
    /// meanwhile shift no other. Keys are unique, and never change.
    pub(super) fn page<I>(call: &Call, all: Vec<I>, key: impl Fn(&I) -> String, show: impl Fn(I) -> T) -> Answer<Self> {
        let limit = call.parameters.get("limit").map_or(Some(DEFAULT_LIMIT), |limit| limit.parse().ok());
        let limit = limit.filter(|limit| (1..=MAX_LIMIT).contains(limit));
        let limit = limit.ok_or_else(|| Problem::bad_request("limit is a number from 1 to 500"))?;
        let after = BASE64_URL_SAFE_NO_PAD.decode(call.parameter("cursor"));
        let after = after.map_err(|_| Problem::bad_request("cursor is the value of `next` of the page before"))?;

        let total = all.len();
        let keyed = all.into_iter().map(|item| (key(&item), item));
        let mut later: Vec<_> = keyed.filter(|(key, _)| key.as_bytes() > &*after).collect();
        later.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        let next = (later.len() > limit).then(|| BASE64_URL_SAFE_NO_PAD.encode(&later[limit - 1].0));
        Ok(Self { items: later.into_iter().take(limit).map(|(_, item)| show(item)).collect(), total, next })
    }
}

/// An object in a list.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{K}Item")]
pub(super) struct Item<K> {
    pub(super) object: K,
    /// The value for `If-Match`.
    pub(super) etag: String,
}

impl<K: Object> Item<K> {
    pub(super) fn of(object: Arc<K>) -> Self {
        Self { etag: tag(&*object), object: Arc::unwrap_or_clone(object) }
    }
}

/// Lists the project's objects of `K` by name.
pub(super) async fn list<K: Object>(call: Call) -> Answer<List<Item<K>>> {
    List::page(&call, call.list::<K>().await?, |object| object.name_any(), Item::of)
}

/// An object, why it is as it is, and what the user can do with it.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{K}View")]
pub(super) struct View<K> {
    #[serde(flatten)]
    pub(super) item: Item<K>,
    pub(super) explain: Explanation,
    /// A prediction for each action, by the last segment of its path.
    pub(super) can: BTreeMap<&'static str, Can>,
}

impl<K: Object> View<K> {
    pub(super) async fn of(call: &Call, object: Arc<K>, operations: Vec<Operation>) -> Answer<Self> {
        let can = predict(call, &object.name_any(), operations).await?;
        Ok(Self { explain: Explanation(call.explain(&*object).await), item: Item::of(object), can })
    }
}

pub(super) async fn predict(
    call: &Call,
    name: &str,
    operations: Vec<Operation>,
) -> Answer<BTreeMap<&'static str, Can>> {
    let mut can = BTreeMap::new();
    for operation in operations {
        let verb = operation.route().rsplit('/').next().unwrap_or_default();
        can.insert(verb, Action::new(operation, &call.project, name).can(call).await?);
    }
    Ok(can)
}

/// The body of an action that has no fields.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

/// The body of an approval.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Comment {
    /// A note for the record, which every reader of the object sees.
    #[schemars(length(max = 1024))]
    pub(super) comment: Option<String>,
}
