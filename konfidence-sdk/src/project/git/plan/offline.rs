//! The check of a `konfidence.yaml` against its repository, which needs no cluster and no credentials (V160, V161).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_git::project::internal::{Apps, Expansion, FROM_FILE, Recorded, policy_of};
use konfidence_sdk_git::project::{Checkout, Project as ProjectFile, TEMPLATE, vector_of};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::policy::StagePolicy;
use kube::ResourceExt;
use serde::Serialize;

use super::handovers::with_predecessors;
use super::{checks, components, summary};
use crate::git::{Credentials, Git, Remote};
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError};

/// The result of [`Project::check_setup`] for a valid file.
///
/// Its strings can contain text from the repository, so escape them before you display them in HTML or a terminal.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct SetupCheck {
    /// A table of the versions in git. Its first row is the header.
    pub table: Vec<Vec<String>>,
    /// One message for each thing that a setup would leave out, or that looks like a mistake.
    pub warnings: Vec<String>,
    /// What changes since the base, apart from the loosenings. It is empty without a base.
    pub changes: Vec<String>,
    /// One message for each gate or check that is removed since the base, or could be less strict.
    pub loosened: Vec<String>,
}

/// The text of an earlier `konfidence.yaml`, and the repository as it was then.
type Base<'a> = Option<(&'a str, &'a dyn Git)>;

impl Project {
    /// Checks the `konfidence.yaml` in `file` against the repository, like `konfidence setup --check`. It only reads
    /// `git`, and passes no credentials to it.
    ///
    /// `base` has the text of an earlier file, and the repository as it was then. The result then says what changes
    /// between the two. It knows nothing of a cluster, so a setup may find further loosenings, such as a lost freeze.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the file is invalid, if it gives no app, or if the files of an app cannot be used. An
    /// invalid base is only a warning.
    pub async fn check_setup(
        file: &str,
        git: &dyn Git,
        base: Option<(&str, &dyn Git)>,
    ) -> Result<SetupCheck, ProjectError> {
        let checked = if Apps::parse(file).is_some() {
            Box::pin(check_apps(file, git, base)).await
        } else {
            Box::pin(check_components(file, git, base)).await
        };
        Ok(checked.map_err(PushesError::Invalid)?)
    }
}

fn of_invalid_base(why: &str) -> String {
    format!("everything counts as new, and no loosening can be seen, because the base is not valid: {why}")
}

async fn expand<'a>(apps: &'a Apps, git: &dyn Git) -> Result<Expansion<'a>, String> {
    apps.expand(&apps.read(git, &Credentials::default()).await?)
}

async fn check_apps(file: &str, git: &dyn Git, base: Base<'_>) -> Result<SetupCheck, String> {
    let apps = checks::parse(file)?;
    let expansion = expand(&apps, git).await?;
    expansion.require_faultless()?;
    let mut check =
        SetupCheck { table: summary::table(&expansion), warnings: expansion.remarks.clone(), ..SetupCheck::default() };
    let Some((earlier, earlier_git)) = base else {
        check.warnings.extend(expansion.gate_changes(&[], &Recorded::new(), true)?.warnings);
        return Ok(check);
    };
    let earlier = checks::parse(earlier);
    let earlier = match &earlier {
        Ok(earlier) => expand(earlier, earlier_git).await,
        Err(why) => Err(why.clone()),
    };
    let earlier = earlier.map_err(|why| check.warnings.push(of_invalid_base(&why))).ok();
    let (policies, recorded) = earlier.as_ref().map(Expansion::as_stored).unwrap_or_default();
    let (mut targets, mut landscapes) = (Vec::<DeploymentTarget>::new(), BTreeMap::new());
    if let Some(earlier) = &earlier {
        for stage in &earlier.stages {
            let [target, ..] = earlier.objects_of(stage);
            targets.push(serde_json::from_value(target).map_err(|error| error.to_string())?);
        }
        landscapes.extend(earlier.apps.environments.iter().map(|stage| (stage.namespace.clone(), stage.name.clone())));
        let new = apps.environments.iter().filter(|stage| !landscapes.contains_key(&stage.namespace));
        check.warnings.extend(new.map(|stage| {
            format!("the stage {} needs a new namespace, so a cluster admin has to run `konfidence setup`", stage.name)
        }));
    }
    let changes = expansion.changes(&targets, &landscapes)?;
    let gates = expansion.gate_changes(&policies, &with_predecessors(&recorded, &changes), true)?;
    check.changes = summary::of_changes(&expansion, &changes, &gates, true);
    check.warnings.extend(gates.warnings);
    check.loosened = gates.loosened;
    Ok(check)
}

/// Returns the policies and the targets that a set-up of a file with `components` would leave.
fn as_stored(file: &ProjectFile) -> (Vec<Arc<StagePolicy>>, Recorded) {
    let policies = file.stages.iter().filter_map(|stage| {
        let mut policy = StagePolicy::new(&policy_of(&stage.name), stage.policy.clone()?);
        policy.labels_mut().insert(FROM_FILE.into(), "true".into());
        Some(Arc::new(policy))
    });
    let targets = file.stages.iter().map(|stage| (format!("{}/{TEMPLATE}", stage.name), stage.target.clone()));
    (policies.collect(), targets.collect())
}

async fn check_components(text: &str, git: &dyn Git, base: Base<'_>) -> Result<SetupCheck, String> {
    let file = components::parse(text)?;
    let mut check = SetupCheck { table: vec![vec!["stage".into(), "versions".into()]], ..SetupCheck::default() };
    for stage in &file.stages {
        let checkout = Checkout::read(git, &Remote::new(&stage.target.url, &stage.target.branch), &stage.target).await;
        let versions = checkout.and_then(|it| it.versions()).map_err(|why| format!("stage {}: {why}", stage.name))?;
        check.table.push(vec![stage.name.clone(), vector_of(&versions)]);
    }
    let Some((earlier, _)) = base else { return Ok(check) };
    let earlier = components::parse(earlier).map_err(|why| check.warnings.push(of_invalid_base(&why))).ok();
    let (policies, mut recorded) = earlier.as_ref().map(as_stored).unwrap_or_default();
    let gates = file.gate_changes(&policies, &recorded)?;
    for stage in &file.stages {
        match recorded.remove(&format!("{}/{TEMPLATE}", stage.name)) {
            None => check.changes.push(format!("the stage {} is added", stage.name)),
            Some(stored) if stored != stage.target => check.changes.push(format!("the stage {} changes", stage.name)),
            Some(_) => {}
        }
    }
    let gone = recorded.keys().filter_map(|name| name.split_once('/'));
    check.changes.extend(gone.map(|(stage, _)| format!("the stage {stage} is removed")));
    check.changes.extend(gates.tightened);
    check.loosened = gates.loosened;
    Ok(check)
}
