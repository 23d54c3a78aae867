//! The first screen: the commands in groups by task, with the everyday ones first.

use std::fmt::Write;

use clap::Command;

/// Each heading with its commands. A test sees to it that none is missing.
const GROUPS: [(&str, &[&str]); 8] = [
    ("Everyday commands", &["status", "diff", "approve", "reject", "rollback", "history", "explain", "impact", "push"]),
    (
        "Setup commands",
        &["init", "install", "setup", "doctor", "cluster", "render", "secrets", "ci", "detach", "teardown"],
    ),
    ("Rollout commands", &["preview", "pause", "continue", "abort", "retry"]),
    ("Gate commands", &["freeze", "unfreeze", "override", "report", "lift"]),
    ("Flow commands", &["promote", "release", "suspend", "resume", "publish", "get", "vector", "notify"]),
    ("Platform commands", &["pipeline", "upgrade", "crds"]),
    ("Demo and trial commands", &["demo", "try", "dev"]),
    ("Other commands", &["schema", "completion", "version"]),
];

const WAYS: &str = "\
Promote through git, with your own Argo CD or Flux. Start in a checkout of your deployment repository:
    konfidence init      # lists the file patterns that fit the checkout, and writes nothing
    konfidence init 'apps/{app}/{stage}/values.yaml' --stages dev,prod      # writes konfidence.yaml
    konfidence try       # tries promotions on a temporary clone, without a cluster

Check what a deployment would break, without installing anything in the cluster:
    konfidence impact --base origin/main
    konfidence impact -- helm upgrade --install shop ./chart

Let Konfidence deploy your chart or manifests itself, as a pushed application:
    konfidence install --registry registry.example.com
    konfidence init ./deploy --registry registry.example.com/shop
    konfidence setup
    konfidence push --wait
    konfidence approve to-prod-1 --wait

Run pipelines or fleet upgrades:
    konfidence pipeline --help
    konfidence upgrade --help";

/// Returns `root` with a help that lists its commands in those groups.
pub(crate) fn grouped(root: Command) -> Command {
    let styles = root.get_styles();
    let (heading, literal) = (styles.get_header(), styles.get_literal());
    let mut groups = String::new();
    for (title, names) in GROUPS {
        _ = writeln!(groups, "{heading}{title}:{heading:#}");
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            _ = writeln!(groups, "  {literal}{:<10}{literal:#}  {about}", command.get_name());
        }
        groups.push('\n');
    }
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{WAYS}\n\n{groups}{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    );
    root.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn every_command_is_in_one_group() {
        let root = crate::Cli::command();
        let mut all: Vec<_> =
            root.get_subcommands().filter(|it| !it.is_hide_set()).map(clap::Command::get_name).collect();
        let mut grouped: Vec<_> = super::GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        all.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(all, grouped);
    }
}
