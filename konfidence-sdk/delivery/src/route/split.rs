//! The rules of a route during a step of a rollout (G40 to G42). A path that both vectors have gets these:
//!
//! | rule | requests | at 0 | in between | at 100 |
//! |---|---|---|---|---|
//! | preview | with the preview header, or the candidate's cookie | candidate | candidate | candidate |
//! | pin | with the active vector's cookie | | active | |
//! | default | all others | active | by weight, and the response sets a cookie | candidate |
//!
//! They are all in the Stage's one route, so a single write moves every Service and ends every pin.

use konfidence_types::delivery::{MAX_RULES, STAGE_HEADER, VECTOR_HEADER};
use konfidence_types::gateway::{BackendRef, Filter, HeaderMatch, HttpRoute, Match, Rule};
use konfidence_types::policy::PREVIEW_HEADER;
use konfidence_types::{PathRewrite, RouteRule};

use super::stored::ids_of;

const COOKIE: &str = "konfidence-vector";

/// One vector of a split.
#[derive(Clone, Copy, Default)]
pub(crate) struct Side<'a> {
    pub(crate) id: &'a str,
    pub(crate) rules: &'a [RouteRule],
}

impl Side<'_> {
    fn same_path(&self, rule: &RouteRule) -> Option<&RouteRule> {
        self.rules.iter().find(|own| own.name == rule.name)
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Split<'a> {
    pub(crate) stage: &'a str,
    pub(crate) namespace: &'a str,
    /// Without rules before a first vector.
    pub(crate) active: Side<'a>,
    pub(crate) candidate: Side<'a>,
    /// The candidate's percentage.
    pub(crate) traffic: i32,
}

impl Split<'_> {
    /// Returns the rules of both vectors for each path whose requests are drawn by weight.
    fn weighted(&self) -> impl Iterator<Item = (&RouteRule, &RouteRule)> {
        let shared = self.candidate.rules.iter().filter_map(|new| Some((self.active.same_path(new)?, new)));
        shared.filter(|_| (1..100).contains(&self.traffic))
    }

    pub(crate) fn has_weights(&self) -> bool {
        self.weighted().next().is_some()
    }

    /// Returns why no route can do this.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let is_shared = |new: &&RouteRule| self.active.rules.iter().any(|old| old.service == new.service);
        if let Some(shared) = self.candidate.rules.iter().find(is_shared).filter(|_| self.has_weights()) {
            return Some(format!("both vectors name Service {}; give each vector Services of its own", shared.service));
        }
        if let Some((_, new)) = self.weighted().find(|(old, new)| old.rewrite != new.rewrite) {
            return Some(format!(
                "the vectors rewrite {} differently; release that change with steps at 0 and 100",
                new.path()
            ));
        }
        let needed = self.rules().len();
        (needed > MAX_RULES).then(|| {
            format!("the steps need {needed} rules, and a route holds {MAX_RULES}; expose at most 5 paths, 4 if they are rewritten, or 8 with steps at 0 and 100 only")
        })
    }

    pub(super) fn rules(&self) -> Vec<Rule> {
        let (active, candidate, mut rules) = (self.active, self.candidate, Vec::new());
        for new in candidate.rules {
            // It comes first, so that it wins over a pin to the active vector.
            let mut preview = self.rule(candidate, new);
            preview.matches = vec![self.matching(new, Some(HeaderMatch::exact(PREVIEW_HEADER, candidate.id)))];
            preview.filters.push(Filter::add_response_header(PREVIEW_HEADER, candidate.id));
            match (active.same_path(new), self.traffic) {
                (None, 0) => rules.push(preview),
                (None, _) => rules.extend([preview, self.rule(candidate, new)]),
                (Some(old), 0) => rules.extend([preview, self.beside(self.rule(active, old), new)]),
                (Some(old), 100..) => rules.extend([preview, self.beside(self.rule(candidate, new), old)]),
                (Some(old), traffic) => {
                    // The Gateway API allows a rule that rewrites the path only one match.
                    if new.rewrite == PathRewrite::Strip {
                        rules.push(preview.clone());
                        preview.matches.clear();
                    }
                    preview.matches.push(self.pinned(candidate, new));
                    let (mut pin, mut drawn) = (self.rule(active, old), self.rule(active, old));
                    pin.matches = vec![self.pinned(active, old)];
                    drawn.filters.retain(|filter| filter.request_header_modifier.is_none());
                    drawn.backend_refs =
                        vec![self.backend(active, old, 100 - traffic), self.backend(candidate, new, traffic)];
                    rules.extend([preview, pin, drawn]);
                }
            }
        }
        rules.extend(
            active.rules.iter().filter(|old| candidate.same_path(old).is_none()).map(|old| self.rule(active, old)),
        );
        rules
    }

    /// Returns the rule that sends all requests of a path to one vector.
    pub(super) fn rule(&self, side: Side<'_>, rule: &RouteRule) -> Rule {
        let mut filters = vec![Filter::set_header(VECTOR_HEADER, side.id)];
        filters.extend((rule.rewrite == PathRewrite::Strip).then(Filter::strip_prefix));
        Rule::new(self.matching(rule, None), filters, vec![self.backend(side, rule, 1)])
    }

    /// Keeps the other vector's backend known to the Gateway (R68).
    fn beside(&self, mut rule: Rule, other: &RouteRule) -> Rule {
        if rule.backend_refs.iter().all(|backend| backend.name != other.service) {
            rule.backend_refs.push(BackendRef::service(self.namespace, &other.service, other.port, 0));
        }
        rule
    }

    fn matching(&self, rule: &RouteRule, header: Option<HeaderMatch>) -> Match {
        let mut matching = Match::header_and_prefix(STAGE_HEADER, self.stage, rule.path());
        matching.headers.extend(header);
        matching
    }

    fn pinned(&self, side: Side<'_>, rule: &RouteRule) -> Match {
        self.matching(rule, Some(HeaderMatch::regex("Cookie", &format!("^(.*; *)?{}(;.*)?$", self.cookie(side)))))
    }

    /// The cookie names the share, so every browser is drawn again when that changes. If those on the candidate stayed,
    /// the shares of all steps would add up beyond the allowance.
    fn cookie(&self, side: Side<'_>) -> String {
        let not = if side.id == self.candidate.id { "" } else { "not-" };
        format!("{COOKIE}={not}{}-{}", self.candidate.id, self.traffic)
    }

    /// Traefik keeps one set of filters for each Service, so all references to a Service must have the same.
    fn backend(&self, side: Side<'_>, rule: &RouteRule, weight: i32) -> BackendRef {
        let mut backend = BackendRef::service(self.namespace, &rule.service, rule.port, weight);
        if self.weighted().any(|(old, new)| [old, new].iter().any(|it| it.service == rule.service)) {
            let cookie = format!("{}; Path=/; HttpOnly; SameSite=Lax", self.cookie(side));
            backend.filters =
                vec![Filter::set_header(VECTOR_HEADER, side.id), Filter::add_response_header("Set-Cookie", &cookie)];
        }
        backend
    }
}

/// Returns whether `route` sends requests without a preview header or a cookie to the vector `id`.
pub(crate) fn has_users(route: &HttpRoute, id: &str) -> bool {
    let mut defaults = route.spec.rules.iter().filter(|rule| rule.matches.iter().any(|it| it.headers.len() <= 1));
    defaults.any(|rule| {
        let of_backends = rule.backend_refs.iter().flat_map(|backend| ids_of(&backend.filters));
        ids_of(&rule.filters).chain(of_backends).any(|named| named == id)
    })
}
