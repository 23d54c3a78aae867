//! The Secrets with which an installation reaches its registries. `install` adds to them, and takes nothing away.

use std::path::PathBuf;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::registry::{Digest, Logins, Reference, RegistryError, RegistryExt};
use konfidence_sdk_application::parse_image;
use konfidence_sdk_application::setup::LOGIN;
use kube::Api;
use serde_json::json;

use super::ask;
use super::login::{self, Login};
use super::values::{AUTHORITY, Values};
use crate::failure::Failure;
use crate::vector::Reader;

/// The Secrets in the namespace of an installation, and the user's own access.
pub(super) struct Access {
    pub(super) stored: Api<Secret>,
    pub(super) reader: Reader,
    pub(super) is_agreed: bool,
    /// Whether a stored login gives way to the user's although it works.
    pub(super) replaces: bool,
}

impl Access {
    /// Returns the Secret with the stored authorities and those of `files`, if it lacks one.
    pub(super) async fn authority(&self, files: &[PathBuf], values: &mut Values) -> Result<Option<Secret>, Failure> {
        let before = login::entry(self.stored.get_opt(AUTHORITY).await?.as_ref(), "ca.crt");
        let mut bundle = before.clone();
        for file in files {
            let certificates = crate::logins::read_certificates(file)?;
            if !bundle.contains(certificates.trim()) {
                bundle.extend([if bundle.is_empty() { "" } else { "\n" }, &certificates]);
            }
        }
        if bundle != before && !before.is_empty() {
            // The controllers read their authorities when they start.
            values.merge(&json!({"podAnnotations": {"checksum/registry-ca": Digest::of(&bundle).hex()}}));
        }
        Ok((bundle != before).then(|| login::with_entry(AUTHORITY, "ca.crt", bundle)))
    }

    /// Returns the Secret with a login for each registry and for the image, if the stored one lacks any that works.
    pub(super) async fn logins(&self, may_copy: bool, values: &mut Values) -> Result<Option<Secret>, Failure> {
        let image = values.image().and_then(|image| parse_image(&image).ok());
        let is_private = match &image {
            Some(image) => self.needs_login(image).await?,
            None => false,
        };
        if !may_copy || values.is_set("/registries/provider") {
            return Ok(None);
        }
        // A Secret of another name is the admin's own.
        let is_ours = |name: &serde_json::Value| name.as_str().is_none_or(|name| name.is_empty() || name == LOGIN);
        let registries = if is_ours(&values.0["registries"]["loginSecret"]) { values.registries() } else { Vec::new() };
        let image = image.filter(|_| is_private && is_ours(&values.0["image"]["pullSecrets"][0]["name"]));

        let stored = self.stored.get_opt(LOGIN).await?;
        let (mut seen, mut served, mut found) = (Vec::new(), Vec::new(), Vec::new());
        for repository in registries.iter().chain(&image) {
            self.reader.admit(repository)?;
            if seen.contains(&repository.host()) {
                continue;
            }
            seen.push(repository.host());
            if !self.replaces && login::works(&self.reader, stored.as_ref(), repository).await {
                served.push(repository.host());
            } else if let Some(login) = Login::find(&self.reader, repository).await? {
                served.push(repository.host());
                found.push(login);
            }
        }
        if let Some(host) = image.as_ref().map(Reference::host).filter(|host| !served.contains(host)) {
            return Err(Failure::Refused(format!(
                "the image needs credentials: run `docker login {host}`, or add --no-login if the nodes have them; nothing was changed"
            )));
        }
        let described = found.iter().map(Login::describe).collect::<Vec<_>>().join(" and ");
        let question = format!("Copy {described} to the Secret {LOGIN}?");
        if !found.is_empty() && !ask(&question, self.is_agreed, "--yes or --no-login")? {
            return Ok(None);
        }
        values.use_login(registries.iter().any(|it| served.contains(&it.host())), image.is_some());
        Ok((!found.is_empty()).then(|| login::secret(stored.as_ref(), &found)))
    }

    /// Returns whether the image cannot be read without a login. One that does not exist is refused.
    async fn needs_login(&self, image: &Reference) -> Result<bool, Failure> {
        let (registry, mut at) = (&self.reader.registry, self.reader.location(image));
        let Some(target) = image.target() else { return Ok(false) };
        match registry.read_manifest(&at, &target).await.map_err(|failure| failure.error) {
            Err(RegistryError::NotFound) => Err(Failure::NotFound(format!(
                "the image {} does not exist: push it, or correct --image; nothing was changed",
                image.to_string().trim_start_matches("https://")
            ))),
            // The cluster may reach a registry that this machine does not.
            Err(error) => Ok(matches!(error, RegistryError::Unauthorized | RegistryError::Forbidden)),
            Ok(_) => Ok(at.access.credential.take().is_some() && registry.read_manifest(&at, &target).await.is_err()),
        }
    }
}
