# shellcheck shell=bash
# The steps of a row through Konfidence. Each fails unless the command ends as its name says.

# ours COMMAND..., theirs COMMAND...: runs a command on only one side.
ours() { "$@"; }
theirs() { :; }

kf() { konfidence "$@" --namespace "$PROJECT"; }

# policy STEP [PATH]: lets each release pass one step with an `http` check.
policy() {
    kubectl apply --server-side --validate=false -f - <<END
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: $PROJECT, name: dev},
 spec: {target: {landscape: dev, stages: [dev]}, rollout: {steps: [{$1, checks: [healthy]}],
   checks: [{name: healthy, http: {service: web, port: 80, path: "${2:-/cgi-bin/healthy}", count: 2}}]}}}
END
    kubectl --namespace "$PROJECT" wait stagepolicy dev --for condition=Ready --timeout 2m
}

set_up() {
    checkout 1
    konfidence init --setup-only --ca-file "$REGISTRY_CA" >/dev/null
    kubectl apply --server-side --validate=false -f setup.yaml >/dev/null
    k annotate stage dev konfidence.cloud/drain-period=5s
    policy 'traffic: 100'
}

suspend() { flux --namespace "$NAMESPACE" suspend kustomization konfidence; touch suspended; }
resume() { flux --namespace "$NAMESPACE" resume kustomization konfidence --wait=false; rm suspended; }

# Flux may not go on failing after a step.
at_rest() {
    [ ! -e suspended ] || return 0
    local kind=kustomizations
    [ "$FORM" = manifests ] || kind=helmreleases
    k wait "$kind/konfidence" --for condition=Ready --timeout 1m || fail "Flux is not ready: $(k get "$kind" --no-headers)"
}

# Prints what a release that is stopped beforehand may not change.
workloads() {
    k get deployments,statefulsets,services,persistentvolumeclaims,jobs \
        --output 'jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid} {.metadata.generation}, {end}'
}

# record COMMAND...: runs a command, and keeps its output in the file `printed` and its exit code in CODE.
record() {
    CODE=0
    "$@" >printed 2>&1 || CODE=$?
    echo "\$ $*"
    cat printed
}

# printed PATTERN: the last command has said this.
printed() { grep -qiE -- "$1" printed || fail "the command has not said '$1'"; }

# The clauses of a long message count as one line.
shows() { record kf status >/dev/null; sed -z 's/\n *- /; /g' printed | grep -iE -- "$1" >/dev/null; }

# status_says PATTERN
status_says() { (eventually shows "$1") || { cat printed; exit 1; }; cat printed; }

# Prints the hash with which the error of the last command says that its findings can be accepted.
findings() { sed -n '/^error/,$p' printed | grep -oP -- '--accept \K[a-z0-9]{8}' | tail -n 1 || true; }

# accepting COMMAND...: runs a command that releases. If that is stopped by findings, it accepts them.
accepting() {
    local before hash
    before=$(workloads)
    record "$@"
    hash=$(findings)
    [ -n "$hash" ] || return 0
    echo 'result: stopped'
    is "$(workloads)" "$before" 'the objects after the stop'
    record kf retry stage/dev --accept "$hash" --wait=4m
}

semver() { if [[ $1 == *.* ]]; then echo "$1.0"; else echo "$1.0.0"; fi; }

# push VERSION [SCRIPT] [OPTION]...: pushes without waiting.
push() { checkout "$1" "${2:-}"; record konfidence push --version "$(semver "$1")" "${@:3}"; }

follow() { checkout "$@"; accepting konfidence push --version "$(semver "$1")" --wait=4m; }
succeeded() { is "$CODE" 0 'the exit code'; }
failed() { [ "$CODE" != 0 ] || fail 'the command has succeeded'; }

# release VERSION [SCRIPT]
release() { follow "$@"; succeeded; }
adopt() { release 1; }

# fails VERSION [SCRIPT]: releases a version whose pods do not become ready.
fails() { follow "$@"; failed; }

# abort VERSION [SCRIPT]: releases a version with a bad front end, which the check finds.
abort() { fails "$1" "value bad true; ${2:-}"; printed 'check healthy'; }

# refused VERSION: pushes a version that has to fail before any change.
refused() {
    local before
    before=$(workloads)
    push "$1" '' --wait=4m
    failed
    echo 'result: stopped'
    is "$(workloads)" "$before" 'the objects after the refusal'
}

rollback() { accepting kf rollback stage/dev --reason slow --wait=4m; succeeded; }
