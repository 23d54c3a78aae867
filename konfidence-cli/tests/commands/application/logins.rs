//! The jobs that `init` writes, and the logins for a registry. `admin` has those that need a real API server.

use super::{CONFIG, Work, assert_has, assert_refused};

fn work() -> Option<Work> {
    Work::with(&[("app/a.yaml", CONFIG)])
}

#[test]
fn d261_init_names_the_limit_of_a_registry() {
    let Some(work) = work() else { return };
    for (registry, warning) in [
        ("1.dkr.ecr.eu-west-1.amazonaws.com/acme/shop", "--repository-name acme/shop/$name"),
        ("docker.io/acme/shop", "no nested paths"),
    ] {
        assert_has(&work.sh(&format!("konfidence init app --force --registry {registry}")).stderr, &[warning]);
    }
}

#[test]
fn d262_a_failing_credential_helper_is_not_taken_for_no_login() {
    let Some(work) = work().map(Work::serving) else { return };
    work.write(".docker/config.json", r#"{"credsStore": "cloud"}"#);
    let with_helper = |body: &str, script: &str| {
        work.write("bin/docker-credential-cloud", &format!("#!/bin/sh\ncat >/dev/null; {body}; exit 1"));
        work.sh(&format!("chmod +x bin/*; PATH=$PWD/bin:$PATH; {script}"))
    };
    let (failing, cause) =
        ("echo the session has expired >&2", "docker-credential-cloud has failed: the session has expired");
    assert_refused(&with_helper(failing, "init; konfidence setup --yes"), &[cause, "nothing was changed"]);
    assert_has(&with_helper(failing, "konfidence doctor").stdout, &[cause]);
    assert_has(&with_helper(failing, "konfidence push --no-publish").stderr, &[cause]);
    assert_refused(&work.sh("konfidence setup --yes"), &["does not start"]);
    with_helper("echo credentials not found in native keychain", "konfidence setup --yes").ok();
}

#[test]
fn d266_a_subject_with_ids_is_bound_and_one_without_gets_a_warning() {
    let Some(work) = work() else { return };
    for (repository, subject) in [
        ("acme@1/shop@23", "acme@1/shop@23:ref:refs/heads/main"),
        ("acme@1/shop@23@release/1", "acme@1/shop@23:ref:refs/heads/release/1"),
        ("acme/shop@23", "acme/shop:ref:refs/heads/23"),
    ] {
        let ended = work.sh(&format!("init --force --ci github={repository}; cat setup.yaml"));
        assert_eq!(ended.stderr.contains("gh api repos/acme/shop"), !repository.contains("@1"), "{}", ended.stderr);
        assert_has(&ended.ok(), &[&format!("github:repo:{subject}")]);
    }
    for wrong in ["acme@1/shop", "acme@1/shop@main", "acme@one/shop@2"] {
        assert_has(&work.sh(&format!("init --force --ci github={wrong}")).stderr, &["OWNER@ID/REPOSITORY@ID"]);
    }
}

#[test]
fn d267_a_clouds_job_logs_in_to_both_and_its_user_may_push() {
    let Some(work) = work().filter(|_| real_apiserver::tools::has(&["actionlint"], "a cloud's job")) else { return };
    let role = "aws=arn:aws:iam::1:role/ci/shop";
    let session = "arn:aws:sts::1:assumed-role/shop/konfidence";
    let (account, id) = ("ci@acme.iam.gserviceaccount.com", "0f0f0f0f-0000-4000-8000-000000000001");
    for (login, host, user, steps) in [
        (
            role,
            "1.dkr.ecr.eu-west-1.amazonaws.com",
            session,
            ["update-kubeconfig", "get-login-password --region eu-west-1"],
        ),
        (&format!("gcp={account}"), "europe-docker.pkg.dev", account, ["get-gke-credentials", "oauth2accesstoken"]),
        (&format!("azure={id}"), "acme.azurecr.io", id, ["aks-set-context", "az acr login --name acme.azurecr.io"]),
        (role, "ghcr.io", session, ["role-session-name: konfidence", "github.token"]),
    ] {
        let init =
            format!("konfidence init app --force --registry {host}/shop --ci github=acme@1/shop@2 --ci-login {login}");
        let job = work.sh(&format!("{init} >&2; actionlint .github/workflows/*; cat .github/workflows/*")).ok();
        assert_has(&job, &[steps[0], steps[1], "the subject repo:acme@1/shop@2:ref:refs/heads/main"]);
        assert_eq!(work.objects("cat konfidence.yaml")[0]["pushers"], serde_json::json!([user]));
    }
    assert_refused(&work.sh(&format!("init --force --ci gitlab=acme/shop --ci-login {role}")), &["--pusher", session]);
}

#[test]
fn d268_gitlabs_job_of_an_older_commit_releases_nothing() {
    let Some(work) = work() else { return };
    work.sh("init --ci gitlab=acme/shop; git init -qb main
        for it in 1 2; do git -c user.name=a -c user.email=a@a.example commit -qm $it --allow-empty; done")
        .ok();
    let job = work.objects("cat konfidence.gitlab-ci.yml").remove(0);
    assert_eq!(job["konfidence"]["environment"], "konfidence");
    let guard = job["konfidence"]["script"][0].as_str().unwrap();
    let run = |repository: &str, commit: &str| {
        work.sh(&format!(
            "CI_REPOSITORY_URL={repository} CI_COMMIT_BRANCH=main CI_COMMIT_SHA=$(git rev-parse {commit})\n{guard}echo releases"
        ))
    };
    assert_eq!(run(".", "HEAD").ok(), "releases\n");
    assert_eq!(run(".", "HEAD~").ok(), "Nothing is released, because main has a newer commit.\n");
    assert_eq!(run("./gone", "HEAD").code, Some(1));
}

#[test]
fn d270_a_job_stores_the_secrets_of_its_stage_first() {
    let Some(work) = work().filter(|_| real_apiserver::tools::has(&["actionlint"], "a job's secrets")) else { return };
    let from_ci = "{fromCi: {secrets: {db: {key: 'a${DB_KEY}'}}, grant: true}}";
    let stages = format!("stages: {{dev: {from_ci}, prod: {from_ci}}}");
    work.write("konfidence.yaml", &format!("project: shop\nregistry: ghcr.io/shop\nmanifests: app\n{stages}\n"));
    for login in ["", "--ci-login aws=arn:aws:iam::1:role/shop"] {
        let init = format!("rm -rf .github; konfidence init --setup-only --ci github=acme@1/shop@2 {login}");
        let job = work.sh(&format!("{init} >&2; actionlint .github/workflows/*; cat .github/workflows/*")).ok();
        let (before, after) = job.split_once("konfidence push").unwrap();
        assert_has(before, &["konfidence secrets --stage dev"]);
        assert_has(after, &["DB_KEY: ${{ secrets.DB_KEY }}"]);
        assert!(!job.contains("--stage prod"), "{job}");
    }
}

#[test]
fn d269_a_branchs_job_pushes_only_to_its_stage() {
    let Some(work) = work() else { return };
    work.sh("init --from dev=push --from prod=push --ci github=acme@1/shop@2@develop --ci-stage dev").ok();
    assert_has(&work.sh("cat .github/workflows/konfidence-dev.yml").ok(), &["push --stage dev --wait"]);
    let config = work.objects("cat konfidence.yaml").remove(0);
    assert_eq!(config["stages"]["dev"]["pushers"][0], "github:repo:acme@1/shop@2:ref:refs/heads/develop");
    assert!(config["pushers"].is_null() && config["stages"]["prod"]["pushers"].is_null(), "{config}");
    let second = "konfidence init --setup-only --ci github=acme@1/shop@2";
    assert_refused(&work.sh(second), &["--ci-stage"]);
    assert_refused(
        &work.sh(&format!("{second} --ci-stage prod")),
        &["`pushers: [\"github:repo:acme@1/shop@2:ref:refs/heads/main\"]`"],
    );
}
