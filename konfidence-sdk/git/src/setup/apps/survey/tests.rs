//! Small repositories, and what `init` says about them.

use std::fmt::Write;

use crate::Remote;
use crate::setup::Appliers;
use crate::setup::apps::{Apps, History, ProposedStage, Survey, Tree};

/// The paths and texts of a repository's files. They have `STAGE`, `APP`, and `NUMBER` for the app's release.
type Templates<'a> = &'a [(&'a str, &'a str)];

const TAG: &str = "image:\n  tag: 1.NUMBER.0";

/// Returns a repository in which each of `apps` has taken four releases through `stages`, with a commit for each step.
fn repository(stages: &str, apps: &str, files: Templates<'_>) -> Survey {
    let mut tree = Tree::default();
    let mut log = String::new();
    for (index, app) in apps.split(' ').enumerate() {
        for (release, stage) in (1..=4).flat_map(|release| stages.split(' ').map(move |stage| (release, stage))) {
            let fill = |text: &str, release: usize| {
                let text = text.replace("STAGE", stage).replace("APP", app).replace("-unnamed", "");
                text.replace("NUMBER", &format!("{}{release}", index + 1)).replace("OWN", &stage.len().to_string())
            };
            let mut commit = "commit:0\n".to_owned();
            for (path, text) in files {
                writeln!(commit, "diff --git\n+++ {}", fill(path, 0)).unwrap();
                for line in text.lines() {
                    writeln!(commit, "@@ @@\n-{}\n+{}", fill(line, release - 1), fill(line, release)).unwrap();
                }
                if release == 4 {
                    // Apps and stages that share a file also share its first line, if that is a list's key.
                    let content = tree.files.entry(fill(path, 0)).or_default();
                    let text = if content.is_empty() { text } else { text.trim_start_matches("images:\n") };
                    writeln!(content, "{}", fill(text, release)).unwrap();
                }
            }
            log.insert_str(0, &commit);
        }
    }
    let remote = Remote::new("https://git.example/shop", "main");
    Survey { project: "shop".into(), remote, tree, history: History::parse(&log) }
}

fn stages() -> [ProposedStage; 2] {
    ["dev", "prod"].map(ProposedStage::new)
}

fn warnings(survey: &Survey) -> String {
    survey.propose("{app}/{stage}.yaml", &stages()).unwrap().warnings.join("\n")
}

