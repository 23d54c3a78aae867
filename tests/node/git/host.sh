#!/bin/bash
# Starts the Gitea of the first argument with TLS, and lets Argo CD and Flux read from it.
set -euo pipefail
home=$KONFIDENCE_NODE/gitea
mkdir "$home"
cp "$KONFIDENCE_NODE"/tls.{crt,key} "$home"
cat >"$home/app.ini" <<END
WORK_PATH = $home
[server]
PROTOCOL = https
DOMAIN = registry.test
HTTP_PORT = 3443
CERT_FILE = $home/tls.crt
KEY_FILE = $home/tls.key
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
END
# Gitea refuses to run as root.
gitea=(unshare --user --map-user 65534 env USER=nobody "HOME=$home" "$1" --config "$home/app.ini")
"${gitea[@]}" migrate >/dev/null
"${gitea[@]}" admin user create --username team --random-password --email team@example.com >/dev/null
"${gitea[@]}" admin user generate-access-token --username team --scopes all --raw | tail -n 1 >"$home/token"
setsid "${gitea[@]}" web &>"$KONFIDENCE_NODE/log/gitea.log" </dev/null &

# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/common.sh"
git config --global user.name team
git config --global user.email team@example.com
git config --global http.extraHeader "Authorization: token $KONFIDENCE_GIT_TOKEN"
await version api GET version

cp "$REGISTRY_CA" "$KONFIDENCE_NODE/log/argocd/registry.test"
kubectl -n flux-system create secret generic gitea --from-file "$REGISTRY_CA"
kubectl apply -f - <<END
{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {namespace: argocd, name: default},
 spec: {sourceRepos: ['*'], destinations: [{server: '*', namespace: '*'}]}}
END
