#!/bin/bash
# A team's releases with `argocd` or `flux`, while another writer keeps committing. A second argument names the project.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "${2:-shop-$1}"
applier=$1

checks() {
    kubectl apply -f - <<END
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: $project, name: $1}, spec: {
  target: {landscape: $1, stages: [$1]},
  rollout: {steps: [{traffic: 100, checks: [answers]}], checks: [{name: answers, http: {service: web, port: 80, path: /, contains: v}}]}}}
END
    await konfidence.cloud/mark kubectl -n "$project-$1-stage" get stage "$1" -o yaml
}

images v{1..6} wrong
repository "$project"
mkdir base dev prod
echo 'resources: [web.yaml]' >base/kustomization.yaml
manifests "$web" 30 >base/web.yaml
for stage in dev:v1 prod:v2; do
    printf 'resources: [../base]\nimages:\n- name: %s\n  newTag: %s # stays\n' "$web" "${stage#*:}" >"${stage%:*}/kustomization.yaml"
done
publish
options=()
for stage in dev prod; do
    namespace $stage
    "${applier}_applies" "$project-$stage" $stage | kubectl apply -f -
    options+=(--git "$stage=$stage")
    [ "$applier" = argocd ] || options+=(--observe="$stage="{"Kustomization/flux-system/$project-$stage","Deployment/$project-$stage/web"})
done
another_writer

step "the set-up refuses mistakes, and does not downgrade prod"
konfidence init --registry "$REGISTRY/$project" "${options[@]}"
sed -i 's/branch: main/&, provider: gitea/' konfidence.yaml
KONFIDENCE_GIT_TOKEN=wrong refuses 'does not accept the credentials' setup
ln -s /etc/passwd link
publish
for mistake in 's/: main/: mian/|branch does not exist' 's/newTag/tag/|has no value' 's,dev/kustomization.yaml,link,|symbolic link'; do
    sed -i "${mistake%|*}" konfidence.yaml
    refuses "${mistake#*|}" setup
    git checkout -q konfidence.yaml
done
rm link
publish
setup
serves dev v1
serves prod v2
await 'stage prod: Konfidence may push' konfidence doctor

step "a good release, and a rollback"
konfidence push --image web=v3 --wait
serves dev v3
await . waiting
waiting | xargs konfidence diff | grep '^+ v3'
approve --wait
serves prod v3
konfidence rollback stage/prod -m "a test" --wait
serves prod v2

step "an image that fails a check is reverted"
checks dev
refuses 'answers' konfidence push --image web=wrong --wait
await '^Returned=True' conditions dev
serves dev v3

step "a pull request is closed, retried, replaced and squashed, and the next one is merged"
checks prod
sed -i 's/^  prod:/&\n    pullRequest: true/' konfidence.yaml
publish
setup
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
await 'someone other than Konfidence' conditions dev
konfidence resume stage/dev
await v5 in_git dev
serves dev v5
hotfix v6
await 'someone other than Konfidence' conditions dev
konfidence promote to-dev git//versions:web=v6 --wait
serves dev v6

step "detach changes nothing"
konfidence history stage/prod -o json | grep "$host/team/$project/pulls/3"
konfidence detach stage/prod
[ "$(answer prod)" = v2 ]
git pull -q --rebase
git log --author Konfidence --format=%B | grep 'Approved-by: '