#[test]
fn v65_the_first_layout_is_the_one_that_the_team_uses() {
    let images = "images:\n- name: r.io/APP\n  newTag: 1.NUMBER.0";
    for (stages, apps, file, expected) in [
        (
            "dev qa prod",
            "cart web",
            ("apps/APP/values-STAGE.yaml", TAG),
            "apps/{app}/values-{stage}.yaml dev,qa,prod 2",
        ),
        ("dev prod", "cart web", ("APP/STAGE/values.yaml", TAG), "{app}/{stage}/values.yaml dev,prod 2"),
        ("dev prod", "cart web", ("envs/STAGE/APP-STAGE.yaml", TAG), "envs/{stage}/{app}-{stage}.yaml dev,prod 2"),
        ("dev prod", "ua-dev-tools web", ("apps/APP/STAGE.yaml", TAG), "apps/{app}/{stage}.yaml dev,prod 2"),
        ("dev prod", "a/api a/ui b/api b/ui c/api", ("APP/STAGE.yaml", TAG), "*/{app}/{stage}.yaml dev,prod 5"),
        ("staging qa prod", "cart web", ("STAGE/APP.yaml", TAG), "{stage}/{app}.yaml staging,qa,prod 2"),
        ("yt01 tt02 prod", "cart web", ("STAGE/APP.yaml", TAG), "{stage}/{app}.yaml yt01,tt02,prod 2"),
        ("dev prod_ring1", "cart web", ("STAGE/APP.yaml", TAG), "{stage}/{app}.yaml dev,prod_ring1 2"),
        ("red blue", "cart web", ("STAGE/APP.yaml", TAG), "{stage}/{app}.yaml red,blue 2"),
        ("dev unnamed", "cart web", ("APP/values-STAGE.yaml", TAG), "{app}/values-{stage}.yaml dev,prod 2"),
        ("dev unnamed", "cart web", ("apps/APP-STAGE.yaml", TAG), "apps/{app}-{stage}.yaml dev,prod 2"),
        ("dev prod", "web", ("apps/APP/values-STAGE.yaml", TAG), "apps/{app}/values-{stage}.yaml dev,prod 1"),
        ("dev prod", "web", ("chart/values.STAGE.yaml", TAG), "chart/values.{stage}.yaml dev,prod 1"),
        ("dev prod", "cart web", ("STAGE/kustomization.yaml", images), "{stage}/kustomization.yaml dev,prod 2"),
        ("dev prod", "CART WEB", ("STAGE.yaml", "APP_TAG: 1.NUMBER.0"), "{stage}.yaml dev,prod 2"),
        ("dev prod", "cart web", ("apps/APP.yaml", "STAGE:\n  tag: 1.NUMBER.0"), "apps/{app}.yaml dev,prod 2"),
        ("dev prod", "web", ("versions.yaml", "STAGE: 1.NUMBER.0"), "versions.yaml dev,prod 1"),
        ("base prod", "cart web", ("STAGE/APP.yaml", TAG), ""),
        ("dev prod", "web", (".github/workflows/STAGE.yaml", TAG), ""),
    ] {
        let (layouts, refusals) = repository(stages, apps, &[file]).layouts();
        let first = layouts.first().map(|layout| {
            let names: Vec<_> = layout.stages.iter().map(|stage| &*stage.name).collect();
            format!("{} {} {}", layout.pattern, names.join(","), layout.apps)
        });
        assert_eq!(first.unwrap_or_default(), expected, "{refusals:?}");
    }
}

#[test]
fn v65_files_that_change_together_are_one_app() {
    let (layouts, _) = repository("dev prod", "web", &[("STAGE/web.yaml", TAG), ("STAGE/worker.yaml", TAG)]).layouts();
    assert_eq!((&*layouts[0].pattern, layouts[0].apps), ("{stage}/*.yaml", 1));
}

#[test]
fn v65_a_stage_that_has_fallen_behind_is_no_source() {
    let mut survey = repository("dev staging prod", "web", &[("APP/STAGE.yaml", TAG)]);
    survey.history.edits.get_mut("web/staging.yaml").unwrap().drain(..2);
    survey.tree.files.insert("web/staging.yaml".into(), TAG.replace("NUMBER", "12"));
    assert_eq!(survey.layouts().0[0].stages[2].from.as_deref(), Some("dev"));
}

#[test]
fn v65_an_order_without_evidence_gets_a_warning() {
    let mut survey = repository("blue red", "web", &[("web/STAGE.yaml", TAG)]);
    survey.history.edits.values_mut().for_each(|edits| edits.truncate(2));
    let proposal = survey.propose("{app}/{stage}.yaml", &["blue", "red"].map(ProposedStage::new)).unwrap();
    assert!(
        proposal.warnings[0].starts_with("neither the stage names nor the git history confirm that red follows blue")
    );
}

#[test]
fn v65_a_layout_has_only_the_stages_of_its_own_files() {
    let mut survey = repository("eudev euprod", "a b c d e", &[("apps/APP/values-STAGE.yaml", TAG)]);
    survey.tree.files.extend(repository("dev prod", "f", &[("apps/f/values-hub-STAGE.yaml", TAG)]).tree.files);
    assert_eq!(survey.layouts().0[0].apps, 5);
}

#[test]
fn v65_versions_may_be_at_different_depths() {
    let survey = repository("dev prod", "web", &[("cart/STAGE/a.yaml", TAG), ("web/STAGE/helm/b.yaml", TAG)]);
    assert_eq!(survey.layouts().0[0].pattern, "{app}/{stage}/**/*.yaml");
}

