//! Two renderings, and the recipes of the guide. `sarif-2.1.0.json.gz` is the schema that OASIS Open publishes.

use real_apiserver::tools;
use serde_json::Value;

use super::{Repository, hash_in};

const GUIDE: &str = include_str!("../../../docs/impact/guide.md");
const RENDER: &str =
    "helm template shop chart >main.yaml; helm template shop chart --set claim=false,token=PLANTED-2 >branch.yaml";
const COMPARE: &str = "konfidence impact --from main.yaml branch.yaml";
const DROPPED: &str = "endangers data[claim-dropped]: PersistentVolumeClaim data is deleted";

/// Returns the first block of code below a heading of the guide.
fn block_below(heading: &str) -> &'static str {
    let section = GUIDE.split_once(&format!("# {heading}\n")).unwrap().1;
    section.split("```").nth(1).unwrap().split_once('\n').unwrap().1
}

#[test]
fn the_guide_shows_what_its_first_example_prints() {
    let Some(team) = Repository::new() else { return };
    let blocks: Vec<_> = GUIDE.split("```").skip(1).step_by(2).collect();
    let command = blocks[0].lines().last().unwrap();
    let ended = team.bash(&format!("cd {}/..; {command}", env!("CARGO_MANIFEST_DIR")));
    assert_eq!((ended.code, Some(&*ended.stdout)), (Some(3), blocks[1].strip_prefix("text\n")));
}

#[test]
fn f5_each_format_has_the_findings_and_the_exit_code() {
    let Some(team) = Repository::new() else { return };
    team.bash(RENDER).ok();
    let json = team.bash(&format!("{COMPARE} -o json"));
    assert_eq!(json.code, Some(3));
    let report: Value = serde_json::from_str(&json.stdout).unwrap();
    let markdown = team.expect(&format!("{COMPARE} --markdown"), 3, &["### Impact of a deployment", DROPPED]);
    let findings = report["findings"].as_array().unwrap();
    assert_eq!(markdown.lines().filter(|line| line.contains("]: ")).count(), findings.len());
    for finding in findings {
        assert!(markdown.contains(&format!("[{}]", finding["rule"].as_str().unwrap())), "{finding}");
    }
    let text = team.expect(COMPARE, 3, &["1 finding stops it", DROPPED, "[claim-dropped]"]);
    assert_eq!(report["hash"], hash_in(&text));
    team.expect(&format!("{COMPARE} --accept {}", hash_in(&text)), 0, &["1 finding was accepted"]);
    team.expect(&format!("{COMPARE} --accept bcdfghjk"), 3, &["is for other findings"]);
    team.expect(&format!("{COMPARE} --fail-on refused"), 0, &[DROPPED]);
    team.expect(
        "konfidence impact --from main.yaml main.yaml",
        0,
        &["nothing was found", "no object changes, of the 4"],
    );
}

#[test]
fn f13_files_are_read_in_each_of_their_forms() {
    let Some(team) = Repository::new() else { return };
    team.bash(RENDER).ok();
    team.write("overlay/kustomization.yaml", "resources: [all.yaml]");
    for script in [
        "cat branch.yaml | konfidence impact --from main.yaml -",
        "cp branch.yaml overlay/all.yaml; konfidence impact --from main.yaml overlay",
        "helm template shop chart --output-dir before >log; konfidence impact --from before branch.yaml",
        "konfidence impact --from <(kubectl patch --local -f main.yaml --type merge -p '{}' -o json) branch.yaml",
        "sed 's/$/\\r/' main.yaml | iconv -t utf-16 >windows.yaml; konfidence impact --from windows.yaml branch.yaml",
        "mkdir above; echo 'resources: [../branch.yaml]' >above/kustomization.yaml; konfidence impact --from main.yaml above",
        "mkdir linked; ln -s ../before linked/a; ln -s . linked/b; printf '\\0GITCRYPT' >linked/a.yaml; konfidence impact --from linked branch.yaml",
        "konfidence impact --from main.yaml /dev/null",
    ] {
        team.expect(script, 3, &[DROPPED]);
    }
}

#[test]
fn f14_a_mistake_gets_its_cause_and_its_remedy() {
    let Some(team) = Repository::new() else { return };
    team.bash(RENDER).ok();
    team.write("broken.yaml", "a: 1\nb: *PLANTED\n");
    for (arguments, code, parts) in [
        ("", 2, &["name your command after `--`"][..]),
        ("--from - /dev/stdin < <(sleep 1; cat main.yaml)", 1, &["/dev/stdin has no object"]),
        ("--from main.yaml - </dev/null", 1, &["the standard input has no object", "the command that renders it"]),
        ("--from main.yaml chart", 1, &["chart is a chart", "helm template chart"]),
        ("--from main.yaml chart/templates/all.yaml", 1, &["render it first"]),
        ("--from main.yaml broken.yaml", 1, &["broken.yaml is no valid YAML or JSON at line 2", "--show-errors"]),
        ("--from lost.yaml main.yaml", 1, &["cannot read lost.yaml"]),
        ("main.yaml", 1, &["no cluster was found", "--from"]),
        ("helm upgrade shop chart --set token=PLANTED", 1, &["no cluster was found"]),
        ("-n shop -- helm upgrade shop chart", 2, &["behind the `--`"]),
        ("--run -- touch ran", 2, &["does not know touch"]),
    ] {
        team.expect(&format!("konfidence impact {arguments}"), code, parts);
    }
    assert!(!team.folder.join("ran").exists());
}

