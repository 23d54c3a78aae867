//! What `konfidence push` does with the files of one version, through the SDK.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::read_to_string;
use std::time::Duration;

use flate2::read::GzDecoder;
use futures::FutureExt;
use futures::executor::block_on;
use konfidence_sdk::application::chart::{Folder, Rendering};
use konfidence_sdk::project::Project;
use konfidence_sdk::project::operations::{PushHost, PushRequest};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::registry::{Digest, Keyring, Logins, MemoryRegistry, Registry, RegistryExt};
use konfidence_sdk_application::{Config, Object, RenderedStage, Unpinned, format, parse_image};
use serde_json::{Value, json};

use super::flux::Flux;
use super::{PROJECT, REGISTRY, SHARED, Simulated};
use crate::app::{App, Form, GENERATED_TOKEN};

fn render(app: &App, landscape: &str) -> (Config, RenderedStage) {
    let namespace = if app.is_shared { SHARED } else { landscape };
    let config = Config::parse(&app.config(PROJECT, REGISTRY, namespace, landscape)).unwrap();
    let objects = app.objects(PROJECT);
    let stage = if app.form == Form::Chart {
        render_chart(&config, &objects)
    } else {
        RenderedStage::of_manifests(&config, "dev", objects.iter().map(|it| Object::new(it.clone(), "")).collect())
            .unwrap()
    };
    (config, stage)
}

/// A CI job, during whose pauses the stage goes on.
struct Job<'a>(RefCell<&'a mut Simulated>, MemoryRegistry, Keyring);

impl PushHost for Job<'_> {
    fn registry(&self) -> (&dyn Registry, &dyn Logins) {
        (&self.1, &self.2)
    }

    async fn user(&self) -> Result<String, PushesError> {
        Ok("ci".into())
    }

    async fn pause(&self, _: Duration) {
        self.0.borrow_mut().wait(1);
    }
}

/// Pushes `app`, which needs the broker, through the SDK's entry.
pub(super) fn push_again(app: &App, stage: &mut Simulated) {
    let (config, rendered) = render(app, &stage.namespace);
    let mut request = PushRequest::default();
    (request.files, request.version) = (Some((config, vec![rendered])), Some(app.version.to_string()));
    let (store, registry) = (stage.store.clone(), stage.registry.clone());
    let project = Project::open(store, PROJECT).with_clock(std::sync::Arc::new(stage.clock.clone()));
    let job = Job(stage.into(), registry, Keyring::default());
    // The stage has an executor of its own, and those do not nest.
    let mut pushing = Box::pin(project.push(&request, &job));
    std::iter::repeat_with(|| (&mut pushing).now_or_never()).flatten().next().unwrap().unwrap();
}

/// Stores the vector of `app`, lets `flux` know its artifacts, and returns its reference.
pub(super) fn push(app: &App, landscape: &str, registry: &MemoryRegistry, flux: &mut Flux) -> String {
    let (config, stage) = render(app, landscape);
    let source = |digest: Digest| format!("konfidence-{:.12}", digest.hex());
    if let Some(chart) = &stage.plan().chart {
        flux.artifacts.insert(source(chart.digest), [("chart".into(), app.objects(PROJECT))].into());
    }

    let unpinned = Unpinned::new(&config, vec![stage], &[]).unwrap();
    let digest = |image: &str| {
        let build = app.bridge.filter(|_| image.contains("bridge"));
        let (content, reference) = (format!("{image}{build:?}"), parse_image(image).unwrap());
        // The recorded stages of releases have digests without an image.
        let stored = app
            .needs_broker
            .then(|| registry.insert_image(&reference.repository(), reference.version().unwrap(), &content));
        (image.to_owned(), stored.unwrap_or(Digest::of(content.as_bytes())))
    };
    let digests = unpinned.images().map(digest).collect();
    let artifacts = unpinned.pin(&digests).pack(&config, Some(&app.version.to_string())).unwrap();
    let logins = Keyring::default();
    block_on(artifacts.push(registry, &logins)).unwrap();

    let at = logins.location(artifacts.application());
    let digest = block_on(registry.resolve(&at, &app.version.to_string())).unwrap();
    let (_, layer) = block_on(format::read(registry, &logins, artifacts.application())).unwrap();
    flux.artifacts.insert(source(digest), folders(&block_on(registry.read_blob(&at, &layer)).unwrap()));
    artifacts.vector().to_string()
}

/// The chart's one template has no other expression than the generated password.
fn render_chart(config: &Config, objects: &[Value]) -> RenderedStage {
    let template: String =
        objects.iter().flat_map(|it| ["---\n# Source: shop/templates/all.yaml\n".into(), format!("{it}\n")]).collect();
    let mut folder = Folder::default();
    folder.add("Chart.yaml", b"{apiVersion: v2, name: shop, version: 1.0.0}".to_vec()).unwrap();
    folder.add("templates/all.yaml", template.clone().into_bytes()).unwrap();
    let rendering = Rendering::new(config, "dev", &folder.into_package("app").unwrap(), &json!({})).unwrap();
    rendering
        .finish(config, ["firstrandom", "otherrandom"].map(|token| Ok(template.replace(GENERATED_TOKEN, token))))
        .unwrap()
}

/// Returns the objects of each folder of a layer.
fn folders(layer: &[u8]) -> BTreeMap<String, Vec<Value>> {
    let mut folders = BTreeMap::new();
    for entry in tar::Archive::new(GzDecoder::new(layer)).entries().unwrap().map(Result::unwrap) {
        let path = entry.path().unwrap().display().to_string();
        if let Some(folder) = path.split('/').nth(1) {
            let text = read_to_string(entry).unwrap();
            folders.insert(folder.into(), text.lines().filter_map(|line| line.parse().ok()).collect());
        }
    }
    folders
}
