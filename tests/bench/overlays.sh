#!/bin/bash
# The time of `konfidence impact --base` with one changed overlay among 200, and with that overlay alone, as medians of 21 alternating rounds.
#
#   overlays.sh KONFIDENCE
set -euo pipefail
konfidence=$(realpath "$1") sample=$(realpath "$(dirname "$0")/../../examples/impact/running.yaml") home=$(mktemp -d) TIMEFORMAT=%R
trap 'rm -rf "$home"' EXIT
for count in 1 200; do
    git init -qb main "$home/$count"
    cd "$home/$count"
    for app in $(seq -f app%g $count); do
        mkdir -p "$app"/{base,prod}
        cp "$sample" "$app/base/$app.yaml"
        echo "resources: [$app.yaml]" >"$app/base/kustomization.yaml"
        printf 'namespace: %s\nresources: [../base]\n' "$app" >"$app/prod/kustomization.yaml"
    done
    git add .
    git -c user.name=team -c user.email=team@example.com commit -qm begin
    echo 'replicas: [{name: web, count: 7}]' >>app1/prod/kustomization.yaml
done
for _ in {1..21}; do for count in 1 200; do
    cd "$home/$count"
    { time "$konfidence" impact --base main >../output; } 2>>../times.$count
    grep -q '~ Deployment web' ../output
done; done
for count in 200 1; do sort -n ../times.$count | sed -n 11p; done | xargs | awk '{ printf "%g s and %g s; ratio %.2f\n", $1, $2, $1 / $2 }'
