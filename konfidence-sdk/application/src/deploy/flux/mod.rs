//! The objects of Flux that a record asks for (D32).
//!
//! A vector gives paths, values, images and patches. The account, the namespace and all else is fixed here, so a tenant
//! can do only what the landscape's account can (D36).

mod copy;
mod hold;
mod patches;
mod status;

use konfidence_sdk_core::deployers::workload;
use konfidence_sdk_core::deployers::workload::WorkloadKind::{self, HelmRelease, Kustomization, OciRepository};
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::registry::{Digest, media_type};
use konfidence_types::delivery::{DeploymentTargetSpec, LoginIdentity};
use konfidence_types::deployer::{APPLICATION_ACCOUNT, APPLICATION_OBJECT, Workload};
use serde_json::{Value, json};

pub(super) use self::hold::Hold;
pub(super) use self::patches::{AWAITS, OWN_LIMITS};
use self::patches::{merging, removal};
pub(super) use self::status::{Slot, is_ours, name_of};
use super::record::{Installed, Phase, Record, Release, RunningCopy, Way, name_of_copy};
use crate::format::{Chart, Part, Patch, Pin, split_image};
use crate::object::{HOOK_ACCOUNT, KEEP_IN_FLUX, KEEP_IN_HELM};

/// What an object of Flux is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Source,
    /// It creates the stores, or runs a Job before or after the update, and is suspended at all other times.
    Preparation,
    Application,
    Copy,
    /// It runs the Jobs that follow an abort. Nothing waits for it.
    Aftermath,
}

/// One wanted object.
#[derive(Clone, Debug)]
pub(super) struct Wanted {
    pub(super) kind: WorkloadKind,
    pub(super) role: Role,
    pub(super) object: Workload,
    /// That of its spec, which a pass compares many times.
    hash: String,
    /// The digest of the artifact that it fetches or applies.
    pub(super) digest: Digest,
}

/// All that the objects depend on.
pub(super) struct FluxObjects<'a> {
    pub(super) record: &'a Record,
    /// That of the landscape.
    pub(super) namespace: &'a str,
    /// What an admin has set for the landscape: how Flux reaches the registry, and how it decrypts.
    pub(super) target: &'a DeploymentTargetSpec,
}

/// Returns the end of the names of a migration's Job and config. Another attempt has another Job.
pub(super) fn suffix(id: &str, attempt: u32) -> String {
    format!("-{}", fnv(&format!("{id}/{attempt}"), 8))
}

/// Returns the same for a Job after the update, which may also have run as a migration.
pub(super) fn later_suffix(id: &str, attempt: u32) -> String {
    suffix(&format!("{id}/after"), attempt)
}

fn source_name(digest: Digest) -> String {
    format!("{APPLICATION_OBJECT}-{:.12}", digest.hex())
}

