//! The snapshot: everything that a decision reads, and the resolution of references within it.
//!
//! `load` fills a snapshot from cached reads and from the `inbox`, and `verify` confirms parts of it by live reads.
//! Everything after that is a pure function of the snapshot.

pub(super) mod health;
pub(super) mod inbox;
pub(super) mod load;
pub(super) mod missing;
pub(super) mod policies;
pub(super) mod ring;
pub(super) mod serving;
pub(super) mod source;
pub(super) mod verify;

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::policy::PolicyTarget;
use konfidence_types::{
    Landscape, SourceKind, SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig, VectorTemplate,
};
use kube::core::ResourceExt;

use self::missing::Missing;
use self::source::{SourceKey, SourceView, source_key, source_version_of};
use self::verify::Check;
use super::Promotions;
#[cfg(feature = "ablation")]
use super::ablation;
use super::memory::{Memory, WriteId};
use super::objects::record::{Record, RecordMemo};
use super::steps::Step;
use crate::kernel::{CheckResult, Facts, RefusedWrites, Seen};
use crate::naming;
use crate::release::deployed::NamedStage;
pub(crate) use crate::release::stages::{is_labelled_for, recorded_namespace};
use crate::store::{Key, Unreadable};

/// The objects that the controller reads to decide what to do next for one config.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// The namespace and name of the config that is being reconciled. The config itself may not exist.
    pub key: Key<VectorPromotionConfig>,
    /// The config, or the fact that it is missing or unreadable.
    pub config: Seen<VectorPromotionConfig>,
    /// Every promotion that refers to the config by name, all from one consistent list. This includes promotions owned
    /// by an earlier config of the same name; [`members`](Self::members) leaves those out.
    pub promotions: Vec<Arc<VectorPromotion>>,
    /// The promotions that refer to the config by name but do not parse.
    pub unreadable: Vec<Unreadable>,
    /// The configs that promote into this config's source without approval, directly or through other Stages. They are
    /// read to detect a cycle of automatic promotions.
    pub feeders: Vec<Arc<VectorPromotionConfig>>,
    /// The Landscapes that the config or an unfinished promotion refers to, by name. All are in the config's namespace.
    pub landscapes: BTreeMap<String, Seen<Landscape>>,
    /// The namespaces that the referenced Landscapes name in `status.namespace`, by name. Before the first promotion to
    /// a Stage, the project's own namespace is included too, because its annotation `konfidence.cloud/guarded` lists
    /// the Stages that each policy applies to.
    pub namespaces: BTreeMap<String, Seen<Namespace>>,
    /// The config's source, if that source is a template.
    pub template: Seen<VectorTemplate>,
    /// The Stages that the config or an unfinished promotion refers to.
    pub stages: BTreeMap<Key<Stage>, Seen<Stage>>,
    /// The vectors that the source had only briefly and that have no promotion yet, oldest first. They were seen after
    /// the config's newest promotion was created, and before the source's current vector.
    pub inbox: Vec<SourceView>,
    /// Whether the [`Inbox`](crate::promotion::Inbox) overflowed and dropped source vectors before the config had
    /// created promotions for them.
    pub candidates_were_lost: bool,
    /// Whether the name that the config's next promotion would get is already taken, by a promotion of any config.
    pub next_name_is_taken: bool,
    /// The highest sequence number among all promotions that refer to the config by name. `None` until
    /// [`Check::Initialise`] has read it from the API server.
    pub highest: Option<i64>,
    pub(crate) records: RecordMemo,
    /// The targets of the project's policies, if a promotion to a new Stage is due that nothing else guards (G3).
    pub(crate) policy_targets: Vec<PolicyTarget>,
    /// The Stages that flows link to the target, while a promotion from a deployed source is live (R110).
    pub(crate) linked: Vec<NamedStage>,
}

impl Snapshot {
    /// Creates a snapshot for the config `key` that contains no objects, not even the config.
    pub fn empty(key: Key<VectorPromotionConfig>) -> Self {
        Self {
            key,
            config: Seen::Absent,
            promotions: Vec::new(),
            unreadable: Vec::new(),
            feeders: Vec::new(),
            landscapes: BTreeMap::new(),
            namespaces: BTreeMap::new(),
            template: Seen::Absent,
            stages: BTreeMap::new(),
            inbox: Vec::new(),
            candidates_were_lost: false,
            next_name_is_taken: false,
            highest: None,
            records: RecordMemo::default(),
            policy_targets: Vec::new(),
            linked: Vec::new(),
        }
    }

