# shellcheck shell=bash
# shellcheck disable=SC2154 # gitea.sh and the script that sources this set the variables.
# The chart on an API server without a node. Processes stand in for its pod and for Argo CD, beside a real Prometheus.
sink=$((port + 1)) metrics=$((port + 2)) prometheus=$((port + 3))
trap 'kill -9 $(jobs -p) "$(cat ~/pid)" 2>/dev/null || true' EXIT

chart() {
    local roles=()
    [ ! -e ~/roles.yaml ] || roles=(--values ~/roles.yaml)
    helm template konfidence "$hosts/../../deploy/chart" --namespace konfidence-system "${roles[@]}" --set image.repository=konfidence \
        --set "domains.git.enabled=true,domains.notification.enabled=true,domains.notification.hosts={127.0.0.1:$sink}" "$@"
}

install() {
    kubectl create namespace konfidence-system --dry-run=client -o yaml | kubectl apply -f - >/dev/null
    chart | kubectl apply --server-side -f - >/dev/null
    kubectl wait crds --all --for condition=Established >/dev/null
}

# Runs the binary with the arguments and the ServiceAccount of the chart's Deployment.
start_controllers() {
    local arguments
    mapfile -t arguments < <(kubectl -n konfidence-system get deployment konfidence-controllers -o json | jq -r '.spec.template.spec.containers[0].args[]')
    kubectl config view --raw --flatten -o json |
        jq --arg token "$(kubectl -n konfidence-system create token konfidence-controllers)" '.users[].user = {token: $token}' >~/account
    KUBECONFIG=~/account KONFIDENCE_LISTEN=127.0.0.1:$metrics POD_NAMESPACE=konfidence-system KONFIDENCE_GIT_INTERVAL=${interval:-5} \
        konfidence-controllers "${arguments[@]}" &>>~/controllers.log &
    controllers=$!
}

stop_gitea() { kill "$(cat ~/pid)"; await refused eval 'api GET version || echo refused'; }
start_gitea() { "$start" "$HOME"; await version api GET version; }

# Syncs each commit at once, which is before Konfidence's next poll. A sync fails if ~/failing names it.
argocd() {
    local head seen='' file stage app tag phase
    in_main() { git -C ~/data/gitea-repositories/team/shop.git "$@"; }
    while sleep 0.3; do
        head=$(in_main rev-parse main)
        [ "$head" != "$seen" ] || continue
        for file in $(in_main ls-tree -r --name-only "$head" dev staging prod); do
            stage=${file%/*} app=$(basename "$file" .yaml) tag=$(in_main show "$head:$file" | grep -oP 'tag: \K[^}]*') phase=Succeeded
            ! grep -qsx "$app-$stage $tag" ~/failing || phase=Failed
            cat <<END
---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {namespace: argocd, name: $app-$stage},
 spec: {source: &source {repoURL: "$url", targetRevision: main}, destination: {name: in-cluster}, syncPolicy: {automated: {}}},
 status: {sync: {status: Synced, revision: "$head", comparedTo: {source: *source}}, health: {status: Healthy}, summary: {images: ["$app:$tag"]},
          operationState: {phase: $phase, startedAt: "$tag", syncResult: {revision: "$(in_main log -1 --format=%H "$head" -- "$file")"}}}}
END
        done | kubectl apply --server-side -f - >/dev/null && seen=$head
    done
}

# Starts Argo CD's stand-in, for four apps in three stages.
start_argocd() {
    kubectl create namespace argocd
    kubectl apply -f - <<END
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: applications.argoproj.io},
 spec: {group: argoproj.io, scope: Namespaced, names: {kind: Application, plural: applications},
        versions: [{name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
END
    argocd &
    await '^12$' eval 'kubectl -n argocd get applications -o name | wc -l'
}

# Starts Prometheus with the chart's alerts. Their times are shorter, and promtool tests the real ones.
start_monitoring() {
    chart --set monitoring.alerts=true --show-only templates/monitoring.yaml |
        sed -n '/^spec:/,$ {/^spec:/d; s/for: [1-9].*/for: 20s/; s/\[15m\]/[30s]/; p}' >~/alerts.yaml
    cat >~/prometheus.yaml <<END
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [alerts.yaml]
scrape_configs: [{job_name: konfidence, static_configs: [{targets: ["127.0.0.1:$metrics"], labels: {namespace: konfidence-system}}]}]
END
    prometheus --config.file ~/prometheus.yaml --storage.tsdb.path ~/series --web.listen-address "127.0.0.1:$prometheus" &>~/prometheus.log &
}