impl FluxObjects<'_> {
    /// Returns the wanted objects, sources first.
    pub(super) fn all(&self) -> Vec<Wanted> {
        let record = self.record;
        let mut all = Vec::<Wanted>::new();
        let of_copies = record.copies.values().map(|running| &running.release);
        for release in record.releases.values().chain(of_copies).chain(&record.previous) {
            for digest in release.artifacts() {
                if all.iter().all(|source| source.digest != digest) {
                    all.push(self.source(release, digest));
                }
            }
        }
        all.extend(self.preparation());
        all.extend(self.aftermath());
        all.extend(self.application());
        all.extend(record.copies.values().map(|running| self.copy(running)));
        all
    }

    pub(super) fn application(&self) -> Option<Wanted> {
        let (installed, release) = self.record.installation()?;
        Some(match &release.plan.chart {
            Some(chart) => self.helm_release(release, chart, installed),
            None => self.kustomization(release, installed),
        })
    }

    /// Its Deployments tell sooner than Flux whether it is ready. It does not prune, so a record that was lost and begins with
    /// the Services again stops no pod.
    fn copy(&self, running: &RunningCopy) -> Wanted {
        let part = if running.is_started { Part::Copy } else { Part::CopyServices };
        let mut spec = self.applying(&running.release, part, &[]);
        spec["wait"] = Value::Null;
        spec["prune"] = false.into();
        spec["deletionPolicy"] = "Delete".into();
        let mut patches = running.patches(&running.release.plan.namespace);
        let installed = self.record.installation().filter(|(_, release)| release.copy() == Some(running.copy()));
        // A new patch is an apply, which would undo a change that follows the release at once. So only `resume` takes these away.
        let keeps_always = running.release.plan.keeps_changes && installed.is_none_or(|(it, _)| it.repeats.is_none());
        if keeps_always || (installed.is_some() && self.record.drift.is_kept) {
            patches.extend(patches::keeping_changes(&self.record.drift, running.copy()));
        }
        spec["patches"] = patches.into();
        self.wanted(Kustomization, Role::Copy, name_of_copy(&running.copy().id), running.release.digest, spec)
    }

    fn wanted(&self, kind: WorkloadKind, role: Role, name: String, digest: Digest, mut spec: Value) -> Wanted {
        // With an account, Flux would stall on a cloud's login unless its gate `ObjectLevelWorkloadIdentity` is on (D140).
        let logs_in_as_flux = self.target.registry_login.is_some_and(|login| login.identity == LoginIdentity::Flux);
        if role != Role::Source || !logs_in_as_flux {
            spec["serviceAccountName"] = APPLICATION_ACCOUNT.into();
        }
        // A write is a merge patch, which cannot store null, and the server may drop an empty list.
        if let Some(fields) = spec.as_object_mut() {
            fields.retain(|_, field| !field.is_null() && *field != json!([]));
        }
        let resource = workload::resource(kind);
        let mut object = Workload::default();
        object.api_version = resource.api_version;
        object.kind = resource.kind;
        object.metadata.namespace = Some(self.namespace.into());
        object.metadata.name = Some(name);
        object.metadata.labels = Some(self.record.labels());
        object.spec = spec;
        Wanted { kind, role, hash: fnv(&object.spec.to_string(), 13), object, digest }
    }

    /// An artifact has a source of its own, so one write of the application changes source, values and patches together.
    fn source(&self, release: &Release, digest: Digest) -> Wanted {
        let is_chart = digest != release.digest;
        let spec = json!({
            "interval": "24h",
            "url": format!("oci://{}/{}", release.parent, if is_chart { "chart" } else { &release.name }),
            "ref": {"digest": digest},
            "layerSelector": is_chart.then(|| json!({"mediaType": media_type::HELM_CHART, "operation": "copy"})),
            "insecure": release.is_http.then_some(true),
            "certSecretRef": self.target.registry_ca_secret.as_ref().filter(|_| !release.is_http).map(|name| json!({"name": name})),
            "provider": self.target.registry_login.map(|login| login.provider),
        });
        self.wanted(OciRepository, Role::Source, source_name(digest), digest, spec)
    }

    /// Returns the spec that applies one part of a release.
    fn applying(&self, release: &Release, part: Part, left_out: &[Pin]) -> Value {
        json!({
            "interval": "10m",
            "retryInterval": "10s",
            "timeout": go_seconds(release),
            "sourceRef": {"kind": "OCIRepository", "name": source_name(release.digest)},
            "path": part.folder(&self.record.stage),
            "targetNamespace": release.plan.namespace,
            "wait": true,
            "prune": true,
            "deletionPolicy": "Orphan",
            "images": images(release, left_out),
            "decryption": self.target.sops_secret.as_ref().map(|name| json!({"provider": "sops", "secretRef": {"name": name}})),
        })
    }

    fn preparation(&self) -> Option<Wanted> {
        let attempt = self.record.attempt.as_ref()?;
        let release = self.record.releases.get(&attempt.id)?;
        let (name, mut spec) = match &attempt.phase {
            Phase::Stores(early) => {
                let part = if early.is_first { Part::FirstStores } else { Part::Stores };
                let mut spec = self.applying(release, part, &self.record.adopted);
                let only_creates = json!({"annotations": {"kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent"}});
                let patch = format!("{}\n# attempt {}", merging(&only_creates), self.record.attempts);
                spec["prune"] = false.into();
                let existing =
                    json!({"target": {"annotationSelector": format!("{HOOK_ACCOUNT}!=true")}, "patch": patch});
                spec["patches"] =
                    [existing].into_iter().chain(early.successors.iter().map(|store| removal(store))).collect();
                spec["healthCheckExprs"] = claims_are_ready();
                ("stores", spec)
            }
            Phase::Migration(index) => {
                // Kustomize also renames the Job's references to its copies of the config.
                let mut spec = self.applying(release, Part::Migration(*index), &[]);
                spec["nameSuffix"] = suffix(&attempt.id, self.record.attempts).into();
                ("migration", spec)
            }
            Phase::AfterUpdate(index) => {
                let mut spec = self.applying(release, Part::AfterUpdate(*index), &[]);
                spec["nameSuffix"] = later_suffix(&attempt.id, self.record.attempts).into();
                ("after-update", spec)
            }
            _ => return None,
        };
        if !flux_waits(attempt.course.is_observed) {
            spec["wait"] = Value::Null;
            spec["healthCheckExprs"] = Value::Null;
        }
        let name = format!("{APPLICATION_OBJECT}-{name}");
        Some(self.wanted(Kustomization, Role::Preparation, name, release.digest, spec))
    }

    fn aftermath(&self) -> Option<Wanted> {
        let (id, attempt) = self.record.aborted.as_ref()?;
        let release = self.record.releases.get(id)?;
        let mut spec = self.applying(release, Part::AfterFailure, &[]);
        spec["nameSuffix"] = suffix(&format!("{id}/failure"), *attempt).into();
        spec["wait"] = Value::Null;
        Some(self.wanted(
            Kustomization,
            Role::Aftermath,
            format!("{APPLICATION_OBJECT}-after-failure"),
            release.digest,
            spec,
        ))
    }

    fn kustomization(&self, release: &Release, installed: &Installed) -> Wanted {
        let mut spec = self.applying(release, Part::All, &self.unpinned(release, installed));
        // The pod template of a Job cannot change.
        let replaced = merging(&json!({"annotations": {"kustomize.toolkit.fluxcd.io/force": "enabled"}}));
        let replaced = json!({"target": {"group": "batch", "kind": "Job"}, "patch": replaced});
        let own = [replaced].into_iter().chain(patches::of_installation(release, installed));
        spec["patches"] = own.chain(patches::marks(release, installed, KEEP_IN_FLUX)).collect();
        let waits = flux_waits(installed.is_observed());
        spec["wait"] = waits.then_some(true).into();
        spec["healthCheckExprs"] = (waits && release.contents.has_idle_claim).then(claims_are_ready).into();
        self.wanted(Kustomization, Role::Application, APPLICATION_OBJECT.into(), release.digest, spec)
    }

    fn helm_release(&self, release: &Release, chart: &Chart, installed: &Installed) -> Wanted {
        let mut patches: Vec<_> = chart.patches.iter().map(Patch::for_kustomize).collect();
        patches.extend(release.plan.migrations.iter().map(|job| migration_in_chart(job, installed)));
        patches.extend(patches::of_installation(release, installed));
        let config_hooks = patches::config_hooks_alone(release, installed).filter(|_| installed.way.goes_back());
        let has_hooks = config_hooks.is_some() || installed.way.is_new();
        patches.extend(config_hooks.into_iter().flatten());
        let waits =
            flux_waits(installed.is_observed()) || (release.contents.needs_wait_of_helm && installed.way.is_new());
        if !waits && installed.way.is_new() {
            patches.extend(patches::hold_late_hooks(release, installed));
        }
        patches.extend(patches::marks(release, installed, KEEP_IN_HELM));
        let secrets = chart.secrets.iter().map(|(path, secret)| {
            json!({"kind": "Secret", "name": secret.name, "valuesKey": secret.key, "targetPath": path, "literal": true})
        });
        let mut spec = json!({
            "interval": "10m",
            "timeout": go_seconds(release),
            "chartRef": {"kind": "OCIRepository", "name": source_name(chart.digest)},
            "releaseName": chart.release,
            "install": {"crds": "Skip"},
            "upgrade": upgrade(chart, installed, has_hooks),
            "healthCheckExprs": release.contents.has_idle_claim.then(claims_are_ready),
            "rollback": {"disableHooks": true, "disableWait": true},
            // Flux repairs objects as it does for manifests, but runs no Job again, and undoes no scaling and no new password.
            "driftDetection": {"mode": if release.plan.keeps_changes { "disabled" } else { "enabled" }, "ignore": [
                {"paths": [""], "target": {"kind": "Job|PersistentVolumeClaim|Pod|Secret"}},
                {"paths": ["/spec/replicas"]},
            ]},
            "values": chart.values,
            "valuesFrom": secrets.collect::<Value>(),
            "postRenderStrategy": "combined",
            "postRenderers": [{"kustomize": {"patches": patches, "images": images(release, &self.unpinned(release, installed))}}],
        });
        // Without `storageNamespace`, Flux would not find the release that it is to take over.
        for field in ["targetNamespace", "storageNamespace"].iter().filter(|_| release.plan.is_shared()) {
            spec[field] = release.plan.namespace.as_str().into();
        }
        for action in ["install", "upgrade"].iter().filter(|_| !waits) {
            spec[action]["disableWait"] = true.into();
        }
        self.wanted(HelmRelease, Role::Application, APPLICATION_OBJECT.into(), chart.digest, spec)
    }

    /// Returns the pins that an installation leaves out, because a store runs their image by its tag alone (D24, D77).
    fn unpinned(&self, release: &Release, installed: &Installed) -> Vec<Pin> {
        let is_kept = |pin: &&Pin| installed.precautions.fields.iter().any(|kept| kept.value == pin.from);
        release.plan.images.iter().filter(is_kept).chain(&self.record.adopted).cloned().collect()
    }
}

