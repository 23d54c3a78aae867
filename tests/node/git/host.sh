#!/bin/bash
# Starts the Gitea of the first argument with TLS, and lets Argo CD and Flux read from it.
set -euo pipefail
home=$KONFIDENCE_NODE/gitea
mkdir "$home"
cp "$KONFIDENCE_NODE"/tls.{crt,key} "$home"
ln -s "$1" "$home/gitea"
"$(dirname "$0")/gitea.sh" "$home" registry.test 0.0.0.0 3443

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
