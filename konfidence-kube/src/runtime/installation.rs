//! Comparison of the installed definitions with those that a domain was built with.
//!
//! A server silently prunes fields that its schema lacks: with an older CRD a write would be accepted and lost. So a
//! domain starts only when all its fields are served, and missing ones are reported.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, CustomResourceDefinitionVersion, JSONSchemaProps, JSONSchemaPropsOrArray,
    JSONSchemaPropsOrBool,
};
use konfidence_sdk::SignedDuration;
use konfidence_sdk::types::catalogue::{self, Kind};
use konfidence_sdk_core::kernel::BackOff;
use kube::{Api, Client, ResourceExt};
use tracing::{info, warn};

/// Interval between checks.
const INTERVAL: BackOff = BackOff::new(SignedDuration::from_secs(1), SignedDuration::from_secs(30));

/// Timeout for one request.
const REQUEST: Duration = Duration::from_secs(10);

/// Maximum number of fields named in one message.
const NAMED: usize = 8;

/// A definition that a domain was built with.
#[derive(PartialEq)]
pub(crate) struct Wanted {
    pub(crate) name: String,
    /// The definition as JSON. Parsed, a schema takes many times the memory, and it is rarely needed.
    json: Arc<str>,
    /// Whether it may be absent. If it is installed, it has to be complete all the same.
    pub(super) optional: bool,
}

impl Wanted {
    pub(crate) fn new(crd: &CustomResourceDefinition, optional: bool) -> Self {
        Self { name: crd.name_any(), json: serde_json::to_string(crd).unwrap_or_default().into(), optional }
    }

    /// Returns the definition of a kind of the catalogue, if that is one of ours.
    pub(crate) fn built_in(kind: &Kind, optional: bool) -> Option<Self> {
        Some(Self { name: name_of(kind), json: kind.definition_json()?, optional })
    }

    /// Describes why the domain cannot work with the `installed` definition, with the remedy.
    pub(super) fn problem(&self, installed: Option<&CustomResourceDefinition>) -> Option<String> {
        let name = &self.name;
        match installed {
            Some(installed) => match serde_json::from_str(&self.json) {
                Ok(wanted) => lacks(installed, &wanted),
                Err(error) => Some(format!("CRD {name} of this program is invalid: {error}")),
            },
            None if self.optional => None,
            None => {
                let is_printed = catalogue::ours().any(|kind| !kind.is_optional && name_of(kind) == *name);
                let command = if is_printed { " (`konfidence crds | kubectl apply -f -`)" } else { "" };
                Some(format!("CRD {name} is not installed: install it{command}"))
            }
        }
    }
}

fn name_of(kind: &Kind) -> String {
    format!("{}.{}", kind.resource.plural, kind.resource.group)
}

/// Waits until the cluster serves `wanted`. Calls `report` whenever the problems change, and with `None` at the end.
pub(crate) async fn wait_until_installed(client: &Client, wanted: &[Wanted], report: impl Fn(Option<String>)) {
    let mut checks = 0_u32;
    let mut last = None;
    loop {
        let mut problems = Vec::new();
        for crd in wanted {
            problems.extend(missing(client, crd).await);
        }
        if problems.is_empty() {
            if last.is_some() {
                info!("the CRDs are installed");
            }
            report(None);
            return;
        }
        let problem = problems.join("; ");
        if last.as_ref() != Some(&problem) {
            warn!(%problem, "waiting for the CRDs");
            report(Some(problem.clone()));
            last = Some(problem);
            checks = 0;
        }
        checks = checks.saturating_add(1);
        tokio::time::sleep(INTERVAL.delay(checks).unsigned_abs()).await;
    }
}

/// Returns why the cluster does not serve `wanted`, with the remedy.
async fn missing(client: &Client, wanted: &Wanted) -> Option<String> {
    let name = &wanted.name;
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    match tokio::time::timeout(REQUEST, api.get_opt(name)).await {
        Ok(Ok(installed)) => wanted.problem(installed.as_ref()),
        Ok(Err(error)) => Some(format!("CRD {name} cannot be read: {error}")),
        Err(_) => Some(format!("CRD {name} cannot be read: the API server does not answer")),
    }
}

