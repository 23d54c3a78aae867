#!/bin/bash
# An app of apps, whose `dev` has a hook, and whose `prod` is synced by hand and has a failed CronJob. An argument names the project.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "${1:-apps}"
versions=application.yaml
application() { kubectl -n argocd get application "$project-$1" -o "jsonpath={.status.$2}"; }
sync_by_hand() { kubectl -n argocd patch application "$project-prod" --type merge -p '{"operation": {"sync": {}}}'; }
job() { echo "{backoffLimit: 0, template: {spec: {restartPolicy: Never, imagePullSecrets: [{name: login}], containers: [{name: job, image: '$web-job:1', command: [$1]}]}}}"; }

images v1 v2 v3
node-image push "$web-job:1" /bin/true busybox
repository "$project"
mkdir -p chart/templates dev prod
echo '{apiVersion: v2, name: web, version: 1.0.0}' >chart/Chart.yaml
manifests '{{ .Values.image.repository }}:{{ .Values.image.tag }}' 3600 >chart/templates/web.yaml
cat >chart/templates/job.yaml <<END
apiVersion: batch/v1
{{- if hasSuffix "dev" .Release.Name }}
kind: Job
metadata: {name: smoke, annotations: {argocd.argoproj.io/hook: PostSync}}
spec: $(job /bin/true)
{{- else }}
kind: CronJob
metadata: {name: report}
spec: {schedule: '0 0 29 2 *', jobTemplate: {spec: $(job /bin/false)}}
{{- end }}
END
for stage in dev prod; do
    namespace $stage
    echo --- >$stage/$versions
    argocd_applies "$project-$stage" chart |
        sed "s|targetRevision: main|&, helm: {valuesObject: {image: {repository: $web,\n  tag: v1 # stays\n  }}}|" >>$stage/$versions
done
sed -i 's/automated: {prune: true}//' prod/$versions
publish
argocd_applies "$project" . | sed "s|targetRevision: main|&, directory: {recurse: true, include: '*/$versions'}|" | kubectl apply -f -
await patched sync_by_hand
await Healthy application prod health.status
another_writer

konfidence init --registry "$REGISTRY/$project" --git={dev=dev,prod=prod} --observe={dev,prod}="argocd/$project" \
    --observe={dev="argocd/$project-dev",prod="argocd/$project-prod"}
sed -i 's/branch: main/&, provider: gitea/' konfidence.yaml
setup
serves dev v1
serves prod v1

step "a release waits for a sync by hand, and a failed CronJob does not revert it"
kubectl -n "$project-prod" patch cronjob report --subresource status --type merge \
    -p "{\"status\": {\"lastScheduleTime\": \"$(date -u +%FT%TZ)\", \"lastSuccessfulTime\": \"2020-01-01T00:00:00Z\"}}"
kubectl -n argocd annotate --overwrite application "$project-prod" argocd.argoproj.io/refresh=normal
await Degraded application prod health.status
refuses "$project-prod is Degraded" konfidence doctor
konfidence push --image web=v2 --wait
serves dev v2
approve -m "by hand"
await 'is waiting for a manual sync' conditions prod
[ "$(answer prod)" = v1 ]
sync_by_hand
serves prod v2
await '^Ready=True' conditions prod

step "a sync that waits for crashing pods is ended for the revert"
konfidence push --image web=crashes
await 'waiting for healthy state' application dev operationState.message
konfidence abort stage/dev -m "it crashes"
await '^Returned=True' conditions dev
serves dev v2

step "a protected branch rejects a commit, and takes a signed pull request by auto-merge"
api POST "repos/team/$project/branch_protections" '{"rule_name": "main", "unprotected_file_patterns": "noise"}' >/dev/null
konfidence push --image web=v3
await 'the host rejects the commit' conditions dev
ssh-keygen -q -t ed25519 -N '' -f "../$project.key"
kubectl -n konfidence-system patch secret "git-$project" -p "{\"data\": {\"signingKey\": \"$(base64 -w0 "../$project.key")\"}}"
sed -i 's/^  dev:/&\n    autoMerge: true/' konfidence.yaml
setup
serves dev v3
git fetch -q origin refs/pull/1/head
echo "* $(cat "../$project.key.pub")" >signers
git -c gpg.ssh.allowedSignersFile=signers verify-commit FETCH_HEAD

step "a pull request that waits for a check is not merged as a draft, or with another writer's versions"
api PATCH "repos/team/$project/branch_protections/main" '{"enable_status_check": true, "status_check_contexts": ["ci"]}' >/dev/null
head() { api GET "repos/team/$project/pulls/$1" | grep -oP '"head":.*?"sha":"\K\w+'; }
gates() { api GET "repos/team/$project/commits/$(head "$1")/status"; }
passes() { api POST "repos/team/$project/statuses/$(head "$1")" '{"context": "ci", "state": "success"}' >/dev/null; }
konfidence rollback stage/dev -m "did not fix #1"
await 'pulls/2 is waiting.*once the git host allows' conditions dev
api PATCH "repos/team/$project/pulls/2" '{"title": "WIP: not yet"}' >/dev/null
await 'is a draft' conditions dev
branch=$(git ls-remote origin 'konfidence/*' | grep "$(head 2)" | cut -f 2)
git fetch -q origin "$branch"
git checkout -q FETCH_HEAD
sed -i 's/tag: v2/tag: v1/' dev/$versions
git commit -qm "another version" dev/$versions
git push -q origin "HEAD:$branch"
await 'changed the versions in this pull request' conditions dev
api PATCH "repos/team/$project/pulls/2" '{"title": "ready"}' >/dev/null
await '"status":"pending"[^}]*konfidence/gates' gates 2

step "after an update of its branch it has the status again, and is merged"
git push -q --force origin "HEAD~:$branch"
await '' api POST "repos/team/$project/pulls/2/update"
await '"status":"success"[^}]*konfidence/gates' gates 2
passes 2
serves dev v2

step "a deleted pull request aborts its vector"
konfidence promote to-dev git//versions:web=v1
await 'pulls/3 is waiting' conditions dev
api DELETE "repos/team/$project/issues/3"
await 'pulls/3 was deleted' kubectl -n "$project-dev-stage" get stage dev -o json
