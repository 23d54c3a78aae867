#!/bin/bash
# Projects of 1, 20 and 200 apps in three stages, each on a real API server of its own, with Gitea.
#
#   apps.sh KONFIDENCE CONTROLLERS GITEA ETCD KUBE-APISERVER
#
# The API server is also the observed cluster, with an Application, a Deployment and a pod for each Stage. The Applications show
# every version, so that no applier takes a share of the processors.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..") port=${PORT:-24443}
host=https://localhost:$port stages=(dev staging prod)
home=$(mktemp -d)
trap 'kill -9 $(jobs -p) "$(cat "$home/pid")"; wait; rm -rf "$home"' EXIT
for name in konfidence controllers gitea etcd kube-apiserver; do ln -s "$(realpath "$1")" "$home/$name"; shift; done
export PATH=$home:$PATH HOME=$home KUBECONFIG=$home/admin GIT_SSL_CAINFO=$home/ca.crt no_proxy=localhost,127.0.0.1

await() { for _ in {1..600}; do "$@" &>/dev/null && return; sleep "${pace:-1}"; done; "$@"; }
note() { echo "$2" >"$home/$1.$apps"; echo "$apps apps: $1 $2"; }
ratio() { awk -v what="$1" '{ all[NR] = $1 } END { printf "%s: %g and %g; ratio %.2f\n", what, all[1], all[2], all[1] / all[2] }' "$home/$2" "$home/$3"; }
difference() { awk "BEGIN { print $1 - $2 }"; }
memory() { awk '/VmRSS/ { print $2 / 1024 }' "/proc/$controllers/status"; }
# It includes the runs of git.
processor_time() { awk '{ print ($14 + $15 + $16 + $17) / 100 }' "/proc/$controllers/stat"; }
requests() { echo $(($(grep -c "completed [A-Z]* /team/$apps.git" "$home/output") + $(wc -l <"$home/audit"))); }
# Succeeds if so many Stages of a stage run a version.
run() { [ "$(kubectl -n "shop-$1-stage" get stages -o 'jsonpath={range .items[*]}{.status.active.vector}{"\n"}{end}' | grep -c "=$2\$")" = "$3" ]; }

