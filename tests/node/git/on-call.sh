#!/bin/bash
# The page for people on call, with a protected branch and the chart's roles: anna is an approver, and gina a gatekeeper.
#
#   on-call.sh PROJECT
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
stages=(dev prod)

as() { konfidence "${@:2}" --as "$1" 2>&1 | sed -z 's/\n    / /g'; }
release() { git pull -q --rebase; sed -i "s/newTag: .*/newTag: $1/" apps/web/dev/kustomization.yaml; publish; }
in_prod() { api GET "repos/team/$project/raw/apps/web/prod/kustomization.yaml" | grep -q "newTag: $1"; }
requests() { api GET "repos/team/$project/pulls?state=open" | jq -r '.[] | "\(.number) \(.head.sha) \(.title)"'; }
# Waits for the pull request with this title, and sets `number` and `head`.
proposed() { await "$1" requests; read -r number head _ < <(requests); }
gates() { api GET "repos/team/$project/commits/$head/status" | jq -r .state; }
active() { kubectl -n "$project-prod-stage" get stage web -o 'jsonpath={.status.active.vector}'; }
runs() { await "^$1\$" answer prod; await "=$1\$" active; }
roll_back() { as anna rollback web --to prod -m "checkout is slow" -n "$project"; }
# Asks for a rollback that a closed gate must hold, and sets `told` to the command's output.
held_rollback() { local code=0; told=$(roll_back | tee /dev/stderr) || code=$?; ((code == 3)); }

images v1 v2 v3
repository "$project"
trap '[ $? = 0 ] || konfidence status -n "$project"' EXIT
for stage in "${stages[@]}"; do
    mkdir -p "apps/web/$stage"
    manifests "$web" 600 >"apps/web/$stage/all.yaml"
    printf 'resources: [all.yaml]\nimages:\n- name: %s\n  newTag: v1\n' "$web" >"apps/web/$stage/kustomization.yaml"
    namespace "$stage"
done
cat >konfidence.yaml <<END
project: $project
git: {url: "$url", provider: gitea}
stages:
  dev: {}
  prod: {pullRequest: true}
apps:
- fields: [{file: "apps/{app}/{stage}/kustomization.yaml", path: "images[name=$web].newTag"}]
END
publish
for stage in "${stages[@]}"; do argocd_applies "$project-$stage" "apps/web/$stage" | kubectl apply -f -; done
for stage in "${stages[@]}"; do await '^v1$' answer "$stage"; done
setup
for namespace in "$project"{,-dev-stage,-prod-stage}; do
    kubectl -n "$namespace" create rolebinding approvers --clusterrole konfidence-approver --user anna
    kubectl -n "$namespace" create rolebinding gatekeepers --clusterrole konfidence-gatekeeper --user gina
done
runs v1
git clone -q "$url" "../$project-colleague"

step "a rollback just after a merge goes to the version before that merge"
release v2
proposed 'promote web v2'
merge "$number" squash
runs v2
release v3
proposed 'promote web v3'
merge "$number" squash
roll_back | tee /dev/stderr | grep 'back to vector.*v2'
proposed 'roll back to web v2'

step "its closed pull request leaves the version running"
api PATCH "repos/team/$project/pulls/$number" '{"state": "closed"}' >/dev/null
await 'has ended without effect' status
runs v3

step "a colleague's merge is no force-push"
(cd "../$project-colleague"; echo more >>README.md; git commit -qam "Explain more"; git pull -q --no-rebase --no-edit; git push -q)
await hasMerge kubectl -n "$project-prod-stage" get stage web -o yaml

step "an approver rolls back during a freeze, and is told who can let it pass"
api POST "repos/team/$project/branch_protections" '{"rule_name": "main", "enable_status_check": true,
    "status_check_contexts": ["konfidence/gates"], "block_admin_merge_override": true}' >/dev/null
as gina freeze landscape/prod -m stocktaking -n "$project"
await stocktaking status
held_rollback
grep 'back to vector.*v2' <<<"$told"
grep 'nothing has been rolled back yet' <<<"$told"
read -ra command < <(grep -oP 'a gatekeeper can let it pass with .konfidence \K[^`]*' <<<"$told")
status | grep "anna has asked for a rollback to web v2.*web v3 still runs.*${command[*]}"
refuses 'gatekeeper' as anna "${command[@]}"
[ -z "$(requests)" ]

step "a gatekeeper lets it pass by the printed command"
as gina "${command[@]}"
proposed 'roll back to web v2'
api GET "repos/team/$project/pulls/$number" | jq -r .body | grep -zP '(?s)This is a rollback.*anna.*checkout is slow'
await '^success$' gates
status | grep 'overridden by gina until'

step "a later freeze needs a new override, while the pull request is open"
as gina unfreeze landscape/prod -n "$project"
sleep 2
as gina freeze landscape/prod -m audit -n "$project"
await '^pending$' gates
refuses 405 api POST "repos/team/$project/pulls/$number/merge" '{"Do": "squash"}'
held_rollback
grep 'no second rollback was created.*--version web=v1' <<<"$told"
in_prod v3
as gina "${command[@]}"
await '^success$' gates
merge "$number" squash
runs v2
in_prod v2
as anna history web --to prod -n "$project" | grep -i 'checkout is slow'

konfidence teardown "$project" --yes
kubectl -n argocd delete application "$project"-{dev,prod}
kubectl delete namespace "$project"{,-dev,-prod} --wait=false
step "$project: passed"
