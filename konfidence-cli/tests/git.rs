//! Promotion through a local repository, with the real git and a simulated Argo CD.

use std::path::Path;

use real_apiserver::{Disk, Role, Server, tools};

use crate::support::{Dev, eventually, run};

const SET_UP: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q --bare -b main origin; git init -q -b main; git remote add origin "$PWD/origin"
for stage in dev prod; do for name in cart web; do echo "$name: {image: $SHOP/$name:1.0.0}"; done >$stage.yaml; done
git add dev.yaml prod.yaml; git commit -qm begin; git push -qu origin main
for image in web:1.0.0 cart:{1.0.0,RC1} cart:broken; do oras push --plain-http $SHOP/$image dev.yaml; done
konfidence init --registry http://$SHOP --git dev=dev.yaml --git prod=prod.yaml
[ "$(wc -l <konfidence.yaml)" -le 25 ]
sed -i 's|/web"$|/web:^1"|' konfidence.yaml
konfidence setup --yes"#;

#[test]
fn v1_v2_what_the_first_stage_has_dropped_stays_out_of_later_vectors() {
    if !tools::has(&["git", "kubectl", "oras"], "promotion through git") {
        return;
    }
    let dev = Dev::start(&["--simulate-git", "--with-registry", "127.0.0.1:0"]);
    let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().expect("a folder");
    let bash = |script: &str| {
        let mut shell = std::process::Command::new("bash");
        shell.args(["-ec", script]).current_dir(&dev.folder).env_clear().env("HOME", &dev.folder);
        shell.env("KUBECONFIG", dev.folder.join("kubeconfig")).env("SHOP", format!("{}/shop", dev.registry));
        run(shell.env("PATH", format!("{}:{}", programs.display(), tools::path().display())))
    };
    let push = |tag: &str| bash(&format!("konfidence push --project shop --wait --image cart={tag}"));
    let log = || bash("git -C origin log --reverse --format=%s").ok();
    bash(SET_UP).ok();
    bash("konfidence render").fails(1, &["`konfidence push --image COMPONENT=TAG` releases"]);
    bash(
        "sed 's/^project: shop/project: copy/' konfidence.yaml >kept; mv kept konfidence.yaml; konfidence setup --yes",
    )
    .fails(3, &["shop-dev-stage already writes the field `dev.yaml cart.image"]);
    bash("sed -i 's/^  prod:/&\\n    from: qa/' konfidence.yaml; konfidence doctor")
        .fails(1, &["stages.prod.from: `from`", "qa is not such a stage", "(line 15)"]);
    bash("rm konfidence.yaml").ok();
    assert_eq!(push(r#"$'a"\nb'"#).code, Some(2));
    push("other.example/cart:1").fails(2, &["is not a valid tag for the image"]);
    assert_eq!(log(), "begin\n");

    assert_eq!(push("broken").code, Some(6));
    eventually("the revert", || log().contains("revert"));
    // The job runs again.
    assert_eq!(push("broken").code, Some(6));
    eventually("the second revert", || log().matches("revert").count() == 2);
    bash("oras push --plain-http $SHOP/web:1.1.0 dev.yaml; kubectl -n shop annotate vectortemplate git konfidence.cloud/refresh=1").ok();
    eventually("the followed tag", || log().contains("web 1.1.0"));
    bash("kubectl -n shop-dev-stage wait stage/dev --for=condition=Ready --timeout=10m").ok();
    bash("konfidence rollback stage/dev -n shop -m slow --wait").ok();
    assert!(push("RC1").stderr.contains("web stays at 1.0.0"));
    let titles = [
        "promote cart broken",
        "revert to cart 1.0.0",
        "promote cart broken",
        "revert to cart 1.0.0",
        "promote web 1.1.0",
        "roll back to web 1.0.0",
        "promote cart RC1",
    ];
    assert_eq!(log(), format!("begin\ndev: {}\n", titles.join("\ndev: ")));

    bash("git pull -q; sed -i s/cart:1.0.0/cart:RC1/ prod.yaml; git commit -qam hotfix; git push -q").ok();
    bash("kubectl -n shop-prod-stage wait stage/prod --for=condition=ChangedByHand --timeout=10m").ok();
    eventually("the hotfix in the table", || bash("konfidence status -n shop").ok().contains("RC1 hotfix"));
    assert_eq!(bash("konfidence status -A").ok().matches("`konfidence resume stage/prod -n shop`").count(), 1);
    assert!(bash("konfidence history stage/dev -n shop").ok().contains("web 1.0.0 → 1.1.0"));
    let difference = bash("konfidence vector diff git//versions:cart=1.0.0,web=1.0.0 stage/dev/dev -n shop").ok();
    assert!(difference.ends_with("TO\nChanged   cart   1.0.0   RC1\n"), "{difference}");
}

const TRIAL: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q --bare -b main remote; git init -q -b main team; cd team; git remote add origin "$HOME/remote"
mkdir dev prod; echo 'image: {tag: v1}' | tee {dev,prod}/{cart,old,web}.yaml
git add .; git commit -qm begin; git push -qu origin main; git checkout -qb unpushed
konfidence init '{stage}/{app}.yaml'; grep 'branch: main' konfidence.yaml
konfidence try --console off &>~/log & trap 'kill %1' EXIT
until grep -q ^ready ~/log; do kill -0 %1; sleep 0.3; done; grep 'starting 6 Stages: ' ~/log
eval "$(grep -E '^  (cd|export) ' ~/log)"
sed -i s/v1/v2/ dev/cart.yaml; echo '[' >dev/web.yaml; git mv dev/{old,new}.yaml; git rm -q prod/old.yaml
git commit -qam edits; git push -q
until konfidence approve cart --to prod --version v2 --wait; do ((SECONDS < 600)); sleep 1; done
git pull -q; grep v2 prod/cart.yaml
konfidence history cart --to prod | grep 'v1 → v2'; konfidence explain cart --to prod | grep 'wanted: cart v2'
konfidence pause cart |& grep 'write --to dev or --to prod'; konfidence freeze prod -m stop |& grep landscape/prod
konfidence suspend cart --to prod; konfidence resume cart --to prod | grep 'cart-to-prod resumed'
konfidence resume cart --to prod | grep 'continue any commit or revert'
konfidence rollback cart --to prod --version v1 -m slow --wait | grep 'serves cart v1'
konfidence promote cart --to prod v9 | grep 'cart v9'; konfidence reject cart --to prod --version v9 -m no
konfidence setup other.yaml |& grep 'not from other.yaml'
konfidence status |& grep 'no longer in the repository or in konfidence.yaml: dev/old, prod/old;'
konfidence doctor |& grep 'not set up yet: dev/new;'
konfidence setup --yes; konfidence get configs | grep old-to-prod
konfidence setup --yes --prune
echo "left:" $(konfidence get configs -o name | sed 's,.*/,,') $(git -C ~/remote rev-list --all --count)"#;

/// Runs a script in an empty home folder, and returns what it has printed.
#[allow(clippy::expect_used, reason = "clippy knows tests by their attribute only")]
pub(crate) fn run_script(script: &str) -> String {
    let home = tempfile::tempdir().expect("a folder");
    let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().expect("a folder");
    let mut shell = std::process::Command::new("bash");
    shell.args(["-exc", script]).current_dir(&home).env_clear().env("HOME", home.path());
    run(shell.env("PATH", format!("{}:{}", programs.display(), tools::path().display()))).ok()
}

/// V28, V135
#[test]
fn a_trial_spares_the_remote_and_only_prune_removes_an_app() {
    if !tools::has(&["git"], "a trial of apps") {
        return;
    }
    let printed = run_script(TRIAL);
    assert!(printed.ends_with("left: cart-to-dev cart-to-prod new-to-dev web-to-dev web-to-prod 1\n"), "{printed}");
}

const WHOLE_STAGE: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main team; cd team; git remote add origin "$HOME/remote"; mkdir dev prod
echo 'tag: v1' | tee {dev,prod}/{cart,search,web}.yaml; git add .; git commit -qm begin
konfidence try '{stage}/{app}.yaml' --stages dev,prod --console off &>~/log & trap 'kill %1; cat ~/log' EXIT
until grep -q ^ready ~/log; do kill -0 %1; sleep 0.1; done
eval "$(grep -E '^  (cd|export) ' ~/log)"
refuses() { local code=0; "${@:3}" &>~/refusal || code=$?; grep -e "$2" ~/refusal; ((code == $1)); }
sed -i s/v1/v2/ dev/{cart,web}.yaml; git commit -qam release; git push -q
until konfidence diff --to prod | grep 'changes of 2 apps'; do ((SECONDS < 600)); sleep 1; done
refuses 3 'code is missing' konfidence approve --all --to prod
refuses 3 'code does not fit' konfidence approve cart web --to prod --code 00000000
refuses 2 'need a single app' konfidence rollback cart web --to prod --version v1 -m slow
of_cart=$(konfidence diff cart search --to prod | tail -n 1)
refuses 3 'not approved: web' konfidence approve cart web --to prod --code "${of_cart##* }"
$(konfidence diff --to prod | tail -n 1) --wait | grep 'serves web v2'
git pull -q; [ "$(cat prod/* | xargs)" = 'tag: v2 tag: v1 tag: v2' ]
refuses 3 'failed for 1 of 3 apps: search' konfidence rollback cart search web --to prod -m slow --wait
git pull -q; [ "$(sort -u prod/*)" = 'tag: v1' ]
konfidence history --to prod
sed -i s/v2/v3/ dev/web.yaml; git commit -qam next; git push -q
until rejected=$(konfidence reject web --to prod --version v3 -m no -o name); do ((SECONDS < 600)); sleep 1; done
until konfidence diff --to prod | grep 'web in prod: web v3 was rejected'; do ((SECONDS < 600)); sleep 1; done
konfidence history web --to prod -o csv | grep "$(git log -1 --format=%H -- prod/web.yaml)"
konfidence rollback web --to dev -m slow --wait
refuses 3 'releases web=v3' konfidence retry "${rejected##*/}"
konfidence retry "${rejected##*/}" -m 'releases web=v3'"#;

/// V90, V91
#[test]
fn a_whole_stage_is_approved_and_rolled_back() {
    if !tools::has(&["git"], "a trial of apps") {
        return;
    }
    let printed = run_script(WHOLE_STAGE);
    for app in ["cart", "web"] {
        assert!(printed.lines().any(|line| line.contains(app) && line.contains("v2 → v1")), "{printed}");
    }
}

const SIMULATED: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main --bare remote; git init -q -b main team; cd team; git remote add origin "$HOME/remote"; mkdir dev prod_ring1
echo 'tag: v1' | tee {dev,prod_ring1}/cart.yaml; git add .; git commit -qm begin; git push -qu origin main
export KUBECONFIG=~/kubeconfig
konfidence dev --listen 127.0.0.1:0 --console off --simulate-git --git-plain --git-interval 2 --kubeconfig ~/kubeconfig &>~/log &
trap 'kill %1; cat ~/log' EXIT
until grep -q ^ready ~/log; do kill -0 %1; sleep 0.1; done
konfidence init '{stage}/{app}.yaml' --stages dev,prod_ring1 --project shop
sed -i 's/^  prod-ring1: {/&soak: 0s/' konfidence.yaml; grep soak: konfidence.yaml
konfidence setup --yes; [ -z "$(konfidence status |& grep note)" ]
sed -i s/v1/v2/ dev/cart.yaml; git commit -qam release; git push -q
until konfidence diff --to prod-ring1 -n shop | grep 'v1 → v2'; do ((SECONDS < 600)); sleep 1; done
$(konfidence diff --to prod-ring1 -n shop | tail -n 1) --wait
git pull -q; cat prod_ring1/cart.yaml"#;

/// V69
#[test]
fn init_and_setup_work_with_the_simulated_argo_cd() {
    if !tools::has(&["git"], "a project on the embedded server") {
        return;
    }
    let printed = run_script(SIMULATED);
    assert!(printed.contains("\ntag: v2\n") && !printed.contains("warning"), "{printed}");
}

const FIRST_STEPS: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main team; cd team; git remote add origin "$HOME/remote"; mkdir dev qa prod
printf '%s:\n  tag: v1 # {"$imagepolicy": "a:b"}\n' api ui | tee {dev,qa,prod}/{a,b,c,d,e,cart}.yaml
git add .; git commit -qm begin
for stage in dev qa prod; do sed -i 2s/v1/v2/ $stage/cart.yaml; git commit -qam release; done
konfidence init | grep -F "6 apps in dev, qa, prod (2 promotions in the history, 1 warning)"
konfidence try | grep -F "konfidence try '{stage}/{app}.yaml' --stages dev,qa,prod"
git clone -q --depth 1 "file://$PWD" ~/shallow; (cd ~/shallow; konfidence init |& grep 'shallow clone of depth 1')
konfidence init '{stage}/{app}.yaml' --from dev=prod |& grep 'comes before dev'
konfidence init '{stage}/{app}.yaml' --project a |& grep 'will skip qa; .* --project a .* --stages dev,qa,prod'
printf '# M\374ller\n' >konfidence.yaml; konfidence setup |& grep 'konfidence.yaml: line 1 is not UTF-8'
: >konfidence.yaml; konfidence setup |& grep 'konfidence.yaml is empty'; rm konfidence.yaml
konfidence init '{stage}/{app}.yaml' --stages dev,qa,prod --from prod=dev
sed -i 's/from: dev/&, approvals: 2, checks: [{name: errors, for: 1m, prometheus: {server: main, query: up, max: 1}}]/' konfidence.yaml
konfidence try --console off &>~/log & trap 'kill %1; cat ~/log' EXIT
until grep -q ^ready ~/log; do kill -0 %1; sleep 0.1; done
git diff --exit-code; eval "$(grep -E '^  (cd|export) ' ~/log)"
[ "$(konfidence status | grep '6 apps are the same')" ]
sed -i s/v2/v3/ dev/cart.yaml; git commit -qam release; git push -q
until konfidence approve cart --to prod --version v3; do ((SECONDS < 600)); sleep 1; done
konfidence approve cart --to prod --version v3 --as alice --wait
git pull -q; grep 'v3$' prod/cart.yaml; grep imagepolicy dev/cart.yaml"#;

/// V65, V69
#[test]
fn init_lists_a_pattern_whose_trial_honours_the_gates() {
    if !tools::has(&["git"], "a trial of apps") {
        return;
    }
    let printed = run_script(FIRST_STEPS);
    for note in [
        "has removed comments",
        "gates of the stage prod, and does not speed up time for them: approvals",
        "these checks of the stage prod: errors",
    ] {
        assert!(printed.contains(note), "{note} in {printed}");
    }
}

const CHECK: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main team; cd team; mkdir dev prod ci
ends() { local code=0; "${@:3}" &>~/printed || code=$?; sed -z 's/\n  */ /g' ~/printed | grep -e "$2"; ((code == $1)); }
echo 'tag: v1' | tee {dev,prod}/{cart,web}.yaml; git add .; git commit -qm begin
cat >ci/konfidence.yaml <<END
project: shop
git: {url: 'https://git.example/shop'}
stages: {dev: {}, prod: {approvals: 2}}
apps: [{fields: [{file: '{stage}/{app}.yaml', path: tag}]}]
END
cd ci; git add .; git commit -qm file
ends 0 '^web  *v1  *v1' konfidence setup --check
ends 0 'changes no Stage or gate since HEAD' konfidence setup --check --base HEAD
ends 0 'everything counts as new' konfidence setup --check --base HEAD~
ends 1 'no revision origin/main.*fetch-depth' konfidence setup --check --base origin/main
sed -i 's/approvals: 2/approvals: 1/' konfidence.yaml
ends 0 '^loosens: .*from 2 required to 1' konfidence setup --check --base HEAD
ends 0 '"loosened": \[ "' konfidence setup --check --base HEAD -o json
ln -sf cart.yaml ../prod/web.yaml; git commit -qam link
ends 1 'prod/web.yaml is a symbolic link' konfidence setup --check
printf 'tag: \xff' >~/web.yaml; mv ~/web.yaml ../prod; git commit -qam bytes
ends 1 'prod/web.yaml; it must be UTF-8' konfidence setup --check
echo '{project: shop, registry: r.example, chart: app}' >konfidence.yaml
ends 2 'is for promotion through git' konfidence setup --check
sed -n '/^name: konfidence/,/^```/ {/^```/q; p}' "$PAGE" >~/workflow.yml; actionlint ~/workflow.yml"#;

/// V160, V161
#[test]
fn a_pull_requests_job_checks_the_file_without_a_cluster() {
    if tools::has(&["git", "actionlint"], "the check of konfidence.yaml") {
        run_script(&format!("PAGE='{}/../docs/git/ci.md'{CHECK}", env!("CARGO_MANIFEST_DIR")));
    }
}

/// Runs a script of `tests/hosts`.
#[allow(clippy::expect_used, reason = "clippy knows tests by their attribute only")]
fn run_with_gitea(name: &str, kubeconfig: Option<&Path>) {
    let home = tempfile::tempdir().expect("a folder");
    let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().expect("a folder");
    let mut script = std::process::Command::new(format!("{}/../tests/hosts/{name}", env!("CARGO_MANIFEST_DIR")));
    script.arg(tools::gitea().expect("Gitea")).env_clear().env("HOME", home.path());
    script.envs(kubeconfig.map(|file| ("KUBECONFIG", file)));
    let status = script.env("PATH", format!("{}:{}", programs.display(), tools::path().display())).status();
    assert!(status.expect("it starts").success());
}

/// V51, V53, V54, V55
#[test]
fn a_protected_branch_on_gitea_takes_releases_and_holds_people() {
    run_with_gitea("protected.sh", None);
}

/// V81, V82, V84, V85, V86, V87
#[test]
fn an_operator_gives_roles_is_alerted_and_recovers() {
    let server = Server::start_with(Disk::Unsynced, &[]).expect("an API server");
    run_with_gitea("operator.sh", Some(&server.kubeconfig(Role::Admin)));
}

/// V163, V165
#[test]
fn three_teams_share_a_project_and_ci_applies_its_file() {
    let server = Server::start_with(Disk::Unsynced, &[]).expect("an API server");
    run_with_gitea("teams.sh", Some(&server.kubeconfig(Role::Admin)));
}
