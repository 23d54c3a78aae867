//! The chapter about promotion through git. It has a server of its own, whose simulated Argo CD reads a local repository.

use std::path::Path;
use std::process::Command;

use super::narrator::{Narrator, report, tell};
use crate::dev::Dev;
use crate::embedded::Embedded;
use crate::failure::Failure;

fn git(folder: &Path, arguments: &str) -> Result<String, Failure> {
    let mut command = Command::new("git");
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).env("GIT_CONFIG_NOSYSTEM", "1");
    let output = command.current_dir(folder).args(arguments.split(' ')).output().map_err(Failure::other)?;
    let failed = || {
        Failure::Other(format!("the demo cannot run `git {arguments}`: {}", String::from_utf8_lossy(&output.stderr)))
    };
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned()).ok_or_else(failed)
}

pub(super) async fn play(narrator: &mut Narrator) -> Result<(), Failure> {
    let text = "The web shop keeps its own Argo CD. A release is one commit, and one whose sync fails is reverted.";
    narrator.chapter("A team promotes through its git repository", text).await?;
    let folder = tempfile::tempdir().map_err(Failure::other)?;
    if git(folder.path(), "init --initial-branch=main").is_err() {
        return report("this chapter is skipped, because it needs the program git");
    }
    Box::pin(
        Dev::for_demo_of_git()?
            .run_during(async |embedded| release(&narrator.at(embedded.url()), embedded, folder.path()).await),
    )
    .await
}

async fn release(narrator: &Narrator, embedded: &Embedded, folder: &Path) -> Result<(), Failure> {
    let Some((host, registry)) = embedded.registry() else { return Ok(()) };
    for tag in ["1.0.0", "1.1.0", "1.2.0-broken"] {
        registry.insert_image(&format!("{host}/shop/web").parse().map_err(Failure::other)?, tag, tag);
    }
    let config = serde_json::json!({
        "project": "shop",
        "registry": format!("http://{host}/shop"),
        "git": {"url": format!("file://{}/origin", folder.display()).replace(' ', "%20")},
        "components": {"web": format!("http://{host}/shop/web")},
        "stages": {"dev": {"argocd": "argocd/shop", "fields": [{"component": "web", "file": "dev.yaml", "path": "tag"}]}},
    });
    for (file, text) in [("konfidence.yaml", &*config.to_string()), ("dev.yaml", "tag: 1.0.0\n")] {
        std::fs::write(folder.join(file), text).map_err(Failure::other)?;
    }
    for step in ["add .", "-c user.name=shop -c user.email=shop@example.com commit -m begin", "clone --bare . origin"] {
        git(folder, step)?;
    }
    for (command, code) in
        [("setup --yes", 0), ("push --image web=1.1.0 --wait", 0), ("push --image web=1.2.0-broken --wait", 6)]
    {
        narrator.run_in(folder, command, code).await?;
    }
    let log = crate::git::follow::until(std::time::Duration::from_mins(1), async || {
        let log = git(&folder.join("origin"), "log --reverse --format=%w(0,2)%s")?;
        Ok(if log.lines().count() < 4 { Err("the failed release was not reverted".into()) } else { Ok(log) })
    });
    tell(&format!("$ git log --reverse\n{}", log.await?))
}
