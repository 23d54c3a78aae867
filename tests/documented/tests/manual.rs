//! A call of each item that the last release's manual names only in prose. Nothing here runs.

use std::sync::Arc;

use futures::StreamExt;
use konfidence_apiserver::ApiServer;
use konfidence_kube::access::{Access, Choice};
use konfidence_kube::process::{Controller, Process};
use konfidence_kube::store::KubeStore;
use konfidence_sdk::application::forecast::{CommandLine, Proposal, Server};
use konfidence_sdk::application::{Applications, Config};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::delivery::{self, Delivery};
use konfidence_sdk::git::{Git, NewApps};
use konfidence_sdk::kernel::{self, Background, KindTable, KindUse, Reader, Runner};
use konfidence_sdk::project::operations::{PushHost, PushRequest};
use konfidence_sdk::project::versions::StageChange;
use konfidence_sdk::project::{Place, Project, ProjectError, Request, SetupRequest, TeardownHost, TestProject};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::registry::{self, Credential, MemoryRegistry, vector};
use konfidence_sdk::sim::{self, Scenario, SimStep, Survey};
use konfidence_sdk::store::{self, FaultyStore, Key, MemoryStore, ObjectStore, RecordingStore, Strict, conformance};
use konfidence_sdk::text::OneLine;
use konfidence_sdk::upgrade::{UpgradeRefusal, UpgradeSettings, Upgrades};
use konfidence_sdk::{Timestamp, Value, json};
use konfidence_types::{SourceRef, Stage, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
#[expect(unused_imports, reason = "the manual gives only their names")]
use {
    konfidence_git::GitProgram,
    konfidence_registry::{CloudProvider, DockerLogin, HelmProgram, RustCrypto},
    konfidence_sdk::application::{chart, preflight, setup},
    konfidence_sdk::async_trait,
    konfidence_sdk::project::ProjectOverlay,
    konfidence_sdk::sim::{FaultProfile, Plug, kratix::Kratix, upgrade::Fleet},
    konfidence_sdk::store::StaleStore,
    konfidence_types::extension,
};

type Done = Result<(), Box<dyn std::error::Error>>;

/// docs/embedding.md, "Act for a user", and docs/git/approvals.md.
async fn act_for_a_user(client: kube::Client, now: Timestamp) -> Done {
    let clock: Arc<dyn Clock> = Arc::new(now);
    let shop = Project::open(KubeStore::direct(client), "shop").with_clock(clock);
    let anna = Request::by("anna").dry_run(true);
    shop.status().await?;
    shop.versions().await?;
    for review in shop.candidates(Place { landscape: "prod", name: "cart" }).await? {
        let _ =
            (&review.configuration, shop.candidate(Place { landscape: "prod", name: "cart" }, &review.version).await?);
        shop.approve_version(Place { landscape: "prod", name: "cart" }, &review.version, &anna).await?;
    }
    shop.review_stage("prod", &[]).await?;
    shop.approve_stage("prod", &[], "code", &anna).await?;
    if let Err(ProjectError::FeatureMissing { .. } | ProjectError::ReviewChanged { .. }) =
        shop.approve("to-prod-1", &anna).await
    {
        shop.reject("to-prod-1", &anna).await?;
    }
    shop.promote("to-prod", "1.4.0", &anna).await?;
    shop.retry("to-prod-1", &anna).await?;
    shop.roll_back(Place { landscape: "eu", name: "prod" }, None, &anna).await?;
    shop.abort(Place { landscape: "eu", name: "prod" }, &anna).await?;
    shop.retry_stage(Place { landscape: "eu", name: "prod" }, &anna).await?;
    Ok(())
}

/// docs/embedding.md, the further rows of the table of methods.
async fn gates_and_flows(shop: &Project<MemoryStore>, prod: Place<'_>) -> Done {
    let anna = Request::by("anna").in_groups(["leads"]).comment("an outage").lasting("1h".parse()?);
    Project::list(shop.store()).await?;
    let _ = shop.status().await?.gates("to-prod-1").iter().map(|gate| &gate.votes);
    let _: Option<Result<StageChange, _>> = shop.changes().await?.next().await;
    shop.pause_rollout(prod, &anna).await?;
    shop.continue_rollout(prod, None, &anna).await?;
    let _ = shop.freeze(prod, &anna).await?.warnings;
    shop.unfreeze(prod, &anna).await?;
    shop.freeze_landscape("prod", &anna).await?;
    shop.unfreeze_landscape("prod", &anna).await?;
    shop.lift("holidays", &anna).await?;
    shop.override_gates(prod, Some("to-prod-1"), &["soak"], &anna).await?;
    shop.override_version(prod, &["soak"], &anna).await?;
    shop.report(prod, "e2e", "1.4.0", true, &anna).await?;
    shop.suspend("to-prod", &anna).await?;
    shop.resume("to-prod", &anna).await?;
    if let Err(ProjectError::ConsentRequired { .. }) = shop.release("to-prod", &anna).await {}
    Ok(())
}

/// docs/embedding.md, "Test your program".
async fn test_your_program(shop: &TestProject, prod: Place<'_>) -> Done {
    shop.answer_checks(|_| Err("no answer".into()));
    shop.crash(prod, "v2").await?;
    let _ = (shop.git(), store::narrowed::<Stage>(&json!({})));
    Ok(())
}

async fn set_up_and_push(
    shop: &Project<MemoryStore>,
    (setup, push, config): (&SetupRequest, &PushRequest, &Config),
    (git, new_apps): (&dyn Git, NewApps),
    host: &(impl TeardownHost + PushHost),
) -> Done {
    shop.set_up(&shop.plan_setup(setup, host).await?, host).await?;
    shop.tear_down(&shop.plan_teardown("konfidence-system", "konfidence").await?, git, host).await?;
    new_apps.over(shop.store().clone());
    shop.push(push, host).await?;
    shop.hotfix("prod", push, host).await?;
    PushHost::examine(host, config, &[]).await?;
    Ok(())
}

/// docs/embedding.md, "Run the rules".
async fn run_the_rules(store: MemoryStore, settings: delivery::Settings, changed: Value) -> Done {
    let (promotions, flow) = (Promotions::over(store.clone()), Key::new("shop", "to-prod"));
    promotions.reconcile(&flow).await?;
    promotions.explain(&flow).await?;
    promotions.approve(&Key::new("shop", "to-prod-1"), "anna").await?;
    promotions.reject(&Key::new("shop", "to-prod-1"), "anna", "too slow").await?;
    let mut runner = Runner::new(&promotions, store.clone());
    runner.run_until_idle().await?;
    runner.changed().await;
    let _: Option<Timestamp> = runner.wake_up();
    KindTable::<Promotions>::default().affected(&Reader::cached(promotions.store()), changed).await?;
    Delivery::over(store, settings);
    println!("{}", OneLine("a text"));
    Ok(())
}

/// docs/embedding.md, "Applications".
async fn applications(proposal: Proposal, server: &dyn Server) -> Done {
    kernel::permissions(&Applications::default());
    proposal.on_cluster(server).await?;
    CommandLine::parse(vec!["helm".into(), "upgrade".into()])?.dry_run();
    Ok(())
}

/// docs/embedding.md, "Upgrades".
async fn upgrades(store: MemoryStore, plan: &konfidence_types::upgrade::UpgradePlan) -> Done {
    let upgrades = Upgrades::over(store, UpgradeSettings::default());
    upgrades.reconcile(&Key::cluster("ovens")).await?;
    upgrades.explain(&Key::cluster("ovens")).await?;
    upgrades.preview(plan).await?;
    let approved: Result<_, UpgradeRefusal> = upgrades.approve_group(&Key::cluster("run"), "prod", "anna", None).await;
    let _ = approved.map(|edited| (edited.object, edited.changed));
    Ok(())
}

/// docs/embedding.md, "Stores of your own".
async fn stores(subject: &impl conformance::Subject) {
    conformance::run(subject).await;
    RecordingStore::new(FaultyStore::new(MemoryStore::new(), 1));
}

/// docs/testing.md, the embedded server.
async fn embedded_server(listener: tokio::net::TcpListener, now: Timestamp) -> Done {
    let server = ApiServer::builder().our_kinds().crds([]).clock(now).build()?;
    let _ = server.service();
    MemoryStore::over(server.engine().clone()).insert_raw::<Stage>(json!({}))?;
    server.engine().compact(1);
    Ok(server.serve(listener, async {}).await?)
}

/// docs/testing.md, the simulator.
fn simulator(config: VectorPromotionConfig, script: &mut sim::promotion::Script, cluster: &sim::Cluster) {
    let mut scenario = Scenario::of("shop", vec![config]).with(&[]).randomized(1);
    scenario.resyncs = false;
    let _ = (sim::run(&scenario, 1, 100), sim::replay(&scenario, &[SimStep::Settle { healthy: 0 }]));
    Survey::of(1, 100).run(Scenario::random);
    let _ = (script.disturb(1, 100), script.settle(), cluster.cut_link(true));
}

/// docs/add-a-domain.md.
async fn add_a_domain(store: MemoryStore, background: &Background<Key<Stage>>) -> Done {
    kernel::permissions(&Promotions::default());
    let _ = (kernel::check_reading::<Promotions>(), Controller::new(Promotions::default()));
    let _ = KindUse::<Stage, Promotions>::live().reading(&["/spec"]);
    store.get(&Key::<Strict<Stage>>::new("eu", "prod")).await?;
    let _ = background.spawn([Key::new("eu", "prod")], async {}).state();
    background.wake(Key::new("eu", "prod"));
    Ok(())
}

/// The READMEs of the crates.
async fn readmes() -> Done {
    let client = Access::find(&Choice::default())?.connect("weekend")?;
    Process::new(client).with(Promotions::default()).run(&tokio_util::sync::CancellationToken::new()).await;

    let login = registry::Access::default().with_credential(Credential::password("ci", "a token"));
    let (http, reference) = (konfidence_registry::HttpRegistry::default(), "registry.example/shop/vector:1".parse()?);
    for component in vector::read(&http, &login, &reference).await?.vector.content.components {
        println!("{} {} {}", component.name, component.version, component.digest);
    }
    let _ = konfidence_registry::server::router(MemoryRegistry::new(), "registry.example");

    let spec = VectorPromotionConfigSpec::new(SourceRef::template("shop"), TargetRef::stage("eu", "dev"));
    VectorPromotionConfig::new("shop-to-dev", spec);
    Ok(())
}
