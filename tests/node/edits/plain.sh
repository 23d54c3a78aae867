# shellcheck shell=bash
# The steps of a row with plain Helm or kubectl. konfidence.sh describes them. A failure of these tools is a result.

ours() { :; }
theirs() { "$@"; }
set_up() { :; }
at_rest() { :; }

attempt() { "$@" || echo 'result: failed'; }

# Returns to version 1, which is the first revision of the release.
rollback() {
    checkout 1 "TIMEOUT=$SHORT"
    if [ "$FORM" = chart ]; then
        attempt helm rollback shop 1 --namespace "$NAMESPACE"
        attempt rolled_out
    else
        attempt apply
    fi
}

release() { checkout "$@"; attempt apply; }
adopt() { release 1; }
refused() { release "$@"; }
abort() { release "$1" "value bad true; ${2:-}"; sleep 5; rollback; }
fails() { release "$@"; rollback; }
