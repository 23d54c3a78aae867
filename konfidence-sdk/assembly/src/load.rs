//! All that a decision on one template reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::kernel::retried::JobAttempt;
use konfidence_sdk_core::kernel::{Reader, Seen};
use konfidence_sdk_core::release::is_unverified;
use konfidence_sdk_core::store::{Key, Query, StoreError};
use konfidence_types::VectorTemplate;
use kube::core::ResourceExt;

use super::checks::{Checked, Question};
use super::fault::Fault;
use super::keys::Keys;
use super::push::Pushed;
use super::record::Record;
use super::{Assembly, AssemblySettings, AssemblyStore, Memory, Template, TemplateKey, affected, latest_vector};

/// Maximum number of templates in a chain of bases, the dependent included (A36).
pub(super) const MAX_CHAIN: usize = 16;

/// A template, the templates that concern it, and the answers of registries that it asked for.
pub struct Snapshot {
    pub(super) settings: Arc<AssemblySettings>,
    /// `None` if the template is absent, external, being deleted or unreadable.
    pub(super) template: Option<Arc<Template>>,
    /// Whether the record does not parse and that has not been reported.
    pub(super) warns_of_record: bool,
    /// The template that writes to the same target instead of this one (A23).
    pub(super) writer: Option<String>,
    pub(super) base: Option<Base>,
    pub(super) checks: BTreeMap<Question, Checked>,
    /// Number of checks that have ended in this process, by which Secrets are known to be newer than a failure.
    pub(super) serial: u64,
    pub(super) push: Option<JobAttempt<Pushed, Fault>>,
    /// How far the push has copied components, if it copies any.
    pub(super) progress: Option<String>,
    /// The content of the Secrets, if this decision has read them.
    pub(super) keys: Option<Result<Arc<Keys>, Fault>>,
}

/// What a decision reads live.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Check {
    /// The Secrets that the template names.
    Secrets,
}

pub(super) enum Base {
    Missing,
    /// The names on the cycle, beginning with the template's own.
    Cycle(Vec<String>),
    TooLong,
    /// The base asks for signatures that nobody has verified (A117).
    Unverified,
    /// The base's `latestVector`.
    Found(Option<String>),
}

type Read<'a> = Reader<'a, dyn AssemblyStore>;

pub(super) async fn load(
    domain: &Assembly,
    read: &Read<'_>,
    key: &TemplateKey,
    memory: &Memory,
) -> Result<Snapshot, StoreError> {
    let settings = &domain.settings;
    let seen = read.get(&Key::<Template>::new(key.namespace(), key.name())).await?;
    let template = seen.found().filter(|template| settings.assembles(&template.metadata)).cloned();
    let (mut writer, mut base) = (None, None);
    if let Some(template) = &template {
        writer = other_writer(read, settings, key, template).await?;
        if let Some(wanted) = &template.spec.base {
            base = Some(follow(read, settings, key, &wanted.name).await?);
        }
    }
    let (checks, serial) = domain.checks.seen_by(key, memory.questions());
    let is_broken = template.as_ref().and_then(|template| Record::stored(template)).is_some_and(|it| it.is_err());
    let progress = memory.push.as_ref().map(|push| &push.progress);
    Ok(Snapshot {
        settings: Arc::clone(settings),
        template,
        warns_of_record: is_broken && !memory.has_warned_of_record,
        writer,
        base,
        checks,
        serial,
        push: memory.push.as_ref().map(|push| push.task.attempt()),
        progress: progress.filter(|it| it.total() > 0).map(ToString::to_string),
        keys: None,
    })
}

async fn other_writer(
    read: &Read<'_>,
    settings: &AssemblySettings,
    key: &TemplateKey,
    template: &Arc<Template>,
) -> Result<Option<String>, StoreError> {
    let Some(target) = affected::target(&template.spec) else { return Ok(None) };
    let listed = read.list(&Query::within(key.namespace()).by(affected::BY_TARGET, target.clone())).await?;
    let rivals = listed.items.iter().filter(|it| it.name_any() != key.name() && settings.assembles(&it.metadata));
    let rank = |it: &VectorTemplate| {
        let has_published = latest_vector(it).and_then(affected::repository).is_some_and(|own| own == target);
        (!has_published, it.metadata.creation_timestamp.as_ref().map(|time| time.0), it.name_any())
    };
    let writer = rivals.chain([template]).min_by_key(|it| rank(it)).map(|it| it.name_any());
    Ok(writer.filter(|name| name != key.name()))
}

/// Reads the base `name` of `key`, and follows the chain to find a cycle.
async fn follow(
    read: &Read<'_>,
    settings: &AssemblySettings,
    key: &TemplateKey,
    name: &str,
) -> Result<Base, StoreError> {
    let (mut chain, mut next, mut base) = (vec![key.name().to_owned()], Some(name.to_owned()), None);
    while let Some(name) = next.take() {
        if name == key.name() {
            return Ok(Base::Cycle(chain));
        } else if chain.contains(&name) {
            break;
        } else if chain.len() == MAX_CHAIN {
            return Ok(Base::TooLong);
        }
        let link = match read.get(&Key::<Template>::new(key.namespace(), &*name)).await? {
            Seen::Found(link) => {
                let further = link.spec.base.as_ref().filter(|_| settings.assembles(&link.metadata));
                next = further.map(|further| further.name.clone());
                if is_unverified(&link) {
                    Base::Unverified
                } else {
                    Base::Found(latest_vector(&link).map(str::to_owned))
                }
            }
            Seen::Unreadable(link) => Base::Found(link.raw["status"]["latestVector"].as_str().map(str::to_owned)),
            _ => Base::Missing,
        };
        base.get_or_insert(link);
        chain.push(name);
    }
    Ok(base.unwrap_or(Base::Missing))
}
