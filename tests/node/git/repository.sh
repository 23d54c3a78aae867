#!/bin/bash
# A whole repository under promotion, with default deadlines. Konfidence and prod run on the node, and dev in the cluster of
# `second-cluster.sh`, which writes the statuses of dev's pods.
#
#   repository.sh PROJECT argocd|flux STEP[:APP]...
#
# Between `deploy onboard` and `remove`, the steps run in any order and can be repeated: each leaves its app equal in both stages.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
source "$(dirname "$0")/layout.sh"
applier=$2
poll_seconds=5
second=$KONFIDENCE_NODE/second/kubeconfig
# Each project reaches the second cluster on a port of its own, so that its link can be cut alone.
port=$((20000 + $(cksum <<<"$project" | cut -d ' ' -f 1) % 10000))

nft() { LD_LIBRARY_PATH=$(printf '%s:' "$KONFIDENCE_NODE"/debian/usr/lib/*-linux-gnu) "$KONFIDENCE_NODE/debian/usr/sbin/nft" "$@"; }
grant() {
    [ "$applier" = flux ] || set -- --allow-refresh "$@"
    konfidence cluster grant dev --from-kubeconfig "$second" --from-context second --cluster-url "https://10.99.0.1:$port" "$@"
}
# Replaces the settings of prod.
prod_has() {
    sed -i "s/^  prod:.*/  prod: {$1}/" konfidence.yaml
    git diff --quiet || { publish; setup --allow-loosening; }
}

state() { conditions "$1" "$app"; }
response() { curl -sf -m 3 "http://$(kubectl -n "$project" get service "$app" -o 'jsonpath={.spec.clusterIP}')"; }
version() { git pull -q --rebase; grep -ohP '\S+(?= # stays)' "apps/$app/$1"/*; }
has() { [ "$(version "$1")" = "$2" ] || { echo "git has $(version "$1") for $1/$app, and not $2" >&2; return 1; }; }
runs() {
    await "=$2\$" kubectl -n "$project-$1-stage" get stage "$app" -o 'jsonpath={.spec.vector}'
    [ "$1" = dev ] || await "^$2\$" response
    await '^Ready=True' state "$1"
    has "$@"
}
# Gives the controllers two readings of git in which they must not change prod.
prod_stays() { sleep 45; has prod "$1"; [ "$(response)" = "$1" ]; }
held() {
    runs dev "$tag"
    await "$1" status
    status | grep "konfidence approve $app --to prod"
}

image() (
    cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
    echo "$1" >index.html
    node-image push "$REGISTRY/$project/$app:$1" /bin/httpd,-f,-p,8080,-h,/ busybox index.html
)
# Commits a higher version than all before, and leaves it in `tag`: STAGE AUTHOR [SUFFIX].
commit() {
    git pull -q --rebase
    tag=v$(git rev-list --count HEAD)${3:-}
    image "$tag"
    sed -i "s/[^ ]* # stays/$tag # stays/" "apps/$app/$1"/*
    GIT_AUTHOR_NAME=$2 message="$1: $app $tag" publish
}
revert_dev() { git revert --no-commit "$(git log -1 --format=%H -- "apps/$app/dev")"; message="revert $app in dev" publish; }

open_requests() { api GET "repos/team/$project/pulls?state=open" | jq -r ".[] | select(.title | test(\"$app\")) | \"\(.number) \(.head.ref) \(.title)\""; }
# Waits for the pull request of `tag`, and sets `number` and `branch`.
proposed() { await " $tag\b" open_requests; read -r number branch _ < <(open_requests); }

deploy() {
    repository "$project"
    for app in "${apps[@]}"; do image v1; done
    for stage in dev prod; do mkdir -p "clusters/$stage"; "${applier}_files"; done
    publish
    kubectl create namespace "$project"
    kubectl -n "$project" create secret docker-registry login --from-file ".dockerconfigjson=$DOCKER_CONFIG/config.json"
    kubectl apply -f clusters/prod
    kubectl --kubeconfig "$second" create namespace "$project"
    kubectl --kubeconfig "$second" apply -f clusters/dev
    nft "table ip $project {
      chain pods { type nat hook prerouting priority -110; tcp dport $port dnat to 10.99.0.1:7443; }
      chain shell { type nat hook output priority -110; tcp dport $port dnat to 10.99.0.1:7443; }
      chain cut { type filter hook prerouting priority raw; }
    }"
    for app in "${apps[@]}"; do await '^v1$' response; done
}

onboard() {
    konfidence init 'apps/{app}/{stage}/*.yaml' --stages dev,prod --project "$project" --cluster dev=dev
    sed -i '/^git:/s/}$/, provider: gitea}/; s/^  prod:.*/  prod: {approval: false}/' konfidence.yaml
    publish
    grant
    setup --allow-loosening
    for app in "${apps[@]}"; do runs dev v1; runs prod v1; done
    [ -z "$(git log --author Konfidence)" ]
}

# An applier that is in the middle of a routine reconciliation confirms nothing.
doctor() { await . konfidence doctor; }

# A bot's commit reaches prod's pods, by one commit that changes one line. The other apps keep their pods.
good() {
    local base pods others=(kubectl -n "$project" get pods -l "app!=$app" -o name)
    prod_has 'approval: false'
    commit dev bot
    base=$(git rev-parse HEAD)
    pods=$("${others[@]}")
    runs prod "$tag"
    [ "$(git log --format= --numstat "$base..")" = $'1\t1\t'"$(echo "apps/$app/prod"/*)" ]
    [ "$("${others[@]}")" = "$pods" ]
    konfidence history "stage/dev/$app" | grep "${base:0:7} by bot"
}

# A bot's bad commit is named, stays in git, goes no further, and does not hold up cart.
bad() {
    local old broken
    old=$(version prod)
    prod_has 'approval: false'
    commit dev bot .666
    broken=$tag
    await "$app.*CrashLoopBackOff" status
    # Konfidence would revert a commit of its own after 90 seconds.
    sleep 90 &
    app=cart good
    wait $!
    prod_stays "$old"
    has dev "$broken"
    status | grep "$app.*CrashLoopBackOff"
    revert_dev
    runs dev "$old"
}

hotfix() {
    local fix
    prod_has 'approval: false'
    commit prod person
    fix=$tag
    runs prod "$fix"
    commit dev bot
    held "dev did not have \S+ $fix before $tag"
    prod_stays "$fix"
    status | grep "hotfix $app $fix in prod is lost"
    refuses 'nothing was approved' konfidence approve "$app" --to prod --version "$tag"
    approve -m "it has the fix"
    runs prod "$tag"
}

branch_build() {
    local old
    old=$(version prod)
    prod_has 'approval: false'
    commit dev bot -fix-login
    held "$tag is not a plain release number like the current version, $old"
    prod_stays "$old"
    good
}

# A person's revert in dev closes the pull request for prod.
revert() {
    local old
    old=$(version prod)
    prod_has 'pullRequest: true'
    commit dev bot
    proposed
    api GET "repos/team/$project/pulls/$number" | jq -r .body | grep -zP "(?s)$old. → .$tag.*dev.*has run for.*by .bot.*Not examined"
    revert_dev
    await '^$' open_requests
    runs dev "$old"
    runs prod "$old"
    [ -z "$(open_requests)" ]
}

# A pull request with added configuration outlasts a newer candidate. A rollback closes it with a comment, and keeps its branch.
amended() {
    local old added request
    old=$(version prod)
    prod_has 'pullRequest: true'
    commit dev bot
    proposed
    merge "$number" squash
    runs prod "$tag"
    commit dev bot
    proposed
    request=$(open_requests)
    added=$(api POST "repos/team/$project/contents/config/$tag.env" "{\"branch\": \"$branch\", \"content\": \"$(base64 <<<CACHE=on)\"}" | jq -r .commit.sha)
    commit dev bot
    runs dev "$tag"
    prod_stays "$(version prod)"
    [ "$(open_requests)" = "$request" ]
    status | grep "pulls/$number"
    konfidence rollback "stage/prod/$app" -m "a test"
    await 'Konfidence has closed this pull request' api GET "repos/team/$project/issues/$number/comments"
    api GET "repos/team/$project/pulls/$number" | jq -e '.state == "closed" and (.merged | not)'
    git ls-remote origin "$branch" | grep "$added"
    tag=$old proposed
    merge "$number" merge
    runs prod "$old"
    commit dev bot
    proposed
    merge "$number" merge
    runs prod "$tag"
}

# The link drops all packets for longer than the soak, which then begins again.
cut_link() {
    local old restored soak=90
    old=$(version prod)
    prod_has 'approval: false'
    kubectl apply -f - <<END
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: $project, name: soak}, spec: {
  target: {landscape: prod}, gates: [{name: soak, servedIn: [{landscape: dev, for: ${soak}s}]}]}}
