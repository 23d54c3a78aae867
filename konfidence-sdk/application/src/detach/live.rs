//! The live objects of a stage, and what each is to Konfidence.

use std::collections::BTreeSet;
use std::time::Duration;

use konfidence_types::cluster::Anchor;
use konfidence_types::delivery::label::STAGE_NAME;
use konfidence_types::deployer::{
    APPLICATION_MANAGER, APPLICATION_OBJECT, COPY_LABEL, HelmRelease, Kustomization, OciRepository,
};
use konfidence_types::extension::DRAIN_PERIOD;
use konfidence_types::label::MANAGED_BY;
use kube::core::{ApiResource, GroupVersionKind};
use serde_json::Value;

use super::ownership::{self, Heir, ORIGINS};
use super::{IN_PLACE, Installation, Read, Source};
use crate::object::json::{items, text};
use crate::object::{DETACHING, Kind, Object, Owner, Property, kinds_with};

/// How long pods that have lost their users go on running, unless the Stage names a time.
const DRAIN: Duration = Duration::from_secs(30);
/// The beginning of the name of a copy's `Kustomization`.
const COPY_PREFIX: &str = "konfidence-copy-";
/// The `Kustomization` that runs the migrations.
const MIGRATION: &str = "konfidence-migration";

impl Installation {
    /// Returns what has to be read. Flux's objects name further kinds, so this grows once they are [observed](Self::observe).
    pub fn reads(&self) -> Vec<Read> {
        let all_of = |resource| Read { resource, namespace: self.namespace.clone(), name: None };
        let of_application = self.application_namespace();
        let mut reads = vec![
            all_of(ApiResource::erase::<HelmRelease>(&())),
            all_of(ApiResource::erase::<Kustomization>(&())),
            all_of(ApiResource::erase::<OciRepository>(&())),
        ];
        if self.is_remote {
            reads.push(all_of(ApiResource::erase::<Anchor>(&())));
        }
        let mut wanted: Vec<_> = self.flux().flat_map(inventory).filter_map(read_of_entry).collect();
        // Hooks, and objects that an earlier vector has left behind, are in no inventory.
        for (group, kinds) in kinds_with(Property::Granted) {
            let version = if group == "autoscaling" { "v2" } else { "v1" };
            let in_application =
                |kind| Read { namespace: of_application.into(), ..all_of(resource(group, version, kind)) };
            wanted.extend(kinds.into_iter().map(in_application));
        }
        wanted.push(all_of(resource("gateway.networking.k8s.io", "v1", "HTTPRoute")));
        for mut read in wanted {
            if read.namespace == of_application {
                read.name = None;
            }
            if !reads.iter().any(|other| reads_the_same(other, &read)) {
                reads.push(read);
            }
        }
        reads
    }

    /// Returns the namespace in which the application runs, once Flux's objects are observed.
    pub fn application_namespace(&self) -> &str {
        self.application().and_then(|it| it.json()["spec"]["targetNamespace"].as_str()).unwrap_or(&self.namespace)
    }

    /// Returns the namespace of the landscape, if the application runs in another.
    pub(super) fn separate_landscape(&self) -> Option<&str> {
        Some(self.namespace.as_str()).filter(|landscape| *landscape != self.application_namespace())
    }

    /// Returns whether Konfidence has an application here, or a part of its handover is still to be done.
    pub fn is_attached(&self) -> bool {
        self.application().is_some()
    }

    /// Returns the artifact that has to be [supplied](Self::supply). A stage in place and without a route needs none.
    ///
    /// The first write stores it in its mark, so that a second run finds it without the Stage.
    pub fn source(&self) -> Option<Source> {
        if let Some(mark) = self.application()?.annotation(DETACHING) {
            return serde_json::from_str(mark).ok();
        }
        if let Some(id) = self.selected_copies().first() {
            return self.source_of_copy(self.in_landscape("Kustomization", &format!("{COPY_PREFIX}{id}"))?);
        }
        let copies = self.flux().filter(|object| object.name().starts_with(COPY_PREFIX));
        let newest = copies.max_by_key(|copy| text(&copy.json()["metadata"]["creationTimestamp"]));
        if newest.is_none() && self.route().is_none() {
            return None;
        }
        match self.active_vector() {
            Some(vector) => Some(Source { reference: vector.into(), is_vector: true }),
            None => self.source_of_copy(newest?),
        }
    }

    /// Returns how long pods that have lost their users go on running.
    pub fn drain_period(&self) -> Duration {
        let named = self.stage.as_ref().and_then(|stage| DRAIN_PERIOD.read(&stage.metadata)?.ok());
        named.map_or(DRAIN, |period| Duration::from_nanos(period.as_nanos()))
    }

