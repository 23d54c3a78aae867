# shellcheck shell=bash
# The commands of one team in a shared namespace. The test sets NAME and NAMESPACE. The team `wiki` has plain manifests.
CHART=$REPOSITORY/tests/node/neighbours/chart
mkdir -p "$KONFIDENCE_NODE/neighbours/$NAME"
cd "$KONFIDENCE_NODE/neighbours/$NAME" || exit

k() { kubectl --namespace "$NAMESPACE" "$@"; }
kf() { konfidence "$@" --namespace "$NAME"; }

# files VALUE...: writes the folder `app`, with these lines in its values.
files() {
    rm -rf app
    cp -R "$CHART" app
    printf '%s\n' "$@" "images: {busybox: $BUSYBOX, postgres: $POSTGRES}" | cat - "$CHART/values.yaml" | awk -F: '!seen[$1]++' >app/values.yaml
    if [ "$NAME" = wiki ]; then
        helm template wiki app --namespace "$NAMESPACE" | grep -v helm.sh/hook >all.yaml
        rm -r app
        mkdir app
        mv all.yaml app
    fi
}

plainly() {
    if [ "$NAME" = wiki ]; then k apply -f app; else helm upgrade --install "$NAME" ./app --namespace "$NAMESPACE" "$@"; fi
}

# login: lets the pods of the namespace pull their images.
login() {
    k create secret generic registry-login --type kubernetes.io/dockerconfigjson --from-file ".dockerconfigjson=$DOCKER_CONFIG/config.json"
}

init() { konfidence init app --registry "$REGISTRY/$NAME" --ca-file "$REGISTRY_CA" "$@"; }

# release VERSION VALUE...: pushes that version, and waits for it.
release() {
    files "version: $1" "${@:2}"
    konfidence push --wait --version "$1"
}

# accept STAGE TEXT: accepts the findings whose hash is in that text, and waits for the release.
accept() {
    kf retry "stage/$1" --accept "$(grep -oP -m 1 -- '--accept \K\w+' <<<"$2" | head -n 1)"
    sleep 2
    kubectl --namespace "$NAME-$1" wait "stage/$1" --for condition=Ready --timeout 4m
}
