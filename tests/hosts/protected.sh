#!/bin/bash
# Ten apps on a real Gitea whose branch requires checks, a review, and pull requests that are up to date. Argo CD is simulated.
#
#   HOME=$(mktemp -d) protected.sh GITEA
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/gitea.sh" "$1"
export KUBECONFIG=$HOME/kubeconfig
KONFIDENCE_GIT_TOKEN=$(cat ~/token.bot)
export KONFIDENCE_GIT_TOKEN
step() { echo "after $SECONDS s: $1"; }
in_repository() { api "$1" "repos/team/shop/$2" "${3:-}"; }
in_main() { git -C ~/data/gitea-repositories/team/shop.git "$@"; }
count() { in_main grep -l "tag: $1" main -- prod | wc -l; }
head_of() { in_main rev-parse "refs/pull/$1/head"; }
gates() { in_repository GET "commits/$(head_of "$1")/status" | grep -oP '"status":"\w+"[^}]*"konfidence/gates"'; }
# The bot that builds for dev may push.
commit() { git pull -q --ff-only; "${@:2}"; publish "$1"; }

# Gives each new head its review and the check `ci`. A check that is not required fails while ~/flaky exists.
colleagues() {
    while sleep 2; do
        for number in $(in_repository GET 'pulls?state=open&limit=50' | grep -oP '"number":\K\d+'); do
            head=$(head_of "$number") && [ ! -e ~/"seen.$head" ] || continue
            [ ! -e ~/flaky ] || in_repository POST "statuses/$head" '{"context": "lint", "state": "failure"}'
            in_repository POST "statuses/$head" '{"context": "ci", "state": "success"}' && touch ~/"seen.$head" && echo "$number" >>~/runs
            [ -e ~/"reviewed.$number" ] || { in_repository POST "pulls/$number/reviews" '{"event": "APPROVED"}' && touch ~/"reviewed.$number"; }
        done
    done &>/dev/null
}

repository shop
mkdir dev prod
for app in app{0..9}; do echo "image: {repository: $app, tag: 1.0.0}" | tee {dev,prod}/"$app.yaml" >/dev/null; done
cat >konfidence.yaml <<END
project: shop
git: {url: "$url", provider: gitea}
stages: {dev: {}, prod: {approval: false, soak: 0s}}
apps: [{fields: [{file: "{stage}/{app}.yaml", path: image.tag}], argocd: "argocd/{app}-{stage}"}]
END
publish
protect main '"ci", "konfidence/gates"' 1 '"team"'
# The simulated Argo CD has no Secret with the CA.
SSL_CERT_FILE=$HOME/ca.crt konfidence dev --simulate-git --git-interval 5 --listen 127.0.0.1:0 --console off --kubeconfig "$KUBECONFIG" &>~/dev.log &
await ^ready cat ~/dev.log

step "setup and doctor name what the protection breaks"
konfidence setup --yes --ca-file ~/ca.crt | grep 'warning: the branch main requires pull requests, so Konfidence.s direct commits for dev, prod will be rejected'
(konfidence doctor || true) | grep 'missing .*all others are blocked; set .git.gateAllPullRequests: true'
sed -i 's/provider: gitea/&, gateAllPullRequests: true/; s/dev: {}/dev: {autoMerge: true}/; s/approval: false/&, autoMerge: true/' konfidence.yaml
publish
konfidence setup --yes >/dev/null
await '^ok .*cannot be merged into the branch main while its status' konfidence doctor
await '^0$' sh -c 'konfidence doctor >/dev/null; echo $?'

step "ten apps are merged one after the other"
colleagues &
commit build sed -i s/1.0.0/1.1.0/ dev/app{0..9}.yaml
await '^10$' count 1.1.0
echo "CI has run $(wc -l <~/runs) times"
(($(wc -l <~/runs) <= 25))

step "a revert gets through while other commits land, and although an optional check fails"
await '^0$' sh -c "konfidence status | grep -c →"
commit build sed -i s/1.1.0/1.2.0/ dev/app0.yaml
await '^1$' count 1.2.0
await 'app0 +1.2.0 +1.2.0$' konfidence status
touch ~/flaky
konfidence rollback stage/prod/app0 -m "too slow"
await 'roll back' in_repository GET 'pulls?state=open'
for noise in {1..60}; do
    commit noise touch "noise-$noise"
    sleep $((noise < 4 ? 3 : 15))
    [ "$(count 1.2.0)" != 0 ] || break
done
[ "$(count 1.1.0)" = 10 ]
rm ~/flaky

step "a person's pull request is held by a freeze"
sed -i 's/approval: false, //' konfidence.yaml
commit approvals true
konfidence setup --yes >/dev/null
kubectl apply -f - <<END
---
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: shop, name: prod},
 spec: {target: {landscape: prod}, gates: [{name: soak, servedIn: [{landscape: dev, for: 30s}]}]}}
END
konfidence freeze landscape/prod -m "stocktaking"
git checkout -qb bump
sed -i s/1.1.0/1.3.0/ prod/app1.yaml
git commit -qam "Bump app1"
git push -q origin bump
git checkout -q main
number=$(AS=ben in_repository POST pulls '{"title": "Bump app1", "head": "bump", "base": "main"}' | grep -oP '"number":\K\d+')
merge() { AS=ben in_repository POST "pulls/$number/merge" '{"Do": "merge"}'; }
await 'pending.*stocktaking.*app1 1.3.0 has not run in dev' gates "$number"
await 'Not all required status checks' merge

step "and then by a soak"
konfidence unfreeze landscape/prod
await 'pending.*held by soak.*has not served it' gates "$number"
commit build sed -i s/1.1.0/1.3.0/ dev/app1.yaml
await 'pending.*has to serve it until.*has run in dev' gates "$number"
before=$(head_of "$number")
AS=ben in_repository POST "pulls/$number/update"
await '^1$' sh -c "git -C ~/data/gitea-repositories/team/shop.git rev-list --count --merges $before..refs/pull/$number/head"
await 'success.*The gates of prod are open; app1 1.3.0 has run in dev' gates "$number"
await '^merged$' eval 'merge && echo merged'
await 'merged by ben' konfidence history stage/prod/app1
step "done"
