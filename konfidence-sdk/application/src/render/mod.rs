//! From the objects in a team's files to a stage that can be released (D2 to D8).
//!
//! | file | says |
//! |---|---|
//! | `checks` | what is refused, and what gets a warning |
//! | `namespace` | how the objects come into the namespace of the stage |
//! | `bound` | what still depends on another namespace |
//! | `outside` | which objects are left to an admin |
//! | `hosts` | which host names the stage has, and which it shares with another |
//! | `argo` | what the hooks of Argo CD become |
//! | `databases` | which workloads are protected as databases |
//! | `waivers` | which rules of the impact are waived |
//! | `changes` | what is changed, so that a release resets and loses nothing |
//! | `duplicates` | what is listed twice, and would fail an apply on the server |
//! | `placeholders` | what another tool was meant to fill in or decrypt |
//! | `secrets` | which secrets would reach the registry |

mod argo;
mod bound;
mod changes;
mod checks;
mod databases;
mod duplicates;
mod hosts;
mod namespace;
mod outside;
mod placeholders;
mod secrets;
mod waivers;

pub(crate) use self::bound::refuse_crossed_calls;
pub(crate) use self::changes::name_jobs_by_content;
pub use self::checks::{check_stages, warnings};
pub(crate) use self::databases::looks_like_database;
pub(crate) use self::hosts::hosts_of;
pub use self::hosts::shared_hosts;
pub(crate) use self::outside::fingerprint;
pub use self::placeholders::CLOUD_KEYS;
pub(crate) use self::secrets::{is_secret_file, refuse_plain};
use crate::config::Config;
use crate::object::ApplicationError;
use crate::object::{GENERATED, Kind, Object, Property};
use crate::split;
use crate::stage::RenderedStage;

impl RenderedStage {
    /// Returns the stage `name` of `config`, with `objects` from plain manifests or from Kustomize.
    ///
    /// # Errors
    /// The first mistake in the objects, or in what `config` says about them.
    pub fn of_manifests(config: &Config, name: &str, objects: Vec<Object>) -> Result<Self, ApplicationError> {
        let mut stage = Self { objects, ..Self::empty(config, name)? };
        namespace::move_objects(&mut stage)?;
        namespace::warn_of_default(config, &mut stage);
        Ok(complete(config, stage)?)
    }
}

/// Applies the rules that charts and manifests have in common.
pub(crate) fn complete(config: &Config, mut stage: RenderedStage) -> Result<RenderedStage, String> {
    namespace::drop_namespaces(&mut stage);
    if stage.objects.is_empty() {
        return Err("there is no object: check the paths and the values".into());
    }
    let entry = config.stage(&stage.name)?;
    argo::name_jobs(&mut stage, &config.migrations);
    checks::check_objects(&stage)?;
    protect_first_release(config, &mut stage)?;
    outside::leave_to_admin(config, &mut stage)?;
    duplicates::remove_duplicates(&mut stage)?;
    hosts::replace_hosts(&mut stage, &entry.hosts)?;
    bound::warn(config, &mut stage);
    let decrypts = stage.sops_secret(config).is_some();
    placeholders::check(&mut stage, decrypts)?;
    argo::keep_unpruned(&mut stage);
    databases::declare(config, &mut stage);
    waivers::declare(config, &mut stage)?;
    let migrations = argo::take_hooks(&mut stage, &config.migrations);
    changes::take_migrations(&mut stage, &migrations)?;
    changes::drop_resetting_fields(&mut stage);
    changes::keep_hooks(&mut stage);
    let kept = stage.objects.iter().filter(|object| !object.has(Property::Stateless) && object.hook().is_none());
    stage.plan.kept = kept.map(Object::title).collect();
    split::lay_out(&mut stage, &config.side_by_side)?;
    split::check_needed_early(&stage)?;
    outside::refuse_unfilled(&stage)?;
    checks::warn_of_rollback_hooks(&mut stage);
    Ok(stage)
}

/// Applies the rules that protect the namespace, the data and Flux's rights to what only a chart's first release has (D86).
fn protect_first_release(config: &Config, stage: &mut RenderedStage) -> Result<(), String> {
    let upgraded = std::mem::take(&mut stage.objects);
    let is_upgraded = |first: &&Object| upgraded.iter().any(|later| is_same_object(first, later));
    stage.objects = stage.first_objects.iter().filter(|first| !is_upgraded(first)).cloned().collect();
    namespace::drop_namespaces(stage);
    checks::check_objects(stage)?;
    outside::leave_to_admin(config, stage)?;
    changes::keep_hooks(stage);
    stage.objects = upgraded;
    let own = stage.plan.namespace.clone();
    stage.first_objects.retain(|first| !(config.leaves_to_admin() && outside::is_outside(first, &own)));
    stage.first_objects.retain(|first| !first.is(Kind::Namespace));
    Ok(())
}

fn is_same_object(first: &Object, later: &Object) -> bool {
    let has_same_name = first.name() == later.name() || (later.name() == GENERATED && first.origin == later.origin);
    has_same_name && first.kind_name() == later.kind_name() && first.hook() == later.hook()
}
