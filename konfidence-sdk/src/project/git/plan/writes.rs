//! The writes of a set-up. New gates hold before any Stage changes, and old ones are loosened only afterwards (V62).

use konfidence_sdk_git::project::internal::{APPS_JOINED, FROM_FILE, GateChanges, PolicyChange};
use konfidence_types::policy::{StagePolicy, StagePolicySpec};
use konfidence_types::{Conditions, condition};
use kube::ResourceExt;

use super::{AppWrites, SetupPlan, Writes};
use crate::project::entry::Entry;
use crate::project::git::{Patience, SetupHost};
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Patch, Query, StoreError};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Applies a plan from [`plan_setup`](Self::plan_setup) to the cluster, and returns messages that describe the
    /// result. Nothing is committed to git.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the plan loosens a gate and [`SetupPlan::allow_loosening`] was not called, if someone
    /// has changed one of the plan's `StagePolicy` objects since the plan was made, or if waiting for the controllers
    /// times out. To finish an interrupted setup, make a new plan and call this method again.
    pub async fn set_up(&self, plan: &SetupPlan, host: &impl SetupHost) -> Result<Vec<String>, ProjectError> {
        if plan.project != self.name {
            let why =
                format!("this plan was made for the project {}; call `set_up` on that project instead", plan.project);
            return Err(PushesError::Invalid(why).into());
        }
        if let (Some(first), false) = (plan.loosened_gates().first(), plan.may_loosen) {
            let why = format!(
                "setup would loosen a gate or check: {first}; pass --allow-loosening to confirm all such changes; \
                 nothing was changed"
            );
            return Err(PushesError::Refused(why).into());
        }
        match &plan.writes {
            Writes::Apps(writes) => Ok(Box::pin(self.entry(false).carry_out(plan, writes, host)).await?),
            Writes::Components(writes) => {
                let entry = self.entry(false);
                let mut lines = plan.close_confirmed().await;
                // A new Stage is given what git has by a promotion, which a soak would hold. Nothing else is on its way then.
                if !writes.has_new_stage {
                    entry.tighten_policies(&writes.gates, host).await?;
                }
                lines.extend(self.set_up_git(&writes.file, &writes.versions, &writes.objects, host).await?);
                if writes.has_new_stage {
                    entry.tighten_policies(&writes.gates, host).await?;
                }
                lines.extend(entry.finish_policies(&writes.gates, host).await?);
                Ok(lines)
            }
        }
    }
}

impl SetupPlan {
    /// Closes the pull requests of another installation if the admin has confirmed that, and otherwise holds them.
    async fn close_confirmed(&self) -> Vec<String> {
        self.predecessor.stop_pull_requests(&*self.git, self.may_close).await
    }
}

