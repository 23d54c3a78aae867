//! The kinds that hold data, among them those of well-known operators of databases and brokers.

/// The kinds by their group.
const KINDS: &[(&str, &[&str])] = &[
    ("acid.zalan.do", &["postgresql"]),
    ("barmancloud.cnpg.io", &["ObjectStore"]),
    ("clickhouse.altinity.com", &["ClickHouseInstallation"]),
    ("databases.spotahome.com", &["RedisFailover"]),
    ("dragonflydb.io", &["Dragonfly"]),
    ("elasticsearch.k8s.elastic.co", &["Elasticsearch"]),
    ("k8s.mariadb.com", &["Database", "Grant", "MariaDB", "User"]),
    ("k8ssandra.io", &["K8ssandraCluster"]),
    ("kafka.strimzi.io", &["Kafka", "KafkaNodePool", "KafkaTopic", "KafkaUser"]),
    ("mongodbcommunity.mongodb.com", &["MongoDBCommunity"]),
    ("mysql.oracle.com", &["InnoDBCluster"]),
    ("objectbucket.io", &["ObjectBucketClaim"]),
    ("opensearch.opster.io", &["OpenSearchCluster"]),
    ("pgv2.percona.com", &["PerconaPGCluster"]),
    ("postgres-operator.crunchydata.com", &["PostgresCluster"]),
    ("postgresql.cnpg.io", &["Cluster", "Database", "ImageCatalog", "Pooler"]),
    ("psmdb.percona.com", &["PerconaServerMongoDB"]),
    ("pxc.percona.com", &["PerconaXtraDBCluster"]),
    ("rabbitmq.com", &["Exchange", "Permission", "Queue", "RabbitmqCluster", "User", "Vhost"]),
    ("redis.redis.opstreelabs.in", &["Redis", "RedisCluster", "RedisReplication"]),
];

/// The operators' kinds that hold no data themselves, such as users and grants.
const WITHOUT_DATA: [&str; 7] = ["Exchange", "Grant", "ImageCatalog", "KafkaUser", "Permission", "Pooler", "User"];

/// Returns whether an operator runs a database or a broker for this kind, or creates something in one.
pub fn is_of_store_operator(group: &str, kind: &str) -> bool {
    KINDS.iter().any(|(known, kinds)| *known == group && kinds.contains(&kind))
}

/// Returns whether deleting an object of this kind loses data. `deletes_claims` says whether a `StatefulSet` takes its PVCs
/// with it.
pub fn holds_data(group: &str, kind: &str, deletes_claims: bool) -> bool {
    match (group, kind) {
        ("", "Namespace" | "PersistentVolume" | "PersistentVolumeClaim")
        | ("apiextensions.k8s.io", "CustomResourceDefinition") => true,
        _ => deletes_claims || (is_of_store_operator(group, kind) && !WITHOUT_DATA.contains(&kind)),
    }
}

/// Returns whether Argo CD or Flux installs further objects for one of this kind, and may delete them with it.
pub fn installs(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("argoproj.io", "Application" | "ApplicationSet")
            | ("helm.toolkit.fluxcd.io", "HelmRelease")
            | ("kustomize.toolkit.fluxcd.io", "Kustomization")
    )
}
