//! A stage in a shared namespace, in the cases that the generator does not draw.

use edit_sequences::simulated::Simulated;
use edit_sequences::{App, Edit, Event, Fault, Form, Sequence, Stage, play};
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_sim::internal::fixture::NamedObjects;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::deployer::{HelmRelease, Kustomization, OciRepository};
use serde_json::{Value, json};

use crate::step;

fn shared(form: Form, is_side_by_side: bool) -> App {
    let mut app = App::new(form, is_side_by_side);
    app.is_shared = true;
    app
}

fn next(app: &App) -> App {
    let mut next = app.clone();
    next.version += 1;
    next
}

fn running(app: &App) -> Simulated {
    let mut stage = Simulated::for_app(app);
    stage.push(app, false);
    assert!(stage.await_end(), "{}", stage.status());
    stage
}

/// Pushes `app`, accepts nothing, and returns what the Stage says.
fn said_to(stage: &mut Simulated, app: &App) -> String {
    stage.push(app, false);
    stage.wait(40);
    stage.status().to_string()
}

/// Returns the object `title` of `app` with this metadata.
fn installed(app: &App, title: &str, metadata: &Value) -> Value {
    let (kind, name) = title.split_once(' ').unwrap();
    let mut object =
        app.objects("").into_iter().find(|it| it["kind"] == kind && it["metadata"]["name"] == name).unwrap();
    json_patch::merge(&mut object["metadata"], metadata);
    object
}

fn in_release(name: &str) -> Value {
    json!({"annotations": {"meta.helm.sh/release-name": name, "meta.helm.sh/release-namespace": "apps"}})
}

#[test]
fn d204_a_target_is_no_consent() {
    let app = shared(Form::Chart, false);
    let mut stage = Simulated::for_app(&app);
    stage.set_consent(false);
    let said = said_to(&mut stage, &app);
    assert!(said.contains("may deploy to apps") && !said.contains("SharedNamespace"), "{said}");
    assert_eq!((stage.requests(), stage.all::<OciRepository>()), (vec![], vec![]));

    stage.set_consent(true);
    assert!(stage.await_end());
    assert!(stage.status().to_string().contains("SharedNamespace True/SharedNamespace: apps"));
    let spec = &stage.get::<HelmRelease>("konfidence")["spec"];
    assert_eq!([&spec["targetNamespace"], &spec["storageNamespace"]], ["apps"; 2]);
}

#[test]
fn d205_a_target_that_is_made_anew_moves_nothing() {
    let app = shared(Form::Manifests, false);
    let mut stage = running(&app);
    let before = stage.get::<Kustomization>("konfidence")["spec"].clone();
    let mut target = json!({"spec": stage.get::<DeploymentTarget>("own")["spec"]});
    target["spec"].as_object_mut().unwrap().remove("applicationNamespace");
    stage.delete::<DeploymentTarget>("own");
    stage.write::<DeploymentTarget>("own", target);

    let mut moved = next(&app);
    moved.is_shared = false;
    let said = said_to(&mut stage, &moved);
    assert!(said.contains("the application runs in apps") && said.contains("konfidence detach"), "{said}");
    assert_eq!(stage.get::<Kustomization>("konfidence")["spec"], before);
}

#[test]
fn d206_delivery_sees_an_outage_in_the_shared_namespace() {
    let mut stage = running(&shared(Form::Manifests, false));
    stage.patch_by_hand("Service web", &json!({"spec": {"selector": {"app": "other"}}}));
    assert!(stage.status().to_string().contains("Service web of the active vector"), "{}", stage.status());
}

