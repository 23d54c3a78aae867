use konfidence_sdk_base::document;
use serde_json::{Value, json};

use super::*;
use crate::setup::apps::{Apps, Tree};

const URL: &str = "https://git.example/acme/deploy.git";
const VALUES: &str = "cart/STAGE/v.yaml = tag: v1; chart/Chart.yaml = name: all";
const OVERLAY: &str = "cart/STAGE/kustomization.yaml = tag: v1";
const RELEASE: &str = "cart/STAGE/r.yaml = {kind: HelmRelease, metadata: {name: web}, spec: {tag: v1}}";
const NONE: &str = "no Application, Kustomization or HelmRelease was found for cart/dev/";

const SOURCES: &str =
    "sources: [{alias: r, kind: GitRepository, name: main}, {alias: o, kind: OCIRepository, name: main}]";
/// The specs of Flux's `ArtifactGenerator` objects.
const GENERATORS: [&str; 2] = [
    "{SOURCES, pathPattern: '@r/{app}/{env}', artifacts: [
       {name: '{app}-{env}', copy: [{from: '@r/{app}/{env}/**', to: '@artifact/'}]},
       {name: 'folder-{env}', copy: [{from: '@r/{app}/{env}/', to: '@artifact/in/'}]},
       {name: 'excluded-{env}', copy: [{from: '@r/{app}/{env}/**', to: '@artifact/', exclude: ['kust*']}]},
       {name: 'chart-{env}', copy: [{from: '@o/**', to: '@artifact/'}, {from: '@r/{app}/{env}/v.yaml', to: '@artifact/values.yaml'}]}]}",
    "{SOURCES, artifacts: [{name: whole, copy: [{from: '@r/*/*/*.yaml', to: '@artifact/in/'}]},
       {name: foreign, copy: [{from: '@o/cart/**', to: '@artifact/'}]}]}",
];

/// Returns the parts between semicolons, each once for dev and once for prod.
fn in_both_stages(text: &str) -> impl Iterator<Item = String> {
    text.split("; ").flat_map(|part| ["dev", "prod"].map(|stage| part.replace("STAGE", stage)))
}

/// Reads `KIND/NAMESPACE/NAME = SPEC`, with the objects that it has applied after further signs.
fn object(line: &str) -> (crate::observe::Kind, crate::observe::kinds::Body) {
    let line = line
        .replace("OURS", &format!("repoURL: '{URL}'"))
        .replace("FLUX", "sourceRef: {kind: GitRepository, name: main}");
    let parts: Vec<_> = line.split(" = ").collect();
    let name = crate::observe::Name::parse(parts[0]).unwrap();
    let applied = parts[2..].iter().map(|object| {
        let [kind, namespace, name] = object.split('/').collect::<Vec<_>>()[..] else { panic!("{object}") };
        json!({"kind": kind, "namespace": namespace, "name": name, "id": format!("{namespace}_{name}_group_{kind}")})
    });
    let applied: Value = applied.collect();
    let spec = document::parse::<Value>(parts[1]).unwrap();
    let owner =
        spec["owner"].as_str().map(|set| json!({"apiVersion": "", "kind": "ApplicationSet", "name": set, "uid": ""}));
    let labels = spec["resourceSet"].as_str().map(|set| {
        json!({"resourceset.fluxcd.controlplane.io/name": set, "resourceset.fluxcd.controlplane.io/namespace": "cd"})
    });
    let body = json!({
        "metadata": {"namespace": name.namespace, "name": name.object, "ownerReferences": Vec::from_iter(owner), "labels": labels},
        "spec": spec,
        "status": {"resources": applied, "inventory": {"entries": applied}},
    });
    (name.kind, serde_json::from_value(body).unwrap())
}

