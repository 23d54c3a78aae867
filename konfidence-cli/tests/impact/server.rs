//! A real API server, and an account that has only the rights of its deployment in one namespace.

use std::fs;
use std::path::PathBuf;
use std::sync::OnceLock;

use real_apiserver::{Disk, Role, Server, tools};
use serde_json::Value;

use super::{PLANTED, Repository, hash_in};
use crate::support::{eventually, folder};

const POLICY: &str = "---\n{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [RequestReceived], rules: [{level: Metadata, users: [approver]}]}";
const UPGRADE: &str = "konfidence impact -- helm upgrade shop chart";
const DROPPED: &str = "endangers data[claim-dropped]: PersistentVolumeClaim data is deleted";

/// A repository whose scripts run as the team, in a namespace of its own. `admin COMMAND` runs one as the admin.
struct Team {
    repository: Repository,
    audit: &'static PathBuf,
}

impl Team {
    /// `helm` is the major version.
    fn new(name: &str, helm: u8) -> Option<Self> {
        static SERVER: OnceLock<(Server, PathBuf)> = OnceLock::new();
        let mut repository = Repository::new().filter(|_| real_apiserver::is_available())?;
        let (server, audit) = SERVER.get_or_init(|| {
            let [policy, log] = ["policy.yaml", "audit.log"].map(|file| folder().join(file));
            fs::write(&policy, POLICY).unwrap();
            let flags =
                [format!("--audit-policy-file={}", policy.display()), format!("--audit-log-path={}", log.display())];
            (Server::start_with(Disk::Unsynced, &[&flags[0], &flags[1]]).unwrap(), log)
        });
        let programs = if helm == 3 { tools::helm_3()? } else { repository.folder.clone() };
        let namespace = format!("{name}-{helm}");
        for (file, role) in [("team", Role::Approver), ("admin", Role::Admin)] {
            let mut config: Value = serde_json::from_slice(&fs::read(server.kubeconfig(role)).unwrap()).unwrap();
            config["contexts"][0]["context"]["namespace"] = namespace.clone().into();
            repository.write(file, &config.to_string());
        }
        repository.prelude = format!(
            "export PATH={}:$PATH KUBECONFIG=$PWD/team NAMESPACE={namespace} SERVER={} CA={}
            chmod 600 team admin; admin() {{ KUBECONFIG=$PWD/admin \"$@\"; }}",
            programs.display(),
            server.url(),
            server.certificate().display()
        );
        let rights = "admin kubectl create namespace $NAMESPACE
            admin kubectl create role team --verb get,list,create,update,patch,delete --resource deployments,configmaps,secrets,pvc
            admin kubectl create rolebinding team --role team --user approver";
        repository.bash(rights).ok();
        eventually("the role is in force", || repository.bash("kubectl get secrets").code == Some(0));
        Some(Self { repository, audit })
    }

    /// Returns one for each version of Helm, in which the chart is installed.
    fn with_release(name: &str) -> impl Iterator<Item = Self> {
        let teams = [3, 4].into_iter().filter_map(move |helm| Self::new(name, helm));
        teams.inspect(|team| team.run("admin helm install shop chart"))
    }

    #[track_caller]
    fn run(&self, script: &str) {
        self.repository.bash(script).ok();
    }

    /// As that of the repository. The team's account must never have sent a write that is no dry run.
    #[track_caller]
    fn expect(&self, script: &str, code: i32, parts: &[&str]) -> String {
        let output = self.repository.expect(script, code, parts);
        assert_eq!(self.writes().into_iter().find(|path| !path.contains("dryRun=All")), None, "{script}");
        output
    }

    fn writes(&self) -> Vec<String> {
        let log = fs::read_to_string(self.audit).unwrap();
        let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let writes = events.filter(|event| !["get", "list", "watch"].iter().any(|verb| event["verb"] == *verb));
        writes.map(|event| event["requestURI"].as_str().unwrap().to_owned()).collect()
    }
}

#[test]
fn f2_helm_sends_only_reads_and_dry_runs() {
    for team in Team::with_release("reads") {
        team.expect(UPGRADE, 0, &["nothing was found", "no object changes, of the 4"]);
        for options in [
            "--install --create-namespace --atomic --cleanup-on-fail --history-max 1 --debug -o yaml --hide-secret",
            "--description --wait",
            "--description '' --take-ownership --no-hooks --reuse-values --dependency-update",
        ] {
            team.expect(&format!("{UPGRADE} --set claim=false,token=PLANTED-2 {options}"), 3, &[DROPPED]);
        }
        team.expect(&format!("{UPGRADE} --set claim=false --description $EMPTY"), 2, &["needs a value"]);
        team.expect(
            "konfidence impact -- helm install other chart --take-ownership --create-namespace",
            0,
            &["first installation", "[foreign-object]"],
        );
        assert!(team.writes().iter().any(|path| path.contains("/deployments/web?dryRun=All")));
    }
}

#[test]
fn f3_an_error_that_quotes_a_value_is_classified() {
    for team in Team::with_release("errors") {
        for (options, code, part) in [
            ("--set-literal 'extra={{ fail .Values.token }}'", 1, "--show-errors"),
            ("--set PLANTED", 2, "a value of --set is not of the form KEY=VALUE"),
            ("--set \"token=PLANTED'\"", 1, "the chart does not render at shop/templates/all.yaml"),
            ("--set 'app=PLANTED!' -o json", 3, "Deployment web"),
        ] {
            team.expect(&format!("{UPGRADE} {options}"), code, &[part]);
        }
        let invalid = "-- helm upgrade shop chart --set 'app=PLANTED!'";
        team.expect(&format!("konfidence impact --markdown {invalid}"), 3, &["refused[", "]: Deployment web"]);
        let shown = team.repository.bash(&format!("konfidence impact --show-errors -o json {invalid}"));
        assert!(shown.stderr.contains(PLANTED) && !shown.stdout.contains(PLANTED), "{}", shown.stderr);
    }
}

#[test]
fn f9_a_first_installation_may_use_a_kind_from_its_own_definitions() {
    for team in Team::with_release("kinds") {
        team.repository.write("own/Chart.yaml", "{apiVersion: v2, name: own, version: 1.0.0}");
        team.repository
            .write("own/templates/a.yaml", "{apiVersion: own.example/v1, kind: Widget, metadata: {name: a}}");
        let install = "KUBECONFIG=admin konfidence impact -- helm upgrade --install own own --history-max 3";
        team.expect(install, 3, &["refused[precondition]: Widget a"]);
        let definition = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.own.example},
            spec: {group: own.example, scope: Namespaced, names: {kind: Widget, plural: widgets},
              versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";
        team.repository.write("own/crds/a.yaml", definition);
        team.expect(install, 0, &["not seen: whether the server accepts Widget a"]);
    }
}

/// F9, F14
#[test]
fn a_command_that_cannot_be_judged_is_not_run() {
    for team in Team::with_release("causes") {
        let run = "konfidence impact --run -- helm upgrade";
        team.expect(&format!("{run} other chart"), 4, &["add --install"]);
        team.expect("konfidence impact --run -- helm install shop chart", 3, &["is installed already"]);
        for invalid in [
            "kind: Secret, stringData: {a: 1}",
            "kind: PersistentVolumeClaim, spec: {resources: {requests: {storage: 1GB}}}",
        ] {
            team.repository
                .write("invalid.yaml", &format!("extra: '{{apiVersion: v1, metadata: {{name: a}}, {invalid}}}'"));
            team.expect(&format!("{run} shop chart -f invalid.yaml"), 3, &["refused[", " a is invalid"]);
        }
        team.expect(&format!("{run} shop ./lost"), 4, &["the chart was not found"]);
        team.expect(&format!("{run} shop chart -n default"), 3, &["may not list secrets", "ask an admin"]);
        team.expect(&format!("{run} shop chart --kube-token PLANTED"), 3, &["does not accept your credentials"]);
        team.expect(
            &format!("{run} shop chart --kube-apiserver https://127.0.0.1:1"),
            1,
            &["does not answer", "--from"],
        );
        team.repository.write(
            "service.yaml",
            "extra: '{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {ports: [{port: 1}]}}'",
        );
        team.expect(&format!("{run} shop chart -f service.yaml"), 3, &["may not get services"]);
        // Nothing becomes ready without a node, so this Helm is killed while it waits.
        team.run(
            "KUBECONFIG=admin helm upgrade shop chart --wait --set replicas=2 >log 2>&1 &
            until admin helm status shop | grep -q pending-upgrade; do sleep 0.2; done; kill -9 $!",
        );
        team.expect(&format!("{run} shop chart"), 3, &["pending revision", "helm rollback"]);
    }
}

/// F6, F9
#[test]
fn a_generated_value_is_found_and_can_be_accepted() {
    for team in [3, 4].into_iter().filter_map(|helm| Team::new("generated", helm)) {
        let database = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {selector: {matchLabels: {app: db}},
            strategy: {type: Recreate}, template: {metadata: {labels: {app: db}}, spec: {
            volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers: [{name: db, image: 'postgres:16',
            env: [{name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}],
            volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]}]}}}}";
        let secret = |value: &str| {
            format!("{{apiVersion: v1, kind: Secret, metadata: {{name: db}}, data: {{password: '{{{{ {value} }}}}'}}}}")
        };
        team.repository.write("chart/templates/db.yaml", database);
        team.repository.write("chart/templates/secret.yaml", &secret("randAlphaNum 9 | b64enc"));
        team.run("admin helm install shop chart");
        let output = team.expect(UPGRADE, 3, &["Secret db", "[generated-value]"]);
        team.expect(
            &format!("konfidence impact --accept {} -- helm upgrade shop chart", hash_in(&output)),
            0,
            &["accepted"],
        );
        team.repository.write(
            "chart/templates/secret.yaml",
            &secret(r#"(lookup "v1" "Secret" .Release.Namespace "db").data.password"#),
        );
        team.expect(UPGRADE, 0, &["nothing was found"]);
    }
}

#[test]
fn f8_the_cluster_and_the_storage_are_the_commands_own() {
    let Some(team) = Team::new("options", 4) else { return };
    team.run("HELM_DRIVER=configmap admin helm install shop chart; helm template shop chart >all.yaml");
    let upgrade = format!("HELM_DRIVER=configmap {UPGRADE} --set claim=false");
    for script in [
        format!("KUBECONFIG=none {upgrade} --kubeconfig admin --kube-as-user approver"),
        format!(
            "KUBECONFIG=none HELM_KUBEAPISERVER=$SERVER HELM_KUBECAFILE=$CA HELM_KUBETOKEN=token-of-approver HELM_NAMESPACE=$NAMESPACE {upgrade}"
        ),
    ] {
        team.expect(&script, 3, &[DROPPED]);
    }
    let apply = "KUBECONFIG=none konfidence impact -- kubectl -s $SERVER --certificate-authority $CA -n $NAMESPACE apply -f all.yaml";
    team.expect(&format!("{apply} --token token-of-approver"), 0, &["no object changes"]);
    team.expect(
        &format!("{apply} --token token-of-admin --as viewer"),
        3,
        &["[missing-right]", "your account may not read"],
    );
}

/// F4, F10
#[test]
fn kubectl_is_asked_only_what_it_prunes() {
    let Some(team) = Team::new("kubectl", 4) else { return };
    team.repository.write("app/kustomization.yaml", "resources: [all.yaml]");
    team.run("helm template shop chart | admin kubectl apply -f -; helm template shop chart --set claim=false,token=PLANTED-2 >app/all.yaml");
    let prune = "--prune --all --prune-allowlist core/v1/PersistentVolumeClaim";
    team.expect(
        "konfidence impact -- kubectl apply -k app",
        0,
        &["~ ConfigMap web", "not seen: objects that the files no longer have"],
    );
    team.expect("konfidence impact app", 0, &["~ ConfigMap web"]);
    team.expect(&format!("konfidence impact -- kubectl apply -f - {prune} --server-side <app/all.yaml"), 3, &[DROPPED]);
    let invalid = "helm template shop chart --set claim=false,replicas=-1";
    team.expect(
        &format!("konfidence impact -- kubectl apply -f <({invalid}) {prune} --validate=false"),
        3,
        &[DROPPED, "`replicas` is out of range"],
    );
    // The default kinds of --prune include some that this account may not list.
    team.expect("konfidence impact -- kubectl apply -k app --prune --all", 0, &["not seen: what kubectl prunes"]);

    team.repository.write("new/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: new}}");
    team.expect(
        "admin konfidence impact -- kubectl apply -f new",
        3,
        &["refused[precondition]: Namespace new does not exist"],
    );
    team.repository.write("new/below/b.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: new}}");
    team.expect(
        "admin konfidence impact -- kubectl apply -Rf new",
        0,
        &["not seen: whether the server accepts ConfigMap a"],
    );
}

#[test]
fn f15_the_server_refuses_what_the_command_then_fails_on() {
    let Some(team) = Team::new("trials", 4) else { return };
    team.run("helm template shop chart >all.yaml; admin kubectl apply -f all.yaml; admin kubectl scale deployment web --replicas 3");
    for (edit, options, refusal) in [
        ("s/image:/imag: a\\n        &/", "", Some("unknown field `imag`")),
        ("s/image:/imag: a\\n        &/", "--validate=false", None),
        ("s/app: web/app: other/", "", Some("[fixed-field]")),
        ("s|apps/v1|apps/v1beta1|", "", Some("has a kind that the cluster does not serve")),
        ("s/^  replicas: 1/  strategy: {type: Recreate}/", "", None),
        ("s/value: 'PLANTED-1'/valueFrom: {fieldRef: {fieldPath: metadata.name}}/", "", None),
        ("s/env: ./&{name: TOKEN}, /", "--server-side", Some("another entry twice")),
        ("s/replicas: 1/replicas: 2/", "--server-side", Some("[field-conflict]")),
        ("s/replicas: 1/replicas: 2/", "--server-side --force-conflicts", None),
    ] {
        let apply = format!("kubectl apply -f edited.yaml {options}");
        let output = team
            .repository
            .bash(&format!("sed \"{edit}\" all.yaml >edited.yaml; konfidence impact --fail-on refused -- {apply}"));
        assert_eq!(
            output.code,
            Some(if refusal.is_some() { 3 } else { 0 }),
            "{edit}: {}{}",
            output.stdout,
            output.stderr
        );
        assert!(output.stdout.contains(refusal.unwrap_or_default()), "{edit}: {}", output.stdout);
        assert_eq!(
            team.repository.bash(&format!("admin {apply} --dry-run=server")).code != Some(0),
            refusal.is_some(),
            "{edit}"
        );
    }
}

/// F17, F18
#[test]
fn the_command_runs_with_its_input_unless_it_is_stopped() {
    for team in Team::with_release("runs") {
        let run = "admin konfidence impact --run -- helm upgrade shop chart";
        team.expect(&format!("{run} --set claim=false"), 3, &["the command was not run"]);
        let script = format!(
            "echo 'replicas: 2' | {run} --kubeconfig <(cat admin) -f - -f <(echo 'token: a') --set-file extra=<(echo '# b') -o json"
        );
        let release: Value = serde_json::from_str(&team.repository.bash(&script).ok()).unwrap();
        assert_eq!(release["version"], 2);
        assert_eq!(release["config"], serde_json::json!({"replicas": 2, "token": "a", "extra": "# b\n"}));
        team.expect(&format!("{run} --wait --timeout 1s --set replicas=3"), 1, &["UPGRADE FAILED"]);
        let cancelled = "KUBECONFIG=admin konfidence impact --run -- helm upgrade shop chart --wait --timeout 1m &
            until admin helm status shop | grep -q pending-upgrade; do sleep 0.2; done; kill $!; wait $!";
        team.expect(cancelled, 1, &["has been cancelled"]);
    }
}

#[test]
fn f28_a_value_without_effect_gets_the_nearest_key() {
    for team in Team::with_release("values") {
        let output = team.expect(
            &format!("{UPGRADE} --set replica=2 --set token=a,PLANTED=b"),
            0,
            &["the value `replica`, which changes nothing", "write `replicas`"],
        );
        assert!(!output.contains("`token`"), "{output}");
        team.expect(&format!("{UPGRADE} --set token="), 3, &["breaks[empty-value]: Secret web"]);
        team.run("admin kubectl scale deployment web --replicas 5");
        team.expect(
            &UPGRADE.replace("--", "--fail-on refused --"),
            if team.repository.bash("helm version --short").ok().starts_with("v3") { 0 } else { 3 },
            &["replicas 5 → 1 (undoes a manual edit)"],
        );
    }
}
