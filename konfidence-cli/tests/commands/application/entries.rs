//! One table of cases through the SDK on a `MemoryStore`, through the command, and through the API (D290).

use std::time::Duration;

use konfidence_registry::HttpRegistry;
use konfidence_sdk::policy::{Policies, StageName};
use konfidence_sdk::project::operations::{Operations, PushHost, PushRequest};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::promotion::{Promotions, RollbackRequest};
use konfidence_sdk::registry::{Keyring, Logins, Registry};
use konfidence_sdk::store::{MemoryStore, Namespace, Object};
use konfidence_types::policy::{Author, GateRecord, StagePolicy};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use serde_json::{Value, json};

use self::Call::{Approve, Hotfix, Push, Retry, RollBack};
use super::Work;
use super::hotfixes::shop;

#[derive(Clone, Copy, Debug)]
enum Call {
    /// The promotion and the comment.
    Approve(&'static str, &'static str),
    /// An image and its tag, which is also the version.
    Push(&'static str, &'static str),
    /// The stage, which gets `web:2`.
    Hotfix(&'static str),
    /// Both are about version 4 in `prod`.
    RollBack,
    Retry,
}

/// Each call with its version or its refusal, and the script that leads to the next.
const CASES: [(Call, Result<&str, &str>, &str); 11] = [
    (Hotfix("dev"), Err("dev needs no approval"), ""),
    (Hotfix("prod"), Ok("2-hotfix.prod"), "waits to-prod-4"),
    (Approve("to-prod-4", ""), Ok("2-hotfix.prod"), "serves prod 2-hotfix.prod"),
    (Push("cart", "9"), Err("cart:9 does not exist"), ""),
    (Push("cart", "4"), Ok("4"), "serves dev 4; waits to-prod-5"),
    (Approve("to-prod-5", ""), Err("is not known to have the hotfix 2-hotfix.prod"), ""),
    (Approve("to-prod-5", "replaces 2-hotfix.prod"), Ok("4"), "serves prod 4"),
    (Retry, Err("no such aborted rollout"), ""),
    (RollBack, Ok("2-hotfix.prod"), "serves prod 2-hotfix.prod"),
    (RollBack, Err("has changed since you read it"), "needs_no_approval"),
    (Push("web", "3"), Err("confirm it with --allow-rolled-back"), ""),
];

const WAITS: &str =
    "serves() { kubectl -n shop-$1 wait stage $1 --for jsonpath={.status.active.vector}=http://$R/vector:$2
        kubectl -n shop-$1 wait stage $1 --for condition=Ready; }
    waits() { kubectl -n shop wait vectorpromotion $1 --for create; }
    needs_no_approval() { kubectl -n shop patch stagepolicy prod --type merge -p 'spec: {lifted: true}'
        kubectl -n shop patch vectorpromotionconfig to-prod --type merge -p 'spec: {requireApproval: false}'; }";

/// The vector of the result, or the message of the refusal.
type Answer = Result<String, String>;

struct Embedder(HttpRegistry, Keyring);

impl PushHost for Embedder {
    fn registry(&self) -> (&dyn Registry, &dyn Logins) {
        (&self.0, &self.1)
    }

    async fn user(&self) -> Result<String, PushesError> {
        Ok("anna".into())
    }

    async fn pause(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }
}

/// Objects refer to earlier ones by their uids, which the store gives anew.
fn copy<K: Object>(work: &Work, store: &MemoryStore, uids: &mut Vec<[String; 2]>) {
    let list = work.sh(&format!("curl -sS {}{}", work.dev.as_ref().unwrap().url, K::url_path(&(), None))).ok();
    for object in list.parse::<Value>().unwrap()["items"].as_array().unwrap() {
        let mut object: Value =
            uids.iter().fold(object.to_string(), |text, [old, new]| text.replace(old, new)).parse().unwrap();
        object["metadata"].as_object_mut().unwrap().remove("resourceVersion");
        let stored = store.insert_raw::<K>(object.clone()).unwrap();
        uids.push([&object, &*stored].map(|it| it["metadata"]["uid"].as_str().unwrap().into()));
    }
}

