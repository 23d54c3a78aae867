//! Three services that release into the sample from their own repositories (D151 to D154, D156, D158).

use std::thread;

use super::sample::{Requests, Sample};
use super::side_by_side::SPLIT;
use crate::shell::{attempt, run, until};

/// Defines `build SERVICE VERSION`. The front end shows its version, and `broken` is an image without its server.
const BUILD: &str = r#"build() {
        local at=$REGISTRY/$project/$1 folder=$(mktemp -d); echo $2 >$folder/build
        case $1:$2 in
        worker:*)
            oras cp $POSTGRES $at:base >/dev/null
            oras manifest fetch $at:base | sed "s/\(image.created\":\"\)[^\"]*/\1200$2-01-01T00:00:00Z/" | oras manifest push $at:$2 - ;;
        *:broken) node-image push $at:$2 /none $folder/build ;;
        *) node-image push $at:$2 /bin/env busybox $folder/build ;;
        esac >/dev/null
    }
    "#;

/// Begins the script of a CI job in an empty folder.
const AS_CI: &str = r"cd $(mktemp -d); cp $KUBECONFIG ci.kubeconfig; token=$(kubectl -n $project create token konfidence-push)
    export KUBECONFIG=$PWD/ci.kubeconfig
    kubectl config set-credentials ci --token $token >/dev/null; kubectl config set-context --current --user ci >/dev/null
    ";

/// Returns the edit that gives each of the sample's Deployments an image of its own.
pub(super) fn own_images(sample: &Sample) -> String {
    format!(
        r#"for it in web cart; do sed -i "s|image: .*|image: $REGISTRY/{0}/$it:1|" $it.yaml; done
        sed -i "0,/image: .*/s||image: $REGISTRY/{0}/worker:1|" background.yaml
        sed -i 's|"$VERSION"|"$(cat /build)"|' programs.yaml
        echo 'timeout: 1h' >>$top/konfidence.yaml
        "#,
        sample.name
    )
}

pub(super) fn build(sample: &Sample, images: &str) {
    run(&format!("project={}; {BUILD}for it in {images}; do build ${{it/:/ }}; done", sample.name));
}

/// Returns the script of a job that pushes an image, such as `web:2`, whose commit is `web2`.
pub(super) fn job(sample: &Sample, image: &str, options: &str) -> String {
    let (name, (service, version)) = (sample.name, image.split_once(':').unwrap());
    format!(
        "project={name}; {AS_CI}konfidence push --project {name} --image {service}=$REGISTRY/{name}/{image} --commit {service}{version} {options}"
    )
}

#[test]
#[ignore = "runs on a node"]
fn a_chart_in_place() {
    three_services_release(&Sample::chart("oats"), "");
}

#[test]
#[ignore = "runs on a node"]
fn a_chart_side_by_side() {
    three_services_release(&Sample::chart("rye"), SPLIT);
}

#[test]
#[ignore = "runs on a node"]
fn overlays_in_place() {
    three_services_release(&Sample::overlays("corn"), "");
}

#[test]
#[ignore = "runs on a node"]
fn overlays_side_by_side() {
    three_services_release(&Sample::overlays("rice"), SPLIT);
}

fn three_services_release(sample: &Sample, split: &str) {
    let (name, edit) = (sample.name, own_images(sample) + split);
    sample.install_plainly();
    build(sample, "web:1 cart:1 worker:1 web:2 cart:broken worker:2 web:3 worker:3");
    run(&format!(
        "{}konfidence init app --registry $REGISTRY/{name} --ca-file $REGISTRY_CA; cp konfidence.yaml $TMPDIR/{name}.yaml
        konfidence setup --yes; kubectl -n {name}-dev annotate stage dev konfidence.cloud/drain-period=8s",
        sample.checkout(1, "")
    ));
    sample.release(1, &edit).unwrap();
    run(&format!("konfidence approve to-prod-1 -n {name} --wait"));
    let stores = format!(
        "for it in dev prod; do kubectl -n {name}-$it get pod db-0 -o 'jsonpath={{.metadata.uid}} {{..restartCount}}'; done"
    );
    let (before, migrations) = (run(&stores), sample.query("select count(*) from migrations"));
    let requests = Requests::start(sample);

    // A timeout that is short enough to end the broken release would also end good ones on a busy machine. So a person
    // aborts it, as soon as its job has named the pod.
    let log = format!("$TMPDIR/{name}-cart.log");
    let broken = format!(
        "({}) & until grep -qs 'the pod cart-' {log}; do kill -0 $!; sleep 1; done
        konfidence abort stage/dev -n {name} --reason 'it crashes'; if wait $!; then exit 1; fi",
        job(sample, "cart:broken", &format!("--wait >{log} 2>&1"))
    );
    thread::scope(|scope| {
        for script in [job(sample, "web:2", "--wait"), broken, job(sample, "worker:2", "--wait")] {
            scope.spawn(move || run(&script));
        }
    });
    until(&format!("curl -sS -m 10 http://{}", sample.address()), "web 2, cart 1");
    // Helm runs a chart's hooks itself: in place always, and side by side in the first release, of which no record is kept.
    let repeated =
        sample.query("select count(*) from migrations").parse::<u8>().unwrap() - migrations.parse::<u8>().unwrap();
    assert_eq!(repeated, if sample.is_chart { if split.is_empty() { 3 } else { 1 } } else { 0 });

    // One job is killed in the queue, and one when it has stored its vector.
    run(&job(sample, "web:3", ""));
    for line in ["waiting for its turn", "pushed "] {
        run(&job(
            sample,
            "worker:3",
            &format!(">log 2>&1 & until grep -qs '{line}' log; do sleep 0.01; done; kill -KILL $! || true"),
        ));
    }
    run(&job(sample, "worker:3", "--wait"));

    let files = attempt(&format!("{}konfidence push --wait 2>&1", sample.checkout(2, &edit))).unwrap();
    assert!(files.contains(&format!("{name}/web:3")) && !files.contains("broken"), "{files}");
    let promotion = files.split("konfidence approve ").last().unwrap().split([' ', '`']).next().unwrap();
    let shown = run(&format!("konfidence diff {promotion} -n {name}"));
    assert!(
        ["web3", "worker3", "konfidence-push"].iter().all(|it| shown.contains(it)) && !shown.contains("broken"),
        "{shown}"
    );
    run(&format!("konfidence approve {promotion} -n {name} --wait"));
    until(&format!("kubectl get --raw /api/v1/namespaces/{name}-prod/services/web:80/proxy/"), "web 3, cart 1");
    let image = run(&format!("kubectl -n {name}-prod get deployment worker -o jsonpath={{..image}}"));
    assert!(image.contains("worker:3@"), "{image}");
    assert_eq!(requests.finish(), [""; 0]);
    assert_eq!(run(&stores), before, "a database has restarted");
}
