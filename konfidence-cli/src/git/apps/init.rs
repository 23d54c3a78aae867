//! `konfidence init` for the apps of a checkout: the patterns that fit it, and the `konfidence.yaml` for one of them.

use konfidence_sdk::git::Remote;
use konfidence_sdk_application::config::FILE;
use konfidence_sdk_git::project::internal::{Layout, Proposal, ProposedStage, Survey};

use crate::failure::Failure;
use crate::format::{columns, complain, data, say, say_lines};
use crate::git::checkout::{Checkout, may_be_yaml};

/// Gives the option `--stages` its default, and returns whether it has lacked a value.
pub(crate) fn fill_in_stages(names: &mut Vec<String>) -> bool {
    let is_empty = names.is_empty();
    names.extend(["dev", "prod"].into_iter().filter(|_| is_empty).map(String::from));
    is_empty
}

/// Returns the stages that the options `--stages`, `--from` and `--cluster` describe.
pub(crate) fn stages(
    names: &[String],
    from: &[(String, String)],
    clusters: &[(String, String)],
) -> Result<Vec<ProposedStage>, Failure> {
    let position = |option: &str, name: &String| {
        let position = names.iter().position(|known| known == name);
        position.ok_or_else(|| {
            Failure::Usage(format!("{option} refers to the unknown stage {name}: add {name} to --stages"))
        })
    };
    let mut stages: Vec<_> = names.iter().map(|name| ProposedStage::new(name)).collect();
    for (name, source) in from {
        let index = position("--from", name)?;
        if !names[..index].contains(source) {
            return Err(Failure::Usage(format!(
                "--from {name}={source} is invalid: the source must be a stage that comes before {name} in --stages"
            )));
        }
        stages[index].from = Some(source.clone());
    }
    for (name, cluster) in clusters {
        stages[position("--cluster", name)?].clusters.push(cluster.clone());
    }
    Ok(stages)
}

/// Returns a remote for a proposal that is not written, so that the checkout needs none.
pub(super) fn no_remote() -> Remote {
    Remote::new("file:///trial", "main")
}

/// Reads the files and the history, and says what it could not read.
pub(super) fn survey(checkout: &Checkout, remote: Remote, pattern: Option<&str>) -> Result<Survey, Failure> {
    let (history, gap) = checkout.history();
    if let Some(gap) = gap {
        complain(format!(
            "warning: the older git history was not examined, so the proposed configuration may have the stages in the \
             wrong order, and may overlook stages that build their own images or versions that are always released \
             together: {gap}"
        ));
    }
    let ending = pattern.and_then(|pattern| pattern.trim_start_matches("./").rsplit(['*', '}']).next());
    let tree = checkout
        .tree(|name| may_be_yaml(name) || history.has_changed(name) || ending.is_some_and(|end| name.ends_with(end)))?;
    let repository =
        remote.url.trim_end_matches('/').trim_end_matches(".git").rsplit(['/', ':']).next().unwrap_or_default();
    let repository =
        format!("{:.30}", repository.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-"));
    Ok(Survey { project: repository.trim_matches('-').into(), remote, tree, history })
}

/// Returns the proposal for a pattern. If that has no app, prints the reasons and fails.
///
/// `with_defaults` is the subcommand with its other options, if its user has named no stages.
pub(super) fn propose(
    survey: &Survey,
    pattern: &str,
    stages: &[ProposedStage],
    with_defaults: Option<&str>,
) -> Result<Proposal, Failure> {
    let pattern = pattern.trim_start_matches("./");
    let mut proposal = survey.propose(pattern, stages).map_err(Failure::Refused)?;
    if let Some((command, all)) = with_defaults.zip(survey.with_skipped_stages(pattern, stages)) {
        let warning = format!(
            "without --stages, prod follows dev and will skip {}; to include all stages, run `konfidence {command} '{}' --stages {}`",
            all[1..all.len() - 1].join(" and "),
            pattern.replace('\'', r"'\''"),
            all.join(",")
        );
        proposal.warnings.insert(0, warning);
    }
    if proposal.table.is_empty() {
        remark(&proposal.notes, &proposal.warnings);
        return Err(Failure::Refused(
            "no app that matches the pattern has a version that can be promoted, for the reasons above; no file was \
             written"
                .into(),
        ));
    }
    Ok(proposal)
}

pub(super) fn remark(notes: &[String], warnings: &[String]) {
    notes.iter().map(|note| format!("note: {note}")).for_each(complain);
    warnings.iter().map(|warning| format!("warning: {warning}")).for_each(complain);
}

fn describe(layout: &Layout, command: &str) -> String {
    let counted = |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let names: Vec<_> = layout.stages.iter().map(|stage| &*stage.name).collect();
    let sources =
        layout.stages.iter().filter_map(|stage| Some(format!(" --from {}={}", stage.name, stage.from.as_ref()?)));
    format!(
        "\n{} in {} ({} in the history, {}):\n  konfidence {command} '{}' --stages {}{}",
        counted(layout.apps, "app"),
        names.join(", "),
        counted(layout.promotions, "promotion"),
        counted(layout.warnings, "warning"),
        layout.pattern.replace('\'', r"'\''"),
        names.join(","),
        sources.collect::<String>()
    )
}

/// Lists the patterns that fit the checkout, each as a line for `command`. Returns whether there are any.
pub(crate) fn list(checkout: &Checkout, command: &str) -> Result<bool, Failure> {
    let (layouts, refusals) = survey(checkout, no_remote(), None)?.layouts();
    remark(&refusals, &[]);
    if !layouts.is_empty() {
        say("These file patterns fit the repository. Check the stages and their order, then run one of the commands.")?;
        layouts.iter().try_for_each(|layout| say_lines(&describe(layout, command)))?;
    }
    Ok(!layouts.is_empty())
}

pub(crate) fn run(
    pattern: &str,
    stages: &[ProposedStage],
    has_default_stages: bool,
    project: Option<&str>,
) -> Result<(), Failure> {
    let checkout = Checkout::here()?;
    let mut survey = survey(&checkout, checkout.remote()?, Some(pattern))?;
    if let Some(project) = project {
        survey.project = project.into();
    }
    let clusters =
        stages.iter().flat_map(|it| it.clusters.iter().map(|cluster| format!(" --cluster {}={cluster}", it.name)));
    let options: String = project.map(|name| format!(" --project {name}")).into_iter().chain(clusters).collect();
    let mut proposal =
        propose(&survey, pattern, stages, has_default_stages.then_some(&format!("init --force{options}")))?;
    if stages.iter().all(|stage| stage.clusters.is_empty()) {
        proposal.notes.extend(survey.hint_on_clusters(&proposal));
    }
    let headers: Vec<_> = ["app".into()].into_iter().chain(stages.iter().map(|stage| stage.name.clone())).collect();
    data(columns(&headers, &proposal.table))?;
    remark(&proposal.notes, &proposal.warnings);
    std::fs::write(FILE, &proposal.text).map_err(|why| Failure::Other(format!("cannot write {FILE}: {why}")))?;
    say(format!(
        "wrote {FILE} with {} lines; next, run `konfidence try` to try it without a cluster, or `konfidence setup` \
         to set the project up in your cluster",
        proposal.text.lines().count()
    ))
}
