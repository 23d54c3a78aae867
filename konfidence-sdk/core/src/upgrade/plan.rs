//! Validation of a plan (U2): its patterns, schedules, selectors and durations are parsed once per generation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use konfidence_types::upgrade::{
    ExecutionPolicy, IntOrString, RolloutGroup, SelectorRequirement, Selectors, UpgradePlan,
};
use konfidence_types::{GoDuration, kratix};
use kube::core::{Expression, Selector, SelectorExt};
use regex::{Regex, RegexBuilder};

use super::labels;
use crate::kernel::schedule::{Schedule, Window, Windows, instant_of, time_zone};

/// Maximum size of a compiled pattern, in bytes (U5).
const MAX_PATTERN: usize = 256 * 1024;
/// Maximum number of problems that a message lists (U74).
const MAX_LISTED: usize = 10;

/// Checks what the schema cannot: patterns, labels, cron expressions, dates and time zones. The result is the condition
/// `Valid`.
///
/// ```
/// use konfidence_sdk::types::upgrade::{RolloutGroup, UpgradePlan, UpgradePlanSpec};
///
/// let plan = UpgradePlan::new("ovens", UpgradePlanSpec::new("oven", ["/v1(/"], "v2", [RolloutGroup::rest("all")]));
/// let invalid = konfidence_sdk_core::upgrade::validate(&plan).unwrap_err();
/// assert!(invalid.problems[0].starts_with("spec.upgradePath.from[0]: "));
/// ```
///
/// # Errors
/// All problems of the plan, each with its field.
pub fn validate(plan: &UpgradePlan) -> Result<(), InvalidPlan> {
    ValidPlan::new(plan).map(drop)
}

/// The problems of a plan. [`Display`] shows the first ten and the number of the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, thiserror::Error)]
#[error("{}", crate::first_of(.problems, MAX_LISTED, "; "))]
#[non_exhaustive]
pub struct InvalidPlan {
    /// One message for each problem, beginning with the path of its field.
    pub problems: Vec<String>,
}

impl InvalidPlan {
    /// Returns the parsed value, or records the problem of the field at `path`.
    fn check<T>(&mut self, path: impl Display, parsed: Result<T, impl Display>) -> Option<T> {
        parsed.map_err(|problem| self.problems.push(format!("spec.{path}: {problem}"))).ok()
    }

    /// Returns whether `value` is the first of the `known` values (U109).
    fn is_first(&mut self, path: impl Display, value: Option<&String>, known: &[&str]) -> bool {
        let Some(value) = value else { return false };
        let found = known.iter().position(|known| known == value);
        self.check(path, found.ok_or_else(|| format!("{value:?} is unknown; use {}", known.join(" or ")))) == Some(0)
    }

    /// Returns `items`, or none if there are more than the schema allows: they would take long to parse.
    fn bounded<'a, T>(&mut self, path: impl Display, items: &'a [T], min: usize, max: usize) -> &'a [T] {
        let fitting = Some(items).filter(|items| (min..=max).contains(&items.len()));
        self.check(path, fitting.ok_or_else(|| format!("must have {min} to {max} items"))).unwrap_or_default()
    }

    fn zone(&mut self, path: &str, name: Option<&String>) -> TimeZone {
        self.check(format_args!("{path}.timeZone"), time_zone(name.map(String::as_str))).unwrap_or(TimeZone::UTC)
    }

    fn duration(&mut self, path: impl Display, text: Option<&String>) -> Option<SignedDuration> {
        let duration = text?.parse::<GoDuration>().ok().filter(|duration| *duration != GoDuration::ZERO);
        let duration = self.check(path, duration.ok_or("must be a positive Go duration such as 1h30m"))?;
        // Times are compared in whole seconds.
        Some(SignedDuration::from_secs(duration.as_nanos().div_ceil(1_000_000_000).cast_signed()))
    }

    fn share(&mut self, path: impl Display, value: Option<&IntOrString>, min: usize) -> Option<Share> {
        let share = match value? {
            IntOrString::Int(number) => usize::try_from(*number).ok().filter(|number| *number >= min).map(Share::Count),
            IntOrString::String(text) => {
                let percent = text.strip_suffix('%').and_then(|percent| percent.parse().ok());
                percent.filter(|percent| (min..=100).contains(percent)).map(Share::Percent)
            }
        };
        self.check(path, share.ok_or_else(|| format!("must be a number of at least {min}, or {min}% to 100%")))
    }

    fn or<T>(self, value: T) -> Result<T, Self> {
        if self.problems.is_empty() { Ok(value) } else { Err(self) }
    }
}

