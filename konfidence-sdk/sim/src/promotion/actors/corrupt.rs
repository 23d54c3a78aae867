//! Objects that do not parse, as a newer version or a broken schema leaves them.

use konfidence_sdk_core::store::{Key, Object};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use serde_json::json;

use super::{picked, stage_of};
use crate::Cluster;
use crate::promotion::Kind;

/// Makes an object of the flow unreadable, or readable again.
pub(super) fn corrupt(
    cluster: &Cluster,
    flow: &Key<VectorPromotionConfig>,
    config: &VectorPromotionConfig,
    pick: usize,
) -> Option<String> {
    let (project, spec) = (flow.namespace(), &config.spec);
    match pick % 5 {
        0 => toggle(cluster, flow),
        1 => {
            let mut own = cluster.all::<VectorPromotion>();
            own.retain(|(_, it)| {
                it.namespace() == project && it.json()["spec"]["vectorPromotionConfigName"] == flow.name()
            });
            toggle(cluster, &picked(&own, pick / 5)?.0)
        }
        2 => toggle(cluster, &stage_of(cluster, project, &spec.target)),
        3 => toggle(cluster, &Key::<Landscape>::new(project, &spec.target.landscape)),
        _ => toggle(cluster, &Key::<VectorTemplate>::new(project, &spec.source.name)),
    }
}

fn toggle<K: Object>(cluster: &Cluster, key: &Key<K>) -> Option<String> {
    let (part, field, valid, invalid) = match Kind::named(&K::kind(&()))? {
        Kind::Config => ("spec", "keepLastPromotions", json!(1000), json!("many")),
        Kind::Promotion => ("spec", "ttlAfterFinished", json!(null), json!("soon")),
        Kind::Stage => ("spec", "vector", json!(""), json!(7)),
        Kind::Landscape => ("status", "namespace", json!(format!("{}-{}", key.namespace(), key.name())), json!(7)),
        Kind::Template => ("status", "latestVector", json!(null), json!(7)),
        Kind::Namespace => return None,
    };
    let value = if cluster.get(key)?.parse::<K>().is_ok() { invalid } else { valid };
    cluster.patch(key, &json!({part: {field: value}}))
}

/// Makes every object readable again.
pub(crate) fn restore_unreadable(cluster: &Cluster) {
    fn restore<K: Object>(cluster: &Cluster) {
        for (key, _) in cluster.all::<K>().iter().filter(|(_, object)| object.parse::<K>().is_err()) {
            toggle(cluster, key);
        }
    }
    restore::<VectorPromotionConfig>(cluster);
    restore::<VectorPromotion>(cluster);
    restore::<Stage>(cluster);
    restore::<Landscape>(cluster);
    restore::<VectorTemplate>(cluster);
}
