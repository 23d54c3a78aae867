#!/bin/bash
# Starts the Gitea of the first argument in $HOME, with TLS, until the shell that sources this ends. The user `team` owns all
# repositories, `bot` is Konfidence, and `ben` opens pull requests by hand.
set -euo pipefail
port=${PORT:-$((20000 + $$ % 10000))}
host=https://localhost:$port
start=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../node/git/gitea.sh")
export GIT_SSL_CAINFO=$HOME/ca.crt no_proxy=localhost,127.0.0.1
unset GIT_CONFIG_GLOBAL
ln -s "$(realpath "$1")" ~/gitea
cd ~

# Repeats a command until its output matches a pattern.
await() {
    for _ in {1..400}; do
        grep -qE -- "$1" <<<"$("${@:2}" 2>&1)" && return
        sleep 1
    done
    echo "no $1 in:" >&2
    "${@:2}" >&2
    return 1
}
# Sends a request as $AS, or else as the owner.
api() { curl -sS --fail-with-body --cacert ~/ca.crt -H "Authorization: token $(cat ~/"token${AS:+.$AS}")" -X "$1" "$host/api/v1/$2" ${3:+--json "$3"}; }
users() { unshare --user --map-user 65534 env USER=nobody ~/gitea --config ~/app.ini admin user "$@"; }
repository() {
    name=$1 url=$host/team/$1.git
    api POST user/repos "{\"name\": \"$name\", \"default_branch\": \"main\"}" >/dev/null
    for user in bot ben; do api PUT "repos/team/$name/collaborators/$user" '{"permission": "write"}'; done
    git init -qb main ~/"$name"
    cd ~/"$name"
    git remote add origin "$url"
}
# Commits and pushes. It tries again only if the branch has moved, because Konfidence may write to it at any moment.
publish() {
    git add --all
    git commit -qm "${1:-change}"
    until git push -qu origin main 2>&1 | sed /^remote:/d; do
        git fetch -q
        if git merge-base --is-ancestor origin/main HEAD; then return 1; fi
        git rebase -q origin/main
    done
}
# Protects a branch with required checks and a number of reviews. The fourth argument has the users who may still push.
protect() {
    local pushers="\"enable_push\": true, \"enable_push_whitelist\": true, \"push_whitelist_usernames\": [${4:-}]"
    api POST "repos/team/$name/branch_protections" "{\"rule_name\": \"$1\", \"enable_status_check\": true, \"status_check_contexts\": [$2],
        \"required_approvals\": $3, \"block_on_outdated_branch\": true, $pushers}" >/dev/null
}

openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=authority -keyout ca.key -out ca.crt 2>/dev/null
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE \
    -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt 2>/dev/null
"$start" "$HOME" localhost 127.0.0.1 "$port"
server=$(cat ~/pid)
trap 'kill -9 $(jobs -p) "$server" 2>/dev/null || true' EXIT
await version api GET version
for user in bot ben; do
    users create --username "$user" --email "$user@example.com" --random-password --must-change-password=false >/dev/null
    users generate-access-token --username "$user" --scopes write:repository,write:issue --raw | tail -n 1 >~/"token.$user"
done
git config --global user.name team
git config --global user.email team@example.com
git config --global http.extraHeader "Authorization: token $(cat ~/token)"