#[test]
fn v66_an_app_with_nothing_to_promote_is_left_out() {
    for (text, cause) in [
        (
            "image: r.io/STAGE/web:NUMBER",
            "the stages dev and prod use different images, r.io/dev/web and r.io/prod/web",
        ),
        (
            "image: r.io/web:STAGE-NUMBER",
            "each stage uses image tags that contain its own name, such as dev-14 and prod-14",
        ),
        (
            "image: r.io/web:OWN.NUMBER",
            "of the last 4 versions in the stage prod, 0 also appeared in its source dev; if prod follows another stage, name that with --from",
        ),
        (
            "image: r.io/web:latest",
            "all stages of the app use a floating tag (`latest`), so each new build reaches all of them without passing a gate; give each build a tag of its own, or pin its digest",
        ),
    ] {
        let survey = repository("dev prod", "web", &[("web/STAGE.yaml", text), ("cart/STAGE.yaml", TAG)]);
        let proposal = survey.propose("{app}/{stage}.yaml", &stages()).unwrap();
        assert_eq!(
            proposal.warnings[0],
            format!(
                "the app web is left out, because it has no version that could be promoted between its stages: {cause}"
            )
        );
        assert_eq!(proposal.table, [["cart", "1.14.0", "1.14.0"]]);
        assert!(proposal.text.ends_with("except: web\n"), "{}", proposal.text);
    }
}

#[test]
fn v66_v67_what_may_be_wrong_gets_a_warning() {
    let plain = ("APP/STAGE.yaml", TAG);
    let with = |text| [("APP/STAGE.yaml", text)];
    assert_eq!(warnings(&repository("dev prod", "cart web", &[plain])), "");
    let helper = with("tag: vNUMBER\nhelper:\n  image: r.io/STAGE/helper:latest");
    for (stages, files, expected) in [
        ("dev prod prod2", &[plain][..], "--stages does not list: prod2"),
        (
            "dev prod",
            &helper,
            "without passing a gate, because every stage has a floating tag: helper:latest in the app web",
        ),
        (
            "dev prod",
            &with("tag: vNUMBER\nenv:\n  METRICS_BUNDLE: r7NUMBER"),
            "`env.METRICS_BUNDLE` in {app}/{stage}.yaml is",
        ),
        (
            "dev prod",
            &with("tag: vNUMBER\nenv:\n  JOB: r.io/job:7NUMBER"),
            "`env.JOB` in {app}/{stage}.yaml is missing",
        ),
        ("dev prod", &with("tag: v1"), "the git history shows no version that moved"),
        ("dev prod", &with("image: STAGE.r.io/web:NUMBER"), "a promoted tag may not exist for prod.r.io/web"),
        ("dev prod", &with("build: 1.NUMBER.0"), "guessed to be versions: build"),
        ("dev prod", &with("# Generated by make\ntag: vNUMBER"), "seem to be generated"),
        (
            "dev prod",
            &with("tag: vNUMBER\nb:\n  tag: v1 # {\"$imagepolicy\": \"a:b\"}"),
            "prod/web (`b.tag` in web/prod.yaml)",
        ),
        (
            "dev prod",
            &with("tag: vNUMBER\nenv:\n- name: A\n  value: sha256:abcdefNUMBER"),
            "`env[name=A].value` in {app}/{stage}.yaml is missing",
        ),
        ("dev prod", &[plain, ("source/STAGE.env", "WEB=1.NUMBER.0")], "`WEB` in source/{stage}.env is missing"),
    ] {
        let found = warnings(&repository(stages, "web", files));
        assert!(found.contains(expected), "{expected} in {found}");
    }
}

