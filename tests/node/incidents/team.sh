# shellcheck shell=bash
# The commands of one team, which releases to NAME-dev through Konfidence, and to NAME-plain with Helm. The test sets NAME.
CHART=$PWD/tests/node/incidents/chart
mkdir -p "$KONFIDENCE_NODE/incidents/$NAME"
cd "$KONFIDENCE_NODE/incidents/$NAME" || exit

k() { kubectl --namespace "$NAME-dev" "$@"; }
plain() { "$1" --namespace "$NAME-plain" "${@:2}"; }
both() { k "$@" && plain kubectl "$@"; }

# files VERSION: writes the folder `app`, with the lines of VALUES. With AS_MANIFESTS it has plain manifests.
files() {
    rm -rf app
    cp -R "$CHART" app
    printf '%s\n' "version: $1" "image: $BUSYBOX" "$VALUES" | cat - "$CHART/values.yaml" | awk -F: '!seen[$1]++' >app/values.yaml
    if [ -n "$AS_MANIFESTS" ]; then
        helm template app >all.yaml
        rm -r app/*
        mv all.yaml app
    fi
}

# begin OPTION...: sets the project up, with these options of `init`.
begin() {
    files 1
    konfidence init app --registry "$REGISTRY/$NAME" --ca-file "$REGISTRY_CA" --stages dev "$@" >/dev/null
    konfidence setup --yes --ca-file "$REGISTRY_CA" >/dev/null
    kubectl create namespace "$NAME-plain"
    plain kubectl create secret generic registry-login --type kubernetes.io/dockerconfigjson --from-file ".dockerconfigjson=$DOCKER_CONFIG/config.json"
}

# rollout YAML: gives the stage a policy with that rollout.
rollout() {
    kubectl apply -f - <<<"---
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: $NAME, name: dev}, spec: {target: {landscape: dev, stages: [dev]}, rollout: $1}}"
    kubectl --namespace "$NAME" wait stagepolicy dev --for condition=Ready --timeout 5m
}

# job VERSION: releases with the rights of a CI job.
job() { files "$1" && konfidence push --wait --version "$1" --as "system:serviceaccount:$NAME:konfidence-push"; }
upgrade() { files "$1" && plain helm upgrade --install "$NAME" app --wait; }

# says TEXT COMMAND...: repeats the command until it prints that text.
says() {
    local printed
    for _ in $(seq 100); do
        printed=$("${@:2}" 2>&1 || true)
        if [[ $printed = *"$1"* ]]; then echo "$printed" && return; fi
        sleep 3
    done
    echo "${*:2} has never printed '$1', but: $printed"
    return 1
}

# fails TEXT COMMAND...: runs the command once, which has to fail with that text.
fails() {
    local printed
    printed=$("${@:2}" 2>&1) && printed=
    echo "$printed"
    [[ $printed = *"$1"* ]]
}

# answers VERSION WHERE...: waits until that version answers in `dev` or `plain`.
answers() {
    for place in "${@:2}"; do says "version $1." kubectl get --raw "/api/v1/namespaces/$NAME-$place/services/web:80/proxy/"; done
}

# interval: has Flux do now what it does every ten minutes.
interval() {
    k annotate kustomizations,helmreleases,ocirepositories --all --overwrite "reconcile.fluxcd.io/requestedAt=$RANDOM" >/dev/null
    sleep 20
}
