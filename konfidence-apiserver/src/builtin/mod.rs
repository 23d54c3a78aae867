//! Built-in kinds: those that our kinds and their clients need.

mod absent;
pub(crate) mod events;
pub(crate) mod namespaces;
pub(crate) mod services;

use std::sync::Arc;

use k8s_openapi::api::authentication::v1::{SelfSubjectReview, TokenReview};
use k8s_openapi::api::authorization::v1::{
    LocalSubjectAccessReview, SelfSubjectAccessReview, SelfSubjectRulesReview, SubjectAccessReview,
};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    Binding, ConfigMap, Event, LimitRange, Namespace, ResourceQuota, Secret, ServiceAccount,
};
use k8s_openapi::api::events::v1::Event as EventsV1Event;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::store::engine::{Engine, ResourceType};
use schemars::JsonSchema;

use crate::registry::Served;
use crate::resource::{ABSENT, Column, REVIEW, Resource, STORED, View, ownership};
use crate::schema::{Schema, builtin as schemas};

/// Group of custom resource definitions.
pub(crate) const APIEXTENSIONS: &str = "apiextensions.k8s.io";

/// Namespaces that exist from the start.
pub(crate) const NAMESPACES: &[&str] = &["default", "kube-node-lease", "kube-public", "kube-system"];

/// Adds every built-in resource.
pub(crate) fn serve(served: &mut Served, engine: &Engine) {
    served.add(stored::<Namespace>(
        engine,
        &Names {
            verbs: &["create", "delete", "get", "list", "patch", "update", "watch"],
            short: &["ns"],
            namespaced: false,
            status: true,
            selectable: &["status.phase"],
            ..Names::core("Namespace", "namespaces")
        },
        &[column("Status", "string", ".status.phase"), age()],
    ));
    served.add(stored::<ConfigMap>(
        engine,
        &Names { short: &["cm"], ..Names::core("ConfigMap", "configmaps") },
        &[column("Data", "string", "data"), age()],
    ));
    served.add(stored::<Secret>(
        engine,
        &Names { selectable: &["type"], ..Names::core("Secret", "secrets") },
        &[column("Type", "string", ".type"), column("Data", "string", "data"), age()],
    ));
    served.add(stored::<ServiceAccount>(
        engine,
        &Names { short: &["sa"], ..Names::core("ServiceAccount", "serviceaccounts") },
        &[age()],
    ));
    let events = Names { short: &["ev"], selectable: EVENT_FIELDS, ..Names::core("Event", "events") };
    served.add(stored::<Event>(engine, &events, &event_columns()));
    let newer = Names {
        group: "events.k8s.io",
        short: &["ev"],
        selectable: &[
            "reason",
            "reportingController",
            "type",
            "regarding.kind",
            "regarding.name",
            "regarding.namespace",
            "regarding.uid",
        ],
        ..Names::core("Event", "events")
    };
    let core_events = served.get("", "v1", "events").and_then(|core| core.collection.clone());
    let mut newer = build::<EventsV1Event>(&newer, &event_columns());
    newer.collection = core_events;
    newer.view = View::Events;
    served.add(Arc::new(newer));
    served.add(stored::<Lease>(
        engine,
        &Names { group: "coordination.k8s.io", ..Names::core("Lease", "leases") },
        &[column("Holder", "string", ".spec.holderIdentity"), age()],
    ));
    served.add(stored::<CustomResourceDefinition>(
        engine,
        &Names {
            group: APIEXTENSIONS,
            short: &["crd", "crds"],
            categories: &["api-extensions"],
            namespaced: false,
            status: true,
            generations: true,
            ..Names::core("CustomResourceDefinition", "customresourcedefinitions")
        },
        &[column("Created At", "date", ".metadata.creationTimestamp")],
    ));

    // Nothing here has quotas or limits, but clients that describe a namespace ask for them.
    served.add(stored::<ResourceQuota>(
        engine,
        &Names { short: &["quota"], verbs: ABSENT, ..Names::core("ResourceQuota", "resourcequotas") },
        &[age()],
    ));
    served.add(stored::<LimitRange>(
        engine,
        &Names { short: &["limits"], verbs: ABSENT, ..Names::core("LimitRange", "limitranges") },
        &[column("Created At", "string", ".metadata.creationTimestamp")],
    ));
    // They have no effect here, and are stored so that the manifests of a project apply as they do on a cluster.
    let rbac = |kind, plural| Names { group: "rbac.authorization.k8s.io", ..Names::core(kind, plural) };
    let created = [column("Created At", "date", ".metadata.creationTimestamp")];
    served.add(stored::<Role>(engine, &rbac("Role", "roles"), &created));
    served.add(stored::<RoleBinding>(engine, &rbac("RoleBinding", "rolebindings"), &created));
    services::serve(served, engine);
    absent::serve(served, engine);
    let authentication = |kind, plural| Names { group: "authentication.k8s.io", ..Names::asked(kind, plural) };
    served.add(asked::<SelfSubjectReview>(&authentication("SelfSubjectReview", "selfsubjectreviews")));
    served.add(asked::<TokenReview>(&authentication("TokenReview", "tokenreviews")));
    let authorization = |kind, plural| Names { group: "authorization.k8s.io", ..Names::asked(kind, plural) };
    let local = authorization("LocalSubjectAccessReview", "localsubjectaccessreviews");
    served.add(asked::<LocalSubjectAccessReview>(&Names { namespaced: true, ..local }));
    served.add(asked::<SelfSubjectAccessReview>(&authorization("SelfSubjectAccessReview", "selfsubjectaccessreviews")));
    served.add(asked::<SelfSubjectRulesReview>(&authorization("SelfSubjectRulesReview", "selfsubjectrulesreviews")));
    served.add(asked::<SubjectAccessReview>(&authorization("SubjectAccessReview", "subjectaccessreviews")));
    // A binding always fails, since there are no pods.
    served.add(asked::<Binding>(&Names { namespaced: true, ..Names::asked("Binding", "bindings") }));
}