/// Describes what `served` lacks compared to `wanted`, with the remedy.
fn lacks(served: &CustomResourceDefinition, wanted: &CustomResourceDefinition) -> Option<String> {
    let name = wanted.name_any();
    let version = wanted.spec.versions.first()?;
    let conditions = served.status.iter().flat_map(|status| status.conditions.iter().flatten());
    if !conditions.into_iter().any(|condition| condition.type_ == "Established" && condition.status == "True") {
        return Some(format!("CRD {name} is not established yet"));
    }
    let Some(serving) = served.spec.versions.iter().find(|v| v.name == version.name && v.served) else {
        return Some(format!("CRD {name} does not serve {}: install the CRDs of this release", version.name));
    };
    let mut lacking = absent(serving, version);
    // Without the subresource, status writes fail with 404.
    let has_status =
        |v: &CustomResourceDefinitionVersion| v.subresources.as_ref().is_some_and(|it| it.status.is_some());
    if has_status(version) && !has_status(serving) {
        lacking.push("the subresource status".to_owned());
    }
    if let Some(absent) = named(&lacking) {
        return Some(format!("CRD {name} lacks {absent}: install the CRDs of this release"));
    }
    // Objects are pruned by the schema of the storage version, unless a webhook converts them.
    let converts = served.spec.conversion.as_ref().is_some_and(|conversion| conversion.strategy == "Webhook");
    let stored = served.spec.versions.iter().find(|v| v.storage && v.name != serving.name && !converts)?;
    let absent = named(&absent(stored, version))?;
    Some(format!(
        "CRD {name} stores {}, which lacks {absent}: store {}, or install the CRDs of this release",
        stored.name, version.name
    ))
}

/// Returns the fields of `wanted` that `served` would prune.
fn absent(served: &CustomResourceDefinitionVersion, wanted: &CustomResourceDefinitionVersion) -> Vec<String> {
    let schema = |v: &CustomResourceDefinitionVersion| {
        v.schema.as_ref().and_then(|schema| schema.open_api_v3_schema.clone()).unwrap_or_default()
    };
    let mut absent = Vec::new();
    collect("", &schema(served), &schema(wanted), &mut absent);
    absent
}

/// Lists the first few of `absent`, if there are any.
fn named(absent: &[String]) -> Option<String> {
    let first = absent.get(..absent.len().min(NAMED)).filter(|first| !first.is_empty())?.join(", ");
    let more = absent.len().saturating_sub(NAMED);
    Some(if more > 0 { format!("{first} and {more} more") } else { first })
}

