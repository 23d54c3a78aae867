//! All commands, and the log of those that run controllers.

use std::io::IsTerminal;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use konfidence_controllers::text::OneLineFields;
use konfidence_controllers::usage;

use tracing::Subscriber;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::{FilterExt, dynamic_filter_fn};
use tracing_subscriber::fmt::{self, MakeWriter};
use tracing_subscriber::layer::{Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use crate::failure::Failure;
use crate::format::is_colored;
use crate::{
    admin, agents, application, arguments, ci, completion, configs, crds, demo, dev, embedded, explain, get, help,
    history, impact, notify, pipeline, policy, promotions, publish, status, upgrade, vector, verbs, version,
};

/// Default of `$RUST_LOG`. The client's own log is off: the command that sent a request reports its error.
const LOGGED: &str = "warn,kube_client=off";

const EXIT_CODES: &str = "\
Exit codes:
  0    success
  1    an error that has no code of its own
  2    the command line is wrong
  3    refused by Konfidence's rules, by the API server, or by a signature check
  4    the object does not exist
  5    the command timed out while waiting
  6    the version, promotion, rollout, deployment or upgrade run that the command waited for did not succeed
  141  standard output was closed early, as by `| head`

Options that choose the cluster, namespace or user, such as -n and --context, may also come before the command.
If the current folder contains a konfidence.yaml, -n defaults to the project in that file.

To use this program as the kubectl plugin `kubectl konfidence`, put it in $PATH as kubectl-konfidence.";

/// Promotes apps from stage to stage, with gates, checks and automatic rollback
#[derive(Parser)]
#[command(name = "konfidence", version, after_long_help = EXIT_CODES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Impact(impact::Impact),
    Install(admin::Install),
    Init(Box<application::Init>),
    Setup(admin::Setup),
    Teardown(admin::Teardown),
    Ci(ci::Ci),
    Render(application::Render),
    Push(application::Push),
    Secrets(application::Secrets),
    Preview(application::Preview),
    Diff(application::Diff),
    Detach(application::Detach),
    Doctor(application::Doctor),
    Dev(dev::Dev),
    Demo(demo::Demo),
    Try(crate::git::apps::trial::Try),
    Status(status::Status),
    Get(get::Get),
    Explain(explain::Explain),
    History(history::History),
    Publish(publish::Publish),
    Approve(promotions::Approve),
    Reject(promotions::Reject),
    Retry(promotions::Retry),
    Promote(promotions::Promote),
    Rollback(policy::Rollback),
    Pause(policy::Pause),
    Continue(policy::Continue),
    Abort(policy::Abort),
    Freeze(policy::Freeze),
    Unfreeze(policy::Unfreeze),
    Override(policy::Override),
    Wait(crate::git::wait::Wait),
    Report(policy::Report),
    Lift(policy::Lift),
    /// A flow: let it follow its source again after a rollback or a manual promotion has held it
    Release(configs::ConfigArgs),
    /// A flow or a template: stop it from starting promotions or assembling vectors, until `konfidence resume`
    ///
    /// Work that is already in progress finishes.
    ///
    /// For a pushed application, `suspend stage/NAME` turns off drift correction, so that manual changes in the cluster
    /// stay until the next release.
    ///
    /// With plan/NAME or run/NAME, this command is the same as `konfidence upgrade suspend`.
    Suspend(configs::SuspensionArgs),
    /// A flow, a template or an app: end its suspension, or allow a held git commit that could lose data
    ///
    /// For promotion through git, `resume APP --to STAGE` resumes the app's promotions to that stage if they are
    /// suspended.
    ///
    /// Warning: if they are not suspended, the same command allows a commit that Konfidence has held back because the
    /// commit could lose data or overwrite someone's change, such as the revert of a database version. Read
    /// `konfidence status` first, which names that risk.
    ///
    /// For a pushed application, `resume stage/NAME` ends the suspension of drift correction and applies the stage's
    /// vector again, which undoes manual changes in the cluster.
    ///
    /// With plan/NAME or run/NAME, this command is the same as `konfidence upgrade resume`.
    Resume(configs::SuspensionArgs),
    Vector(vector::Vector),
    Upgrade(upgrade::Upgrade),
    Pipeline(pipeline::Pipeline),
    Notify(notify::Notify),
    Cluster(agents::Agents),
    Crds(crds::Crds),
    Schema(application::Schema),
    Version(version::Version),
    Completion(completion::Completion),
    #[command(name = "__complete", hide = true)]
    Complete(completion::Complete),
}

