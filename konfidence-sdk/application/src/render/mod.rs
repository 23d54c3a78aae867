//! From the objects in a team's files to a stage that can be released (D2 to D8).
//!
//! | file | says |
//! |---|---|
//! | `checks` | what is refused, and what gets a warning |
//! | `namespace` | how the objects come into the namespace of the stage |
//! | `changes` | what is changed, so that a release resets and loses nothing |

mod changes;
mod checks;
mod namespace;

pub(crate) use self::changes::name_jobs_by_content;
pub use self::checks::{check_stages, warnings};
use crate::config::Config;
use crate::error::ApplicationError;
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
        Ok(complete(config, stage)?)
    }
}

/// Applies the rules that charts and manifests have in common.
pub(crate) fn complete(config: &Config, mut stage: RenderedStage) -> Result<RenderedStage, String> {
    namespace::drop_namespaces(&mut stage);
    if stage.objects.is_empty() {
        return Err("there is no object: check the paths and the values".into());
    }
    checks::check_objects(&stage)?;
    protect_first_release(&mut stage)?;
    changes::take_migrations(&mut stage, &config.migrations)?;
    changes::drop_resetting_fields(&mut stage);
    changes::keep_hooks(&mut stage);
    let kept = stage.objects.iter().filter(|object| !object.has(Property::Stateless) && object.hook().is_none());
    stage.plan.kept = kept.map(Object::title).collect();
    split::lay_out(&mut stage, &config.side_by_side)?;
    split::check_needed_early(&stage)?;
    Ok(stage)
}

/// Applies the rules that protect the namespace, the data and Flux's rights to what only a chart's first release has (D86).
fn protect_first_release(stage: &mut RenderedStage) -> Result<(), String> {
    let upgraded = std::mem::take(&mut stage.objects);
    let is_upgraded = |first: &&Object| upgraded.iter().any(|later| is_same_object(first, later));
    stage.objects = stage.first_objects.iter().filter(|first| !is_upgraded(first)).cloned().collect();
    namespace::drop_namespaces(stage);
    checks::check_objects(stage)?;
    changes::keep_hooks(stage);
    stage.objects = upgraded;
    stage.first_objects.retain(|first| !first.is(Kind::Namespace));
    Ok(())
}

fn is_same_object(first: &Object, later: &Object) -> bool {
    let has_same_name = first.name() == later.name() || (later.name() == GENERATED && first.origin == later.origin);
    has_same_name && first.kind_name() == later.kind_name() && first.hook() == later.hook()
}
