//! The explanation of a template: the cause of `Ready` with its remedy, its vector and its reservation (A87).

use konfidence_sdk_core::kernel::private::{refresh_template, resume_template};
use konfidence_sdk_core::kernel::{Fact, FactState};
use konfidence_types::extension::{MODE, Mode};
use konfidence_types::{Condition, VectorTemplate, VectorTemplateReason as Reason, condition, condition_type};
use kube::core::ResourceExt;

use super::latest_vector;
use super::record::Record;

const TOPIC: &str = "assembly";

/// Describes the assembly of a template from the template alone. An external template has an explanation only while it
/// has no vector.
///
/// ```
/// use konfidence_sdk_assembly::explain;
/// use konfidence_types::VectorTemplate;
///
/// assert_eq!(explain(&VectorTemplate::default()).unwrap().reason, "External");
/// ```
pub fn explain(template: &VectorTemplate) -> Option<Fact> {
    let latest = latest_vector(template);
    if let Some(Err(invalid)) = MODE.read(&template.metadata) {
        return Some(
            Fact::new(TOPIC, FactState::Blocked, format!("is not assembled: {invalid}")).reason("InvalidMode"),
        );
    }
    if !looks_assembled(template) {
        let text = "has no vector and is not assembled: publish one with `konfidence publish`, or set the annotation \
                    konfidence.cloud/mode to assemble";
        return latest.is_none().then(|| Fact::new(TOPIC, FactState::Blocked, text).reason("External"));
    }
    let status = template.status.as_ref();
    let published = latest.map(|vector| {
        let digest = status.and_then(|status| status.latest_vector_digest.as_deref());
        Fact::new("vector", FactState::Done, format!("published: {vector}"))
            .detail("vector", vector)
            .detail("digest", digest)
    });
    let reserved = Record::of(template).open(template).map(|reserved| {
        let version = reserved.version.to_string();
        let text = format!("reserved: version {version}, which is published when its push has succeeded");
        Fact::new("reservation", FactState::Active, text).detail("version", version)
    });
    let selected = status.and_then(|status| condition(&status.conditions, super::steps::TAGS_SELECTED));
    let sentences = selected.into_iter().flat_map(|selected| selected.message.split(". "));
    let tags = sentences.map(|sentence| Fact::new("tags", FactState::Note, sentence));
    Some(readiness(template).with(published.into_iter().chain(reserved).chain(tags)))
}

/// Returns whether a template is assembled, as far as that can be seen without the flags of the controller.
pub(super) fn looks_assembled(template: &VectorTemplate) -> bool {
    let has_reported = || ready(template).is_some() || Record::stored(template).is_some();
    MODE.read(&template.metadata).map_or_else(has_reported, |mode| mode == Ok(Mode::Assemble))
}

/// Returns `Ready` if it has a reason of this domain.
fn ready(template: &VectorTemplate) -> Option<(&Condition, Reason)> {
    let ready = condition(&template.status.as_ref()?.conditions, condition_type::READY)?;
    Some((ready, ready.reason.parse().ok()?))
}

fn readiness(template: &VectorTemplate) -> Fact {
    let Some((ready, reason)) = ready(template) else {
        let text = "assembly has not reported yet: a registry that does not answer is reported after a minute; if it \
 takes longer, check that the controllers run the domain assembly";
        return Fact::new(TOPIC, FactState::Waiting, text).reason("Pending");
    };
    let (state, remedy) = remedy(reason, template);
    let (namespace, name) = (template.namespace().unwrap_or_default(), template.name_any());
    let operation = match reason {
        Reason::Suspended => Some(resume_template(namespace, name)),
        Reason::SecretInvalid => Some(refresh_template(namespace, name)),
        _ => None,
    };
    let mut fact = Fact::new(TOPIC, state, format!("assembly: {}", ready.message)).reason(reason.as_str());
    if let Some(remedy) = remedy {
        let mut remedy = Fact::new("remedy", state, remedy);
        remedy.remedies.extend(operation);
        fact.facts.push(remedy);
    }
    if ready.observed_generation.is_some_and(|seen| Some(seen) < template.metadata.generation) {
        fact.facts.push(Fact::new("generation", FactState::Active, "the spec has changed since, and is being checked"));
    }
    fact
}

fn remedy(reason: Reason, template: &VectorTemplate) -> (FactState, Option<&'static str>) {
    let waiting = |remedy| (FactState::Waiting, Some(remedy));
    let remedy = match reason {
        Reason::VectorCreated | Reason::VectorAdopted | Reason::NoDriftDetected => return (FactState::Done, None),
        Reason::WaitingForBase => return waiting("it continues when the base has a vector; explain the base"),
        Reason::RateLimited => {
            return waiting("it continues by itself; credentials or a longer reconcileInterval help");
        }
        Reason::RegistryUnavailable => return waiting("it continues when the controller reaches the registry"),
        Reason::Suspended => "resume the template to continue",
        Reason::InvalidReference => "correct the reference: host/path:tag, or host/path//component:version for OCM",
        Reason::DuplicateComponent => "remove one of the entries, or give it another name with `as`",
        Reason::UploadTargetConflict => "give each template an uploadTarget of its own",
        Reason::BaseCycle => "these bases form a cycle or too long a chain: remove spec.base from one of the templates",
        Reason::BaseNotFound => "create the base in this namespace, or correct spec.base",
        Reason::SecretNotFound => "create the Secret in the template's namespace",
        Reason::SecretInvalid => "correct the Secret, and refresh the template to have it read at once",
        Reason::Unauthorized => "name a Secret with credentials for this repository in spec.credentials.ocm.refs",
        Reason::TagNotFound if template.spec.components.iter().any(|it| it.name.rsplit('.').next() == Some("x")) => {
            "a version such as 1.x is read as a tag; write the range as 1.*"
        }
        Reason::TagNotFound => "push the tag, or correct the reference",
        Reason::CertificateInvalid => {
            "if the registry has TLS, name a Secret with its CA as ca.crt in spec.credentials.ocm.refs"
        }
        Reason::InvalidArtifact => "push the artifact again, or name another",
        Reason::NotDigestible => "add the digests with `ocm hash` or `ocm sign`, and push the component again",
        Reason::VerificationFailed => {
            "sign it, or correct the keys; if it is this template's own vector, `konfidence vector assemble` replaces it"
        }
        Reason::SigningFailed => "correct spec.signVector, or the keys in the Secrets",
        Reason::ArtifactConflict => "give the component a new version, or use another uploadTarget",
        Reason::VectorCreationFailed => "remove the cause that the message names; the push is repeated by itself",
        _ => return (FactState::Blocked, None),
    };
    (FactState::Blocked, Some(remedy))
}
