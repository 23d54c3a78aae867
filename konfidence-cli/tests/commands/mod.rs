//! Commands as scripts use them: output, refusals, exit codes.

mod application;
mod connection;
mod outgoing;
mod policies;
mod warnings;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{Dev, konfidence, run, vector};
use serde_json::{Value, json};

/// Starts a server with the three-stage flow and one candidate for stage test.
fn with_a_candidate() -> Dev {
    candidate_on(Dev::with_three_stages())
}

fn candidate_on(dev: Dev) -> Dev {
    dev.publish("1.0.0");
    dev.until_promotion_is("dev-to-test-1", "Waiting");
    dev
}

#[test]
fn a_wrong_command_line_is_exit_code_2() {
    for arguments in [
        &["frobnicate"][..],
        &["get", "ovens"],
        &["reject", "dev-to-test-1"],
        &["reject", "dev-to-test-1", "--reason", " "],
        &["approve", "dev-to-test-1", "--as", ""],
        &["approve", "dev-to-test-1", "--wait=soon"],
        &["demo", "--pace", "-1"],
        &["get", "--kubeconfig", "a", "--server", "http://127.0.0.1:1"],
        &["get", "stages", "dev", "-A"],
        &["get", "stages", "a/b"],
        &["get", "-n", "a/b"],
        &["get", "-n", ""],
        &["get", "stages", "Dev"],
        &["approve", "a/b"],
        &["approve", ""],
        &["reject", "A", "--reason", "no"],
        &["retry", "a_b"],
        &["release", "-.-"],
        &["suspend", "a b"],
        &["resume", "a."],
        &["promote", "a/b", "bakery//menu:1"],
        &["promote", "menu-to-dev", "menu"],
        &["promote", "menu-to-dev", ""],
        &["publish", "1.0.0", "menu"],
        &["-n", "bakery", "dev"],
        &["dev", "--listen", "nonsense"],
        &["dev", "--listen", ":8420"],
        &["dev", "--listen", "127.0.0.1:70000"],
    ] {
        let ended = run(konfidence().args(arguments));
        assert_eq!(ended.code, Some(2), "{arguments:?}: {}", ended.stderr);
        assert!(ended.stderr.starts_with("error: "), "{arguments:?}: {}", ended.stderr);
    }
    run(konfidence().args(["get", "--server", "nonsense"])).fails(2, &["--server nonsense", "http://HOST:PORT"]);
    run(konfidence().args(["explain", "oven/dev", "--server", "http://127.0.0.1:1"])).fails(2, &["oven/dev"]);
    for name in ["A", "config/a/b", "promotion/"] {
        run(konfidence().args(["explain", name, "--server", "http://127.0.0.1:1"])).fails(2, &["cannot be explained"]);
    }
    let error = run(konfidence().args(["promote", "menu-to-dev", "menu"])).stderr;
    assert!(error.contains("registry.example/bakery//menu:1.0.0"), "{error}");
}

#[test]
fn a_wrong_command_line_is_shown_escaped() {
    let ended = run(konfidence().args(["get", "--oven\nerror: forged\u{1b}[2J\u{202e}"]));
    assert_eq!(ended.code, Some(2));
    let first = r"error: unexpected argument '--oven\nerror: forged\u{1b}[2J\u{202e}' found";
    assert_eq!(ended.stderr.lines().next(), Some(first), "{}", ended.stderr);
    assert!(ended.stderr.contains("\n\nUsage: konfidence get"), "{}", ended.stderr);
    assert!(run(konfidence().args(["get", "--help"])).ok().contains("Usage: konfidence get"));
}