/// Gives the repository a branch `origin/main`, and then lets `edit` change its files.
pub(super) fn with_pull_request(team: &Repository, edit: &str) {
    let commit = "git -c user.name=test -c user.email=test@example.com commit --quiet --message=first";
    team.bash(&format!("git init --quiet; git add .; {commit}; git update-ref refs/remotes/origin/main HEAD; {edit}"))
        .ok();
}

#[test]
fn the_job_for_github_writes_its_comment() {
    let Some(team) = Repository::new().filter(|_| tools::has(&["actionlint"], "the job for GitHub")) else { return };
    team.write(".github/workflows/impact.yml", block_below("Comment on a pull request"));
    team.bash("helm template shop chart >prod.yaml").ok();
    with_pull_request(&team, "helm template shop chart --set claim=false >prod.yaml; actionlint");
    let workflow: Value = serde_saphyr::from_str(block_below("Comment on a pull request")).unwrap();
    let steps = workflow["jobs"]["impact"]["steps"].as_array().unwrap();
    let script = steps.iter().find(|step| step["name"] == "Compare").unwrap()["run"].as_str().unwrap();
    team.expect(&format!("GITHUB_BASE_REF=main\n{script}"), 3, &[]);
    team.expect("cat impact.md", 0, &[DROPPED]);
}

#[test]
fn the_recipes_for_argo_cd_flux_and_helmfile_run() {
    let release = "---\n{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: shop},
        spec: {chart: {spec: {version: 1.0.0}}, values: {claim: true}}}";
    let helmfile = "releases: [{name: shop, namespace: shop, chart: ./chart, values: [{claim: true}]}]";
    for (heading, file, text) in [
        ("Argo CD", "prod.yaml", "claim: true"),
        ("Flux", "release.yaml", release),
        ("helmfile", "helmfile.yaml", helmfile),
    ] {
        let Some(team) = Repository::new().filter(|_| tools::has(&["helmfile"], "the recipes")) else { return };
        team.write(file, text);
        with_pull_request(&team, &format!("sed -i s/true/false/ {file}"));
        team.expect(
            &format!("CHART=./chart\n{}{}", block_below("Argo CD, Flux and helmfile"), block_below(heading)),
            3,
            &[DROPPED],
        );
    }
}

#[test]
fn slips_in_a_file_are_named() {
    let Some(team) = Repository::new() else { return };
    team.bash(RENDER).ok();
    for (edit, options, code, text) in [
        (r"s/image: web:1/&\n        resources: {limits: {memory: 512m}}/", "", 3, "less than a megabyte"),
        (r"$a---\napiVersion: v1\nkind: Secret\nmetadata: {name: a}\nkind: ConfigMap", "", 0, "`---`"),
        ("s/web:1/web:${TAG}/", "--applied-by flux", 0, "nothing was found"),
    ] {
        team.expect(&format!("sed '{edit}' main.yaml >branch.yaml; {COMPARE} {options}"), code, &[text]);
    }
}

#[test]
fn f31_a_forge_gets_each_finding_with_its_place() {
    let Some(team) = Repository::new() else { return };
    team.write(
        "a,b.yaml",
        "# A comment.\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  token: PLANTED\n  port: 80",
    );
    let compare = "konfidence impact --from /dev/null a,b.yaml";
    team.expect(
        &format!("{compare} -o github"),
        3,
        &["  --> a,b.yaml:8\n", "\n::error title=refused[invalid],file=a%2Cb.yaml,line=8::ConfigMap a is"],
    );
    let sarif: Value = serde_json::from_str(&team.bash(&format!("{compare} -o sarif")).stdout).unwrap();
    assert_eq!(sarif["runs"][0]["results"][0]["locations"][0]["physicalLocation"]["region"]["startLine"], 8);
    let schema =
        serde_json::from_reader(flate2::read::GzDecoder::new(&include_bytes!("sarif-2.1.0.json.gz")[..])).unwrap();
    jsonschema::validate(&schema, &sarif).unwrap();
    team.expect("konfidence impact --explain invalid", 0, &["## invalid", "+ memory: 400MiB"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn f30_a_new_image_is_looked_up_on_request() {
    let Some(team) = Repository::new() else { return };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap();
    let answer = async |uri: http::Uri| {
        if uri.path().contains("private") { http::StatusCode::FORBIDDEN } else { http::StatusCode::NOT_FOUND }
    };
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
    team.bash(RENDER).ok();
    let compare = |name: &str| {
        format!("sed s,web:1,{host}/{name}:2, main.yaml | konfidence impact --from main.yaml - --plain-http {host}")
    };
    team.expect(&compare("web"), 0, &["nothing was found"]);
    team.expect(&format!("{} --check-images", compare("web")), 3, &["breaks[image]: Deployment web"]);
    team.expect(&format!("{} --check-images", compare("private")), 0, &["not seen: whether the image", "403"]);
}
