#!/bin/bash
# What `konfidence impact` says about Argo CD and Flux, beside what those then do (F21, F22).
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/common.sh"
name=${1:-impact}
repository "$name"

claim() { printf '%s\n' --- 'apiVersion: v1' 'kind: PersistentVolumeClaim' "metadata: {name: $1, annotations: {${2:-}}}" \
    'spec: {storageClassName: slow, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}'; }
release() {
    echo "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: app}, spec: {interval: 1m, releaseName: first,
      install: {disableWait: true}, chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, namespace: flux-system, name: $name}}}}}"
}
child() { flux_applies "$name-policy" inner | sed 's/prune: true/prune: false, deletionPolicy: Delete/; s/kind: GitRepository/&, namespace: flux-system/'; }
uid() { kubectl -n "$name-$1" get pvc data --ignore-not-found -o 'jsonpath={.metadata.uid}'; }
fate() { if [ "$(uid "$1")" = "${uids[$1]}" ]; then echo stays; else echo lost; fi; }
options=argocd.argoproj.io/sync-options

# Each case has its applier, the edit, the fate of the PVC, and what the prediction says.
declare -A uids cases=(
    [replace]='argocd s/slow/fast/ lost endangers'
    [force]='argocd s/slow/fast/ lost endangers'
    [immutable]='argocd s/slow/fast/ stays refused'
    [pruned]='argocd d lost endangers'
    [kept]='argocd d stays ^exit.0'
    [unknown]='argocd s/slow/slow,\x20colour:\x20red/ stays ^exit.0'
    [hook]='argocd s,{},{argocd.argoproj.io/hook:\x20Sync}, lost endangers'
    [forced]='flux s/slow/fast/ lost endangers'
    [renamed]='flux s/first/second/ lost endangers'
    [policy]='flux d lost endangers'
)
mkdir -p "${!cases[@]}" inner chart/templates
echo '{apiVersion: v2, name: chart, version: 1.0.0}' >chart/Chart.yaml
claim data | tee {inner,chart/templates,immutable,pruned,unknown}/all.yaml >hook/all.yaml
claim data "$options: 'Replace=true,Force=true'" >replace/all.yaml
claim data "$options: Force=true" >force/all.yaml
claim data "$options: Prune=false" >kept/all.yaml
claim data 'kustomize.toolkit.fluxcd.io/force: enabled' >forced/all.yaml
{ echo ---; release; } >renamed/all.yaml
{ echo ---; child; } >policy/all.yaml
for case in "${!cases[@]}"; do
    printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: mark}\ndata: {at: before}\n' >"$case/mark.yaml"
done
publish
for case in "${!cases[@]}"; do
    kubectl create namespace "$name-$case"
    "${cases[$case]%% *}_applies" "$name-$case" "$case" | kubectl apply -f -
done
before=$(mktemp -d -p "$KONFIDENCE_NODE")
cp -r ./* "$before"
for case in "${!cases[@]}"; do
    read -r applier edit _ <<<"${cases[$case]}"
    await . uid "$case"
    uids[$case]=$(uid "$case")
    sed -i "$edit" "$case/all.yaml"
    sed -i s/before/after/ "$case/mark.yaml"
done
publish
for case in "${!cases[@]}"; do
    read -r applier _ fate says <<<"${cases[$case]}"
    [ "$applier" = flux ] || kubectl -n argocd annotate application "$name-$case" argocd.argoproj.io/refresh=normal
    await after kubectl -n "$name-$case" get configmap mark -o 'jsonpath={.data.at}'
    await "$fate" fate "$case"
    prediction=$(konfidence impact --applied-by "$applier" --from "$before/$case" "$case" 2>&1 && echo exit 0 || true)
    grep -E "$says" <<<"$prediction" || { echo "$case: the PVC $fate, but: $prediction"; exit 1; }
done
