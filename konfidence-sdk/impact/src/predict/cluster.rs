//! The dry runs of a whole deployment. Each object is tried by itself, so a refusal counts only if no other object would lift it.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{BoxFuture, try_join_all};
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};

use super::{Attempt, Cause, Change, DryRun, Fate, Outcome, Prediction, Refusal, Reply, Target, Warning, warnings};
use crate::appliers::{Merge, Role, Takeover, Write};
use crate::object::view::{Binding, Definition};
use crate::object::{Id, Object, Type};
use crate::read::openapi::Document;
use crate::read::port::{CONCURRENCY, JSON, Kinds, Request, Server, collection, escaped, send};
use crate::read::{self, ForecastError, Proposal, named};

struct Cluster<'a> {
    server: &'a dyn Server,
    proposal: &'a Proposal,
    kinds: Kinds,
    schemas: BTreeMap<String, Document>,
}

/// One object of a [`Server`].
struct Endpoint<'a> {
    server: &'a dyn Server,
    collection: String,
    name: &'a str,
    write: Write<'a>,
}

/// Reads the cluster, and predicts it after the deployment.
pub async fn on_cluster(proposal: &mut Proposal, server: &dyn Server) -> Result<Prediction, ForecastError> {
    let (sides, kinds) = read::cluster::read(proposal, server).await?;
    let mut prediction = Prediction::of(proposal, sides);
    let cluster = Cluster { server, proposal, kinds, schemas: schemas_for(&prediction, proposal, server).await? };
    let trials: Vec<_> = prediction.changes.iter_mut().map(|(id, change)| cluster.try_change(id, change)).collect();
    let said: Vec<_> = stream::iter(trials).buffered(CONCURRENCY).try_collect().await?;
    prediction.notes.raw_errors.extend(said.into_iter().flatten());
    prediction.of_record = cluster.try_record().await?;
    cluster.confirm_pod_security(&mut prediction).await?;
    cluster.drop_doubtful_refusals(&mut prediction);
    Ok(prediction)
}

async fn schemas_for(
    prediction: &Prediction,
    proposal: &Proposal,
    server: &dyn Server,
) -> Result<BTreeMap<String, Document>, ForecastError> {
    let is_patched = |wanted: &&Object| match proposal.applier().write(wanted).merge {
        Merge::OnServer { takeover, .. } => takeover == Takeover::OwnUpdates,
        merge => merge != Merge::Replace,
    };
    let existing = prediction.changes.values().filter(|change| change.entry.live.is_some());
    let versions: BTreeSet<_> =
        existing.filter_map(Change::written).filter(is_patched).map(Object::api_version).collect();
    let fetching: Vec<_> = versions.iter().map(|version| Document::fetch(server, version)).collect();
    let documents = try_join_all(fetching).await?;
    Ok(versions
        .into_iter()
        .zip(documents)
        .filter_map(|(version, document)| Some((version.to_owned(), document?)))
        .collect())
}