query() { curl -sSf "http://127.0.0.1:$prometheus/api/v1/query" --data-urlencode "query=$1" | jq -r '.data.result[0].value[1]'; }
# Prints each alert about git that fires, with its repository and its cause.
alerts() {
    curl -sSf "http://127.0.0.1:$prometheus/api/v1/alerts" | jq -r '[.data.alerts[] | select(.state == "firing").labels
        | select(.alertname | test("Git|Rollback|Return")) | [.alertname[10:], .repository, .cause] | join(" ") | sub(" +$"; "")] | .[], (select(length == 0) | "none")'
}

# Has the project's notices written to ~/messages, one on each line.
notify() {
    touch ~/messages
    perl -MIO::Socket::INET -e '
        $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ARGV[0]", Listen => 5, ReuseAddr => 1);
        while ($client = $server->accept) {
            while (($line = <$client>) =~ /\S/) { $length = $1 if $line =~ /^content-length: (\d+)/i }
            read $client, $body, $length;
            print $client "HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n";
            close $client;
            syswrite STDOUT, "$body\n";
        }' "$sink" > >(jq -c --unbuffered '.data.notices[]' >>~/messages) &
    kubectl -n shop create secret generic hook --from-literal "url=http://127.0.0.1:$sink" --from-literal "signingSecret=whsec_$(openssl rand -base64 32)"
    kubectl apply -f - <<END
---
{apiVersion: konfidence.cloud/v1alpha1, kind: Notifier, metadata: {namespace: shop, name: hook}, spec: {type: Webhook, secretRef: {name: hook}, events: [Failed]}}
END
}

namespaces=(shop shop-{dev,staging,prod}-stage)

# Saves what docs/backup.md lists, as a tool does that keeps no status.
back_up() {
    {
        kubectl get namespaces "${namespaces[@]}" -o json
        kubectl get clusterrole,clusterrolebinding konfidence-observe-shop -o json
        kubectl -n konfidence-system get secret git-shop -o json
        kubectl get -A -o json landscapes,vectortemplates,stagepolicies,stagehistories,deploymenttargets,stages,vectorpromotions,vectorpromotionconfigs
    } | jq '(.items // [.])[] | del(.status) | .metadata |= {namespace, name, labels, annotations}' >~/backup.json
}

# Stops the controllers, and deletes all that Konfidence has stored.
lose_everything() {
    kill "$controllers"
    wait "$controllers" || true
    kubectl get crds -o name | grep konfidence.cloud | xargs -n 1 kubectl get -o jsonpath='{.metadata.name}{"\n"}' | while read -r kind; do
        kubectl get "$kind" -A -o jsonpath='{range .items[?(@.metadata.finalizers)]}{.metadata.namespace} {.metadata.name}{"\n"}{end}' |
            while read -r namespace name; do kubectl -n "$namespace" patch "$kind" "$name" --type merge -p '{"metadata": {"finalizers": null}}'; done
        kubectl delete crd "$kind"
    done >/dev/null
    kubectl -n konfidence-system delete secret git-shop
    kubectl delete clusterrole,clusterrolebinding konfidence-observe-shop
    kubectl delete namespaces "${namespaces[@]}"
    rm -f ~/roles.yaml
}

restore() { kubectl apply --server-side --force-conflicts -f ~/backup.json >/dev/null; }
