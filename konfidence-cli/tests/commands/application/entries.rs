//! One table of cases through the SDK on a `MemoryStore`, through the command, and through the API (D290).

use std::time::Duration;

use konfidence_registry::HttpRegistry;
use konfidence_sdk::project::operations::{PushHost, PushRequest};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Place, Project, ProjectError, Request};
use konfidence_sdk::registry::{Keyring, Logins, Registry};
use konfidence_sdk::store::{MemoryStore, Namespace, Object};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::policy::{GateRecord, StagePolicy};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use serde_json::{Value, json};

use self::Call::{Approve, Hotfix, Name, Push, Retry, RollBack};
use super::Work;
use super::hotfixes::shop;

#[derive(Clone, Copy, Debug)]
enum Call {
    /// The promotion and the comment.
    Approve(&'static str, &'static str),
    /// An image and its tag, which is also the version.
    Push(&'static str, &'static str),
    /// A component and its tag, through git.
    Name(&'static str, &'static str),
    /// The stage, which gets `web:2`.
    Hotfix(&'static str),
    /// Both are about version 4 in `prod`.
    RollBack,
    Retry,
}

/// Each call with its version, which is empty if assembly chooses it, or its refusal, and the script that leads to the next.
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

/// Stands for the promotion that waits. Its number depends on whether dev had recorded its versions when it was first offered (V47).
const WAITING: &str = "";

const THROUGH_GIT: [(Call, Result<&str, &str>, &str); 7] = [
    (Name("web", "1"), Ok(""), "konfidence push --image web=1 --wait --timeout 60s"),
    (Name("web", "2"), Ok(""), "has dev web:2; waits to-prod-3; konfidence rollback stage/dev -m slow --wait"),
    (
        Approve("to-prod-3", ""),
        Err("which dev/dev has rolled back"),
        "konfidence status | grep '^web ' | grep -v '2 waits'",
    ),
    (Name("web", "2"), Err("or pass --allow-rolled-back"), HOTFIX),
    (Approve(WAITING, ""), Err("would take the hotfix cart=2 out of prod"), ""),
    (Approve(WAITING, "replaces cart=2"), Ok(""), "has prod web:2; has prod cart:1"),
    (Name("shoes", "1"), Err("--image cannot set shoes"), ""),
];

/// Adopts a commit in `prod`, and releases the rolled-back tag to `dev` again.
const HOTFIX: &str = "git pull -q; sed -i s/cart:1/cart:2/ prod.yaml; git commit -qam hotfix; git push -q
    kubectl -n shop-prod-stage wait stage/prod --for condition=ChangedByHand
    konfidence promote to-prod git//versions:cart=2,web=1; konfidence approve to-prod-4 -m adopted --wait
    kubectl -n shop-prod-stage wait stage/prod --for condition=Ready
    konfidence push --image web=2 --allow-rolled-back --wait
    timeout 120 sh -c 'until kubectl -n shop get vectorpromotions -o json | grep -q doubts.*has.reverted; do sleep 0.1; done'
    timeout 120 sh -c 'until kubectl -n shop get vectorpromotions | grep -q Waiting; do sleep 0.1; done'";

fn shop_in_git() -> Option<Work> {
    let work = Work::with(&[]).filter(|_| real_apiserver::tools::has(&["git"], "promotion through git"))?;
    let work = work.serving_with("--simulate-git");
    work.sh(r#"git config --global user.name shop; git config --global user.email shop@example.com
        git init -q --bare -b main origin; git init -q -b main; git remote add origin "$PWD/origin"
        for stage in dev prod; do for name in cart web; do echo "$name: {image: $R/$name:1}"; done >$stage.yaml; done
        git add dev.yaml prod.yaml; git commit -qm begin; git push -qu origin main
        for image in web:1 web:2 cart:1 cart:2; do oras push --plain-http --annotation v=$image $R/$image; done
        konfidence init --registry http://$R --git dev=dev.yaml --git prod=prod.yaml
        sed -i 's/^  prod:/&\n    soak: 0s/' konfidence.yaml; echo 'pushers: ci' >>konfidence.yaml; konfidence setup --yes
        kubectl -n shop get rolebinding konfidence-pusher -o yaml | grep 'name: ci'"#)
        .ok();
    Some(work)
}

const WAITS: &str =
    "serves() { kubectl -n shop-$1 wait stage $1 --for jsonpath={.status.active.vector}=http://$R/vector:$2
        kubectl -n shop-$1 wait stage $1 --for condition=Ready; }
    waits() { kubectl -n shop wait vectorpromotion $1 --for create; }
    has() { timeout 120 sh -c \"until git -C origin show main:$1.yaml | grep -q $2; do sleep 0.1; done\"
        kubectl -n shop-$1-stage wait stage $1 --for condition=Ready; }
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
        copy::<DeploymentTarget>,
    ] {
        kind(work, &store, &mut uids);
    }
    let registry = work.dev.as_ref().unwrap().registry.clone();
    async move { call_sdk(&Project::open(store, "shop"), &registry, call).await.map_err(|error| error.to_string()) }
}

