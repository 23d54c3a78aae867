//! The calls that are measured, in their order. `APP` stands for the app of a round, and `CODE` for the code of a review.

use std::fmt;

use futures::future::LocalBoxFuture;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::project::{Place, Project, Request};

use crate::BenchResult;

/// What a call is about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    App,
    Project,
    /// The whole project, after which the call cannot be repeated.
    Once,
}

type Method = for<'a> fn(&'a Project<KubeStore>, &'a str) -> LocalBoxFuture<'a, BenchResult>;

pub(super) enum Call {
    /// The arguments of `konfidence`, and its exit code.
    Command(&'static str, i32),
    /// A path of the console or of the API.
    Page(&'static str),
    Method(&'static str, Method),
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Command(line, _) => write!(f, "konfidence {line}"),
            Self::Page(path) => write!(f, "GET {path}"),
            Self::Method(name, _) => write!(f, "Project::{name}"),
        }
    }
}

/// Those with exit code 3 find nothing to act on, because no rollout is under way.
const COMMANDS_FOR_AN_APP: [(&str, i32); 24] = [
    ("status APP", 0),
    ("diff APP --to prod", 0),
    ("explain APP --to prod", 0),
    ("history APP --to prod", 0),
    ("get promotions APP-to-prod-2", 0),
    ("explain promotion/APP-to-prod-2", 0),
    ("wait APP --to staging --version v2", 0),
    ("freeze APP --to prod -m incident", 0),
    ("unfreeze APP --to prod", 0),
    ("override APP --to prod --gate soak -m urgent", 0),
    ("report APP smoke passed --to prod --vector v2", 3),
    ("pause APP --to prod", 3),
    ("continue APP --to prod", 3),
    ("abort APP --to prod -m wrong", 3),
    ("suspend APP --to prod", 0),
    ("resume APP --to prod", 0),
    ("reject APP --to prod -m wrong", 0),
    ("retry APP --to prod", 0),
    ("promote APP v2 --to prod", 0),
    ("detach APP --to prod --dry-run", 0),
    ("approve APP --to staging --version CODE", 0),
    ("wait APP --to staging --version v3 --timeout 1m", 0),
    ("rollback APP --to staging -m wrong", 0),
    ("release APP --to staging", 0),
];

const COMMANDS_FOR_THE_PROJECT: [&str; 19] = [
    "status",
    "status --team odd",
    "diff --to prod",
    "history --to prod",
    "get promotions",
    "get configs",
    "get stages",
    "get policies",
    "explain policy/setup-prod",
    "freeze landscape/prod -m incident",
    "unfreeze landscape/prod",
    "freeze --team odd --to prod -m incident",
    "unfreeze --team odd --to prod",
    "freeze landscape/staging -m incident",
    "lift freeze.staging",
    "doctor",
    "setup --check",
    "setup --dry-run",
    "teardown shop --dry-run",
];

const PAGES_OF_AN_APP: [&str; 10] = [
    "/p/shop/apps/APP",
    "/p/shop/apps/APP?dialog=approve&of=APP-to-prod-2",
    "/p/shop/flows/APP-to-prod",
    "/p/shop/stages/prod/APP",
    "/p/shop/stages/prod/APP?dialog=freeze",
    "/konfidence/v1/projects/shop/apps/APP/stages/prod/candidates",
    "/konfidence/v1/projects/shop/flows/APP-to-prod",
    "/konfidence/v1/projects/shop/promotions/APP-to-prod-2",
    "/konfidence/v1/projects/shop/stages/prod/APP",
    "/konfidence/v1/projects/shop/stages/prod/APP/gates",
];

const PAGES_OF_THE_PROJECT: [&str; 13] = [
    "/",
    "/projects",
    "/search?q=app",
    "/p/shop",
    "/p/shop/versions",
    "/p/shop/stages",
    "/p/shop/templates",
    "/konfidence/v1/projects/shop/versions",
    "/konfidence/v1/projects/shop/flows",
    "/konfidence/v1/projects/shop/stages",
    "/konfidence/v1/projects/shop/policies",
    "/konfidence/v1/projects/shop/records",
    "/konfidence/v1/projects/shop/histories",
];

macro_rules! methods {
    ($project:ident, $app:ident; $($name:ident($($argument:expr),*);)*) => {
        [$(Call::Method(stringify!($name), |$project, $app| Box::pin(async move {
            _ = $app;
            Ok(Box::pin($project.$name($($argument),*)).await.map(drop)?)
        }))),*]
    };
}

fn prod(name: &str) -> Place<'_> {
    Place { landscape: "prod", name }
}

/// The commands have the same operations with their writes.
fn dry_run() -> Request {
    Request::by("ben").comment("a reason").dry_run(true)
}

pub(super) fn all() -> Vec<(Scope, Call)> {
    let of_app = methods! { shop, app;
        stage(prod(app));
        vector(prod(app));
        gates(prod(app));
        held(prod(app));
        candidates(prod(app));
        candidate(prod(app), &shop.candidates(prod(app)).await?[0].version);
        phase(prod(app), "v2");
        app_vector(app, None, "v2");
        status_of(&[app.into()]);
        explain(&format!("{app}-to-prod"));
        resolve_vector(&format!("{app}-to-prod"), "v2");
        outlook(&format!("{app}-to-prod-2"));
        outlook_of_flow(&format!("{app}-to-prod"));
        outlook_of_stages("prod", Some(app));
        outlook_of_rollout(prod(app));
        approve(&format!("{app}-to-prod-2"), &dry_run());
        approve_version(prod(app), &shop.candidates(prod(app)).await?[0].version, &dry_run());
        reject(&format!("{app}-to-prod-2"), &dry_run());
        promote(&format!("{app}-to-prod"), &format!("git//versions:{app}=v2"), &dry_run());
        suspend(&format!("{app}-to-prod"), &dry_run());
        freeze(prod(app), &dry_run());
        override_version(prod(app), &["soak"], &dry_run());
    };
    let of_project = methods! { shop, app;
        status();
        versions();
        stages();
        stage_namespaces();
        histories("prod");
        apps_of_team("odd", None);
        review_stage("prod", &[]);
        outlook_of_stages("prod", None);
        outlook_of_team("prod", "odd");
        freeze_landscape("prod", &dry_run());
        freeze_team("prod", "odd", &dry_run());
        lift("setup-prod", &dry_run());
    };
    let commands = COMMANDS_FOR_AN_APP.map(|(line, status)| Call::Command(line, status));
    let of_app = of_app.into_iter().chain(PAGES_OF_AN_APP.map(Call::Page)).chain(commands);
    let commands = COMMANDS_FOR_THE_PROJECT.map(|line| Call::Command(line, 0));
    let of_project = of_project.into_iter().chain(PAGES_OF_THE_PROJECT.map(Call::Page)).chain(commands);
    let last = (Scope::Once, Call::Command("approve --all --to prod --code CODE", 0));
    of_app.map(|call| (Scope::App, call)).chain(of_project.map(|call| (Scope::Project, call))).chain([last]).collect()
}