/// Returns the target of `dev/cart`. Each cluster has its objects, or none if it does not answer.
fn search(files: &str, clusters: &[(&str, &str)], recorded: Option<&GitTarget>) -> GitTarget {
    let names = json!(clusters.iter().map(|(name, _)| name).collect::<Vec<_>>());
    let file = format!(
        "project: shop\ngit: {{url: '{URL}'}}\nstages: {{dev: {{cluster: {names}}}, prod: {{cluster: {names}}}}}\n\
         apps: [{{fields: [{{file: '{{app}}/{{stage}}/*.yaml', path: '**.tag'}}]}}]"
    );
    let apps = Apps::parse(&file).unwrap().unwrap();
    let mut tree = Tree::default();
    for line in in_both_stages(files) {
        tree.files.extend(line.split_once(" = ").map(|(path, text)| (path.into(), text.into())));
    }
    let mut search = Search { namespaces: ["cd".into()].into(), ..Search::default() };
    search.folders.insert("main".into(), Folders::new(tree.files.keys().cloned().collect(), &tree.files));
    let repositories = [
        ("main", "ssh://git@git.example/acme/deploy", json!({"branch": "main"})),
        ("tagged", URL, json!({"branch": "main", "tag": "v1"})),
        ("fork", "https://git.example/fork/deploy", json!({"branch": "main"})),
    ];
    let in_cd = |name: &str, spec: Value| json!({"metadata": {"namespace": "cd", "name": name}, "spec": spec});
    let mut repositories = Vec::from(repositories.map(|(name, url, at)| in_cd(name, json!({"url": url, "ref": at}))));
    for (name, from, to) in [("all", "", ""), ("dev", "cart/dev", "base/app"), ("prod", "cart/prod", "base/app")] {
        let include = json!([{"repository": {"name": "main"}, "fromPath": from, "toPath": to}]);
        repositories.push(in_cd(name, json!({"url": "https://git.example/other", "include": include})));
    }
    let generators = GENERATORS.map(|spec| in_cd("", document::parse(&spec.replace("SOURCES", SOURCES)).unwrap()));
    for (name, objects) in clusters {
        let cluster = (!objects.is_empty()).then(|| Cluster {
            repositories: Ok(repositories.clone()),
            generators: Ok(generators.to_vec()),
            ..Cluster::new(in_both_stages(objects).map(|line| object(&line)).collect(), &search.namespaces)
        });
        search.clusters.insert((*name).into(), cluster.ok_or("it does not answer".into()));
    }
    let trees = [("main".into(), tree)].into();
    let mut expansion = apps.expand(&trees).unwrap();
    expansion.find_matches(&search, &trees, &recorded.map(|it| ("dev/cart".into(), it.clone())).into_iter().collect());
    expansion.stages.remove(0).target
}

fn check(rows: &[(&str, &str, &str)]) {
    for (files, objects, expected) in rows {
        let target = search(files, &[("eu", objects)], None);
        match access::unmatched(&target) {
            Some(why) => assert!(
                why.starts_with(expected) && expected.contains(' ') && why.contains("names: {dev/cart: "),
                "{objects}: {why}"
            ),
            None => assert_eq!(target.observe.join("+"), *expected, "{objects}"),
        }
    }
}

#[test]
fn v57_an_application_is_found_by_what_it_reads() {
    let found = "Application/cd/dev";
    check(&[
        (OVERLAY, "Application/cd/STAGE = source: {OURS, path: ./cart/STAGE/, targetRevision: HEAD}", found),
        (OVERLAY, "Application/cd/STAGE = sourceHydrator: {drySource: {OURS, path: cart/STAGE}}", found),
        (OVERLAY, "Application/cd/STAGE = source: {OURS, path: cart/STAGE, targetRevision: next}", NONE),
        (
            OVERLAY,
            "Application/cd/STAGE = source: {repoURL: 'https://git.example/fork/deploy', path: cart/STAGE}",
            NONE,
        ),
        (OVERLAY, "Application/tenant/STAGE = source: {OURS, path: cart/STAGE}", NONE),
        (
            VALUES,
            "Application/cd/STAGE = source: {OURS, path: chart, helm: {valueFiles: [../cart/STAGE/v.yaml]}}",
            found,
        ),
        (
            VALUES,
            "Application/cd/STAGE = sources: [{chart: c, helm: {valueFiles: [$v/cart/STAGE/v.yaml]}}, {OURS, ref: v}]",
            found,
        ),
        (
            VALUES,
            "Application/cd/STAGE = sources: [{OURS, helm: {valueFiles: [$v/cart/STAGE/v.yaml]}}, {repoURL: x, ref: v}]",
            NONE,
        ),
        (VALUES, "Application/cd/STAGE = source: {OURS, path: cart}", NONE),
        (
            VALUES,
            "Application/cd/STAGE = source: {OURS, path: ., directory: {recurse: true, include: '{a,*/STAGE/*}'}}",
            found,
        ),
        (
            "cart/STAGE/v.yaml = tag: v1; cart/STAGE/Chart.yaml = name: c",
            "Application/cd/STAGE = source: {OURS, path: cart/STAGE}",
            NONE,
        ),
        (
            "cart/STAGE/kustomization.yaml = {tag: v1, resources: [../dev]}",
            "Application/cd/STAGE = source: {OURS, path: cart/STAGE}",
            found,
        ),
        (
            "cart/STAGE/a.yaml = {kind: Application, metadata: {name: STAGE}, spec: {tag: v1}}",
            "Application/cd/root = source: {OURS, path: ., directory: {recurse: true}} = Application/cd/dev = Application/cd/prod; \
             Application/cd/STAGE = source: {chart: c}",
            found,
        ),
    ]);
}

