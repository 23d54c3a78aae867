#!/bin/bash
# The time of `konfidence status` and of the console's table for 20 and for 200 apps, as medians of eleven alternating rounds.
#
#   versions.sh KONFIDENCE
set -euo pipefail
konfidence=$(realpath "$1") shop=$(realpath "$(dirname "$0")/shop.sh") home=$(mktemp -d) TIMEFORMAT=%R
trap 'kill $(jobs -p); wait; rm -rf "$home"' EXIT
cd "$home"
for apps in 20 200; do
    mkdir $apps
    "$shop" "$konfidence" "$home/$apps" $apps >$apps/output &
    until grep -qs ^prepared $apps/output; do kill -0 $!; sleep 2; done
done
address() { grep -oP "^$1: \K\S+" "$apps/log"; }
status() { "$konfidence" status -n shop --server "$(address ready)"; }
page() { curl -sSf --noproxy '*' "$(address console)/p/shop/versions"; }
for what in status page; do
    for _ in {1..11}; do for apps in 20 200; do { time $what >/dev/null; } 2>>$what.$apps; done; done
    for apps in 200 20; do sort -n $what.$apps | sed -n 6p; done | xargs | awk -v what=$what '{ printf "%s: %g s and %g s; ratio %.2f\n", what, $1, $2, $1 / $2 }'
done
