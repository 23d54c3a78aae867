# shellcheck shell=bash disable=SC2034
# The words with which rows.yaml edits the application, on both sides. plain.sh and konfidence.sh add those that release it.
#
# The test sets FORM (chart or manifests), PROJECT, NAMESPACE, and the row's scripts BASE and EDIT.
FILES=$PWD/tests/node/edits
export PATH=$PATH:$KONFIDENCE_NODE/edits/bin PGHOST=db.$NAMESPACE.svc.cluster.local
mkdir -p "$KONFIDENCE_NODE/edits/$NAMESPACE"
cd "$KONFIDENCE_NODE/edits/$NAMESPACE" || exit

fail() { echo "fault: $*"; exit 1; }
k() { kubectl --namespace "$NAMESPACE" "$@"; }
# Validation would double the processor time of kubectl.
create() { kubectl create --validate=false -f -; }

# is ACTUAL EXPECTED WHAT
is() { [ "$1" = "$2" ] || fail "$3: '$1' in place of '$2'"; }

# eventually COMMAND...: repeats a command until it succeeds, for about two minutes.
eventually() {
    for _ in $(seq 60); do
        if "$@"; then return; fi
        sleep 2
    done
    fail "never: $*"
}

# value KEY VALUE: sets a value of the chart.
value() {
    grep -q "^$1:" app/values.yaml || fail "the chart has no value $1"
    sed -i "s|^$1:.*|$1: $2|" app/values.yaml
}

# change TEMPLATE EXPRESSION: edits a template with sed.
change() {
    local file=app/templates/$1.yaml
    sed "$2" "$file" >changed
    if cmp -s changed "$file"; then fail "$2 changes nothing in $file"; fi
    mv changed "$file"
}

# add NAME...: adds templates from extras/.
add() { for name; do cp "$FILES/extras/$name.yaml" app/templates; done; }

# config LINE: adds a line to konfidence.yaml.
config() { echo "$1" >>konfidence.yaml; }

# A version that is meant to time out has a short limit, and all others one that a busy machine can keep.
SHORT=40s
never_ready() { value readyPort 1; TIMEOUT=$SHORT; }

# checkout VERSION [SCRIPT]: writes the files of a version, such as 2 or 1.1. Its front end answers with the first number.
# All versions get BASE, all but 1 also EDIT, and then SCRIPT runs.
checkout() {
    VERSION=${1%.*} TIMEOUT=3m STAGE='{}'
    rm -rf app konfidence.yaml
    cp -R "$FILES/chart" app
    value version "$VERSION"
    eval "$BASE"
    [ "$1" = 1 ] || eval "$EDIT"
    eval "${2:-}"
    config "project: $PROJECT"
    config "registry: $REGISTRY/$PROJECT"
    config "stages: {dev: $STAGE}"
    config "timeout: $TIMEOUT"
    if [ "$FORM" = chart ]; then
        config 'chart: {path: app, release: shop}'
    else
        helm template shop app --namespace "$NAMESPACE" >all.yaml
        config 'manifests: all.yaml'
    fi
}

# volumes COUNT: creates volumes, each with an empty database, in a storage class of this namespace.
volumes() {
    for _ in $(seq "$1"); do
        local path
        path=$(mktemp -d -p "$PWD")
        cp -a "$KONFIDENCE_NODE/edits/seed/." "$path"
        echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {generateName: $NAMESPACE-, labels: {edits: $NAMESPACE}},
 spec: {storageClassName: $NAMESPACE, accessModes: [ReadWriteOnce], capacity: {storage: 10Gi}, hostPath: {path: $path}}}"
    done | create
}

create_namespace() {
    create <<END
{apiVersion: v1, kind: Namespace, metadata: {name: $NAMESPACE, labels: {edits: $NAMESPACE}}}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: $NAMESPACE, name: registry-login}, type: kubernetes.io/dockerconfigjson,
 data: {.dockerconfigjson: $(base64 -w 0 "$DOCKER_CONFIG/config.json")}}
END
}

# Applies the files that are checked out as a team without Konfidence does, and waits for the pods.
apply() {
    if [ "$FORM" = chart ]; then
        helm upgrade --install shop app --namespace "$NAMESPACE" >/dev/null || return
    else
        k apply -f all.yaml --validate=false --openapi-patch=false --prune --all \
            --prune-allowlist={core/v1/{ConfigMap,Service},apps/v1/{Deployment,StatefulSet},batch/v1/CronJob} || return
    fi
    rolled_out
}

rolled_out() { timeout "$TIMEOUT" kubectl --namespace "$NAMESPACE" rollout status deployments,statefulsets >/dev/null; }

# Installs version 1 without Konfidence.
install() {
    create <<END
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $NAMESPACE, labels: {edits: $NAMESPACE}},
 provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer, allowVolumeExpansion: true}
END
    volumes 2
    checkout 1
    apply
}

remove() {
    kubectl delete namespaces "$PROJECT" "$NAMESPACE" --ignore-not-found --wait=false
    kubectl delete storageclasses,persistentvolumes --selector "edits=$NAMESPACE" --wait=false
}

# ask AGGREGATE TABLE: prints the value of an aggregate, or fails if the database does not answer.
ask() { sql "select concat('value=', $1, ';') from $2" | grep -oP 'value=\K[^;]*(?=;)'; }
orders() { ask "string_agg(id::text, ' ')" orders; }
notes() { ask "string_agg(note, ' ' order by position)" notes; }
has_note() { [[ $(notes) == *$1* ]]; }
has_pod() { [ -n "$(k get pods --selector "$1" --output name)" ]; }
