//! The simulator: deterministic runs of a domain in virtual time, with faults, and stand-ins for Argo CD and Kratix.
//!
//! The stand-ins need only the feature `stand-ins`, and all else needs `sim`.
//!
//! A `World` holds one store, several active controllers and the actors around them. A domain enters through a `Plug`,
//! which provides its actors and its `Checker`. A `Scenario` sets what users do and which faults occur. `run` chooses the
//! steps from a seed, and shrinks a violation to a short `Counterexample`. A `Survey` runs many seeds, and `replay` given
//! steps:
//!
//! ```
//! # #[cfg(feature = "sim")] {
//! use konfidence_sdk::sim::{Scenario, SimStep, Survey, replay};
//!
//! let flow = Scenario::named("automatic").unwrap();
//! let report = Survey::of(2_000, 7).run(|seed| flow.clone().randomized(seed));
//! assert!(report.counterexample.is_none() && report.statistics.steps >= 2_000);
//!
//! let trace = replay(&flow, &[
//!     SimStep::Begin { controller: 0, key: 0 },
//!     SimStep::Read { controller: 0, key: 0 },
//!     SimStep::Turn { controller: 0, key: 0, fault: None },
//!     SimStep::Turn { controller: 0, key: 0, fault: None },
//!     // The config has its number base; the controller restarts with a cache that does not show it.
//!     SimStep::Crash { controller: 0, ages: vec![0, 1] },
//!     SimStep::Settle { healthy: 2 },
//! ]);
//! println!("{}", trace.unwrap());
//! # }
//! ```

#[cfg(feature = "sim")]
pub use konfidence_sdk_sim::{
    Author, Checker, Cluster, Counterexample, FaultProfile, IncomingWrite, InjectedFault, KeyOf, Observed, Plug,
    Scenario, ServerBug, SimStep, SimStore, Statistics, Survey, SurveyReport, Trace, UserOperation, Violation, World,
    replay, run, violates,
};

pub mod argocd {
    //! A simulated Argo CD, which reports on Applications and deploys nothing.
    //!
    //! ```
    //! use konfidence_sdk::clock::ManualClock;
    //! use konfidence_sdk::sim::argocd::ArgoCd;
    //! use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
    //! use konfidence_sdk::{SignedDuration, Timestamp, json, types::pipeline::argocd::Application};
    //!
    //! # futures::executor::block_on(async {
    //! let (store, clock, key) = (MemoryStore::new(), ManualClock::new(Timestamp::UNIX_EPOCH), Key::new("argocd", "till"));
    //! let spec = json!({"source": {"targetRevision": "sha256:0"}});
    //! store.insert_raw::<Application>(json!({"metadata": {"namespace": "argocd", "name": "till"}, "spec": spec}))?;
    //!
    //! let argocd = ArgoCd::default().over(store.clone()).with_clock(clock.clone());
    //! argocd.reconcile(&key).await?;
    //! clock.advance(SignedDuration::from_secs(3));
    //! argocd.reconcile(&key).await?;
    //! let application: std::sync::Arc<Application> = store.get(&Key::new("argocd", "till")).await?.unwrap();
    //! assert_eq!(application.status.as_ref().unwrap().health.status, "Healthy");
    //! # Ok::<(), Box<dyn std::error::Error>>(())
    //! # }).unwrap();
    //! ```

    pub use konfidence_sdk_sim::argocd::ArgoCd;
}

pub mod kratix {
    //! A simulated Kratix, which upgrades resources when their bindings change.
    //!
    //! ```
    //! use konfidence_sdk::sim::kratix::{Behaviour, Kratix, binding, revision};
    //! use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
    //! use konfidence_sdk::{json, types::kratix::ResourceBinding};
    //!
    //! # futures::executor::block_on(async {
    //! let store = MemoryStore::new();
    //! store.create(&revision("oven", "v2")).await?;
    //! let mut deck = binding("bakery", "deck", "oven", "v1");
    //! deck.spec.version = "v2".into();
    //! store.insert_raw::<ResourceBinding>(json!(deck))?;
    //!
    //! let kratix = Kratix::new(Behaviour::default().with_attempts("0s succeeds")?).over(store.clone());
    //! kratix.reconcile(&Key::of(&deck)).await?;
    //! assert_eq!(store.get(&Key::of(&deck)).await?.unwrap().applied_version(), "v2");
    //! # Ok::<(), Box<dyn std::error::Error>>(())
    //! # }).unwrap();
    //! ```

    pub use konfidence_sdk_sim::kratix::{Behaviour, Kratix, binding, revision};
}

#[cfg(feature = "sim")]
pub mod promotion {
    //! Promotion in the simulator.
    //!
    //! [`Scenario::of`](crate::sim::Scenario::of) takes configs; the objects that they refer to are created with the world.
    //! [`run`](crate::sim::run) chooses the steps at random, and a [`Script`] lets the caller choose them.
    //!
    //! ```
    //! use konfidence_sdk::sim::promotion::UserAction;
    //! use konfidence_sdk::sim::{Scenario, run};
    //! use konfidence_sdk::types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
    //!
    //! let mut config = VectorPromotionConfig::new(
    //!     "menu-to-dev",
    //!     VectorPromotionConfigSpec::new(SourceRef::template("menu"), TargetRef::stage("eu", "dev")),
    //! );
    //! config.metadata.namespace = Some("bakery".into());
    //!
    //! let flow = Scenario::of("my flow", vec![config]).with(&[(UserAction::EditStage, 1)]);
    //! for seed in 0..5 {
    //!     let statistics = run(&flow, seed, 100).unwrap_or_else(|counterexample| panic!("{counterexample}"));
    //!     assert!(statistics.writes > 0);
    //! }
    //! ```

    pub use konfidence_sdk_sim::promotion::{Flows, Script, ScriptError, Timeline, UserAction};
}

#[cfg(feature = "sim")]
pub mod upgrade {
    //! Upgrades in the simulator: five ovens, the simulated Kratix, and plans that move the ovens to `v2`.
    //!
    //! ```
    //! use konfidence_sdk::sim::{run, upgrade::Fleet};
    //!
    //! let statistics = run(&Fleet::scenario(7), 7, 100).unwrap();
    //! assert!(statistics.writes > 0);
    //! ```

    pub use konfidence_sdk_sim::upgrade::Fleet;
}
