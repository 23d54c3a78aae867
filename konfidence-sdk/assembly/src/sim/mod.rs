//! Assembly in the simulator: a base, a template that verifies and signs, an external one, and two registries.

#![allow(clippy::unwrap_used, reason = "only tests compile it")]

mod check;
mod tests;

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::registry::cosign::Statement;
use konfidence_sdk_core::registry::memory::Fault;
use konfidence_sdk_core::registry::vector::{Content, Format, Vector};
use konfidence_sdk_core::registry::{
    Credential, Descriptor, ExposeSecret, FakeCryptography, MemoryRegistry, Reference, Repository, media_type,
};
use konfidence_sdk_core::store::Key;
use konfidence_sdk_sim::{Author, Cluster, Observed, Plug, Scenario, Violation, World, port_request, violates};
use konfidence_types::{VectorTemplate, annotation};
use serde_json::{Value, json};

use self::check::{History, NoChecker};
use crate::{Assembly, AssemblySettings, Hint};

/// The host that needs a login. The other is open.
const PRIVATE: &str = "private.example";
/// The images: `dev` has the first, and inherits the others from `base`.
const IMAGES: [&str; 3] = ["private.example/web", "private.example/cart", "open.example/db"];
/// The image that only the external template names.
const FOREIGN: &str = "open.example/foreign";
const TEMPLATES: [&str; 3] = ["dev", "base", "external"];

/// What users and their pipelines do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum UserAction {
    /// An image gets one of a few contents, so that earlier ones recur.
    Push,
    PushUnsigned,
    RemoveImage,
    Notify,
    Refresh,
    Assemble,
    Configure,
    Retarget,
    ToggleSuspend,
    RotatePassword,
    DeleteVector,
    /// A vector with a greater version is pushed and published without the controller.
    PublishByHand,
    /// Another writer takes the reserved tag.
    TakeTag,
    RemoveRecord,
    Recreate,
}

/// The plug of the assembly domain.
#[derive(Clone, Default)]
struct Templates {
    /// Whether writers without a shared record occur. Only immutable tags make those safe.
    has_strangers: bool,
    registry: MemoryRegistry,
    processes: Arc<Mutex<Vec<Assembly>>>,
    history: History,
    counter: usize,
}

fn key<K>(name: &str) -> Key<K> {
    Key::new("shop", name)
}

fn repository(text: &str) -> Repository {
    text.parse().unwrap()
}

fn template(cluster: &Cluster, name: &str) -> Value {
    cluster.get(&key::<VectorTemplate>(name)).map(|it| it.json().clone()).unwrap_or_default()
}

fn latest(template: &Value) -> Option<Reference> {
    template["status"]["latestVector"].as_str()?.parse().ok()
}

fn record(template: &Value) -> Value {
    serde_json::from_str(template["metadata"]["annotations"][annotation::ASSEMBLY].as_str().unwrap_or_default())
        .unwrap_or_default()
}

fn create(cluster: &Cluster, name: &str) -> Option<String> {
    let names =
        |images: &[&str]| images.iter().map(|image| json!({"name": format!("{image}:latest")})).collect::<Value>();
    let mut spec = json!({
        "uploadTarget": format!("{PRIVATE}/{name}-0"),
        "components": names(if name == "base" { &IMAGES[1..] } else { &[FOREIGN] }),
        "reconcileInterval": "5m",
        "credentials": {"ocm": {"refs": [{"name": "login"}]}},
    });
    if name == "dev" {
        let cosign = json!({"cosign": {"secretRef": {"name": "cosign"}}});
        let more = json!({"base": {"name": "base"}, "components": names(&IMAGES[..1]), "verifyArtifacts": cosign, "signVector": cosign});
        json_patch::merge(&mut spec, &more);
    }
    let mode = if name == "external" { annotation::MODE_EXTERNAL } else { annotation::MODE_ASSEMBLE };
    cluster.create(
        &key::<VectorTemplate>(name),
        json!({"metadata": {"annotations": {annotation::MODE: mode}}, "spec": spec}),
    )
}

fn data(fields: &[(&str, &str)]) -> Value {
    json!({"data": fields.iter().map(|(name, text)| (*name, json!(ByteString(text.as_bytes().into())))).collect::<Value>()})
}