#[test]
fn an_object_that_does_not_exist_is_exit_code_4() {
    let dev = Dev::with_three_stages();
    for arguments in [
        &["approve", "nothing-1"][..],
        &["reject", "nothing-1", "--reason", "why"],
        &["retry", "nothing-1"],
        &["promote", "nothing", "a//b:1"],
        &["promote", "nothing", "1.0.0"],
        &["publish", "nothing", "1.0.0"],
        &["release", "nothing"],
        &["suspend", "nothing"],
        &["resume", "nothing"],
        &["explain", "nothing"],
        &["explain", "config/nothing"],
        &["explain", "promotion/nothing-1"],
        &["explain", "vpc/nothing"],
        &["explain", "landscape/nothing"],
        &["get", "configs", "nothing"],
    ] {
        dev.konfidence(arguments).fails(4, &["nothing"]);
    }
}

#[test]
fn a_mistaken_name_gets_a_hint() {
    let dev = with_a_candidate();
    dev.konfidence(&["approve", "dev-to-test"]).fails(4, &["is a config", "dev-to-test-1"]);
    dev.konfidence(&["reject", "test-to-prod", "-m", "why"]).fails(4, &["is a config", "none of its promotions"]);
    dev.konfidence(&["retry", "dev-to-test"]).fails(4, &["is a config", "get promotions --config dev-to-test"]);
    for (namespace, hint) in [("bakeri", "does not exist"), ("default", "has no template")] {
        let ended = run(konfidence().args(["status", "-n", namespace, "--server", &dev.url]));
        assert!(ended.code == Some(0) && ended.stderr.contains(hint), "{}", ended.stderr);
    }
}

#[test]
fn p16_an_approval_can_be_tied_to_the_reviewed_vector() {
    let dev = with_a_candidate();
    let promotion = dev.object("bakery", "vp", "dev-to-test-1");
    let vector = promotion["spec"]["vector"].as_str().unwrap();
    dev.konfidence(&["approve", "dev-to-test-1", "--vector", "a//b:0"]).fails(3, &["another vector", vector]);
    dev.konfidence(&["approve", "dev-to-test-1", "--vector", "0"]).fails(3, &["another vector", vector]);
    dev.konfidence(&["approve", "dev-to-test-1", "--vector", vector.rsplit(':').next().unwrap()]).ok();
    dev.konfidence(&["approve", "dev-to-test-1", "--vector", vector]).fails(3, &["already"]);
}

#[test]
fn decisions_are_recorded_under_the_name_of_the_caller() {
    let dev = with_a_candidate();
    let output = dev.konfidence(&["approve", "dev-to-test-1", "--wait"]).ok();
    assert!(output.starts_with("promotion bakery/dev-to-test-1 approved by konfidence-dev\n"), "{output}");
    assert!(output.contains("promotion bakery/dev-to-test-1 succeeded"), "{output}");
    let approval = dev.object("bakery", "vp", "dev-to-test-1")["status"]["approval"].clone();
    assert_eq!(approval["approvedBy"], "konfidence-dev");

    let made = dev.konfidence(&["promote", "dev-to-test", &vector("0.9.0"), "--as", "anna", "-o", "json"]).ok();
    let made: Value = serde_json::from_str(&made).expect("JSON");
    let overrules = made["metadata"]["annotations"]["konfidence.cloud/overrules"].as_str().expect("a hold");
    assert!(overrules.contains("anna"), "{overrules}");
    let waited = dev.konfidence(&["approve", "dev-to-test-2", "--wait", "-o", "json"]).ok();
    let waited: Value = serde_json::from_str(&waited).expect("nothing but the promotion");
    assert_eq!(waited["status"]["state"], "Succeeded");
    dev.konfidence(&["approve", "dev-to-test-2", "--as", "a\nb"]).fails(2, &["--as"]);
}

