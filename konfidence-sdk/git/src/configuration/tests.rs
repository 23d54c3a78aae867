use futures::executor::block_on;
use serde_json::json;

use super::text::{ChangedKey, Configuration, configuration_lines};
use super::*;
use crate::{MemoryGit, Remote};

const DEV: &str = "cart/values-dev.yaml";
const PROD: &str = "cart/values-prod.yaml";

fn sides(file: &str, path: &str, prod_branch: &str) -> Sides {
    let branch = |stage: &str, branch| {
        let fields =
            json!([{"component": "cart", "file": file.replace("STAGE", stage), "path": path.replace("STAGE", stage)}]);
        Branch {
            stage: stage.into(),
            remote: Remote::new("https://git.example/shop", branch),
            fields: serde_json::from_value(fields).unwrap(),
        }
    };
    let stages = ["dev", "dev-eu", "prod"].map(str::to_owned).into();
    let stage_specific = ["log", "*[name=DEBUG]"].map(str::to_owned).into();
    Sides {
        app: "cart".into(),
        source: branch("dev", "main"),
        target: branch("prod", prod_branch),
        compares_keys: true,
        stages,
        stage_specific,
        source_takes_keys_first: false,
    }
}

/// Makes the commits, and compares after each. Returns the last result, and its keys as a checkout shows them.
fn replay(sides: Sides, commits: &[(&str, &str)]) -> (Reading, String) {
    let git = MemoryGit::default();
    let sides = Arc::new(sides);
    let head = |stage: &Branch| block_on(git.head(&stage.remote, std::time::Duration::ZERO));
    let mut last = None;
    for (file, text) in commits {
        let (branch, file) = file.split_once(':').unwrap_or(("main", file));
        git.commit(branch, file, text);
        let heads = head(&sides.source).and_then(|source| Ok([source, head(&sides.target)?]));
        last = Some(block_on(sides.read(&git, heads, last.as_ref())));
    }
    let reading = last.unwrap();
    let checkout = |commit: &str, file: &str| {
        Some(block_on(git.read(&sides.source.remote, commit, &[file.into()])).ok()?.remove(file).unwrap_or_default())
    };
    let lines = configuration_lines(
        &Configuration::of(&reading.comparison.clone().unwrap_or_default()),
        "prod",
        &checkout,
        false,
    );
    let rows = lines
        .iter()
        .filter(|line| line.starts_with(' '))
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    (reading, rows.collect::<Vec<_>>().join("; "))
}

fn after(commits: &[(&str, &str)]) -> (Reading, String) {
    let first = [(DEV, "{tag: v1, a: 1, b: 1}"), (PROD, "{tag: v1, a: 9, b: 1}")];
    replay(sides("cart/values-STAGE.yaml", "tag", "main"), &[&first, commits].concat())
}

