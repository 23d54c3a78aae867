//! What `konfidence push` does with the files of one version, through the SDK.

use std::collections::BTreeMap;
use std::io::read_to_string;

use flate2::read::GzDecoder;
use futures::executor::block_on;
use konfidence_sdk::application::chart::{Folder, Rendering};
use konfidence_sdk::application::{Config, Object, RenderedStage, Unpinned, format};
use konfidence_sdk::registry::{Digest, Keyring, Logins, MemoryRegistry, RegistryExt};
use serde_json::{Value, json};

use super::flux::Flux;
use super::{PROJECT, REGISTRY, SHARED};
use crate::app::{App, Form, GENERATED_TOKEN};

/// Stores the vector of `app`, lets `flux` know its artifacts, and returns its reference.
pub(super) fn push(app: &App, landscape: &str, registry: &MemoryRegistry, flux: &mut Flux) -> String {
    let namespace = if app.is_shared { SHARED } else { landscape };
    let config = Config::parse(&app.config(PROJECT, REGISTRY, namespace, landscape)).unwrap();
    let objects = app.objects(PROJECT);
    let stage = if app.form == Form::Chart {
        render_chart(&config, &objects)
    } else {
        RenderedStage::of_manifests(&config, "dev", objects.iter().map(|it| Object::new(it.clone(), "")).collect())
            .unwrap()
    };
    let source = |digest: Digest| format!("konfidence-{:.12}", digest.hex());
    if let Some(chart) = &stage.plan().chart {
        flux.artifacts.insert(source(chart.digest), [("chart".into(), objects)].into());
    }

    let unpinned = Unpinned::new(&config, vec![stage], &[]).unwrap();
    let digest = |image: &str| {
        let build = app.bridge.filter(|_| image.contains("bridge"));
        (image.to_owned(), Digest::of(format!("{image}{build:?}").as_bytes()))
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
