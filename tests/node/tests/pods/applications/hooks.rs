//! The Jobs that a chart runs after its update, while Flux does not wait for the pods (D165).

use crate::neighbours::script;
use crate::shell::run;

/// `hook NAME WEIGHT COMMAND` adds a Job that Helm deletes once it has succeeded. Its deadline is shorter than the start of the pods.
const HOOKS: &str = r#"
hook() {
    echo "---
{apiVersion: batch/v1, kind: Job, metadata: {name: $1, annotations: {helm.sh/hook: 'post-install,post-upgrade',
  helm.sh/hook-weight: '$2', helm.sh/hook-delete-policy: 'before-hook-creation,hook-succeeded'}}, spec: {backoffLimit: 0, activeDeadlineSeconds: 25,
  template: {spec: {imagePullSecrets: [{name: registry-login}], restartPolicy: Never, containers: [{name: it, image: $BUSYBOX, command: [sh, -c, '$3']}]}}}}" >>app/templates/hooks.yaml
}
slowly() { files "version: $1" 'calls: ""'; sed -i "s|mkdir -p /tmp/cgi-bin|sleep $2; &; printf '#!/bin/sh\\\\necho; echo \$QUERY_STRING >>/tmp/seen' >/tmp/cgi-bin/note; chmod +x /tmp/cgi-bin/note|" app/templates/*; }
"#;

#[test]
#[ignore = "runs on a node"]
fn later_hooks_run_after_the_pods_in_their_order_and_their_failure_counts() {
    super::install();
    let team = |commands: &str| run(&script("hooked", "hooked-dev", &format!("{HOOKS}{commands}")));
    let seen = team(
        "slowly 1 28; hook z -5 'sleep 3; wget -qO- hooked/cgi-bin/note?first'; hook a 10 'wget -qO- hooked/cgi-bin/note?second'
        init --stages dev; konfidence setup --yes --ca-file $REGISTRY_CA; konfidence push --wait --version 1
        k get --raw /api/v1/namespaces/hooked-dev/services/hooked:80/proxy/seen",
    );
    assert!(seen.ends_with("first\nsecond\n"), "{seen}");

    let failed = team("slowly 2 0; hook z 0 'exit 1'; ! konfidence push --wait --version 2");
    assert!(failed.contains("the hook z has failed") && failed.contains("has returned to"), "{failed}");

    // An abort must not wait for the hook that the crashing pods hold back. The timeout is five minutes.
    let aborted = team(
        "files 'version: 3' 'calls: \"\"' 'crashes: true'; hook z 0 true; konfidence push --version 3
        until k get job z -o jsonpath={.spec.parallelism} | grep -qx 0; do sleep 1; done
        kf abort stage/dev --reason 'it crashes'; sleep 2; k wait stage/dev --for condition=Returned --timeout 2m
        k wait job/z --for delete --timeout 2m",
    );
    assert!(aborted.contains("condition met"), "{aborted}");
}