start_server() {
    etcd --data-dir "etcd-$apps" --unsafe-no-fsync --listen-peer-urls "http://127.0.0.1:$((port + 3))" \
        --{listen,advertise}-client-urls="http://127.0.0.1:$((port + 2))" &>etcd.log &
    kube-apiserver --etcd-servers "http://127.0.0.1:$((port + 2))" --{bind,advertise}-address=127.0.0.1 --secure-port $((port + 1)) \
        --tls-cert-file tls.crt --tls-private-key-file tls.key --token-auth-file tokens --authorization-mode RBAC --endpoint-reconciler-type none \
        --service-account-issuer bench --service-account{,-signing}-key-file=tls.key --disable-admission-plugins ServiceAccount \
        --audit-policy-file policy --audit-log-path audit --audit-log-maxsize 0 &>server.log &
    await kubectl get --raw /readyz
    kubectl create -f "$root/deploy/crds" -f - >/dev/null <<END
---
{apiVersion: v1, kind: Namespace, metadata: {name: konfidence-system}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: applications.argoproj.io}, spec: {group: argoproj.io,
  scope: Namespaced, names: {kind: Application, plural: applications}, versions: [{name: v1alpha1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
END
    await kubectl wait crd --all --for condition=Established
    KUBECONFIG=$home/controller controllers --domains delivery,git,history,landscape,policy,promotion \
        --listen 127.0.0.1:0 --leader-elect false --git-namespace konfidence-system &>controllers.log &
    controllers=$!
}

create_apps() {
    curl -sSf --cacert ca.crt -H "Authorization: token $KONFIDENCE_GIT_TOKEN" "$host/api/v1/user/repos" --json "{\"name\": \"$apps\", \"auto_init\": true}" >/dev/null
    git clone -q "$host/team/$apps.git"
    cd "$apps"
    mkdir "${stages[@]}"
    for app in $(seq -f app%g "$apps"); do for stage in "${stages[@]}"; do
        echo "image: {repository: $app, tag: v1}" >"$stage/$app.yaml"
        pod="metadata: {name: $app-$stage, labels: {app: $app}}, spec: {containers: [{name: main, image: '$app:v1'}]}"
        echo "---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: $app-$stage}, spec: {},
  status: {sync: {status: Synced}, health: {status: Healthy}, summary: {images: [$(seq -s , -f "'$app:v%g'" 9)]}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: $app-$stage}, spec: {selector: {matchLabels: {app: $app}}, template: {$pod}}}
---
{apiVersion: v1, kind: Pod, $pod}"
    done; done | kubectl create --validate=false -f - >/dev/null
    cat >konfidence.yaml <<END
project: shop
git: {url: "$host/team/$apps.git"}
stages: {dev: {cluster: all}, staging: {cluster: all, approval: false}, prod: {cluster: all}}
apps: [{fields: [{file: "{stage}/{app}.yaml", path: image.tag}], argocd: "default/{app}-{stage}"}]
END
    git add --all; git commit -qm apps; git push -q 2>/dev/null
    konfidence cluster grant all --from-context it &>/dev/null
}

# Commits a version to these files, as a bot would, and waits until staging runs it.
build() {
    git pull -q --ff-only; sed -i "s/tag: v./tag: $1/" "${@:2}"; git commit -qam build; git push -q 2>/dev/null
    pace=3 await run staging "$1" $(($# - 1))
}

approval_time() {
    local server=$home/data/gitea-repositories/team/$apps.git began
    build "v$1" dev/app1.yaml
    sleep "$1"
    git -C "$server" update-ref refs/heads/main "$(git -C "$server" commit-tree -m other -p main 'main^{tree}')"
    began=$EPOCHREALTIME
    konfidence approve "app1-to-prod-$1" >/dev/null
    await git -C "$server" grep "v$1" main -- prod/app1.yaml
    difference "$(stat -c %.6Y "$server/refs/heads/main")" "$began"
}

cd "$home"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=authority -keyout ca.key -out ca.crt 2>/dev/null
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE \
    -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt 2>/dev/null
"$root/tests/node/git/gitea.sh" "$home" localhost 127.0.0.1 "$port"
KONFIDENCE_GIT_TOKEN=$(cat token)
export KONFIDENCE_GIT_TOKEN
git config --global user.name team
git config --global user.email team@example.com
git config --global http.extraHeader "Authorization: token $KONFIDENCE_GIT_TOKEN"
for user in admin controller; do
    token=t$(openssl rand -hex 16)
    echo "$token,$user,$user,system:masters" >>tokens
    echo "current-context: it
contexts: [{name: it, context: {cluster: it, user: it}}]
clusters: [{name: it, cluster: {server: 'https://localhost:$((port + 1))', certificate-authority: $home/ca.crt}}]
users: [{name: it, user: {token: $token}}]" >$user
done
echo 'apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [ResponseStarted, ResponseComplete]
rules: [{level: None, users: [admin, "system:apiserver"]}, {level: Metadata}]' >policy
await curl -sf --cacert ca.crt "$host/api/v1/version"

for apps in ${SIZES:-1 20 200}; do
    cd "$home"
    start_server
    create_apps
    note idle "$(memory)"
    began=$EPOCHREALTIME
    konfidence setup --yes --ca-file "$home/ca.crt" >/dev/null
    note setup "$(difference "$EPOCHREALTIME" "$began")"
    for stage in "${stages[@]}"; do pace=3 await run "$stage" v1 "$apps"; done
    before=$(processor_time)
    build v2 dev/*
    seq -f app%g-to-prod-2 "$apps" | xargs -n 1 konfidence approve >/dev/null
    pace=3 await run prod v2 "$apps"
    note release "$(difference "$(processor_time)" "$before")"
    if ((apps > 1)); then
        sleep 60
        before=$(requests)
        sleep 120
        note requests $(($(requests) - before))
        note memory "$(memory)"
    fi
    ((apps == 20)) || note approval "$(for number in {3..7}; do approval_time "$number"; done | sort -n | sed -n 3p)"
    { jobs -p | xargs kill -9; wait; } 2>/dev/null
done
ratio "requests in two minutes at rest, over 20 apps" requests.{200,20}
ratio "seconds from an approval to its commit, over one app" approval.{200,1}
ratio "seconds of setup, over 20 apps" setup.{200,20}
ratio "processor seconds for one release of every app, over 20 apps" release.{200,20}
ratio "MiB of memory, over that without a project" {memory,idle}.200
