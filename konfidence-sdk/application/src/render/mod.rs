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
use crate::object::{Object, Property};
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
    checks::check_objects(&stage)?;
    changes::take_migrations(&mut stage, &config.migrations)?;
    changes::drop_resetting_fields(&mut stage);
    changes::keep_hooks(&mut stage);
    let kept = stage.objects.iter().filter(|object| !object.has(Property::Stateless) && object.hook().is_none());
    stage.plan.kept = kept.map(Object::title).collect();
    split::lay_out(&mut stage, &config.side_by_side)?;
    Ok(stage)
}
