//! The desired content: the base's components and the template's own, each verified (A13, A15, A35 to A38, A65).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::registry::vector::{Component, Config, Content, Format};
use konfidence_types::{VectorTemplateReason as Reason, VectorTemplateSpec};

use super::{Decider, Stop, named};
use crate::checks::{Answer, Held, Question};
use crate::fault::Fault;
use crate::keys::Keys;
use crate::load::{Base, MAX_CHAIN};
use crate::push::Desired;
use crate::wanted::{self, Wanted, WantedComponent};

/// The vector of a base.
pub(super) struct BaseVector<'a> {
    field: String,
    as_written: &'a str,
    reference: Reference,
}

/// A component, and where it is copied from.
type Sourced = (Component, Reference);

impl<'a> Decider<'a> {
    pub(super) fn base(&self, target: &Reference) -> Result<Option<BaseVector<'a>>, Fault> {
        let snapshot = self.snapshot;
        let (Some(wanted), Some(base)) = (&self.template.spec.base, &snapshot.base) else { return Ok(None) };
        let name = &wanted.name;
        Err(match base {
            Base::Missing => Fault::new(Reason::BaseNotFound, format_args!("base {name:?} does not exist")),
            Base::TooLong => Fault::new(Reason::BaseCycle, format_args!("chain longer than {MAX_CHAIN}")),
            Base::Cycle(names) => {
                let first = (0..names.len()).min_by_key(|at| &names[*at]).unwrap_or(0);
                let names: Vec<_> = names.iter().cycle().skip(first).take(names.len() + 1).cloned().collect();
                Fault::new(Reason::BaseCycle, names.join(" -> "))
            }
            Base::Unverified => {
                let remedy = "set its annotation konfidence.cloud/mode to assemble, or to external if another program verifies it";
                Fault::new(
                    Reason::WaitingForBase,
                    format_args!("the vector of base {name:?} is not verified: {remedy}"),
                )
            }
            Base::Found(None) => Fault::new(Reason::WaitingForBase, format_args!("base {name:?} has no vector yet")),
            Base::Found(Some(as_written)) => {
                let field = format!("base {name:?}: latestVector");
                let reference = wanted::artifact(as_written, target, &snapshot.settings.hosts);
                let reference = reference.map_err(|why| wanted::invalid(&field, as_written, why))?;
                return Ok(Some(BaseVector { field, as_written, reference }));
            }
        })
    }

    pub(super) fn desired(
        &mut self,
        spec: &VectorTemplateSpec,
        wanted: &Wanted<'_>,
        base: Option<BaseVector<'_>>,
        keys: Arc<Keys>,
    ) -> Result<Desired, Stop> {
        // Every question is asked before the first result is looked at, so that all checks run together.
        let mut results: Vec<_> = wanted.components.iter().map(|it| self.own(it, &keys).map(|it| vec![it])).collect();
        results.extend(base.map(|base| self.inherited(&base, wanted, &keys)));
        let (mut all, mut faults) = (BTreeMap::new(), Vec::new());
        for result in results {
            match result {
                Ok(found) => all.extend(found.into_iter().map(|found| (found.0.name.clone(), found))),
                Err(Stop::Fault(fault)) => faults.push(fault),
                Err(stop) => return Err(stop),
            }
        }
        ablate!(AssemblesWhatResolves => if !all.is_empty() { faults.clear() });
        if let Some(fault) = Fault::first(faults) {
            return Err(fault.into());
        }
        let format = Format::of(&wanted.target);
        if let Some((signature, _)) = keys.signers.first().filter(|_| format == Format::Oci) {
            let message = format!("signature {:?}: a plain vector can be signed only with cosign", signature.name);
            return Err(Fault::new(Reason::SigningFailed, message).into());
        }
        let config = spec.vector_config.as_ref().map(Config::new).transpose();
        let config = config.map_err(|why| Fault::new(Reason::VectorCreationFailed, why))?;
        let (components, sources) = all.into_values().unzip();
        let content = Content::new(format, components, config.flatten());
        let (digest, sign) = (content.digest(), wanted::sign(&self.template.spec));
        Ok(Desired { target: wanted.target.clone(), content, digest, sign, sources, keys })
    }

    fn own(&mut self, wanted: &WantedComponent<'_>, keys: &Keys) -> Result<Sourced, Stop> {
        let question = Question::component(&keys.keyring, &wanted.reference);
        let last = self.using(&question).and_then(|checked| checked.answer.as_ref());
        let Some(Answer::Component(found, tag, _)) = last else { return self.answer(&question).and(Err(Stop::Wait)) };
        let manifest = found.manifest.unwrap_or(found.digest);
        // The verification stays in use while the tag's check fails, or it would be repeated afterwards.
        let verified = keys.artifacts.as_ref().map(|policy| {
            ablate!(VerifiesNothing => return Ok(()));
            let name = format!("{}:{}", wanted.name, found.version);
            self.answer(&Question::verified(&keys.keyring, (&wanted.reference, manifest), name, policy)).map(drop)
        });
        self.answer(&question)?;
        verified.transpose()?;
        let mut component = Component::clone(found);
        (component.name, component.requested) = (wanted.name.clone(), wanted.as_written.to_owned());
        if let Some(tag) = tag.as_ref().filter(|_| named::records_tags(self.template)) {
            component.version.clone_from(tag);
        }
        Ok((component, wanted.reference.unversioned().with_digest(manifest)))
    }

    /// Returns the components of the base's vector that the template does not replace.
    fn inherited(&mut self, base: &BaseVector<'_>, wanted: &Wanted<'_>, keys: &Keys) -> Result<Vec<Sourced>, Stop> {
        let held = self.vector(&Question::vector(&keys.keyring, &base.reference))?;
        self.verify_vector(&base.reference, held, keys)?;
        let kept = held.content.components.iter().filter(|it| wanted.components.iter().all(|own| own.name != it.name));
        let inherit = |component: &Component| {
            let source = match &component.repository {
                Some(from) => {
                    self.snapshot.settings.hosts.admit_host(from.host(), false).map(|()| base.reference.clone())
                }
                None => base.reference.sibling(&component.name).and_then(|it| it.with_version(&component.version)),
            };
            let why = |why| format!("its component {:?}: {why}", component.name);
            let source = source.map_err(|error| wanted::invalid(&base.field, base.as_written, why(error)))?;
            let mut component = component.clone();
            base.as_written.clone_into(&mut component.requested);
            Ok((component, source))
        };
        kept.map(inherit).collect()
    }

    pub(super) fn vector(&mut self, question: &Question) -> Result<&'a Arc<Held>, Stop> {
        let Answer::Vector(held) = self.answer(question)? else { return Err(Stop::Wait) };
        Ok(held)
    }

    /// Stops unless the vector passes `verifyVector`.
    pub(super) fn verify_vector(&mut self, reference: &Reference, held: &Held, keys: &Keys) -> Result<(), Stop> {
        let Some(policy) = &keys.vectors else { return Ok(()) };
        let version = reference.version().map_or_else(|| held.manifest.digest.to_string(), str::to_owned);
        let name = format!("{}:{version}", reference.component().unwrap_or(reference.path()));
        self.answer(&Question::verified(&keys.keyring, (reference, held.manifest.digest), name, policy)).map(drop)
    }
}