#[test]
fn d207_a_first_release_takes_over_only_what_is_accepted() {
    let app = shared(Form::Chart, false);
    let mut stage = Simulated::for_app(&app);
    Stage::create(&mut stage, &installed(&app, "Service web", &in_release("shop")));
    Stage::create(&mut stage, &installed(&app, "Service db", &json!({})));
    let before = stage.live("Service db");
    let said = said_to(&mut stage, &app);
    for listed in ["of the Helm release shop: Service web;", "as after `kubectl apply`: Service db;"] {
        assert!(said.contains(listed), "{listed}: {said}");
    }
    assert_eq!(stage.live("Service db"), before);

    stage.accept();
    stage.wait(1);
    assert!(stage.await_end(), "{}", stage.status());
    assert!(said_to(&mut stage, &next(&app)).contains("Ready True"), "{}", stage.status());
}

#[test]
fn d207_an_object_of_another_project_is_refused_also_in_our_release() {
    let app = shared(Form::Chart, false);
    let mut stage = Simulated::for_app(&app);
    let mut marks = in_release("shop");
    marks["labels"] = json!({"helm.toolkit.fluxcd.io/name": "konfidence", "helm.toolkit.fluxcd.io/namespace": "other"});
    Stage::create(&mut stage, &installed(&app, "Service web", &marks));
    let said = said_to(&mut stage, &app);
    assert!(said.contains("belongs to the stage in the landscape other") && !said.contains("--accept"), "{said}");
}

#[test]
fn d208_a_way_back_leaves_a_name_that_a_neighbour_has_taken() {
    for form in [Form::Chart, Form::Manifests] {
        let mut first = shared(form, false);
        Edit::Extra.apply(&mut first);
        let sequence = Sequence { first, steps: vec![step(&[Edit::Extra], Event::Rollback)] };
        let faults = |rule| with_ablation(rule, || play(&sequence, &mut Simulated::for_app(&sequence.first)).faults);
        assert_eq!(faults(None), [].into());
        assert!(faults(Some(Ablation::UnownedIsOurs)).contains("a foreign object is lost or changed: Service extra"));
    }
}

#[test]
fn d208_a_release_under_our_name_is_not_upgraded_away() {
    let app = shared(Form::Chart, false);
    let mut stage = running(&app);
    let mut theirs = installed(&app, "Service db", &in_release("shop"));
    theirs["metadata"]["name"] = "theirs".into();
    theirs["spec"]["selector"]["app"] = "search".into();
    Stage::create(&mut stage, &theirs);
    let said = said_to(&mut stage, &next(&app));
    assert!(said.contains("refused: Helm release shop also has Service theirs"), "{said}");
}

#[test]
fn d208_a_neighbours_crash_is_not_reported_as_ours() {
    let app = shared(Form::Manifests, true);
    let mut stage = running(&app);
    let mut crashing = next(&app);
    crashing.fault = Some(Fault::Crash);
    stage.push(&crashing, false);
    stage.wait(3);
    let mut theirs = installed(&crashing, "Deployment web", &json!({"name": "blog"}));
    theirs["spec"]["template"]["metadata"]["labels"] = json!({"app": "blog"});
    Stage::create(&mut stage, &theirs);
    stage.wait(30);
    let said = stage.status().to_string();
    assert!(said.contains("the pod web-") && !said.contains("blog"), "{said}");
}

#[test]
fn d209_a_selector_that_newly_crosses_stops_the_release() {
    let said_beside = |app: &App, title: &str| {
        let mut stage = Simulated::for_app(app);
        Stage::create(&mut stage, &installed(app, title, &json!({"name": "blog"})));
        said_to(&mut stage, app)
    };
    let [in_place, copied] = [false, true].map(|is_side_by_side| shared(Form::Manifests, is_side_by_side));
    for (app, title, expected) in [
        (&in_place, "Deployment web", "breaks: Service web also selects the pods of Deployment blog"),
        (&in_place, "Service web", "breaks: Deployment web has the labels that a neighbour's Service blog selects"),
        (&copied, "Service web", "refused: Deployment web has the labels that a neighbour's Service blog selects"),
    ] {
        let said = said_beside(app, title);
        assert!(said.contains(expected) && said.contains("[shared-selector]"), "{said}");
    }
}
