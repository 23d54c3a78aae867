//! The writes of a handover, in their order.

use konfidence_sdk_core::list;
use konfidence_types::Stage;
use konfidence_types::deployer::COPY_LABEL;
use serde_json::json;

use super::live::{is_being_deleted, selected_value, value_on_pods};
use super::{IN_PLACE, Installation, Step, Verb, Write, ownership};
use crate::object::json::items;
use crate::object::{DETACHED, DETACHING, GENERATED_VALUES, Kind, Object, own_name};

impl Installation {
    /// Returns what is left to do. Only the first step may be performed, and the others show which rights are needed.
    pub fn steps(&self) -> Vec<Step> {
        let Some(application) = self.application() else { return Vec::new() };
        let steps = [
            self.suspend(application),
            self.wait_for_helm(),
            self.wait_for_jobs(),
            self.start_in_place(),
            self.label_pods_in_place(),
            self.wait_for_pods_in_place(),
            self.select_pods_in_place(),
            self.create_routes(),
            self.wait_for_routes(),
            self.delete_stage(),
            waiting("the deletion of", self.route()),
            self.stop_copies(),
            deleting("delete the other objects of the copies", self.copies().filter(|object| !object.is_workload())),
            self.widen_selectors(),
            writing("correct the manifest that Helm has stored", self.amend_release()),
            deleting("delete the Jobs that have ended", self.migration().chain(self.pinned_jobs())),
            self.hand_over(),
            deleting(
                "delete the generated values of earlier vectors",
                self.find("Secret", &own_name(GENERATED_VALUES, self.separate_landscape())),
            ),
            deleting("delete Flux's other objects", self.flux().filter(|object| !object.is_among(&[application]))),
            deleting(&format!("delete Flux's {}", application.title()), [application]),
        ];
        steps.into_iter().flatten().collect()
    }

    /// Keeps Flux from undoing the later writes. It also neither uninstalls nor prunes what is suspended when it is deleted.
    fn suspend(&self, application: &Object) -> Option<Step> {
        let is_suspended = |object: &Object| object.json()["spec"]["suspend"] == true;
        let mut patch = json!({"spec": {"suspend": true}});
        let others = self.flux().filter(|object| object.kind_name() == "Kustomization" && !is_suspended(object));
        let others = others.filter(|object| !object.is_among(&[application]));
        let mut writes: Vec<_> = others.map(|object| Write::merge(object, patch.clone())).collect();
        if !is_suspended(application) || application.annotation(DETACHING).is_none() {
            patch["metadata"]["annotations"][DETACHING] = json!(self.source()).to_string().into();
            writes.insert(0, Write::merge(application, patch));
        }
        writing("suspend Flux", writes)
    }

    /// Flux finishes an action of Helm that it has begun.
    fn wait_for_helm(&self) -> Option<Step> {
        let is_pending = |revision: &&Object| revision.label("status").is_some_and(|it| it.starts_with("pending"));
        waiting("the pending action of Helm in", self.revisions().filter(is_pending))
    }

    /// A migration that has started is never stopped.
    fn wait_for_jobs(&self) -> Option<Step> {
        let jobs = self.migration().chain(self.pinned_jobs()).filter(|object| object.is(Kind::Job));
        waiting("the end of", jobs.filter(|job| !has_ended(job)))
    }

    fn start_in_place(&self) -> Option<Step> {
        let missing = self.workloads_in_place().into_iter().filter(|wanted| self.lacks(wanted));
        let writes = missing.map(|wanted| Write::apply(&self.with_replicas_of_copy(wanted)));
        writing("start the Deployments of the copy under their own names", writes)
    }

    fn services_of_copy(&self) -> impl Iterator<Item = &Object> {
        self.own().filter(|service| selected_value(service).is_some_and(|value| value != IN_PLACE))
    }

    /// Returns the workloads in place to which a Service of the copy is to lead.
    fn successors(&self) -> impl Iterator<Item = &Object> {
        let services = self.services_of_copy().filter_map(|service| self.layout.services.get(service.name()));
        let titles: Vec<_> = services.flat_map(|service| &service.workloads).collect();
        self.own().filter(move |workload| titles.contains(&&workload.title()))
    }

    /// Without the label, a Service could not select them apart from the pods of an earlier or an aborted vector.
    fn label_pods_in_place(&self) -> Option<Step> {
        let patch = json!({"spec": {"template": {"metadata": {"labels": {COPY_LABEL: IN_PLACE}}}}});
        let unlabelled = self.successors().filter(|workload| value_on_pods(workload) != Some(IN_PLACE));
        writing("label the pods in place", unlabelled.map(|workload| Write::merge(workload, patch.clone())))
    }

    fn wait_for_pods_in_place(&self) -> Option<Step> {
        let copy = self.layout.copy.as_ref()?;
        let in_place = copy.deployments.keys().filter_map(|name| {
            let copied = self.find("Deployment", &copy.name_of(name)).filter(|copied| !is_being_deleted(copied))?;
            self.find("Deployment", name).filter(|own| !can_take_over(own, copied))
        });
        waiting("the pods of", in_place)
    }

    fn select_pods_in_place(&self) -> Option<Step> {
        let patch = json!({"spec": {"selector": {COPY_LABEL: IN_PLACE}}});
        let writes = self.services_of_copy().map(|service| Write::merge(service, patch.clone()));
        writing("move the Services to the pods in place", writes)
    }

