#!/bin/bash
# Projects of up to 200 apps in three stages, each on a real API server of its own, with Gitea. Two builds and a bare script release them.
#
#   [RUNS="new:20 old:20"] [ADMISSION=false] apps.sh NEW-FOLDER OLD-FOLDER GITEA ETCD KUBE-APISERVER
#
# The API server is also the observed cluster, with an Application, a Deployment and a pod for each Stage. The Applications show
# every version, so that no applier takes a share of the processors.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..") port=${PORT:-24443}
host=https://localhost:$port stages=(dev staging prod)
home=$(mktemp -d)
trap 'kill -9 $(jobs -p) "$(cat "$home/pid")"; wait; rm -rf "$home"' EXIT
for name in new old gitea etcd kube-apiserver; do ln -s "$(realpath "$1")" "$home/$name"; shift; done
export PATH=$home/build:$home:$PATH HOME=$home KUBECONFIG=$home/observer GIT_SSL_CAINFO=$home/ca.crt no_proxy=localhost,127.0.0.1

await() { for _ in {1..900}; do "$@" &>/dev/null && return; sleep "${pace:-1}"; done; "$@"; }
note() { awk "BEGIN { print $2 }" >"$home/$1.$run"; echo "$run $1 $(cat "$home/$1.$run")"; }
ratio() {
    [ -e "$home/$2" ] && [ -e "$home/$3" ] || return 0
    awk -v what="$1" '{ all[NR] = $1 } END { printf "%s: %g and %g; ratio %.2f\n", what, all[1], all[2], all[1] / all[2] }' "$home/$2" "$home/$3"
}
memory() { awk '/VmRSS/ { print $2 / 1024 }' "/proc/$controllers/status"; }
own_time() { awk '{ print ($14 + $15) / 100 }' "/proc/$controllers/stat"; }
time_of_git() { awk '{ print ($16 + $17) / 100 }' "/proc/$controllers/stat"; }
time_of_server() { awk '{ sum += $14 + $15 } END { print sum / 100 }' "/proc/$etcd/stat" "/proc/$apiserver/stat"; }
# It counts those of the controllers and of the command.
requests() { wc -l <"$home/audit"; }
# Prints the requests after the first so many by their sort, as means over a number of Stages.
sorts() {
    tail -n "+$(($1 + 1))" "$home/audit" | jq -r '[.user.username, .verb, .objectRef.resource, .objectRef.subresource] | join(" ")' |
        sort | uniq -c | sort -rn | awk -v stages="$2" '$1 * 2 > stages { $1 = sprintf("  %5.1f", $1 / stages); print }'
}
# Git asks for the references first, and sends nothing if its lease has ended.
lost_pushes() { awk '/completed GET .*service=git-receive-pack.* 200 / { lost++ } /completed POST .*git-receive-pack/ { lost-- } END { print lost + 0 }' "$home/output"; }
last_commit() { stat -c %.6Y "$server/refs/heads/main"; }
as_admin() { KUBECONFIG=$home/admin konfidence "$@"; }
# Succeeds if so many Stages of a stage run a version.
runs() { [ "$(kubectl -n "shop-$1-stage" get stages -o 'jsonpath={range .items[*]}{.status.active.vector}{"\n"}{end}' | grep -c "=$2\$")" = "$3" ]; }
in_prod() { [ "$(git -C "$server" grep -l "$1" main -- prod | wc -l)" = "$2" ]; }
is_quiet() { local before; before=$(requests); sleep 4; (($(requests) - before < 20)); }

