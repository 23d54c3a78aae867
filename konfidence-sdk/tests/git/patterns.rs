//! What `init` proposes for a checkout, and what the patterns of apps stand for.

use konfidence_sdk::git::Remote;
use konfidence_sdk_git::project::internal::{Apps, History, ProposedStage, Survey, Tree};
use konfidence_sdk_git::project::{self, Project, StageFiles};

use crate::host::{URL, remote};

/// A file with `STAGE` is in both stages, and `TAG` is 2 in dev and 1 in prod. One without a text is a link.
fn tree(files: &[(&str, &str)]) -> Tree {
    let mut tree = Tree::default();
    for ((path, text), (stage, tag)) in files.iter().flat_map(|file| [(file, ("dev", "2")), (file, ("prod", "1"))]) {
        if text.is_empty() {
            tree.add_link(path);
        } else {
            tree.files.insert(path.replace("STAGE", stage), text.replace("STAGE", stage).replace("TAG", tag));
        }
    }
    tree
}

/// Returns the table and the remarks, or the refusal.
fn expand(file: &str, tree: Tree) -> String {
    let apps = Apps::parse(file).unwrap().unwrap();
    apps.expand(&[("main".into(), tree)].into()).map_or_else(
        |why| format!("refused: {why}"),
        |expansion| {
            expansion.table().iter().map(|row| row.join(" ")).chain(expansion.remarks).collect::<Vec<_>>().join("\n")
        },
    )
}

const CASES: [(&str, &str); 8] = [
    ("all/STAGE/kustomization.yaml", "resources: [../../STAGE/pay]"),
    (
        "flux/STAGE",
        "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: STAGE}, spec: {path: ./all/STAGE}}",
    ),
    (
        "STAGE/pay/kustomization.yaml",
        "images: [{name: r.io/bank/api, newTag: vTAG}, {name: r.io/shop/api, newTag: vTAG}]",
    ),
    (
        "STAGE/base/kustomization.yaml",
        "resources: [../x, 'https://h.io/o/one/dir?ref=vTAG', 'https://h.io/o/two?ref=vTAG']",
    ),
    ("STAGE/marked/values.yaml.gotmpl", "{{ if .a }}\ntag: vTAG # konfidence: web\n{{ end }}"),
    ("STAGE/unmarked/values.yaml.gotmpl", "{{ if .a }}\ntag: vTAG\n{{ end }}"),
    ("STAGE/Pinned_App/values.yaml", "image: r.io:5000/pinned:vTAG@sha256:aTAG"),
    (
        "STAGE/oci/app.yaml",
        "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: STAGE-oci, namespace: cd},
          spec: {source: {repoURL: r.io/charts, chart: oci, targetRevision: TAG.0.0}}}",
    ),
];

#[test]
fn v27_init_finds_the_usual_layouts_in_both_forms() {
    let survey = Survey { project: "shop".into(), remote: remote(), tree: tree(&CASES), history: History::default() };
    let file = survey.propose("{stage}/{app}/*", &["dev", "prod"].map(ProposedStage::new)).unwrap().text;
    assert!(!file.contains("argocd") && !file.contains("flux"), "{file}");
    let found = expand(&file, tree(&CASES)) + &file;
    for line in [
        "pay (bank-api) v2 v1",
        "base (two-ref) v2 v1",
        "marked v2 v1",
        "unmarked is left out",
        "pinned-app v2@sha256:a2 v1@",
        "oci 2.0.0 1.0.0",
    ] {
        assert!(found.contains(line), "{line} in {found}");
    }
    for (cases, lines) in [
        (&CASES[..6], &["bank-api:", "two-ref:", "web:", "unmarked/values.yaml.gotmpl"][..]),
        (&CASES[7..], &["r.io/charts/oci"]),
    ] {
        let stages = ["dev", "prod"].map(|name| {
            let mut stage = StageFiles::default();
            stage.files = tree(cases).files.into_iter().filter(|(path, _)| path.starts_with(name)).collect();
            (stage.name, stage.observe) = (name.into(), vec![format!("cd/{name}")]);
            stage
        });
        let (file, remarks) = project::propose("shop", "r.io/shop", &Remote::new(URL, "main"), &stages).unwrap();
        assert_eq!(Project::parse(&file).unwrap().err(), None);
        assert!(lines.iter().all(|line| file.contains(line) || remarks.concat().contains(line)), "{file} {remarks:?}");
    }
}

