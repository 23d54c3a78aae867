//! `konfidence impact --base`, with the real git and Kustomize.

use super::Repository;
use super::files::with_pull_request;

const LINE: &str = "konfidence impact --base origin/main";
const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data}
spec:\n  accessModes: [ReadWriteOnce]\n  resources: {requests: {storage: 2Gi}}\n";
const CRD: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ovens.example.com}, spec: {
  group: example.com, names: {kind: Oven}, versions: [{name: v1, schema: {openAPIV3Schema: {properties: {heat: {type: integer}}}}}]}}";

fn repository() -> Option<Repository> {
    let mut team = Repository::new()?;
    team.write("shop/base/kustomization.yaml", "resources: [oven.yaml]");
    team.write("shop/base/oven.yaml", "apiVersion: example.com/v1\nkind: Oven\nmetadata: {name: oven}\nheat: 200\n");
    for name in ["test", "prod"] {
        team.write(&format!("shop/{name}/kustomization.yaml"), "namePrefix: a-\nresources:\n- claim.yaml\n- ../base\n");
    }
    for folder in ["shop/test", "shop/prod", "plain", "tests/cases"] {
        team.write(&format!("{folder}/claim.yaml"), CLAIM);
    }
    team.write("operator/crd.yaml", CRD);
    with_pull_request(&team, "git config user.name a; git config user.email a@example.com");
    team.prelude = "git reset -q --hard origin/main; git clean -qffd".into();
    Some(team)
}

#[test]
fn f32_f34_each_overlay_that_a_change_reaches_is_judged() {
    let Some(team) = repository() else { return };
    for (edit, options, code, parts) in [
        ("sed -i /claim/d shop/prod/kust*", "-o github", 3, &["file=shop/prod/kustomization.yaml,line=3::"][..]),
        ("sed -i s/200/hot/ shop/base/oven.yaml", "", 3, &["in shop/prod:", "in shop/test:", "shop/base/oven.yaml:4"]),
        ("sed -i s/200/hot/ shop/base/oven.yaml; cd shop", "prod", 3, &["1 finding stops"]),
        ("sed -i s/2Gi/1Gi/ plain/*", "", 3, &["plain/claim.yaml:6"]),
        ("rm -r shop/test", "", 3, &["in shop/test:", "claim-dropped"]),
        ("cp -r shop/test shop/qa", "", 0, &["+ PersistentVolumeClaim a-data"]),
        ("mv shop store", "", 0, &["move from shop/prod to store/prod"]),
        (
            "rm -r tests; echo 'a: 1' >chart/values-prod.yaml",
            "",
            0,
            &["test fixtures", "./chart -f chart/values-prod.yaml"],
        ),
        (
            "sed -i 1d shop/prod/claim.yaml",
            "-o github",
            1,
            &["1 folder no longer renders", "::error file=shop/prod/claim.yaml::"],
        ),
        ("true", "shpo", 4, &["no file below shpo"]),
    ] {
        team.expect(&format!("{edit}; {LINE} {options}"), code, parts);
    }
    team.expect(
        "cp -r shop old; sed -i /claim/d shop/prod/kust*; konfidence impact --from old shop",
        3,
        &["in shop/prod:"],
    );
    let state = "$(find . -type f -exec cksum {} +)";
    team.expect(
        &format!("touch plain/*; echo >>shop/base/oven.yaml; old={state}; {LINE}; [ \"$old\" = \"{state}\" ]"),
        0,
        &[],
    );
}

#[test]
fn f33_a_fault_fails_and_its_repair_passes() {
    let Some(team) = repository() else { return };
    for (edit, folder, message) in [
        (
            "sed -i 1d shop/prod/claim.yaml",
            "shop/prod",
            "shop/prod/claim.yaml:1: PersistentVolumeClaim data has no apiVersion",
        ),
        ("sed -i 1d plain/claim.yaml", "plain", "plain/claim.yaml:1: PersistentVolumeClaim data has no apiVersion"),
        ("echo ']' >>shop/prod/claim.yaml", "shop/prod", "shop/prod/claim.yaml is no valid YAML or JSON at line 7"),
    ] {
        team.expect(&format!("{edit}; {LINE}"), 1, &[message]);
        let repair =
            format!("{edit}; git commit -qam broken; git checkout -q origin/main .; konfidence impact --base HEAD");
        team.expect(
            &format!("{repair}; git clone -q . old; konfidence impact --from old/{folder} {folder}"),
            0,
            &["not seen"],
        );
    }
}

#[test]
fn f33_a_name_that_no_cluster_can_have_had_may_be_repaired() {
    let Some(team) = repository() else { return };
    let repair = "sed -i 's/name: data/name: Da_ta/' plain/*; git commit -qam broken; git checkout -q origin/main .";
    team.expect(&format!("{repair}; konfidence impact --base HEAD"), 0, &["no finding stops it"]);
}

#[test]
fn f32_a_shallow_clone_is_told_the_fetch_that_it_needs() {
    let Some(team) = repository() else { return };
    let clone = "git branch -M main; git checkout -qb next; git rm -qr plain; git commit -qm a; git clone -q --depth 1 file://$PWD job";
    team.expect(&format!("{clone}; cd job; $({LINE} 2>&1 | cut -d '`' -f 2); {LINE}"), 3, &["claim-dropped"]);
}

#[test]
fn f32_f33_selectors_moves_links_hooks_and_patches_are_read_as_they_are() {
    const WEB: &str =
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: wbe}},
        template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: 'web:1'}]}}}}";
    const HOOK: &str =
        "{apiVersion: batch/v1, kind: Job, metadata: {name: job, annotations: {argocd.argoproj.io/hook: PreSync}},
        spec: {template: {spec: {restartPolicy: Never, containers: [{name: web, image: 'web:1'}]}}}}";
    let Some(mut team) = Repository::new() else { return };
    for (file, text) in [
        ("dev/web.yaml", WEB),
        ("prod/web.yaml", WEB),
        ("prod/claim.yaml", CLAIM),
        ("claim.txt", CLAIM),
        ("hook/job.yaml", HOOK),
    ] {
        team.write(file, text);
    }
    team.expect("ln -s ../claim.txt hook/claim.yaml", 0, &[]);
    with_pull_request(&team, "true");
    team.prelude = "git reset -q --hard origin/main; git clean -qffd".into();
    for (edit, code, part) in [
        ("sed -i s/wbe/web/ dev/web.yaml", 0, "may fail[fixed-field]"),
        ("mv prod/claim.yaml dev", 3, "claim-dropped"),
        ("sed -i s/2Gi/1Gi/ claim.txt", 3, "claim-shrinks"),
        ("sed -i s/web:1/web:2/ hook/job.yaml", 0, "runs as a hook"),
        (
            "echo '{resources: [claim.yaml], patches: [{path: web.yaml}]}' >prod/kustomization.yaml",
            1,
            "a patch is for Deployment web",
        ),
    ] {
        team.expect(&format!("{edit}; {LINE}"), code, &[part]);
    }
}
