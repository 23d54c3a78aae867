#!/bin/bash
# In each project of `releases.sh`, an image crashes while the git server is down.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
another_writer
for project; do konfidence push --project "$project" --image web=crashes; done
for project; do await crashes kubectl -n "$project-dev" get deployment web -o wide; done
kill -9 "$(cat "$KONFIDENCE_NODE/gitea/pid")"
for project; do await 'the failed version still runs.*is not available' conditions dev; done
"$(dirname "$0")/gitea.sh" "$KONFIDENCE_NODE/gitea"
for project; do
    await '^Returned=True' conditions dev
    serves dev v6
done
# Each git that has failed meanwhile had a helper, which became a child of the controllers.
await '^0$' sh -c "grep -ls '(git[a-z-]*) Z' /proc/[0-9]*/stat | wc -l"
