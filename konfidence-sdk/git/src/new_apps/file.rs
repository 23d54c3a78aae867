//! Whether `konfidence.yaml` on a project's branch is the one that was applied (V171). Nothing here follows the one in git.

use std::time::Duration;

use konfidence_sdk_base::located;

use super::survey::{Inputs, UNFINISHED};
use crate::setup::apps::{Apps, Environment};
use crate::{GitReleases, access};

/// How the file in git relates to the applied one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The branch has no file of this project at the path that was applied.
    #[default]
    NoFile,
    Applied,
    /// With a sentence for people.
    Differs(String),
}

#[derive(Clone, Debug, Default)]
pub(super) struct FileReading {
    head: String,
    text: Option<String>,
    pub(super) verdict: Verdict,
}

/// Compares the two files. `last` is the previous result for the same inputs. `None`: git cannot be read.
pub(super) async fn read(ports: &GitReleases, inputs: &Inputs, last: Option<&FileReading>) -> Option<FileReading> {
    let Some(applied) = &inputs.applied else { return Some(FileReading::default()) };
    let Some(path) = applied.path.as_ref().filter(|path| access::is_plain_path(path)) else {
        return Some(FileReading::default());
    };
    let Some(Ok(apps)) = Apps::parse(&applied.text).filter(|_| applied.is_finished) else {
        return Some(FileReading { verdict: Verdict::Differs(UNFINISHED.into()), ..FileReading::default() });
    };
    let target = &stage_with_file(&apps)?.target;
    access::admit(target, &inputs.allowed, &inputs.project).ok()?;
    let remote = access::remote(inputs.secret.as_ref()?, target).ok()?;
    // The project's Stages fetch the branch in each interval anyway, but a set-up may have seen a newer commit than they.
    let max_age = if last.is_some() { ports.interval.unsigned_abs() } else { Duration::ZERO };
    let head = ports.git.head(&remote, max_age).await.ok()?;
    if let Some(last) = last.filter(|last| last.head == head) {
        return Some(last.clone());
    }
    let text = ports.git.read(&remote, &head, std::slice::from_ref(path)).await.ok()?.remove(path);
    // The sentence keeps its commit, so that a release costs no write.
    if let Some(last) = last.filter(|last| last.text == text) {
        return Some(FileReading { head, ..last.clone() });
    }
    let place = format!("the file {path} on the branch {} (commit {head:.7})", target.branch);
    let verdict = text.as_deref().map_or(Verdict::NoFile, |text| compare(&apps, text, &place));
    Some(FileReading { head, text, verdict })
}

/// Returns a stage of the branch `git.branch`, or else the first.
fn stage_with_file(apps: &Apps) -> Option<&Environment> {
    let documents = located::parse(&apps.text).unwrap_or_default();
    let branch = documents.first().and_then(|file| file.get("git")?.get("branch")?.text()).unwrap_or("main");
    apps.environments.iter().find(|stage| stage.target.branch == branch).or(apps.environments.first())
}

fn compare(applied: &Apps, text: &str, place: &str) -> Verdict {
    match Apps::parse(text) {
        Some(Ok(found)) if found.project.name != applied.project.name => Verdict::NoFile,
        Some(Ok(found)) if found.is_same_as(applied) => Verdict::Applied,
        Some(Ok(_)) => Verdict::Differs(format!(
            "{place} differs from the applied one, whose rules still hold; have CI or an admin run `konfidence setup` \
             with it, or commit the applied file"
        )),
        // The mistake would quote the file, and a reader of the status may not be allowed to read the repository.
        _ => Verdict::Differs(format!(
            "{place} has a mistake, so the rules of the applied file still hold; run `konfidence setup --check` in a \
             checkout"
        )),
    }
}
