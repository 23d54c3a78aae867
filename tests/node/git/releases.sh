#!/bin/bash
# A team's releases with `argocd` or `flux`, while another writer keeps committing. A second argument names the project.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/common.sh"
applier=$1 project=${2:-shop-$1}
web=$REGISTRY/$project/web

step() { echo "== $SECONDS s: $*"; }
answer() { curl -sf -m 3 "http://$(kubectl -n "$project-$1" get service web -o 'jsonpath={.spec.clusterIP}')"; }
conditions() { kubectl -n "$project-$1-stage" get stage "$1" -o 'jsonpath={range .status.conditions[*]}{.type}={.status} {.reason}: {.message}{"\n"}{end}'; }
in_git() { api GET "repos/team/$project/raw/$1/kustomization.yaml"; }
serves() { await "^$2\$" answer "$1"; in_git "$1" | grep -q "newTag: $2 # stays"; await '^Serving=True InPlace' conditions "$1"; }
waiting() { konfidence status | grep -oP 'konfidence approve \K\S+' | sort -V | tail -n 1; }
approve() { await . waiting; konfidence approve "$(waiting)" "$@"; }
pull_request() { await "pulls/$1 waits for its merge" conditions prod; }
merge() { await '' api POST "repos/team/$project/pulls/$1/merge" "{\"Do\": \"$2\"}"; }
hotfix() { git pull -q --rebase; sed -i "s/newTag: [^ ]*/newTag: $1/" dev/kustomization.yaml; publish; }

cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
for tag in v{1..6} wrong; do
    rm -f index.html; echo "$tag" >index.html
    node-image push "$web:$tag" /bin/httpd,-f,-p,8080,-h,/ busybox index.html
done
node-image push "$web:crashes" /bin/false busybox

repository "$project"
mkdir base dev prod
echo 'resources: [web.yaml]' >base/kustomization.yaml
cat >base/web.yaml <<END
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec: {progressDeadlineSeconds: 30, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {
  imagePullSecrets: [{name: login}], terminationGracePeriodSeconds: 1,
  containers: [{name: web, image: $web, readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}}]}}}
END
for stage in dev:v1 prod:v2; do
    printf 'resources: [../base]\nimages:\n- name: %s\n  newTag: %s # stays\n' "$web" "${stage#*:}" >"${stage%:*}/kustomization.yaml"
done
publish
options=()
for stage in dev prod; do
    kubectl create namespace "$project-$stage"
    kubectl -n "$project-$stage" create secret docker-registry login --from-file ".dockerconfigjson=$DOCKER_CONFIG/config.json"
    "${applier}_applies" "$project-$stage" $stage | kubectl apply -f -
    options+=(--git "$stage=$stage")
    [ "$applier" = argocd ] || options+=(--observe="$stage="{"Kustomization/flux-system/$project-$stage","Deployment/$project-$stage/web"})
done
git clone -q "$url" "../$project-noise"
(cd "../$project-noise"; while sleep 8; do echo line >>noise; publish; done) &>/dev/null &
trap 'kill %1' EXIT

step "the set-up refuses mistakes, and does not downgrade prod"
konfidence init --registry "$REGISTRY/$project" "${options[@]}"
sed -i 's/branch: main/&, provider: gitea/' konfidence.yaml
setup=(konfidence setup --yes --allow-refresh --ca-file "$REGISTRY_CA")
KONFIDENCE_GIT_TOKEN=wrong refuses 'does not accept the credentials' "${setup[@]}"
ln -s /etc/passwd link
publish
for mistake in 's/: main/: mian/|branch does not exist' 's/newTag/tag/|has no value' 's,dev/kustomization.yaml,link,|symbolic link'; do
    sed -i "${mistake%|*}" konfidence.yaml
    refuses "${mistake#*|}" "${setup[@]}"
    git checkout -q konfidence.yaml
done
rm link
publish
"${setup[@]}"
serves dev v1
serves prod v2
await 'prod may push' konfidence doctor

step "a good release, and a rollback"
konfidence push --image web=v3 --wait
serves dev v3
await . waiting
konfidence diff "$(waiting)" | grep '^+ v3'
approve --wait
serves prod v3
konfidence rollback stage/prod -m "a test" --wait
serves prod v2

step "an image that fails a check, and one that crashes while the host refuses pushes"
kubectl apply -f - <<END
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: $project, name: checks}, spec: {
  target: {landscape: dev, stages: [dev]},
  rollout: {steps: [{traffic: 100, checks: [answers]}], checks: [{name: answers, http: {service: web, port: 80, path: /, contains: v}}]}}}
END
await konfidence.cloud/mark kubectl -n "$project-dev-stage" get stage dev -o yaml
refuses 'answers' konfidence push --image web=wrong --wait
await '^Returned=True' conditions dev
serves dev v3
konfidence push --image web=crashes
await crashes in_git dev
api PATCH "repos/team/$project" '{"archived": true}' >/dev/null
await 'the failed version still runs' conditions dev
api PATCH "repos/team/$project" '{"archived": false}' >/dev/null
await '^Returned=True' conditions dev
serves dev v3

step "a pull request is closed, retried, replaced and squashed, and the next one is merged"
sed -i 's/^  prod:/&\n    pullRequest: true/' konfidence.yaml
publish
"${setup[@]}"
konfidence push --image web=v4 --wait
approve
pull_request 1
api PATCH "repos/team/$project/pulls/1" '{"state": "closed"}' >/dev/null
await 'was closed' conditions prod
konfidence retry stage/prod
pull_request 2
konfidence push --image web=v5 --wait
approve
pull_request 3
api GET "repos/team/$project/pulls/2" | grep -q '"state":"closed"'
merge 3 squash
serves prod v5
konfidence rollback stage/prod -m "a test"
pull_request 4
merge 4 merge
serves prod v2

step "a hotfix in git is overwritten, and the next one adopted"
hotfix v6
await 'another writer' conditions dev
konfidence resume stage/dev
await v5 in_git dev
serves dev v5
hotfix v6
await 'another writer' conditions dev
konfidence promote to-dev git//versions:web=v6 --wait
serves dev v6

step "detach changes nothing"
konfidence history stage/prod
konfidence detach stage/prod
[ "$(answer prod)" = v2 ]
git pull -q --rebase
git log --author Konfidence --format=%B | grep 'Approved-by: '
