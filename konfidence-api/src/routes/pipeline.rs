//! The routes of Products, Orders, Preparations and Servings.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::pipeline::{Approval, Decision, HistoryEntry, Mode, Order, Preparation, Product, Serving};
use konfidence_sdk_pipeline::{self as pipeline, Graph, History, Pipelines};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Route;
use super::shapes::{Item, List, Nothing, View, list};
use crate::act::{Action, Can, Edit, Operation, Upstream};
use crate::problem::{Answer, Problem};
use crate::read::{Call, named, order_tag, pipelines};

pub(super) fn routes() -> Vec<Route> {
    let history = "The deployments of a stage; with `verify`, the state of their records";
    vec![
        Route::get("/projects/{project}/products", "The Products of a project, with their graphs", products).paged(),
        Route::get("/projects/{project}/products/{name}", "A Product with its graph", product),
        Route::get("/projects/{project}/orders", "The Orders of a project", orders).paged(),
        Route::get("/projects/{project}/orders/{name}", "An Order", order),
        Route::get("/projects/{project}/preparations", "The Preparations of a project", list::<Preparation>).paged(),
        Route::get("/projects/{project}/preparations/{name}", "A Preparation", preparation),
        Route::get("/projects/{project}/servings", "The Servings of a project", list::<Serving>).paged(),
        Route::get("/projects/{project}/servings/{name}", "A Serving", serving),
        Route::get("/projects/{project}/servings/{name}/history", history, deployments).with(&["verify"]),
        Route::post::<Order, _>("Creates an Order", |_, NewOrder { name, product, environment, mode, after }| {
            Operation::CreateOrder([name, product, environment], Edit { mode, after }.into())
        }),
        Route::post::<Order, _>("Sets the mode and the upstream stages of an Order", |_, edit: Edit| {
            Operation::EditOrder(edit.into())
        }),
        Route::post::<Serving, _>("Requests a Preparation; it is queued while a gate holds", |_, body: Requested| {
            Operation::PromoteOrder(Some(body.preparation))
        }),
        Route::post::<Serving, _>("Withdraws the queued promotion", |_, Nothing {}| Operation::Withdraw),
        Route::post::<Approval, _>("Votes on a Preparation", |_, Vote { decision, comment }| {
            Operation::Vote(decision, comment.unwrap_or_default())
        }),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewOrder {
    name: String,
    product: String,
    environment: String,
    mode: Mode,
    #[serde(default)]
    after: Vec<Upstream>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Requested {
    preparation: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Vote {
    decision: Decision,
    #[schemars(length(max = 1024))]
    comment: Option<String>,
}

impl Default for Vote {
    fn default() -> Self {
        Self { decision: Decision::Reject, comment: None }
    }
}

/// An item or a view of a Product, with its graph.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{T}WithGraph")]
struct WithGraph<T> {
    #[serde(flatten)]
    product: T,
    /// Null while the Product is being deleted.
    graph: Option<ProductGraph>,
}

#[derive(Serialize)]
struct ProductGraph(Graph);

impl JsonSchema for ProductGraph {
    fn schema_name() -> Cow<'static, str> {
        "Graph".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let (text, number, flag) = (json!({"type": "string"}), json!({"type": "integer"}), json!({"type": "boolean"}));
        let list = |required: &[&str], properties| json!({"type": "array", "items": {"type": "object", "required": required, "properties": properties}});
        let stages = list(
            &["order", "environment", "isCurrent"],
            json!({
                "order": text, "environment": text, "wave": number, "afterInEnvironment": {"type": "array", "items": text},
                "preparation": text, "revision": text, "healthyTime": text, "isDegraded": flag, "isCurrent": flag,
                "next": {"type": "object", "properties": {"line": text, "preparation": text, "message": text}},
            }),
        );
        let environments = list(&["name", "stages"], json!({"name": text, "stages": stages}));
        json_schema!({
            "description": "What `konfidence pipeline graph -o json` prints for one Product.",
            "type": "object",
            "required": ["product", "columns", "edges"],
            "properties": {
                "product": text, "revision": text, "cycle": text,
                "columns": list(&["title", "environments"], json!({"title": text, "environments": environments})),
                "edges": list(&["from", "to"], json!({"from": text, "to": text, "soakSeconds": number})),
            },
        })
    }
}

#[derive(Serialize)]
struct Deployments(History);

impl JsonSchema for Deployments {
    fn schema_name() -> Cow<'static, str> {
        "History".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let text = json!({"type": "string"});
        let check = json!({"properties": {"state": {"enum": ["Verified", "Missing", "Invalid"]}, "message": text}});
        let entry = json!({
            "allOf": [generator.subschema_for::<HistoryEntry>()],
            "properties": {"promotion": check, "deployment": check},
        });
        json_schema!({
            "description": "What `konfidence pipeline history -o json` prints. The newest entry is first.",
            "type": "object",
            "required": ["namespace", "order", "entries"],
            "properties": {"namespace": text, "order": text, "entries": {"type": "array", "items": entry}},
        })
    }
}

async fn products(call: Call) -> Answer<List<WithGraph<Item<Product>>>> {
    let (products, all) = (call.list::<Product>().await?, pipelines(&call, &call.project).await?);
    List::page(
        &call,
        products,
        |product| product.name_any(),
        |product| WithGraph { graph: all.graph(&product.name_any()).map(ProductGraph), product: Item::of(product) },
    )
}

async fn product(call: Call) -> Answer<WithGraph<View<Product>>> {
    let product = View::of(&call, call.object().await?, vec![Operation::any_order()]).await?;
    Ok(WithGraph { product, graph: pipelines(&call, &call.project).await?.graph(&call.name).map(ProductGraph) })
}

fn order_item(all: &Pipelines, order: Arc<Order>) -> Item<Order> {
    Item { etag: order_tag(&order, named(&all.servings, &order.name_any())), object: Arc::unwrap_or_clone(order) }
}

async fn orders(call: Call) -> Answer<List<Item<Order>>> {
    let (orders, all) = (call.list::<Order>().await?, pipelines(&call, &call.project).await?);
    List::page(&call, orders, |order| order.name_any(), |order| order_item(&all, order))
}

async fn order(call: Call) -> Answer<View<Order>> {
    let (order, all) = (call.object::<Order>().await?, pipelines(&call, &call.project).await?);
    let operations = vec![Operation::edit_of(&order), Operation::PromoteOrder(None), Operation::Withdraw];
    Ok(View { item: order_item(&all, order.clone()), ..View::of(&call, order, operations).await? })
}

async fn preparation(call: Call) -> Answer<View<Preparation>> {
    let view = View::of(&call, call.object().await?, Vec::new()).await?;
    // A user who has approved can still ask for changes, and the other way round.
    let mut vote = Can::not("");
    for decision in [Decision::Reject, Decision::Approve] {
        if !vote.allowed {
            vote = Action::new(Operation::Vote(decision, String::new()), &call.project, &call.name).can(&call).await?;
        }
    }
    Ok(View { can: BTreeMap::from([("vote", vote)]), ..view })
}

async fn serving(call: Call) -> Answer<View<Serving>> {
    View::of(&call, call.object().await?, Vec::new()).await
}

async fn deployments(call: Call) -> Answer<Deployments> {
    call.object::<Serving>().await?;
    Ok(Deployments(match call.parameters.get("verify").map(String::as_str) {
        None | Some("false") => pipeline::history(&call.service.store, &call.key()).await?,
        Some("true") => Arc::unwrap_or_clone(call.service.registries.await_verified(&call, &call.name).await?),
        Some(_) => return Err(Problem::bad_request("verify is true or false")),
    }))
}
