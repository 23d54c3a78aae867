#!/bin/bash
# The pages on roles, monitoring and backups, on a real API server with Gitea and Prometheus. anna is an approver, and gina a gatekeeper.
#
#   HOME=$(mktemp -d) KUBECONFIG=ADMIN operator.sh GITEA
# shellcheck source-path=SCRIPTDIR
hosts=$(realpath "$(dirname "$0")")
source "$hosts/gitea.sh" "$1"
source "$hosts/installation.sh"
trap 'echo "failed in line $LINENO: $BASH_COMMAND" >&2; konfidence status -n shop; tail -n 5 ~/controllers.log' ERR
set -E
KONFIDENCE_GIT_TOKEN=$(cat ~/token.bot)
export KONFIDENCE_GIT_TOKEN
apps=(cart rates search web)

step() { echo "after $SECONDS s: $1"; }
# Runs the command outside of the checkout, and prints each message on one line.
as() { (cd ~; konfidence "${@:3}" --as "$1" --as-group "shop-$2" 2>&1 | sed -z 's/\n    / /g'); }
anna() { as anna approvers "$@"; }
gina() { as gina on-call "$@"; }
refused() { if "${@:2}" >~/refusal || ! grep -E -- "$1" ~/refusal; then cat ~/refusal; false; fi; }
setup() { konfidence setup --yes --ca-file ~/ca.crt "$@" 2>&1 | sed -z 's/\n    \([a-z`(]\)/ \1/g'; }
release() { git pull -q --rebase; sed -i "s/tag: .*}/tag: $1}/" "${@:2}"; publish; }
runs() { await "^$1 +$2 +$3 +$4( |\$)" anna status -n shop --all; }
approve() { await 'approve' anna status -n shop; anna approve "$1" --to prod --version "$2" -n shop; }
open_requests() { api GET 'repos/team/shop/pulls?state=open' | jq -r '[.[] | "\(.number) \(.title)"] | reverse | join(", ")'; }
# Waits until only this pull request is open, and sets `number`.
proposed() { await "^[0-9]+ prod/$1\$" open_requests; number=$(open_requests | cut -d ' ' -f 1); }
gates() { api GET "repos/team/shop/commits/$(api GET "repos/team/shop/pulls/$1" | jq -r .head.sha)/status" | jq -r .state; }
merge() { await '^merged$' eval "api POST repos/team/shop/pulls/$1/merge '{\"Do\": \"squash\"}' && echo merged"; }
sent() { grep -c "$1" ~/messages || true; }

repository shop
mkdir dev staging prod
for app in "${apps[@]}"; do echo "image: {repository: $app, tag: 1.0.0}" | tee {dev,staging,prod}/"$app.yaml" >/dev/null; done
cat >konfidence.yaml <<END
project: shop
git: {url: "$url", provider: gitea}
stages: {dev: {}, staging: {approval: false, soak: 0s}, prod: {approval: true, pullRequest: true, soak: 0s}}
apps: [{fields: [{file: "{stage}/{app}.yaml", path: image.tag}], argocd: "argocd/{app}-{stage}"}]
END
publish
install
start_controllers
start_argocd
start_monitoring

step "setup prints the values for the roles, and doctor names a namespace that lacks them"
konfidence setup --yes --ca-file ~/ca.crt | sed -n '/^projects:/,$p' >~/printed.yaml
sed 's/namespaces: .*/namespaces: [shop]/' ~/printed.yaml >~/roles.yaml
install
(konfidence doctor || true) | sed -z 's/\n  */ /g' | grep 'shop-prod-stage lacks the role approver for Group shop-approvers'
anna status -n shop | grep 'no role in the namespaces shop-dev-stage, shop-prod-stage, shop-staging-stage'
cp ~/printed.yaml ~/roles.yaml
install
runs cart 1.0.0 1.0.0 1.0.0
anna status -A | grep -z 'any others were left out.*project shop'
notify