/// Returns a repository with the app `web`, which has the images `a` and `b`, and a key `x` that is no field.
///
/// Each commit has words such as `prod.a=2`, and comes a day after the one before it. Every value begins as 1.
fn history(commits: &str) -> Survey {
    let mut survey = repository("dev", "web", &[]);
    let (mut values, mut log) = (std::collections::BTreeMap::new(), String::new());
    for (day, commit) in commits.split(',').enumerate() {
        let mut text = format!("c{day}:{}\n", day * 24 * 3600);
        for (place, new) in commit.split_whitespace().filter_map(|word| word.split_once('=')) {
            let ((stage, key), old) = (place.split_once('.').unwrap(), values.insert(place, new).unwrap_or("1"));
            let key = if key == "x" { "x" } else { "tag" };
            let [old, new] = [old, new].map(|value| format!("{key}: {value}.0.{}", place.as_bytes().last().unwrap()));
            writeln!(text, "diff --git\n+++ web/{stage}.yaml\n@@ @@\n-{old}\n+{new}").unwrap();
        }
        log.insert_str(0, &text);
    }
    for stage in ["dev", "prod"] {
        let [a, b, x] = ["a", "b", "x"]
            .map(|key| format!("{}.0.{}", values.get(&*format!("{stage}.{key}")).unwrap_or(&"1"), key.as_bytes()[0]));
        survey.tree.files.insert(format!("web/{stage}.yaml"), format!("a:\n  tag: {a}\nb:\n  tag: {b}\nx: {x}\n"));
    }
    Survey { history: History::parse(&log), ..survey }
}

#[test]
fn v67_two_releases_that_differ_for_one_cause_get_a_warning() {
    let promoted = "dev.a=2 dev.b=2, prod.a=2 prod.b=2, dev.a=3, prod.a=3";
    for (commits, expected) in [
        ("", ""),
        // The team promotes older sets of versions.
        ("dev.a=4, dev.a=5, dev.b=3, prod.a=4, prod.a=5", ""),
        ("dev.b=3, dev.a=4, prod.a=4", ""),
        (
            "dev.b=3, dev.a=4, prod.a=4, dev.a=5, prod.a=5",
            r#"add `- fields: [{file: "web/{stage}.yaml", path: "{app}.tag""#,
        ),
        ("prod.a=8", ""),
        (
            "prod.a=8, prod.a=9",
            "prod seems to have its own builds of web: the last two releases there, such as commit c5,",
        ),
        ("prod.a=8, prod.a=9, dev.a=9", ""),
        ("prod.a=8, prod.a=9,,,, dev.a=9", "its own builds"),
        ("prod.a=8, dev.a=9 prod.a=9", ""),
        ("dev.a=4 prod.a=4, dev.a=5 prod.a=5", "changed dev in the same commit"),
        ("dev.a=4 dev.x=2, prod.a=4 prod.x=2, dev.a=5, prod.a=5", ""),
        ("dev.a=4, prod.a=4 prod.x=2, dev.a=5, prod.a=5 prod.x=3", ""),
        (
            "dev.a=4 dev.x=2, prod.a=4 prod.x=2, dev.a=5 dev.x=3, prod.a=5 prod.x=3",
            "`x` in {app}/{stage}.yaml is missing",
        ),
        (
            "dev.a=4 dev.x=2, prod.a=4 prod.x=2, dev.a=5 dev.x=3, prod.a=5 prod.x=3, dev.a=6 dev.x=4, prod.a=6 prod.x=4, dev.a=7, prod.a=7",
            "`x` in",
        ),
    ] {
        let found = warnings(&history(&format!("{promoted}, {commits}")));
        assert!(found.contains(expected) && found.lines().count() == expected.len().min(1), "{commits}: {found}");
    }
    let joint = history("dev.a=2, prod.a=2, dev.a=3 prod.a=3").propose("{app}/{stage}.yaml", &stages()).unwrap();
    assert_eq!((joint.promotions, joint.notes.len()), (1, 0));
    let young = history("dev.a=2, prod.a=2").propose("{app}/{stage}.yaml", &stages()).unwrap();
    assert!(young.notes[0].starts_with("1 of 1 apps could not be checked"));
}

#[test]
fn v67_an_image_under_a_plain_key_moves_with_its_app() {
    let text = "tag: vNUMBER\njobs:\n  sorter: r.io:5000/sorter:7NUMBER\n  idle: r.io/idle:1";
    let proposal = repository("dev prod", "web", &[("APP/STAGE.yaml", text)]).propose("{app}/{stage}.yaml", &stages());
    assert_eq!(proposal.unwrap().table, [["web (sorter)", "714", "714"], ["web (web)", "v14", "v14"]]);
}

