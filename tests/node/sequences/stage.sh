# shellcheck shell=bash
# The commands of one stage of a generated sequence. The test sets PROJECT, LANDSCAPE and FORM, and writes the files.
NAMESPACE=$PROJECT-dev
mkdir -p "$KONFIDENCE_NODE/sequences/$PROJECT"
cd "$KONFIDENCE_NODE/sequences/$PROJECT" || exit

k() { kubectl --namespace "$NAMESPACE" "$@"; }
kf() { konfidence "$@" --namespace "$PROJECT"; }
# Validation would double the processor time of kubectl.
create() { kubectl create --validate=false -f - >/dev/null; }

# build IMAGE NUMBER: pushes busybox under a digest that depends on the number.
build() {
    local image=$REGISTRY/generated/$1
    oras cp "$BUSYBOX" "${image%:*}:base"
    oras manifest fetch "$BUSYBOX" | sed "s/\"schemaVersion\":2/&$(printf "%$2s" '')/" | oras manifest push "$image" -
} >/dev/null

# create_namespace OBJECTS: creates the namespaces, these objects, and volumes for the pods of the databases.
create_namespace() {
    {
        for namespace in $(printf '%s\n' "$NAMESPACE" "$LANDSCAPE" | uniq); do
            echo "---
{apiVersion: v1, kind: Namespace, metadata: {name: $namespace}}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: $namespace, name: registry-login}, type: kubernetes.io/dockerconfigjson,
 data: {.dockerconfigjson: $(base64 -w 0 "$DOCKER_CONFIG/config.json")}}"
        done
        for claim in data-{db,pg}-{0,1,2} data-ledger-0; do
            echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $PROJECT-$claim, labels: {sequence: $PROJECT}},
 spec: {storageClassName: generated, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: $PWD},
   claimRef: {namespace: $NAMESPACE, name: $claim}}}"
        done
    } | create
    k create --validate=false -f - <<<"$1"
}

set_up() {
    konfidence init --setup-only --ca-file "$REGISTRY_CA" >/dev/null
    kubectl apply --server-side --validate=false -f setup.yaml >/dev/null
    kubectl --namespace "$LANDSCAPE" annotate stage dev konfidence.cloud/drain-period=5s
}

# outage WHAT IS_DOWN: all stages share the registry, so it loses only the vectors of this one.
outage() {
    local vectors=/var/lib/registry/docker/registry/v2/repositories/$PROJECT
    case "$*" in
    'Broker true') k create configmap outage --from-literal DOWN=1 ;;
    'Broker false') k delete configmap outage ;;
    'Registry true') mkdir -p "$vectors" && mv "$vectors" "$vectors-down" ;;
    'Registry false') mv "$vectors-down" "$vectors" ;;
    esac
}

apply_plainly() {
    if [ "$FORM" = Chart ]; then
        helm upgrade --install shop app --namespace "$NAMESPACE" --timeout 45s
    else
        k apply -f app --validate=false --openapi-patch=false --prune --all \
            --prune-allowlist={core/v1/{LimitRange,Service},apps/v1/{Deployment,StatefulSet},batch/v1/Job}
    fi
}

revision() {
    if [ "$FORM" = Chart ]; then helm get metadata shop --namespace "$NAMESPACE" | sed -n 's/^REVISION: //p'; fi
}

# return_plainly REVISION: returns to that revision of a chart, or to the files that are written.
return_plainly() {
    if [ "$FORM" = Chart ]; then helm rollback shop "$1" --namespace "$NAMESPACE"; else apply_plainly; fi
}

remove() {
    kubectl delete namespaces "$PROJECT" "$NAMESPACE" "$LANDSCAPE" --ignore-not-found --wait=false
    kubectl delete persistentvolumes --selector "sequence=$PROJECT" --wait=false
}