/// Calls the SDK on a copy of the server's objects. Its future has to be one that a server can spawn.
fn by_sdk(work: &Work, call: Call) -> impl Future<Output = Answer> + Send {
    let (store, mut uids) = (MemoryStore::new(), Vec::new());
    for kind in [
        copy::<Landscape>,
        copy::<Namespace>,
        copy::<VectorTemplate>,
        copy::<Stage>,
        copy::<VectorPromotionConfig>,
        copy::<VectorPromotion>,
        copy::<StagePolicy>,
        copy::<GateRecord>,
    ] {
        kind(work, &store, &mut uids);
    }
    let registry = work.dev.as_ref().unwrap().registry.clone();
    async move {
        let shop = Operations::new(&store, Promotions::over(store.clone()), Policies::over(store.clone()), "shop");
        let (anna, prod) = (Author::new("anna", Vec::new()), StageName::new("shop", "prod", "prod"));
        let host = Embedder(HttpRegistry::default(), Keyring::default());
        let request = |name: &str, tag: &str| {
            let mut request = PushRequest::default();
            (request.images, request.version) =
                (vec![(name.into(), format!("{registry}/shop/{name}:{tag}"))], Some(tag.into()));
            request
        };
        let mut from = RollbackRequest::default();
        from.from = Some("4".into());
        Ok(match call {
            Approve(name, comment) => shop
                .approve(name, None, &anna, comment)
                .await
                .map_err(|it| it.to_string())?
                .promotion
                .spec
                .vector
                .clone(),
            Push(name, tag) => {
                shop.push(&request(name, tag), &host).await.map_err(|it| it.to_string())?.candidate.origin.vector
            }
            Hotfix(stage) => {
                shop.hotfix(stage, &request("web", "2"), &host)
                    .await
                    .map_err(|it| it.to_string())?
                    .candidate
                    .origin
                    .vector
            }
            RollBack => shop
                .roll_back(&prod, &from, &anna, "slow")
                .await
                .map_err(|it| it.to_string())?
                .promotion
                .spec
                .vector
                .clone(),
            Retry => shop.retry(&prod, None, None, &anna).await.map_err(|it| it.to_string())?.spec.vector.clone(),
        })
    }
}

fn by_command(work: &Work, call: Call) -> Answer {
    let words = match call {
        Approve(name, "") => format!("approve {name}"),
        Approve(name, comment) => format!("approve {name} -m '{comment}'"),
        Push(name, tag) => format!("push --project shop --image {name}=$R/{name}:{tag} --version {tag}"),
        Hotfix(stage) => format!("push --hotfix {stage} --image web=$R/web:2 --version 2"),
        RollBack => "rollback stage/prod --from 4 -m slow".into(),
        Retry => "retry stage/prod".into(),
    };
    let ended = work.sh(&format!("konfidence {words} --as anna -o json"));
    let printed: Value = ended.stdout.parse().map_err(|_| ended.stderr)?;
    Ok(printed.get("spec").unwrap_or(&printed)["vector"].as_str().unwrap().into())
}

/// The API has no route for a push.
fn by_api(work: &Work, call: Call) -> Answer {
    let vector = format!("http://{}/shop/vector:4", work.dev.as_ref().unwrap().registry);
    let (path, body) = match call {
        Approve(name, comment) => (format!("promotions/{name}/approve"), json!({"comment": comment})),
        RollBack => ("stages/prod/prod/rollback".into(), json!({"from": vector, "reason": "slow"})),
        Retry => ("stages/prod/prod/retry".into(), json!({"vector": vector})),
        Push(..) | Hotfix(_) => return by_command(work, call),
    };
    let headers = "-H 'If-Match: *' -H 'Konfidence-As: anna' -H 'Content-Type: application/json'";
    let reply = work
        .sh(&format!("curl -sS http://{}/konfidence/v1/projects/shop/{path} {headers} -d '{body}'", work.console))
        .ok();
    assert_eq!(reply.contains("is not known to have the hotfix"), reply.contains("hotfix-at-stake"), "{reply}");
    reply.parse::<Value>().unwrap()["object"]["spec"]["vector"].as_str().map(str::to_owned).ok_or(reply)
}

#[tokio::test(flavor = "multi_thread")]
async fn d290_the_sdk_the_command_and_the_api_agree() {
    let Some((one, other)) = shop().zip(shop()) else { return };
    for (call, expected, then) in CASES {
        let answers = [Box::pin(by_sdk(&one, call)).await, by_command(&one, call), by_api(&other, call)];
        let fits = |answer: &Answer| match expected {
            Ok(version) => answer.as_ref().is_ok_and(|vector| vector.ends_with(&format!("vector:{version}"))),
            Err(text) => answer.as_ref().is_err_and(|refusal| refusal.contains(text)),
        };
        assert!(answers.iter().all(fits), "{call:?} is not {expected:?}: {answers:#?}");
        for work in [&one, &other] {
            work.sh(&format!("{WAITS}\n{then}")).ok();
        }
    }
}