/// Returns whether Flux waits for what it applies. It looks at no newer spec meanwhile, so an abort would wait too (D164).
fn flux_waits(is_observed: bool) -> bool {
    ablate!(FluxWaits => return true);
    !is_observed
}

/// Returns the rule by which Flux waits for no claim. Most storage classes bind one only to its first pod, which is waited for.
fn claims_are_ready() -> Value {
    json!([{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "current": "true"}])
}

/// Returns how Helm upgrades the release to the installed vector.
fn upgrade(chart: &Chart, installed: &Installed, has_hooks: bool) -> Value {
    // Only an apply on the server takes back the fields of an upgrade that has failed, and was not rolled back.
    let is_delicate = installed.precautions.is_delicate;
    let mut upgrade = json!({
        "crds": "Skip",
        "chartNameChangeStrategy": "InPlaceUpdate",
        "disableHooks": !has_hooks,
        "serverSideApply": if chart.applies_on_server || is_delicate { "enabled" } else { "auto" },
    });
    if installed.is_rollback || matches!(installed.way, Way::Return | Way::Adjust) {
        upgrade["strategy"] = json!({"name": "RetryOnFailure", "retryInterval": "30s"});
    } else if installed.way != Way::First && !is_delicate {
        // Helm's own rollback is quick, but would shrink a claim, and start a store beside its successor (D90).
        upgrade["remediation"] = json!({"remediateLastFailure": true});
    }
    upgrade
}