impl Command {
    async fn run(self) -> Result<(), Failure> {
        match self {
            Self::Impact(command) => Box::pin(command.run()).await,
            Self::Init(command) => Box::pin(command.run()).await,
            Self::Install(command) => Box::pin(command.run()).await,
            Self::Setup(command) => Box::pin(command.run()).await,
            Self::Teardown(command) => Box::pin(command.run()).await,
            Self::Ci(command) => command.run().await,
            Self::Render(command) => command.run().await,
            Self::Push(command) => Box::pin(command.run()).await,
            Self::Secrets(command) => Box::pin(command.run()).await,
            Self::Preview(command) => Box::pin(command.run()).await,
            Self::Diff(command) => Box::pin(command.run()).await,
            Self::Detach(command) => Box::pin(command.run()).await,
            Self::Doctor(command) => Box::pin(command.run()).await,
            Self::Schema(_) => application::Schema::run(),
            Self::Dev(command) => Box::pin(command.run()).await,
            Self::Demo(command) => command.run().await,
            Self::Try(command) => command.run().await,
            Self::Status(command) => command.run().await,
            Self::Get(command) => command.run().await,
            Self::Explain(command) => command.run().await,
            Self::Publish(command) => command.run().await,
            Self::Approve(command) => command.run().await,
            Self::Reject(command) => command.run().await,
            Self::Retry(command) => command.run().await,
            Self::Promote(command) => command.run().await,
            Self::Rollback(command) => command.run().await,
            Self::Pause(command) => command.run().await,
            Self::Continue(command) => command.run().await,
            Self::Abort(command) => command.run().await,
            Self::Freeze(command) => command.run().await,
            Self::Unfreeze(command) => command.run().await,
            Self::Override(command) => command.run().await,
            Self::Wait(command) => Box::pin(command.run()).await,
            Self::Report(command) => command.run().await,
            Self::Lift(command) => command.run().await,
            Self::History(command) => command.run().await,
            Self::Cluster(command) => command.run().await,
            Self::Notify(command) => command.run().await,
            Self::Release(command) => command.release().await,
            Self::Suspend(command) => command.run(true).await,
            Self::Resume(command) => command.run(false).await,
            Self::Vector(command) => command.run().await,
            Self::Upgrade(command) => command.run().await,
            Self::Pipeline(command) => command.run().await,
            Self::Crds(command) => command.run(),
            Self::Version(command) => command.run().await,
            Self::Completion(command) => command.run(),
            Self::Complete(command) => command.run(),
        }
    }
}

/// Returns a subscriber that logs as text to `writer`. It drops what controllers log while they are being stopped.
fn log<W>(writer: W, filter: EnvFilter, ansi: bool) -> impl Subscriber + Send + Sync
where
    W: for<'writer> MakeWriter<'writer> + Send + Sync + 'static,
{
    let wanted = dynamic_filter_fn(|metadata, _| {
        let is_of_controllers =
            ["konfidence_kube", "konfidence_controllers"].iter().any(|name| metadata.target().starts_with(name));
        !(embedded::is_stopping() && is_of_controllers)
    });
    let text = fmt::layer().fmt_fields(OneLineFields).with_writer(writer).with_ansi(ansi);
    tracing_subscriber::registry().with(text.with_filter(filter.and(wanted)))
}

