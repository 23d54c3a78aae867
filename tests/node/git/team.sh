# shellcheck shell=bash
# What a team does and sees in the project of the first argument.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/common.sh"
project=$1
web=$REGISTRY/$project/web

step() { echo "== $SECONDS s: $*"; }
answer() { curl -sf -m 3 "http://$(kubectl -n "$project-$1" get service web -o 'jsonpath={.spec.clusterIP}')"; }
conditions() { kubectl -n "$project-$1-stage" get stage "${2:-$1}" -o 'jsonpath={range .status.conditions[*]}{.type}={.status} {.reason}: {.message}{"\n"}{end}'; }
in_git() { api GET "repos/team/$project/raw/$1/${versions:-kustomization.yaml}"; }
serves() { await "^$2\$" answer "$1"; in_git "$1" | grep -iq "tag: $2 # stays"; await '^Serving=True InPlace' conditions "$1"; }
# Prints each note on one line.
status() { konfidence status | sed -z 's/\n    / /g'; }
waiting() { konfidence status | grep -oP "konfidence approve \K${app:-}.*"; }
approve() { await . waiting; waiting | xargs konfidence approve "$@"; }
pull_request() { await "pulls/$1 is waiting to be merged" conditions prod; }
merge() { await '' api POST "repos/team/$project/pulls/$1/merge" "{\"Do\": \"$2\"}"; }
hotfix() { git pull -q --rebase; sed -i "s/newTag: [^ ]*/newTag: $1/" dev/kustomization.yaml; publish; }

# shellcheck disable=SC2120 # Only some of the scripts pass options.
setup() { konfidence setup --yes --allow-refresh --ca-file "$REGISTRY_CA" "$@"; }

# Pushes an image that answers with each tag, and one that crashes.
images() {
    cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
    for tag; do
        rm -f index.html; echo "$tag" >index.html
        node-image push "$web:$tag" /bin/httpd,-f,-p,8080,-h,/ busybox index.html
    done
    node-image push "$web:crashes" /bin/false busybox
}

# Prints the application with this image and this progress deadline.
manifests() {
    cat <<END
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec: {progressDeadlineSeconds: $2, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {
  imagePullSecrets: [{name: login}], terminationGracePeriodSeconds: 1,
  containers: [{name: web, image: "$1", readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}}]}}}
END
}

namespace() {
    kubectl create namespace "$project-$1"
    kubectl -n "$project-$1" create secret docker-registry login --from-file ".dockerconfigjson=$DOCKER_CONFIG/config.json"
}

# Commits every few seconds until the script ends.
another_writer() {
    local clone
    clone=$(mktemp -d -p "$KONFIDENCE_NODE")
    git clone -q "$host/team/$project.git" "$clone"
    (cd "$clone"; while sleep 8; do echo line >>noise; publish; done) &>/dev/null &
    trap 'kill %1' EXIT
}
