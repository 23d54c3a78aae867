//! All that is guessed from names, images and ports, because no field of an object says it.

use konfidence_sdk_base::images::is_known_store;
use serde_json::Value;

use crate::object::split_image;

/// Returns the last part of an image's repository.
pub fn short_name(image: &str) -> &str {
    split_image(image).0.rsplit('/').next().unwrap_or(image)
}

fn has_word(name: &str, words: &[&str]) -> bool {
    name.split('-').any(|word| words.contains(&word))
}

pub fn is_image_of_store(image: &str) -> bool {
    let name = short_name(image).replace('_', "-");
    // An application often has its own build of a database, such as `harbor-db`.
    !name.contains("exporter") && (name.split('-').chain([image]).any(is_known_store) || name.ends_with("-db"))
}

/// Returns whether databases, caches or brokers usually have this port. It reveals a store whose image has a name of its own.
pub fn is_port_of_store(port: i32) -> bool {
    [1433, 1521, 2181, 2379, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11211, 27017].contains(&port)
}

pub fn is_name_of_store(workload: &str) -> bool {
    has_word(workload, &["broker", "cache", "database", "db"]) || is_image_of_store(workload)
}

/// Returns whether a workload of this name takes work from a queue or a timer.
pub fn is_name_of_worker(workload: &str) -> bool {
    has_word(&workload.replace('_', "-"), &["consumer", "cron", "queue", "scheduler", "worker", "workers"])
        || has_word(workload, &WORKER_PROGRAMS)
}

/// Programs that only take work from a queue or a timer.
const WORKER_PROGRAMS: [&str; 11] = [
    "celerybeat",
    "clockwork",
    "crond",
    "dramatiq",
    "qcluster",
    "resque",
    "rqworker",
    "runworker",
    "shoryuken",
    "sidekiq",
    "supercronic",
];

/// Returns the names of the programs and subcommands among the words of a command, without folders and extensions.
fn subjects<'a>(words: &[&'a str]) -> impl Iterator<Item = &'a str> {
    let plain =
        words.iter().filter(|word| !word.starts_with('-') && !word.contains(['=', '$']) && !word.contains("://"));
    plain.filter_map(|word| word.rsplit('/').next()?.split('.').next())
}

/// Returns whether a command starts a worker. The option `--workers` of a web server does not count.
pub(super) fn is_command_of_worker(words: &[&str]) -> bool {
    const SUBCOMMANDS: [&str; 9] = [
        "beat",
        "consume",
        "delayed_job",
        "good_job",
        "horizon",
        "jobs:work",
        "messenger:consume",
        "run_huey",
        "schedule:work",
    ];
    let is_mode = |word: &&str| word.starts_with("--") && ["--worker", "=worker"].iter().any(|end| word.ends_with(end));
    subjects(words).any(|name| is_name_of_worker(&name.replace(':', "-")) || SUBCOMMANDS.contains(&name))
        || words.iter().any(is_mode)
}

/// Returns whether a command in the image of a database runs a client, and starts no server.
pub(super) fn is_command_of_client(words: &[&str]) -> bool {
    const CLIENTS: &str = "psql pg_dump pg_dumpall pg_restore pg_isready pgbench mysql mysqldump mariadb mariadb-dump mongo mongosh \
        mongodump redis-cli valkey-cli";
    const SERVERS: &str =
        "docker-entrypoint entrypoint run postgres pg_ctl mysqld mariadbd mongod redis-server valkey-server";
    // The word after an option is its value, as in `psql -U postgres`.
    let is_value = |index: usize| index > 0 && words[index - 1].starts_with('-') && !words[index - 1].ends_with('c');
    let programs: Vec<_> = (0..words.len()).filter(|index| !is_value(*index)).map(|index| words[index]).collect();
    let runs = |known: &str| subjects(&programs).any(|name| known.split(' ').any(|known| known == name));
    runs(CLIENTS) && !runs(SERVERS)
}

/// Returns whether a command changes a schema, and does not only check or wait for that.
pub(super) fn is_command_of_migration(words: &[&str]) -> bool {
    const PAIRS: [[&str; 2]; 4] = [["alembic", "upgrade"], ["db", "upgrade"], ["db", "push"], ["sentry", "upgrade"]];
    let names: Vec<_> = subjects(words).collect();
    let migrates = |name: &&str| {
        let name = name.replace([':', '_'], "-");
        let is_verb = has_word(&name, &["flyway", "liquibase", "migrate"]) || name.contains("run-migration");
        (is_verb || ["db-prepare", "migration-run"].contains(&&*name)) && !is_name_of_wait(&name)
    };
    let has_command =
        names.iter().any(migrates) || names.windows(2).any(|pair| PAIRS.iter().any(|known| known == pair));
    has_command && !words.contains(&"--check")
}