start_server() {
    etcd --data-dir "etcd-$name" --unsafe-no-fsync --listen-peer-urls "http://127.0.0.1:$((port + 3))" \
        --{listen,advertise}-client-urls="http://127.0.0.1:$((port + 2))" &>etcd.log &
    etcd=$!
    kube-apiserver --etcd-servers "http://127.0.0.1:$((port + 2))" --{bind,advertise}-address=127.0.0.1 --secure-port $((port + 1)) \
        --tls-cert-file tls.crt --tls-private-key-file tls.key --token-auth-file tokens --authorization-mode RBAC --endpoint-reconciler-type none \
        --service-account-issuer bench --service-account{,-signing}-key-file=tls.key --disable-admission-plugins ServiceAccount \
        --audit-policy-file policy --audit-log-path audit --audit-log-maxsize 0 &>server.log &
    apiserver=$!
    await kubectl get --raw /readyz
    kubectl create -f "$root/deploy/crds" -f - >/dev/null <<END
---
{apiVersion: v1, kind: Namespace, metadata: {name: konfidence-system}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: applications.argoproj.io}, spec: {group: argoproj.io,
  scope: Namespaced, names: {kind: Application, plural: applications}, versions: [{name: v1alpha1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
END
    if ${ADMISSION:-true}; then kubectl create -f "$root"/deploy/manifests/*admission* >/dev/null; fi
    await kubectl wait crd --all --for condition=Established
    KUBECONFIG=$home/controller konfidence-controllers --domains delivery,git,history,landscape,policy,promotion \
        --listen 127.0.0.1:0 --leader-elect false --git-namespace konfidence-system &>controllers.log &
    controllers=$!
}

# Dev and staging have v2 of every app, and prod has v1.
create_repository() {
    curl -sSf --cacert ca.crt -H "Authorization: token $KONFIDENCE_GIT_TOKEN" "$host/api/v1/user/repos" --json "{\"name\": \"$name\", \"auto_init\": true}" >/dev/null
    git clone -q "$host/team/$name.git" "clone-$name"
    cd "clone-$name"
    mkdir "${stages[@]}"
    for app in $(seq -f app%g "$apps"); do echo "image: {repository: $app, tag: v1}" | tee {dev,staging,prod}/"$app.yaml" >/dev/null; done
    cat >konfidence.yaml <<END
project: shop
git: {url: "$host/team/$name.git"}
stages: {dev: {cluster: all}, staging: {cluster: all, approval: false, soak: 0s}, prod: {cluster: all, soak: 0s}}
apps: [{fields: [{file: "{stage}/{app}.yaml", path: image.tag}], argocd: "default/{app}-{stage}"}]
END
    # The old build has no default wait, and would make a gate of this key.
    if [ "$build" = old ]; then sed -i 's/, soak: 0s//g' konfidence.yaml; fi
    git add --all; git commit -qm apps
    for stage in dev staging; do sed -i 's/tag: v1/tag: v2/' "$stage"/*; git commit -qam "$stage"; done
    git push -q 2>/dev/null
}

create_workloads() {
    for app in $(seq -f app%g "$apps"); do for stage in "${stages[@]}"; do
        pod="metadata: {name: $app-$stage, labels: {app: $app}}, spec: {containers: [{name: main, image: '$app:v1'}]}"
        echo "---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: $app-$stage}, spec: {},
  status: {sync: {status: Synced}, health: {status: Healthy}, summary: {images: [$(seq -s , -f "'$app:v%g'" 12)]}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: $app-$stage}, spec: {selector: {matchLabels: {app: $app}}, template: {$pod}}}
---
{apiVersion: v1, kind: Pod, $pod}"
    done; done | kubectl create --validate=false -f - >/dev/null
    konfidence cluster grant all --from-context it &>/dev/null
}

# The script has a warm clone, and makes a commit for each app and one push.
measure_script() {
    local TIMEFORMAT='%R %U + %S' seconds processor
    read -r seconds processor < <({ time {
        git pull -q --ff-only
        for file in prod/*; do sed -i 's/tag: v1/tag: v2/' "$file"; git commit -qm "promote $file" "$file"; done
        git push -q
    } &>/dev/null; } 2>&1)
    in_prod v2 "$apps"
    note release "$seconds"
    note release-cpu "$processor"
}

measure_setup() {
    local began=$EPOCHREALTIME sent of_server
    sent=$(requests) of_server=$(time_of_server)
    as_admin setup --yes --ca-file "$home/ca.crt" >/dev/null
    await runs dev v2 "$apps"; await runs staging v2 "$apps"; await runs prod v1 "$apps"
    note setup "$EPOCHREALTIME - $began"
    await is_quiet
    note setup-cpu-of-server "$(time_of_server) - $of_server"
    note setup-requests "($(requests) - $sent) / $apps / 3"
    sorts "$sent" $((apps * 3))
}

measure_release() {
    local command began own of_git of_server sent lost
    command=$(konfidence diff --to prod | grep -o 'approve --all .*')
    own=$(own_time) of_git=$(time_of_git) of_server=$(time_of_server) sent=$(requests) lost=$(lost_pushes) began=$EPOCHREALTIME
    KUBECONFIG=$home/admin xargs konfidence <<<"$command" >/dev/null
    await in_prod v2 "$apps"
    note release "$(last_commit) - $began"
    pace=3 await runs prod v2 "$apps"
    await is_quiet
    note release-cpu-of-server "$(time_of_server) - $of_server"
    note release-cpu-of-git "$(time_of_git) - $of_git"
    note release-cpu "$(own_time) - $own + $(time_of_git) - $of_git"
    note release-requests "($(requests) - $sent) / $apps"
    note lost-pushes "$(lost_pushes) - $lost"
    sorts "$sent" "$apps"
}

measure_rest() {
    local before sent
    sleep 45
    before="$(own_time) - $(time_of_git)" sent=$(requests)
    sleep 120
    note rest-requests "($(requests) - $sent) / 2"
    sorts "$sent" 2
    note rest-cpu "($(own_time) + $(time_of_git) - $before) / 2"
    note memory "$(memory)"
}

# Prints the seconds from the approval of one version to its commit. With a second argument, another writer moves the branch first.
approval_time() {
    local began
    git pull -q --ff-only; sed -i "s/tag: v[0-9]*/tag: v$1/" dev/app1.yaml; git commit -qam build; git push -q 2>/dev/null
    pace=2 await runs staging "v$1" 1
    sleep $((3 + $1 % 5))
    [ -z "${2-}" ] || git -C "$server" update-ref refs/heads/main "$(git -C "$server" commit-tree -m other -p main 'main^{tree}')"
    began=$EPOCHREALTIME
    konfidence approve app1 --to prod --version "v$1" >/dev/null
    await in_prod "v$1" 1
    awk "BEGIN { print $(last_commit) - $began }"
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
for user in admin controller observer; do
    token=t$(openssl rand -hex 16)
    # The admission policies know the controllers by their name.
    echo "$token,${user/controller/system:serviceaccount:konfidence-system:konfidence-controllers},$user,system:masters" >>tokens
    echo "current-context: it
contexts: [{name: it, context: {cluster: it, user: it}}]
clusters: [{name: it, cluster: {server: 'https://localhost:$((port + 1))', certificate-authority: $home/ca.crt}}]
users: [{name: it, user: {token: $token}}]" >$user
done
echo 'apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [ResponseStarted, ResponseComplete]
rules: [{level: None, users: [observer, "system:apiserver"]}, {level: Metadata}]' >policy
await curl -sf --cacert ca.crt "$host/api/v1/version"

for run in ${RUNS:-script:100 old:100 new:100 new:20 new:200}; do
    build=${run%:*} apps=${run#*:} name=${run/:/-}
    server=$home/data/gitea-repositories/team/$name.git
    cd "$home"
    if [ "$build" = script ]; then create_repository; measure_script; continue; fi
    ln -sfn "$build" build
    start_server
    create_repository
    create_workloads
    measure_setup
    measure_release
    if ((apps == 100)); then
        measure_rest
        note approval "$(for number in {3..7}; do approval_time "$number"; done | sort -n | sed -n 3p)"
        note approval-after-commit "$(for number in {8..12}; do approval_time "$number" other; done | sort -n | sed -n 3p)"
    fi
    { jobs -p | xargs kill -9; wait; } 2>/dev/null
done
ratio "seconds until the last commit, over the script" release.{new,script}:100
ratio "processor seconds of that release, over the script" release-cpu.{new,script}:100
for figure in setup{,-requests,-cpu-of-server} approval{,-after-commit} release{,-requests,-cpu,-cpu-of-server} rest-{requests,cpu} memory; do
    ratio "$figure, over the old build" "$figure".{new,old}:100
done
for figure in release release-cpu; do ratio "$figure of 200 apps, over 20" "$figure".new:{200,20}; done
