#!/bin/bash
# A version that an analysis rejects stays out of prod, and a good one gets there after its analysis.
#
#   canaries.sh PROJECT argocd|flux flagger|rollout|reference
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
applier=$2
tool=$3
poll_seconds=5

has() { git pull -q --rebase; grep -q "newTag: $2\$" "apps/web/$1/kustomization.yaml"; }
release() { git pull -q --rebase; sed -i "s/newTag: .*/newTag: $1/" apps/web/dev/kustomization.yaml; publish; }

# Prints the application of a stage. Its analysis asks the new pods for the page `good`.
application() {
    local url=http://web-canary.$project-$1.svc.cluster.local/cgi-bin/good
    local steps='[{setWeight: 50}, {pause: {duration: 20s}}, {analysis: {templates: [{templateName: good}]}}]'
    local strategy="{canary: {canaryService: web-canary, stableService: web, steps: $steps}}"
    case $tool in
    flagger)
        manifests "$web" 600 | sed 1,5d
        echo "---
{apiVersion: flagger.app/v1beta1, kind: Canary, metadata: {name: web}, spec: {provider: kubernetes,
  targetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, service: {port: 80, targetPort: 8080},
  analysis: {interval: 10s, threshold: 3, iterations: 3, webhooks: [{name: good, timeout: 5s, url: '$url'}]}}}"
        return
        ;;
    rollout)
        manifests "$web" 600 | sed "s|apps/v1|argoproj.io/v1alpha1|; s/kind: Deployment/kind: Rollout/
            s/^spec: {progress/spec: {replicas: 2, strategy: $strategy, progress/"
        ;;
    reference)
        manifests "$web" 600 | sed 's/^spec: {progress/spec: {replicas: 0, progress/'
        echo "---
{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: web}, spec: {replicas: 2, strategy: $strategy,
  selector: {matchLabels: {app: web}}, workloadRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}"
        ;;
    esac
    # Otherwise Flux would reset the selector every minute, and an old pod could pass the analysis.
    echo "---
{apiVersion: v1, kind: Service, metadata: {name: web-canary, annotations: {kustomize.toolkit.fluxcd.io/ssa: IfNotPresent}},
  spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
---
{apiVersion: argoproj.io/v1alpha1, kind: AnalysisTemplate, metadata: {name: good}, spec: {metrics: [{name: good,
  successCondition: result == true, provider: {web: {url: '$url', jsonPath: '{\$.good}'}}}]}}"
}

cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
for tag in 1.0.0 1.1.0 1.2.0; do
    echo "$tag" >index.html
    # Flagger sends a POST, which only a script answers. 1.1.0 is ready like the others, but lacks that script.
    printf '%s\n' '#!/bin/sh' 'printf "Content-Type: application/json\r\n\r\n{\"good\": true}"' >good
    script='mkdir /tmp/cgi-bin; cp /good /tmp/cgi-bin; chmod +x /tmp/cgi-bin/good'
    [ "$tag" != 1.1.0 ] || script=
    printf '%s\n' "$script" 'cp /index.html /tmp' 'exec httpd -f -p 8080 -h /tmp' >run
    node-image push "$web:$tag" /bin/sh,/run busybox index.html good run
done
repository "$project"
trap '[ $? = 0 ] || konfidence status -n "$project"' EXIT
for stage in dev prod; do
    namespace "$stage"
    mkdir -p "apps/web/$stage"
    application "$stage" >"apps/web/$stage/all.yaml"
    printf 'resources: [all.yaml]\nimages:\n- name: %s\n  newTag: 1.0.0\n' "$web" >"apps/web/$stage/kustomization.yaml"
done
publish
for stage in dev prod; do "${applier}_applies" "$project-web-$stage" "apps/web/$stage" "$project-$stage" | kubectl apply -f -; done
for stage in dev prod; do await '^1.0.0$' answer "$stage"; done
konfidence init 'apps/{app}/{stage}/kustomization.yaml' --stages dev,prod --project "$project"
sed -i 's/^  prod:.*/  prod: {approval: false}/' konfidence.yaml
publish
setup
await '^web( +1.0.0)+$' status

step "a version that fails its analysis in dev has failed, and stays out of prod"
release 1.1.0
await 'was (aborted|rolled back by the Canary)' status
await '1.1.0 failed' status
has prod 1.0.0
[ -z "$(git log --author Konfidence)" ]

step "a good version is confirmed after its analysis, and reaches prod"
release 1.2.0
await '^web +1.2.0 +1' status
await '' has prod 1.2.0
[ "$(answer dev)" = 1.2.0 ]
await '^web +1.2.0 +1.2.0$' status
[ "$(answer prod)" = 1.2.0 ]

konfidence teardown "$project" --yes
step "$project: passed"