#[test]
fn v70_v72_the_list_has_what_came_with_the_new_versions() {
    const NEW: (&str, &str) = (DEV, "{tag: v2, a: 1, b: 1}");
    const WITH_B: (&str, &str) = (DEV, "{tag: v2, a: 1, b: 2}");
    let rows: &[(&[_], _)] = &[
        (&[(DEV, "\u{feff}# new\r\nb: '1'\r\na: 1\r\ntag: \"v2\"")], ""),
        (&[(DEV, "{tag: v2, a: 2, c: 3}")], "b removed 1; c added 3; a 1 → 2 prod has 9"),
        (&[(DEV, "{tag: v2, a: 9, b: 1}")], ""),
        (&[(DEV, "{tag: v1, a: 1, b: 2}"), WITH_B], ""),
        (&[NEW, WITH_B], "b 1 → 2"),
        (&[WITH_B, NEW], ""),
        (&[WITH_B, (DEV, "{tag: v3, a: 1, b: 2}")], "b 1 → 2"),
        (&[WITH_B, (PROD, "{tag: v1, a: 9, b: 7}")], ""),
        (&[WITH_B, (PROD, "{tag: v1, a: 9, b: 2}"), (PROD, "{tag: v1, a: 9, b: 1}")], "b 1 → 2"),
        (&[WITH_B, (PROD, "{tag: v1, a: 9, b: 7}"), (DEV, "{tag: v2, a: 1, b: 3}")], "b 1 → 3 prod has 7"),
        (&[WITH_B, (DEV, "{tag: v3, a: 1, b: 2}"), (PROD, "{tag: v2, a: 9, b: 1}")], ""),
        (&[WITH_B, (DEV, "{tag: v3, a: 1, b: 3}"), (PROD, "{tag: v2, a: 9, b: 2}")], "b 2 → 3"),
        (&[WITH_B, (DEV, "{tag: v3, a: 1, b: 2}"), (PROD, "{tag: v1-fix, a: 9, b: 1}")], "b 1 → 2"),
        (&[(DEV, "{tag: v2, a: 1, b: 1, log: {level: 5}, login: x, env: [{name: DEBUG, value: 1}]}")], "login added"),
        (
            &[
                (DEV, "{tag: v1, env: [{name: A, value: 1}]}"),
                (DEV, "{tag: v2, env: [{name: Q, value: q}, {name: A, value: 1}]}"),
            ],
            "env[name=Q].value added",
        ),
        (
            &[NEW, ("cart/dev/job.yaml", "a: 1"), ("cart/values.yaml", "a: 1"), ("cart/values-dev-eu.yaml", "a: 1")],
            "file cart/dev/job.yaml added",
        ),
        (&[("cart/dev.env", "A=1"), NEW, ("cart/dev.env", "A=1\nB=2"), ("web/dev.env", "C=3")], "B added 2"),
        (
            &[("cart/dev.env", "b=1"), WITH_B, ("cart/dev.env", "b=3")],
            "values-prod.yaml: b 1 → 2; prod.env: b 1 → 3 prod does not set it",
        ),
        (&[("cart/dev/a.yaml", "z: 1"), NEW, ("cart/dev/a.yaml", "z: [")], "file cart/dev/a.yaml changed"),
        (&[(DEV, "{tag: v2, a: 1, b: 1, dir: {}, from: [{}], to: []}")], "dir added {}; from[0] added {}; to added []"),
        (&[(DEV, "{tag: v1, limits: {}}"), (DEV, "{tag: v2, limits: {cpu: 1}}")], "limits.cpu added 1"),
        (&[(DEV, "{tag: v2, a: 1, b: 1, m: [{name: v, at: 1}, {name: v, at: 2}]}")], "m[name=v].at added"),
        (
            &[
                (DEV, "{tag: v2, a: 1, b: 1, env: [{name: Q, value: q}]}"),
                (PROD, "{tag: v1, a: 9, b: 1, env: [{name: Q, valueFrom: {ref: q}}]}"),
            ],
            "",
        ),
        (
            &[
                ("cart/dev.env", "A=1"),
                ("cart/prod/kustomization.yaml", "secretGenerator: [{name: a, envs: [prod.env]}]"),
                NEW,
                ("cart/dev.env", "A=2"),
            ],
            "A changed prod already had a different value",
        ),
    ];
    for (commits, expected) in rows {
        let (reading, shown) = after(commits);
        assert_eq!((&*shown, reading.comparison.unwrap().gap), (*expected, None), "{commits:?}");
    }
}

#[test]
fn v70_keys_for_which_the_source_held_the_version_are_listed_for_the_next_stage() {
    let sides = Sides { source_takes_keys_first: true, ..sides("cart/values-STAGE.yaml", "tag", "main") };
    let commits = [
        (DEV, "{tag: v1}"),
        (DEV, "{tag: v1, released: 1}"),
        (PROD, "{tag: v1}"),
        (DEV, "{tag: v1, released: 1, queue: q}"),
        (DEV, "{tag: v2, released: 1, queue: q}"),
    ];
    assert_eq!(replay(sides, &commits).1, "queue added");
}

#[test]
fn v70_other_layouts_are_compared_too() {
    let of_branches = [
        ("v.yaml", "{tag: v1}"),
        ("prod:v.yaml", "{tag: v1}"),
        ("v.yaml", "{tag: v2, a: 1, b: 1}"),
        ("prod:v.yaml", "{tag: v1, b: 2}"),
    ];
    assert_eq!(replay(sides("v.yaml", "tag", "prod"), &of_branches).1, "a added 1");
    let of_one_file = [
        ("cart.yaml", "{dev: {tag: v1}, prod: {tag: v1}}"),
        ("cart.yaml", "{all: 1, dev: {tag: v2, a: 1}, prod: {tag: v1}}"),
    ];
    assert_eq!(replay(sides("cart.yaml", "STAGE.tag", "main"), &of_one_file).1, "{stage}.a added 1");
    let old = "{cart: {tag: v1}, web: {tag: v1}}";
    let of_all_apps =
        [("dev.yaml", old), ("prod.yaml", old), ("dev.yaml", "{cart: {tag: v2, a: 1}, web: {tag: v2, b: 1}}")];
    assert_eq!(replay(sides("STAGE.yaml", "cart.tag", "main"), &of_all_apps).1, "cart.a added 1");
    let unrelated = [("dev.yaml", "tag: v2"), ("prod.yaml", "tag: v1")];
    assert!(replay(sides("STAGE.yaml", "tag", "main"), &unrelated).0.comparison.unwrap().gap.is_some());
}

