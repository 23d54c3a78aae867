//! All that is guessed from names, images and ports, because no field of an object says it.

use serde_json::Value;

use crate::format::split_image;

/// Words in the names of images that hold data.
const STORE_IMAGES: [&str; 28] = [
    "cassandra",
    "clickhouse",
    "cockroach",
    "couchdb",
    "dynamodb",
    "elasticsearch",
    "etcd",
    "influxdb",
    "kafka",
    "keydb",
    "mariadb",
    "memcached",
    "minio",
    "mongo",
    "mongodb",
    "mssql",
    "mysql",
    "nats",
    "neo4j",
    "opensearch",
    "pgvector",
    "postgis",
    "postgres",
    "postgresql",
    "rabbitmq",
    "redis",
    "timescaledb",
    "valkey",
];

/// Returns the last part of an image's repository.
pub(crate) fn short_name(image: &str) -> &str {
    split_image(image).0.rsplit('/').next().unwrap_or(image)
}

fn has_word(name: &str, words: &[&str]) -> bool {
    name.split('-').any(|word| words.contains(&word))
}

pub(crate) fn is_image_of_store(image: &str) -> bool {
    let name = short_name(image).replace('_', "-");
    // An application often has its own build of a database, such as `harbor-db`.
    !name.contains("exporter") && (has_word(&name, &STORE_IMAGES) || name.ends_with("-db"))
}

/// Returns whether databases, caches or brokers usually have this port. It reveals a store whose image has a name of its own.
pub(crate) fn is_port_of_store(port: i32) -> bool {
    [1433, 1521, 2181, 2379, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11211, 27017].contains(&port)
}

pub(crate) fn is_name_of_store(workload: &str) -> bool {
    has_word(workload, &["broker", "cache", "database", "db"]) || is_image_of_store(workload)
}

/// Returns whether a workload of this name takes work from a queue or a timer.
pub(crate) fn is_name_of_worker(workload: &str) -> bool {
    has_word(workload, &["consumer", "cron", "queue", "scheduler", "worker"])
}

/// Returns whether users call the Service of this name.
pub(crate) fn is_name_of_front_end(service: &str) -> bool {
    has_word(service, &["web", "frontend", "front", "ui", "www", "gateway"])
}

/// Returns whether the name, the image or the command of a Job speaks of changing a schema.
pub(crate) fn mentions_migration(text: &str) -> bool {
    ["migrat", "flyway", "liquibase", "alembic", "schema"].iter().any(|word| text.contains(word))
}

/// Returns whether the value of a chart with this key is secret.
pub(crate) fn is_key_of_secret(key: &str) -> bool {
    let key = key.to_lowercase();
    ["password", "token", "secretkey", "apikey", "privatekey"].iter().any(|word| key.ends_with(word))
}

/// Returns whether an annotation of an Ingress has its controller authenticate, rewrite or limit requests.
pub(super) fn instructs_ingress_controller(annotation: &str) -> bool {
    const CONTROLLERS: [&str; 7] = [
        "ingress.kubernetes.io",
        "nginx.",
        "haproxy",
        "konghq.com",
        "projectcontour.io",
        "traefik.",
        "ingress.cilium.io",
    ];
    let prefix = annotation.split('/').next().unwrap_or_default();
    CONTROLLERS.iter().any(|controller| prefix.contains(controller))
}

/// Returns the annotation or the class by which an Ingress or a Service has a cloud's load balancer target pods, and not nodes.
pub(crate) fn sign_of_pods_as_targets(object: &Value) -> Option<String> {
    const ANNOTATIONS: [(&str, &str); 3] = [
        ("alb.ingress.kubernetes.io/target-type", "ip"),
        ("service.beta.kubernetes.io/aws-load-balancer-nlb-target-type", "ip"),
        ("service.beta.kubernetes.io/aws-load-balancer-type", "nlb-ip"),
    ];
    const GOOGLE_ENDPOINT_GROUPS: &str = "cloud.google.com/neg";
    const CLASSES: [&str; 4] = ["azure-application-gateway", "azure/application-gateway", "gce", "gce-internal"];

    let annotations = &object["metadata"]["annotations"];
    if let Some((name, value)) = ANNOTATIONS.into_iter().find(|(name, value)| annotations[*name] == *value) {
        return Some(format!("the annotation {name}: {value}"));
    }
    let groups = annotations[GOOGLE_ENDPOINT_GROUPS].as_str().and_then(|groups| groups.parse::<Value>().ok());
    if groups.is_some_and(|groups| groups["ingress"] == true || groups["exposed_ports"].is_object()) {
        return Some(format!("the annotation {GOOGLE_ENDPOINT_GROUPS}"));
    }
    let class = object["spec"]["ingressClassName"].as_str().or(annotations["kubernetes.io/ingress.class"].as_str())?;
    CLASSES.contains(&class).then(|| format!("the class {class}"))
}

/// Returns whether the `metadata` of pods or of their namespace turns a mesh on or off, or `None` if it does neither.
pub(crate) fn joins_mesh(metadata: &Value) -> Option<bool> {
    // A switch precedes Istio's revision, which it overrides.
    const SWITCHES: [&str; 7] = [
        "consul.hashicorp.com/connect-inject",
        "kuma.io/sidecar-injection",
        "linkerd.io/inject",
        "sidecar.istio.io/inject",
        "istio-injection",
        "istio.io/dataplane-mode",
        "istio.io/rev",
    ];
    let mut values = SWITCHES.iter().flat_map(|name| [&metadata["labels"][name], &metadata["annotations"][name]]);
    values.find_map(Value::as_str).map(|value| !["disabled", "false", "none"].contains(&value))
}

/// Returns whether files with this API group look like manifests, but configure a tool.
pub(super) fn is_group_of_tool(group: &str) -> bool {
    ["skaffold", "kustomize.config.k8s.io", "kind.x-k8s.io", "backstage.io"].contains(&group)
}

/// Returns whether a variable of a database says where its data is.
pub(crate) fn is_variable_of_data_folder(name: &str) -> bool {
    name == "PGDATA" || name.ends_with("DATA_DIR") || name.ends_with("DATADIR")
}

/// Returns whether a field of an operator's database says how large its volumes are, or which program runs on them.
pub(crate) fn is_lasting_field(name: &str) -> bool {
    ["image", "imageName", "postgresVersion", "size", "storage", "version"].contains(&name)
}

/// Returns whether the usual images of a database keep their data in this folder unless they are told otherwise.
pub(crate) fn is_default_data_folder(folder: &str) -> bool {
    ["/bitnami/postgresql/data", "/var/lib/postgresql/data"].contains(&folder)
}

/// Returns whether an entry of a database's config is a password, which most databases read only at their first start.
pub(crate) fn is_key_of_password(key: &str) -> bool {
    key.to_lowercase().ends_with("password")
}
