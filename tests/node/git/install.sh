#!/bin/bash
# Installs Konfidence for git, from an image with the work tree's controllers and the pinned git.
#
#   install.sh FOLDER [--no-registry]
#
# FOLDER is written by `cargo xtask image --git-files FOLDER`.
set -euo pipefail
files=$(realpath "${1:?name the folder with the files of git}")
options=(--registry "$REGISTRY" --ca-file "$REGISTRY_CA")
[ "${2:-}" != --no-registry ] || options=()
cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
# A copy, because node-image hard-links the files and then overwrites libc with the one that the controllers need.
cp -R "$files"/. .
# The real image has all time zones.
install -D {/,}usr/share/zoneinfo/Europe/Berlin
image=$KONFIDENCE_IMAGE:git-$RANDOM
node-image push "$image" /konfidence-controllers ./* "$(readlink "$KONFIDENCE_NODE/built/konfidence")-controllers"
konfidence install --git "${options[@]}" --image "$image" --yes \
    --set replicas=1 --set 'registries.ports={443,3443}' --set domains.git.autoJoin=true \
    --set domains.policy.servers.main=http://10.99.0.1:9090
