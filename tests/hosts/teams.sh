#!/bin/bash
# The pages on teams and CI, on a real API server with Gitea. Three teams share the project shop, and the project bank has the
# app vault in the same repository. Each job runs the commands of docs/git/ci.md with a ServiceAccount's token.
#
#   HOME=$(mktemp -d) KUBECONFIG=ADMIN PATH=target/debug:$PATH teams.sh GITEA
# shellcheck source-path=SCRIPTDIR
hosts=$(realpath "$(dirname "$0")")
source "$hosts/gitea.sh" "$1"
source "$hosts/installation.sh"
trap 'echo "failed in line $LINENO: $BASH_COMMAND" >&2; konfidence status -n shop --all; tail -n 5 ~/controllers.log' ERR
set -E
interval=1 page=$hosts/../../docs/git/ci.md

step() { echo "after $SECONDS s: $1"; }
# Runs a command, which has to end with an exit code and print a pattern. The pattern may span lines.
ends() {
    local code=0
    "${@:3}" &>~/printed || code=$?
    if ((code != $1)) || ! tr -s ' \n' ' ' <~/printed | grep -qE -- "$2"; then cat ~/printed; echo "wanted $1 and $2, got $code from ${*:3}"; false; fi
}
# Runs the command outside of the checkout, as an approver of the project who is in a further group.
as() { (cd ~; konfidence "${@:3}" -n shop --as "$1" --as-group shop-approvers --as-group "$2"); }
status() { as anna on-call status --all | sed -z 's/\n    */ /g'; }
runs() { await "^$1 +$2 +$3 +$4( |\$)" as anna on-call status --all; }
release() { git pull -q --rebase; sed -i "s/tag: .*}/tag: $1}/" "${@:2}"; publish; }
in_main() { git -C ~/data/gitea-repositories/team/shop.git "$@"; }
set_up() { KONFIDENCE_GIT_TOKEN=$(cat ~/token.bot) konfidence setup --yes --ca-file ~/ca.crt "$@"; }
token_of() { kubectl -n jobs create token "$1"; }
# Writes the kubeconfig of a ServiceAccount.
log_in() { kubectl config view --raw --flatten -o json | jq --arg token "$(token_of "$1")" '.users[].user = {token: $token}' >~/"$1.kubeconfig"; }
ci() { kubectl --kubeconfig ~/ci.kubeconfig "$@"; }
rules() { kubectl get stagepolicies,deploymenttargets,landscapes -A -o json | jq -cS '[.items[].spec]'; }
# Runs a job of the page's workflow in a new checkout of a branch. It has no git token, and only `check` has no login either.
job() {
    local home login=()
    home=$(mktemp -dp ~)
    git clone -q --branch "${2:-main}" "$url" "$home/checkout"
    [ "$1" = check ] || login=(KONFIDENCE_ID_TOKEN="$(token_of ci)" KONFIDENCE_SERVER="$api_server" KONFIDENCE_SERVER_CA="$api_ca")
    sed -n "/^  $1:/,/konfidence setup/ s/^        //p" "$page" | grep . >"$home/job.sh"
    env -iC "$home/checkout" HOME="$home" PATH="$PATH" GITHUB_BASE_REF=main "${login[@]}" bash -e "$home/job.sh"
}
# Opens a pull request that edits konfidence.yaml, and sets `number`.
propose() {
    git pull -q --rebase
    git checkout -qb "$1"
    sed -i "$2" konfidence.yaml
    git commit -qam "$1"
    git push -q origin "$1" 2>/dev/null
    git checkout -q main
    number=$(AS=ben api POST repos/team/shop/pulls "{\"title\": \"$1\", \"head\": \"$1\", \"base\": \"main\"}" | jq .number)
}
merge() { await '^merged$' eval "api POST repos/team/shop/pulls/$number/merge '{\"Do\": \"squash\"}' && echo merged"; }
# Commits an edit of konfidence.yaml that `apply` has to refuse without a change, and takes it back.
needs_cluster_admin() {
    local before
    before=$(rules)
    git pull -q --rebase
    sed -i "$1" konfidence.yaml
    publish
    ends 3 "$2.*have a cluster admin run .konfidence setup.*nothing was changed" job apply
    [ "$(rules)" = "$before" ]
    git revert -n HEAD
    publish
}