#[test]
fn v67_a_missing_value_below_a_stage_key_has_its_path() {
    let survey = repository("dev prod", "web", &[("APP.yaml", "STAGE:\n  tag: vNUMBER\n  bundle: r7NUMBER")]);
    let warnings = survey.propose("{app}.yaml", &stages()).unwrap().warnings;
    assert!(warnings.iter().any(|it| it.starts_with("`{stage}.bundle` in {app}.yaml is missing")), "{warnings:?}");
}

#[test]
fn v67_images_that_are_released_in_turns_become_two_apps() {
    let turns = "dev.a=2, prod.a=2, dev.b=2, prod.b=2, dev.a=3, prod.a=3, dev.b=3, prod.b=3";
    let apps = |survey: &Survey| {
        let proposal = survey.propose("{app}/{stage}.yaml", &stages()).unwrap();
        assert_eq!(proposal.warnings, [""; 0]);
        proposal.table.iter().map(|row| &*row[0]).collect::<Vec<_>>().join(", ")
    };
    let mut survey = history(turns);
    assert_eq!(apps(&survey), "web-a, web-b");
    let promoted_together = "dev.a=2, dev.b=2, prod.a=2 prod.b=2, dev.a=3, dev.b=3, prod.a=3 prod.b=3";
    assert_eq!(apps(&history(promoted_together)), "web (a), web (b)");

    let with_equal_versions = |commits: &str| {
        let mut survey = history(commits);
        let edits = survey.history.edits.values_mut().flatten();
        let texts = edits.flat_map(|edit| [&mut edit.old, &mut edit.new]).chain(survey.tree.files.values_mut());
        texts.for_each(|text| *text = text.replace(".98", ".97"));
        apps(&survey)
    };
    assert_eq!(with_equal_versions(turns), "web-a, web-b");
    let one_build = "dev.a=2, dev.b=2, prod.a=2, prod.b=2, dev.a=3, dev.b=3, prod.a=3, prod.b=3";
    assert_eq!(with_equal_versions(one_build), "web (a), web (b)");

    // The history does not say to which of the two a third image belongs.
    survey.tree.files.values_mut().for_each(|text| text.push_str("c:\n  tag: 1.0.0\n"));
    assert!(
        warnings(&survey).starts_with("web seems to be several apps: the history has separate releases of a and b")
    );
}

#[test]
fn v67_the_entry_that_splits_an_app_covers_all_its_stages() {
    let mut survey = history("dev.b=2, dev.a=2, prod.a=2, dev.a=3, prod.a=3");
    let (text, edits) = (survey.tree.files.remove("web/prod.yaml"), survey.history.edits.remove("web/prod.yaml"));
    survey.tree.files.insert("web/prod_1.yaml".into(), text.unwrap());
    survey.history.edits.insert("web/prod_1.yaml".into(), edits.unwrap());
    let proposal = survey.propose("{app}/{stage}.yaml", &["dev", "prod_1"].map(ProposedStage::new)).unwrap();
    let entry = proposal.warnings[0].rsplit('`').nth(1).unwrap();
    let split =
        Apps::parse(&format!("{}apps:\n{entry}", proposal.text.split("apps:").next().unwrap())).unwrap().unwrap();
    let table = split.expand(&[("main".into(), survey.tree)].into()).unwrap().table();
    assert_eq!(table, [["a", "3.0.97", "3.0.97"], ["b", "2.0.98", "1.0.98"]]);
}

#[test]
fn v65_a_stage_between_dev_and_prod_is_noticed() {
    let survey = repository("sandbox dev staging qa prod", "web", &[("APP/STAGE.yaml", TAG)]);
    assert_eq!(survey.with_skipped_stages("{app}/{stage}.yaml", &stages()).unwrap(), ["dev", "qa", "staging", "prod"]);
}