impl Cluster<'_> {
    /// Returns what the server has said, which may quote secrets.
    async fn try_change(&self, id: &Id, change: &mut Change) -> Result<Vec<String>, ForecastError> {
        let outcome = self.outcome_of(id, change).await?;
        let mut said = Vec::new();
        change.is_tried = outcome.is_some();
        match outcome {
            Some(Outcome::Stored(result, warnings)) => {
                let wanted = change.written().map(Object::json).unwrap_or_default();
                change.warnings = warnings.iter().map(|warning| Warning::of(warning, wanted)).collect();
                change.result = Some(Box::new(Object::new(result, "").complete()));
                said = warnings;
            }
            Some(Outcome::Forced(switch, refusal)) => {
                (change.fate, change.refusal) = (Fate::Forced(switch), refusal.map(Box::new));
            }
            Some(Outcome::Refused(refusal)) => {
                let is_denied = matches!(refusal.cause, Cause::Forbidden { .. } | Cause::Denied(_));
                if is_denied && change.written().is_none() && self.proposal.applier().ignores_failed_pruning() {
                    change.fate = Fate::Left;
                }
                change.refusal = Some(Box::new(refusal));
            }
            Some(Outcome::Valid) | None => {}
        }
        change.settle(self.proposal);
        said.extend(change.refusal.iter().map(|refusal| refusal.raw.clone()).filter(|raw| !raw.is_empty()));
        Ok(said.iter().map(|text| format!("{}: {text}", id.key())).collect())
    }

    async fn outcome_of(&self, id: &Id, change: &Change) -> Result<Option<Outcome>, ForecastError> {
        let applier = self.proposal.applier();
        let live = change.entry.live.as_deref().filter(|_| !change.entry.is_unread);
        let Some(object) = change.written().or(live.filter(|_| change.fate == Fate::Pruned)) else { return Ok(None) };
        let Some(collection) = self.kinds.collection_of(id, object) else {
            return Ok(Some(Outcome::Refused(Cause::KindNotServed.into())));
        };
        if object.is_encrypted() || !object.metadata().0.is_object() {
            return Ok(None);
        }
        let write = applier.write(object);
        let endpoint = Endpoint { server: self.server, collection, name: &id.name, write };
        let dry_run = DryRun {
            applied: change.entry.applied.as_deref(),
            schemas: self.schemas.get(object.api_version()),
            ..DryRun::new(&endpoint, applier, &id.namespace, object, live)
        };
        let deletes_hook = matches!(change.role, Role::Hook(hook) if hook.is_deleted_before || hook.is_deleted_after);
        if (deletes_hook || change.fate == Fate::Pruned)
            && let Some(refusal) = dry_run.delete().await?
        {
            return Ok(Some(Outcome::Refused(refusal)));
        }
        let is_pruned_first = change.entry.is_in_inventory && live.is_some_and(|live| applier.prunes(live));
        let mut outcome = match change.role {
            _ if change.written().is_none() => Outcome::Valid,
            Role::Hook(hook) if live.is_some() && (hook.is_deleted_before || (hook.is_late && is_pruned_first)) => {
                dry_run.create_again().await?
            }
            Role::Hook(_) if applier.is_helm() && !matches!(write.merge, Merge::OnServer { .. }) => {
                dry_run.create().await?
            }
            _ => dry_run.run().await?,
        };
        if let Outcome::Refused(Refusal { cause: cause @ Cause::Invalid, code: 422, .. }) = &mut outcome
            && live.is_some()
            && matches!(dry_run.create().await?, Outcome::Refused(Refusal { cause: Cause::Exists, .. }))
        {
            *cause = Cause::InvalidMerged;
        }
        Ok(Some(outcome))
    }

    /// Tries whether Helm may store its record of the release, which its own dry run does not.
    async fn try_record(&self) -> Result<Option<Refusal>, ForecastError> {
        let Some((helm, records)) = self.proposal.helm.as_ref().and_then(|helm| Some((helm, helm.records()?))) else {
            return Ok(None);
        };
        let record = json!({"metadata": {"generateName": "sh.helm.release.v1.dry-run-", "labels": {"owner": "helm"}}});
        let reply = send(
            self.server,
            &Request::dry_run("POST", &collection("v1", &helm.namespace, records), "", JSON, &record),
        )
        .await?;
        let refusal = (!reply.is_success()).then(|| Refusal::of(&reply, &record));
        Ok(refusal.filter(|refusal| matches!(refusal.cause, Cause::Forbidden { .. })))
    }

    async fn confirm_pod_security(&self, prediction: &mut Prediction) -> Result<(), ForecastError> {
        let relabelled = prediction
            .changes
            .iter()
            .filter(|(id, change)| id.key().type_ == Type::NAMESPACE && change.fate == Fate::Changed);
        let relabelled: BTreeMap<_, _> =
            relabelled.filter_map(|(id, change)| Some((id.name.clone(), change.after()?.clone()))).collect();
        for (id, change) in &mut prediction.changes {
            let Some(place) = change.warnings.iter().position(|warning| matches!(warning, Warning::PodSecurity { .. }))
            else {
                continue;
            };
            if let (Warning::PodSecurity { level, .. }, Some(result)) =
                (change.warnings.remove(place), change.result.as_deref())
                && result.pods.replicas != Some(0)
                && change.before().is_none_or(|before| {
                    before.template() != result.template() || before.pods.replicas < result.pods.replicas
                })
            {
                change
                    .warnings
                    .extend(warnings::pod_security(self.server, result, level, relabelled.get(&id.namespace)).await?);
            }
        }
        Ok(())
    }

    /// Turns each refusal that the real deployment may not meet into something that was not seen (F4).
    fn drop_doubtful_refusals(&self, prediction: &mut Prediction) {
        let changing =
            prediction.changes.values().filter(|change| change.fate != Fate::Unchanged && change.fate != Fate::Left);
        let changing: Vec<_> = changing.filter_map(Change::written).collect();
        let mut untried = BTreeMap::<_, Vec<_>>::new();
        for (id, change) in &prediction.changes {
            if let Some(reason) = change.refusal.as_ref().and_then(|refusal| self.doubt(id, change, refusal, &changing))
            {
                untried.entry(reason).or_default().push(id.clone());
            }
        }
        for (reason, ids) in untried {
            prediction.notes.unseen.push(format!("whether the server accepts {}, because {reason}", named(&ids)));
            for id in ids {
                prediction.changes.entry(id).and_modify(|change| (change.refusal, change.is_tried) = (None, false));
            }
        }
    }

    /// `changing` are the objects that the deployment creates or changes.
    fn doubt(&self, id: &Id, change: &Change, refusal: &Refusal, changing: &[&Object]) -> Option<&'static str> {
        let brings =
            |fits: &dyn Fn(&Object) -> bool| changing.iter().any(|other| other.key() != id.key() && fits(other));
        let is_its_crd =
            |other: &Object| other.type_() == Type::CRD && other.spec::<Definition<'_>>().defined() == id.key().type_;
        let is_its_role = |other: &Object| {
            change.written().is_some_and(|binding| binding.view::<Binding<'_>>().role() == other.key())
        };
        let is_its_namespace = |other: &Object| other.key() == Type::NAMESPACE.named(&id.namespace);
        // A webhook may want an object that is created a moment earlier.
        let is_named =
            |other: &Object| other.name() != id.name && refusal.raw.contains(&format!("\"{}\"", other.name()));
        let is_admission = |other: &Object| other.group() == "admissionregistration.k8s.io";
        let creates_namespace =
            self.proposal.helm.as_ref().is_some_and(|helm| helm.creates_namespace && helm.namespace == id.namespace);
        Some(match &refusal.cause {
            Cause::Untried(reason) => reason,
            Cause::KindNotServed if change.entry.is_unread || brings(&is_its_crd) => "it does not serve their kind yet",
            Cause::NoNamespace if creates_namespace || brings(&is_its_namespace) => "their namespace is new",
            Cause::Exists if change.entry.is_unread || !change.role.is_hook() => {
                "the object could not be read, or has been created meanwhile"
            }
            // Files may be applied by another user, such as that of Argo CD, and with other options.
            Cause::Forbidden { .. } | Cause::Escalation if !self.proposal.is_command => "your account may not try them",
            Cause::AnnotationTooLong | Cause::Exists if !self.proposal.is_command => {
                "that depends on whether server-side apply is used"
            }
            Cause::Escalation | Cause::Other if brings(&is_its_role) => "their role comes with them",
            Cause::Invalid | Cause::InvalidMerged | Cause::UnknownField if brings(&is_its_crd) => {
                "their CRD changes with them"
            }
            Cause::Quota if brings(&|other| other.type_() == Type::QUOTA) => "their ResourceQuota changes with them",
            Cause::Denied(_) | Cause::PodSecurity(_)
                if brings(&|other| is_admission(other) || is_its_namespace(other) || is_named(other)) =>
            {
                "a policy denies them now, and what it checks changes with them"
            }
            _ => return None,
        })
    }
}

impl Target for Endpoint<'_> {
    fn send(&self, attempt: Attempt, body: Value) -> BoxFuture<'_, Result<Reply, ForecastError>> {
        let path = format!("{}/{}", self.collection, escaped(self.name));
        let validation = if self.write.is_strict { "Strict" } else { "Warn" };
        let options = format!("&fieldManager={}&fieldValidation={validation}", escaped(self.write.manager));
        let request = match attempt {
            Attempt::Create => Request::dry_run("POST", &self.collection, &options, JSON, &body),
            Attempt::Replace => Request::dry_run("PUT", &path, &options, JSON, &body),
            Attempt::Patch(content_type) => Request::dry_run("PATCH", &path, &options, content_type, &body),
            Attempt::Apply { forces } => Request::dry_run(
                "PATCH",
                &path,
                &format!("{options}&force={forces}"),
                "application/apply-patch+yaml",
                &body,
            ),
            Attempt::Delete => Request::dry_deletion(&path),
        };
        Box::pin(async move { send(self.server, &request).await })
    }
}