    fn source_of_copy(&self, copy: &Object) -> Option<Source> {
        let source = self.in_landscape("OCIRepository", text(&copy.json()["spec"]["sourceRef"]["name"]))?;
        let spec = &source.json()["spec"];
        let scheme = if spec["insecure"] == true { "http://" } else { "" };
        let repository = text(&spec["url"]).strip_prefix("oci://")?;
        Some(Source { reference: format!("{scheme}{repository}@{}", text(&spec["ref"]["digest"])), is_vector: false })
    }

    pub(super) fn active_vector(&self) -> Option<&str> {
        let active = self.stage.as_ref()?.status.as_ref()?.active.as_ref()?;
        Some(&active.get().ok()?.vector)
    }

    /// Returns an object in the application's namespace.
    pub(super) fn find(&self, kind: &str, name: &str) -> Option<&Object> {
        self.find_in(self.application_namespace(), kind, name)
    }

    fn in_landscape(&self, kind: &str, name: &str) -> Option<&Object> {
        self.find_in(&self.namespace, kind, name)
    }

    /// Returns the live object with the namespace, the kind and the name of `wanted`.
    pub(super) fn counterpart(&self, wanted: &Object) -> Option<&Object> {
        self.find_in(wanted.namespace()?, wanted.kind_name(), wanted.name())
    }

    fn find_in(&self, namespace: &str, kind: &str, name: &str) -> Option<&Object> {
        let mut own = self.objects.iter().filter(|object| object.namespace() == Some(namespace));
        own.find(|object| object.kind_name() == kind && object.name() == name)
    }

    /// Returns the objects of Flux that the deployer has written.
    pub(super) fn flux(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|object| {
            object.group().ends_with(".toolkit.fluxcd.io") && object.label(MANAGED_BY) == Some(APPLICATION_MANAGER)
        })
    }

    /// Returns the `HelmRelease` or the `Kustomization` of the application itself.
    pub(super) fn application(&self) -> Option<&Object> {
        self.flux().find(|object| object.name() == APPLICATION_OBJECT && object.label(STAGE_NAME) == Some(&self.name))
    }

    pub(super) fn heir(&self) -> Heir {
        if self.helm_release().is_some() { Heir::Helm } else { Heir::Kubectl }
    }

    /// Returns the name of the application's Helm release, or `None` for manifests.
    pub fn helm_release(&self) -> Option<&str> {
        self.application()?.json()["spec"]["releaseName"].as_str()
    }

    pub(super) fn route(&self) -> Option<&Object> {
        self.in_landscape("HTTPRoute", &format!("konfidence-stage-{}", self.name))
    }

    pub(super) fn anchor(&self) -> Option<&Object> {
        self.in_landscape("Anchor", &format!("stage.{}", self.name))
    }

    /// Returns the name of our object of Flux that has applied `object`.
    ///
    /// Operators pass labels on to the objects that they make, so a field manager of Flux has to confirm them.
    fn origin<'a>(&self, object: &'a Object) -> Option<&'a str> {
        if !ownership::is_managed_by_flux(object) {
            return None;
        }
        ORIGINS.iter().find_map(|(kind, [name, namespace])| {
            let name = object.label(name).filter(|_| object.label(namespace) == Some(&self.namespace))?;
            let is_ours = self.flux().any(|applier| applier.kind_name() == *kind && applier.name() == name);
            // A suspended `Kustomization` of a copy leaves its objects behind if it is deleted.
            let is_of_copy = name.starts_with(COPY_PREFIX) && object.label(COPY_LABEL).is_some();
            (is_ours || is_of_copy).then_some(name)
        })
    }

    /// Returns the objects of all copies.
    pub(super) fn copies(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|object| self.origin(object).is_some_and(|name| name.starts_with(COPY_PREFIX)))
    }

    /// Returns the Job of the last migration, and its copies of the config.
    pub(super) fn migration(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|object| self.origin(object) == Some(MIGRATION) && is_for_one_migration(object))
    }

    /// Returns the application's own objects that have not been handed over.
    pub(super) fn own(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|object| match self.origin(object) {
            Some(_) if self.is_given_away(object) => false,
            Some(MIGRATION) => !is_for_one_migration(object),
            Some(origin) => !origin.starts_with(COPY_PREFIX),
            None => self.is_restored(object),
        })
    }

    /// Returns whether a neighbour's Helm release has taken over an object that Flux has applied (D160).
    fn is_given_away(&self, object: &Object) -> bool {
        matches!(
            object.owner_for(&self.namespace, self.application_namespace(), self.helm_release()),
            Owner::Foreign(_)
        )
    }

    /// Returns whether this handover has created `object`. A neighbour's may run at the same time, as the same field manager.
    fn is_restored(&self, object: &Object) -> bool {
        let is_ours = || {
            let is_in_landscape = self.separate_landscape().is_none() || object.namespace() == Some(&self.namespace);
            is_in_landscape || self.stored.iter().any(|stored| stored.title() == object.title())
        };
        ownership::is_managed_by_detach(object) && !object.group().ends_with(".toolkit.fluxcd.io") && is_ours()
    }

    /// Returns whether the installed vector has `object`, which is one of the application's own.
    pub(super) fn is_current(&self, object: &Object) -> bool {
        let namespace = object.namespace().unwrap_or_default();
        let id = format!("{namespace}_{}_{}_{}", object.name().replace(':', "__"), object.group(), object.kind_name());
        let mut entries = self.application().into_iter().flat_map(inventory);
        entries.any(|entry| entry["id"] == id)
            || ownership::is_managed_by_detach(object)
            || self.is_kept_as_it_runs(object)
    }

    /// Returns whether Flux leaves out a store, its config or a claim of the installed vector, or keeps an image of it (D77, D91).
    pub(super) fn is_kept_as_it_runs(&self, object: &Object) -> bool {
        let Some(spec) = self.application().map(|application| &application.json()["spec"]) else { return false };
        let of_chart =
            items(&spec["postRenderers"]).iter().flat_map(|renderer| items(&renderer["kustomize"]["patches"]));
        let is_about_it = |patch: &&Value| {
            let target = &patch["target"];
            target["kind"] == object.kind_name() && text(&target["name"]).replace('\\', "") == object.name()
        };
        let mut patches = items(&spec["patches"]).iter().chain(of_chart).filter(is_about_it);
        object.hook().is_none()
            && patches.any(|patch| {
                let patch: Value = serde_json::from_str(text(&patch["patch"])).unwrap_or_default();
                (patch["$patch"] == "delete" && patch["metadata"]["name"] == "any")
                    || text(&patch[0]["path"]).ends_with("/image")
            })
    }

    /// Returns the ids of the copies to which the application's own Services lead.
    pub(super) fn selected_copies(&self) -> BTreeSet<&str> {
        self.own().filter_map(selected_value).filter(|value| *value != IN_PLACE).collect()
    }

    /// Returns whether `object` runs an image that Flux has put in place of the one in the files.
    pub(super) fn is_pinned(&self, object: &Object) -> bool {
        let Some(application) = self.application() else { return false };
        let spec = &application.json()["spec"];
        let of_chart =
            items(&spec["postRenderers"]).iter().flat_map(|renderer| items(&renderer["kustomize"]["images"]));
        items(&spec["images"]).iter().chain(of_chart).any(|pin| {
            let tag = pin["newTag"].as_str().map(|tag| format!(":{tag}")).unwrap_or_default();
            let digest = pin["digest"].as_str().map(|digest| format!("@{digest}")).unwrap_or_default();
            let image = format!("{}{tag}{digest}", text(&pin["newName"]));
            object.images.contains(&image) && text(&pin["name"]).trim_end_matches('$') != image
        })
    }

    /// Returns the Jobs that `kubectl apply` would refuse, because the image of a Job cannot change.
    pub(super) fn pinned_jobs(&self) -> impl Iterator<Item = &Object> {
        let of_manifests = self.own().filter(|_| self.heir() == Heir::Kubectl);
        of_manifests.filter(|object| object.is(Kind::Job) && self.is_pinned(object))
    }
}