END
    commit dev bot
    runs dev "$tag"
    await 'gate soak is closed' status
    nft add rule ip "$project" cut tcp dport "$port" drop
    await '^Ready=Unknown.*does not answer' state dev
    sleep $((soak - 45))
    prod_stays "$old"
    status | grep 'does not answer'
    state prod | grep '^Ready=True'
    restored=$EPOCHSECONDS
    nft flush chain ip "$project" cut
    runs prod "$tag"
    (($(git log -1 --format=%ct -- "apps/$app/prod") >= restored + soak))
    konfidence lift policy/soak
}

# A token with the shortest possible life expires while the controllers use it.
expired_token() {
    local old
    old=$(version prod)
    prod_has 'approval: false'
    grant --duration 10m
    sleep 540
    state dev | grep '^Ready=True'
    await '^Ready=Unknown.*refuses the token.*konfidence cluster grant' state dev
    refuses 'konfidence cluster grant' konfidence doctor
    commit dev bot
    prod_stays "$old"
    grant
    runs prod "$tag"
    doctor
}

admission() {
    local promotion reserved='reserved for the Konfidence controllers'
    promotion=$(kubectl -n "$project" get vectorpromotions -o name | tail -n 1)
    refuses "$reserved" kubectl -n "$project" annotate --overwrite "$promotion" 'konfidence.cloud/adoption={}'
    kubectl -n "$project" get "$promotion" -o json |
        jq 'del(.status) | .metadata |= {namespace, name: "by-hand", annotations: {"konfidence.cloud/adoption": "{}"}}' |
        refuses "adoption from git.*$reserved" kubectl create -f -
    refuses "$reserved" kubectl -n "$project-prod-stage" annotate --overwrite stage "$app" 'konfidence.cloud/in-git={}'
}

