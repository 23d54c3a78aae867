//! `konfidence init PATTERN`: a `konfidence.yaml` for all apps of the checkout.

use konfidence_sdk::application::config::FILE;
use konfidence_sdk::git::Remote;
use konfidence_sdk::git::project::internal::{self as apps, Apps, Trees};

use crate::failure::Failure;
use crate::format::{complain, data, say};
use crate::git::checkout::{Checkout, may_be_yaml};

pub(super) struct Proposal {
    text: String,
    pub(super) apps: Apps,
    guesses: Vec<String>,
    trees: Trees,
}

pub(super) fn propose(
    checkout: &Checkout,
    remote: &Remote,
    pattern: &str,
    stages: &[(String, Vec<String>)],
    project: Option<&str>,
) -> Result<Proposal, Failure> {
    let pattern = pattern.trim_start_matches("./");
    let ending = pattern.rsplit(['*', '}']).next().unwrap_or_default();
    let tree = checkout.tree(|name| may_be_yaml(name) || name.ends_with(ending))?;
    let repository =
        remote.url.trim_end_matches('/').trim_end_matches(".git").rsplit(['/', ':']).next().unwrap_or_default();
    let repository =
        format!("{:.30}", repository.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-"));
    let (text, guesses) =
        apps::propose(project.unwrap_or(repository.trim_matches('-')), remote, pattern, stages, &tree)
            .map_err(Failure::Refused)?;
    let apps = Apps::parse(&text).unwrap_or(Err("no app was found".into())).map_err(Failure::Refused)?;
    Ok(Proposal { text, apps, guesses, trees: [(remote.branch.clone(), tree)].into() })
}

pub(crate) fn run(
    pattern: &str,
    stages: &[String],
    clusters: &[(String, String)],
    project: Option<&str>,
) -> Result<(), Failure> {
    if let Some((name, _)) = clusters.iter().find(|(name, _)| !stages.contains(name)) {
        return Err(Failure::Usage(format!("--cluster names the stage {name}: add that to --stages")));
    }
    let clusters_of = |stage: &String| {
        clusters.iter().filter(|(name, _)| name == stage).map(|(_, cluster)| cluster.clone()).collect()
    };
    let stages: Vec<_> = stages.iter().map(|stage| (stage.clone(), clusters_of(stage))).collect();
    let checkout = Checkout::here()?;
    let Proposal { text, apps, guesses, trees } = propose(&checkout, &checkout.remote()?, pattern, &stages, project)?;
    let expansion = apps.expand(&trees).map_err(Failure::Refused)?;
    data(super::table(&expansion))?;
    expansion.remarks.iter().chain(&guesses).map(|remark| format!("note: {remark}")).for_each(complain);
    if expansion.stages.is_empty() {
        return Err(Failure::Refused("every app is left out: follow the notes above; nothing was written".into()));
    }
    std::fs::write(FILE, &text).map_err(|why| Failure::Other(format!("cannot write {FILE}: {why}")))?;
    say(format!("wrote {FILE} with {} lines; next: `konfidence try`, or `konfidence setup`", text.lines().count()))
}
