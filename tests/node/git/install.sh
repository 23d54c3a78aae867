#!/bin/bash
# Installs Konfidence for git, from an image with the work tree's controllers and this machine's git.
set -euo pipefail
cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
programs=("$(git --exec-path)"/git{,-remote-https})
{ printf '%s\n' "${programs[@]}"; ldd "${programs[@]}" | grep -oP '\s\K/\S+'; } | sort -u | xargs cp -L --parents -t .
install -D "${programs[0]}" bin/git
image=$KONFIDENCE_IMAGE:git-$RANDOM
node-image push "$image" /konfidence-controllers ./* "$(readlink "$KONFIDENCE_NODE/built/konfidence")-controllers"
konfidence install --git --registry "$REGISTRY" --image "$image" --ca-file "$REGISTRY_CA" --yes \
    --set replicas=1 --set 'registries.ports={443,3443}'
