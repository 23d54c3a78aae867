#!/bin/bash
# Runs `konfidence dev` in FOLDER with a project of COUNT apps in three stages, until it is terminated. The apps are in two teams, and prod needs
# two approvals and a soak. It prints `prepared` once v2 of every app waits for prod, and v3 of the first five for staging.
#
#   gated-shop.sh KONFIDENCE FOLDER COUNT
set -euo pipefail
konfidence=$1 count=$3
export HOME=$2 USER=anna KUBECONFIG=$2/kubeconfig
cd
git config --global user.name release-bot
git config --global user.email bot@example.com
git init -qb main --bare remote
git init -qb main team
cd team
mkdir dev staging prod
for app in $(seq -f app%g "$count"); do echo "image: {repository: $app, tag: v1}" | tee {dev,staging,prod}/"$app.yaml" >/dev/null; done
cat >konfidence.yaml <<END
project: shop
git: {url: "file://$HOME/remote"}
stages: {dev: {}, staging: {soak: 0s}, prod: {approvals: 2, soak: 1s}}
apps: [{fields: [{file: "{stage}/{app}.yaml", path: image.tag}], argocd: "argocd/{app}-{stage}"}]
teams:
  odd: {apps: ["app*1", "app*3", "app*5", "app*7", "app*9"], stages: {prod: {soak: 2s}}}
  even: {apps: ["app*0", "app*2", "app*4", "app*6", "app*8"]}
END
git add .
git commit -qm begin
for stage in dev staging; do sed -i 's/tag: v1/tag: v2/' "$stage"/*; git commit -qam "$stage: v2"; done
sed -i 's/tag: v2/tag: v3/' dev/app{1..5}.yaml
git commit -qam 'dev: v3'
git remote add origin ~/remote
git push -qu origin main

await() { until "$@"; do kill -0 $$; sleep 3; done; }
has_settled() {
    "$konfidence" status --all >~/status
    [ "$(grep -o 'waits for approval' ~/status | wc -l)" -ge $((count + 5)) ] && ! grep -q 'deploying\|unknown\|stage before' ~/status
}
prepare() {
    await grep -q '^console: ' ~/log
    "$konfidence" setup --yes >/dev/null
    await has_settled
    echo prepared
}
touch ~/log
{ prepare || kill $$; } &
exec "$konfidence" dev --listen 127.0.0.1:0 --console 127.0.0.1:0 --simulate-git --git-plain --kubeconfig "$KUBECONFIG" >~/log
