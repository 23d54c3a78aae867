//! The databases of operators. The fields are those of each kind's definition, in the repository that its row names.

use std::collections::BTreeMap;

use konfidence_sdk_base::fnv;
use konfidence_sdk_base::images::{
    ELASTICSEARCH, KAFKA, MARIADB, MONGODB, MYSQL, OPENSEARCH, POSTGRESQL, Program, RABBITMQ, REDIS, Version,
};
use serde_json::Value;

use crate::object::json::spelling;
use crate::object::{Kind, Object, Property, guess, split_image};

/// A kind for which an operator runs a database. Paths are below `spec`, and pass through lists.
#[derive(Debug)]
pub struct Operator {
    kinds: &'static [&'static str],
    /// The beginning of its group.
    group: &'static str,
    pub program: &'static Program,
    /// Fields with a version or an image. The first that is set counts.
    versions: &'static [&'static str],
    pub sizes: &'static [&'static str],
    pub pods: &'static [&'static str],
    /// Whether it converts the files for a new major version by itself.
    pub converts: bool,
    /// Fields by which a new one takes the data of another.
    imports: &'static [&'static str],
}

const fn kind(group: &'static str, kinds: &'static [&'static str], program: &'static Program) -> Operator {
    Operator {
        kinds,
        group,
        program,
        versions: &["image"],
        sizes: &[],
        pods: &["replicas"],
        converts: false,
        imports: &[],
    }
}

#[rustfmt::skip]
const CRUNCHY: Operator = Operator {
    versions: &["postgresVersion"], pods: &["instances.replicas"], imports: &["dataSource", "standby"],
    sizes: &["instances.dataVolumeClaimSpec.resources.requests.storage", "instances.walVolumeClaimSpec.resources.requests.storage"],
    ..kind("postgres-operator.crunchydata.com", &["PostgresCluster"], &POSTGRESQL)
};

#[rustfmt::skip]
const OPERATORS: &[Operator] = &[
    // cloudnative-pg/cloudnative-pg
    Operator {
        versions: &["imageCatalogRef.major", "imageName"], pods: &["instances"], converts: true,
        sizes: &["storage.size", "walStorage.size", "storage.pvcTemplate.resources.requests.storage"],
        imports: &["bootstrap.initdb.import", "bootstrap.recovery", "bootstrap.pg_basebackup"],
        ..kind("postgresql.cnpg.io", &["Cluster"], &POSTGRESQL)
    },
    // zalando/postgres-operator
    Operator {
        versions: &["postgresql.version"], sizes: &["volume.size"], pods: &["numberOfInstances"], converts: true,
        imports: &["clone", "standby"], ..kind("acid.zalan.do", &["postgresql"], &POSTGRESQL)
    },
    // CrunchyData/postgres-operator and percona/percona-postgresql-operator
    CRUNCHY,
    Operator { group: "pgv2.percona.com", kinds: &["PerconaPGCluster"], ..CRUNCHY },
    // percona/percona-xtradb-cluster-operator
    Operator {
        versions: &["pxc.image"], sizes: &["pxc.volumeSpec.persistentVolumeClaim.resources.requests.storage"],
        pods: &["pxc.size"], ..kind("pxc.percona.com", &["PerconaXtraDBCluster"], &MYSQL)
    },
    // percona/percona-server-mongodb-operator
    Operator {
        sizes: &["replsets.volumeSpec.persistentVolumeClaim.resources.requests.storage"], pods: &["replsets.size"],
        ..kind("psmdb.percona.com", &["PerconaServerMongoDB"], &MONGODB)
    },
    // rabbitmq/cluster-operator
    Operator { sizes: &["persistence.storage"], ..kind("rabbitmq.com", &["RabbitmqCluster"], &RABBITMQ) },
    // strimzi/strimzi-kafka-operator
    Operator {
        versions: &["kafka.version"], pods: &["kafka.replicas", "zookeeper.replicas", "replicas"],
        sizes: &["kafka.storage.size", "kafka.storage.volumes.size", "storage.size", "storage.volumes.size"],
        ..kind("kafka.strimzi.io", &["Kafka", "KafkaNodePool"], &KAFKA)
    },
    // elastic/cloud-on-k8s
    Operator {
        versions: &["version"], sizes: &["nodeSets.volumeClaimTemplates.spec.resources.requests.storage"],
        pods: &["nodeSets.count"], ..kind("elasticsearch.k8s.elastic.co", &["Elasticsearch"], &ELASTICSEARCH)
    },
    // mariadb-operator/mariadb-operator
    Operator {
        sizes: &["storage.size", "storage.volumeClaimTemplate.resources.requests.storage"], imports: &["bootstrapFrom"],
        ..kind("k8s.mariadb.com", &["MariaDB"], &MARIADB)
    },
    // mongodb/mongodb-kubernetes-operator
    Operator {
        versions: &["version"], sizes: &["statefulSet.spec.volumeClaimTemplates.spec.resources.requests.storage"],
        pods: &["members"], ..kind("mongodbcommunity.mongodb.com", &["MongoDBCommunity"], &MONGODB)
    },
    // mysql/mysql-operator
    Operator {
        versions: &["version"], sizes: &["datadirVolumeClaimTemplate.resources.requests.storage"], pods: &["instances"],
        imports: &["initDB"], ..kind("mysql.oracle.com", &["InnoDBCluster"], &MYSQL)
    },
    // opensearch-project/opensearch-k8s-operator
    Operator {
        versions: &["general.version"], sizes: &["nodePools.diskSize"], pods: &["nodePools.replicas"],
        ..kind("opensearch.", &["OpenSearchCluster"], &OPENSEARCH)
    },
    // OT-CONTAINER-KIT/redis-operator
    Operator {
        versions: &["kubernetesConfig.image"], sizes: &["storage.volumeClaimTemplate.spec.resources.requests.storage"],
        pods: &["clusterSize"], ..kind("redis.redis.opstreelabs.in", &["Redis", "RedisCluster", "RedisReplication"], &REDIS)
    },
];

impl Operator {
    pub fn of(object: &Object) -> Option<&'static Self> {
        let group = Some(object.group()).filter(|group| group.contains('.'))?;
        OPERATORS.iter().find(|row| group.starts_with(row.group) && row.kinds.contains(&object.kind_name()))
    }

    /// Returns the field that has the version of `database`, and that version.
    pub fn version(&self, database: &Object) -> Option<(&'static str, Version)> {
        self.versions.iter().find_map(|path| {
            let text = spelling(values_at(database, path).values().next()?);
            let tag = if path.to_lowercase().contains("image") && !path.ends_with("major") {
                split_image(&text).1.unwrap_or_default()
            } else {
                &text
            };
            Some((*path, Version::of_tag(tag)))
        })
    }

    /// Returns whether a new `database` is told to take its data from somewhere.
    pub fn imports_data(&self, database: &Object) -> bool {
        self.imports.iter().any(|path| !values_at(database, path).is_empty())
    }
}