/// A plan that passed validation.
#[derive(Debug)]
pub(super) struct ValidPlan {
    /// The plan without its status.
    pub(super) object: UpgradePlan,
    from: Vec<Regex>,
    /// `None` without a policy, and while the plan is suspended (U20).
    pub(super) triggers: Option<Triggers>,
    pub(super) groups: Vec<GroupRules>,
}

impl ValidPlan {
    pub(super) fn new(plan: &UpgradePlan) -> Result<Self, InvalidPlan> {
        let (spec, mut invalid) = (&plan.spec, InvalidPlan::default());
        let from = invalid.bounded("upgradePath.from", &spec.upgrade_path.from, 1, 64).iter().enumerate();
        let from =
            from.filter_map(|(at, item)| invalid.check(format!("upgradePath.from[{at}]"), pattern(item))).collect();
        let is_version = !["", kratix::LATEST, kratix::NOT_SET].contains(&&*spec.upgrade_path.to);
        invalid.check("upgradePath.to", is_version.then_some(()).ok_or("must be the version of a PromiseRevision"));
        let triggers = spec.upgrade_execution_policy.as_ref().map(|policy| Triggers::new(policy, &mut invalid));
        let groups = GroupRules::of(&spec.rollout_groups).map_err(|more| invalid.problems.extend(more.problems));
        // Not in `GroupRules`, which also parses the frozen plans that an earlier version accepted.
        for (at, group) in spec.rollout_groups.iter().enumerate() {
            let problems = group.selectors.iter().flat_map(labels::problems);
            invalid.problems.extend(problems.map(|problem| format!("spec.rolloutGroups[{at}].selectors.{problem}")));
        }
        invalid.or(Self {
            object: UpgradePlan { status: None, ..plan.clone() },
            from,
            triggers: triggers.filter(|_| spec.suspend != Some(true)),
            groups: groups.unwrap_or_default(),
        })
    }

    pub(super) fn promise(&self) -> &str {
        &self.object.spec.promise_ref.name
    }

    pub(super) fn to(&self) -> &str {
        &self.object.spec.upgrade_path.to
    }

    /// Returns whether `version` matches an item of `from` (U5).
    pub(super) fn leaves(&self, version: &str) -> bool {
        self.from.iter().any(|pattern| pattern.is_match(version))
    }

    /// Returns whether a group would take a binding with these labels.
    pub(super) fn selects(&self, labels: &BTreeMap<String, String>) -> bool {
        self.groups.iter().any(|group| group.selects(labels, false))
    }

    /// Returns whether group `index` selects `labels`; with `matchAll`, only if no earlier group does.
    pub(super) fn assigns(&self, index: usize, labels: &BTreeMap<String, String>) -> bool {
        let (group, mut earlier) = (&self.groups[index], self.groups[..index].iter());
        group.selects(labels, group.selector.selects_all() && earlier.any(|earlier| earlier.selects(labels, false)))
    }
}

fn pattern(item: &str) -> Result<Regex, String> {
    let inner = item.strip_prefix('/').and_then(|rest| rest.strip_suffix('/')).filter(|inner| !inner.is_empty());
    let inner = inner.map_or_else(|| regex::escape(item), with_ascii_classes);
    let compile =
        |pattern: &str| RegexBuilder::new(pattern).size_limit(MAX_PATTERN).dfa_size_limit(MAX_PATTERN).build();
    // Compiled alone first: `a)|(b` would otherwise escape from the anchors.
    compile(&inner).and_then(|_| compile(&format!("^(?:{inner})$"))).map_err(|error| {
        let error = error.to_string();
        let cause = error.lines().last().unwrap_or_default().trim_start_matches("error: ").trim_end_matches('.');
        format!("{item:?} is not a usable regular expression: {cause}")
    })
}

