# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # The pod expands one variable, and team.sh sets the others.
# An ordinary chart with Kubernetes' defaults: two services, a worker without replicas, a CronJob and a migration hook.
# `chart APPLIER STAGE...` has it deployed by `argocd`, by a HelmRelease with `values`, or by one with `valuesFrom`.
components=(web cart worker report migrate)

chart_images() {
    cd "$(mktemp -d -p "$KONFIDENCE_NODE")" || return
    local tag name serve='/bin/sh,-c,[ -z $BROKEN ] && exec httpd -f -p 8080 -h /'
    for tag in v1 v2 v3; do
        rm -f index.html; echo $tag >index.html
        for name in web cart worker; do node-image push "$REGISTRY/$project/$name:$tag" "$serve" busybox index.html; done
        for name in report migrate; do node-image push "$REGISTRY/$project/$name:$tag" /bin/true busybox; done
    done
    # This image crashes again and again once the test has created a file. A pod keeps /dev/shm when its container restarts.
    node-image push "$web:late" '/bin/sh,-c,httpd -p 8080 -h /; until [ -e /dev/shm/crash ]; do sleep 1; done; sleep 30; exit 1' busybox index.html
    node-image push "$web:unready" /bin/sleep,3600 busybox
    node-image push "$web:unplaced" /bin/true busybox
    for name in web worker migrate; do node-image push "$REGISTRY/$project/$name:crashes" /bin/false busybox; done
}

chart_templates() {
    mkdir -p chart/templates
    echo '{apiVersion: v2, name: shop, version: 1.0.0}' >chart/Chart.yaml
    cat >chart/templates/all.yaml <<'END'
{{- define "container" }}{name: main, image: "{{ .image.repository }}:{{ .image.tag }}"{{ end }}
{{- range $name, $replicas := dict "web" 2 "cart" 1 "worker" 0 }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}}
spec: {replicas: {{ $replicas }}, selector: {matchLabels: {app: {{ $name }}}}, template: {metadata: {labels: {app: {{ $name }}}}, spec: {
  {{ if eq (get $.Values $name).image.tag "unplaced" }}nodeSelector: {absent: node},{{ end }}
  imagePullSecrets: [{name: login}], containers: [{{ template "container" (get $.Values $name) }},
  env: [{name: BROKEN, value: "{{ (get $.Values $name).broken }}"}], readinessProbe: {tcpSocket: {port: 8080}}}]}}}
{{- if $replicas }}
---
{apiVersion: v1, kind: Service, metadata: {name: {{ $name }}}, spec: {selector: {app: {{ $name }}}, ports: [{port: 80, targetPort: 8080}]}}
{{- end }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec: {schedule: '0 0 29 2 *', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, imagePullSecrets: [{name: login}],
  containers: [{{ template "container" .Values.report }}}]}}}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}}
spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never, imagePullSecrets: [{name: login}], containers: [{{ template "container" .Values.migrate }}}]}}}
END
}

chart_values() {
    local name
    for name in "${components[@]}"; do printf '%s:\n  image:\n    repository: %s\n    tag: v1 # stays\n' "$name" "$REGISTRY/$project/$name"; done
}

helm_release() {
    cat <<END
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: shop}
spec:
  interval: 1m
  chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, namespace: flux-system, name: $project}}}
END
}

chart() {
    local stage options=()
    chart_images
    repository "$project"
    chart_templates
    for stage in "${@:2}"; do
        mkdir "$stage"
        namespace "$stage"
        options+=(--git "$stage=$stage/values.yaml")
        [ "$1" = argocd ] || options+=(--observe "$stage=HelmRelease/$project-$stage/shop")
        case $1 in
        argocd) chart_values >"$stage/values.yaml" ;;
        values) { helm_release; echo '  upgrade: {remediation: {retries: 3}}'; echo '  values:'; chart_values | sed 's/^/    /'; } >"$stage/values.yaml" ;;
        valuesFrom)
            chart_values >"$stage/values.yaml"
            { helm_release; echo '  valuesFrom: [{kind: ConfigMap, name: values}]'; } >"$stage/release.yaml"
            echo '{resources: [release.yaml], configMapGenerator: [{name: values, files: [values.yaml]}], generatorOptions: {disableNameSuffixHash: true}}' \
                >"$stage/kustomization.yaml" ;;
        esac
    done
    publish
    for stage in "${@:2}"; do
        if [ "$1" = argocd ]; then
            argocd_applies "$project-$stage" chart | sed "s|targetRevision: main|&, helm: {valueFiles: [../$stage/values.yaml]}|"
        else
            flux_applies "$project-$stage" "$stage"
        fi | kubectl apply -f -
    done
    for stage in "${@:2}"; do await '^v1$' answer "$stage"; done
    konfidence init --registry "$REGISTRY/$project" "${options[@]}"
    setup
    for stage in "${@:2}"; do await '^Ready=True' conditions "$stage"; done
}
