# shellcheck shell=bash
# What the scripts of this folder share. They run in the node's shell.
set -Eeuo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND" >&2' ERR
host=https://registry.test:3443
KONFIDENCE_GIT_TOKEN=$(cat "$KONFIDENCE_NODE/gitea/token")
export KONFIDENCE_GIT_TOKEN GIT_SSL_CAINFO=$REGISTRY_CA GIT_CONFIG_GLOBAL=$KONFIDENCE_NODE/gitea/gitconfig

api() { curl -sSf -X "$1" -H "Authorization: token $KONFIDENCE_GIT_TOKEN" "$host/api/v1/$2" ${3:+--json "$3"}; }

# Repeats a command for up to five minutes, until its output matches a pattern.
await() {
    local output end=$((SECONDS + 300))
    until output=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$output"; do
        ((SECONDS < end)) || { echo "${*:2} never printed $1, but: $output" >&2; return 1; }
        sleep "${poll_seconds:-2}"
    done
}

# Runs a command that has to fail with a message that matches a pattern.
refuses() {
    local output
    if output=$("${@:2}" 2>&1) || ! grep -Eq -- "$1" <<<"$output"; then echo "${*:2} did not fail with $1: $output" >&2; return 1; fi
}

# Creates a repository with a source for Flux, and enters a clone of it.
repository() {
    url=$host/team/$1.git
    api POST user/repos "{\"name\": \"$1\", \"auto_init\": true}" >/dev/null
    git clone -q "$url" "$KONFIDENCE_NODE/gitea/$1"
    cd "$KONFIDENCE_NODE/gitea/$1"
    flux_source "$1" | kubectl apply -f -
}

flux_source() {
    cat <<END
{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {namespace: flux-system, name: $1},
 spec: {url: "$url", interval: 10s, ref: {branch: main}, secretRef: {name: gitea}}}
END
}

publish() {
    git add --all
    git commit -qm "${message:-an edit by a person}"
    await pushed sh -c 'git pull -q --rebase && git push -q && echo pushed'
}

# Print the object that applies a folder to a namespace, by default that of its own name: NAME FOLDER [NAMESPACE].
argocd_applies() {
    echo "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {namespace: argocd, name: $1}, spec: {project: default,
      source: {repoURL: '$url', path: $2, targetRevision: main}, syncPolicy: {automated: {prune: true}},
      destination: {server: 'https://kubernetes.default.svc', namespace: ${3:-$1}}}}"
}
flux_applies() {
    echo "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {namespace: flux-system, name: $1},
      spec: {sourceRef: {kind: GitRepository, name: $(basename "$url" .git)}, path: $2, interval: 1m, prune: true, targetNamespace: ${3:-$1}}}"
}
