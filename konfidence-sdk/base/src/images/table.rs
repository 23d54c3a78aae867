//! The table of known stores. The comment of each row is the source of its rules for versions.
//!
//! Folders come from the makers' Dockerfiles and from Bitnami's charts. Where a source says nothing about downgrades, only
//! those within a series count as supported, and where it says nothing about upgrades, all do.

use super::Maker::{Bitnami, Other, Project};
use super::Members::{Cluster, Copies, Quorum};
use super::versions::{Down, Up};
use super::{Build, Maker, Program};

/// The name of one of its images has the version, as in `postgresql-15`.
pub(super) const RED_HAT: &str = "Red Hat";

const fn build(
    maker: Maker,
    images: &'static [&'static str],
    folder: &'static str,
    folder_settings: &'static [&'static str],
) -> Build {
    Build { maker, images, folder, folder_settings }
}

const fn program(name: &'static str, builds: &'static [Build]) -> Program {
    Program {
        name,
        family: name,
        builds,
        series: 2,
        up: Up::Any,
        down: Down::Series,
        needs: &[],
        reads: &[],
        members: Copies,
        first_start: &[],
        is_store: true,
    }
}

#[rustfmt::skip]
pub(super) const PROGRAMS: &[&Program] = &[
    &POSTGRESQL, &MYSQL, &MARIADB, &MONGODB, &REDIS, &REDIS_CLUSTER, &VALKEY, &RABBITMQ, &KAFKA, &ELASTICSEARCH, &OPENSEARCH,
    // https://github.com/microsoft/mssql-docker/issues/771
    &Program { series: 1, first_start: &["MSSQL_SA_PASSWORD", "SA_PASSWORD"], ..program("SQL Server", &[
        build(Project, &["mssql/server", "mssql/rhel/server", "mssql-server-linux"], "/var/opt/mssql/data", &["MSSQL_DATA_DIR"]),
    ]) },
    // https://github.com/Snapchat/KeyDB/issues/527
    &Program { family: "Redis", series: 1, reads: &[("Redis", &[7])], ..program("KeyDB", &[
        build(Project, &["keydb"], "/data", &["--dir"]),
        build(Bitnami, &["keydb"], "/bitnami/keydb/data", &["KEYDB_DATA_DIR"]),
    ]) },
    // https://github.com/docker-library/memcached: it has no volume.
    &Program { down: Down::Any, ..program("Memcached", &[build(Project, &["memcached"], "", &[])]) },
    // https://github.com/31z4/zookeeper-docker, for the folder alone.
    &Program { members: Quorum, ..program("ZooKeeper", &[
        build(Project, &["zookeeper"], "/data", &["ZOO_DATA_DIR"]),
        build(Bitnami, &["zookeeper"], "/bitnami/zookeeper/data", &[]),
    ]) },
    // Confluent numbers its releases in its own way, so the rules of Kafka and ZooKeeper cannot be applied to its tags.
    &Program { family: "ZooKeeper", members: Quorum, ..program("Confluent's ZooKeeper", &[
        build(Other("Confluent"), &["cp-zookeeper"], "/var/lib/zookeeper/data", &[]),
    ]) },
    &Program { family: "Kafka", members: Cluster, ..program("Confluent's Kafka", &[
        build(Other("Confluent"), &["cp-kafka"], "/var/lib/kafka/data", &["KAFKA_LOG_DIRS"]),
    ]) },
    // https://etcd.io/docs/v3.6/upgrades/upgrading-etcd
    &Program { up: Up::Minors(1), members: Quorum, first_start: &["ETCD_ROOT_PASSWORD"], ..program("etcd", &[
        build(Project, &["etcd"], "", &["--data-dir", "ETCD_DATA_DIR"]),
        build(Bitnami, &["etcd"], "/bitnami/etcd/data", &["ETCD_DATA_DIR"]),
    ]) },
    // https://www.mail-archive.com/dev@cassandra.apache.org/msg26462.html
    &Program { members: Cluster, first_start: &["CASSANDRA_PASSWORD"], ..program("Cassandra", &[
        build(Project, &["cassandra"], "/var/lib/cassandra", &[]),
        build(Bitnami, &["cassandra"], "/bitnami/cassandra/data", &[]),
    ]) },
    // https://clickhouse.com/docs/zh/guides/oss/update.md: versions of one year work together.
    &Program { series: 1, ..program("ClickHouse", &[
        build(Project, &["clickhouse", "clickhouse-server"], "/var/lib/clickhouse", &[]),
        build(Bitnami, &["clickhouse"], "/bitnami/clickhouse/data", &[]),
    ]) },
    // https://cockroachlabs.com/docs/stable/upgrade-cockroach-version
    &Program { up: Up::Majors(1), members: Quorum, ..program("CockroachDB", &[
        build(Project, &["cockroach"], "/cockroach/cockroach-data", &[]),
    ]) },
    // https://github.com/apache/couchdb-docker, for the folder alone.
    &Program { members: Cluster, ..program("CouchDB", &[
        build(Project, &["couchdb"], "/opt/couchdb/data", &[]),
        build(Bitnami, &["couchdb"], "/bitnami/couchdb/data", &[]),
    ]) },
    // https://github.com/influxdata/influxdata-docker: each major version has a folder of its own.
    &Program { up: Up::Until(&[&[2], &[3]]), first_start: &["DOCKER_INFLUXDB_INIT_PASSWORD", "INFLUXDB_ADMIN_PASSWORD"], ..program("InfluxDB", &[
        build(Project, &["influxdb"], "", &["INFLUXDB_DATA_DIR", "INFLUXD_ENGINE_PATH"]),
        build(Bitnami, &["influxdb"], "/bitnami/influxdb", &[]),
    ]) },
    // https://github.com/minio/docs/issues/624: this release no longer reads the files of a single drive of the type `fs`.
    &Program { up: Up::Until(&[&[2022, 10, 29]]), members: Cluster, ..program("MinIO", &[
        build(Project, &["minio"], "", &[]),
        build(Bitnami, &["minio"], "/bitnami/minio/data", &["MINIO_DATA_DIR"]),
    ]) },
    // https://github.com/nats-io/nats-server/releases/tag/v2.10.2
    &Program { members: Cluster, ..program("NATS", &[build(Project, &["nats"], "", &["--store_dir", "-sd"])]) },
    // https://neo4j.com/docs/migration-guide/current/version-5/
    &Program { up: Up::Until(&[&[5]]), down: Down::Never, members: Cluster, first_start: &["NEO4J_AUTH"], ..program("Neo4j", &[
        build(Project, &["neo4j"], "/data", &[]),
        build(Bitnami, &["neo4j"], "/bitnami/neo4j/data", &[]),
    ]) },
    // https://cwiki.apache.org/confluence/display/SOLR/VersionCompatibility
    &Program { up: Up::Majors(1), members: Cluster, ..program("Solr", &[
        build(Project, &["solr"], "/var/solr/data", &["SOLR_HOME"]),
        build(Bitnami, &["solr"], "/bitnami/solr", &[]),
    ]) },
    // https://meilisearch.com/docs/resources/migration/updating
    &Program { up: Up::Series, ..program("Meilisearch", &[
        build(Project, &["meilisearch"], "/meili_data", &["MEILI_DB_PATH"]),
    ]) },
    // https://qdrant.tech/documentation/upgrades/
    &Program { up: Up::Minors(1), members: Cluster, ..program("Qdrant", &[
        build(Project, &["qdrant"], "/qdrant/storage", &["QDRANT__STORAGE__STORAGE_PATH"]),
    ]) },
    // https://developer.hashicorp.com/consul/docs/upgrade/instructions
    &Program { up: Up::Minors(2), members: Quorum, ..program("Consul", &[
        build(Project, &["consul"], "/consul/data", &["-data-dir"]),
        build(Bitnami, &["consul"], "/bitnami/consul", &[]),
    ]) },
    // https://developer.hashicorp.com/vault/docs/upgrade. A team's own service may well have the name `vault`.
    &Program { down: Down::Never, members: Cluster, ..program("Vault", &[
        build(Project, &["hashicorp/vault", "library/vault"], "", &[]),
        build(Bitnami, &["bitnami/vault", "bitnamilegacy/vault"], "/bitnami/vault/data", &[]),
    ]) },
    // https://github.com/nextcloud/docker/issues/617 and 2079
    &Program { up: Up::Majors(1), down: Down::Never, is_store: false, ..program("Nextcloud", &[
        build(Project, &["nextcloud"], "", &[]),
    ]) },
];

