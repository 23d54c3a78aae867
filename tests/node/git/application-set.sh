#!/bin/bash
# The version is that of a chart in an ApplicationSet. A parent applies the set, and is healthy whatever becomes of the chart.
#
#   application-set.sh PROJECT
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
stages=(dev prod)
charts=$host/api/packages/team/helm

# Publishes this version of the chart, with this tag of the image.
publish_chart() {
    cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
    mkdir -p "$project/templates"
    echo "{apiVersion: v2, name: $project, version: $1}" >"$project/Chart.yaml"
    manifests "$web:$2" 20 >"$project/templates/all.yaml"
    tar czf chart.tgz "$project"
    curl -sSf -X POST -H "Authorization: token $KONFIDENCE_GIT_TOKEN" --upload-file chart.tgz "$charts/api/charts"
}
release() { git pull -q --rebase; sed -i "s/targetRevision: .*/targetRevision: $1/" sets/web/dev/set.yaml; publish; }
health() { kubectl -n argocd get application "$1" -o 'jsonpath={.status.sync.status} {.status.health.status}'; }
history_of_prod() { git pull -q --rebase; git log -p sets/web/prod | grep -oP '^\+.*targetRevision: \K.*' | xargs; }

images v1 v2
publish_chart 1.0.0 v1
publish_chart 1.1.0 crashes
publish_chart 1.2.0 v2
publish_chart 1.3.0 v2
repository "$project"
trap '[ $? = 0 ] || konfidence status -n "$project"; jobs -p | xargs -r kill' EXIT
for stage in "${stages[@]}"; do
    mkdir -p "sets/web/$stage"
    namespace "$stage"
    cat >"sets/web/$stage/set.yaml" <<END
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {namespace: argocd, name: $project-$stage}
spec:
  generators: [{list: {elements: [{region: eu}]}}]
  template:
    metadata: {name: '$project-$stage-{{region}}'}
    spec:
      project: default
      source:
        repoURL: $charts
        chart: $project
        targetRevision: 1.0.0
      destination: {server: 'https://kubernetes.default.svc', namespace: $project-$stage}
      syncPolicy: {automated: {prune: true}}
END
done
cat >konfidence.yaml <<END
project: $project
git: {url: "$url", provider: gitea}
stages:
  dev: {}
  prod: {approval: false}
apps:
- fields: [{file: "sets/{app}/{stage}/set.yaml", path: spec.template.spec.source.targetRevision}]
END
publish
for stage in "${stages[@]}"; do argocd_applies "$project-parent-$stage" "sets/web/$stage" argocd | kubectl apply -f -; done
for stage in "${stages[@]}"; do await '^v1$' answer "$stage"; done

# This stands in for a webhook. Konfidence refreshes only what it observes, and a parent's own poll can take over five minutes.
while sleep 5; do
    kubectl -n argocd annotate --overwrite application "$project"-parent-{dev,prod} argocd.argoproj.io/refresh=normal || true
done &>/dev/null &

step "the set-up finds the generated Applications"
setup | tee /dev/stderr | grep "dev/web is applied by Application/argocd/$project-dev-eu"

step "a failing chart stays out of prod, although its parent is healthy"
release 1.1.0
await Degraded health "$project-dev-eu"
await '^Synced Healthy$' health "$project-parent-dev"
await '1\.1\.0 failed' status

step "a good chart arrives"
release 1.2.0
await '^v2$' answer prod
await '^Serving=True InPlace' conditions prod web
[ "$(history_of_prod)" = "1.2.0 1.0.0" ]

step "a stage that watches only the parent confirms nothing, and says so"
echo "  names: {dev/web: argocd/$project-parent-dev}" >>konfidence.yaml
publish
setup
release 1.3.0
await 'applies an object of the kind ApplicationSet' status
refuses 'stage dev: .*applies an object of the kind ApplicationSet' konfidence doctor
[ "$(history_of_prod)" = "1.2.0 1.0.0" ]

konfidence teardown "$project" --yes
kubectl -n argocd delete application "$project"-parent-{dev,prod}
kubectl -n argocd delete applicationset "$project"-{dev,prod} --wait=false
kubectl delete namespace "$project"{,-dev,-prod} --wait=false
step "$project: passed"