/// Selectable fields of core events.
const EVENT_FIELDS: &[&str] = &[
    "involvedObject.kind",
    "involvedObject.namespace",
    "involvedObject.name",
    "involvedObject.uid",
    "involvedObject.apiVersion",
    "involvedObject.resourceVersion",
    "involvedObject.fieldPath",
    "reason",
    "reportingComponent",
    "source",
    "type",
];

struct Names {
    group: &'static str,
    version: &'static str,
    kind: &'static str,
    plural: &'static str,
    short: &'static [&'static str],
    categories: &'static [&'static str],
    namespaced: bool,
    status: bool,
    generations: bool,
    selectable: &'static [&'static str],
    verbs: &'static [&'static str],
}

impl Names {
    fn core(kind: &'static str, plural: &'static str) -> Self {
        Self {
            group: "",
            version: "v1",
            kind,
            plural,
            short: &[],
            categories: &[],
            namespaced: true,
            status: false,
            generations: false,
            selectable: &[],
            verbs: STORED,
        }
    }

    fn asked(kind: &'static str, plural: &'static str) -> Self {
        Self { namespaced: false, verbs: REVIEW, ..Self::core(kind, plural) }
    }
}

fn owned(all: &[&str]) -> Vec<String> {
    all.iter().map(|one| (*one).to_owned()).collect()
}

fn build<K: JsonSchema>(names: &Names, columns: &[Column]) -> Resource {
    resource(names, columns, schemas::of::<K>())
}

fn resource(names: &Names, columns: &[Column], schema: Arc<Schema>) -> Resource {
    Resource {
        group: names.group.to_owned(),
        version: names.version.to_owned(),
        kind: names.kind.to_owned(),
        list_kind: format!("{}List", names.kind),
        plural: names.plural.to_owned(),
        singular: names.kind.to_lowercase(),
        short_names: owned(names.short),
        categories: owned(names.categories),
        namespaced: names.namespaced,
        custom: false,
        ownership: ownership(&schema.structure),
        schema,
        columns: columns.to_vec(),
        status: names.status,
        selectable: owned(names.selectable),
        verbs: names.verbs,
        collection: None,
        view: View::Same,
        life: Arc::default(),
        storage: None,
    }
}

fn stored<K: JsonSchema>(engine: &Engine, names: &Names, columns: &[Column]) -> Arc<Resource> {
    with_collection(engine, names, build::<K>(names, columns))
}

/// Attaches a collection of the engine to a resource.
fn with_collection(engine: &Engine, names: &Names, mut resource: Resource) -> Arc<Resource> {
    let generations = names.generations;
    resource.collection = Some(engine.collection(ResourceType {
        group: resource.group.clone().into(),
        version: resource.version.clone().into(),
        kind: resource.kind.clone().into(),
        plural: resource.plural.clone().into(),
        namespaced: resource.namespaced,
        status_subresource: resource.status,
        counts_generations: generations,
    }));
    Arc::new(resource)
}

fn asked<K: JsonSchema>(names: &Names) -> Arc<Resource> {
    Arc::new(build::<K>(names, &[]))
}

fn column(name: &str, kind: &str, json_path: &str) -> Column {
    Column { name: name.into(), kind: kind.into(), json_path: json_path.into(), ..Column::default() }
}

fn age() -> Column {
    column("Age", "string", "age")
}

fn event_columns() -> Vec<Column> {
    let wide = |column: Column| Column { priority: 1, ..column };
    vec![
        column("Last Seen", "string", "lastSeen"),
        column("Type", "string", ".type"),
        column("Reason", "string", ".reason"),
        column("Object", "string", "object"),
        wide(column("Subobject", "string", ".involvedObject.fieldPath")),
        wide(column("Source", "string", "source")),
        column("Message", "string", "message"),
        wide(column("First Seen", "string", "firstSeen")),
        wide(column("Count", "string", "count")),
        wide(Column { format: "name".into(), ..column("Name", "string", ".metadata.name") }),
    ]
}
