#!/bin/bash
# Starts a second cluster in the node's network, after `host.sh`. Its kubeconfig and its logs are in the node's folder `second`.
#
#   second-cluster.sh server [flux] [argocd]
#
# Its etcd, API server, controller manager, Flux and Argo CD are real. It has no node, so this script writes the status of
# each pod: CrashLoopBackOff if the image's tag ends in 666, and otherwise ready. It writes no other status.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/common.sh"
script=$(realpath "$0")
mkdir -p "$KONFIDENCE_NODE/second"
cd "$KONFIDENCE_NODE/second"
export KUBECONFIG=$PWD/kubeconfig TMPDIR=$PWD
unset GIT_CONFIG_GLOBAL

# The log of a program is named after it, or else after `log`.
start() { setsid "$@" &>"${log:-$1}.log" </dev/null & }
copy_from_node() {
    kubectl --kubeconfig ../admin.kubeconfig get "$@" -o json |
        jq '.items[]? // . | del(.status) | .metadata |= {name, namespace, labels}' | kubectl apply --server-side -f -
}

server() {
    sed 's/:6443/:7443/; s/: node/: second/g' ../admin.kubeconfig >kubeconfig
    sed 's/:6443/:7443/' ../system.kubeconfig >system.kubeconfig
    openssl genrsa -out accounts.key 2048
    start etcd --data-dir etcd --unsafe-no-fsync --log-level warn --listen-peer-urls http://127.0.0.1:2480 \
        --{listen,advertise}-client-urls=http://127.0.0.1:2479
    start kube-apiserver --etcd-servers http://127.0.0.1:2479 --advertise-address 10.99.0.1 --secure-port 7443 \
        --authorization-mode RBAC --token-auth-file ../tokens.csv --service-cluster-ip-range 10.97.0.0/16 \
        --tls-cert-file ../tls.crt --tls-private-key-file ../tls.key \
        --service-account-issuer https://kubernetes.default.svc --service-account-{,signing-}key-file=accounts.key
    await ok kubectl get --raw /readyz
    kubectl --kubeconfig system.kubeconfig create clusterrolebinding admins --clusterrole cluster-admin --group admins
    start kube-controller-manager --kubeconfig system.kubeconfig --leader-elect=false --secure-port 0 \
        --controllers deployment,replicaset,garbagecollector,namespace,serviceaccount
    log=pod-statuses start "$script" pod_statuses
}

pod_statuses() {
    # shellcheck disable=SC2016 # These are variables of jq.
    local filter='select(.type == "ADDED").object | (now | todate) as $now | .spec.containers[0] as {$name, $image}
      | ($image | endswith("666") | not) as $ready
      | (if $ready then {restartCount: 0, state: {running: {startedAt: $now}}}
         else {restartCount: 3, state: {waiting: {reason: "CrashLoopBackOff"}},
               lastState: {terminated: {exitCode: 1, reason: "Error", startedAt: $now, finishedAt: $now}}} end) as $state
      | {phase: "Running", startTime: $now, containerStatuses: [{$name, $image, $ready} + $state],
         conditions: [{type: "Ready", status: (if $ready then "True" else "False" end), lastTransitionTime: $now}]} as $status
      | "\(.metadata.namespace) \(.metadata.name) \({$status})"'
    while sleep 1; do
        kubectl get pods -A --field-selector status.phase=Pending --watch --output-watch-events -o json | jq -r --unbuffered "$filter" |
            while read -r namespace pod patch; do
                kubectl -n "$namespace" patch pod "$pod" --subresource status --type merge -p "$patch"
            done || true
    done
}

flux() {
    grep -v gateway ../definitions | xargs -I FILE kubectl apply --server-side -f FILE
    kubectl wait crd --all --for condition=Established
    kubectl create namespace flux-system
    copy_from_node -n flux-system secret/gitea
    mkdir artifacts
    start source-controller --{metrics,health}-addr=0 --storage-path "$PWD/artifacts" --storage-{,adv-}addr=127.0.0.1:9290
    start kustomize-controller --{metrics,health}-addr=0
    start helm-controller --{metrics,health}-addr=0
}

# Uses the program and the settings of the node's Argo CD, and another database of its Redis.
argocd() {
    local program redis=(--redis 127.0.0.1:6379 --redisdb 1)
    program=$(readlink "/proc/$(pgrep --oldest --exact argocd)/exe")
    copy_from_node namespace/argocd crd/{applications,appprojects}.argoproj.io
    kubectl wait crd --all --for condition=Established
    copy_from_node -n argocd configmap/argocd-cm secret/argocd-secret appproject/default
    export ARGOCD_FAKE_IN_CLUSTER=true ARGOCD_GPG_ENABLED=false ARGOCD_ASK_PASS_SOCK=$PWD/pass
    export ARGOCD_{PLUGINSOCKFILEPATH,TLS_DATA_PATH,SSH_DATA_PATH}="$KONFIDENCE_NODE/log/argocd"
    log=repo-server start "$program" argocd-repo-server "${redis[@]}" --port 8281 --metrics-port 8284 --disable-tls
    log=application-controller start "$program" argocd-application-controller "${redis[@]}" --namespace argocd \
        --repo-server 127.0.0.1:8281 --repo-server-plaintext --metrics-port 8282
}

for part; do $part; done
