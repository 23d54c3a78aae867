#!/bin/bash
# A version waits for its merge into prod, while the earlier stages change. All three stages have real pods.
#
#   source-changes.sh PROJECT argocd|flux
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
applier=$2
app=web
stages=(dev staging prod)

# Commits a version to dev. Its pods crash in a namespace that has the ConfigMap `faults`.
release() {
    tag=$1
    (
        cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
        echo "$tag" >index.html
        # shellcheck disable=SC2016 # The pod expands it.
        echo '[ -z "$CRASH" ] && exec httpd -f -p 8080 -h /' >start.sh
        node-image push "$web:$tag" /bin/sh,/start.sh busybox index.html start.sh
    )
    [ "$tag" != v1 ] || return 0
    git pull -q --rebase
    sed -i "s/newTag: .*/newTag: $tag/" apps/web/dev/kustomization.yaml
    message="dev: web $tag" publish
}
runs() { await "^$2\$" answer "$1"; await '^Ready=True' conditions "$1" web; }
open_request() { api GET "repos/team/$project/pulls?state=open" | jq -r '.[] | "\(.number) \(.head.sha) \(.title)"'; }
gates() {
    api GET "repos/team/$project/commits/$(open_request | cut -d ' ' -f 2)/status" |
        jq -r '.statuses[]? | select(.context == "konfidence/gates") | "\(.status): \(.description)"'
}
# A version runs for two minutes in each stage, so one wait would not cover both.
proposed() { runs staging "$tag"; await " $tag\b" open_request; await '^success' gates; }
merge_into_prod() { merge "$(open_request | cut -d ' ' -f 1)" squash; runs prod "$tag"; }
prod_has() { api GET "repos/team/$project/raw/apps/web/prod/kustomization.yaml" | grep -x "  newTag: $1"; }

step "$project: the set-up"
repository "$project"
release v1
mkdir -p apps/web/base clusters
manifests "$web" 600 | sed 's/readinessProbe/envFrom: [{configMapRef: {name: faults, optional: true}}], &/' >apps/web/base/all.yaml
echo 'resources: [all.yaml]' >apps/web/base/kustomization.yaml
for stage in "${stages[@]}"; do
    namespace "$stage"
    mkdir "apps/web/$stage"
    printf 'resources: [../base]\nimages:\n- name: %s\n  newTag: v1\n' "$web" >"apps/web/$stage/kustomization.yaml"
    "${applier}_applies" "$project-$stage" "apps/web/$stage" >"clusters/$stage.yaml"
done
publish
kubectl apply -f clusters
for stage in "${stages[@]}"; do await '^v1$' answer "$stage"; done
konfidence init 'apps/{app}/{stage}/*.yaml' --stages dev,staging,prod --project "$project"
sed -i '/^git:/s/}$/, provider: gitea}/; s/^  staging:.*/  staging: {approval: false, watch: 0s}/; s/^  prod:.*/  prod: {pullRequest: true}/' konfidence.yaml
publish
setup --allow-loosening
# Argo CD would otherwise take up to three minutes to notice a person's commit.
if [ "$applier" = argocd ]; then
    while sleep 10; do kubectl -n argocd annotate application "$project-dev" argocd.argoproj.io/refresh=normal --overwrite; done &>/dev/null &
fi
trap '[ $? = 0 ] || konfidence status -n "$project"; jobs -p | xargs -r kill' EXIT
for stage in "${stages[@]}"; do runs "$stage" v1; done

step "$project: a good release goes from dev to prod"
release v2
proposed
merge_into_prod

step "$project: a version that begins to crash in staging is held, until a person consents"
release v3
proposed
kubectl -n "$project-staging" create configmap faults --from-literal CRASH=yes
kubectl -n "$project-staging" delete pods --all
await '^pending: the version is failing in staging' gates
await 'the version is failing in staging' status
# The command that the status names prints the review, with the exact version.
review() { konfidence approve web --to prod 2>&1 || true; }
reviewed() { review | grep -oP -- '--version \K\S+'; }
# The Stage of prod may see the pod before that of staging has recorded its failure, and only that record changes the approval code.
await '^warning: in staging, this version has failed' review
refuses 'web=v3' konfidence approve web --to prod --version "$(reviewed)"
prod_has v2
konfidence approve web --to prod --version "$(reviewed)" -m 'web=v3 only lacks a setting of staging'
await '^success' gates
kubectl -n "$project-staging" delete configmap faults
kubectl -n "$project-staging" delete pods --all
merge_into_prod
runs staging v3

step "$project: a revert in dev closes the pull request of a version that staging has"
release v4
proposed
git pull -q --rebase
git revert --no-commit "$(git log -1 --format=%H -- apps/web/dev)"
message='revert web in dev' publish
await '^$' open_request
await 'dev has reverted web v4' status
sleep 45
[ -z "$(open_request)" ]
prod_has v3

for stage in "${stages[@]}"; do kubectl -n "$project-$stage-stage" delete stages --all --timeout 5m; done
kubectl delete -f clusters
kubectl -n flux-system delete gitrepository "$project"
kubectl delete namespace "$project"{,-{dev,staging,prod}{,-stage}} --wait=false
step "$project: passed"