/// Returns the value of the copy's label that a Service selects.
pub(super) fn selected_value(service: &Object) -> Option<&str> {
    service.json()["spec"]["selector"][COPY_LABEL].as_str().filter(|_| service.is(Kind::Service))
}

/// Returns the value of the copy's label on the pods of a workload.
pub(super) fn value_on_pods(workload: &Object) -> Option<&str> {
    workload.json()["spec"]["template"]["metadata"]["labels"][COPY_LABEL].as_str()
}

pub(super) fn is_being_deleted(object: &Object) -> bool {
    !object.json()["metadata"]["deletionTimestamp"].is_null()
}

fn is_for_one_migration(object: &Object) -> bool {
    matches!(object.kind, Kind::Job | Kind::ConfigMap | Kind::Secret) || object.kind_name() == "NetworkPolicy"
}

fn inventory(applier: &Object) -> &[Value] {
    items(&applier.json()["status"]["inventory"]["entries"])
}

/// Parses an entry of an inventory, whose id is `NAMESPACE_NAME_GROUP_KIND`, with two underscores for a colon in the name.
fn read_of_entry(entry: &Value) -> Option<Read> {
    let (namespace, rest) = text(&entry["id"]).split_once('_')?;
    let (rest, kind) = rest.rsplit_once('_')?;
    let (name, group) = rest.rsplit_once('_')?;
    let resource = resource(group, text(&entry["v"]), kind);
    Some(Read { resource, namespace: namespace.into(), name: Some(name.replace("__", ":")) })
}

fn resource(group: &str, version: &str, kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind))
}

/// Returns whether both get the same objects, in whichever version of their kind.
fn reads_the_same(one: &Read, other: &Read) -> bool {
    let is_same_kind = one.resource.group == other.resource.group && one.resource.kind == other.resource.kind;
    is_same_kind && one.namespace == other.namespace && one.name == other.name
}
