#!/bin/bash
# Runs `konfidence try` in FOLDER on a repository with COUNT apps in four stages, until it is terminated. It prints `prepared: FOLDER`
# once three releases wait, one has failed, and prod has a hotfix.
#
#   shop.sh KONFIDENCE FOLDER COUNT
set -euo pipefail
konfidence=$1 count=$3
export HOME=$2 USER=anna
cd
git config --global user.name release-bot
git config --global user.email bot@example.com
git init -qb main team
cd team
for app in cart=2.0.4 ledger=1.0.0 postgres=16.4 search=2.9.1 web=5.2.0 $(seq -f 'service-%g=1.0.0' 6 "$count"); do
    mkdir "${app%=*}"
    echo "image: {repository: ${app%=*}, tag: '${app#*=}'}" | tee "${app%=*}"/{dev,test,staging,prod}.yaml >/dev/null
done
cat >konfidence.yaml <<END
project: shop
git: {url: "https://git.example/shop.git"}
stages: {dev: {}, test: {approval: false, soak: 0s}, staging: {approval: false, soak: 0s}, prod: {soak: 0s}}
apps:
- fields: [{file: "{app}/{stage}.yaml", path: image.tag}]
  argocd: "argocd/{app}-{stage}"
  changes: "https://git.example/{app}/compare/{from}...{to}"
END
git add .
git commit -qm begin

commit() { sed -i "s/tag: '.*'/tag: '$2'/" "$1.yaml"; git commit -qam "$3"; }
has_settled() {
    "$konfidence" status -n shop >./status
    [ "$(grep -c 'konfidence approve' status)" = 3 ] && grep -q 'since commit' status && grep -q 'configuration key' status &&
        ! grep -q 'deploying\|unknown' status
}
prepare() {
    until grep -q '^console: ' ~/log; do kill -0 $$; sleep 1; done
    eval "$(grep -E '^  (cd|export) ' ~/log)"
    commit cart/dev 2.1.0 'cart: keep <b>coupons</b> after a login'
    commit web/dev 5.3.0 'web: a faster start page'
    commit postgres/dev 17.2 'postgres: upgrade to 17'
    commit search/dev 3.0.0-broken 'search: a new index'
    GIT_AUTHOR_NAME=ben commit ledger/prod 1.0.1 'ledger: round half to even'
    git push -q
    # A database's next major version needs an approval in each stage.
    until git pull -q --rebase && grep -q 17.2 postgres/staging.yaml; do
        kill -0 $$
        "$konfidence" status -n shop | grep -oE 'approve postgres --to (test|staging) .*' | xargs -r "$konfidence" >/dev/null || true
        sleep 1
    done
    echo 'sharedBuffers: 2GB' | tee -a postgres/{dev,test,staging}.yaml >/dev/null
    git commit -qam 'postgres: add memory'
    # Konfidence commits too, so a push may have to be repeated.
    until git pull -q --rebase && git push -q; do kill -0 $$; sleep 1; done
    cd
    until has_settled; do kill -0 $$; sleep 5; done
    cat log
    echo "prepared: $HOME"
}
touch ~/log
prepare &
exec "$konfidence" try --console 127.0.0.1:0 >~/log
