//! The rules, each declared once: its name, its effects, its explanation, a harmful and a harmless example, and the words of its findings.
//!
//! The examples are the rule's test and its page. `judge` decides when a rule applies, and gives a finding's facts to a function
//! that is declared here.

/// Declares rules. Below each stand the functions that word its findings: a headline that follows the object's name, the details,
/// and the remedy. A second remedy after `|` is for teams that do not have Konfidence's protections (F16).
macro_rules! declare {
    ($(
        $(#[doc = $doc:literal])+
        $rule:ident $name:literal [$($effect:ident),+] $setting:expr;
        $(given $($given:expr),+;)?
        harmful $($harmful:expr),+;
        harmless $($harmless:expr),+;
        $(fn $fact:ident($($value:ident),*) $headline:literal, $detail:literal, $help:literal $(| $own_help:literal)?;)+
    )*) => {$(
        #[allow(non_upper_case_globals, reason = "it has the name of its variant")]
        pub(super) static $rule: super::Declaration = {
            use super::{Edit::*, Setting::*};
            super::Declaration {
                name: $name,
                explanation: concat!($($doc),+),
                effects: &[$(super::Effect::$effect),+],
                setting: $setting,
                given: &[$($($given),+)?],
                harmful: &[$($harmful),+],
                harmless: &[$($harmless),+],
            }
        };

        $(pub fn $fact($($value: impl std::fmt::Display + serde::Serialize),*) -> super::Fact {
            super::Fact::new(
                super::Rule::$rule,
                &[$(serde_json::to_string(&$value).unwrap_or_default()),*],
                &[format_args!($headline), format_args!($detail), format_args!($help), $(format_args!($own_help))?],
            )
        })+
    )*};
}

mod appliers;
mod config;
mod databases;
mod examples;
mod finding;
mod mistakes;
mod ownership;
mod server;
mod traffic;
mod volumes;
mod words;
mod workloads;

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use self::appliers::*;
pub use self::config::*;
pub use self::databases::*;
pub use self::examples::{Edit, Setting, edited};
pub(crate) use self::finding::Doubt;
pub use self::finding::{Effect, Fact, Finding, closing_line, hash_of, is_notable, sorted, waive};
pub use self::mistakes::*;
pub use self::ownership::*;
pub use self::server::*;
pub use self::traffic::*;
pub use self::volumes::*;
pub use self::words::{Names, Place, Prose};
pub use self::workloads::*;

/// All that is said about one rule.
pub struct Declaration {
    pub name: &'static str,
    explanation: &'static str,
    /// The effects that its findings can have, apart from a rollback.
    pub effects: &'static [Effect],
    pub setting: Setting,
    /// The edits of the sample application that both examples start from.
    pub given: &'static [Edit],
    /// The edits that give a finding with the first of the effects.
    pub harmful: &'static [Edit],
    /// The edits that give none.
    pub harmless: &'static [Edit],
}

/// Lists the rules. Their order is released, so a new one comes last.
macro_rules! list {
    ($($rule:ident)*) => {
        /// A rule of the impact. Its name never changes, and [`Rule::page`] explains it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Rule {
            $($rule,)*
        }

        impl Rule {
            /// Every rule.
            pub const ALL: &[Self] = &[$(Self::$rule),*];
        }

        pub fn declaration(rule: Rule) -> &'static Declaration {
            match rule {
                $(Rule::$rule => &$rule,)*
            }
        }
    };
}

list! {
    FixedField MissingRight DryRun Precondition ForeignObject AdoptionLoss ClaimShrinks ClaimGrows ClaimUnmounted
    ClaimDropped ClaimScaledAway ClaimOneNode ClaimShared ObjectDropped StoreReplaced StoreDropped StoreVersion
    StoreProgram StorePath StoreOwner StoreImage StoreStays StoreEmptied Quorum GeneratedValue Credential ServiceNoPods
    ServiceGap ServiceOtherPods ServiceDropped TargetPort ProbePort RouteBackend EntryDropped EntryChanged Address
    MissingConfig SecretDropped HookOrder RightsLost NetworkPolicy Replicas Budget Scheduling MemoryLimit ProbeTime
    Restriction OlderImage ConfigUnread Migration StoreRestart Recreate NoReadinessProbe FieldConflict HookRecreated
    ForceRecreates StoreLeftRunning FailedInstallation SharedSelector ChangedByHand PodSecurity ServerWarning
    HookLeftOver LostInMerge DuplicateObject ReleaseSize Uninstall
    Invalid UnknownField Reference EmptyValue Image EmbeddedText UnusedValue DuplicateKey
}

impl Rule {
    /// Returns the name by which a finding shows it, and a team waives it.
    pub fn name(self) -> &'static str {
        declaration(self).name
    }

    /// Returns the rule with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|rule| rule.name() == name)
    }

    /// Returns one sentence that says what it finds.
    pub fn summary(self) -> &'static str {
        declaration(self).explanation.split_inclusive(". ").next().unwrap_or_default().trim()
    }

    /// Returns its explanation, its effects and its examples, in Markdown.
    pub fn page(self) -> String {
        examples::page(declaration(self))
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl Serialize for Rule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Rule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Self::named(&name).ok_or_else(|| {
            serde::de::Error::custom(format_args!("`{name}` is no rule: write the name that a finding shows"))
        })
    }
}

impl JsonSchema for Rule {
    fn schema_name() -> Cow<'static, str> {
        "Rule".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let one = |rule: &Self| json_schema!({"type": "string", "const": rule.name(), "description": rule.summary()});
        json_schema!({"description": "A rule of the impact.", "oneOf": Self::ALL.iter().map(one).collect::<Vec<_>>()})
    }
}