    /// Returns the input from which the promotion controller decides what to write next, made from only this snapshot
    /// and the time `now`. The other parts of the input are empty: the results of reads that bypass the cache, the
    /// failed writes, and what the controller remembers from earlier reconciles.
    pub fn facts(&self, now: Timestamp) -> Facts<'_, Promotions> {
        static MEMORY: Memory = Memory { refused: RefusedWrites::new(), failing: None };
        static CHECKS: BTreeMap<Check, CheckResult> = BTreeMap::new();
        Facts { key: &self.key, snapshot: self, memory: &MEMORY, checks: &CHECKS, failures: &[], now }
    }

    /// Returns the UID of the config, even if the config is being deleted. Returns `None` if the config is missing or
    /// unreadable.
    pub fn owner(&self) -> Option<&str> {
        self.config.found().and_then(|config| config.metadata.uid.as_deref())
    }

    /// Returns the promotions that belong to the config: those whose controller owner reference has the config's UID,
    /// and those that have no controller owner, such as promotions created by hand.
    pub fn members(&self) -> impl Iterator<Item = &Arc<VectorPromotion>> {
        self.promotions.iter().filter(|promotion| match controller_uid(promotion) {
            None => true,
            Some(uid) => self.owner() == Some(uid),
        })
    }

    /// Returns the namespace that contains the Stages of `landscape`. The name comes from the Landscape's
    /// `status.namespace`, and is accepted only if that namespace is labelled as belonging to the Landscape.
    pub fn managed_namespace(&self, landscape: &str) -> Result<&str, Missing> {
        let key = || Key::new(self.key.namespace(), landscape);
        let present = match self.landscapes.get(landscape) {
            Some(Seen::Unreadable(unreadable)) => return Err(Missing::of(unreadable)),
            seen => seen.and_then(Seen::present).ok_or_else(|| Missing::Landscape(key()))?,
        };
        let namespace = recorded_namespace(present).ok_or_else(|| Missing::ManagedNamespace(key()))?;
        if !self.namespaces.get(namespace).is_some_and(|seen| is_labelled_for(seen, self.key.namespace(), landscape)) {
            return Err(Missing::ForeignNamespace { landscape: key(), namespace: namespace.to_owned() });
        }
        Ok(namespace)
    }

    /// Returns the namespace and name of the Stage that `target` refers to. The Stage does not have to exist.
    pub fn target_key(&self, target: &TargetRef) -> Result<Key<Stage>, Missing> {
        Ok(Key::new(self.managed_namespace(&target.landscape)?, &target.name))
    }

    /// Returns the Stage that `target` refers to, or the reason why it cannot be found or read.
    pub fn target_stage(&self, target: &TargetRef) -> Result<&Arc<Stage>, Missing> {
        let key = self.target_key(target)?;
        match self.stages.get(&key) {
            Some(Seen::Unreadable(unreadable)) => Err(Missing::of(unreadable)),
            Some(seen) => match seen.present() {
                Some(stage) if self.has_unreadable_record(stage) => {
                    Err(Missing::Record { stage: key, config: self.key.name().to_owned() })
                }
                Some(stage) => Ok(stage),
                None => Err(Missing::Stage(key)),
            },
            None => Err(Missing::Stage(key)),
        }
    }

    /// Resolves `source` to a key.
    pub(crate) fn source_key(&self, source: &SourceRef) -> Result<SourceKey, Missing> {
        let managed = match (source.kind, source.landscape.as_deref()) {
            (SourceKind::Stage, Some(landscape)) => Some(self.managed_namespace(landscape)?),
            _ => None,
        };
        source_key(source, self.key.namespace(), managed)
            .ok_or_else(|| Missing::Landscape(Key::new(self.key.namespace(), "")))
    }

    /// Returns the current vector, UID and `resourceVersion` of the template or Stage that `source` refers to.
    pub fn source(&self, source: &SourceRef) -> Result<SourceView, Missing> {
        match self.source_key(source)? {
            SourceKey::Template(key) => match &self.template {
                Seen::Unreadable(unreadable) => Err(Missing::of(unreadable)),
                Seen::Found(template) if crate::release::is_unverified(template) => Err(Missing::Unverified(key)),
                seen => {
                    seen.present().map(|template| SourceView::of_template(template)).ok_or(Missing::SourceTemplate(key))
                }
            },
            SourceKey::Stage(key) => match self.stages.get(&key) {
                Some(Seen::Unreadable(unreadable)) => Err(Missing::of(unreadable)),
                seen => seen
                    .and_then(Seen::present)
                    .map(|stage| SourceView::of_stage(stage))
                    .ok_or(Missing::SourceStage(key)),
            },
        }
    }

    /// Returns whether this config's record on `stage` does not parse, which stops creation, start and retirement
    /// (P54).
    pub(crate) fn has_unreadable_record(&self, stage: &Stage) -> bool {
        self.records.get(stage, self.key.name()).is_unreadable
    }

    /// Returns the last promotion that a config of this name made to `stage`, according to the Stage's annotation
    /// `konfidence.cloud/promotions`. The config's UID does not have to match.
    ///
    /// The UID is ignored because a restore from a backup assigns new UIDs and drops each status, so that a finished
    /// promotion looks pending again. Only the Stage's annotation then shows which promotions have run, and the
    /// sequence number there must never decrease.
    pub fn record_on(&self, stage: &Stage) -> Option<Record> {
        ablate!(ForeignRecordIsNone => return ablation::own_record(self, stage));
        self.records.get(stage, self.key.name()).into_owned().record
    }

    /// Returns the highest sequence number that the config has used, according to its promotions, its
    /// `status.sequence`, and the annotation in which the target Stage stores its last promotion.
    pub fn highest_sequence(&self) -> i64 {
        ablate!(HandMadeHoldNoNumber => return ablation::highest_owned(self));
        let config = self.config.found();
        let stored = config.and_then(|config| config.status.as_ref()).and_then(|status| status.sequence).unwrap_or(0);
        let recorded = config
            .and_then(|config| self.target_stage(&config.spec.target).ok())
            .and_then(|stage| self.record_on(stage))
            .map_or(0, |record| record.sequence);
        let members = self.members().map(|member| member.spec.sequence).max().unwrap_or(0);
        stored.max(recorded).max(members)
    }

    /// Returns whether neither a config nor a promotion exists under the key.
    pub(crate) fn is_empty(&self) -> bool {
        self.config.is_absent() && self.promotions.is_empty() && self.unreadable.is_empty()
    }

    /// Returns the identity under which a refusal of `step` is remembered (P58).
    pub(crate) fn write_id(&self, step: &Step) -> WriteId {
        WriteId::new(step, self.config.found().and_then(|config| config.metadata.generation))
    }

    /// Returns the name of the next promotion.
    pub(crate) fn next_name(&self) -> String {
        naming::promotion_name(self.key.name(), self.highest_sequence().saturating_add(1))
    }
}

/// Returns the UID in the promotion's controller owner reference, which normally points to its config. Returns `None`
/// if the promotion has no such reference.
pub fn controller_uid(promotion: &VectorPromotion) -> Option<&str> {
    promotion.owner_references().iter().find(|owner| owner.controller == Some(true)).map(|owner| owner.uid.as_str())
}

/// Returns the source version stamped on the newest member that has the config's current source (R13).
pub(crate) fn newest_source_version(snapshot: &Snapshot, config: &VectorPromotionConfig) -> Option<u64> {
    snapshot
        .members()
        .filter(|member| member.spec.source == config.spec.source)
        .max_by_key(|member| (member.spec.sequence, member.uid()))
        .and_then(|member| source_version_of(member))
}

/// Returns the Stage that the start stored (R9). Every approver can edit the field, so it counts only while it names
/// the promotion's own target (P53).
pub(crate) fn promoted_stage(promotion: &VectorPromotion) -> Option<Key<Stage>> {
    let stored = promotion.status.as_ref()?.promoted_stage_ref.as_ref()?;
    Some(Key::new(&stored.namespace, &stored.name))
}