impl Entry<'_> {
    async fn carry_out(
        &self,
        plan: &SetupPlan,
        writes: &AppWrites,
        host: &impl SetupHost,
    ) -> Result<Vec<String>, PushesError> {
        for object in &writes.common {
            host.apply(object).await?;
        }
        self.tighten_policies(&writes.gates, host).await?;
        let mut lines = plan.close_confirmed().await;
        for stage in &writes.removed {
            lines.extend(self.remove_with_pull_request(stage, &*plan.git, writes.secret.as_ref()).await?);
        }
        self.apply_stages(&writes.stages, host).await?;
        for stage in &writes.stopped {
            lines.extend(self.close_pull_request(stage, &*plan.git, writes.secret.as_ref()).await?);
        }

        lines.extend(self.finish_policies(&writes.gates, host).await?);
        host.apply(&writes.last).await?;
        if writes.awaits_new_apps {
            lines.extend(self.wait_for_new_apps(host).await?);
        }
        let held = writes.stages.iter().filter(|stage| stage.is_held).count();
        let following = writes.stages.len() - held;
        let others = if held == 0 {
            String::new()
        } else {
            format!(
                " (Stages that are held because Konfidence cannot tell which Argo CD or Flux object deploys them: \
                 {held})"
            )
        };
        lines.push(format!(
            "{following} Stages now track their versions in git{others}, and nothing was committed; next: \
             `konfidence status`"
        ));
        Ok(lines)
    }

    /// Puts the new gates in force, and keeps the old ones.
    async fn tighten_policies(&self, gates: &GateChanges, host: &impl SetupHost) -> Result<(), PushesError> {
        for change in &gates.policies {
            self.write_policy(&change.name, change.before.as_ref(), &change.meanwhile).await?;
        }
        self.wait_for_policies(host).await.map(drop)
    }

    /// Gives the policies what the file has, and returns the warnings about them.
    async fn finish_policies(&self, gates: &GateChanges, host: &impl SetupHost) -> Result<Vec<String>, PushesError> {
        for PolicyChange { name, meanwhile, after, .. } in &gates.policies {
            match after {
                Some(after) => self.write_policy(name, Some(meanwhile), after).await?,
                None => _ = self.policies().lift(&Key::new(self.project, name), &host.author().await?.name).await?,
            }
        }
        self.wait_for_policies(host).await
    }

    /// Gives a policy `spec`, unless it has another one than the admin was shown.
    async fn write_policy(
        &self,
        name: &str,
        shown: Option<&StagePolicySpec>,
        spec: &StagePolicySpec,
    ) -> Result<(), PushesError> {
        let key = Key::<StagePolicy>::new(self.project, name);
        let change = |policy: &mut StagePolicy| {
            policy.metadata.namespace = Some(self.project.into());
            policy.labels_mut().insert(FROM_FILE.into(), "true".into());
            policy.spec = spec.clone();
        };
        loop {
            let stored = self.store.get_live(&key).await?;
            if stored.as_ref().map(|stored| &stored.spec).filter(|stored| !stored.lifted) != shown {
                return Err(PushesError::Refused(format!(
                    "StagePolicy {key} was changed after setup read it; run `konfidence setup` again"
                )));
            }
            let written = if let Some(stored) = stored {
                self.store.patch(&key, &Patch::edit(&*stored, change)).await
            } else {
                let mut policy = StagePolicy::new(name, StagePolicySpec::default());
                change(&mut policy);
                self.store.create(&policy).await
            };
            if !matches!(written, Err(StoreError::Conflict { .. })) {
                return Ok(written.map(drop)?);
            }
        }
    }

    /// Waits until the file's policies hold all Stages that exist. Returns a warning for each in which the controller finds a mistake.
    async fn wait_for_policies(&self, host: &impl SetupHost) -> Result<Vec<String>, PushesError> {
        let mut patience = Patience::default();
        loop {
            let mut policies = self.store.list_live(&Query::<StagePolicy>::within(self.project)).await?.items;
            policies.retain(|policy| policy.labels().contains_key(FROM_FILE));
            let Some(pending) = policies.iter().find(|policy| !is_in_force(policy)) else {
                let warnings = policies.iter().filter_map(|policy| {
                    let invalid = policy.condition("Ready").filter(|ready| ready.reason == "InvalidPolicy")?;
                    Some(format!(
                        "warning: nothing is promoted to {} until its invalid StagePolicy is fixed: {}",
                        policy.spec.target.landscape, invalid.message
                    ))
                });
                return Ok(warnings.collect());
            };
            let why = format!(
                "StagePolicy {} has no effect yet: check that the controllers are running with the policy domain \
                 enabled",
                pending.name_any()
            );
            host.pause(patience.spend(why)?).await;
        }
    }

    /// Returns a warning unless a controller reports on the new apps.
    async fn wait_for_new_apps(&self, host: &impl SetupHost) -> Result<Option<String>, PushesError> {
        const NOBODY: &str = "warning: no controller is watching git for new apps; install Konfidence with \
            --set domains.git.autoJoin=true";
        let mut patience = Patience::default();
        while self
            .template()
            .await?
            .status
            .as_ref()
            .and_then(|status| condition(&status.conditions, APPS_JOINED))
            .is_none()
        {
            match patience.spend(NOBODY) {
                Ok(pause) => host.pause(pause).await,
                Err(_) => return Ok(Some(NOBODY.into())),
            }
        }
        Ok(None)
    }
}

fn is_in_force(policy: &StagePolicy) -> bool {
    let enforced = policy.condition("Enforced");
    enforced.is_some_and(|enforced| {
        enforced.observed_generation == policy.metadata.generation && enforced.reason != "Marking"
    })
}
