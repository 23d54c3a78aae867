//! The dry run of one write, sent as its applier would send it (F15, D72). The command and Konfidence's deployer share it.
//!
//! The appliers' own dry runs do not serve for this. Helm's sends no write at all, and that of kubectl keeps fields which a first
//! server-side apply deletes.

use futures::future::BoxFuture;
use serde_json::{Value, json};

use super::takeover::without_taken_fields;
use super::{Cause, Refusal, Reply, merge_patch, strategic};
use crate::appliers::{Applies, Merge, Takeover};
use crate::object::json::{fields, items, mark, remove};
use crate::object::{LAST_APPLIED, Object};
use crate::read::ForecastError;
use crate::read::openapi::{Document, STRATEGIC};

const MERGE: &str = "application/merge-patch+json";

/// One object in an API server.
pub trait Target: Sync {
    /// Sends a request about it as a dry run.
    fn send(&self, attempt: Attempt, body: Value) -> BoxFuture<'_, Result<Reply, ForecastError>>;
}

#[derive(Clone, Copy)]
pub enum Attempt {
    Create,
    Replace,
    /// With this content type.
    Patch(&'static str),
    Apply {
        forces: bool,
    },
    Delete,
}

pub enum Outcome {
    /// With the object as the server would store it, and the server's warnings.
    Stored(Value, Vec<String>),
    /// The server would create it once the live object is deleted.
    Valid,
    /// The applier deletes it because of this option or annotation, and creates it again unless that is refused.
    Forced(&'static str, Option<Refusal>),
    Refused(Refusal),
}

/// The write of one object.
#[derive(Clone, Copy)]
pub struct DryRun<'a> {
    pub(super) target: &'a dyn Target,
    pub(super) applier: &'a dyn Applies,
    /// Empty if its kind has none.
    pub(super) namespace: &'a str,
    pub(super) wanted: &'a Object,
    pub(super) live: Option<&'a Object>,
    pub(super) applied: Option<&'a Object>,
    pub(super) schemas: Option<&'a Document>,
}

impl<'a> DryRun<'a> {
    pub fn new(
        target: &'a dyn Target,
        applier: &'a dyn Applies,
        namespace: &'a str,
        wanted: &'a Object,
        live: Option<&'a Object>,
    ) -> Self {
        Self { target, applier, namespace, wanted, live, applied: None, schemas: None }
    }

    pub async fn run(self) -> Result<Outcome, ForecastError> {
        let force = self.live.and_then(|live| self.applier.force(self.wanted, live));
        let outcome = match (self.applier.write(self.wanted).merge, self.live) {
            _ if let Some(force) = force.filter(|force| force.is_always) => return self.recreate(force.switch).await,
            (Merge::OnServer { forces, takeover }, _) => self.apply(forces, takeover).await?,
            (_, None) => self.create().await?,
            (Merge::Replace, Some(live)) => {
                let mut body = self.body();
                body["metadata"]["resourceVersion"] =
                    self.wanted.metadata().resource_version().or(live.metadata().resource_version()).into();
                self.send(Attempt::Replace, body).await?
            }
            (merge, Some(live)) => self.patch(merge, live).await?,
        };
        match (&outcome, force) {
            (Outcome::Refused(refusal), Some(force)) if refusal.code == 422 || refusal.cause == Cause::StaleVersion => {
                self.recreate(force.switch).await
            }
            _ => Ok(outcome),
        }
    }

    pub(super) async fn send(self, attempt: Attempt, body: Value) -> Result<Outcome, ForecastError> {
        let reply = self.target.send(attempt, body).await?;
        Ok(if reply.is_success() {
            Outcome::Stored(reply.body, reply.warnings)
        } else {
            Outcome::Refused(Refusal::of(&reply, self.wanted.json()))
        })
    }

    pub(super) async fn create(self) -> Result<Outcome, ForecastError> {
        let mut body = self.body();
        remove(&mut body["metadata"], "resourceVersion");
        if self.live.is_none() && self.applier.write(self.wanted).merge == Merge::LastApplied {
            drop_nulls(&mut body);
        }
        self.send(Attempt::Create, body).await
    }

    /// Tries to create it as if the live object were gone. The server validates an object before it looks for its name.
    pub(super) async fn create_again(self) -> Result<Outcome, ForecastError> {
        Ok(match self.create().await? {
            // The live object still has its share of a quota, and its node ports.
            Outcome::Refused(refusal)
                if matches!(refusal.cause, Cause::Exists | Cause::Quota)
                    || refusal.raw.contains("already allocated") =>
            {
                Outcome::Valid
            }
            other => other,
        })
    }

    pub(super) async fn delete(self) -> Result<Option<Refusal>, ForecastError> {
        Ok(self.send(Attempt::Delete, Value::Null).await?.refusal().filter(|refusal| refusal.code != 404))
    }

    async fn recreate(self, switch: &'static str) -> Result<Outcome, ForecastError> {
        Ok(match self.delete().await? {
            Some(refusal) => Outcome::Refused(refusal),
            None => Outcome::Forced(switch, self.create_again().await?.refusal()),
        })
    }