/// <https://postgresql.org/docs/10/upgrading.html>. For Bitnami: <https://github.com/cloudfoundry/cf-for-k8s/issues/212>.
#[rustfmt::skip]
pub const POSTGRESQL: Program = Program {
    series: 1,
    up: Up::Series,
    first_start: &[
        "POSTGRES_DB", "POSTGRES_PASSWORD", "POSTGRES_POSTGRES_PASSWORD", "POSTGRES_USER", "POSTGRES_DATABASE",
        "POSTGRESQL_DATABASE", "POSTGRESQL_PASSWORD", "POSTGRESQL_POSTGRES_PASSWORD", "POSTGRESQL_USERNAME",
    ],
    ..program("PostgreSQL", &[
        build(Project, &["postgres", "postgis", "pgvector", "timescaledb"], "/var/lib/postgresql/data", &["PGDATA"]),
        build(Other("Timescale"), &["timescaledb-ha"], "/home/postgres/pgdata/data", &["PGDATA"]),
        build(Other("CloudNativePG"), &["cloudnative-pg/postgresql"], "", &["PGDATA"]),
        build(Other(RED_HAT), &["postgresql-*"], "/var/lib/pgsql/data/userdata", &[]),
        build(Bitnami, &["postgresql", "postgresql-repmgr"], "/bitnami/postgresql/data", &["POSTGRESQL_DATA_DIR", "PGDATA"]),
    ])
};

