//! `diff` for the configuration that a stage lacks.

use real_apiserver::tools;

use crate::git::run_script;

const SCRIPT: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main team; cd team; git remote add origin "$HOME/remote"; mkdir dev prod
echo 'tag: v1' | tee {dev,prod}/cart.yaml; git add .; git commit -qm begin
konfidence try '{stage}/{app}.yaml' --stages dev,prod --console off &>~/log & trap 'kill %1; cat ~/log' EXIT
until grep -q ^ready ~/log; do kill -0 %1; sleep 0.1; done
eval "$(grep -E '^  (cd|export) ' ~/log)"
ends() { local code=0; "${@:3}" &>~/out || code=$?; cat ~/out; grep -q -e "$2" ~/out; ((code == $1)); }
ends 0 'prod lacks no configuration' konfidence diff cart --to prod
printf 'queue: orders\nworkers: 3\n' >>dev/cart.yaml; git commit -qam configure; git push -q
ends 0 "prod lacks it at commit $(git rev-parse --short=7 HEAD)" konfidence diff cart --to prod
grep 'workers  *added 3' ~/out; [ -z "$(grep 'orders\|warning' ~/out)" ]
ends 0 'queue  *added orders' konfidence diff cart --to prod --show-values
ends 0 '"key": "queue"' konfidence diff cart --to prod -o json
project=$(sed -n 's/^project: //p' konfidence.yaml)
(cd /; ends 0 'in a checkout' konfidence diff cart --to prod -n "$project")
ends 4 'kart' konfidence diff kart --to prod
ends 4 'no version of cart' konfidence diff cart --to prod --version v2
sed -i s/v1/v2/ dev/cart.yaml; echo 'topic: sales' >>dev/cart.yaml; git commit -qam release; git push -q
until konfidence diff cart --to prod | grep 'along with the version'; do ((SECONDS < 600)); sleep 1; done
ends 0 'gained this configuration earlier' konfidence diff cart --to prod
[ "$(grep -E '^  (topic|queue) ' ~/out | xargs)" = 'topic added queue added' ]"#;

#[test]
fn v173_diff_shows_what_a_stage_lacks_with_and_without_a_candidate() {
    if tools::has(&["git"], "the configuration that a stage lacks") {
        run_script(SCRIPT);
    }
}
