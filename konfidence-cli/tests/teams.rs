//! A project with apps on the embedded server: the commands for one team, the manual's recipe for a CI job, and a rejected release.

use real_apiserver::tools;

use crate::git::run_script;

const PROJECT: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main --bare remote; git init -q -b main team; cd team; git remote add origin "$HOME/remote"; mkdir dev staging
echo 'tag: v1' | tee {dev,staging}/{cart,web}.yaml; git add .; git commit -qm begin; git push -qu origin main
export KUBECONFIG=~/kubeconfig
konfidence dev --listen 127.0.0.1:0 --console off --simulate-git --git-plain --git-interval 2 --kubeconfig ~/kubeconfig &>~/log &
trap 'kill %1; cat ~/log' EXIT
until grep -q ^ready ~/log; do kill -0 %1; sleep 0.1; done
konfidence init '{stage}/{app}.yaml' --stages dev,staging --project shop
ends() { local code=0; "${@:3}" &>~/out || code=$?; cat ~/out; grep -q -e "$2" ~/out; ((code == $1)); }
release() { git pull -q; for app in "${@:2}"; do echo "tag: $1" >dev/$app.yaml; done; git commit -qam release; git push -q; }
"#;

const RECIPE: &str = r#"
me=$(kubectl auth whoami -o jsonpath='{.status.userInfo.username}')
sed -i "s/^  staging: {.*}/  staging: {approval: false, soak: 0s, checks: [{name: e2e, reported: {users: ['$me']}}]}/" konfidence.yaml
konfidence setup --yes
printf '#!/bin/sh\ngit --git-dir ~/remote show main:staging/cart.yaml | grep "$VERSION" && [ "$VERSION" != v3 ]\n' >e2e-tests.sh
chmod +x e2e-tests.sh
VERSION=v1 bash -e ~/recipe
release v2 cart; ends 0 'cart v2 in staging: active' env VERSION=v2 bash -e ~/recipe
konfidence status cart -o json | grep '"phase": "Active"'
release v3 cart; ends 6 'cart v3 in staging: failed' env VERSION=v3 bash -e ~/recipe
ends 6 'overtaken' konfidence wait cart --to dev --version v1
ends 5 '"phase": "Waiting"' konfidence wait cart --to staging --version v9 --timeout 1s -o json
ends 4 'name one of cart, web' konfidence wait kart --to staging --version v1"#;

/// V168
#[test]
fn the_recipe_of_the_manual_tests_staging_and_reports() {
    if !tools::has(&["git", "kubectl"], "the recipe for CI") {
        return;
    }
    let mut blocks = include_str!("../../docs/git/ci.md").split("```");
    let recipe = blocks.find_map(|block| block.strip_prefix("sh\n").filter(|block| block.contains("--for running")));
    run_script(&format!("cat >~/recipe <<'END'\n{}END\n{PROJECT}{RECIPE}", recipe.expect("the recipe")));
}

const TEAMS: &str = r#"
sed -i 's/^  staging: {.*}/  staging: {soak: 0s}/' konfidence.yaml
echo 'teams: {payments: {apps: [cart]}, site: {apps: [web]}}' >>konfidence.yaml
konfidence setup --yes
release v2 cart web
until konfidence diff --to staging | grep 'changes of 2 apps'; do ((SECONDS < 600)); sleep 1; done
only_cart() { ends 0 cart "$@"; [ -z "$(grep web ~/out)" ]; }
only_cart konfidence status --team payments; only_cart konfidence status cart
ends 4 'name one of payments, site' konfidence status --team pay
ends 3 'approve --all --team payments --to staging' konfidence approve --all --team payments --to staging
only_cart $(konfidence diff --team payments --to staging | tail -n 1)
konfidence wait cart --to staging --version v2
ends 5 'waiting' konfidence wait web --to staging --version v2 --timeout 0s
until konfidence history cart | grep 'cart  *staging .*v1 → v2'; do ((SECONDS < 600)); sleep 1; done
only_cart konfidence history --team payments; grep 'cart  *dev ' ~/out
ends 0 'team site in landscape dev of project shop is frozen' konfidence freeze --team site -m incident
konfidence status web | grep incident; [ -z "$(konfidence status cart | grep incident)" ]
ends 2 'name no app' konfidence freeze web --team site -m incident
konfidence unfreeze --team site --to staging
[ "$(konfidence get policies -o name | grep -c freeze)" = 1 ]
ends 3 'no such emergency stop' konfidence unfreeze --team payments"#;

/// V169, V170
#[test]
fn the_commands_take_a_team_or_an_app() {
    if tools::has(&["git"], "a project with teams") {
        run_script(&format!("{PROJECT}{TEAMS}"));
    }
}

const REJECTED: &str = r"
sed -i 's/^  staging: {.*}/  staging: {soak: 0s, approvals: 2}/' konfidence.yaml
konfidence setup --yes
ends 0 'from konfidence.yaml no longer hold in staging' konfidence lift setup-staging
release v2 cart
printf '#!/bin/sh\necho closed today; exit 1\n' >~/remote/hooks/pre-receive; chmod +x ~/remote/hooks/pre-receive
until konfidence approve cart --to staging --version v2; do ((SECONDS < 600)); sleep 1; done
until ends 3 'the controllers cannot release: .*closed today' konfidence doctor; do ((SECONDS < 600)); sleep 1; done
ends 0 'not active there yet' konfidence explain promotion/cart-to-staging-2
printf '# M\374ller\n' >>konfidence.yaml
ends 0 'closed today' konfidence status";

/// V179
#[test]
fn a_release_that_the_host_rejects_looks_well_nowhere() {
    if tools::has(&["git"], "a host that rejects commits") {
        run_script(&format!("{PROJECT}{REJECTED}"));
    }
}