#[test]
fn v57_an_object_of_flux_is_found_by_what_it_reads() {
    let generated = "cart/STAGE/v.yaml = tag: v1; cart/STAGE/kustomization.yaml = configMapGenerator: [{name: v, files: [x=v.yaml]}]";
    check(&[
        (OVERLAY, "Kustomization/cd/STAGE = {FLUX, path: ./cart/STAGE}", "Kustomization/cd/dev"),
        (OVERLAY, "Kustomization/cd/STAGE = {sourceRef: {kind: GitRepository, name: tagged}, path: cart/STAGE}", NONE),
        (OVERLAY, "Kustomization/cd/STAGE = {sourceRef: {kind: GitRepository, name: fork}, path: cart/STAGE}", NONE),
        (OVERLAY, "Kustomization/cd/STAGE = {sourceRef: {kind: OCIRepository, name: main}, path: cart/STAGE}", NONE),
        (
            "cart/STAGE/kustomization.yaml = tag: v1; kustomization.yml = resources: [cart/dev]",
            "Kustomization/cd/root = {FLUX, path: ./}",
            "Kustomization/cd/root",
        ),
        (
            RELEASE,
            "Kustomization/cd/STAGE = {FLUX, path: cart/STAGE} = HelmRelease/STAGE/web; HelmRelease/STAGE/web = {}",
            "HelmRelease/dev/web",
        ),
        (
            RELEASE,
            "Kustomization/cd/STAGE = {FLUX, path: cart/STAGE} = HelmRelease/cd/web-db; HelmRelease/cd/web-db = {}; HelmRelease/cd/web = {}",
            NONE,
        ),
        (
            generated,
            "Kustomization/cd/STAGE = {FLUX, path: cart/STAGE} = HelmRelease/STAGE/a = HelmRelease/STAGE/b = ConfigMap/STAGE/v-5m6k2t7h9g; \
             HelmRelease/STAGE/a = {}; HelmRelease/STAGE/b = valuesFrom: [{kind: ConfigMap, name: v-5m6k2t7h9g}]",
            "HelmRelease/dev/b",
        ),
        (
            VALUES,
            "HelmRelease/cd/STAGE = chart: {spec: {FLUX, chart: ./chart, valuesFiles: [./cart/STAGE/v.yaml]}}",
            "HelmRelease/cd/dev",
        ),
    ]);
}

#[test]
fn v57_argo_cd_reads_overrides_patterns_and_components() {
    let found = "Application/cd/dev";
    let with_values = |files: &str| {
        format!("Application/cd/STAGE = source: {{OURS, path: chart, helm: {{valueFiles: ['{files}']}}}}")
    };
    check(&[
        (
            "cart/STAGE/.argocd-source-STAGE.yaml = tag: v1; cart/STAGE/Chart.yaml = name: c",
            "Application/cd/STAGE = source: {OURS, path: cart/STAGE}; Application/cd/other = source: {OURS, path: cart/dev}",
            found,
        ),
        ("cart/STAGE/.argocd-source.yaml = tag: v1; cart/STAGE/Chart.yaml = name: c", ONE, found),
        (VALUES, &with_values("../cart/STAGE/*.yaml"), found),
        (VALUES, &with_values("/**/STAGE/[u-w].yam?"), found),
        (VALUES, &with_values("../cart/$ARGOCD_APP_NAME/v.yaml"), found),
        (VALUES, &with_values("../cart/*.yaml"), NONE),
        (OVERLAY, "Application/cd/STAGE = source: {OURS, path: base, kustomize: {components: [../cart/STAGE]}}", found),
    ]);
}