step "twenty healthy releases raise no alert and send no failure"
for minor in {1..5}; do
    release "1.$minor.0" dev/*.yaml
    for app in "${apps[@]}"; do runs "$app" "1.$minor.0" "1.$minor.0" 1.0.0; done
done
[ "$(sent '"Failed"')" = 0 ]
[ "$(query 'count(max_over_time(ALERTS{alertstate="firing"}[1h])) or vector(0)')" = 0 ]

step "a refusal names the role"
gina freeze landscape/prod -m stocktaking -n shop
refused 'role gatekeeper' anna unfreeze landscape/prod -n shop
refused 'role gatekeeper' anna override cart --to prod --gate emergency -m please -n shop
refused 'role gatekeeper' as vic developers override cart --to prod --gate emergency -m please -n shop
gina unfreeze landscape/prod -n shop

step "a revoked token raises one alert, and sends one message at each end"
password=$(openssl rand -hex 12)
users change-password --username bot --password "$password" --must-change-password=false
curl -sSf --cacert ~/ca.crt -u "bot:$password" -X DELETE "$host/api/v1/users/bot/tokens/gitea-admin"
await '^GitRepositoryFailing localhost.*/team/shop AccessRefused$' alerts
release 1.6.0 dev/web.yaml
await '^1$' sent 'has stopped'
KONFIDENCE_GIT_TOKEN=$(users generate-access-token --username bot --token-name new --scopes write:repository,write:issue --raw | tail -n 1)
setup >/dev/null
await '^none$' alerts
runs web 1.6.0 1.6.0 1.0.0
await '^1$' sent 'works again'

step "an approved release waits for a host that is down"
stop_gitea
approve cart 1.5.0
await '^GitRepositoryFailing .* HostUnavailable$' alerts
await '^2$' sent 'has stopped'
anna status -n shop | tee /dev/stderr | grep 'cart.* in prod: .*is not available'
start_gitea
proposed 'cart: promote cart 1.5.0'
merge "$number"
await '^none$' alerts
await '^2$' sent 'works again'
[ "$(sent '"Failed"')" = 2 ]

step "a failed release raises an alert, and so does its revert until it is merged"
runs cart 1.5.0 1.5.0 1.5.0
echo 'cart-prod 1.6.0' >~/failing
release 1.6.0 dev/cart.yaml
runs cart 1.6.0 1.6.0 1.5.0
approve cart 1.6.0
proposed 'cart: promote cart 1.6.0'
merge "$number"
await '^GitReleaseFailed$' alerts
proposed 'cart: revert to cart 1.5.0'
await '^RollbackWaiting$' alerts
merge "$number"
await '^none$' alerts

step "a restore closes the pull request of a release, and keeps that of a rollback behind the gates"
approve search 1.5.0
proposed 'search: promote search 1.5.0'
merge "$number"
runs search 1.5.0 1.5.0 1.5.0
anna reject rates --to prod -m "not this one" -n shop
back_up
approve web 1.6.0
proposed 'web: promote web 1.6.0'
first=$number
anna rollback search --to prod -m "too slow" -n shop
await "^$first .*roll back to search 1.0.0\$" open_requests
rollback=$((first + 1))
await '^RollbackWaiting$' alerts
lose_everything
install
restore
cp ~/printed.yaml ~/roles.yaml
install
anna reject rates --to prod -m "not this one" -n shop
start_controllers
setup >/dev/null
proposed 'search: roll back to search 1.0.0'
[ "$number" = "$rollback" ] && [ "$(gates "$first")" = pending ]
await "pulls/$rollback takes a version back" anna status -n shop
await '^RollbackWaiting$' alerts
gina freeze landscape/prod -m audit -n shop
await '^pending$' gates "$rollback"
gina unfreeze landscape/prod -n shop
await '^success$' gates "$rollback"
merge "$rollback"
runs search 1.5.0 1.5.0 1.0.0
await '^none$' alerts
if anna status -n shop | grep 'approve rates .* 1.5.0'; then false; fi

step "a rebuild says what git does not have, and closes a pull request only when told to"
await 'approve web' anna status -n shop
anna status -n shop | grep -oP 'konfidence \Kapprove web .*' | xargs konfidence
proposed 'web: promote web 1.6.0'
lose_everything
install
start_controllers
setup --dry-run | tee /dev/stderr >~/plan
grep 'git does not have the freezes, rejections' ~/plan
grep 'each next version goes to staging .*approval: true' ~/plan
grep 'wait for an approval.*rates 1.5.0 for prod' ~/plan
grep "another installation .*pulls/$number " ~/plan
setup --allow-loosening >/dev/null
proposed 'web: promote web 1.6.0'
setup --close-pull-requests | grep "closed the pull request .*pulls/$number"
[ -z "$(open_requests)" ] && [ "$(gates "$number")" = pending ]
step "done"