/// Limits `\d` and `\w` to ASCII, as Go does. With all of Unicode, `\w{8}` would exceed [`MAX_PATTERN`].
fn with_ascii_classes(pattern: &str) -> String {
    let parts = pattern.split(r"\\").map(|part| part.replace(r"\d", "[0-9]").replace(r"\w", "[0-9A-Za-z_]"));
    parts.collect::<Vec<_>>().join(r"\\")
}

/// The instants at which a plan creates runs (U12).
#[derive(Debug)]
pub(super) struct Triggers {
    pub(super) repeat: Option<Schedule>,
    pub(super) once: Option<Timestamp>,
    /// Whether a trigger is skipped while a run is active (U105).
    pub(super) skips: bool,
}

impl Triggers {
    fn new(policy: &ExecutionPolicy, invalid: &mut InvalidPlan) -> Self {
        let path = "upgradeExecutionPolicy";
        let zone = invalid.zone(path, policy.time_zone.as_ref());
        let repeat = policy.repeat_schedule.as_ref().map(|cron| Schedule::new(cron, zone.clone()));
        let once = policy.execute_at.as_ref().map(|text| {
            let instant = DateTime::strptime("%Y-%m-%dT%H:%M", text).ok().and_then(|local| instant_of(local, &zone));
            instant.ok_or_else(|| format!("{text:?} is not a date and time of the calendar; write YYYY-MM-DDThh:mm"))
        });
        Self {
            repeat: repeat.and_then(|repeat| invalid.check(format!("{path}.repeatSchedule"), repeat)),
            once: once.and_then(|once| invalid.check(format!("{path}.executeAt"), once)),
            skips: invalid.is_first(
                format!("{path}.onActiveRun"),
                policy.on_active_run.as_ref(),
                &["Skip", "Supersede"],
            ),
        }
    }

    pub(super) fn next_after(&self, time: Timestamp) -> Option<Timestamp> {
        let repeated = self.repeat.as_ref().and_then(|schedule| schedule.next_after(time));
        repeated.into_iter().chain(self.once.filter(|once| *once > time)).min()
    }

    pub(super) fn latest_until(&self, time: Timestamp) -> Option<Timestamp> {
        self.repeat
            .as_ref()
            .and_then(|schedule| schedule.latest_until(time))
            .max(self.once.filter(|once| *once <= time))
    }
}

/// A number of entries, absolute or relative to their group.
#[derive(Clone, Copy, Debug)]
enum Share {
    Count(usize),
    Percent(usize),
}

impl Share {
    fn of(self, total: usize) -> usize {
        match self {
            Self::Count(count) => count,
            Self::Percent(percent) => total * percent / 100,
        }
    }
}

/// A rollout group with its fields parsed.
#[derive(Clone, Debug)]
pub(super) struct GroupRules {
    pub(super) spec: RolloutGroup,
    selector: Selector,
    max_concurrent: Option<Share>,
    max_failures: Option<Share>,
    pub(super) windows: Windows,
    /// `None` in a group whose workflows decide.
    pub(super) health_timeout: Option<SignedDuration>,
    pub(super) wait_after: Option<SignedDuration>,
    pub(super) progress_deadline: Option<SignedDuration>,
    pub(super) needs_approval: bool,
    pub(super) stops_on_failure: bool,
}

impl GroupRules {
    pub(super) fn of(groups: &[RolloutGroup]) -> Result<Vec<Self>, InvalidPlan> {
        let (mut invalid, mut names, mut all) = (InvalidPlan::default(), BTreeSet::new(), Vec::new());
        for (at, group) in invalid.bounded("rolloutGroups", groups, 1, 64).iter().enumerate() {
            let path = format!("rolloutGroups[{at}]");
            invalid.check(format!("{path}.name"), names.insert(&group.name).then_some(()).ok_or("must be unique"));
            all.push(Self::new(group, &path, &mut invalid));
        }
        invalid.or(all)
    }