#[test]
fn v112_v113_the_set_up_sees_aliases_and_digests() {
    let file = |paths: &str| {
        let fields = paths.split(' ').map(|path| format!("{{file: 'a/{{app}}', path: '{{stage}}.{path}'}}"));
        let fields = fields.collect::<Vec<_>>().join(", ");
        format!(
            "{{project: shop, git: {{url: '{URL}'}}, stages: [dev, prod], apps: [{{fields: [{fields}], argocd: cd/a}}]}}"
        )
    };
    let pinned = format!("{{dev: {{tag: v2, sha: {0}}}, prod: {{tag: v1, sha: {0}}}}}", "a1".repeat(32));
    for (paths, text, expected) in [
        ("tag", "{dev: &dev {tag: v1}, prod: {<<: *dev}}", "`prod.tag` gets this version too"),
        ("tag", &pinned, "also pinned by a digest"),
        ("tag sha", &pinned, "web v2@sha256:a1a1"),
    ] {
        let found = expand(&file(paths), tree(&[("a/web", text)]));
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn v26_v27_v28_each_mistake_gets_its_cause() {
    let file = |more: &str| {
        format!(
            "{{project: shop, git: {{url: '{URL}'}}, stages: [dev, qa, prod],
            apps: [{{fields: [{{file: '*/{{app}}/{{stage}}', path: '**.tag'}}], argocd: 'cd/{{app}}', except: wbe}}{more}]}}"
        )
    };
    let good = ("a/web/STAGE", "tag: vTAG");
    let second = ", {name: copy, fields: [{file: 'a/web/{stage}', path: tag}], argocd: cd/copy}";
    for (more, files, expected) in [
        ("", &[good][..], "web v2 - v1\nweb: the app is missing from a stage between dev and prod"),
        (
            "",
            &[("a/web/dev", "[{name: x, tag: x2}, {name: y, tag: y2}]"), ("a/web/qa", "[{name: y, tag: y1}]")],
            "web y2 y1 -\nweb: the component x will not be promoted",
        ),
        ("", &[("web/STAGE", "tag: v1")], "refused: the pattern */{app}/{stage} matches no file"),
        ("", &[("a/web/STAGE", "version: v1")], "refused: the field `**.tag` matches no version"),
        ("", &[good, ("b/web/STAGE", "tag: v1")], "refused: the paths a/web and b/web both result in the app name web"),
        ("", &[good], "the stage qa set no version for web"),
        ("", &[good], "wbe in `except` matches no app"),
        ("", &[good, ("a/cart/dev", "{a: &t v1, tag: *t}")], "points to a YAML alias"),
        (second, &[good], "refused: dev/copy and dev/web would both write their version to the same field"),
        ("", &[good, ("a/cart", "")], "cart is left out of the project: a/cart is a symbolic link"),
        ("", &[good, ("a/My_App/dev", "tag: v1")], "My_App is left out of the project: the name"),
        ("", &[good, ("a/cart/dev", "tag: [")], "cart is left out of the project: a/cart/dev:"),
        ("", &[good, ("a/web/qa", "tag: v1 # $imagepolicy")], "another update tool: qa/web"),
    ] {
        let found = expand(&file(more), tree(files));
        assert!(found.contains(expected), "{found}");
    }
    let files = (0..2001).map(|number| (format!("a/app{number}/dev"), String::new())).collect();
    assert!(expand(&file(""), Tree { files, ..Tree::default() }).contains("create 2001 Stages"));
}