/// <https://dev.mysql.com/doc/refman/9.0/en/upgrade-paths.html>. Percona Server follows its versions.
#[rustfmt::skip]
pub const MYSQL: Program = Program {
    up: Up::Through(&[[5, 6], [5, 7], [8, 0], [8, 4]]),
    down: Down::SeriesFrom([8, 0, 35]),
    first_start: &["MYSQL_DATABASE", "MYSQL_PASSWORD", "MYSQL_ROOT_PASSWORD", "MYSQL_USER"],
    ..program("MySQL", &[
        build(Project, &["mysql", "mysql-server", "mysql/community-server"], "/var/lib/mysql", &["--datadir"]),
        build(Other("Percona"), &["percona", "percona-server", "percona-xtradb-cluster"], "/var/lib/mysql", &["--datadir"]),
        build(Bitnami, &["mysql"], "/bitnami/mysql/data", &[]),
    ])
};

/// <https://mariadb.com/kb/en/downgrading-between-major-versions-of-mariadb>
#[rustfmt::skip]
pub const MARIADB: Program = Program {
    family: "MySQL",
    reads: &[("MySQL", &[8])],
    first_start: &[
        "MARIADB_DATABASE", "MARIADB_PASSWORD", "MARIADB_ROOT_PASSWORD", "MARIADB_USER",
        "MYSQL_DATABASE", "MYSQL_PASSWORD", "MYSQL_ROOT_PASSWORD", "MYSQL_USER",
    ],
    ..program("MariaDB", &[
        build(Project, &["mariadb"], "/var/lib/mysql", &["--datadir"]),
        build(Bitnami, &["mariadb", "mariadb-galera"], "/bitnami/mariadb/data", &[]),
    ])
};

/// <https://mongodb.com/docs/v7.0/release-notes/7.0-upgrade-replica-set>
#[rustfmt::skip]
pub const MONGODB: Program = Program {
    up: Up::Through(&[[3, 2], [3, 4], [3, 6], [4, 0], [4, 2], [4, 4], [5, 0], [6, 0], [7, 0], [8, 0]]), needs: &[[[8, 1], [8, 0]]],
    members: Cluster,
    first_start: &[
        "MONGO_INITDB_ROOT_PASSWORD", "MONGO_INITDB_ROOT_USERNAME", "MONGODB_EXTRA_PASSWORDS", "MONGODB_PASSWORD",
        "MONGODB_ROOT_PASSWORD", "MONGODB_USERNAME",
    ],
    ..program("MongoDB", &[
        build(Project, &["mongo", "mongodb-community-server"], "/data/db", &["--dbpath"]),
        build(Other("Percona"), &["percona-server-mongodb"], "/data/db", &["--dbpath"]),
        build(Bitnami, &["mongodb", "mongodb-sharded"], "/bitnami/mongodb/data/db", &[]),
    ])
};

