//! The actions that edit objects directly.

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::kernel::Target;
use konfidence_sdk_core::naming::promotion_name;
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::{Key, Object};
use konfidence_types::{
    Landscape, MAX_SEQUENCE, SourceKind, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, annotation,
    label,
};
use serde_json::{Value, json};

use super::corrupt::corrupt;
use super::populate::point_to;
use super::{managed, picked, promotions, stage_of, vector};
use crate::promotion::{Flows, LOOSE, UserAction};
use crate::{Cluster, Plug};

impl Flows {
    #[allow(clippy::too_many_lines, reason = "one short arm for each action")]
    pub(crate) fn edit(&mut self, cluster: &Cluster, action: UserAction, flow: usize, pick: usize) -> Option<String> {
        let key = self.keys().into_iter().nth(flow)?;
        // The flow without a config shares the references of the first one.
        let config = self.configs.get(flow).or_else(|| self.configs.first())?.clone();
        let (project, source, is_even) = (key.namespace(), &config.spec.source, pick.is_multiple_of(2));
        let target = stage_of(cluster, project, &config.spec.target);
        let landscape = Key::<Landscape>::new(project, &config.spec.target.landscape);
        let template = Key::<VectorTemplate>::new(project, &source.name);
        let source_stage = source.landscape.as_ref().filter(|_| source.kind == SourceKind::Stage);
        let source_stage =
            source_stage.map(|it| Key::<Stage>::new(managed(cluster.store(), project, it), &source.name));
        let promotion = |pick| picked(&promotions(cluster, &key, |_| true), pick).map(|it| Key::of(&**it));
        let highest = || promotions(cluster, &key, |_| true).first().map_or(0, |newest| newest.spec.sequence);
        let home = |suffix| format!("{project}-{}{suffix}", landscape.name());
        let note = || json!({"metadata": {"annotations": {"bakery.example/note": pick.to_string()}}});
        let create_promotion = |name: String, flow: &str, vector: String, is_gated: bool, sequence: i64| {
            let spec = json!({
                "vectorPromotionConfigName": flow, "source": source, "target": config.spec.target,
                "vector": vector, "requireApproval": is_gated, "sequence": sequence,
            });
            let created = cluster.create(&Key::<VectorPromotion>::new(project, name), json!({"spec": spec}))?;
            Some(format!("{created} for {flow}"))
        };
        let mut assemble = |pick| {
            let vector = if pick % 40 == 39 { String::new() } else { self.some_vector(pick) };
            match &source_stage {
                Some(stage) => cluster.patch(stage, &json!({"spec": {"vector": vector}})),
                None => cluster.patch(&template, &json!({"status": {"latestVector": vector}})),
            }
        };
        match action {
            UserAction::Assemble => assemble(pick),
            UserAction::Burst => {
                (pick..pick + 2 + pick % 5).filter_map(assemble).reduce(|all, next| all + ", " + &next)
            }
            UserAction::TouchSource => match &source_stage {
                Some(stage) => cluster.patch(stage, &note()),
                None => cluster.patch(&template, &note()),
            },
            UserAction::Gate => {
                let gate = [None, Some(true), Some(false)][pick % 3];
                cluster.patch(&key, &json!({"spec": {"requireApproval": gate}}))
            }
            UserAction::EditStage => cluster.patch(&target, &json!({"spec": {"vector": self.some_vector(pick)}})),
            UserAction::ToggleStage => {
                let vector = if pick.is_multiple_of(3) { self.some_vector(pick / 3) } else { String::new() };
                toggle(cluster, &target, json!({"spec": {"vector": vector}}))
            }
            UserAction::StripRecord => {
                cluster.get(&target)?.json()["metadata"].get("annotations")?;
                cluster.patch(&target, &json!({"metadata": {"annotations": {annotation::PROMOTIONS: null}}}))
            }
            UserAction::TouchStage if is_even => {
                cluster.patch(&target, &json!({"status": {"vectorHistory": [vector(pick)]}}))
            }
            UserAction::TouchStage => cluster.patch(&target, &note()),
            UserAction::TouchPromotion => cluster.patch(&promotion(pick)?, &note()),
            UserAction::EditPromotion => {
                let ttl = if is_even { "1m" } else { "2h" };
                cluster.patch(&promotion(pick / 2)?, &json!({"spec": {"ttlAfterFinished": ttl}}))
            }
            UserAction::DeletePromotion => cluster.delete(&promotion(pick)?),
            UserAction::HandMake => {
                self.hand_made += 1;
                let highest = highest();
                let near = [0, 1, highest - 1, highest, highest + 1, highest + 3][pick % 6].clamp(0, MAX_SEQUENCE);
                // The highest possible number exhausts the flow.
                let sequence = if pick == 999 { MAX_SEQUENCE } else { near };
                let name = match (pick / 12) % 3 {
                    0 => promotion_name(key.name(), sequence),
                    _ => format!("hand-{}", self.hand_made),
                };
                let flow = if (pick / 36).is_multiple_of(6) { LOOSE } else { key.name() };
                create_promotion(name, flow, self.some_vector(pick / 36), (pick / 6).is_multiple_of(2), sequence)
            }
            UserAction::TakeName => {
                let name = promotion_name(key.name(), (highest() + 1).clamp(0, MAX_SEQUENCE));
                create_promotion(name, LOOSE, self.some_vector(pick), !pick.is_multiple_of(3), [0, 1, 2, 3][pick % 4])
            }
            UserAction::Corrupt => corrupt(cluster, &key, &config, pick),
            UserAction::ToggleConfig => toggle(cluster, &key, json!(self.configs.get(flow)?)),
            UserAction::Repoint => self.repoint(cluster, &key, flow, pick),
            UserAction::Tune => {
                let (keep, ttl) = ([0, 1, 2, 1000][pick % 4], [None, Some("1m"), Some("10m")][(pick / 4) % 3]);
                cluster.patch(&key, &json!({"spec": {"keepLastPromotions": keep, "ttlAfterFinished": ttl}}))
            }
            UserAction::ToggleLandscape => {
                // It may come back with another namespace; its Stages stay where they were.
                let managed = home(if pick.is_multiple_of(3) { "-moved" } else { "" });
                toggle(cluster, &landscape, json!({"spec": {}, "status": {"namespace": managed}}))
            }
            UserAction::MoveLandscape => {
                let managed = [Some(""), Some("-moved"), Some("-moved"), Some(""), None][pick % 5].map(home);
                cluster.patch(&landscape, &json!({"status": {"namespace": managed}}))
            }
            UserAction::Relabel => {
                let namespace = Key::<Namespace>::cluster(target.namespace());
                let set =
                    |to: Option<&str>| cluster.patch(&namespace, &json!({"metadata": {"labels": {label::PARENT: to}}}));
                set(None).or_else(|| set(Some(project)))
            }
            UserAction::EditReference => {
                let running = promotions(cluster, &key, |phase| phase == Phase::InProgress).into_iter().next()?;
                let other =
                    if is_even { Key::new(target.namespace(), "other") } else { Key::new("elsewhere", target.name()) };
                cluster.create(&other, json!({"spec": {"vector": ""}}));
                point_to(cluster, &running, &other)
            }
            UserAction::ToggleTemplate if source_stage.is_none() => toggle(cluster, &template, self.template()),
            UserAction::Hold => match pick % 3 {
                0 => toggle_finalizer(cluster, &target),
                1 => toggle_finalizer(cluster, &key),
                _ => toggle_finalizer(cluster, &promotion(pick / 3)?),
            },
            UserAction::Refuse => {
                let mut refused = cluster.refused();
                let is_frozen = !refused.remove(&Target::of(&target)) && refused.insert(Target::of(&target));
                Some(format!("has the server {} writes to Stage {target}", if is_frozen { "refuse" } else { "accept" }))
            }
            _ => None,
        }
    }

    fn repoint(&self, cluster: &Cluster, key: &Key<VectorPromotionConfig>, flow: usize, pick: usize) -> Option<String> {
        let specs = [&self.configs.get(flow)?.spec, &picked(&self.configs, flow + 1)?.spec];
        let (source, target) = (&specs[pick % 2].source, &specs[(pick / 2) % 2].target);
        if source.landscape.as_ref() == Some(&target.landscape) && source.name == target.name {
            return None;
        }
        let source = json!({"kind": source.kind, "name": source.name, "landscape": source.landscape});
        cluster.patch(key, &json!({"spec": {"source": source, "target": target}}))
    }
}

/// Deletes an object, or creates it if it is absent.
fn toggle<K: Object>(cluster: &Cluster, key: &Key<K>, object: Value) -> Option<String> {
    if cluster.get(key).is_some() { cluster.delete(key) } else { cluster.create(key, object) }
}

fn toggle_finalizer<K: Object>(cluster: &Cluster, key: &Key<K>) -> Option<String> {
    let is_free = cluster.get(key)?.json()["metadata"]["finalizers"][0].is_null();
    cluster.patch(key, &json!({"metadata": {"finalizers": is_free.then_some("bakery.example/hold").as_slice()}}))
}
