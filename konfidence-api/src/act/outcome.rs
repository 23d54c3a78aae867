//! What an action has done, or would do: the SDK's effects, and the sentence that sums them up (W139, W141).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Display;

use konfidence_sdk::kernel::{Fact, FactState};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Serialize;
use serde_json::{Value, json};

use super::Can;
use crate::digest::digest;

/// Maximum number of effects that a message names.
const MAX_NAMED: usize = 5;

/// The result of an action.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Done{K}")]
pub(crate) struct Done<K> {
    /// The object as it is stored.
    pub(crate) object: K,
    /// Whether the action had been done before, so that nothing was written.
    pub(crate) repeated: bool,
    /// What the user has to know, such as that an approval replaces a hotfix, or that a freeze does not stop a rollout.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<String>,
    /// What follows from the action, with the topics `target`, `change`, `override`, `start`, `wait`, `note` and `warning`.
    #[schemars(with = "Vec<Explanation>")]
    pub(crate) effects: Vec<Fact>,
    /// The result for people: done, or waiting for whom.
    pub(crate) message: String,
    /// The console's page for the approval that is still needed, if this user can give it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<String>,
}

/// The dry run of an action.
pub(crate) struct Rehearsed {
    pub(crate) can: Can,
    /// The object as it would be stored; null if the action is refused.
    pub(crate) object: Value,
    /// The warnings are among them.
    pub(crate) effects: Vec<Fact>,
    /// The value for `Konfidence-Expect`, unless the action only stops something.
    pub(crate) expect: Option<String>,
}

impl Rehearsed {
    pub(super) fn refused(can: Can) -> Self {
        Self { can, object: Value::Null, effects: Vec::new(), expect: None }
    }

    pub(super) fn of(done: Done<Value>, expect: Option<String>) -> Self {
        let Done { object, mut effects, mut warnings, .. } = done;
        warnings.retain(|warning| effects.iter().all(|effect| effect.text != *warning));
        effects.extend(warnings.into_iter().map(|text| Fact::new("warning", FactState::Blocked, text)));
        Self { can: Can::yes(), object, effects, expect }
    }
}

impl Done<Value> {
    pub(super) fn of(object: Value) -> Self {
        Self { object, repeated: false, warnings: Vec::new(), effects: Vec::new(), message: String::new(), next: None }
    }

    /// Appends effects. A failed read is no error, because the action itself has been recorded.
    pub(super) fn with<E: Display>(mut self, effects: Result<Vec<Fact>, E>) -> Self {
        self.effects.extend(effects.unwrap_or_else(|cause| {
            tracing::warn!(%cause, "the effects of an action could not be read");
            vec![Fact::new("wait", FactState::Waiting, "what happens next could not be read").detail("id", "Unread")]
        }));
        self
    }

    pub(super) fn waits(&self) -> bool {
        self.effects.iter().any(|effect| effect.topic == "wait")
    }

    /// Returns the digest of what a user decides on: the target, the gates that are overridden and the releases that start.
    pub(super) fn digest(&self) -> String {
        let binding = self.effects.iter().filter(|effect| matches!(effect.topic, "target" | "override" | "start"));
        let ids: BTreeSet<_> =
            binding.map(|effect| json!([effect.topic, effect.details.get("id")]).to_string()).collect();
        digest(json!(ids).to_string())
    }

    /// Returns the message. `is_request` says whether the action asks for a release, or decides on one.
    pub(super) fn summary(&self, is_request: bool) -> String {
        let (word, topic) = match self.waits() {
            true if is_request => ("Asked for", "wait"),
            true if self.repeated => ("Nothing has changed", "wait"),
            true => ("Recorded", "wait"),
            false if self.repeated => return "Nothing has changed: this was done before.".into(),
            false => ("Done", "start"),
        };
        let mut seen = BTreeSet::new();
        let texts =
            self.effects.iter().filter(|effect| [topic, "change"].contains(&effect.topic)).map(|effect| &*effect.text);
        let mut clauses: Vec<_> = texts.filter(|text| seen.insert(*text)).collect();
        let rest = (clauses.len() > MAX_NAMED).then(|| format!("and {} more", clauses.len() - MAX_NAMED));
        clauses.truncate(MAX_NAMED);
        clauses.insert(0, word);
        clauses.extend(rest.as_deref());
        format!("{}.", clauses.join("; ").trim_end_matches('.'))
    }
}

#[derive(Serialize)]
pub(crate) struct Explanation(pub(crate) Fact);

impl JsonSchema for Explanation {
    fn schema_name() -> Cow<'static, str> {
        "Fact".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let text = serde_json::json!({"type": "string"});
        json_schema!({
            "description": "One statement of an explanation, as `konfidence explain -o json` prints it.",
            "type": "object",
            "required": ["topic", "state", "text"],
            "properties": {
                "topic": text, "reason": text, "text": text,
                "state": {"enum": ["Done", "Active", "Waiting", "Blocked", "Failed", "Note"]},
                "object": {"type": "object", "additionalProperties": text},
                "until": {"type": "string", "format": "date-time"},
                "details": {"type": "object"},
                "facts": {"type": "array", "items": generator.subschema_for::<Self>()},
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each effect is its topic and its text, which is also its id.
    fn done(effects: &[(&'static str, &str)]) -> Done<Value> {
        let facts = effects.iter().map(|(topic, text)| Fact::new(topic, FactState::Note, *text).detail("id", *text));
        Done::of(Value::Null).with(Ok::<_, String>(facts.collect()))
    }

    #[test]
    fn w141_a_message_says_done_only_if_nothing_waits() {
        let held =
            done(&[("target", "cart"), ("wait", "it waits for a gatekeeper"), ("wait", "it waits for a gatekeeper")]);
        assert_eq!(held.summary(true), "Asked for; it waits for a gatekeeper.");
        assert_eq!(held.summary(false), "Recorded; it waits for a gatekeeper.");
        assert_eq!(Done { repeated: true, ..held }.summary(false), "Nothing has changed; it waits for a gatekeeper.");
        assert_eq!(done(&[("target", "cart")]).summary(true), "Done.");
        assert_eq!(Done { repeated: true, ..done(&[]) }.summary(true), "Nothing has changed: this was done before.");
        let many = ["a", "b", "c", "d", "e", "f", "g"].map(|app| ("start", app));
        assert_eq!(done(&many).summary(false), "Done; a; b; c; d; e; and 2 more.");
        assert_eq!(done(&[]).with(Err("away")).summary(false), "Recorded; what happens next could not be read.");
    }

    #[test]
    fn w140_the_digest_covers_targets_overrides_and_starts() {
        let shown = done(&[("target", "cart"), ("wait", "two votes")]).digest();
        assert_eq!(done(&[("note", "held"), ("target", "cart"), ("wait", "one vote")]).digest(), shown);
        for topic in ["target", "override", "start"] {
            assert_ne!(done(&[("target", "cart"), (topic, "web")]).digest(), shown, "{topic}");
        }
    }
}
