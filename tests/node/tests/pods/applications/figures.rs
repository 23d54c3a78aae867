//! The figures of `docs/performance.md`. Each side takes its turn in every round.

use std::thread;
use std::time::{Duration, Instant};

use super::sample::{Sample, request, request_at};
use super::services::{build, job, own_images};
use super::side_by_side::{self, PORT, ROUTE, SPLIT, routed};
use crate::shell::{run, until};

const ROUNDS: u32 = 3;

/// Two runs for each of three stages, side by side as in `push`, and one upload.
const HELM_AND_ORAS: &str = "for stage in dev test prod; do for run in 1 2; do helm template fast app -n $stage >$stage-$run.yaml & done; done; wait
    oras push $REGISTRY/fast/plain:$version app *-1.yaml";

/// Defines `fetch URL FIELDS` and `apply KIND NAME SPEC`. Flux reconciles a changed object at once.
const FLUX: &str = r#"apply() { kubectl -n $namespace apply --server-side -f - <<<"---
{apiVersion: ${1%/*}, kind: ${1##*/}, metadata: {name: $2}, spec: {interval: 10m, $3}}"; }
    fetch() {
        apply source.toolkit.fluxcd.io/v1/OCIRepository v$version "url: 'oci://$1', secretRef: {name: registry-login}, \
            certSecretRef: {name: konfidence-registry-ca}, $2"
        kubectl -n $namespace wait ocirepository/v$version --for condition=Ready
    }
    "#;

const FLUX_WITH_A_CHART: &str = r#"helm package app --version $version.0.0; helm push shop-*.tgz oci://$REGISTRY/plain
    fetch $REGISTRY/plain/shop "ref: {tag: $version.0.0}, \
        layerSelector: {mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip, operation: copy}"
    apply helm.toolkit.fluxcd.io/v2/HelmRelease plain "chartRef: {kind: OCIRepository, name: v$version}""#;

const FLUX_WITH_OVERLAYS: &str = r#"for part in 1:db 2:migration '3:background.yaml, cart.yaml, db.yaml, programs.yaml, web'; do
        cp -R app/base ${part%%:*}; sed -i "s/^resources.*/resources: [${part#*:}.yaml]/" ${part%%:*}/kustomization.yaml
    done
    flux push artifact oci://$REGISTRY/plain/overlay:$version --path . --source test --revision 1
    fetch $REGISTRY/plain/overlay "ref: {tag: '$version'}"
    for phase in 1 2 3; do
        suffix=$([ $phase != 2 ] || echo ", nameSuffix: -v$version")
        apply kustomize.toolkit.fluxcd.io/v1/Kustomization phase-$phase "sourceRef: {kind: OCIRepository, name: v$version}, \
            path: '$phase', targetNamespace: $namespace, prune: false, wait: true $suffix"
        [ $phase = 3 ] || kubectl -n $namespace wait kustomization/phase-$phase --for condition=Ready --timeout 2m
    done"#;

#[expect(clippy::disallowed_methods, reason = "it measures real time")]
pub(crate) fn timed(work: impl FnOnce()) -> Duration {
    let began = Instant::now();
    work();
    began.elapsed()
}

/// Prints the medians of both sides, without the first round.
pub(crate) fn compare(what: &str, mut round: impl FnMut(u32) -> [Duration; 2]) {
    let times: Vec<_> = (2..ROUNDS + 3).map(&mut round).skip(1).collect();
    let [ours, theirs] = [0, 1].map(|side| {
        let mut times: Vec<_> = times.iter().map(|both| both[side]).collect();
        *times.select_nth_unstable(ROUNDS as usize / 2).1
    });
    eprintln!("{what}: {ours:.2?} against {theirs:.2?}; ratio {:.2}; {times:.2?}", ours.div_duration_f64(theirs));
}

/// Returns a script that goes to a new folder with this version.
fn prepared(sample: &Sample, version: u32) -> String {
    format!("cd {}; version={version}\n", run(&format!("{}printf $top", sample.checkout(version, ""))))
}