    fn new(spec: &RolloutGroup, path: &str, invalid: &mut InvalidPlan) -> Self {
        let field = |name: &str| format!("{path}.{name}");
        let mut windows = Windows::default();
        let listed = invalid.bounded(field("resourceUpgradeWindows"), &spec.resource_upgrade_windows, 0, 32);
        for (at, window) in listed.iter().enumerate() {
            let path = format!("{path}.resourceUpgradeWindows[{at}]");
            let zone = invalid.zone(&path, window.time_zone.as_ref());
            let schedule = invalid.check(format!("{path}.schedule"), Schedule::new(&window.schedule, zone));
            let duration = invalid.duration(format!("{path}.duration"), Some(&window.duration));
            let allows = invalid.is_first(format!("{path}.kind"), Some(&window.kind), &["allow", "deny"]);
            let kind = if allows { &mut windows.allow } else { &mut windows.deny };
            kind.extend(schedule.zip(duration).map(|(schedule, duration)| Window { schedule, duration }));
        }
        let selector = spec.selectors.as_ref().and_then(|all| invalid.check(field("selectors"), selector(all)));
        let checks_health =
            invalid.is_first(field("successCriteria"), spec.success_criteria.as_ref(), &["healthCheck"]);
        let health_timeout = invalid.duration(field("healthTimeout"), spec.health_timeout.as_ref());
        Self {
            spec: spec.clone(),
            selector: selector.unwrap_or_default(),
            max_concurrent: invalid.share(field("maxConcurrent"), spec.max_concurrent.as_ref(), 1),
            max_failures: invalid.share(field("maxFailures"), spec.max_failures.as_ref(), 0),
            windows,
            health_timeout: checks_health.then(|| health_timeout.unwrap_or(SignedDuration::from_hours(1))),
            wait_after: invalid.duration(field("waitAfter"), spec.wait_after.as_ref()),
            progress_deadline: invalid.duration(field("progressDeadline"), spec.progress_deadline.as_ref()),
            needs_approval: invalid.is_first(field("approval"), spec.approval.as_ref(), &["Before"]),
            stops_on_failure: invalid.is_first(field("onFailure"), spec.on_failure.as_ref(), &["Stop", "Finish"])
                || spec.on_failure.is_none() && spec.max_failures.is_some(),
        }
    }

    /// Returns whether the group takes a binding with `labels`, given whether an earlier group did (U6, U24).
    pub(super) fn selects(&self, labels: &BTreeMap<String, String>, is_taken: bool) -> bool {
        if self.selector.selects_all() {
            !is_taken && self.spec.selectors.as_ref().is_some_and(|selectors| selectors.match_all == Some(true))
        } else {
            self.selector.matches(labels)
        }
    }

    /// Returns the maximum number of entries in flight in a group of `total` (U45).
    pub(super) fn limit(&self, total: usize) -> Option<usize> {
        ablate!(NoLimit => return None);
        self.max_concurrent.map(|share| share.of(total).max(1))
    }

    /// Returns the number of failures that a group of `total` tolerates (U91).
    pub(super) fn tolerance(&self, total: usize) -> usize {
        self.max_failures.map_or(0, |share| share.of(total))
    }

    /// Returns the health timeout as messages quote it (U4, U72).
    pub(super) fn health_timeout_text(&self) -> &str {
        self.spec.health_timeout.as_deref().unwrap_or("1h")
    }
}

fn selector(selectors: &Selectors) -> Result<Selector, String> {
    let labels = selectors.match_labels.clone().into_iter().map(|(key, value)| Ok(Expression::Equal(key, value)));
    let expression = |SelectorRequirement { key, operator, values }| match (&*operator, values.is_empty()) {
        ("In", false) => Ok(Expression::In(key, values.into_iter().collect())),
        ("NotIn", false) => Ok(Expression::NotIn(key, values.into_iter().collect())),
        ("Exists", true) => Ok(Expression::Exists(key)),
        ("DoesNotExist", true) => Ok(Expression::DoesNotExist(key)),
        _ => Err(format!("{operator:?} on {key:?}: use In or NotIn with values, Exists or DoesNotExist without")),
    };
    labels.chain(selectors.match_expressions.iter().cloned().map(expression)).collect()
}