    /// The older of two routes wins, so these get their first request when the stage's route is deleted.
    fn create_routes(&self) -> Option<Step> {
        let routes = self.own_routes().into_iter().chain(self.successor_of_route());
        let missing = routes.filter(|route| self.lacks(route));
        writing("create the routes that follow the stage's", missing.map(|route| Write::apply(&route)))
    }

    fn wait_for_routes(&self) -> Option<Step> {
        let has_report = |route: &Object| !items(&route.json()["status"]["parents"]).is_empty();
        // A Gateway that has never reported on the stage's route will not report on these.
        self.route().filter(|route| has_report(route))?;
        let routes = self.own_routes().into_iter().chain(self.successor_of_route());
        let live = routes.filter_map(|route| self.counterpart(&route));
        waiting("the Gateway's report on", live.filter(|route| !has_report(route)))
    }

    /// While the Stage exists, the deployer would create Flux's objects again. In an agent's cluster its Anchor owns the route.
    fn delete_stage(&self) -> Option<Step> {
        let Some(stage) = &self.stage else { return deleting("delete the Stage's Anchor", self.anchor()) };
        let metadata = json!({"namespace": self.namespace, "name": self.name});
        let named =
            Object::new(json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "metadata": metadata}), "");
        if stage.metadata.deletion_timestamp.is_some() {
            return waiting("the deletion of", [&named]);
        }
        let options = json!({"propagationPolicy": "Background", "preconditions": {"uid": stage.metadata.uid}});
        let deletion = Write { is_for_hub: true, ..Write::new(&named, Verb::Delete, options) };
        writing(
            "delete the Stage",
            self.note_vectors(stage).into_iter().chain([deletion]).chain(self.anchor().map(Write::delete)),
        )
    }

    /// Notes the Stage's vectors where a later set-up leaves them, so that its flow does not bring one back (D169).
    fn note_vectors(&self, stage: &Stage) -> Option<Write> {
        let metadata = json!({"namespace": self.namespace, "name": self.target.as_ref()?});
        let target =
            json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "DeploymentTarget", "metadata": metadata});
        let vectors = format!("{} {}", stage.spec.vector, self.active_vector().unwrap_or_default());
        let patch = json!({"metadata": {"annotations": {DETACHED: vectors.trim()}}});
        Some(Write { is_for_hub: true, ..Write::new(&Object::new(target, ""), Verb::Merge, patch) })
    }

    /// Their pods call one another through the Services of their copy, which therefore stay until the pods are gone.
    fn stop_copies(&self) -> Option<Step> {
        let step = deleting("stop the pods of the copies", self.copies().filter(|object| object.is_workload()))?;
        Some(Step { follows_drain: !step.writes.is_empty(), ..step })
    }

    /// The next upgrade takes our label from the pods, and a Service that still selected it would then refuse every request.
    fn widen_selectors(&self) -> Option<Step> {
        let patch = json!({"spec": {"selector": {COPY_LABEL: null}}});
        let narrowed = self.own().filter(|service| selected_value(service).is_some());
        writing("take our label from the selectors", narrowed.map(|service| Write::merge(service, patch.clone())))
    }

    fn hand_over(&self) -> Option<Step> {
        let heir = self.heir();
        let writes = self.own().map(|object| ownership::hand_over(object, heir, self.is_current(object)));
        writing(&format!("give the objects to {}", heir.command()), writes)
    }

    fn lacks(&self, wanted: &Object) -> bool {
        self.counterpart(wanted).is_none()
    }
}

fn writing(purpose: &str, writes: impl IntoIterator<Item = Write>) -> Option<Step> {
    let writes: Vec<_> = writes.into_iter().collect();
    (!writes.is_empty()).then(|| Step { purpose: purpose.into(), writes, follows_drain: false })
}

/// Returns the wait for `event` of `objects`, if there are any.
fn waiting<'a>(event: &str, objects: impl IntoIterator<Item = &'a Object>) -> Option<Step> {
    let titles: Vec<_> = objects.into_iter().map(Object::title).collect();
    let purpose = format!("wait for {event} {}", list(&titles, ", "));
    (!titles.is_empty()).then_some(Step { purpose, writes: Vec::new(), follows_drain: false })
}

/// Returns the deletion of `objects`, and after that the wait until they are gone.
fn deleting<'a>(purpose: &str, objects: impl IntoIterator<Item = &'a Object>) -> Option<Step> {
    let (going, staying): (Vec<_>, Vec<_>) = objects.into_iter().partition(|object| is_being_deleted(object));
    writing(purpose, staying.into_iter().map(Write::delete)).or_else(|| waiting("the deletion of", going))
}

fn has_ended(job: &Object) -> bool {
    let conditions = items(&job.json()["status"]["conditions"]).iter();
    conditions
        .filter(|condition| condition["status"] == "True")
        .any(|condition| condition["type"] == "Complete" || condition["type"] == "Failed")
}

/// Returns whether the Deployment `own` has only pods of its present template, and as many available as its copy.
fn can_take_over(own: &Object, copied: &Object) -> bool {
    let number = |object: &Object, pointer: &str| object.json().pointer(pointer).and_then(serde_json::Value::as_i64);
    let status = |field: &str| number(own, &format!("/status/{field}")).unwrap_or(0);
    let is_observed = Some(status("observedGeneration")) >= number(own, "/metadata/generation");
    let needed = number(copied, "/status/availableReplicas").min(number(own, "/spec/replicas")).unwrap_or(0);
    is_observed && status("updatedReplicas") == status("replicas") && status("availableReplicas") >= needed
}