async fn call_sdk(shop: &Project<MemoryStore>, registry: &str, call: Call) -> Result<String, ProjectError> {
    let (anna, host) = (Request::by("anna"), Embedder(HttpRegistry::default(), Keyring::default()));
    let request = |name: &str, tag: &str| {
        let mut request = PushRequest::default();
        request.images = vec![(name.into(), format!("{registry}/shop/{name}:{tag}"))];
        // No controller assembles a vector in the copy.
        request.is_dry_run = matches!(call, Name(..));
        request.version = (!request.is_dry_run).then(|| tag.into());
        request
    };
    Ok(match call {
        Approve(name, comment) => {
            // If the dry run wrote, the approval would be refused as a repetition.
            let rehearsed = shop.approve(name, &anna.clone().comment(comment).dry_run(true)).await;
            let approved = shop.approve(name, &anna.comment(comment)).await;
            assert_eq!(rehearsed.is_ok(), approved.as_ref().is_ok_and(|it| it.changed));
            approved?.promotion.spec.vector.clone()
        }
        Push(name, tag) | Name(name, tag) => shop.push(&request(name, tag), &host).await?.vector,
        Hotfix(stage) => shop.hotfix(stage, &request("web", "2"), &host).await?.vector,
        RollBack => {
            let request = anna.comment("slow").reviewed("4");
            let rehearsed =
                shop.roll_back(Place { landscape: "prod", name: "prod" }, None, &request.clone().dry_run(true)).await?;
            assert_eq!(
                shop.roll_back(Place { landscape: "prod", name: "prod" }, None, &request).await?.overridden,
                rehearsed.overridden
            );
            rehearsed.promotion.spec.vector.clone()
        }
        Retry => shop.retry_stage(Place { landscape: "prod", name: "prod" }, &anna).await?.spec.vector.clone(),
    })
}

fn by_command(work: &Work, call: Call) -> Answer {
    let words = match call {
        Approve(name, "") => format!("approve {name}"),
        Approve(name, comment) => format!("approve {name} -m '{comment}'"),
        Push(name, tag) => format!("push --project shop --image {name}=$R/{name}:{tag} --version {tag}"),
        Name(name, tag) => format!("push --image {name}={tag}"),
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
        Push(..) | Name(..) | Hotfix(_) => return by_command(work, call),
    };
    let headers = "-H 'If-Match: *' -H 'Konfidence-As: anna' -H 'Content-Type: application/json'";
    let reply = work
        .sh(&format!("curl -sS http://{}/konfidence/v1/projects/shop/{path} {headers} -d '{body}'", work.console))
        .ok();
    assert_eq!(reply.contains(r#"type \"replaces"#), reply.contains("hotfix-at-stake"), "{reply}");
    reply.parse::<Value>().unwrap()["object"]["spec"]["vector"].as_str().map(str::to_owned).ok_or(reply)
}

#[tokio::test(flavor = "multi_thread")]
async fn d290_the_sdk_the_command_and_the_api_agree() {
    let Some((one, other)) = shop().zip(shop()) else { return };
    agree(one, other, &CASES).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn d290_v25_they_agree_through_git_too() {
    let Some((one, other)) = shop_in_git().zip(shop_in_git()) else { return };
    agree(one, other, &THROUGH_GIT).await;
}

fn with_name(work: &Work, call: Call) -> Call {
    let Approve(WAITING, comment) = call else { return call };
    let name = work.sh(
        r#"kubectl -n shop get vectorpromotions -o 'jsonpath={.items[?(@.status.state=="Waiting")].metadata.name}'"#,
    );
    let name = name.ok();
    // A new release of what dev has rolled back needs its own consent.
    let vector = work.sh(&format!("kubectl -n shop get vectorpromotion {name} -o jsonpath={{.spec.vector}}")).ok();
    let version = vector.rsplit(':').next().filter(|_| !comment.is_empty()).unwrap_or_default();
    Approve(name.leak(), format!("{comment} {version}").leak().trim_end())
}

async fn agree(one: Work, other: Work, cases: &[(Call, Result<&str, &str>, &str)]) {
    for &(call, expected, then) in cases {
        let [first, second] = [&one, &other].map(|work| with_name(work, call));
        let answers = [Box::pin(by_sdk(&one, first)).await, by_command(&one, first), by_api(&other, second)];
        let fits = |answer: &Answer| match expected {
            Ok("") => answer.is_ok(),
            Ok(version) => answer.as_ref().is_ok_and(|vector| vector.ends_with(&format!("vector:{version}"))),
            Err(text) => answer.as_ref().is_err_and(|refusal| refusal.contains(text)),
        };
        assert!(answers.iter().all(fits), "{call:?} is not {expected:?}: {answers:#?}");
        for work in [&one, &other] {
            work.sh(&format!("{WAITS}\n{then}")).ok();
        }
    }
}
