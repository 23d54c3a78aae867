#!/bin/bash
# The time from an approval to its commit on Gitea, beside a script in a warm clone. It takes the paths of konfidence and Gitea.
# Both sides end when the server writes the branch, and before each turn another writer has moved that.
set -euo pipefail
rounds=${ROUNDS:-7} port=${PORT:-23443}
host=https://localhost:$port registry=127.0.0.1:$((port + 1))
home=$(mktemp -d)
trap 'kill $(jobs -p) "$(cat "$home/pid")"; wait; rm -rf "$home"' EXIT
ln -s "$1" "$home/konfidence"
ln -s "$2" "$home/gitea"
export PATH=$home:$PATH HOME=$home KUBECONFIG=$home/kubeconfig GIT_SSL_CAINFO=$home/tls.crt no_proxy=localhost,127.0.0.1

await() { for _ in {1..1200}; do "$@" &>/dev/null && return; sleep 0.5; done; "$@"; }
median() { sort -n | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }
ratio() { awk -v what="$1" -v a="$(median <"$home/$2")" -v b="$(median <"$home/$3")" 'BEGIN { printf "%s: %.3f s and %.3f s; ratio %.2f\n", what, a, b, a / b }'; }

# Prints a history with so many files and commits.
history() {
    seq "$1" | awk '{ printf "commit refs/heads/main\ncommitter a <a@example.com> %d +0000\ndata 0\nM 644 inline apps/%d/%d.yaml\ndata <<E\na: %d\nE\n", $1, $1 / 100, $1, $1 }'
}

# Sets a project up: NAME, SIZE, and the stages that follow `dev`.
project() {
    curl -sSf --cacert "$home/tls.crt" -H "Authorization: token $KONFIDENCE_GIT_TOKEN" "$host/api/v1/user/repos" --json "{\"name\": \"$1\"}" >/dev/null
    git init -q -b main "$home/$1"
    cd "$home/$1"
    history "$2" | git fast-import --quiet
    git reset -q --hard
    printf '%s\n' "project: $1" "registry: http://$registry/$1" "git: {url: '$host/team/$1.git'}" "components: {web: 'http://$registry/web'}" stages: >konfidence.yaml
    for stage in dev "${@:3}"; do
        echo 'tag: v0' | tee "$stage.yaml" >"script-$stage.yaml"
        echo "  $stage: {from: dev, soak: 0s, argocd: default/all, fields: [{component: web, file: $stage.yaml, path: tag}]}" | sed '/dev:/s/from: dev, soak: 0s, //' >>konfidence.yaml
    done
    git add --all
    git commit -qm stages
    git remote add origin "$host/team/$1.git"
    git push -qu origin main 2>>"$home/pushes"
    konfidence setup --yes --ca-file "$home/tls.crt" >/dev/null
}

script() {
    for stage; do
        git pull -q --ff-only
        echo "tag: $tag" >"script-$stage.yaml"
        git commit -qm "$stage" "script-$stage.yaml"
        git push -q 2>>"$home/pushes"
    done
}
waiting() { konfidence status | grep -oP 'konfidence approve \K\S+'; }
has() { [ "$("${@:2}" | wc -l)" = "$1" ]; }
approve() {
    printf '%s\n' "$@" | xargs -n 1 -P 0 konfidence approve >/dev/null
    await has $# git -C "$server" grep -l "tag: $tag\$" main -- ':(glob)prod*'
}

# Appends to a file the seconds that a command takes until the branch's last change.
measure() {
    sleep 3
    git -C "$server" update-ref refs/heads/main "$(git -C "$server" commit-tree -m other -p main 'main^{tree}')"
    local began=$EPOCHREALTIME
    "${@:2}"
    stat -c %.6Y "$server/refs/heads/main" | awk -v began="$began" '{ print $1 - began }' >>"$home/$1"
}

# Releases the tag to the stages of a project, by approvals and by the script.
round() {
    cd "$home/$1"
    server=$home/data/gitea-repositories/team/$1.git
    konfidence push --image "web=$tag" --wait &>/dev/null
    await has $(($# - 1)) waiting
    mapfile -t promotions < <(waiting)
    measure "$1.ours" approve "${promotions[@]}"
    git pull -q --ff-only
    measure "$1.script" script "${@:2}"
}

openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout "$home/tls.key" -out "$home/tls.crt" 2>/dev/null
"$(dirname "$0")/../node/git/gitea.sh" "$home" localhost 127.0.0.1 "$port"
cd "$home"
KONFIDENCE_GIT_TOKEN=$(cat token)
export KONFIDENCE_GIT_TOKEN
git config --global user.name team
git config --global user.email team@example.com
git config --global http.extraHeader "Authorization: Basic $(printf 'git:%s' "$KONFIDENCE_GIT_TOKEN" | base64 -w0)"
git config --global core.fsync none
git config --global gc.auto 0
konfidence dev --domains assembly,delivery,git,history,landscape,policy,promotion --listen 127.0.0.1:0 --with-registry "$registry" --kubeconfig kubeconfig >dev.log &
await grep -q ^registry dev.log
await curl -sf --cacert tls.crt "$host/api/v1/version"
for number in $(seq 0 "$rounds"); do oras push --plain-http "$registry/web:v$number" tls.crt >/dev/null; done
# It shows every version, so that no applier takes a share of the processors.
kubectl apply -f - >/dev/null <<END
---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {namespace: default, name: all}, spec: {},
 status: {sync: {status: Synced}, health: {status: Healthy}, summary: {images: [$(seq -s , -f '"web:v%g"' 0 "$rounds")]}}}
END

project small 2000 prod
project large 20000 prod
for tag in $(seq -f v%g "$rounds"); do round small prod; round large prod; done
ratio "from an approval to its commit, over the script" small.ours small.script
ratio "ten times the files and commits, over the smaller repository" large.ours small.ours

project wide 2000 prod{1..50}
for tag in $(seq -f v%g "$rounds" | head -n 3); do round wide prod{1..50}; done
ratio "fifty stages at once, over fifty runs of the script" wide.ours wide.script

requests() { grep -c 'completed [A-Z]* /team/wide.git' "$home/output"; }
sleep 65
before=$(requests)
sleep 120
echo "requests of 51 stages in four intervals at rest: $(($(requests) - before))"