#[test]
fn v57_flux_reads_what_is_copied_into_its_source() {
    let found = "Kustomization/cd/dev";
    let reading = |kind: &str, name: &str, path: &str| {
        format!("Kustomization/cd/STAGE = {{sourceRef: {{kind: {kind}, name: {name}}}, path: '{path}'}}")
    };
    check(&[
        (OVERLAY, &reading("GitRepository", "all", "main/cart/STAGE"), found),
        (OVERLAY, &reading("GitRepository", "STAGE", "./base"), found),
        (OVERLAY, &reading("GitRepository", "STAGE", "overlay"), found),
        (OVERLAY, &reading("ExternalArtifact", "cart-STAGE", "./"), found),
        (OVERLAY, &reading("ExternalArtifact", "folder-STAGE", "in/STAGE"), found),
        (OVERLAY, &reading("ExternalArtifact", "whole", "in/cart/STAGE"), found),
        (OVERLAY, &reading("ExternalArtifact", "excluded-STAGE", "./"), NONE),
        (OVERLAY, &reading("ExternalArtifact", "foreign", "STAGE"), NONE),
        (VALUES, "HelmRelease/cd/STAGE = chartRef: {kind: ExternalArtifact, name: chart-STAGE}", "HelmRelease/cd/dev"),
    ]);
}

#[test]
fn v79_the_objects_that_a_set_generates_are_the_match() {
    let set = |kind: &str, spec: &str| {
        format!("cart/STAGE/s.yaml = {{kind: {kind}, metadata: {{name: STAGE}}, spec: {spec}}}")
    };
    let parent =
        "Application/cd/STAGE = source: {OURS, path: cart/STAGE} = ApplicationSet/cd/STAGE = ResourceSet/cd/STAGE";
    let two = format!("{parent}; Application/cd/STAGE-eu = owner: STAGE; Application/cd/STAGE-us = owner: STAGE");
    let in_template = set("ApplicationSet", "{template: {tag: v1}}");
    check(&[
        (&in_template, &two, "Application/cd/dev-eu+Application/cd/dev-us"),
        (&set("ApplicationSet", "{generators: {tag: v1}}"), &two, "Application/cd/dev"),
        (&in_template, &format!("{parent}; Application/cd/STAGE-eu = owner: other"), "Application/cd/dev"),
        (
            &set("ResourceSet", "{inputs: [{name: a, tag: v1}]}"),
            &format!("{parent}; HelmRelease/cd/x-STAGE = resourceSet: STAGE"),
            "HelmRelease/cd/x-dev",
        ),
        (VALUES, &format!("{two}; Application/cd/cart-STAGE = owner: STAGE"), "Application/cd/cart-dev"),
    ]);
}

const ONE: &str = "Application/cd/STAGE = source: {OURS, path: cart/STAGE}";
const COPY: &str = "Application/cd/copy = source: {OURS, path: cart/dev}";

#[test]
fn v58_an_ambiguous_or_shared_match_holds_the_app() {
    check(&[
        (
            OVERLAY,
            &format!("{ONE}; {COPY}"),
            "several objects apply cart/dev/kustomization.yaml: Application/cd/copy, Application/cd/dev",
        ),
        (OVERLAY, "Kustomization/cd/root = {FLUX, path: ./}", "Kustomization/cd/root applies prod/cart too"),
    ]);
}

#[test]
fn v58_a_recorded_match_outlasts_a_copy_and_an_outage() {
    let recorded = search(OVERLAY, &[("eu", ONE)], None);
    assert_eq!(search(OVERLAY, &[("eu", &format!("{ONE}; {COPY}"))], Some(&recorded)), recorded);
    assert_eq!(search(OVERLAY, &[("eu", "")], Some(&recorded)), recorded);
    assert!(access::unmatched(&search(OVERLAY, &[("eu", "")], None)).unwrap().contains("does not answer"));
}

#[test]
fn v57_each_cluster_needs_a_match_of_its_own() {
    let target = search(OVERLAY, &[("eu", ONE), ("us", COPY)], None);
    assert_eq!(observed_in(&target, "eu").collect::<Vec<_>>(), ["Application/cd/dev"]);
    assert_eq!(observed_in(&target, "us").collect::<Vec<_>>(), ["Application/cd/copy"]);
    let target = search(OVERLAY, &[("eu", ONE), ("us", "Application/cd/other = {}")], None);
    assert!(access::unmatched(&target).unwrap().contains("in the cluster us"));
}