/// Collects the paths of the fields of `wanted` that `served` would prune.
fn collect(path: &str, served: &JSONSchemaProps, wanted: &JSONSchemaProps, absent: &mut Vec<String>) {
    let none = BTreeMap::new();
    let known = served.properties.as_ref().unwrap_or(&none);
    for (field, wanted) in wanted.properties.iter().flatten() {
        let path = if path.is_empty() { field.clone() } else { format!("{path}.{field}") };
        match known.get(field) {
            // This keeps only unlisted fields: pruning resumes within those that the schema lists.
            None if served.x_kubernetes_preserve_unknown_fields == Some(true) => {}
            None => absent.push(path),
            // Where absence has a meaning of its own, a default of `false` switches a gate off.
            Some(served) if wanted.default.is_none() && served.default.as_ref().is_some_and(|it| it.0 == false) => {
                absent.push(format!("{path} without a default"));
            }
            Some(served) => collect(&path, served, wanted, absent),
        }
    }
    if let (Some(JSONSchemaPropsOrArray::Schema(served)), Some(JSONSchemaPropsOrArray::Schema(wanted))) =
        (&served.items, &wanted.items)
    {
        collect(&format!("{path}[]"), served, wanted, absent);
    }
    if let (Some(JSONSchemaPropsOrBool::Schema(served)), Some(JSONSchemaPropsOrBool::Schema(wanted))) =
        (&served.additional_properties, &wanted.additional_properties)
    {
        collect(&format!("{path}.*"), served, wanted, absent);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
        CustomResourceDefinitionCondition, CustomResourceDefinitionStatus, JSON,
    };
    use konfidence_sdk::types::VectorPromotionConfig;
    use kube::CustomResourceExt;

    use super::*;

    pub(crate) fn established(mut crd: CustomResourceDefinition) -> CustomResourceDefinition {
        let condition = CustomResourceDefinitionCondition {
            type_: "Established".into(),
            status: "True".into(),
            ..CustomResourceDefinitionCondition::default()
        };
        let status = CustomResourceDefinitionStatus {
            conditions: Some(vec![condition]),
            ..CustomResourceDefinitionStatus::default()
        };
        crd.status = Some(status);
        crd
    }

    pub(crate) fn properties<'a>(
        crd: &'a mut CustomResourceDefinition,
        path: &[&str],
    ) -> &'a mut BTreeMap<String, JSONSchemaProps> {
        let schema = crd.spec.versions[0].schema.as_mut().unwrap().open_api_v3_schema.as_mut().unwrap();
        let schema = path.iter().fold(schema, |at, field| at.properties.as_mut().unwrap().get_mut(*field).unwrap());
        schema.properties.as_mut().unwrap()
    }

    #[test]
    fn our_own_crd_lacks_nothing() {
        let crd = VectorPromotionConfig::crd();
        assert_eq!(lacks(&established(crd.clone()), &crd), None);
    }

    #[test]
    fn a_missing_field_is_named_with_the_remedy() {
        let crd = VectorPromotionConfig::crd();
        let mut older = established(crd.clone());
        properties(&mut older, &["spec"]).remove("suspend");
        properties(&mut older, &["status"]).remove("observedGeneration");
        let problem = lacks(&older, &crd).unwrap();
        assert_eq!(
            problem,
            "CRD vectorpromotionconfigs.konfidence.cloud lacks spec.suspend, status.observedGeneration: \
             install the CRDs of this release"
        );
    }

    #[test]
    fn preserved_and_additional_fields_are_accepted() {
        let crd = VectorPromotionConfig::crd();
        let mut other = established(crd.clone());
        let properties = properties(&mut other, &[]);
        properties
            .get_mut("spec")
            .unwrap()
            .properties
            .as_mut()
            .unwrap()
            .insert("newer".into(), JSONSchemaProps::default());
        let status = properties.get_mut("status").unwrap();
        status.properties = None;
        status.x_kubernetes_preserve_unknown_fields = Some(true);
        assert_eq!(lacks(&other, &crd), None);
    }

    #[test]
    fn p57_a_preserving_parent_does_not_hide_a_lost_gate() {
        let crd = VectorPromotionConfig::crd();
        let mut other = established(crd.clone());
        properties(&mut other, &["spec"]).remove("requireApproval");
        let root = other.spec.versions[0].schema.as_mut().unwrap().open_api_v3_schema.as_mut().unwrap();
        root.x_kubernetes_preserve_unknown_fields = Some(true);
        assert!(lacks(&other, &crd).unwrap().contains("lacks spec.requireApproval"));
    }

    #[test]
    fn p57_a_default_that_switches_a_gate_off_is_named() {
        let crd = VectorPromotionConfig::crd();
        let mut other = established(crd.clone());
        properties(&mut other, &["spec"]).get_mut("requireApproval").unwrap().default = Some(JSON(false.into()));
        assert!(lacks(&other, &crd).unwrap().contains("lacks spec.requireApproval without a default"));
    }

    #[test]
    fn a_crd_that_is_not_established_or_not_served_is_waited_for() {
        let crd = VectorPromotionConfig::crd();
        assert!(lacks(&crd, &crd).unwrap().contains("not established"));
        let mut unserved = established(crd.clone());
        unserved.spec.versions[0].served = false;
        assert!(lacks(&unserved, &crd).unwrap().contains("does not serve v1alpha1"));
    }

    #[test]
    fn p57_a_stored_version_that_lacks_a_gate_is_named() {
        let crd = VectorPromotionConfig::crd();
        let mut other = established(crd.clone());
        let mut stored = other.spec.versions[0].clone();
        stored.name = "v1beta1".into();
        other.spec.versions[0].storage = false;
        other.spec.versions.push(stored);
        assert_eq!(lacks(&other, &crd), None);

        other.spec.versions.swap(0, 1);
        properties(&mut other, &["spec"]).remove("requireApproval");
        let problem = "CRD vectorpromotionconfigs.konfidence.cloud stores v1beta1, which lacks spec.requireApproval: \
                       store v1alpha1, or install the CRDs of this release";
        assert_eq!(lacks(&other, &crd).as_deref(), Some(problem));
    }

    #[test]
    fn p57_a_definition_without_the_status_subresource_is_named() {
        let crd = VectorPromotionConfig::crd();
        let mut other = established(crd.clone());
        other.spec.versions[0].subresources = None;
        assert!(lacks(&other, &crd).unwrap().contains("lacks the subresource status"));
    }
}
