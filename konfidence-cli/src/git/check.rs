//! `konfidence setup --check`, which never connects to a cluster or a git host (V160, V161).

use std::collections::BTreeSet;
use std::path::Path;

use konfidence_sdk::git::Git;
use konfidence_sdk::project::{Project, SetupCheck};
use konfidence_sdk_git::project::Project as ProjectFile;
use konfidence_sdk_git::project::internal::Apps;

use super::checkout::Checkout;
use super::local::LocalGit;
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, data, say};
use crate::manifest;

/// Returns the checkout as the repository of the file with this `text`. If all its stages have one branch, `revision`
/// stands for that.
fn repository(checkout: &Checkout, text: &str, revision: &str) -> LocalGit {
    let branches: BTreeSet<_> = if let Some(apps) = Apps::parse(text) {
        apps.into_iter().flat_map(|apps| apps.environments).map(|stage| stage.target.branch).collect()
    } else {
        let stages = ProjectFile::parse(text).into_iter().flatten().flat_map(|file| file.stages);
        stages.map(|stage| stage.target.branch).collect()
    };
    let git = LocalGit::new(checkout);
    match branches.first() {
        Some(branch) if branches.len() == 1 => git.with_revision(branch, revision),
        _ => git,
    }
}

/// Checks `file` against the last commit of its checkout, and prints how both differ from the revision `base`.
pub(crate) async fn run(file: &Path, base: Option<&str>, output: Option<ObjectFormat>) -> Result<(), Failure> {
    let text = manifest::read_text(file)?;
    if super::apps::in_file(file)?.is_none() && super::project_in(file)?.is_none() {
        return Err(Failure::Usage(format!(
            "--check is for promotion through git, and {} has no key `git`; check a pushed application with \
             `konfidence render`",
            file.display()
        )));
    }
    let (checkout, path) = Checkout::of_file(file)?;
    let git = repository(&checkout, &text, "HEAD");
    let mut earlier = None;
    if let Some(base) = base {
        let commit = git.resolve(base).map_err(Failure::other)?;
        let text = git.files(&commit, std::slice::from_ref(&path)).map_err(Failure::other)?.remove(&path);
        let text = text.unwrap_or_default();
        earlier = Some((repository(&checkout, &text, &commit), text));
    }
    let earlier = earlier.as_ref().map(|(git, text)| (text.as_str(), git as &dyn Git));
    let check = Box::pin(Project::check_setup(&text, &git, earlier)).await;
    let check = check.map_err(|why| Failure::Other(format!("{}: {why}", file.display())))?;
    output.map_or_else(|| print(&check, file, base), |format| format.print(&check))
}

fn print(check: &SetupCheck, file: &Path, base: Option<&str>) -> Result<(), Failure> {
    if let Some((header, rows)) = check.table.split_first().filter(|_| base.is_none()) {
        data(columns(header, rows))?;
    }
    check.warnings.iter().try_for_each(|warning| say(format!("warning: {warning}")))?;
    check.changes.iter().try_for_each(say)?;
    check.loosened.iter().try_for_each(|sentence| say(format!("loosens: {sentence}")))?;
    let outcome = match base {
        Some(_) if !check.loosened.is_empty() => "; applying it needs `konfidence setup --allow-loosening`".into(),
        Some(base) if check.changes.is_empty() => format!(", and changes no Stage or gate since {base}"),
        _ => String::new(),
    };
    say(format!("{} is valid{outcome}", file.display()))
}