impl Templates {
    /// Draws a scenario. Half of them have strangers and immutable tags, and half have no resyncs.
    fn scenario(seed: u64) -> Scenario<Self> {
        use UserAction as A;
        let has_strangers = seed % 4 < 2;
        let mut scenario = Scenario::new("templates", Self { has_strangers, ..Self::default() })
            .with(&[(A::Push, 8), (A::PushUnsigned, 1), (A::RemoveImage, 1), (A::Notify, 6), (A::Refresh, 3)])
            .with(&[(A::Assemble, 2), (A::Configure, 3), (A::Retarget, 1), (A::ToggleSuspend, 1)])
            .with(&[(A::RotatePassword, 1), (A::DeleteVector, 1), (A::PublishByHand, 1)])
            .with(if has_strangers { &[(A::TakeTag, 24), (A::RemoveRecord, 1), (A::Recreate, 1)] } else { &[] })
            .randomized(seed);
        (scenario.faults.sprint, scenario.faults.time) = (4, scenario.faults.time + 4);
        scenario.resyncs = seed.is_multiple_of(2);
        scenario
    }

    fn push(&mut self, image: &str, content: usize, is_signed: bool) -> String {
        let at = repository(image);
        let digest = self.registry.insert_image(&at, "latest", &format!("{content} {is_signed}"));
        if is_signed && self.history.signed.insert((at.clone(), digest)) {
            let (subject, key) = (Descriptor::new(media_type::MANIFEST, digest, 1), FakeCryptography::key("ci"));
            let bundle =
                Statement::signature(digest).sign(&FakeCryptography::default(), &key, &subject, Timestamp::UNIX_EPOCH);
            self.registry.insert(&at, None, &bundle.unwrap());
        }
        format!("pushes {image} with content {content}, signed: {is_signed}")
    }

    fn rotate(&self, cluster: &Cluster) -> Option<String> {
        let password = format!("{}{}", check::PASSWORD, self.counter);
        self.registry.configure(PRIVATE, |host| host.writers = vec![Credential::password("ci", &password)]);
        let login = json!({"auths": {PRIVATE: {"username": "ci", "password": password}}}).to_string();
        cluster
            .patch(&key::<Secret>("login"), &data(&[(".dockerconfigjson", &login)]))
            .map(|_| "rotates the password".into())
    }

    /// Stores an empty vector under a tag that is free.
    fn plant(&mut self, target: &str, version: &str) -> Option<Reference> {
        let vector: Reference = format!("{target}:{version}").parse().ok()?;
        (!self.registry.tagged(&vector.repository()).contains_key(version)).then_some(())?;
        let empty = Vector::new(&vector, version, Content::new(Format::Oci, Vec::new(), None));
        self.registry.insert(&vector.repository(), Some(version), &empty.encode(Timestamp::UNIX_EPOCH));
        Some(vector)
    }
}

impl Plug for Templates {
    type Domain = Assembly;
    type Action = UserAction;
    type Checker = NoChecker;

    const LIVENESS: &'static str = "I9";

    fn process(&self) -> Assembly {
        let registry = self.registry.gated(|request| {
            let request = request.to_string();
            port_request(|| request).map(|fault| fault.map(|pick| Fault::ALL[pick % Fault::ALL.len()])).boxed()
        });
        let process =
            Assembly::new(Arc::new(registry), Arc::new(FakeCryptography::default()), AssemblySettings::default());
        self.processes.lock().unwrap().push(process.clone());
        process
    }

    fn checker(_: &Scenario<Self>, _: &Cluster) -> NoChecker {
        NoChecker
    }

    fn keys(&self) -> Vec<Key<VectorTemplate>> {
        TEMPLATES.map(key).into()
    }

    fn populate(&mut self, cluster: &Cluster) {
        *self = Self { has_strangers: self.has_strangers, ..Self::default() };
        self.registry.configure(PRIVATE, |host| {
            (host.has_immutable_tags, host.accepts_missing_blobs) = (self.has_strangers, true);
        });
        for image in IMAGES {
            self.push(image, 0, true);
        }
        let pair = FakeCryptography::key("ci");
        cluster.create(
            &key::<Secret>("cosign"),
            data(&[("key.pem", pair.pem.expose_secret()), ("cosign.pub", &pair.public.pem())]),
        );
        cluster.create(&key::<Secret>("login"), json!({}));
        self.rotate(cluster);
        for name in TEMPLATES {
            create(cluster, name);
        }
    }

