#!/bin/bash
# What the file that `init` writes does about a bad version, and that it leaves good releases alone.
#
#   defaults.sh PROJECT argocd|flux CASE
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
applier=$2
case=$3
stages=(dev prod)
[ "$case" != sibling ] || stages=(dev eu us)
apps=(web)
[ "$case" != database ] || apps=(web cart)
poll_seconds=5

# Pushes an image that runs a script before it serves for good. `serve SECONDS` serves, and then crashes.
# shellcheck disable=SC2016 # The image's shell reads the variable.
image() {
    printf '%s\n' 'serve() { timeout "$1" httpd -f -p 8080 -h /; exit 137; }' "$2" 'exec httpd -f -p 8080 -h /' >run
    echo "$1" >index.html
    node-image push "$web:$1" /bin/sh,/run busybox index.html run
}
has() { git pull -q --rebase; grep -q "newTag: $2\$" "apps/web/$1/kustomization.yaml"; }
gets() { await '' has "$1" "$2"; }
release() { git pull -q --rebase; sed -i "s/newTag: .*/newTag: $1/" apps/web/dev/kustomization.yaml; publish; }
approve() { await '' konfidence approve web --to "$1" --version "$2" "${@:3}"; }
in_prod() { release "$1"; approve prod "$1"; gets prod "$1"; await "^web +$1 +$1\$" status; }
never_reverted() { git pull -q --rebase; [ -z "$(git log --grep 'revert to' --grep 'roll back to')" ]; }

cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
# shellcheck disable=SC2016 # The image's shell reads the variables.
{
    image 1.0.0 ''
    case $case in
    late | sibling) image 1.1.0 '[ "$STAGE" = dev ] || [ "$STAGE" = us ] || serve 40' ;;
    early) image 1.1.0 'serve 60' ;;
    good) image 1.1.0 'sleep 100'; image 1.1.1 '' ;;
    busy) for minor in {1..6}; do image "1.$minor.0" ''; done ;;
    database) image 1.1.0 'httpd -p 8080 -h /; while [ -z "$DATABASE" ] || timeout 3 wget -q -O /dev/null "http://$DATABASE"; do sleep 2; done; exit 1' ;;
    esac
}
repository "$project"
trap '[ $? = 0 ] || konfidence status -n "$project"' EXIT
for stage in "${stages[@]}"; do
    namespace "$stage"
    address=
    if [ "$case$stage" = databaseprod ]; then
        manifests "$web:1.0.0" 600 | sed 's/name: web/name: db/; s/app: web/app: db/g' | kubectl -n "$project-prod" apply -f -
        kubectl -n "$project-prod" rollout status deployment db
        address=$(kubectl -n "$project-prod" get service db -o 'jsonpath={.spec.clusterIP}')
    fi
    for app in "${apps[@]}"; do
        mkdir -p "apps/$app/$stage"
        manifests "$web" 600 | sed "s/name: web/name: $app/; s/app: web/app: $app/g
            s/readinessProbe/env: [{name: STAGE, value: $stage}, {name: DATABASE, value: '$address'}], &/" >"apps/$app/$stage/all.yaml"
        tag=1.0.0
        [ "$app" = web ] || tag=1.1.0
        printf 'resources: [all.yaml]\nimages:\n- name: %s\n  newTag: %s\n' "$web" "$tag" >"apps/$app/$stage/kustomization.yaml"
    done
done
publish
for stage in "${stages[@]}"; do
    for app in "${apps[@]}"; do "${applier}_applies" "$project-$app-$stage" "apps/$app/$stage" "$project-$stage" | kubectl apply -f -; done
done
for stage in "${stages[@]}"; do await '^1.0.0$' answer "$stage"; done
konfidence init 'apps/{app}/{stage}/kustomization.yaml' --stages "$(IFS=,; echo "${stages[*]}")" --project "$project"
[ "$case" != sibling ] || sed -i 's/^  "\?us"\?:.*/  us: {from: dev}/' konfidence.yaml
[ "$case" != busy ] || sed -i 's/^  prod:.*/  prod: {approval: false}/' konfidence.yaml
publish
setup
await '^web( +1.0.0)+$' status

case $case in
late)
    step "a version that ends every 40 seconds in prod is reverted"
    in_prod 1.1.0
    step "it is active"
    gets prod 1.0.0
    await '^1.0.0$' answer prod
    status | grep 'has failed in prod'
    ;;
early)
    step "a version that crashes in dev after a minute goes no further, although it is approved"
    release 1.1.0
    approve prod 1.1.0
    await 'web in dev: .*(has crashed|CrashLoopBackOff)' status
    sleep 150
    has prod 1.0.0
    ;;
sibling)
    step "a version that has failed in eu stays out of us"
    konfidence freeze landscape/us -m night
    release 1.1.0
    approve us 1.1.0
    approve eu 1.1.0
    gets eu 1.1.0
    gets eu 1.0.0
    konfidence unfreeze landscape/us
    await 'web in us: .*has failed in eu' status
    has us 1.0.0
    ;;
good)
    step "a slow start, an eviction and more replicas are no failure"
    release 1.1.0
    approve prod 1.1.0 -m '1.1.0 is urgent'
    gets prod 1.1.0
    await '^web +1.1.0 +1.1.0$' status
    pod=$(kubectl -n "$project-prod" get pods -o 'jsonpath={.items[0].metadata.name}')
    echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$pod\"}}" |
        kubectl create --raw "/api/v1/namespaces/$project-prod/pods/$pod/eviction" -f -
    kubectl -n "$project-prod" scale deployment web --replicas 2
    kubectl -n "$project-prod" rollout status deployment web
    step "a fix follows within the watch"
    release 1.1.1
    approve prod 1.1.1 -m '1.1.1 is the fix'
    await '^1.1.1$' answer prod
    never_reverted
    ;;
busy)
    step "a new version every minute does not starve prod"
    for minor in {1..6}; do release "1.$minor.0"; sleep 60; done
    git pull -q --rebase
    (($(git log --oneline --author Konfidence | wc -l) >= 2))
    gets prod 1.6.0
    never_reverted
    ;;
database)
    step "a database that fails for all apps reverts none"
    in_prod 1.1.0
    kubectl -n "$project-prod" scale deployment db --replicas 0
    await 'does not revert it, because the app cart has begun to fail too' status
    never_reverted
    ;;
esac

konfidence teardown "$project" --yes
step "$project: passed"
