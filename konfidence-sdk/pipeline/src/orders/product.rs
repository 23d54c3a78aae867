//! The source and the revision of a Product (K22, K84).

use std::sync::Arc;

use konfidence_sdk_core::kernel::{Facts, LiveChecks, Notes, Plan, Step, Write};
use konfidence_sdk_core::registry::{self, Digest, Location, Registry, RegistryExt, is_tag};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::pipeline::{Conditions, Product, ProductReason, ResolvedSource};
use kube::core::ResourceExt;

use super::{Action, Check, Orders, Outcome, Subject, Unit, names, pursue};
use crate::access::{Read, repository};
use crate::attempt::{Problem, Purpose, STYLE, Start, report_progress};
use crate::render::product_revision;

/// Returns the source of the status, if it is that of the spec.
fn resolved(product: &Product) -> Option<&ResolvedSource> {
    let (wanted, stored) = (&product.spec.source, product.status.as_ref()?.source.as_ref());
    stored.filter(|stored| (&stored.url, &stored.version) == (&wanted.url, &wanted.version))
}

/// Returns the source and the revision of a Product that is Ready for its current generation (K19).
pub(super) fn current(product: &Product) -> Option<(&ResolvedSource, &str)> {
    let status = product.status.as_ref().filter(|it| it.observed_generation == product.metadata.generation)?;
    resolved(product).zip(status.revision.as_deref()).filter(|_| product.is_ready())
}

pub(super) async fn load(
    domain: &Orders,
    read: &Read<'_>,
    key: &Key<Product>,
) -> Result<Option<(Subject, Purpose)>, StoreError> {
    let Some(product) = read.get(key).await?.present().cloned() else { return Ok(None) };
    let mut purpose = Purpose::default();
    if resolved(&product).is_none() {
        let (source, refs) = (&product.spec.source, names(&product.spec.registry_refs));
        purpose.goal = format!("{} {} of {:?}", source.url, source.version, product.uid());
        purpose.retry_trigger = format!("{refs:?} {}", domain.registries(read, key.namespace(), &refs).await?);
    }
    Ok(Some((Subject::Product(product), purpose)))
}

pub(super) async fn start(
    domain: &Orders,
    read: &Read<'_>,
    product: &Product,
    unit: Unit,
    purpose: Purpose,
) -> Result<Start<Unit, Outcome>, StoreError> {
    let (source, refs) = (&product.spec.source, names(&product.spec.registry_refs));
    let reach = domain.ports.reach(read, &product.namespace().unwrap_or_default(), &refs, &source.url).await?;
    let reach = repository(&source.url).map_err(Problem::from).and(reach.map_err(Problem::from));
    let input = reach.map(|reach| (domain.ports.registry.clone(), reach.at, source.version.clone()));
    Ok(Start::new(unit, purpose, input, resolve))
}

async fn resolve((registry, at, version): (Arc<dyn Registry>, Location, String)) -> Result<Outcome, Problem> {
    let tag = version.replace('+', "_");
    let found = if let Ok(digest) = version.parse::<Digest>() {
        let exists = registry.head_manifest(&at, &digest.into()).await;
        exists.map(|_| digest).map_err(|error| error.during(registry::Action::Pull, &at, digest))
    } else if is_tag(&tag) {
        registry.resolve(&at, &tag).await
    } else {
        return Err(format!("source.version {version:?} is neither a tag nor a digest: name one version").into());
    };
    found.map(Outcome::Digest).map_err(|failure| {
        if failure.is_not_found() {
            Problem::transient(format!("{failure}: push it, or correct source"))
        } else {
            failure.into()
        }
    })
}

pub(super) fn decide(
    facts: &Facts<'_, Orders>,
    product: &Product,
    plan: &mut Plan<Orders>,
) -> Result<(), LiveChecks<Check>> {
    let source = match resolved(product) {
        Some(source) => Ok(source.clone()),
        None => match pursue(facts, plan)? {
            Some(Ok(Outcome::Digest(digest))) => Ok(ResolvedSource::new(&product.spec.source, digest.to_string())),
            Some(Err(problem)) => Err(problem),
            _ => return Ok(()),
        },
    };
    let mut status = product.status.clone().unwrap_or_default();
    let mut notes = Notes::of(STYLE, product, facts.now);
    match source {
        Ok(source) => {
            report_progress(
                &mut notes,
                true,
                ProductReason::Resolved,
                format!("version {} is {}", source.version, source.digest),
            );
            status.revision = Some(product_revision(&product.spec, &source.digest));
            status.source = Some(source);
        }
        Err(problem) => _ = problem.report(&mut notes, ProductReason::Failed),
    }
    (status.conditions, status.observed_generation) = (notes.conditions, product.metadata.generation);
    if product.status.as_ref() != Some(&status) {
        plan.push(Step::write(Action::Report, Write::edit_status(product, |it| it.status = Some(status))));
    }
    Ok(())
}
