#!/bin/bash
# Starts Flagger and Argo Rollouts from a folder, beside the kubelet. They end with the node.
set -euo pipefail
cd "$(mktemp -d -p "$KONFIDENCE_NODE")"
cp "$1"/crds/*.yaml .
cat >kustomization.yaml <<'END'
resources: [flagger.yaml, argo-rollouts.yaml]
namespace: argo-rollouts
patches:
- target: {kind: Deployment}
  patch: '{$patch: delete, kind: Deployment, metadata: {name: any}}'
END
kubectl create namespace argo-rollouts
kubectl apply --server-side -k .
kubectl wait crd --all --for condition=Established

admin=$KONFIDENCE_NODE/admin.kubeconfig
setsid "$1/flagger" -kubeconfig "$admin" -mesh-provider kubernetes -metrics-server http://127.0.0.1:1 -port 18080 \
    -control-loop-interval 2s &>"$KONFIDENCE_NODE/log/flagger.log" </dev/null &
POD_NAMESPACE=argo-rollouts setsid "$1/argo-rollouts" --kubeconfig "$admin" --leader-elect=false --metricsPort 18090 \
    --healthzPort 18091 &>"$KONFIDENCE_NODE/log/argo-rollouts.log" </dev/null &