# A freeze closes the status of a person's pull request, with the roles that the chart gives the controllers.
persons_request() {
    local head
    grep -q gateAllPullRequests konfidence.yaml || { sed -i 's/provider: gitea/&, gateAllPullRequests: true/' konfidence.yaml; publish; setup; }
    konfidence freeze landscape/prod -m stocktaking
    git checkout -qb "by-hand-$app"
    sed -i 's/[^ ]* # stays/v0 # stays/' "apps/$app/prod"/*
    git commit -qam "Change $app"
    git push -q origin HEAD
    head=$(git rev-parse HEAD)
    git checkout -q main
    api POST "repos/team/$project/pulls" "{\"title\": \"By hand\", \"head\": \"by-hand-$app\", \"base\": \"main\"}" >/dev/null
    await '"pending".*stocktaking' api GET "repos/team/$project/commits/$head/status"
    konfidence unfreeze landscape/prod
    await '"success".*v0 has not run in dev' api GET "repos/team/$project/commits/$head/status"
}

layout() {
    local image
    image=$(kubectl -n konfidence-system get deployments -o 'jsonpath={.items[0].spec.template.spec.containers[0].image}')
    konfidence install --git --yes --image "$image" --set "layout=$app"
}

without_controllers() {
    kubectl -n konfidence-system scale deployment --all --replicas 0
    await 'the domain git does not run' sh -c '! konfidence doctor'
    kubectl -n konfidence-system scale deployment --all --replicas 1
    doctor
}

# Removes the project and its workloads, so that they do not slow later tests down.
remove() {
    for stage in prod dev; do kubectl -n "$project-$stage-stage" delete stages --all --timeout 5m; done
    kubectl delete -f clusters/prod
    kubectl -n flux-system delete gitrepository "$project" --ignore-not-found
    kubectl --kubeconfig "$second" delete -f clusters/dev
    kubectl --kubeconfig "$second" delete namespace "$project" --timeout 5m
    kubectl delete namespace "$project"{,-dev-stage,-prod-stage} --ignore-not-found --timeout 5m
    nft delete table ip "$project"
}

[ "$3" = deploy ] || cd "$KONFIDENCE_NODE/gitea/$project"
trap '[ $? = 0 ] || konfidence status -n "$project"' EXIT
for scenario in "${@:3}"; do
    step "$project: $scenario"
    IFS=: read -r action app <<<"$scenario"
    $action
done
step "$project: passed"
