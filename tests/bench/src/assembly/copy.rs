//! Copying an OCM component with large blobs between two registries, beside `oras cp`.

use hyper::body::Bytes;
use konfidence_sdk_core::registry::{Artifact, Descriptor, Manifest, RegistryExt, ocm};
use real_apiserver::registry::{self, Distribution};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Options;
use super::changes::Published;
use super::shop::{Shop, create, delete};
use crate::BenchResult;
use crate::promotion::api::Flow;
use crate::promotion::table::Figures;
use crate::promotion::table::Limit::AtMost;

const REPOSITORY: &str = "component-descriptors/acme.example/large";
const BLOBS: u8 = 5;
const ROUNDS: usize = 3;

fn component(blob_bytes: usize) -> Artifact {
    let mut blobs: Vec<Bytes> = (0..BLOBS).map(|number| vec![number; blob_bytes].into()).collect();
    let mut layers: Vec<_> = blobs.iter().map(|blob| Descriptor::of("application/octet-stream", blob)).collect();
    let resources = layers.iter().enumerate().map(|(number, layer)| {
        json!({
            "name": format!("part-{number}"), "version": "1.0.0", "type": "blob", "relation": "local",
            "access": {"type": "LocalBlob/v1", "localReference": layer.digest, "mediaType": layer.media_type},
            "digest": {"hashAlgorithm": "SHA-256", "normalisationAlgorithm": "genericBlobDigest/v1", "value": layer.digest.hex()},
        })
    });
    let component = json!({"name": "acme.example/large", "version": "1.0.0", "provider": "acme", "resources": resources.collect::<Value>()});
    let descriptor = Bytes::from(json!({"meta": {"schemaVersion": "v2"}, "component": component}).to_string());
    layers.insert(0, Descriptor::of(ocm::DESCRIPTOR, &descriptor));
    let config = Bytes::from(json!({"componentDescriptorLayer": layers[0]}).to_string());
    let manifest = Manifest::new(Some(ocm::COMPONENT), Descriptor::of(ocm::CONFIG, &config), layers);
    blobs.extend([descriptor, config]);
    Artifact::new(&manifest, blobs)
}

pub(super) async fn measure(options: &Options, shop: &Shop, figures: &mut Figures) -> BenchResult {
    let megabytes = options.scaled(500);
    let artifact = component(megabytes * 1_000_000 / usize::from(BLOBS));
    shop.client.push(&shop.location(REPOSITORY)?, &artifact, Some("1.0.0")).await?;
    drop(artifact);
    let (clients, mut api) = (shop.registry.clients(), shop.connect().await?);
    let components = json!([{"name": format!("{}/{REPOSITORY}:1.0.0", shop.registry.prefix())}]);
    for round in 0..ROUNDS {
        // Each copy goes to a new registry, which has none of the blobs.
        let target = Distribution::start(registry::Options::default())?;
        let (controllers, mut published) = (shop.controllers(20).await?, Published::open(shop).await?);
        let flow = Flow { name: format!("copy-{round}"), ..shop.cluster.flow(0) };
        let spec =
            json!({"uploadTarget": format!("{}//acme.example/vector", target.prefix()), "components": components});
        let (before, begin) = (controllers.megabytes("VmRSS:")?, Instant::now());
        create(&mut api, &flow, "assemble", &spec).await?;
        published.expect(1).await?;
        let (ours, added) = (begin.elapsed().as_secs_f64(), controllers.megabytes("VmHWM:")? - before);
        delete(&mut api, &flow).await?;
        controllers.stop().await?;
        drop(target);

        let target = Distribution::start(registry::Options::default())?;
        let line = format!("oras cp --from-plain-http --to-plain-http HOST/{REPOSITORY}:1.0.0 {}/large", target.host());
        let begin = Instant::now();
        tokio::task::block_in_place(|| clients.try_run(&line))?;
        let (oras, name) = (begin.elapsed().as_secs_f64(), format!("copying {megabytes} MB"));
        figures.add(format!("{name}, s"), ours);
        figures.add(format!("{name}, oras cp, s"), oras);
        figures.add(format!("{name}, ours : oras cp"), ours / oras).must(AtMost(1.24)).aim(AtMost(1.0));
        figures.add(format!("{name}, memory added at the peak, MB"), added).must(AtMost(64.0)).aim(AtMost(16.0));
    }
    Ok(())
}