/// `RDB_VERSION` in `src/rdb.h` of <https://github.com/redis/redis>.
const REDIS_FORMATS: Down = Down::Formats(&[&[3, 2], &[4], &[5], &[7], &[7, 2], &[7, 4], &[8, 6], &[8, 8]]);

/// Redis, with the versions that changed the format of its files.
#[rustfmt::skip]
pub const REDIS: Program = Program {
    down: REDIS_FORMATS,
    reads: &[("Valkey", &[9]), ("KeyDB", &[7])],
    ..program("Redis", &[
        build(Project, &["redis"], "/data", &["--dir"]),
        build(Bitnami, &["redis"], "/bitnami/redis/data", &["REDIS_DATA_DIR"]),
    ])
};

#[rustfmt::skip]
const REDIS_CLUSTER: Program = Program {
    family: "Redis",
    down: REDIS_FORMATS,
    members: Cluster,
    ..program("Redis Cluster", &[build(Bitnami, &["redis-cluster"], "/bitnami/redis/data", &["REDIS_DATA_DIR"])])
};

/// `topics/migration.md` of <https://github.com/valkey-io/valkey-doc>.
#[rustfmt::skip]
const VALKEY: Program = Program {
    family: "Redis",
    down: Down::Formats(&[&[9]]),
    reads: &[("Redis", &[7, 4]), ("KeyDB", &[7])],
    ..program("Valkey", &[
        build(Project, &["valkey"], "/data", &["--dir"]),
        build(Bitnami, &["valkey"], "/bitnami/valkey/data", &["VALKEY_DATA_DIR"]),
    ])
};

/// `docs/upgrade.md` of <https://github.com/rabbitmq/rabbitmq-website>.
#[rustfmt::skip]
pub const RABBITMQ: Program = Program {
    up: Up::Through(&[[3, 8], [3, 9], [3, 10], [3, 11], [3, 12], [3, 13]]), needs: &[[[4, 3], [4, 2]]],
    members: Cluster,
    first_start: &["RABBITMQ_DEFAULT_PASS", "RABBITMQ_DEFAULT_USER", "RABBITMQ_PASSWORD"],
    ..program("RabbitMQ", &[
        build(Project, &["rabbitmq"], "/var/lib/rabbitmq/mnesia", &["RABBITMQ_MNESIA_BASE"]),
        build(Bitnami, &["rabbitmq"], "/bitnami/rabbitmq/mnesia", &["RABBITMQ_MNESIA_BASE"]),
    ])
};

/// <https://kafka.apache.org/43/getting-started/upgrade/>
#[rustfmt::skip]
pub const KAFKA: Program = Program {
    up: Up::LeavesFrom(&[[3, 3]]),
    members: Cluster,
    ..program("Kafka", &[
        build(Project, &["kafka"], "", &["KAFKA_LOG_DIRS"]),
        build(Bitnami, &["kafka"], "/bitnami/kafka/data", &["KAFKA_CFG_LOG_DIRS"]),
    ])
};

/// <https://elastic.co/guide/en/elasticsearch/reference/8.15/rolling-upgrades.html>
#[rustfmt::skip]
pub const ELASTICSEARCH: Program = Program {
    up: Up::LeavesFrom(&[[6, 0], [7, 17], [8, 18]]), needs: &[[[9, 1], [8, 19]]],
    down: Down::Never,
    members: Cluster,
    ..program("Elasticsearch", &[
        build(Project, &["elasticsearch", "elasticsearch-oss"], "/usr/share/elasticsearch/data", &["path.data"]),
        build(Bitnami, &["elasticsearch"], "/bitnami/elasticsearch/data", &[]),
    ])
};

/// <https://docs.opensearch.org/docs/migrate-or-upgrade/rolling-upgrade>
#[rustfmt::skip]
pub const OPENSEARCH: Program = Program {
    family: "Elasticsearch",
    up: Up::Majors(1),
    down: Down::Never,
    reads: &[("Elasticsearch", &[7, 11])],
    members: Cluster,
    first_start: &["OPENSEARCH_INITIAL_ADMIN_PASSWORD"],
    ..program("OpenSearch", &[
        build(Project, &["opensearch"], "/usr/share/opensearch/data", &["path.data"]),
        build(Bitnami, &["opensearch"], "/bitnami/opensearch/data", &[]),
    ])
};