#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_responses() {
    for (sample, alone) in
        [(Sample::chart("quick"), FLUX_WITH_A_CHART), (Sample::overlays("swift"), FLUX_WITH_OVERLAYS)]
    {
        sample.install_plainly();
        sample.set_up();
        // Flux alone gets the namespace of prod.
        let namespace = format!("{}-prod", sample.name);
        run(&format!(
            "kubectl -n {0} delete vectorpromotionconfig to-prod; sed -i /prod/d $TMPDIR/{0}.yaml",
            sample.name
        ));
        compare(&format!("first response, {}", if sample.is_chart { "chart" } else { "overlays" }), |version| {
            let scripts = ["konfidence push".into(), format!("namespace={namespace}\n{FLUX}{alone}")];
            [0, 1].map(|side| {
                let (go, stage) = (prepared(&sample, version), ["dev", "prod"][side]);
                let address =
                    format!("kubectl -n {}-{stage} get service web -o jsonpath={{.spec.clusterIP}}", sample.name);
                let time = timed(|| {
                    run(&(go + &scripts[side]));
                    let (address, wanted) = (until(&address, "."), format!("web {version},"));
                    while !request(&address).is_ok_and(|body| body.starts_with(&wanted)) {
                        thread::sleep(Duration::from_millis(50));
                    }
                });
                // The old pods and Flux's wait for the new ones end meanwhile.
                thread::sleep(Duration::from_secs(10));
                time
            })
        });
    }
}

#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_pushes_of_500_objects() {
    super::install();
    let sample = Sample::chart("fast");
    let more = "for it in $(seq 163); do sed s/cart/cart$it/g cart.yaml >cart$it.yaml; sed s/programs/programs$it/ programs.yaml >programs$it.yaml; done";
    run(&format!(
        "{}konfidence init app --registry $REGISTRY/fast --stages dev,test,prod; cp konfidence.yaml $TMPDIR/fast.yaml
        konfidence setup --yes; kubectl -n fast delete vectorpromotionconfig to-dev",
        sample.checkout(1, more)
    ));
    for (first, push) in [(0, "konfidence push"), (100, "konfidence push --no-publish")] {
        compare(push, |version| {
            [push, HELM_AND_ORAS].map(|script| {
                let folder = run(&format!("{}printf $top", sample.checkout(first + version, more)));
                timed(|| drop(run(&format!("cd {folder}; version={}\n{script}", first + version))))
            })
        });
    }
}

#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_services() {
    let sample = Sample::overlays("many");
    let edit = own_images(&sample);
    side_by_side::set_up(&sample);
    build(&sample, "cart:1 worker:1 $(seq -f web:%g 50)");
    sample.release(1, &edit).unwrap();
    let rest = || until(&sample.kubectl("wait stage/dev --for condition=Ready"), "");
    compare("a push of an image, against one of the files", |version| {
        let files = format!("cd {}\nkonfidence push", run(&format!("{}printf $top", sample.checkout(version, &edit))));
        let image = format!("konfidence push --project many --image web=$REGISTRY/many/web:{version}");
        [image, files].map(|script| {
            let time = timed(|| drop(run(&script)));
            thread::sleep(Duration::from_secs(5));
            rest();
            time
        })
    });
    let script = |version: u32| job(&sample, &format!("web:{version}"), "--wait");
    let in_a_row = timed(|| (10..30).for_each(|version| drop(run(&script(version)))));
    let at_once =
        timed(|| thread::scope(|scope| (30..50).for_each(|version| _ = scope.spawn(move || run(&script(version))))));
    eprintln!("twenty at once: {at_once:.1?} against {in_a_row:.1?}; ratio {:.2}", at_once.div_duration_f64(in_a_row));
}

