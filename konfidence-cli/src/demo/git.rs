//! The chapter about promotion through git. It is a trial on a small repository, with a server of its own.

use std::path::Path;
use std::time::Duration;

use konfidence_sdk_application::config::FILE;
use konfidence_types::{Conditions, Stage, VectorPromotion, annotation, condition_type};
use kube::{Api, ResourceExt};

use super::narrator::{Narrator, report, tell};
use crate::dev::Dev;
use crate::embedded::Embedded;
use crate::failure::Failure;
use crate::git::apps::trial::{Trial, commit};
use crate::git::checkout::{Checkout, git};
use crate::git::follow::until;

const PROMOTION: &str = "cart-to-prod-2";

fn write(root: &Path, app: &str, stage: &str, tag: &str) -> Result<(), Failure> {
    let folder = root.join("apps").join(app);
    let written = std::fs::create_dir_all(&folder)
        .and_then(|()| std::fs::write(folder.join(format!("{stage}.yaml")), format!("image: {{tag: {tag}}}\n")));
    written.map_err(Failure::other)
}

pub(super) async fn play(narrator: &mut Narrator) -> Result<(), Failure> {
    let text =
        "The web shop keeps its own Argo CD and its bots. `konfidence try` does the same with a checkout of yours.";
    narrator.chapter("A team promotes through its git repository", text).await?;
    let folder = tempfile::tempdir().map_err(Failure::other)?;
    let root = folder.path();
    if git(root, &["init", "--initial-branch=main"]).is_err() {
        return report("this chapter is skipped, because it needs the program git");
    }
    for app in ["cart", "search"] {
        ["dev", "prod"].iter().try_for_each(|stage| write(root, app, stage, "1.0.0"))?;
    }
    commit(root, "shop", "begin")?;
    git(root, &["remote", "add", "origin", "https://git.example/shop.git"])?;
    narrator.run_offline(root, "init apps/{app}/{stage}.yaml", 0).await?;
    let Some(apps) = crate::git::apps::in_file(&root.join(FILE))? else { return Ok(()) };
    let trial = Trial::new(&Checkout { root: root.into() }, &apps)?;
    Box::pin(Dev::for_git()?.run_during(async |embedded| release(&narrator.at(embedded.url()), embedded, &trial).await))
        .await
}

async fn release(narrator: &Narrator, embedded: &Embedded, trial: &Trial) -> Result<(), Failure> {
    trial.set_up(embedded).await?;
    let work = trial.work();
    for (app, tag) in [("cart", "1.1.0"), ("search", "1.1.0-broken")] {
        write(&work, app, "dev", tag)?;
        trial.push("bot", &format!("dev/{app}: build {tag}"))?;
        report(format!("a bot commits {app} {tag} to dev"))?;
    }
    let stages = Api::<Stage>::namespaced(embedded.client(), "shop-dev-stage");
    let promotions = Api::<VectorPromotion>::namespaced(embedded.client(), "shop");
    until(Duration::from_mins(5), async || {
        let is_offered = promotions
            .get_opt(PROMOTION)
            .await?
            .is_some_and(|it| it.annotations().contains_key(annotation::SOURCE_ACTIVE));
        let is_judged = is_offered && stages.get("search").await?.is(condition_type::STALLED);
        Ok(is_judged.then_some(()).ok_or("the bot's commits were not adopted".into()))
    })
    .await?;
    narrator.run_in(&work, "status", 0).await?;
    narrator.run_in(&work, "approve cart --to prod --version 1.1.0 --wait", 0).await?;
    let log = git(&work.join("../origin"), &["log", "-3", "--reverse", "--format=%w(0,2)%s (%an)", "main"])?;
    tell(&format!("$ git log -3 --reverse\n{log}"))
}