/// Reads the command line, and returns the work that it asks for.
pub(crate) fn read() -> impl Future<Output = Result<(), Failure>> {
    // Exits with code 2 if the command line is wrong, and with 0 after help and version.
    let words = impact::separated(verbs::routed(arguments::in_order(std::env::args_os())));
    let cli =
        help::grouped(Cli::command()).try_get_matches_from(words).and_then(|matches| Cli::from_arg_matches(&matches));
    let cli = cli.unwrap_or_else(|error| usage::escaped(error).exit());
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(LOGGED));
    let ansi = is_colored(std::io::stderr().is_terminal(), std::env::var_os("NO_COLOR"));
    log(std::io::stderr, filter, ansi).init();
    cli.command.run()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::io::Write;
    use std::sync::{Arc, Mutex};

    use clap::error::ErrorKind;

    use super::*;

    /// Returns all visible commands below `parent`, each with the words that name it.
    fn commands(parent: &clap::Command) -> Vec<(Vec<String>, clap::Command)> {
        let mut all = Vec::new();
        for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
            let name = vec![command.get_name().to_owned()];
            all.extend(commands(command).into_iter().map(|(path, inner)| ([name.clone(), path].concat(), inner)));
            all.push((name, command.clone()));
        }
        all
    }

    /// A value that is blank by mistake must not mean the same as none: with `--as ''` the caller would approve.
    #[test]
    fn a_blank_value_of_any_argument_is_wrong_usage() {
        Cli::command().debug_assert();
        let mut tried = 0;
        for (path, command) in commands(&Cli::command()) {
            for argument in command.get_arguments().filter(|argument| argument.get_action().takes_values()) {
                for blank in ["", " ", "\t\n", "\u{a0}"] {
                    let mut line = [vec!["konfidence".to_owned()], path.clone()].concat();
                    if let Some(long) = argument.get_long() {
                        line.push(format!("--{long}={blank}"));
                    } else {
                        // `stages` is both a kind and a name.
                        line.extend((1..argument.get_index().unwrap_or(1)).map(|_| "stages".to_owned()));
                        line.push(blank.to_owned());
                    }
                    let refused = Cli::try_parse_from(&line).err().map(|error| error.kind());
                    let wrong = [Some(ErrorKind::ValueValidation), Some(ErrorKind::InvalidValue)];
                    assert!(wrong.contains(&refused), "{line:?}: {refused:?}");
                    tried += 1;
                }
            }
        }
        assert!(tried > 100, "only {tried}");
    }

    #[test]
    fn v131_every_flag_takes_the_durations_of_the_file() {
        let mut tried = 0;
        for (path, command) in commands(&Cli::command()) {
            let takes_time = |argument: &&clap::Arg| {
                let mut names = argument.get_value_names().into_iter().flatten();
                names.any(|name| ["DURATION", "SECONDS", "TIME"].contains(&name.as_str()))
            };
            for argument in command.get_arguments().filter(takes_time) {
                let value = clap::Arg::new("value").value_parser(argument.get_value_parser().clone());
                // Go's notation lacks this unit, and no flag's limit is below one minute.
                let parsed = clap::Command::new("flag").arg(value).try_get_matches_from(["flag", "1MIN"]);
                assert!(parsed.is_ok(), "{path:?} {}", argument.get_id());
                tried += 1;
            }
        }
        assert!(tried > 20, "only {tried}");
    }

    /// The conventions of `docs/cli.md`, so that a new command follows them too.
    #[test]
    fn the_same_idea_has_the_same_options_in_every_command() {
        for (path, command) in commands(&Cli::command()) {
            let option = |name: &str| {
                let is_named = |it: &&clap::Arg| it.get_long_and_visible_aliases().is_some_and(|it| it.contains(&name));
                command.get_arguments().find(is_named)
            };
            if option("server").is_some() && path != ["version"] {
                let output = option("output").filter(|it| it.get_short() == Some('o'));
                let formats = output.map(clap::Arg::get_possible_values).unwrap_or_default();
                assert!(["json", "yaml"].iter().all(|it| formats.iter().any(|has| has.get_name() == *it)), "{path:?}");
            }
            if ["approve", "promote", "retry", "start", "assemble"].contains(&command.get_name()) {
                assert!(option("wait").is_some() && option("timeout").is_some(), "{path:?}");
            }
            let note = [option("comment"), option("reason")].map(|it| it.map(clap::Arg::get_short));
            assert!([[None; 2], [Some(Some('m')); 2]].contains(&note), "{path:?}");
            assert!(command.get_name() != "reject" || option("reason").is_some(), "{path:?}");
        }
    }

    /// Returns the error of a command line, as a terminal without colors shows it.
    fn shown(line: &[String]) -> Option<(ErrorKind, String)> {
        Cli::try_parse_from(line).err().map(|error| (error.kind(), usage::escaped(error).render().to_string()))
    }

    #[test]
    fn arguments_in_errors_are_escaped() {
        let hostile =
            ["a\nerror: forged", "\n", "\u{1b}[2J", "\u{1b}", "a\u{9b}2J", "a\u{202e}b", "a\u{2028}b", "a,\r(b", "(\n"];
        let mut lines: Vec<Vec<String>> = Vec::new();
        for text in hostile {
            for line in [
                vec![text.to_owned()],
                vec![format!("--{text}")],
                vec![format!("-{text}")],
                vec!["crds".into(), text.into()],
                vec!["get".into(), format!("--{text}=b")],
                vec!["get".into(), format!("promotions/{text}")],
                vec!["get".into(), "promotions".into(), "a".into(), text.into()],
                vec!["approve".into(), "a".into(), format!("--config={text}")],
            ] {
                lines.push(line);
            }
            for (path, command) in commands(&Cli::command()) {
                for argument in command.get_arguments().filter(|argument| argument.get_action().takes_values()) {
                    let value = argument.get_long().map_or_else(|| text.to_owned(), |long| format!("--{long}={text}"));
                    lines.push([path.clone(), vec![value]].concat());
                }
            }
        }
        let mut wrong = 0;
        for mut line in lines {
            line.insert(0, "konfidence".to_owned());
            let Some((kind, text)) = shown(&line) else { continue };
            assert!(!text.contains(['\r', '\u{1b}', '\u{9b}', '\u{202e}', '\u{2028}']), "{line:?}: {text:?}");
            assert!(!text.contains("\nerror: forged"), "{line:?}: {text}");
            let tame: Vec<_> = line.iter().map(|typed| typed.replace('\n', "~")).collect();
            // A blank value may be a different error.
            if let Some((_, tame)) = shown(&tame).filter(|(tame, _)| *tame == kind) {
                assert_eq!(text.lines().count(), tame.lines().count(), "{line:?}: {text}");
            }
            wrong += 1;
        }
        assert!(wrong > 100, "only {wrong}");
    }

    #[test]
    fn escaping_keeps_the_lines_and_colors_of_clap() {
        let error =
            Cli::try_parse_from(["konfidence", "get", "--a\u{202e}b"]).err().map(usage::escaped).expect("it is wrong");
        let text = error.render().to_string();
        assert!(text.starts_with("error: unexpected argument '--a\\u{202e}b' found\n\n"), "{text}");
        assert!(text.contains("tip: to pass '--a\\u{202e}b' as a value"), "{text}");
        assert!(text.contains("\n\nUsage: konfidence get"), "{text}");
        assert!(error.render().ansi().to_string().contains("\u{1b}["), "colors are clap's");
    }

    #[derive(Clone, Default)]
    struct Log(Arc<Mutex<Vec<u8>>>);

    impl Write for Log {
        fn write(&mut self, text: &[u8]) -> std::io::Result<usize> {
            self.0.lock().expect("alone").write(text)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn controllers_that_are_being_stopped_log_nothing() {
        const WATCH: &str = "konfidence_kube::store::feed";
        let log = Log::default();
        let writer = log.clone();
        let subscriber = super::log(move || writer.clone(), EnvFilter::new(LOGGED), false);
        tracing::subscriber::with_default(subscriber, || {
            let warn = |text: &str| tracing::warn!(target: WATCH, "{text}");
            if !embedded::is_stopping() {
                warn("watch failed before");
                assert!(String::from_utf8_lossy(&log.0.lock().expect("alone")).contains("watch failed before"));
            }
            embedded::begin_stop();
            warn("watch failed after");
            tracing::error!(target: "konfidence_apiserver::persist", "the disk is full");
        });
        let text = String::from_utf8(log.0.lock().expect("alone").clone()).expect("text");
        assert!(text.contains("the disk is full") && !text.contains("watch failed after"), "{text}");
    }

    #[test]
    fn logs_are_colored_on_a_terminal_unless_no_color_is_set() {
        assert!(is_colored(true, None) && is_colored(true, Some(OsString::new())));
        assert!(!is_colored(true, Some("0".into())) && !is_colored(false, None));
    }
}
