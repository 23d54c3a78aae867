//! Builder of promotions in any stored state.

use jiff::Timestamp;
use konfidence_types::{VectorPromotion, VectorPromotionConfig};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::{Fixture, MANAGED, PROJECT, noon};

/// Builder of a stored promotion: `promotion(AUTO, 3).of("menu:2").in_progress()`.
pub(crate) struct Stored(Value);

/// Starts a hand-made promotion of `menu:<sequence>` to dev, without approval, owner or conditions.
pub(crate) fn promotion(config: &str, sequence: i64) -> Stored {
    Stored(json!({
        "metadata": {"namespace": PROJECT, "name": format!("{config}-{sequence}"), "annotations": {}},
        "spec": {
            "vectorPromotionConfigName": config,
            "source": {"kind": "VectorTemplate", "name": "menu"},
            "target": {"kind": "Stage", "landscape": "eu", "name": "dev"},
            "vector": format!("menu:{sequence}"),
            "requireApproval": false,
            "sequence": sequence,
        },
        "status": {"conditions": []},
    }))
}

impl Stored {
    pub(crate) fn named(self, name: &str) -> Self {
        self.with("/metadata/name", json!(name))
    }

    pub(crate) fn of(self, vector: &str) -> Self {
        self.with("/spec/vector", json!(vector))
    }

    pub(crate) fn following(self, landscape: &str, stage: &str) -> Self {
        self.with("/spec/source", json!({"kind": "Stage", "landscape": landscape, "name": stage}))
    }

    pub(crate) fn to(self, landscape: &str, stage: &str) -> Self {
        self.with("/spec/target", json!({"kind": "Stage", "landscape": landscape, "name": stage}))
    }

    pub(crate) fn gated(self) -> Self {
        self.with("/spec/requireApproval", json!(true))
    }

    pub(crate) fn expiring_after(self, ttl: &str) -> Self {
        self.with("/spec/ttlAfterFinished", json!(ttl))
    }

    pub(crate) fn annotated(self, name: &str, value: &str) -> Self {
        let mut annotations = self.0["metadata"]["annotations"].clone();
        annotations[name] = json!(value);
        self.with("/metadata/annotations", annotations)
    }

    pub(crate) fn owned_by(self, config: &VectorPromotionConfig) -> Self {
        let uid = config.uid().unwrap();
        self.owned_by_uid(&config.name_any(), &uid)
    }

    pub(crate) fn owned_by_uid(mut self, config: &str, uid: &str) -> Self {
        self.0["metadata"]["ownerReferences"] = json!([{
            "apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorPromotionConfig",
            "name": config, "uid": uid, "controller": true,
        }]);
        self
    }

    pub(crate) fn in_progress(self) -> Self {
        self.ended("False", "PromotionRunning", noon()).with(
            "/status/promotedStageRef",
            json!({"apiGroup": "konfidence.cloud", "kind": "Stage", "namespace": MANAGED, "name": "dev"}),
        )
    }

    pub(crate) fn succeeded(self) -> Self {
        self.ended("True", "PromotionSucceeded", noon())
    }

    pub(crate) fn blocked(self) -> Self {
        self.ended("False", "PromotionTargetUnresolved", noon())
    }

    pub(crate) fn failed(self, reason: &str) -> Self {
        self.ended("False", reason, noon())
    }

    pub(crate) fn ended(mut self, status: &str, reason: &str, since: Timestamp) -> Self {
        self.0["status"]["conditions"] = json!([{
            "type": "Succeeded", "status": status, "reason": reason, "message": "as it was found",
            "lastTransitionTime": since.to_string(),
        }]);
        self
    }

    pub(crate) fn approved(mut self) -> Self {
        let approved = json!({
            "type": "Approved", "status": "True", "reason": "ManuallyApproved", "message": "approved by ada",
            "lastTransitionTime": noon().to_string(),
        });
        if let Some(conditions) = self.0["status"]["conditions"].as_array_mut() {
            conditions.push(approved);
        }
        self
    }

    fn with(mut self, pointer: &str, value: Value) -> Self {
        let (parent, field) = pointer.rsplit_once('/').unwrap();
        self.0.pointer_mut(parent).unwrap()[field] = value;
        self
    }

    pub(crate) fn into(self, fixture: &Fixture) {
        fixture.insert::<VectorPromotion>(self.0);
    }
}