pub(super) fn is_name_of_migration(name: &str) -> bool {
    ["migrat", "flyway", "liquibase", "alembic"].iter().any(|word| name.contains(word))
}

pub(super) fn is_name_of_wait(name: &str) -> bool {
    has_word(name, &["await", "check", "status", "wait"])
}

/// Returns whether a variable has an application migrate when it starts.
pub(super) fn turns_on_migrations(name: &str, value: &str) -> bool {
    let words = words_of(name);
    let has = |wanted: &[&str]| words.iter().any(|word| wanted.contains(&word.as_str()));
    let is_on = ["1", "true", "yes"].iter().any(|on| value.eq_ignore_ascii_case(on));
    is_on && has(&["migrate", "migration", "migrations"]) && !has(&["check", "disable", "no", "skip", "wait"])
}

/// Returns whether users call the Service of this name.
pub fn is_name_of_front_end(service: &str) -> bool {
    has_word(service, &["web", "frontend", "front", "ui", "www", "gateway"])
}

/// Returns whether the name, the image or the command of a Job speaks of changing a schema.
pub fn mentions_migration(text: &str) -> bool {
    ["migrat", "flyway", "liquibase", "alembic", "schema"].iter().any(|word| text.contains(word))
}

/// Returns the words of a name such as `clientSecret` or `OIDC_CLIENT_SECRET`, in lower case.
fn words_of(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for letter in name.chars() {
        if letter.is_uppercase() && follows_lower_case {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphanumeric() { letter.to_ascii_lowercase() } else { ' ' });
        follows_lower_case = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// Returns whether a value, a variable or an entry with this key is secret, and does not only say where a secret is.
pub fn is_key_of_secret(key: &str) -> bool {
    const ENDINGS: [&str; 7] = ["apikey", "passphrase", "password", "privatekey", "secret", "secretkey", "token"];
    const KINDS_OF_KEYS: [&str; 8] = ["access", "api", "app", "encryption", "master", "private", "secret", "signing"];
    let words = words_of(key);
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    let is_secret = match words[..] {
        [.., kind, "key"] | [.., kind, "key", "base"] => KINDS_OF_KEYS.contains(&kind),
        [.., "pass" | "passwd" | "pwd"] => true,
        [.., last] => ENDINGS.iter().any(|ending| last.ends_with(ending)),
        [] => false,
    };
    is_secret && !words.iter().any(|word| ["existing", "pull", "tls"].contains(word))
}

/// Returns whether a text can be a secret, and is no switch, path, reference or mark.
pub fn may_be_secret(text: &str) -> bool {
    let is_switch =
        ["", "true", "false", "yes", "no", "none", "null", "0", "1"].iter().any(|it| text.eq_ignore_ascii_case(it));
    let marks = ["$(", "${", "{{", "ENC[", "<generated>", "placeholder-for-a-value"];
    !is_switch && !text.starts_with('/') && !marks.iter().any(|mark| text.contains(mark))
}

/// Returns whether a text has a private key, or an address with a password.
pub fn has_credentials(text: &str) -> bool {
    let has_password = |rest: &str| {
        let authority = rest.split(|letter: char| letter == '/' || letter.is_whitespace()).next().unwrap_or_default();
        let password = authority.rsplit_once('@').and_then(|(login, _)| login.split_once(':'));
        password.is_some_and(|(_, password)| may_be_secret(password) && !password.starts_with(['$', '%', '{', '<']))
    };
    text.contains("PRIVATE KEY-----") || text.split("://").skip(1).any(has_password)
}

/// Returns whether a variable or an entry of this name says where a server is.
pub fn is_key_of_address(key: &str) -> bool {
    let endings =
        ["addr", "address", "brokers", "endpoint", "host", "hostname", "hosts", "server", "servers", "service"];
    words_of(key).last().is_some_and(|last| endings.iter().any(|ending| last.ends_with(ending)))
}

/// Returns whether an account with this annotation has an identity in a cloud, which trusts its namespace and name.
pub fn is_cloud_identity(annotation: &str) -> bool {
    ["azure.workload.identity/client-id", "eks.amazonaws.com/role-arn", "iam.gke.io/gcp-service-account"]
        .contains(&annotation)
}

/// Returns whether an annotation of an Ingress has its controller authenticate, rewrite or limit requests.
pub fn instructs_ingress_controller(annotation: &str) -> bool {
    const CONTROLLERS: [&str; 11] = [
        "ingress.kubernetes.io",
        "nginx.",
        "haproxy",
        "konghq.com",
        "projectcontour.io",
        "traefik.",
        "ingress.cilium.io",
        "apisix.apache.org",
        "pomerium.io",
        "zalando.org",
        "higress.io",
    ];
    // These words reveal a guard of a controller that is not listed.
    const GUARDS: [&str; 8] =
        ["allowlist", "auth", "authentication", "blacklist", "blocklist", "denylist", "waf", "whitelist"];
    let (prefix, name) = annotation.split_once('/').unwrap_or((annotation, ""));
    CONTROLLERS.iter().any(|controller| prefix.contains(controller))
        || (!prefix.contains("cert-manager.io") && words_of(name).iter().any(|word| GUARDS.contains(&word.as_str())))
}

/// Returns whether an entry of a Secret only says who logs in where, such as `username` or `DB_PORT`.
pub fn is_key_beside_secret(key: &str) -> bool {
    let endings = ["database", "db", "email", "name", "port", "provider", "type", "user"];
    is_key_of_address(key) || words_of(key).last().is_some_and(|last| endings.iter().any(|end| last.ends_with(end)))
}

/// Returns the annotation or the class by which an Ingress or a Service has a cloud's load balancer target pods, and not nodes.
pub fn sign_of_pods_as_targets(object: &Value) -> Option<String> {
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
pub fn joins_mesh(metadata: &Value) -> Option<bool> {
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

/// Returns whether `metadata` asks for a mesh with sidecars, which change the pod's network rules unless a plugin does that.
pub fn injects_sidecar(metadata: &Value) -> Option<bool> {
    joins_mesh(metadata).map(|joins| joins && metadata["labels"]["istio.io/dataplane-mode"] != "ambient")
}

/// Returns whether files with this API group look like manifests, but configure a tool.
pub(super) fn is_group_of_tool(group: &str) -> bool {
    [
        "skaffold",
        "kustomize.config.k8s.io",
        "kind.x-k8s.io",
        "backstage.io",
        "k3d.io",
        "eksctl.io",
        "ctlptl.dev",
        "kpt.dev",
    ]
    .contains(&group)
}

/// Returns whether a variable or an option says where a program keeps its data.
pub fn is_setting_of_data_folder(name: &str) -> bool {
    let name = words_of(name).concat();
    ["pgdata", "datadir", "datapath", "datafolder", "dbpath", "storagepath"].iter().any(|end| name.ends_with(end))
}

/// Returns whether a setting of a replicated store says who its members are.
pub fn is_setting_of_members(name: &str) -> bool {
    const ENDINGS: [&str; 7] =
        ["clusterid", "erlangcookie", "erlcookie", "initialcluster", "quorumvoters", "replicasetname", "zooservers"];
    let name: String = name.chars().filter(char::is_ascii_alphabetic).map(|it| it.to_ascii_lowercase()).collect();
    ENDINGS.iter().any(|ending| name.ends_with(ending))
}

/// Returns whether a field of an operator's database says how large its volumes are, or which program runs on them.
pub fn is_lasting_field(name: &str) -> bool {
    ["diskSize", "image", "imageName", "major", "postgresVersion", "size", "storage", "version"].contains(&name)
}

/// Returns whether a variable or an entry is a key with which a program encrypts or signs what it stores.
pub fn is_key_of_encryption(key: &str) -> bool {
    let name = words_of(key).concat();
    ["encrypt", "fernet", "masterkey", "secretkeybase"].iter().any(|word| name.contains(word))
        && ["key", "base", "secret", "salt"].iter().any(|ending| name.ends_with(ending))
}

/// Returns whether each Ingress of this class gets a load balancer, and so an address, of its own.
pub fn has_own_load_balancer(class: &str) -> bool {
    ["alb", "gce", "gce-internal"].contains(&class)
}

/// Returns whether a cloud replaces a load balancer or its targets when this annotation changes.
pub fn rebuilds_load_balancer(annotation: &str) -> bool {
    const ENDINGS: [&str; 7] = [
        "/scheme",
        "/group.name",
        "load-balancer-internal",
        "load-balancer-name",
        "load-balancer-scheme",
        "load-balancer-type",
        "target-type",
    ];
    ENDINGS.iter().any(|ending| annotation.ends_with(ending))
        || annotation.starts_with("alb.ingress.kubernetes.io/actions.")
}

/// Returns whether an entry of a database's config is a password, which most databases read only at their first start.
pub fn is_key_of_password(key: &str) -> bool {
    key.to_lowercase().ends_with("password")
}

/// Returns the known name of which `name` looks like a misspelling. Another number, as in `db-2`, is meant.
pub(crate) fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let letters = |text: &str| text.to_lowercase().replace(|letter: char| letter.is_ascii_digit(), "");
    let limit = if name.len() < 10 { 1 } else { 2 };
    let alike = known.filter(|other| *other != name && other.len().abs_diff(name.len()) <= limit);
    let distances =
        alike.map(|other| (strsim::damerau_levenshtein(&name.to_lowercase(), &other.to_lowercase()), other));
    distances
        .filter(|(distance, other)| *distance == 0 || (*distance <= limit && letters(name) != letters(other)))
        .min()
        .map(|(_, other)| other)
}