#[test]
fn v66_an_app_without_its_own_version_gets_a_warning() {
    let mut survey =
        repository("dev prod", "web", &[("APP/STAGE.yaml", "a: {image: r.io/db:vNUMBER}\nb: {image: r.io/web:v1}")]);
    let pinned = survey.tree.files["web/prod.yaml"].replace("web:v1", &format!("web:v1@sha256:{}", "a".repeat(64)));
    survey.tree.files.insert("web/prod.yaml".into(), pinned);
    assert!(warnings(&survey).contains("but not their own: web;"), "{}", warnings(&survey));
}

#[test]
fn v66_an_app_whose_key_no_field_has_is_told_so() {
    let mut survey = repository("dev prod", "web", &[("APP/STAGE.yaml", TAG)]);
    survey.tree.files.extend(repository("dev prod", "cart", &[("APP/STAGE.yaml", "release: 1.2.3")]).tree.files);
    let notes = survey.propose("{app}/{stage}.yaml", &stages()).unwrap().notes;
    assert!(notes[0].ends_with("cart (it has `release` in cart/dev.yaml)"), "{notes:?}");
    assert!(
        survey.propose("cart/{stage}.yaml", &stages()).is_err_and(|why| why.contains("if `release` in cart/dev.yaml"))
    );
}

#[test]
fn v67_a_version_that_no_pod_shows_is_named_and_is_no_field() {
    let files = [("web/STAGE/values.yaml", TAG), ("web/STAGE/Chart.yaml", "appVersion: 1.NUMBER.0")];
    let proposal = repository("dev prod", "web", &files).propose("{app}/{stage}/*", &stages()).unwrap();
    assert!(
        !proposal.text.contains("appVersion") && proposal.warnings[0].contains("`appVersion` in {app}/{stage}/Chart")
    );
}

#[test]
fn v68_one_entry_names_all_apps_and_a_new_app_renames_none() {
    for (pattern, apps, file, expected) in [
        ("*/{app}/{stage}", "bank/api shop/api shop/shop-ui", ("APP/STAGE", TAG), "bank-api shop-api shop-ui"),
        ("**/{app}/{stage}", "eu/bank/api shop/api", ("APP/STAGE", TAG), "bank-api shop-api"),
        ("{stage}/{app}", "ua-dev-tools web", ("STAGE/APP", "APP:\n  image:\n    tag: vNUMBER"), "ua-dev-tools web"),
        ("{stage}", "a/cart web", ("STAGE", "images:\n- {name: r.io/APP, newTag: vNUMBER}"), "cart web"),
    ] {
        let text = repository("dev prod", apps, &[file]).propose(pattern, &stages()).unwrap().text;
        assert_eq!(text.lines().count(), 8, "{text}");
        let project = Apps::parse(&text).unwrap().unwrap();
        let names = |apps: &str| {
            let expansion = project.expand(&[("main".into(), repository("dev prod", apps, &[file]).tree)].into());
            expansion.unwrap().table().iter().map(|row| &*row[0]).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(names(apps), expected);
        assert_eq!(Some(&*names(apps.split(' ').next().unwrap())), expected.split(' ').next());
    }
}

#[test]
fn v68_the_apps_of_a_broken_shared_file_do_not_count_as_gone() {
    let mut survey = repository("dev prod", "cart web", &[("STAGE", "APP: {tag: vNUMBER}")]);
    let apps = Apps::parse(&survey.propose("{stage}", &stages()).unwrap().text).unwrap().unwrap();
    survey.tree.files.insert("prod".into(), "[".into());
    assert!(apps.expand(&[("main".into(), survey.tree)].into()).is_err_and(|why| why.contains("is not valid YAML")));
}

#[test]
fn a_kustomization_may_apply_the_root() {
    let flux =
        "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: all}, spec: {path: ./}}";
    let mut survey = repository("dev prod", "web", &[("APP/STAGE.yaml", TAG)]);
    survey.tree.files.insert("flux.yaml".into(), flux.into());
    let applying = Appliers::of(&survey.tree.files).applying("web", ["web/dev.yaml".into()].iter());
    assert_eq!(applying, ["Kustomization/flux-system/all"]);
    assert!(survey.hint_on_clusters(&survey.propose("{app}/{stage}.yaml", &stages()).unwrap()).is_some());
}