    async fn patch(self, merge: Merge, live: &Object) -> Result<Outcome, ForecastError> {
        let Some(schemas) = self.schemas else {
            return Ok(Outcome::Refused(Cause::Untried("it does not describe how their lists are merged").into()));
        };
        let wanted = self.body();
        let applied = match (self.applied, merge) {
            (Some(applied), _) => self.placed(applied),
            (None, Merge::LastApplied) => json!({}),
            // Helm compares an object that it adopts with itself.
            (None, _) => wanted.clone(),
        };
        let (content_type, patch) = match schemas
            .for_merging(self.wanted)
            .map(|schema| strategic::three_way(&applied, &wanted, live.json(), schema))
        {
            Some(Ok((patch, true))) => (STRATEGIC, patch),
            Some(Ok(_)) => {
                return Ok(Outcome::Refused(
                    Cause::Untried("the patch for a long list with one key twice cannot be known").into(),
                ));
            }
            Some(Err(cause)) => return Ok(Outcome::Refused(cause.into())),
            None if merge == (Merge::LastRelease { is_three_way: false }) => {
                (MERGE, merge_patch::two_way(&applied, &wanted))
            }
            None => (MERGE, merge_patch::three_way(&applied, &wanted, live.json())),
        };
        if fields(&patch).next().is_none() {
            return Ok(Outcome::Stored(live.json().clone(), Vec::new()));
        }
        self.send(Attempt::Patch(content_type), patch).await
    }

    async fn apply(self, forces: bool, takeover: Takeover) -> Result<Outcome, ForecastError> {
        let manager = self.applier.write(self.wanted).manager;
        let mut outcome = self.send(Attempt::Apply { forces }, self.body()).await?;
        let Some(live) = self.live.filter(|_| takeover != Takeover::None) else { return Ok(outcome) };
        let mut managers = items(&live.json()["metadata"]["managedFields"]).iter();
        if takeover == Takeover::OwnUpdates
            && managers.any(|entry| entry["manager"] == manager && entry["operation"] == "Update")
        {
            if let Outcome::Refused(Refusal { cause: Cause::Conflict(managers), .. }) = &mut outcome
                && managers.remove(manager)
                && managers.is_empty()
            {
                outcome = self.send(Attempt::Apply { forces: true }, self.body()).await?;
            }
            // A field that the real run deletes first may be what makes the object invalid. The client-side patch deletes it too.
            if let Outcome::Refused(Refusal { cause: Cause::Invalid, code: 422, .. }) = &outcome {
                return self.patch(Merge::LastRelease { is_three_way: true }, live).await;
            }
        }
        let Outcome::Stored(applied, _) = &outcome else { return Ok(outcome) };
        let Some(mut pruned) = without_taken_fields(applied, takeover, manager) else { return Ok(outcome) };
        for field in ["managedFields", "resourceVersion", "generation"] {
            pruned["metadata"][field] = live.json()["metadata"][field].clone();
        }
        // Nobody owns the keys that `stringData` writes, and each apply writes them again.
        if let Some(plain) = self.wanted.json().get("stringData") {
            pruned["stringData"] = plain.clone();
        }
        // The server fills in its defaults again. If it refuses, kubectl only warns, since its first apply has succeeded.
        Ok(match self.send(Attempt::Patch(MERGE), merge_patch::two_way(live.json(), &pruned)).await? {
            Outcome::Refused(_) if takeover == Takeover::ClientSideApply => outcome,
            last => last,
        })
    }

    /// Returns an object with the namespace that it is sent to.
    fn placed(self, object: &Object) -> Value {
        let mut json = object.json().clone();
        if let Some(Value::Object(metadata)) = json.get_mut("metadata") {
            metadata.remove("namespace");
            metadata.extend((!self.namespace.is_empty()).then(|| ("namespace".into(), self.namespace.into())));
        }
        json
    }

    /// Returns the object with what its applier adds.
    fn body(self) -> Value {
        let mut body = self.placed(self.wanted);
        self.applier.decorate(&mut body, self.live);
        if self.applier.write(self.wanted).merge == Merge::LastApplied {
            mark(&mut body, "annotations", LAST_APPLIED, "");
            remove(&mut body["metadata"]["annotations"], LAST_APPLIED);
            let recorded = self
                .live
                .and_then(|live| live.annotation(LAST_APPLIED))
                .filter(|_| self.applied.is_some_and(|applied| *applied.json() == body));
            // A large object fails by the size of this annotation, in which Go escapes these signs.
            let escaped =
                || format!("{body}\n").replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026");
            let record = recorded.map_or_else(escaped, str::to_owned);
            mark(&mut body, "annotations", LAST_APPLIED, &record);
        }
        body
    }
}

impl Outcome {
    fn refusal(self) -> Option<Refusal> {
        if let Self::Refused(refusal) = self { Some(refusal) } else { None }
    }
}

fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(members) => {
            members.retain(|_, member| !member.is_null());
            members.values_mut().for_each(drop_nulls);
        }
        Value::Array(all) => all.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
