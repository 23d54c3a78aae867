//! The part of the session that uses a registry: a signed vector is assembled, and a chart passes two stages of a
//! pipeline. Both examples are applied with the address of the session's registry.

use std::fs;

use super::{Session, applications};
use crate::{TaskResult, files};

/// Commands that print objects. The fields inside of these are promised by their kinds.
pub(super) const OBJECTS: [&str; 2] = ["get orders -n default", "get servings -n default"];

/// Commands whose output is promised in all its depth.
pub(super) const REPORTS: [&str; 6] = [
    "vector show template/shop -n shop",
    "vector diff template/shop template/shop -n shop",
    "vector verify template/shop -n shop",
    "pipeline graph -n default",
    "pipeline open -n default",
    "pipeline history till-staging --verify --chain -n default",
];

pub(super) const EXPLAINED: [&str; 2] = ["template/shop -n shop", "order/till-prod -n default"];

/// The repositories into which the session and the controllers push.
const REPOSITORIES: [&str; 7] = [
    "shop/web",
    "shop/cart",
    "shop/vector",
    "charts/till",
    "default/till-dev",
    "default/till-staging",
    "default/till-prod",
];

impl Session {
    /// Pushes the components and the chart, and applies the examples that name them.
    pub(super) fn push_and_declare(&self) -> TaskResult {
        let (registry, folder) = (&self.registry, self.cluster.folder.display());
        for image in ["web:latest", "cart:1.0.0"] {
            self.cluster.run(&format!("oras push --plain-http {registry}/shop/{image} rustfmt.toml"))?;
        }
        self.cluster.run(&format!("helm package examples/promotion-pipeline/chart --destination {folder}"))?;
        self.cluster.run(&format!("helm push --plain-http {folder}/till-1.0.0.tgz oci://{registry}/charts"))?;
        self.cluster.run("kubectl apply -k examples/local")?;
        self.cluster.run("kubectl apply -k examples/promotion-pipeline/platform")?;
        for example in ["assembly/shop.yaml", "promotion-pipeline/product.yaml", "promotion-pipeline/orders.yaml"] {
            let text = files::read(&self.cluster.root.join("examples").join(example))?;
            let text = text.replace("localhost:5050", registry).replace("127.0.0.1:5050", registry);
            // The soak has to outlast the session, because its end is among the promised fields.
            files::write(&self.cluster.file("example.yaml"), &text.replace("soakSeconds: 60", "soakSeconds: 86400"))?;
            // It fails until the Landscape has its namespace.
            self.cluster.until(&format!("kubectl apply -f {folder}/example.yaml"), |_| true)?;
        }

        self.cluster
            .run(&format!("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out {folder}/key.pem"))?;
        self.cluster.run(&format!("openssl pkey -in {folder}/key.pem -pubout -out {folder}/vector.pub"))?;
        self.cluster.run(&format!("kubectl -n shop create secret generic vector-key --from-file={folder}/key.pem"))?;
        let sign = r#"{"spec":{"signVector":{"cosign":{"secretRef":{"name":"vector-key"}}}}}"#;
        self.cluster.run(&format!("kubectl -n shop patch vectortemplate shop --type=merge -p {sign}")).map(drop)
    }

    /// Waits until the vector is signed, and the second stage of the pipeline has its records.
    pub(super) fn await_signatures(&self) -> TaskResult {
        let key = self.cluster.file("vector.pub");
        self.cluster
            .until(&format!("konfidence vector verify template/shop -n shop --key={}", key.display()), |_| true)?;
        let history = "konfidence pipeline history till-staging --verify --chain";
        self.cluster.until(history, |shown| shown.contains("Deployment of till-staging"))
    }

    /// Copies each repository, with the signatures of its tags, into an OCI image layout below `registry/`.
    pub(super) fn copy_registry(&self) -> TaskResult {
        for repository in REPOSITORIES.into_iter().chain(applications::REPOSITORIES) {
            let (from, to) =
                (format!("{}/{repository}", self.registry), self.cluster.file("registry").join(repository));
            fs::create_dir_all(&to).map_err(files::failed(&to))?;
            for tag in self.cluster.run(&format!("oras repo tags --plain-http {from}"))?.lines() {
                let to = to.display();
                self.cluster
                    .run(&format!("oras cp --recursive --from-plain-http {from}:{tag} --to-oci-layout {to}:{tag}"))?;
            }
        }
        files::write(&self.cluster.file("registry/address"), &self.registry)
    }
}