repository shop
mkdir dev staging prod bank
for app in cart handbook pay vault; do echo "image: {repository: $app, tag: 1.0.0}" | tee {dev,staging,prod}/"$app.yaml" >/dev/null; done
cat >konfidence.yaml <<END
project: shop
git: {url: "$url", provider: gitea}
stages: {dev: {}, staging: {approval: false, soak: 0s}, prod: {soak: 0s}}
apps: [{fields: [{file: "{stage}/{app}.yaml", path: image.tag}], argocd: "argocd/{app}-{stage}", except: [vault]}]
teams:
  payments: {apps: ["pay*"], approvers: [payments-leads], stages: {prod: {approvals: 2}}}
  docs: {apps: [handbook], stages: {prod: {approval: false}}}
  store: {apps: [cart]}
END
cat >bank/konfidence.yaml <<END
project: bank
git: {url: "$url", provider: gitea}
stages: {dev: {}}
apps: [{name: vault, fields: [{file: "{stage}/vault.yaml", path: image.tag}], argocd: "argocd/{app}-{stage}"}]
END
publish
install
start_controllers
start_argocd

step "a cluster admin sets both projects up, and gives the roles"
set_up >/dev/null
set_up bank/konfidence.yaml >/dev/null
kubectl create namespace jobs
for account in ci tests watcher; do kubectl -n jobs create serviceaccount "$account"; log_in "$account"; done
api_server=$(jq -r '.clusters[0].cluster.server' ~/ci.kubeconfig)
api_ca=$(jq -r '.clusters[0].cluster["certificate-authority-data"] | @base64d' ~/ci.kubeconfig)
cat >~/roles.yaml <<END
projects:
  shop:
    namespaces: [shop, shop-dev-stage, shop-staging-stage, shop-prod-stage]
    roles:
      approver: [{kind: Group, name: shop-approvers}]
      admin: [{kind: ServiceAccount, namespace: jobs, name: ci}]
      editor: [{kind: ServiceAccount, namespace: jobs, name: tests}]
      viewer: [{kind: ServiceAccount, namespace: jobs, name: watcher}]
END
install
for app in cart handbook pay; do runs "$app" 1.0.0 1.0.0 1.0.0; done

step "each team has its rules, and a non-member releases nothing"
release 1.1.0 dev/{cart,handbook,pay}.yaml
runs handbook 1.1.0 1.1.0 1.1.0
await 'approve pay' status
await 'approve cart' status
ends 3 'only members of the group payments-leads' as anna on-call approve pay --to prod --version 1.1.0
promotion=$(kubectl -n shop get vectorpromotions -o json | jq -r '[.items[] | select(.spec.target == {kind: "Stage", landscape: "prod", name: "pay"}
    and (.spec.vector | endswith("1.1.0")))][0].metadata.name')
now=$(date -u +%FT%TZ)
kubectl -n shop --as anna --as-group shop-approvers patch vectorpromotion "$promotion" --subresource status --type merge -p "$(
    kubectl -n shop get vectorpromotion "$promotion" -o json | jq --arg now "$now" '{status: {state: "Ready", approval: {approvedBy: "anna", approvedAt: $now},
        conditions: [.status.conditions[] | if .type == "Approved" then . + {status: "True", reason: "ManuallyApproved", lastTransitionTime: $now} else . end]}}')"
as anna on-call approve cart --to prod --version 1.1.0
runs cart 1.1.0 1.1.0 1.1.0
in_main grep -q 1.0.0 main -- prod/pay.yaml