#[test]
fn v70_nobody_is_told_to_add_keys_to_a_deleted_file() {
    let (mut reading, _) = after(&[(DEV, "{tag: v2, a: 1, b: 2}")]);
    let key = &mut reading.comparison.as_mut().unwrap().keys[0];
    (key.key, key.change) = (String::new(), konfidence_sdk_core::marks::configuration::KeyChange::Removed);
    assert!(reading.markdown().contains(&format!("these changes, delete `{PROD}`")), "{}", reading.markdown());

    let files = |texts: &[(&str, &str)]| texts.iter().map(|(file, text)| ((*file).into(), (*text).into())).collect();
    let [old, new, own, none]: [Files; 4] =
        [&[("dev.env", "A=1")][..], &[("dev.env", "B=1")], &[("prod.env", "A=1")], &[]].map(files);
    let pairs = [("dev.env".into(), "prod.env".into())].into_iter().collect();
    for (target, lacking) in [(&own, 2), (&none, 0)] {
        let timeline = Timeline { steps: vec![[&old, &own], [&new, target]] };
        assert_eq!(sides("STAGE.yaml", "tag", "main").lacking(&pairs, &timeline).len(), lacking);
    }
}

#[test]
fn v70_a_long_list_is_shortened_and_its_digest_has_all() {
    let with = |last| {
        let keys: Vec<_> = (10..80).chain([last]).map(|number| format!("k{number}: 1")).collect();
        after(&[(DEV, &format!("{{tag: v2, a: 1, b: 1, {}}}", keys.join(", ")))])
    };
    assert!(with(80).1.ends_with("k34 added 1; and 46 more"));
    assert_ne!(with(80).0.comparison.unwrap().digest, with(81).0.comparison.unwrap().digest);
}

#[test]
fn v71_a_pull_request_shows_only_plain_values() {
    let shown = "true False 3 8080 0.25 500m 1.5Gi 80% 30s 1h30m 250ms";
    for value in shown.split(' ').chain("hunter2 123456 12.3456 1x 0xff Tr0ub4dor a.b 9999999m".split(' ')) {
        let markdown = after(&[(DEV, &format!("{{tag: v2, a: 1, b: 1, c: {value}}}"))]).0.markdown();
        let change =
            if shown.split(' ').any(|plain| plain == value) { format!("added {value}") } else { "added".into() };
        assert!(markdown.contains(&format!("* `c`: `{change}`\n")), "{markdown}");
    }
    let with_old = after(&[(DEV, "{tag: v1, c: hunter2}"), (PROD, "{tag: v1, c: hunter2}"), (DEV, "{tag: v2, c: 1}")]);
    assert!(with_old.0.markdown().contains("* `c`: `changed`\n"));
}

#[test]
fn v80_only_a_repository_that_the_source_has_left_counts() {
    // The tag and the repository in each commit, where capitals are those of prod, and the moves.
    for (commits, expected) in [
        ("1a 1A 2b", "2 b a"),
        ("1a 1A 1b 2b", "2 b a"),
        ("1a 1A 2a 3b 4b", "4 b a; 3 b a"),
        ("1a 1P 2b", "2 b p"),
        ("1a 1A 1b 1B 2c", "2 c b"),
        ("1a 9A 2b", "2 b a"),
        ("1a 1P 2a", ""),
        ("1a 1A 2b 1B", ""),
        ("1a 1P 2b 1Q", ""),
        ("1a 1A 2b 3a", "2 b a"),
        ("1a 1P 2b 2P 3b", ""),
        ("1a 2b 3b 9P 4b", ""),
    ] {
        let texts = commits.split(' ').map(|commit| {
            let file = if commit.contains(char::is_uppercase) { PROD } else { DEV };
            (file, format!("{{tag: '{}', repository: {}}}", &commit[..1], commit[1..].to_lowercase()))
        });
        let texts: Vec<_> = texts.collect();
        for compares_keys in [true, false] {
            let sides = Sides { compares_keys, ..sides("cart/values-STAGE.yaml", "tag", "main") };
            let (reading, _) = replay(sides, &texts.iter().map(|(file, text)| (*file, &**text)).collect::<Vec<_>>());
            let moves = reading.comparison.unwrap_or_default().moves;
            let moves: Vec<_> =
                moves.iter().map(|it| format!("{} {} {}", it.version, it.in_source, it.in_stage)).collect();
            assert_eq!(moves.join("; "), expected, "{commits}");
        }
    }
}