    fn act(&mut self, cluster: &Cluster, action: UserAction, key_number: usize, pick: usize) -> Option<String> {
        self.counter += 1;
        let (name, image) = (*TEMPLATES.get(key_number)?, IMAGES[key_number % IMAGES.len()]);
        let (stored, patch) = (template(cluster, name), |merge| cluster.patch(&key::<VectorTemplate>(name), &merge));
        let annotate = |name: &str, value: Value| patch(json!({"metadata": {"annotations": {name: value}}}));
        match action {
            UserAction::Push | UserAction::PushUnsigned => Some(self.push(image, pick % 3, action == UserAction::Push)),
            UserAction::RemoveImage => {
                self.registry.remove_tag(&repository(image), "latest");
                Some(format!("removes {image}"))
            }
            UserAction::Notify => {
                let hint = Hint::parse(repository(image).host(), b"");
                self.processes.lock().unwrap().iter().for_each(|process| process.notify(&hint));
                Some(format!("has the registry of {image} notify"))
            }
            UserAction::Refresh => annotate(annotation::REFRESH, json!(self.counter.to_string())),
            UserAction::Assemble => annotate(annotation::ASSEMBLE, json!(self.counter.to_string())),
            UserAction::Configure => patch(json!({"spec": {"vectorConfig": {"features": pick % 3}}})),
            UserAction::Retarget => patch(json!({"spec": {"uploadTarget": format!("{PRIVATE}/{name}-{}", pick % 2)}})),
            UserAction::ToggleSuspend => patch(json!({"spec": {"suspend": stored["spec"]["suspend"] != true}})),
            UserAction::RotatePassword => self.rotate(cluster),
            UserAction::DeleteVector => {
                let vector = latest(&stored)?;
                self.registry.remove_tag(&vector.repository(), vector.version()?);
                self.history.deleted.insert(vector.clone()).then(|| format!("deletes {vector}"))
            }
            UserAction::PublishByHand => {
                let version = format!("{}.1.1-000000000Z", 2030 + self.counter);
                let vector = self.plant(stored["spec"]["uploadTarget"].as_str()?, &version)?;
                patch(json!({"status": {"latestVector": vector.to_string(), "latestVectorDigest": null}}))
            }
            UserAction::TakeTag => {
                let reserved = &record(&stored)["reserved"];
                self.plant(reserved["target"].as_str()?, reserved["version"].as_str()?).map(|it| format!("takes {it}"))
            }
            UserAction::RemoveRecord => annotate(annotation::ASSEMBLY, Value::Null),
            UserAction::Recreate => cluster.delete(&key::<VectorTemplate>(name)).and_then(|_| create(cluster, name)),
        }
    }

    fn inspect(&mut self, _: &Cluster, write: Option<&Observed<'_>>) -> Result<(), Violation> {
        match write {
            Some(write) if write.kind == "VectorTemplate" => {
                self.history.written(&self.registry, write, self.has_strangers)
            }
            Some(_) => Ok(()),
            None => self.history.requested(&self.registry, self.has_strangers),
        }
    }

    fn describe(_: &str, object: &konfidence_sdk_core::store::engine::Document) -> String {
        let (status, ready) = (&object.json()["status"], &object.json()["status"]["conditions"][0]);
        format!(
            "{} {} {} {}",
            status["latestVector"],
            ready["reason"],
            ready["message"],
            record(object.json())["reserved"]["version"]
        )
    }

    fn heal(&mut self, _: &Scenario<Self>, cluster: &Cluster) {
        for (image, name) in IMAGES.into_iter().zip(TEMPLATES) {
            self.push(image, self.counter % 3, true);
            cluster.patch(&key::<VectorTemplate>(name), &json!({"spec": {"suspend": null}}));
        }
    }

    /// Templates poll for ever, so rest means that they no longer write.
    fn settle(world: &mut World<Self>) -> Result<(), Violation> {
        world.run_for(SignedDuration::from_mins(35), 400, |_| Ok(false))?;
        world.edit(Author::User, |plug, cluster| check::desired_is_published(&plug.registry, cluster))??;
        let before = world.cluster().revision();
        world.run_for(SignedDuration::from_mins(12), 100, |_| Ok(false))?;
        if world.cluster().revision() != before {
            return violates("I7", "a world without changes causes writes");
        }
        world.events().take().iter().try_for_each(|event| check::has_no_secret(&event.note))?;
        world.check_rest()
    }
}