/// Returns the values at a path below the `spec` of `object`, each by the names of the list items that lead to it.
pub fn values_at<'a>(object: &'a Object, path: &str) -> BTreeMap<String, &'a Value> {
    let mut values = BTreeMap::from([(String::new(), &object.json()["spec"])]);
    for field in path.split('.') {
        for (names, value) in std::mem::take(&mut values) {
            match &value[field] {
                Value::Null => {}
                Value::Array(all) => values.extend(all.iter().enumerate().map(|(index, item)| {
                    let own = [&item["name"], &item["id"], &item["component"], &item["metadata"]["name"]];
                    let name = own.into_iter().find(|name| !name.is_null()).map_or(index.to_string(), spelling);
                    (format!("{names}/{name}"), item)
                })),
                member => _ = values.insert(names, member),
            }
        }
    }
    values
}

/// Returns a hash of the fields of an operator's database that cannot be taken back, if it has any.
pub fn lasting_fields(object: &Object) -> Option<String> {
    let found = lasting_values(object);
    (!found.is_empty()).then(|| fnv(&found.concat(), 13))
}

pub(crate) fn lasting_values(object: &Object) -> Vec<String> {
    let mut found = Vec::new();
    if object.has(Property::HoldsData) && !object.is(Kind::Claim) && !object.is_cluster_wide() {
        collect(&object.json()["spec"], "", &mut found);
    }
    found
}

fn collect(value: &Value, name: &str, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => fields.iter().for_each(|(name, field)| collect(field, name, found)),
        Value::Array(all) => all.iter().for_each(|item| collect(item, name, found)),
        // A size without a unit counts pods, as in the kinds of Percona.
        Value::Number(_) if name == "size" => {}
        _ => found.extend(guess::is_lasting_field(name).then(|| format!("{name}={value};"))),
    }
}
