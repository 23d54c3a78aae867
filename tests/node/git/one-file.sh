#!/bin/bash
# The guide, from a checkout to the end of the project: one file with gates and without names, and an app that joins by a commit.
#
#   one-file.sh PROJECT argocd|flux
#
# With Argo CD, an ApplicationSet names its Applications by a hash. With Flux, each app is a HelmRelease with a values file.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
applier=$2
stages=(dev staging prod)
poll_seconds=5

response() { curl -sf -m 3 "http://$(kubectl -n "$project-$1" get service "$2" -o 'jsonpath={.spec.clusterIP}')"; }
in_prod() { git pull -q --rebase; grep -q "tag: $1" apps/pay/values-prod.yaml; }
vote() { konfidence approve pay --to prod --version "$1" --as "$2"; }
release() { git pull -q --rebase; sed -i "s/tag: .*/tag: $1/" apps/pay/values-dev.yaml; publish; }

add_app() {
    mkdir -p "apps/$1"
    for stage in "${stages[@]}"; do
        printf 'name: %s\nimage:\n  repository: %s\n  tag: v1\n' "$1" "$web" >"apps/$1/values-$stage.yaml"
        [ "$applier" = flux ] || continue
        mkdir -p "clusters/$stage"
        cat >"clusters/$stage/$1.yaml" <<END
{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: r$RANDOM}, spec: {interval: 10m, chart: {spec: {
  chart: chart, reconcileStrategy: Revision, valuesFiles: [apps/$1/values-$stage.yaml],
  sourceRef: {kind: GitRepository, namespace: flux-system, name: $project}}}}}
END
    done
    publish
}

argocd_objects() {
    cat <<END
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {namespace: argocd, name: $project}
spec:
  goTemplate: true
  generators:
  - matrix:
      generators:
      - git: {repoURL: '$url', revision: HEAD, directories: [{path: 'apps/*'}]}
      - list: {elements: [{stage: dev}, {stage: staging}, {stage: prod}]}
  template:
    metadata: {name: 'x{{ print "$project" .path.basename .stage | sha1sum | trunc 8 }}'}
    spec:
      project: default
      source: {repoURL: '$url', path: chart, helm: {valueFiles: ['../{{ .path.path }}/values-{{ .stage }}.yaml']}}
      destination: {server: 'https://kubernetes.default.svc', namespace: '$project-{{ .stage }}'}
      syncPolicy: {automated: {prune: true}}
END
}
flux_objects() { for stage in "${stages[@]}"; do echo ---; flux_applies "$project-$stage" "clusters/$stage"; done; }

images v1 v2
repository "$project"
trap '[ $? = 0 ] || konfidence status -n "$project"' EXIT
mkdir -p chart/templates
echo '{apiVersion: v2, name: app, version: 1.0.0}' >chart/Chart.yaml
echo '{}' >chart/values.yaml
manifests '{{ .Values.image.repository }}:{{ .Values.image.tag }}' 600 | sed 's/web/"{{ .Values.name }}"/g' >chart/templates/all.yaml
for stage in "${stages[@]}"; do namespace "$stage"; done
add_app cart
"${applier}_objects" | kubectl apply -f -
for stage in "${stages[@]}"; do await '^v1$' response "$stage" cart; done

step "one file sets the project up"
konfidence init | grep -F "'apps/{app}/values-{stage}.yaml'"
cat >konfidence.yaml <<END
project: $project
git: {url: "$url"}
stages:
  dev: {}
  staging: {approval: false}
  prod:
    approvals: 2
    soak: 1m
    window: {schedule: "0 $(TZ=Europe/Berlin date -d '+5 hours' +%-H) * * *", duration: 7h, timeZone: Europe/Berlin}
    checks:
    - {name: errors, for: 30s, prometheus: {server: main, query: 'absent(errors_total{app="\${app}"}) - 1', max: 0.1}}
apps:
- fields: [{file: "apps/{app}/values-{stage}.yaml", path: "**.image.tag"}]
END
publish
konfidence setup --yes --allow-refresh --auto-join --ca-file "$REGISTRY_CA" | tee "../$project.plan"
[ "$(grep -c '/cart is applied by' "../$project.plan")" = 3 ]
for namespace in "$project"{,-dev-stage,-staging-stage,-prod-stage}; do
    kubectl -n "$namespace" create rolebinding approvers --clusterrole konfidence-approver --user anna --user ben
done

step "admission confines the controllers to this project"
account=$(kubectl get clusterrolebinding konfidence-git-controller -o 'jsonpath={.subjects[0].name}')
as_controllers=(kubectl --as "system:serviceaccount:konfidence-system:$account")
stage_with() { echo "{apiVersion: konfidence.cloud/v1alpha1, kind: Stage, metadata: {name: forged}, spec: {$1}}"; }
stage_with '' | refuses 'set up with --auto-join' "${as_controllers[@]}" -n default create -f -
stage_with 'vector: "a//b:1"' | refuses 'only an empty Stage|reserved' "${as_controllers[@]}" -n "$project-prod-stage" create -f -
refuses 'only an admin decides|cannot patch' "${as_controllers[@]}" label namespace "$project-prod-stage" konfidence.cloud/auto-join-

step "a new app joins by a commit alone"
add_app pay
# A webhook would do this. Argo CD's poll and its cache of the branch take three minutes each.
[ "$applier" = flux ] || kubectl -n argocd annotate applicationset "$project" argocd.argoproj.io/application-set-refresh=true
await '^pay +v1 +v1 +v1$' status
[ -z "$(git pull -q --rebase; git log --author Konfidence)" ]
await . konfidence doctor

step "its next version waits at each gate of prod"
release v2
await 'konfidence approve pay --to prod' status
vote v2 anna | grep 'gate approvals'
vote v2 ben | grep 'gate soak'
await '^open$' sh -c 'konfidence status | grep -q "gate soak" || echo open'
status | grep 'gate window'
in_prod v1

step "a wider window needs more than --yes"
sed -i 's/duration: 7h/duration: 23h/' konfidence.yaml
publish
refuses 'allow-loosening' setup
in_prod v1
konfidence setup --yes --allow-loosening
await '^v2$' response prod pay
await '^pay +v2 +v2 +v2$' status
kubectl -n "$project-prod-stage" get stage pay -o yaml | grep -F 'web=v2",["errors"]'
konfidence rollback pay --to prod --version v1 -m "it is slow"
await '^v1$' response prod pay

step "one command ends the project"
konfidence teardown "$project" --yes
kubectl wait --for delete namespace "$project"-{dev,staging,prod}-stage --timeout 5m
[ "$(kubectl get secrets,clusterroles,clusterrolebindings,roles,rolebindings -A -o name | grep -cE "/(git|konfidence|konfidence-observe)-$project")" = 0 ]
await 'No resources' kubectl -n "$project" get landscapes,stagepolicies,vectorpromotionconfigs
[ "$(response prod pay)" = v1 ]
"${applier}_objects" | kubectl delete -f -
kubectl delete namespace "$project"{,-dev,-staging,-prod} --wait=false
step "$project: passed"
