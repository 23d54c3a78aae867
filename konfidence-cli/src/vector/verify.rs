//! `konfidence vector verify` (A86).

use std::path::PathBuf;

use clap::{Args, ValueHint};
use futures::{StreamExt, TryStreamExt, stream};
use konfidence_registry::RustCrypto;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::registry::vector::{Component, StoredVector};
use konfidence_sdk_core::registry::cosign::{self, VerifyError};
use konfidence_sdk_core::registry::{Cryptography, Logins, Reference, RegistryError, RegistryExt, RsaKey, ocm};
use konfidence_types::Signature;
use serde_json::{Value, json};

use super::source::{FORMS, ReadArgs, Reader, Source};
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, say, say_lines};
use crate::logins::read_pem;
use crate::name;

/// Number of components that are checked at a time.
const AT_ONCE: usize = 8;

/// Check that every component of a vector exists and, given keys, that the vector is signed
#[derive(Args)]
pub(super) struct Verify {
    #[arg(value_parser = Source::parse, help = FORMS)]
    vector: Source,

    /// Require a cosign signature by a public key in this PEM file; if repeated, by any of them
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    key: Vec<PathBuf>,

    /// Require the OCM signature NAME by the public key or root certificate in this PEM file; may be repeated
    #[arg(long, value_name = "NAME=PATH", value_parser = name_and_path)]
    signature: Vec<(String, PathBuf)>,

    /// Print the results for programs
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    read: ReadArgs,
}

fn name_and_path(text: &str) -> Result<(String, PathBuf), String> {
    let (name, path) = text.split_once('=').ok_or("NAME=PATH is expected, such as acme=acme.pub")?;
    Ok((name::text(name)?, name::path(path)?))
}

/// What was checked, its name, and why it failed if it did.
type Check = (&'static str, String, Option<String>);

impl Verify {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let mut keys = Vec::new();
        for path in &self.key {
            let unusable = |why: &dyn std::fmt::Display| Failure::Other(format!("{} {why}", path.display()));
            let found = RustCrypto.public_keys(read_pem(path)?.as_bytes()).map_err(|why| unusable(&why))?;
            keys.extend(
                Some(found).filter(|it| !it.is_empty()).ok_or_else(|| unusable(&"holds no public key in PEM"))?,
            );
        }
        let reader = self.read.reader()?;
        let (reference, stored) = reader.read(&self.vector).await?;
        let components = stored.vector.content.components.iter().map(|it| check_component(&reader, &reference, it));
        let mut checks: Vec<Check> = stream::iter(components).buffered(AT_ONCE).try_collect().await?;
        if !keys.is_empty() {
            let at = reader.location(&reference);
            let problem = match cosign::verify(&reader.registry, &at, &RustCrypto, &keys, stored.manifest.digest).await
            {
                Err(VerifyError::Registry(failure)) => return Err(failure.into()),
                Err(VerifyError::Invalid(_)) => Some("is not by a key of --key".to_owned()),
                result => result.err().map(|why| why.to_string()),
            };
            checks.push(("signature", "cosign".to_owned(), problem));
        }
        for (name, path) in &self.signature {
            checks.push(("signature", name.clone(), check_signature(&stored, name, read_pem(path)?).err()));
        }
        report(&reference, &checks, self.output)
    }
}

/// A registry that cannot be asked is an error and not a verdict.
async fn check_component(reader: &Reader, vector: &Reference, component: &Component) -> Result<Check, Failure> {
    let check = |problem: Option<String>| Ok(("component", component.name.clone(), problem));
    let Some(reference) = component.reference(vector) else { return check(Some("has no valid reference".into())) };
    reader.admit(&reference)?;
    let (registry, at) = (&reader.registry, reader.location(&reference));
    let found = if component.repository.is_some() {
        registry.read_manifest(&at, &component.digest.into()).await.map(|_| true)
    } else {
        ocm::read(registry, &at, &reference).await.map(|found| found.descriptor.digest() == Ok(component.digest))
    };
    match found {
        Ok(is_same) => check((!is_same).then(|| format!("{reference} has another digest"))),
        Err(failure) if matches!(failure.error, RegistryError::NotFound | RegistryError::Invalid { .. }) => {
            check(Some(failure.to_string()))
        }
        Err(failure) => Err(failure.into()),
    }
}

/// Verifies a signature by the algorithms that it states, since the command has no policy that names any.
fn check_signature(stored: &StoredVector, name: &str, public_pem: String) -> Result<(), String> {
    let descriptor = stored.descriptor.as_ref().ok_or("is no OCM component")?;
    let mut entries = descriptor.value()["signatures"].as_array().into_iter().flatten();
    let entry = entries.find(|entry| entry["name"] == name).ok_or("not found")?;
    let wanted = json!({
        "name": name, "hashAlgorithm": entry["digest"]["hashAlgorithm"],
        "algorithm": entry["signature"]["algorithm"], "signatureMediaType": entry["signature"]["mediaType"],
    });
    let wanted: Signature = serde_json::from_value(wanted).map_err(|_| "has an algorithm that is not supported")?;
    descriptor
        .verify(&RustCrypto, &wanted, &RsaKey::new(None, Some(public_pem)), SystemClock.now())
        .map_err(|it| it.why)
}

fn report(vector: &Reference, checks: &[Check], output: Option<ObjectFormat>) -> Result<(), Failure> {
    let failed = checks.iter().filter(|(.., problem)| problem.is_some()).count();
    if let Some(format) = output {
        let checks = checks.iter().map(|(kind, name, problem)| json!({"kind": kind, "name": name, "problem": problem}));
        format.print(
            &json!({"vector": vector.to_string(), "verified": failed == 0, "checks": checks.collect::<Value>()}),
        )?;
    } else {
        let row = |(kind, name, problem): &Check| {
            [kind, name.as_str(), problem.as_deref().unwrap_or("ok")].map(String::from).to_vec()
        };
        let rows: Vec<_> = checks.iter().map(row).collect();
        say_lines(&columns(&["check", "name", "result"].map(String::from), &rows))?;
        if checks.iter().all(|(kind, ..)| *kind != "signature") {
            say("no signature was checked: give --key or --signature")?;
        }
    }
    match failed {
        0 => Ok(()),
        _ => Err(Failure::Refused(format!("vector {vector} failed {failed} of {} checks", checks.len()))),
    }
}
