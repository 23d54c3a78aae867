//! Objects in, a vector out: what `konfidence push` does, with a registry in memory.

use std::collections::BTreeMap;
use std::error::Error;

use konfidence_sdk::application::{Config, Object, RenderedStage, Unpinned, warnings};
use konfidence_sdk::registry::{Keyring, MemoryRegistry, Reference};

const CONFIG: &str =
    "{project: shop, registry: registry.example/shop, manifests: ., stages: {dev: {}}, sideBySide: [web]}";

const OBJECTS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: registry.example/shop/web:1.4.0}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
";

async fn push(registry: &MemoryRegistry) -> Result<Reference, Box<dyn Error>> {
    let config = Config::parse(CONFIG)?;
    let stages = vec![RenderedStage::of_manifests(&config, "dev", Object::parse_all(OBJECTS, "web.yaml")?)?];
    for warning in warnings(&stages) {
        eprintln!("warning: {warning}");
    }

    // Without digests the images keep their tags. `resolve_image` asks a registry for one.
    let pinned = Unpinned::new(&config, stages, &[])?.pin(&BTreeMap::new());
    let artifacts = pinned.pack(&config, Some("1.4.0"))?;
    artifacts.push(registry, &Keyring::default()).await?;
    Ok(artifacts.vector().clone())
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("{}", futures::executor::block_on(push(&MemoryRegistry::new()))?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::application::format;
    use konfidence_sdk::registry::vector;

    use super::*;

    #[test]
    fn a_deployer_finds_the_split_application_in_the_vector() {
        futures::executor::block_on(async {
            let (registry, logins) = (MemoryRegistry::new(), Keyring::default());
            let pushed = push(&registry).await.unwrap();
            let content = vector::read(&registry, &logins, &pushed).await.unwrap().vector.content;
            let application = format::find(&content, &pushed).unwrap();
            let (plan, objects) = format::read_objects(&registry, &logins, &application, "dev").await.unwrap();
            assert_eq!((plan.unwrap().layout.copy.unwrap().names(), objects.len()), ("web".into(), 2));
        });
    }
}