step "a pull request adds a check, which only CI's set-up puts in force"
before=$(rules)
propose typo 's/approvers:/aprovers:/'
ends 1 'aprovers' job check typo
propose e2e 's/\[cart\]/&, stages: {staging: {checks: [{name: e2e, reported: {users: ["system:serviceaccount:jobs:tests"]}}]}}/'
ends 0 'the check e2e is added .*konfidence.yaml is valid $' job check e2e
merge
await 'konfidence.yaml on the branch main .*differs from the applied' status
[ "$(rules)" = "$before" ]
ends 0 'the check e2e is added.*not checked: the git token' job apply
await '^0$' eval 'status | grep -c "differs from the applied" || true'
kubectl -n shop get stagepolicy setup-staging.store -o json | jq -e '.spec.rollout.checks[0].name == "e2e"'

step "a loosening needs the second job"
before=$(rules)
propose one-approval 's/approvals: 2/approvals: 1/'
ends 0 'loosens: .*from 2 required to 1' job check one-approval
merge
ends 3 'would loosen .*nothing was changed' job apply
[ "$(rules)" = "$before" ]
ends 0 'loosens a gate' job loosen

step "a new stage and a wider grant need a cluster admin"
needs_cluster_admin 's/dev: {}, /&qa: {}, /' 'the stage qa needs the namespace shop-qa-stage'
needs_cluster_admin 's/, except: \[vault\]//' 'no grant to write dev/vault.yaml'

step "the job's role widens no grant, and reaches no other project"
for namespace in shop shop-prod-stage bank; do
    ends 1 Forbidden ci patch namespace "$namespace" -p '{"metadata": {"annotations": {"konfidence.cloud/git-access": "[]"}}}'
done
ends 1 Forbidden ci -n konfidence-system get secret git-shop
ends 1 orbidden ci -n shop create rolebinding more --clusterrole konfidence-admin --user mallory
ends 1 orbidden ci create clusterrolebinding more --clusterrole konfidence-admin --user mallory
ends 1 Forbidden ci -n bank-dev-stage patch deploymenttarget vault --type merge -p '{"spec": {"git": {"branch": "other"}}}'
ends 3 'the project bank does not exist, or this user has no role' konfidence setup --yes bank/konfidence.yaml --kubeconfig ~/ci.kubeconfig
echo '{"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Landscape", "metadata": {"name": "theirs"}, "spec": {"namespace": "bank-dev-stage"}}' | ci -n shop create -f -
await '^False' kubectl -n shop get landscape theirs -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}'
ci -n shop delete landscape theirs
kubectl get namespace bank-dev-stage -o json | jq -e '.metadata | .labels["konfidence.cloud/parent"] == "bank" and .deletionTimestamp == null'
# No project writes prod/vault.yaml, so only the grant is in the way.
ci -n shop-prod-stage patch deploymenttarget handbook --type json -p '[{"op": "replace", "path": "/spec/git/fields/0/file", "value": "prod/vault.yaml"}]'
release 1.2.0 dev/handbook.yaml
await 'no permission to write prod/vault.yaml' status
await 1.2.0 kubectl -n shop-prod-stage get stage handbook -o 'jsonpath={.spec.vector}'
ends 0 'Stages to change: prod/handbook' job apply
runs handbook 1.2.0 1.2.0 1.2.0
[ "$(in_main rev-list --count main -- prod/vault.yaml)" = 1 ]

step "one approval is enough for pay now, but only that of a member"
in_main grep -q 1.0.0 main -- prod/pay.yaml
as paula payments-leads approve "$promotion"
runs pay 1.1.0 1.1.0 1.1.0

step "a job tests staging, and waits as a viewer"
mkdir ~/tests
sed -n '/^konfidence wait/,$ {/^`/q; s/^konfidence .*/& -n shop/; s|^konfidence wait .*|& --kubeconfig ~/watcher.kubeconfig|; p}' "$page" >~/tests/job.sh
cat >~/tests/e2e-tests.sh <<'END'
#!/bin/sh
test "$VERSION" = 1.2.0
END
chmod +x ~/tests/e2e-tests.sh
for outcome in '0 1.2.0' '6 1.3.0'; do
    release "${outcome#* }" dev/cart.yaml
    ends "${outcome% *}" "${outcome#* }" env -C ~/tests KUBECONFIG="$HOME/tests.kubeconfig" VERSION="${outcome#* }" bash -e job.sh
done
await 1.2.0 in_main show main:staging/cart.yaml
step "done"
