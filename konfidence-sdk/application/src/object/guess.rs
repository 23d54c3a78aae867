//! All that is guessed from names, images and ports, because no field of an object says it.

use crate::format::split_image;

/// Words in the names of images that hold data.
const STORE_IMAGES: [&str; 23] = [
    "cassandra",
    "clickhouse",
    "cockroach",
    "couchdb",
    "dynamodb",
    "elasticsearch",
    "etcd",
    "influxdb",
    "kafka",
    "mariadb",
    "memcached",
    "minio",
    "mongo",
    "mongodb",
    "mssql",
    "mysql",
    "nats",
    "opensearch",
    "postgres",
    "postgresql",
    "rabbitmq",
    "redis",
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
    let name = short_name(image);
    !name.contains("exporter") && has_word(&name.replace('_', "-"), &STORE_IMAGES)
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

/// Returns whether files with this API group look like manifests, but configure a tool.
pub(super) fn is_group_of_tool(group: &str) -> bool {
    ["skaffold", "kustomize.config.k8s.io", "kind.x-k8s.io", "backstage.io"].contains(&group)
}
