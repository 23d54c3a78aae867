#!/bin/bash
# The time of `konfidence status`, of the console's pages and of the API's routes for 20 and for 200 apps, as medians of 21 alternating rounds.
#
#   [SIZES="20 200"] versions.sh KONFIDENCE      or with the program in the variable KONFIDENCE
set -euo pipefail
konfidence=$(realpath "${1:-$KONFIDENCE}") shop=$(realpath "$(dirname "$0")/shop.sh") home=$(mktemp -d) TIMEFORMAT=%R
read -r few many <<<"${SIZES:-20 200}"
trap 'kill $(jobs -p); wait; rm -rf "$home"' EXIT
cd "$home"
for apps in "$few" "$many"; do
    mkdir "$apps"
    "$shop" "$konfidence" "$home/$apps" "$apps" >"$apps/output" &
    until grep -qs ^prepared "$apps/output"; do kill -0 $!; sleep 2; done
done
address() { grep -oP "^$1: \K\S+" "$apps/log"; }
# curl measures the request itself, because its own start would hide the difference.
get() { curl -sSf --noproxy '*' -o /dev/null -w '%{time_total}\n' "$(address console)$1"; }

# Each of these prints its seconds.
status() { { time "$konfidence" status -n shop --server "$(address ready)" >/dev/null; } 2>&1; }
page() { get /p/shop/versions; }
app_page() { get /p/shop/apps/postgres; }
versions_route() { get /konfidence/v1/projects/shop/versions; }
candidates_route() { get /konfidence/v1/projects/shop/apps/postgres/stages/prod/candidates; }
for what in status page app_page versions_route candidates_route; do
    for _ in {1..21}; do for apps in "$few" "$many"; do $what >>"$what.$apps"; done; done
    for apps in "$many" "$few"; do sort -n "$what.$apps" | sed -n 11p; done | xargs | awk -v what=$what '{ printf "%s: %g s and %g s; ratio %.2f\n", what, $1, $2, $1 / $2 }'
done
