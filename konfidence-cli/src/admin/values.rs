//! The values that the options of `install` stand for. All others stay as the release has them.

use konfidence_sdk::registry::Reference;
use konfidence_sdk_application::format::split_image;
use konfidence_sdk_application::setup::LOGIN;
use serde_json::{Value, json};

/// The Secret with the private authority of the registry.
pub(super) const AUTHORITY: &str = "registry-ca";
const PROJECT: &str = "{project}";

/// The values of the chart that a user has given.
pub(super) struct Values(pub(super) Value);

/// Returns a repository below a prefix of `--registry`, or `None` if that is no host with a path.
pub(super) fn repository_below(prefix: &str) -> Option<Reference> {
    let prefix = prefix.rsplit('=').next()?.trim_end_matches('/').replace(PROJECT, "project");
    format!("{prefix}/vector").parse().ok().filter(|it: &Reference| it.version().is_none() && it.component().is_none())
}

impl Values {
    /// Lays the values of `other` over these, as Helm does with a later file.
    pub(super) fn merge(&mut self, other: &Value) {
        fn merge(own: &mut Value, other: &Value) {
            match other {
                Value::Object(fields) if own.is_object() => {
                    fields.iter().for_each(|(name, field)| merge(&mut own[name], field));
                }
                other => own.clone_from(other),
            }
        }
        merge(&mut self.0, other);
    }

    fn list(&self, pointer: &str) -> Vec<Value> {
        match self.0.pointer(pointer) {
            Some(Value::Array(all)) => all.clone(),
            one => one.filter(|one| !one.is_null()).cloned().into_iter().collect(),
        }
    }

    /// Returns the list at `pointer`, or else its `default`, with `entry` in it.
    fn with_entry(&self, pointer: &str, default: &[Value], entry: Value) -> Option<Vec<Value>> {
        let mut all = Some(self.list(pointer)).filter(|all| !all.is_empty()).unwrap_or_else(|| default.to_vec());
        (!all.contains(&entry)).then(|| {
            all.push(entry);
            all
        })
    }

    /// Returns a repository in each registry for applications.
    pub(super) fn registries(&self) -> Vec<Reference> {
        let below = |prefix: &Value| {
            let repository = repository_below(prefix.as_str()?)?;
            let is_plain = self.list("/registries/plainHttp").contains(&repository.host().into());
            if is_plain { format!("http://{}", repository.repository()).parse().ok() } else { Some(repository) }
        };
        [self.list("/domains/application/registry"), self.list("/domains/git/registry")]
            .iter()
            .flatten()
            .filter_map(below)
            .collect()
    }

    /// Returns whether teams release through git alone, which needs no Flux.
    pub(super) fn is_for_git(&self) -> bool {
        self.0["domains"]["git"]["enabled"] == true && self.0["domains"]["application"]["enabled"] != true
    }

    pub(super) fn is_set(&self, pointer: &str) -> bool {
        self.0.pointer(pointer).and_then(Value::as_str).is_some_and(|text| !text.is_empty())
    }

    /// Turns `domain` on, and lets each project read below its own name in `registry`.
    pub(super) fn add_registry(&mut self, registry: &str, repository: &Reference, domain: &str) {
        let path = registry.trim_start_matches("http://").trim_start_matches("https://").trim_end_matches('/');
        let prefix =
            if path.contains(PROJECT) || path.contains('=') { path.to_owned() } else { format!("{path}/{PROJECT}") };
        self.merge(&json!({"domains": {domain: {"enabled": true}}}));
        // For git it is assembly that reads the images and pushes the vectors.
        for verb in ["pull", "push"].into_iter().filter(|_| domain == "git") {
            if let Some(prefixes) = self.with_entry(&format!("/registries/{verb}"), &[], prefix.clone().into()) {
                self.merge(&json!({"registries": {verb: prefixes}}));
            }
        }
        if let Some(prefixes) = self.with_entry(&format!("/domains/{domain}/registry"), &[], prefix.into()) {
            self.merge(&json!({"domains": {domain: {"registry": prefixes}}}));
        }
        let host = repository.host();
        let port = host.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or(if repository.is_http() {
            80_u16
        } else {
            443
        });
        if let Some(ports) = self.with_entry("/registries/ports", &[443.into()], port.into()) {
            self.merge(&json!({"registries": {"ports": ports}}));
        }
        if let Some(hosts) = self.with_entry("/registries/plainHttp", &[], host.into()).filter(|_| repository.is_http())
        {
            self.merge(&json!({"registries": {"plainHttp": hosts}}));
        }
    }

    /// Sets all three parts, because an earlier digest would win over a new tag.
    pub(super) fn set_image(&mut self, image: &str) {
        let (repository, tag, digest) = split_image(image);
        let tag = tag.unwrap_or(if digest.is_some() { "" } else { "latest" });
        self.merge(&json!({"image": {"repository": repository, "tag": tag, "digest": digest.unwrap_or_default()}}));
    }

    /// Returns the image, if the values name one.
    pub(super) fn image(&self) -> Option<String> {
        let part = |name: &str| self.0["image"][name].as_str().filter(|text| !text.is_empty());
        let version = part("digest").map(|digest| format!("@{digest}")).or(part("tag").map(|tag| format!(":{tag}")));
        Some(format!("{}{}", part("repository")?, version.unwrap_or_else(|| format!(":{}", env!("CARGO_PKG_VERSION")))))
    }

    /// Has the controllers use the Secret with the logins: for applications, and for their own image.
    pub(super) fn use_login(&mut self, for_applications: bool, for_image: bool) {
        if for_applications {
            self.merge(&json!({"registries": {"loginSecret": LOGIN}}));
        }
        if let Some(secrets) = self.with_entry("/image/pullSecrets", &[], json!({"name": LOGIN})).filter(|_| for_image)
        {
            self.merge(&json!({"image": {"pullSecrets": secrets}}));
        }
    }
}
