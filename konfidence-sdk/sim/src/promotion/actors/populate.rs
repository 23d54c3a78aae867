//! The objects that flows refer to, and their repair when the faults stop.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::{Key, Object};
use konfidence_types::{Landscape, SourceKind, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, label};
use serde_json::{Value, json};

use super::{managed, stage_of};
use crate::Cluster;
use crate::promotion::Flows;

impl Flows {
    /// Creates the missing objects that the flows refer to. Templates get a vector.
    pub(crate) fn create_references(&mut self, cluster: &Cluster) {
        let (mut stages, mut templates) = (BTreeSet::new(), BTreeSet::new());
        for VectorPromotionConfig { metadata, spec, .. } in &self.configs {
            let project = metadata.namespace.as_deref().unwrap_or_default();
            stages.insert((project, &spec.target.landscape, &spec.target.name));
            match (spec.source.kind, &spec.source.landscape) {
                (SourceKind::Stage, Some(landscape)) => stages.insert((project, landscape, &spec.source.name)),
                _ => templates.insert(Key::<VectorTemplate>::new(project, &spec.source.name)),
            };
        }
        for (project, landscape, name) in stages {
            let labels = json!({"metadata": {"labels": {label::LANDSCAPE: landscape, label::PARENT: project}}});
            for suffix in ["", "-moved"] {
                let namespace = Key::<Namespace>::cluster(format!("{project}-{landscape}{suffix}"));
                _ = cluster.create(&namespace, labels.clone()).or_else(|| cluster.patch(&namespace, &labels));
            }
            let (key, managed) =
                (Key::<Landscape>::new(project, landscape), managed(cluster.store(), project, landscape));
            let object = json!({"spec": {}, "status": {"namespace": managed}});
            cluster.create(&key, object.clone());
            if cluster.get(&key).is_some_and(|stored| stored.json()["status"]["namespace"].is_null()) {
                cluster.patch(&key, &object);
            }
            cluster.create(&Key::<Stage>::new(managed, name), json!({"spec": {"vector": ""}}));
        }
        for key in templates.iter().filter(|key| cluster.get(key).is_none()) {
            cluster.create(key, self.template());
        }
    }

    pub(super) fn template(&mut self) -> Value {
        json!({
            "spec": {"uploadTarget": "registry.bakery.example/menu", "components": []},
            "status": {"latestVector": self.new_vector()},
        })
    }
}

/// Corrects the promotions in progress whose status names another Stage than their target, which blocks them (P53).
/// Returns whether there were any.
pub(crate) fn correct_references(cluster: &Cluster) -> bool {
    let promotions = cluster.store().collection::<VectorPromotion>().list(None).items;
    let readable = promotions.iter().filter_map(|object| object.parse::<VectorPromotion>().ok());
    let mut corrected = false;
    for promotion in readable.filter(|promotion| Phase::of_promotion(promotion) == Phase::InProgress) {
        let stored = promotion.status.as_ref().and_then(|status| status.promoted_stage_ref.as_ref());
        let target = stage_of(cluster, Key::of(&*promotion).namespace(), &promotion.spec.target);
        if stored.is_some_and(|stored| Key::new(&stored.namespace, &stored.name) != target) {
            corrected |= point_to(cluster, &promotion, &target).is_some();
        }
    }
    corrected
}

pub(super) fn point_to(cluster: &Cluster, promotion: &VectorPromotion, stage: &Key<Stage>) -> Option<String> {
    let reference = json!({"namespace": stage.namespace(), "name": stage.name()});
    cluster.patch(&Key::of(promotion), &json!({"status": {"promotedStageRef": reference}}))
}

pub(crate) fn remove_finalizers(cluster: &Cluster) {
    fn remove<K: Object>(cluster: &Cluster) {
        for (key, _) in cluster.all::<K>().iter().filter(|(_, it)| !it.json()["metadata"]["finalizers"].is_null()) {
            cluster.patch(key, &json!({"metadata": {"finalizers": null}}));
        }
    }
    remove::<Stage>(cluster);
    remove::<VectorPromotionConfig>(cluster);
    remove::<VectorPromotion>(cluster);
}
