# shellcheck shell=bash
# shellcheck disable=SC2154 # repository.sh sets the variables.
# The files of a repository with three apps, whose objects have the same names in both stages. With Argo CD each app has an
# Application. With Flux, cart and search share a Kustomization, and web is a HelmRelease.
apps=(cart search web)

kustomized() {
    mkdir -p "apps/$1"/{base,"$stage"}
    manifests IMAGE 600 | sed "s/web/$1/g; s|IMAGE|$REGISTRY/$project/$1|" >"apps/$1/base/all.yaml"
    echo 'resources: [all.yaml]' >"apps/$1/base/kustomization.yaml"
    printf 'resources: [../base]\nimages:\n- name: %s\n  newTag: v1 # stays\n' "$REGISTRY/$project/$1" >"apps/$1/$stage/kustomization.yaml"
}

argocd_files() {
    for app in "${apps[@]}"; do
        kustomized "$app"
        argocd_applies "$project-$app" "apps/$app/$stage" "$project" >"clusters/$stage/$app.yaml"
    done
}

flux_files() {
    kustomized cart
    kustomized search
    mkdir -p "shared/$stage" "apps/web/$stage" chart/templates
    echo "resources: [../../apps/cart/$stage, ../../apps/search/$stage]" >"shared/$stage/kustomization.yaml"
    echo '{apiVersion: v2, name: web, version: 1.0.0}' >chart/Chart.yaml
    manifests '{{ .Values.image.repository }}:{{ .Values.image.tag }}' 600 >chart/templates/all.yaml
    cat >"apps/web/$stage/release.yaml" <<END
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {namespace: $project, name: web}
spec:
  interval: 10m
  chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, namespace: flux-system, name: $project}}}
  values:
    image:
      repository: $web
      tag: v1 # stays
END
    flux_source "$project" >"clusters/$stage/source.yaml"
    flux_applies "$project" "shared/$stage" >"clusters/$stage/shared.yaml"
    flux_applies "$project-web" "apps/web/$stage" "$project" >"clusters/$stage/web.yaml"
}