#[test]
fn refusals_are_exit_code_3_and_change_nothing() {
    let dev = with_a_candidate();
    dev.konfidence(&["retry", "dev-to-test-1"]).fails(3, &["dev-to-test-1", "still Waiting"]);
    dev.konfidence(&["retry", "menu-to-dev-1"]).fails(3, &["has succeeded"]);
    dev.konfidence(&["approve", "menu-to-dev-1"]).fails(3, &["menu-to-dev-1"]);
    dev.konfidence(&["release", "dev-to-test"]).fails(3, &["nothing is held"]);
    dev.konfidence(&["suspend", "dev-to-test"]).ok();
    let before = dev.object("bakery", "vpc", "dev-to-test");
    dev.konfidence(&["promote", "dev-to-test", &vector("0.9.0")]).fails(3, &["is suspended"]);
    assert_eq!(dev.object("bakery", "vpc", "dev-to-test"), before);
    assert_eq!(dev.promotions_of("dev-to-test").len(), 1);
    dev.konfidence(&["reject", "dev-to-test-1", "--reason", "no"]).ok();
    dev.konfidence(&["approve", "dev-to-test-1"]).fails(3, &["dev-to-test-1", "PromotionRejected", "no"]);
}

#[test]
fn p16_of_many_approvers_at_once_one_succeeds() {
    let dev = with_a_candidate();
    let approver = |at: usize| {
        let mut command = dev.command(&["approve", "dev-to-test-1", "--as", &format!("approver-{at}")]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts")
    };
    let racing: Vec<_> = (0..8).map(approver).collect();
    let ended = racing.into_iter().map(|racing| racing.wait_with_output().expect("it ends"));
    let (won, lost): (Vec<_>, Vec<_>) = ended.partition(|output| output.status.success());
    assert_eq!((won.len(), lost.len()), (1, 7));
    for output in lost {
        assert_eq!(output.status.code(), Some(3), "{}", String::from_utf8_lossy(&output.stderr));
    }
    dev.until_promotion_is("dev-to-test-1", "Succeeded");
    let by = dev.object("bakery", "vp", "dev-to-test-1")["status"]["approval"]["approvedBy"].clone();
    let output = String::from_utf8_lossy(&won[0].stdout).into_owned();
    assert!(output.contains(&format!("approved by {}", by.as_str().expect("a name"))), "{output} {by}");
}

#[test]
fn p9_a_config_with_the_longest_name_is_promoted_like_any_other() {
    let dev = Dev::with_three_stages();
    let name = "m".repeat(253);
    let file = dev.folder.join("config.yaml");
    let config = format!(
        "apiVersion: konfidence.cloud/v1alpha1\nkind: VectorPromotionConfig\nmetadata: {{namespace: bakery, name: {name}}}\n\
         spec:\n  source: {{kind: VectorTemplate, name: menu}}\n  target: {{kind: Stage, landscape: eu, name: prod}}\n"
    );
    fs::write(&file, config).expect("a file");
    dev.kubectl(&["apply", "-f", &file.display().to_string()]).ok();
    dev.publish("1.0.0");
    let succeeded = || dev.promotions_of(&name).iter().filter(|(_, state)| state == "Succeeded").count();
    crate::support::eventually("its promotion succeeds", || succeeded() == 1);
    let made = dev.promotions_of(&name);
    assert!(made.len() == 1 && made[0].0.len() <= 253, "{made:?}");
    assert_eq!(dev.vector_of("bakery-eu", "prod"), vector("1.0.0"));
    assert!(dev.konfidence(&["explain", &format!("config/{name}")]).ok().contains("drift: none"));
    assert!(dev.konfidence(&["explain", &format!("promotion/{}", made[0].0)]).ok().contains("is Succeeded"));
}

#[test]
fn a_wait_ends_with_the_result_of_the_promotion() {
    let dev = with_a_candidate();
    dev.kubectl(&["delete", "stage", "test", "-n", "bakery-lab"]).ok();
    let ended = dev.konfidence(&["approve", "dev-to-test-1", "--wait=1s"]);
    assert_eq!(ended.code, Some(5), "{}", ended.stderr);
    assert!(ended.stderr.contains("has not ended after 1s"), "{}", ended.stderr);
    assert!(ended.stderr.contains("konfidence explain promotion/dev-to-test-1 -n bakery"), "{}", ended.stderr);
    dev.until_promotion_is("dev-to-test-1", "Blocked");

    let waiting = dev
        .command(&["promote", "dev-to-test", &vector("2.0.0"), "--wait", "-o", "json"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    dev.until_promotion_is("dev-to-test-2", "Waiting");
    dev.konfidence(&["reject", "dev-to-test-2", "--reason", "too salty"]).ok();
    let ended = waiting.expect("it starts").wait_with_output().expect("it ends");
    assert_eq!(ended.status.code(), Some(6));
    let output = String::from_utf8(ended.stderr).expect("text");
    assert!(output.contains("dev-to-test-2 is Failed") && output.contains("too salty"), "{output}");
    let last: Value = serde_json::from_slice(&ended.stdout).expect("the promotion is printed nevertheless");
    assert_eq!(last["status"]["state"], "Failed");

    dev.konfidence(&["promote", "dev-to-test", &vector("2.0.0")]).ok();
    let ended = dev.konfidence(&["retry", "dev-to-test-2", "--wait=0s", "-o", "yaml"]);
    assert_eq!(ended.code, Some(5), "{}", ended.stderr);
    assert!(ended.stdout.contains("name: dev-to-test-4"), "{}", ended.stdout);
}

#[test]
fn a_hold_is_released_and_a_rejection_retried() {
    let dev = with_a_candidate();
    dev.konfidence(&["approve", "dev-to-test-1", "--wait"]).ok();
    dev.konfidence(&["promote", "dev-to-test", &vector("0.9.0")]).ok();
    dev.konfidence(&["approve", "dev-to-test-2", "--wait"]).ok();
    assert_eq!(dev.vector_of("bakery-lab", "test"), vector("0.9.0"));
    let explanation = dev.konfidence(&["explain", "dev-to-test"]).ok();
    assert!(
        explanation.contains("dev-to-test-2") && explanation.contains("konfidence-dev"),
        "the user who holds it: {explanation}"
    );
    assert!(explanation.contains("`konfidence release dev-to-test -n bakery`"), "{explanation}");
    dev.konfidence(&["release", "dev-to-test"]).ok();
    // The source is followed again.
    dev.until_promotion_is("dev-to-test-3", "Waiting");
    assert_eq!(dev.object("bakery", "vp", "dev-to-test-3")["spec"]["vector"], vector("1.0.0"));

    dev.konfidence(&["reject", "dev-to-test-3", "--reason", "not yet"]).ok();
    assert!(dev.konfidence(&["status"]).ok().contains(": konfidence retry dev-to-test-3 -n bakery"));
    let output = dev.konfidence(&["retry", "dev-to-test-3"]).ok();
    assert!(output.contains("dev-to-test-4 created") && output.contains("has to be approved"), "{output}");
    dev.konfidence(&["approve", "dev-to-test-4", "--wait"]).ok();
    assert_eq!(dev.vector_of("bakery-lab", "test"), vector("1.0.0"));
}

#[test]
fn a_suspended_flow_creates_nothing_until_it_is_resumed() {
    let dev = Dev::with_three_stages();
    assert_eq!(dev.konfidence(&["suspend", "menu-to-dev"]).ok(), "config bakery/menu-to-dev suspended\n");
    assert_eq!(dev.konfidence(&["suspend", "menu-to-dev"]).ok(), "config bakery/menu-to-dev was suspended already\n");
    dev.publish("1.0.0");
    let explanation = dev.konfidence(&["explain", "menu-to-dev"]).ok();
    assert!(explanation.contains("`konfidence resume menu-to-dev -n bakery`"), "{explanation}");
    assert_eq!(dev.konfidence(&["resume", "menu-to-dev"]).ok(), "config bakery/menu-to-dev resumed\n");
    dev.until_promotion_is("menu-to-dev-1", "Succeeded");
    assert_eq!(dev.konfidence(&["resume", "menu-to-dev"]).ok(), "config bakery/menu-to-dev was not suspended\n");
}

#[test]
fn get_shows_tables_and_whole_objects() {
    let dev = with_a_candidate();
    let table = dev.konfidence(&["get"]).ok();
    let header: Vec<&str> = table.lines().next().expect("a header").split_whitespace().collect();
    assert_eq!(header, ["NAME", "CONFIG", "SOURCE", "TARGET", "STATE", "SEQUENCE", "REASON", "VERSION", "AGE"]);
    assert_eq!(table.matches(" 1.0.0 ").count(), 2, "{table}");
    assert_eq!(table.lines().count(), 3, "{table}");
    let wide = dev.konfidence(&["get", "vp", "-o", "wide"]).ok();
    assert!(wide.contains("VECTOR") && wide.contains(&vector("1.0.0")), "{wide}");

    let all = dev.konfidence(&["get", "stages", "-A"]).ok();
    assert!(all.starts_with("NAMESPACE"), "{all}");
    assert_eq!(all.lines().count(), 4, "{all}");

    let one: Value =
        serde_json::from_str(&dev.konfidence(&["get", "promotion", "dev-to-test-1", "-o", "json"]).ok()).expect("JSON");
    assert_eq!(one["kind"], "VectorPromotion");
    assert_eq!(one, dev.object("bakery", "vp", "dev-to-test-1"));
    let list = dev.konfidence(&["get", "landscapes", "-o", "yaml"]).ok();
    let list: Value = serde_saphyr::from_str(&list).expect("YAML");
    assert_eq!((&list["kind"], list["items"].as_array().map(Vec::len)), (&Value::from("List"), Some(2)));
    let explained: Value =
        serde_json::from_str(&dev.konfidence(&["explain", "dev-to-test", "-o", "json"]).ok()).expect("JSON");
    assert_eq!([&explained["object"]["namespace"], &explained["object"]["name"]], ["bakery", "dev-to-test"]);
    assert!(dev.konfidence(&["explain", "landscape/eu", "-o", "yaml"]).ok().contains("reason: LandscapeReconciled"));
    let users = dev.konfidence(&["explain", "template/menu"]).ok();
    assert!(users.contains("config bakery/menu-to-dev") && !users.contains("dev-to-test"), "{users}");
    // Names of kinds are those that `get` accepts.
    let by_short_name = dev.konfidence(&["explain", "vp/dev-to-test-1"]).ok();
    assert_eq!(by_short_name, dev.konfidence(&["explain", "promotion/dev-to-test-1"]).ok());
}

#[test]
fn names_are_those_of_kubectl_and_sorted_by_sequence() {
    let dev = with_a_candidate();
    let full = "vectorpromotion.konfidence.cloud/dev-to-test-1";
    let names = format!("{full}\nvectorpromotion.konfidence.cloud/menu-to-dev-1\n");
    assert_eq!(dev.konfidence(&["get", "-o", "name"]).ok(), names);
    assert_eq!(dev.kubectl(&["get", "vp", "-n", "bakery", "-o", "name"]).ok(), names);
    for what in [full, "vectorpromotions.v1alpha1.konfidence.cloud/dev-to-test-1", "vp/dev-to-test-1"] {
        assert_eq!(dev.konfidence(&["get", what, "-o", "name"]).ok(), format!("{full}\n"));
        assert!(dev.konfidence(&["explain", what]).ok().contains("dev-to-test-1"), "{what}");
    }
    dev.konfidence(&["get", "vp/dev-to-test-1", "menu-to-dev-1"]).fails(2, &["two names"]);
    dev.konfidence(&["get", "vp/dev-to-test-1", "-A"]).fails(2, &["-A"]);
    dev.konfidence(&["get", "configs", "--config", "dev-to-test"]).fails(2, &["configs", "--config"]);

    assert_eq!(dev.konfidence(&["approve", full, "--wait", "-o", "name"]).ok(), format!("{full}\n"));
    let config = "vectorpromotionconfig.konfidence.cloud/dev-to-test";
    dev.konfidence(&["promote", config, &vector("0.9.0"), "-o", "name"]).ok();
    for arguments in [&["suspend", config][..], &["resume", "vpc/dev-to-test"], &["release", "config/dev-to-test"]] {
        assert_eq!(dev.konfidence(&[arguments, &["-o", "name"]].concat()).ok(), format!("{config}\n"));
    }

    // By name the tenth precedes the second.
    for _ in 3..=10 {
        dev.konfidence(&["promote", "dev-to-test", &vector("0.9.0")]).ok();
    }
    let table = dev.konfidence(&["get", "--config", "vpc/dev-to-test"]).ok();
    let listed = dev.konfidence(&["get", "--config", "dev-to-test", "-o", "name"]).ok();
    let last = |text: &str| -> Vec<String> {
        let names = text.lines().filter_map(|line| line.split_whitespace().next());
        names.filter_map(|name| name.rsplit_once("dev-to-test-")).map(|(_, number)| number.to_owned()).collect()
    };
    assert_eq!(last(&table), last(&listed));
    assert!(last(&table).ends_with(&["9".to_owned(), "10".to_owned()]), "{table}");
    assert!(!table.contains("menu-to-dev"), "{table}");
    let none = dev.konfidence(&["get", "--config", "nothing"]);
    assert_eq!((none.code, none.stderr.contains("of config nothing")), (Some(0), true), "{}", none.stderr);
}

#[test]
fn it_is_a_kubectl_plugin_and_completes() {
    let folder = crate::support::folder();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_konfidence"), folder.join("kubectl-konfidence")).expect("a link");
    let script = folder.join("kubectl_complete-konfidence");
    fs::write(&script, run(konfidence().args(["completion", "kubectl"])).ok()).expect("a file");
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).expect("executable");
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").expect("a path"));
    let kubectl = |arguments: &[&str]| run(Command::new("kubectl").args(arguments).env("PATH", &path)).ok();
    assert!(kubectl(&["konfidence", "--help"]).contains("kubectl konfidence"));

    let completed = kubectl(&["__complete", "konfidence", "re"]);
    let commands: Vec<&str> = completed.lines().filter_map(|line| line.split('\t').next()).collect();
    assert_eq!(commands, ["render", "reject", "retry", "report", "release", "resume", ":4"], "{completed}");
    let completed = kubectl(&["__complete", "konfidence", "get", "st"]);
    assert!(completed.starts_with("stages"), "{completed}");
    let completed = kubectl(&["__complete", "konfidence", "approve", "a", "--wa"]);
    assert!(completed.starts_with("--wait"), "{completed}");
    assert!(kubectl(&["__complete", "konfidence", "get", "--config", ""]).ends_with(":0\n"));
}

#[test]
fn crds_prints_the_definitions_of_deploy() {
    let printed = run(konfidence().arg("crds")).ok();
    let printed: Vec<Value> = serde_saphyr::from_multiple(&printed).expect("YAML");
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/crds");
    let mut deployed: Vec<Value> = fs::read_dir(folder)
        .expect("deploy/crds")
        .map(|file| fs::read_to_string(file.expect("a file").path()).expect("text"))
        .map(|text| serde_saphyr::from_str(&text).expect("YAML"))
        .collect();
    deployed.sort_by_key(|crd: &Value| crd["metadata"]["name"].to_string());
    assert_eq!(printed, deployed);
}

#[test]
fn a_closed_stdout_is_exit_code_141() {
    let mut printing =
        konfidence().arg("crds").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    drop(printing.stdout.take());
    let ended = printing.wait_with_output().expect("it ends");
    assert_eq!(String::from_utf8_lossy(&ended.stderr), "");
    assert_eq!(ended.status.code(), Some(141));
}

#[test]
fn a_closed_stderr_keeps_the_exit_code() {
    let (mut failing, folder) = (konfidence(), crate::support::folder());
    failing.args(["get", "--kubeconfig"]).arg(folder.join("none")).stderr(Stdio::piped());
    let mut failing = failing.spawn().expect("it starts");
    drop(failing.stderr.take());
    assert_eq!(failing.wait().expect("it ends").code(), Some(1));
}

#[test]
fn completion_prints_a_script_for_each_shell() {
    for shell in ["bash", "zsh", "fish"] {
        assert!(run(konfidence().args(["completion", shell])).ok().contains("approve"), "{shell}");
    }
}

#[test]
fn text_of_objects_is_escaped_but_not_in_json_and_yaml() {
    let dev = with_a_candidate();
    let name = "Lab\u{1b}[2J\u{202e}\nforged   row";
    let patch = json!({"spec": {"displayName": name}}).to_string();
    dev.kubectl(&["patch", "landscape", "lab", "-n", "bakery", "--type=merge", "-p", &patch]).ok();
    let table = dev.konfidence(&["get", "landscapes"]).ok();
    assert!(table.contains(r"Lab\u{1b}[2J\u{202e}...") && !table.contains("forged"), "{table:?}");

    let reason = "no\nerror: forged\u{9b}31m";
    let shown = r"no\nerror: forged\u{9b}31m";
    dev.konfidence(&["reject", "dev-to-test-1", "--reason", reason]).ok();
    let explained = dev.konfidence(&["explain", "promotion/dev-to-test-1"]).ok();
    assert!(explained.contains(shown) && !explained.contains("\nerror:"), "{explained:?}");
    dev.konfidence(&["approve", "dev-to-test-1"]).fails(3, &[shown]);

    let object = |kind: &str, name: &str, format: &str| dev.konfidence(&["get", kind, name, "-o", format]).ok();
    let data: Value = serde_json::from_str(&object("landscapes", "lab", "json")).expect("JSON");
    assert_eq!(data["spec"]["displayName"], name, "programs get the text as it is");
    let data: Value = serde_saphyr::from_str(&object("promotions", "dev-to-test-1", "yaml")).expect("YAML");
    assert_eq!(data["status"]["rejection"]["reason"], reason);
}

#[test]
fn get_finds_the_stages_of_a_project() {
    let dev = Dev::with_three_stages();
    let names = |table: &str| -> Vec<String> {
        table.lines().map(|line| line.split_whitespace().take(2).collect::<Vec<_>>().join(" ")).collect()
    };
    dev.kubectl(&["wait", "-n", "bakery", "--for=condition=Ready", "landscape", "--all", crate::support::TIMEOUT]).ok();
    let table = dev.konfidence(&["get", "stages"]).ok();
    assert_eq!(names(&table), ["NAMESPACE NAME", "bakery-eu prod", "bakery-lab dev", "bakery-lab test"]);
    assert_eq!(names(&dev.konfidence(&["get", "stage/dev"]).ok()), ["NAMESPACE NAME", "bakery-lab dev"]);
    assert!(dev.konfidence(&["explain", "stage/dev"]).ok().contains("bakery-lab/dev"));

    let second = dev.folder.join("stage.yaml");
    let stage = "apiVersion: konfidence.cloud/v1alpha1\nkind: Stage\nmetadata: {name: dev, namespace: bakery-eu}\n";
    fs::write(&second, stage).expect("a file");
    dev.kubectl(&["apply", "-f", &second.display().to_string()]).ok();
    dev.konfidence(&["get", "stage/dev"]).fails(2, &["bakery-eu, bakery-lab", "-n"]);
    dev.konfidence(&["explain", "stage/dev"]).fails(2, &["bakery-eu, bakery-lab", "-n"]);
    assert!(dev.konfidence(&["explain", "stage/eu/dev"]).ok().contains("bakery-eu/dev"));
    dev.konfidence(&["explain", "stage/mars/dev"]).fails(4, &["bakery/mars/dev"]);
    // The options of the connection may come first, and the last of a repeated one counts.
    let own = run(konfidence().args(["--server", &dev.url, "-n", "bakery", "get", "stages", "-n", "bakery-lab"])).ok();
    assert!(own.starts_with("NAME ") && own.lines().count() == 3, "{own}");
}

#[test]
fn get_watches_tables_and_objects() {
    let dev = candidate_on(Dev::without_delivery());
    let watch = |name: &str, arguments: &[&str]| {
        let file = dev.folder.join(name);
        let child = dev.command(arguments).stdout(fs::File::create(&file).expect("a file")).spawn().expect("it starts");
        (child, move || fs::read_to_string(&file).expect("text"))
    };
    let (rows, table) = watch("table", &["get", "-w", "--config", "dev-to-test"]);
    let (objects, yaml) = watch("yaml", &["get", "stage/test", "-w", "-o", "yaml"]);
    crate::support::eventually("both have listed", || table().contains("Waiting") && yaml().contains("name: test"));
    dev.konfidence(&["approve", "dev-to-test-1"]).ok();
    crate::support::eventually("both show the change", || {
        table().contains("Succeeded") && yaml().contains("menu:1.0.0")
    });
    for mut child in [rows, objects] {
        child.kill().expect("its own child");
        child.wait().expect("its own child");
    }
    assert!(table().matches("NAME").count() == 1 && !table().contains("menu-to-dev"), "{}", table());
    let stages: Vec<Value> = serde_saphyr::from_multiple(&yaml()).expect("YAML");
    assert_eq!(stages.iter().map(|stage| &stage["spec"]["vector"]).collect::<Vec<_>>(), ["", &vector("1.0.0")]);
}

#[test]
fn status_shows_what_stages_serve_once_one_reports_it() {
    let dev = candidate_on(Dev::without_delivery());
    assert!(!dev.konfidence(&["status"]).ok().contains("SERVING"));
    let time = "2027-01-01T00:00:00Z";
    let status = json!({"status": {
        "active": {"stageVersion": "a", "vectorDeployment": "a", "vector": vector("0.9.0"), "stageGeneration": 1, "activatedAt": time},
        "conditions": [{"type": "Serving", "status": "False", "reason": "RouteAltered", "message": "no\nroute", "lastTransitionTime": time}],
    }});
    let patch = ["patch", "stage", "dev", "-n", "bakery-lab", "--subresource=status", "--type=merge", "-p"];
    dev.kubectl(&[&patch[..], &[&status.to_string()]].concat()).ok();
    let shown = r"NAME            VERSION   SERVING                SOURCE          CONFIG         WAITING
template menu   1.0.0
lab/dev         1.0.0     0.9.0 (RouteAltered)   template menu   menu-to-dev
lab/test        <none>                           lab/dev         dev-to-test    1.0.0
eu/prod         <none>                           lab/test        test-to-prod

lab/dev: Serving is False (RouteAltered): no\nroute
lab/test: 1.0.0 waits for approval";
    dev.until_promotion_is("menu-to-dev-1", "Succeeded");
    let status = dev.konfidence(&["status"]).ok();
    assert!(status.starts_with(shown), "{status}");
    let data: Value = serde_json::from_str(&dev.konfidence(&["status", "-o", "json"]).ok()).expect("JSON");
    assert_eq!(data["chains"][0]["stages"][0]["serving"]["vector"], vector("0.9.0"));
}

#[test]
fn a_vector_that_may_be_mistyped_is_warned_of() {
    let dev = with_a_candidate();
    for (arguments, warning) in [
        (["promote", "test-to-prod", "1.0.0"], ""),
        (["promote", "test-to-prod", "1.0.1"], "names vector registry.example/bakery//menu:1.0.1"),
        (["promote", "test-to-prod", "registry.example/bakery//mneu:1.0.0"], "names vector"),
        (["publish", "menu", "1.1.0"], ""),
        (["publish", "menu", "registry.example/bakery//mneu:1.2.0"], "upload target registry.example/bakery//menu"),
    ] {
        let ended = dev.konfidence(&arguments);
        assert!(ended.stderr.contains(warning) && ended.stderr.is_empty() == warning.is_empty(), "{}", ended.stderr);
        ended.ok();
    }
}
