//! The snapshot: everything that a decision reads, and the resolution of references within it.
//!
//! `load` fills a snapshot from cached reads and from the `inbox`, and `verify` confirms parts of it by live reads.
//! Everything after that is a pure function of the snapshot.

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
pub(crate) use crate::internal::stages::{is_labelled_for, recorded_namespace};
use crate::kernel::{CheckResult, Facts, RefusedWrites, Seen};
use crate::naming;
use crate::store::{Key, Unreadable};

/// The objects that one decision on a config reads.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// The unit of serialization: namespace and name of the config, whether or not it exists.
    pub key: Key<VectorPromotionConfig>,
    /// The result of reading `key`.
    pub config: Seen<VectorPromotionConfig>,
    /// Every promotion that names the config, in one prefix of their history (R1); members or not.
    pub promotions: Vec<Arc<VectorPromotion>>,
    /// Promotions that name the config and do not parse.
    pub unreadable: Vec<Unreadable>,
    /// The configs that feed the config's source automatically, directly or through others (P60).
    pub feeders: Vec<Arc<VectorPromotionConfig>>,
    /// Landscapes that the config or a live promotion refers to, by name; all in the config's namespace (P1).
    pub landscapes: BTreeMap<String, Seen<Landscape>>,
    /// The namespaces in those Landscapes' `status.namespace`, by name. While a target is new, also that of the project (G3).
    pub namespaces: BTreeMap<String, Seen<Namespace>>,
    /// The template that is the config's source, if its source is one.
    pub template: Seen<VectorTemplate>,
    /// Stages that the config or a live promotion refers to.
    pub stages: BTreeMap<Key<Stage>, Seen<Stage>>,
    /// The source's observed vectors after that of the newest member and before the current one, oldest first (P8).
    pub inbox: Vec<SourceView>,
    /// Whether the inbox evicted vectors before the config consumed them (P8).
    pub candidates_were_lost: bool,
    /// Whether a promotion holds the name of the next sequence, whichever config it names (R10).
    pub next_name_is_taken: bool,
    /// The highest sequence of any promotion of the config's name, once [`Check::Initialise`] has read it (R12).
    pub highest: Option<i64>,
    pub(crate) records: RecordMemo,
    /// The targets of the project's policies, if a promotion to a new Stage is due that nothing else guards (G3).
    pub(crate) policy_targets: Vec<PolicyTarget>,
}

impl Snapshot {
    /// Creates a snapshot without objects.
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
        }
    }

    /// Returns the facts of a decision at `now` without checks, failures or memory.
    pub fn facts(&self, now: Timestamp) -> Facts<'_, Promotions> {
        static MEMORY: Memory = Memory { refused: RefusedWrites::new(), failing: None };
        static CHECKS: BTreeMap<Check, CheckResult> = BTreeMap::new();
        Facts { key: &self.key, snapshot: self, memory: &MEMORY, checks: &CHECKS, failures: &[], now }
    }

    /// Returns the uid of the config, even if it is being deleted.
    pub fn owner(&self) -> Option<&str> {
        self.config.found().and_then(|config| config.metadata.uid.as_deref())
    }

    /// Returns the members: the promotions that the config's uid owns, and those without a controller owner (R2).
    pub fn members(&self) -> impl Iterator<Item = &Arc<VectorPromotion>> {
        self.promotions.iter().filter(|promotion| match controller_uid(promotion) {
            None => true,
            Some(uid) => self.owner() == Some(uid),
        })
    }

    /// Returns the namespace that a Landscape has recorded, if that namespace's labels confirm it (P1).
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

    /// Resolves `target` to the key of a Stage, which need not exist.
    pub fn target_key(&self, target: &TargetRef) -> Result<Key<Stage>, Missing> {
        Ok(Key::new(self.managed_namespace(&target.landscape)?, &target.name))
    }

    /// Resolves `target` to a Stage.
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

    /// Resolves `source` to its current vector and version.
    pub fn source(&self, source: &SourceRef) -> Result<SourceView, Missing> {
        match self.source_key(source)? {
            SourceKey::Template(key) => match &self.template {
                Seen::Unreadable(unreadable) => Err(Missing::of(unreadable)),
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

    /// Returns the record of this config's name on `stage`, for any owner (R8).
    ///
    /// A restore from a backup assigns new uids and drops the status, so an executed promotion looks pending again.
    /// Only the record then shows what was executed, and its sequence must never decrease (R5).
    pub fn record_on(&self, stage: &Stage) -> Option<Record> {
        ablate!(ForeignRecordIsNone => return ablation::own_record(self, stage));
        self.records.get(stage, self.key.name()).into_owned().record
    }

    /// Returns the highest sequence in use by the members, the config's status and the target's record (R10).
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

/// Returns the uid of the controller owner, if there is one.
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
