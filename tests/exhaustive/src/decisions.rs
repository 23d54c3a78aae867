//! The domain's `load`, `decide` and `verify`, memoized by the content of what they read.
//!
//! ```text
//!   view, now --load, decide--> plan
//!                         \--> live check --verify--> result --decide--> ...    all live reads at one moment
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::FutureExt;
use jiff::Timestamp;
use konfidence_sdk::kernel::{CheckResult, Domain, Facts, LiveChecks, Plan, Reader, Report};
use konfidence_sdk::sim::ServerBug;
use konfidence_sdk_core::promotion::{Check, Inbox, PromotionStore, Promotions, Snapshot, load};

use crate::hash::{hash_of, mix};
use crate::model::Exploration;
use crate::moment::{Kind, Moment, View};
use crate::plan::{Progress, failure_hash};
use crate::server::Server;

/// The input of a decision besides its view.
pub(crate) struct Context<'a> {
    pub(crate) flow: usize,
    pub(crate) now: Timestamp,
    /// The write to a Stage that failed earlier in the pass.
    pub(crate) failure: Option<&'a Report<Promotions>>,
    /// The moments of the templates that a watch has delivered to the inbox (P8).
    pub(crate) watched: &'a [Arc<Moment>],
}

impl Context<'_> {
    pub(crate) fn hash(&self) -> u64 {
        let hash = hash_of(&(self.flow, self.now, self.failure.map(failure_hash)));
        self.watched.iter().fold(hash, |hash, moment| mix(hash, moment.hash))
    }
}

/// The result of one call of `decide`.
#[derive(Clone)]
pub(crate) enum Decision {
    Plan(Arc<Progress>),
    NeedsCheck(Arc<(Input, Check)>),
}

/// What has been read for a decision.
#[derive(Clone)]
pub(crate) struct Input {
    snapshot: Snapshot,
    checks: BTreeMap<Check, CheckResult>,
}

impl Exploration {
    /// Returns the plan that is decided from the newest views.
    pub(crate) fn fresh_plan(&self, live: &View, flow: usize, now: Timestamp) -> Arc<Progress> {
        let context = Context { flow, now, failure: None, watched: &[] };
        self.decide(live.hash(context.hash()), &context, || live.clone(), live).0
    }

    /// Returns the plan that is decided from `view`, and whether it took a live check. `key` identifies view and context.
    pub(crate) fn decide(
        &self,
        mut key: u64,
        context: &Context<'_>,
        view: impl Fn() -> View,
        live: &View,
    ) -> (Arc<Progress>, bool) {
        let mut decision = self.decisions.get_or(key, || self.decide_once(context, self.load(context, &view())));
        let was_checked = matches!(decision, Decision::NeedsCheck(_));
        let cached = self.bug.is_some_and(|bug| bug.serves_live_reads_from_cache()).then(view);
        let live = cached.as_ref().unwrap_or(live);
        loop {
            let (input, check) = match &decision {
                Decision::Plan(progress) => return (Arc::clone(progress), was_checked),
                Decision::NeedsCheck(pending) => &**pending,
            };
            let read = kinds_read(check).iter().fold(key, |key, kind| mix(key, live.of(*kind).hash));
            let (result, highest) = self.live_checks.get_or(read, || verify(input.snapshot.clone(), check, live));
            key = mix(mix(key, (result == CheckResult::Agrees).into()), highest.map_or(u64::MAX, i64::cast_unsigned));
            decision = self.decisions.get_or(key, || {
                let mut input = input.clone();
                input.snapshot.highest = highest;
                input.checks.insert(check.clone(), result);
                self.decide_once(context, input)
            });
        }
    }

    fn load(&self, context: &Context<'_>, view: &View) -> Input {
        let (inbox, flow) = (Inbox::default(), &self.flows[context.flow]);
        view.of(Kind::Config).all().for_each(|config| inbox.saw_config(&config));
        inbox.take_over();
        context.watched.iter().flat_map(|moment| moment.all()).for_each(|template| inbox.saw_template(&template));
        // Reads of this server neither wait nor fail.
        let snapshot = load(&Server::new(view), &inbox, flow).now_or_never().and_then(Result::ok);
        Input { snapshot: snapshot.unwrap_or_else(|| Snapshot::empty(flow.clone())), checks: BTreeMap::new() }
    }

    fn decide_once(&self, context: &Context<'_>, input: Input) -> Decision {
        let failures = context.failure.map(std::slice::from_ref).unwrap_or_default();
        let facts = Facts { checks: &input.checks, failures, ..input.snapshot.facts(context.now) };
        let plan = match Promotions::decide(&facts).map_err(|LiveChecks(mut checks)| checks.pop()) {
            Ok(plan) => plan,
            Err(Some(check)) => return Decision::NeedsCheck(Arc::new((input, check))),
            Err(None) => Plan::default(),
        };
        Decision::Plan(self.plans.start(plan, &input.snapshot, self.scenario.keeps_status))
    }
}

/// Returns the result of a live check, and the highest number if one was read (R12).
fn verify(mut snapshot: Snapshot, check: &Check, live: &View) -> (CheckResult, Option<i64>) {
    let (server, flow) = (Server::new(live), snapshot.key.clone());
    let read = Reader::cached(&server as &dyn PromotionStore).live();
    let result = Promotions::default().verify(&read, &flow, &mut snapshot, check).now_or_never();
    (result.and_then(Result::ok).unwrap_or(CheckResult::Differs), snapshot.highest)
}

/// Returns the kinds on which the result of `check` depends.
fn kinds_read(check: &Check) -> &'static [Kind] {
    match check {
        Check::Owner | Check::Config => &[Kind::Config],
        Check::Initialise => &[Kind::Promotion],
        Check::Source => &[Kind::Template, Kind::Stage, Kind::Landscape],
        Check::Gone(_) => &[Kind::Stage],
        _ => &Kind::ALL,
    }
}