#[test]
fn v71_no_value_is_stored_and_no_credential_is_shown() {
    for (file, text) in [
        ("a.yaml", "queue: hunter2"),
        ("a.yaml", "args: [--queue=hunter2]"),
        ("a.yaml", "image: hunter2:v1@sha256:0123456789abcdef0123456789abcdef"),
        ("a.yaml", "extraObjects: [{kind: Secret, metadata: {name: a}, stringData: {a: hunter2}}]"),
        ("a.yaml", "{kind: Secret, metadata: {name: a}, data: {a: hunter2}}"),
        ("a.yaml", "{kind: SealedSecret, metadata: {name: a}, spec: {a: hunter2}}"),
        ("a.yaml", "a: 'ENC[AES256_GCM,data:hunter2]'"),
        ("a.yaml", "env: [{name: DB_PASS, value: hunter2}]"),
        ("a.yaml", "env: [{variable: DB_PASSWORD, value: hunter2}]"),
        ("a.yaml", "apiKey: hunter2"),
        ("a.yaml", "url: 'postgres://app:hunter2@db/app'"),
        ("a.yaml", "db: 'Server=db;Password=hunter2'"),
        ("a.yaml", "args: [--password, hunter2]"),
        ("a.yaml", "id: ghp_hunter2x81KdP0aaZ3"),
        ("a.yaml", "sources: [{repoURL: 'https://me:hunter2@git.example', x: 1}]"),
        ("a.yaml", "secretGenerator: [{name: a, literals: [A=hunter2]}]"),
        ("a.yaml", "patches:\n- patch: |\n    kind: Secret\n    metadata: {name: a}\n    data: {a: hunter2}"),
        ("a.yaml", "'https://me:hunter2@git.example': 1"),
        ("a.yaml", "users: {hunter2x81KdP0aaZ3: anna}"),
        ("a.yaml", "users: [{name: hunter2x81KdP0aaZ3}]"),
        ("a.env", "hunter2x81KdP0aaZ3=anna"),
        ("generated.env", "A=hunter2"),
        ("a.env", "hunter2="),
        ("a.conf", "hunter2: a"),
    ] {
        let file = format!("cart/dev/{file}");
        let generator = ("cart/dev/kustomization.yaml", "secretGenerator: [{name: a, envs: [generated.env]}]");
        let (reading, shown) = after(&[generator, (&file, ""), (DEV, "{tag: v2, a: 1, b: 1}"), (&file, text)]);
        let places = [json!(reading.comparison).to_string(), reading.markdown(), shown.clone()];
        assert_eq!(places.map(|place| place.contains("hunter2")), [false; 3], "{text}: {shown}");
        assert!(!shown.is_empty(), "{text}");
    }
}

#[test]
fn v173_all_that_the_source_has_gained_is_listed_without_a_new_version() {
    let rows: &[(_, &[_], _)] = &[
        ("main", &[], ""),
        ("main", &[(DEV, "{tag: v1, a: 1, b: 2}")], "b"),
        ("main", &[(DEV, "{tag: v2, a: 1, q: 1}"), (PROD, "{tag: v2, a: 9}")], "q"),
        ("main", &[(DEV, "{tag: v1, a: 1, q: 1}"), (PROD, "{tag: v1, a: 9, q: 5}")], ""),
        ("main", &[(DEV, "{tag: v1, a: 1, q: 1}"), (DEV, "{tag: v1, a: 1}")], ""),
        ("main", &[(DEV, "{tag: v1, a: 1, log: debug}")], ""),
        ("main", &[("cart/dev/job.yaml", "a: 1")], "file cart/dev/job.yaml"),
        ("prod", &[(DEV, "{tag: v2, a: 1, q: 1, r: 1}"), (PROD, "{tag: v2, a: 9, r: 2}")], "q"),
    ];
    for (prod_branch, commits, expected) in rows {
        let git = MemoryGit::default();
        // What the source had before the target existed is no gain.
        let first = [(DEV, "{tag: v0}"), (DEV, "{tag: v1, a: 1}"), (PROD, "{tag: v1, a: 9}")];
        for (file, text) in first.iter().chain(*commits) {
            git.commit(if *file == PROD { prod_branch } else { "main" }, file, text);
        }
        let comparison = block_on(sides("cart/values-STAGE.yaml", "tag", prod_branch).gained(&git)).unwrap();
        let mut names: Vec<_> = Configuration::of(&comparison).keys.iter().map(ChangedKey::name).collect();
        // Two branches have no common order, so there it cannot be told that `a` is older than the target.
        names.retain(|name| *prod_branch == "main" || name != "a");
        assert_eq!((&*names.join(", "), comparison.gap), (*expected, None), "{commits:?}");
    }
    let elsewhere = MemoryGit::default();
    elsewhere.commit("main", "README.md", "");
    assert!(block_on(sides("cart/values-STAGE.yaml", "tag", "main").gained(&elsewhere)).is_err());
}
