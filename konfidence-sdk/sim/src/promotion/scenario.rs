//! Scenarios of promotion: which flows exist, and what users do to them.

use std::sync::LazyLock;

use konfidence_types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};

use super::{Flows, UserAction as A};
use crate::Scenario;
use crate::kernel::random::Random;

impl Scenario<Flows> {
    /// Creates a scenario without faults in which sources change and users approve. The world creates what the configs
    /// refer to: templates, Landscapes with the managed namespace `<project>-<landscape>`, and Stages without a vector.
    pub fn of(name: impl Into<String>, configs: Vec<VectorPromotionConfig>) -> Self {
        Self::new(name, Flows { configs, ..Flows::default() }).with(&[(A::Assemble, 4), (A::Approve, 4)])
    }

    /// Returns the scenarios that the tests of this crate run.
    pub fn all() -> Vec<Self> {
        let template = || SourceRef::template("menu");
        let to = |stage| TargetRef::stage("eu", stage);
        let dev = || config("menu-to-dev", template(), to("dev"));
        let test = || config("dev-to-test", SourceRef::stage("eu", "dev"), to("test"));
        let churn: &[(A, u32)] = &[(A::EditStage, 2), (A::ToggleStage, 2), (A::StripRecord, 1)];
        let noise: &[(A, u32)] = &[(A::TouchStage, 1), (A::TouchPromotion, 1)];
        let mut capped = dev();
        capped.spec.keep_last_promotions = 1;
        capped.spec.ttl_after_finished = "10m".parse().ok();
        let us = TargetRef::stage("us", "dev");
        let mut gated = dev();
        gated.spec.require_approval = Some(true);
        let approve_only = vec![(A::Assemble, 2), (A::Approve, 2)];
        let everything: Vec<_> = A::ALL.iter().map(|action| (*action, 1)).collect();
        vec![
            Self { actions: vec![(A::Assemble, 1)], ..Self::of("automatic", vec![dev()]) },
            Self { actions: approve_only, ..Self::of("approval", vec![gated.clone()]) },
            Self::of("approval and rejection", vec![dev(), test()]).with(&[(A::Reject, 1), (A::EditStage, 1)]),
            Self::of("Stage churn", vec![dev()]).with(churn).with(noise),
            Self::of("clean-up", vec![capped.clone()]).with(&[
                (A::Tune, 1),
                (A::EditPromotion, 1),
                (A::Hold, 1),
                (A::EditStage, 1),
            ]),
            Self::of("re-created config", vec![dev()]).with(&[(A::ToggleConfig, 3), (A::HandMake, 2)]),
            Self::of("re-created config, approval", vec![gated.clone()]).with(&[
                (A::ToggleConfig, 3),
                (A::HandMake, 2),
                (A::DeletePromotion, 1),
            ]),
            Self::of("hand-made", vec![dev()]).with(&[(A::HandMake, 4), (A::DeletePromotion, 1)]).with(churn),
            Self::of(
                "two configs on one Stage",
                vec![dev(), config("other-to-dev", SourceRef::template("other"), to("dev"))],
            )
            .with(&[(A::EditStage, 1)]),
            Self::of("repointed", vec![dev(), config("other-to-test", SourceRef::template("other"), to("test"))])
                .with(&[(A::Repoint, 3), (A::ToggleStage, 1)]),
            Self::of("suspended", vec![dev(), test()]).with(&[(A::Suspend, 4), (A::ToggleLandscape, 1)]),
            Self::of("refusing Stage", vec![dev()]).with(&[(A::Refuse, 3), (A::ToggleStage, 1)]).with(noise),
            Self::of("missing references", vec![dev(), test()]).with(&[
                (A::ToggleLandscape, 2),
                (A::ToggleTemplate, 1),
                (A::ToggleStage, 2),
                (A::Hold, 1),
            ]),
            Self::of("by hand", vec![dev(), test()]).with(&[
                (A::Promote, 2),
                (A::Retry, 2),
                (A::Release, 1),
                (A::Reject, 1),
                (A::EditStage, 1),
            ]),
            Self { actions: everything, ..Self::of("everything", vec![dev(), test()]) },
            Self::of("bursts", vec![gated]).with(&[(A::Burst, 3), (A::Reject, 1), (A::TouchSource, 1)]),
            Self::of("changing gates", vec![dev(), test()]).with(&[(A::Gate, 3), (A::Burst, 1)]),
            Self::of("names held by others", vec![dev(), test()]).with(&[
                (A::TakeName, 4),
                (A::EditStage, 1),
                (A::DeletePromotion, 1),
            ]),
            Self::of("unreadable objects", vec![dev(), test()]).with(&[
                (A::Corrupt, 4),
                (A::EditStage, 1),
                (A::DeletePromotion, 1),
            ]),
            Self::of("moving Landscapes", vec![dev(), config("dev-to-us", SourceRef::stage("eu", "dev"), us)]).with(&[
                (A::MoveLandscape, 3),
                (A::ToggleLandscape, 1),
                (A::Relabel, 1),
                (A::EditReference, 2),
                (A::EditStage, 1),
            ]),
            Self::of(
                "clean-up, repointed",
                vec![capped, config("other-to-test", SourceRef::template("other"), to("test"))],
            )
            .with(&[
                (A::Repoint, 3),
                (A::Tune, 2),
                (A::EditPromotion, 1),
                (A::EditStage, 2),
                (A::DeletePromotion, 1),
                (A::Promote, 1),
            ]),
        ]
    }

    /// Returns the scenario of [`all`](Self::all) with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::all().into_iter().find(|scenario| scenario.name == name)
    }

    /// Draws one of [`all`](Self::all), [randomized](Self::randomized).
    pub fn random(seed: u64) -> Self {
        // Building them all takes about as long as a short world.
        static ALL: LazyLock<Vec<Scenario<Flows>>> = LazyLock::new(Scenario::all);
        let at = Random::new(seed ^ 0x00a1_15ce).below(ALL.len());
        ALL[at].clone().randomized(seed)
    }

    /// Returns whether only controllers assign numbers and no name is ever freed. Then P13 holds exactly.
    pub(super) fn has_exact_numbers(&self) -> bool {
        use A::{Corrupt, DeletePromotion, EditPromotion, HandMake, Promote, Retry, TakeName, ToggleConfig, Tune};
        let others = [DeletePromotion, EditPromotion, HandMake, Promote, Retry, Corrupt, TakeName, ToggleConfig, Tune];
        !self.actions.iter().any(|(action, weight)| *weight > 0 && others.contains(action))
            && self
                .plug
                .configs
                .iter()
                .all(|config| config.spec.ttl_after_finished.is_none() && config.spec.keep_last_promotions >= 1000)
    }
}

fn config(name: &str, source: SourceRef, target: TargetRef) -> VectorPromotionConfig {
    let mut config = VectorPromotionConfig::new(name, VectorPromotionConfigSpec::new(source, target));
    config.metadata.namespace = Some("bakery".to_owned());
    config.spec.keep_last_promotions = 1000;
    config
}