/// Returns the patch that takes a migration out of a chart, because it has run before.
///
/// Only Helm can create a store with a generated password, so the first release runs its migrations itself.
fn migration_in_chart(job: &str, installed: &Installed) -> Value {
    let patch = if installed.way == Way::First {
        let name = format!("{job}{}", suffix(&installed.id, installed.attempt));
        json!([{"op": "replace", "path": "/metadata/name", "value": name}])
    } else {
        json!({"$patch": "delete", "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": job}})
    };
    json!({"target": {"group": "batch", "kind": "Job", "name": job}, "patch": patch.to_string()})
}

/// Flux takes no day, and no duration that is empty.
fn go_seconds(release: &Release) -> String {
    format!("{}s", release.plan.timeout.as_signed_duration().as_secs().max(1))
}

fn images(release: &Release, left_out: &[Pin]) -> Value {
    let image = |pin: &Pin| {
        let (repository, tag, digest) = split_image(&pin.to);
        // Kustomize reads the name as a pattern that any tag may follow, and one repository often has several images.
        let fields = [("newName", Some(repository)), ("newTag", tag), ("digest", digest)];
        let fields = fields.into_iter().filter_map(|(name, text)| Some((name, text?.to_owned())));
        // The files may have a variable there, as in `shop:${TAG}`.
        let escape = |letter: char| "$()*+?[\\]^{|}".contains(letter).then_some('\\').into_iter().chain([letter]);
        fields.chain([("name", pin.from.chars().flat_map(escape).chain(['$']).collect())]).collect::<Value>()
    };
    release.plan.images.iter().filter(|pin| !left_out.contains(pin)).map(image).collect()
}
