//! Releases a version by a commit, over a store and a repository in memory.

use std::sync::Arc;

use konfidence_sdk::git::{GitReleases, MemoryGit, Settings};
use konfidence_sdk::json;
use konfidence_sdk::kernel::Runner;
use konfidence_sdk::store::{Key, MemoryStore, Namespace, ObjectStore, Patch};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::DeploymentTarget;

#[cfg_attr(test, test)]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (store, git) = (MemoryStore::new(), MemoryGit::default());
    git.commit("main", "dev.yaml", "tag: v1  # the web shop");
    let (url, observe) = ("https://git.example/deploy", ["Application/argocd/shop"]);
    let access = json!([{"url": url, "branch": "main", "paths": ["dev.yaml"], "observe": observe}]).to_string();
    let place = json!({"url": url, "branch": "main", "observe": observe, "fields": [{"component": "web", "file": "dev.yaml", "path": "tag"}]});
    let target = json!({"type": "konfidence.cloud/git", "connection": {"type": "local"}, "git": place});
    let metadata = json!({"namespace": "shop", "name": "dev"});
    store.insert_raw::<Namespace>(
        json!({"metadata": {"name": "shop", "annotations": {"konfidence.cloud/git-access": access}}}),
    )?;
    store.insert_raw::<DeploymentTarget>(json!({"metadata": metadata, "spec": target}))?;
    store.insert_raw::<Stage>(json!({"metadata": metadata, "spec": {"vector": "git//versions:web=v1"}}))?;

    let releases = GitReleases::new(Arc::new(git.clone()), Settings::default()).over(store.clone());
    let mut runner = Runner::new(&releases, store.clone());
    futures::executor::block_on(async {
        runner.run_until_idle().await?; // Records what git has.
        let key = Key::<Stage>::new("shop", "dev");
        let stage = store.get(&key).await?.ok_or("the Stage is gone")?;
        store.patch(&key, &Patch::edit(&*stage, |stage| stage.spec.vector = "git//versions:web=v2".into())).await?;
        runner.run_until_idle().await?; // Commits.
        assert_eq!(git.file("main", "dev.yaml").as_deref(), Some("tag: v2  # the web shop"));
        Ok(())
    })
}
