//! The help of the program itself: `-h` has the commands that most people need, and `--help` has all of them in groups by task.

use std::fmt::Write;

use clap::Command;

/// What `-h` shows. The descriptions are shorter than the commands' own, so that no line is wrapped in 80 columns.
const FIRST_SCREEN: [(&str, &[(&str, &str)]); 3] = [
    (
        "To start, in a checkout of your deployment repository",
        &[
            ("init", "Find your apps and stages, and write konfidence.yaml"),
            ("try", "Try promotions on a temporary clone, without a cluster"),
            ("install", "Install the controllers in a cluster"),
            ("setup", "Set up the project in that cluster"),
        ],
    ),
    (
        "For each day",
        &[
            ("status", "Show each app's version in each stage, and what is waiting"),
            ("diff", "Show what a waiting version would change"),
            ("approve", "Let a waiting version into a stage"),
            ("reject", "Keep a waiting version out of a stage"),
            ("history", "Show who released what, and when"),
        ],
    ),
    (
        "On call",
        &[
            ("rollback", "Return a stage to the last version that ran well"),
            ("abort", "Stop a release that is under way"),
            ("freeze", "Block promotions to a stage, until `konfidence unfreeze`"),
            ("explain", "Show why something is waiting or has failed"),
            ("doctor", "Check the set-up, the repository and the clusters"),
        ],
    ),
];

const POINTER: &str = "`konfidence --help` lists all commands. Each command has its own --help.";

/// Each heading of `--help` with its commands. A test sees to it that none is missing.
const GROUPS: [(&str, &[&str]); 8] = [
    ("Everyday commands", &["status", "diff", "approve", "reject", "rollback", "history", "explain", "impact", "push"]),
    (
        "Setup commands",
        &["init", "install", "setup", "doctor", "cluster", "render", "secrets", "ci", "detach", "teardown"],
    ),
    ("Rollout commands", &["wait", "preview", "pause", "continue", "abort", "retry"]),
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

/// Returns `root` with both forms of its help.
pub(crate) fn grouped(root: Command) -> Command {
    let styles = root.get_styles();
    let (heading, literal) = (styles.get_header(), styles.get_literal());
    let group = |title: &str, commands: Vec<(&str, String)>| {
        let mut text = format!("{heading}{title}:{heading:#}");
        for (name, about) in commands {
            _ = write!(text, "\n  {literal}{name:<10}{literal:#}  {about}");
        }
        text
    };
    let short = FIRST_SCREEN
        .map(|(title, commands)| group(title, commands.iter().map(|&(name, about)| (name, about.into())).collect()));
    let about = |name: &str| {
        root.find_subcommand(name).and_then(Command::get_about).map(ToString::to_string).unwrap_or_default()
    };
    let long = GROUPS.map(|(title, names)| group(title, names.iter().map(|&name| (name, about(name))).collect()));
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{{before-help}}{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    );
    root.help_template(template)
        .before_help(format!("{}\n\n{POINTER}", short.join("\n\n")))
        .before_long_help(format!("{WAYS}\n\n{}", long.join("\n\n")))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn the_short_help_fits_on_a_screen_and_names_real_commands() {
        let mut root = super::grouped(crate::Cli::command());
        let help = root.render_help().to_string();
        assert!(help.lines().count() <= 30 && help.lines().all(|line| line.len() <= 80), "{help}");
        for (name, _) in super::FIRST_SCREEN.iter().flat_map(|(_, commands)| *commands) {
            assert!(root.find_subcommand(name).is_some() && help.contains(&format!("\n  {name} ")), "{name}");
        }
    }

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
