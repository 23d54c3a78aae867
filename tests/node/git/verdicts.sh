#!/bin/bash
# The verdict on good and bad releases of an ordinary chart, with default deadlines.
#
#   verdicts.sh PROJECT APPLIER SCENARIO...
#
# What the applier reports in each scenario is written to `log/recordings` in the node's folder. The simulated appliers of
# `konfidence-sdk/tests/git` are checked against a copy of that.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/team.sh" "$1"
source "$(dirname "$0")/chart.sh"
applier=$2
versions=values.yaml

ready() { await '^Ready=True' conditions dev; }
# Fails if more seconds than the first argument have passed since `began`.
within() { echo "$2 after $((SECONDS - began)) s"; ((SECONDS - began <= $1)); }
# Waits for the first pod of the release to fail, has the stage name that in time, and git get the active version again.
is_reverted_for() {
    await 'Error|CrashLoop|ImagePull' kubectl -n "$project-dev" get pods
    began=$SECONDS
    await "$1" status
    within 30 "$1 is named"
    await "revert to" api GET "repos/team/$project/commits?limit=1"
    within 180 "it is reverted"
    # Helm waits for its own timeout of five minutes before it takes the revert.
    await '^Returned=True' conditions dev || await '^Returned=True' conditions dev
}

good() { konfidence push --image web=v2 --wait; }

without_pods() {
    konfidence push --image worker=v2 --wait
    konfidence push --image report=v2 --wait
    konfidence push --image migrate=v2
    if [ "$applier" = argocd ]; then
        await "argocd app sync $project-dev" conditions dev
        kubectl -n argocd patch application "$project-dev" --type merge -p '{"operation": {"sync": {}}}'
    fi
    await 'migrate v2' api GET "repos/team/$project/commits?limit=1"
    ready
}

crash() {
    konfidence push --image web=crashes
    is_reverted_for CrashLoopBackOff
}

pull() {
    konfidence promote to-dev git//versions:cart=v1,migrate=v1,report=v1,web=absent,worker=v1
    is_reverted_for ImagePullBackOff
}

# The applier only says that it waits, and these releases stay under way.
unready() {
    konfidence push --image web=unready
    await 'the pod web-.*readiness or startup probe' status
}

unplaced() {
    konfidence push --image web=unplaced
    await 'the pod web-.*node affinity/selector' status
}

hook() {
    konfidence push --image migrate=crashes --image cart=v2
    await 'aborted.*migrate' conditions dev
    [ "$applier" != values ] || (($(kubectl -n "$project-dev" get helmrelease shop -o 'jsonpath={.status.upgradeFailures}') < 4))
    await '^Returned=True' conditions dev
}

colleague() {
    git pull -q --rebase
    sed -i 's/^\( *\)web:/&\n\1  broken: always/' dev/values.yaml
    git commit -qam "tune the web server"
    git push -q
    konfidence push --image web=v3
    await "Ready=False.*$(git rev-parse --short=7 HEAD) by team .tune the web server" conditions dev
}

undo() {
    kubectl -n "$project-dev" rollout undo deployment/web
    await 'Deployment.*/web runs web v1, but git has v2' status
    await '^Ready=False' conditions dev
    kubectl -n "$project-dev" rollout undo deployment/web
    ready
}

stateful() {
    git pull -q --rebase
    cat >chart/templates/queue.yaml <<'END'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: queue}
spec: {updateStrategy: {type: RollingUpdate}, selector: {matchLabels: {app: queue}}, template: {metadata: {labels: {app: queue}}, spec: {
  terminationGracePeriodSeconds: 1, imagePullSecrets: [{name: login}], containers: [{{ template "container" .Values.worker }}, readinessProbe: {tcpSocket: {port: 8080}}}]}}}
END
    publish
    konfidence push --image worker=v2 --wait
    konfidence push --image worker=crashes
    await "kubectl -n $project-dev delete pod queue-0" conditions dev
    kubectl -n "$project-dev" delete pod queue-0
    await '^Returned=True' conditions dev
    step "with OnDelete, a release waits for its first pod"
    git pull -q --rebase
    sed -i 's/type: RollingUpdate/type: OnDelete, rollingUpdate: null/' chart/templates/queue.yaml
    publish
    konfidence push --image worker=v3
    await '^Ready=False.*delete one of its pods' conditions dev
    kubectl -n "$project-dev" delete pod queue-0
    ready
}

late() {
    kubectl apply -f - <<END
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: $project, name: soak}, spec: {
  target: {landscape: prod, stages: [prod]}, gates: [{name: soak, servedIn: [{landscape: dev, name: dev, for: 3m}]}]}}
END
    vector=$(konfidence push --image web=late --wait)
    began=$SECONDS
    for pod in $(kubectl -n "$project-dev" get pods -o 'custom-columns=NAME:.metadata.name,IMAGE:.spec.containers[0].image' | awk '/web:late/ {print $1}'); do
        kubectl -n "$project-dev" exec "$pod" -- /bin/sh -c ': >/dev/shm/crash'
    done
    approve -m "releases $vector, even if it is down"
    await '^Ready=False.*(crashed|CrashLoopBackOff)' conditions dev
    # The stage is ready again only with the version that the watch has brought back.
    ready || ready
    conditions dev | grep '^Returned=True.*web=v1'
    while ((SECONDS - began < 240)); do sleep 3; done
    git pull -q --rebase
    [ -z "$(git log --oneline -S 'tag: late' prod)" ]
    step "a good release then goes from dev to prod"
    konfidence push --image web=v2 --image cart=v2 --image migrate=v2 --wait
    approve
    await '^v2$' answer prod || await '^v2$' answer prod
    await '^Ready=True' conditions prod
}

if [ "$3" = late ]; then chart "$applier" dev prod; else chart "$applier" dev; fi
mkdir -p "$KONFIDENCE_NODE/log/recordings"
if [ "$applier" = argocd ]; then
    observed=(-n argocd application "$project-dev")
    shape='{.status.sync.status},{.status.health.status},{.status.operationState.phase},{.status.operationState.retryCount}'
else
    observed=(-n "$project-dev" helmrelease shop)
    shape=$(printf '{.status.conditions[?(@.type=="%s")].reason},' Ready Stalled Remediated)'{.status.upgradeFailures}'
fi
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
for scenario in "${@:3}"; do
    step "$project: $scenario"
    kubectl get "${observed[@]}" --watch -o "jsonpath=$shape{\"\n\"}" >"$KONFIDENCE_NODE/log/recordings/$applier-$scenario" &
    $scenario
    kill $!
done