/// The two builds take turns as the one installation, each with a project of its own.
#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_against_a_baseline() {
    let baseline = std::env::var("KONFIDENCE_BASELINE").expect("the folder with the programs of an earlier release");
    run(&format!(
        "node-image push $KONFIDENCE_IMAGE:baseline /konfidence-controllers {baseline}/konfidence-controllers"
    ));
    let take_turn = |side: usize| {
        let (tag, path) =
            [("$KONFIDENCE_TAG", "$PATH".into()), ("baseline", format!("{baseline}:$PATH"))][side].clone();
        run(&format!(
            "k='kubectl -n konfidence-system'
            $k set image deployment/konfidence-controllers \\*=$KONFIDENCE_IMAGE:{tag}
            $k rollout status deployment/konfidence-controllers; sleep 8"
        ));
        format!("PATH={path}\n")
    };
    for samples in [["newer", "older"].map(Sample::chart), ["later", "earlier"].map(Sample::overlays)] {
        for sample in &samples {
            sample.install_plainly();
            sample.set_up();
            run(&format!(
                "kubectl -n {0} delete vectorpromotionconfig to-prod; sed -i /prod/d $TMPDIR/{0}.yaml",
                sample.name
            ));
        }
        compare(&format!("first response, {}", if samples[0].is_chart { "chart" } else { "overlays" }), |version| {
            [0, 1].map(|side| {
                let sample = &samples[side];
                let (go, address) = (take_turn(side) + &prepared(sample, version), sample.address());
                // An earlier release does not know this field.
                run(&format!("{go}sed -i '/^databases:/,+1d' konfidence.yaml"));
                let time = timed(|| {
                    run(&format!("{go}konfidence push"));
                    until_it_answers(version, || request(&address));
                });
                run(&format!("{go}konfidence push --wait"));
                time
            })
        });
    }
}

pub(crate) fn until_it_answers(version: u32, ask: impl Fn() -> Result<String, String>) {
    let answers = |_| {
        let has_answered = ask().is_ok_and(|body| body.starts_with(&format!("web {version},")));
        if !has_answered {
            thread::sleep(Duration::from_millis(50));
        }
        has_answered
    };
    assert!((0..6000).any(answers), "version {version} does not answer: {:?}", ask());
}

#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_side_by_side() {
    side_by_side::equip();
    for samples in [["beside", "instead"].map(Sample::chart), ["along", "over"].map(Sample::overlays)] {
        let edit = |side: usize| [["", SPLIT][1 - side], &routed(&samples[side]), ["", ROUTE][1 - side]].concat();
        let through_gateway = |side: usize| request_at(("node", PORT), &format!("{}.example", samples[side].name));
        let rest = |side: usize, version: u32| {
            let active =
                "get stage dev -o 'jsonpath={.status.active.vector} {.status.conditions[?(@.type==\"Ready\")].reason}'";
            until(&samples[side].kubectl(active), &format!(":{version}.0.0 Active"));
            thread::sleep(Duration::from_secs(6));
        };
        thread::scope(|scope| {
            for (side, sample) in samples.iter().enumerate() {
                scope.spawn(move || {
                    side_by_side::set_up(sample);
                    if side == 0 {
                        side_by_side::set_up_route(sample);
                    }
                    sample.release(1, &edit(side)).unwrap();
                });
            }
        });
        run(&format!(
            "kubectl -n {} create -f - <<<'---
{{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {{name: dev}}, spec: {{target: {{landscape: dev}}, rollout: {{keepPrevious: 1m}}}}}}'",
            samples[0].name
        ));
        let (form, mut rollbacks) = (if samples[0].is_chart { "chart" } else { "overlays" }, Vec::new());
        compare(&format!("first response side by side, {form}"), |version| {
            let both = [0, 1].map(|side| {
                let sample = &samples[side];
                let go = format!("cd {}\n", run(&format!("{}printf $top", sample.checkout(version, &edit(side)))));
                let service =
                    run(&format!("{go}konfidence render --pin | grep -oP '^  name: \\Kweb(-.*)?$' | tail -n 1"));
                let address = format!(
                    "wait service/{} --for create -o jsonpath={{.spec.clusterIP}} --timeout 2m",
                    service.trim()
                );
                let first = timed(|| {
                    run(&format!("{go}konfidence push --version {version}.0.0"));
                    let address = run(&sample.kubectl(&address));
                    until_it_answers(version, || request(&address));
                });
                rest(side, version);
                let back = timed(|| {
                    run(&format!("konfidence rollback stage/dev -n {} --reason 'to measure it'", sample.name));
                    until_it_answers(1, || through_gateway(side));
                });
                rest(side, 1);
                [first, back]
            });
            rollbacks.push(both.map(|[_, back]| back));
            both.map(|[first, _]| first)
        });
        compare(&format!("rollback side by side, {form}"), |version| rollbacks[version as usize - 2]);
    }
}
