//! What all rules of a stage's route have in common: how they select the stage, and where each stands (R27, R105).

use konfidence_types::delivery::{RouteOptions, RuleOptions, STAGE_HEADER, VECTOR_HEADER};
use konfidence_types::gateway::{BackendRef, Filter, HeaderMatch, Match, Rule};
use konfidence_types::{PathRewrite, RouteRule};
use serde_json::json;

/// One vector in a route.
#[derive(Clone, Copy, Default)]
pub(crate) struct Side<'a> {
    pub(crate) id: &'a str,
    pub(crate) rules: &'a [RouteRule],
    pub(crate) options: Option<&'a RouteOptions>,
}

impl<'a> Side<'a> {
    fn options_of(&self, rule: &RouteRule) -> RuleOptions {
        self.options.and_then(|options| options.get(&rule.name)).cloned().unwrap_or_default()
    }

    pub(super) fn same_path(&self, rule: &RouteRule) -> Option<&'a RouteRule> {
        self.rules.iter().find(|own| own.name == rule.name)
    }
}

#[derive(Clone)]
pub(crate) struct Frame<'a> {
    pub(crate) stage: &'a str,
    /// That of the backends.
    pub(crate) namespace: &'a str,
    /// Empty: the stage header selects the stage.
    pub(crate) hosts: Vec<String>,
    /// The names of the paths, in the positions that they have in the stored route.
    pub(crate) positions: Vec<&'a str>,
}

impl Frame<'_> {
    /// Puts each path where it is now, and new ones behind those. Envoy Gateway names its clusters after positions, and sends
    /// them apart from the routes, so the requests of a rule that moves reach another rule's backend for a moment.
    pub(super) fn arrange<'r>(&self, rules: impl Iterator<Item = &'r RouteRule>) -> Vec<&'r RouteRule> {
        let rules: Vec<_> = rules.collect();
        let kept = self.positions.iter().map(|name| rules.iter().copied().find(|rule| rule.name == *name));
        let new = rules.iter().copied().filter(|rule| !self.positions.contains(&&*rule.name));
        let mut places: Vec<_> = kept.chain(new.map(Some)).collect();
        // A route has no gaps. Filling one from the end moves a single rule.
        while let Some(gap) = places.iter().position(Option::is_none) {
            places.swap_remove(gap);
        }
        places.into_iter().flatten().collect()
    }

    /// Returns the rule that sends all requests of a path to one vector.
    pub(super) fn rule(&self, side: Side<'_>, rule: &RouteRule) -> Rule {
        let mut header = Filter::set_header(VECTOR_HEADER, side.id);
        if let Some(further) = self.further_headers(side, rule) {
            header = with_headers_of(header, further);
        }
        let options = side.options_of(rule);
        let rewrite = Filter::rewrite(rule.rewrite == PathRewrite::Strip, options.hostname);
        let filters = [header].into_iter().chain(rewrite).chain(options.cors.map(Filter::cors)).collect();
        let mut written = Rule::new(self.matching(rule, None), filters, vec![self.backend(rule, 1)]);
        written.timeouts = options.timeout.map(|timeout| json!({"request": timeout}));
        written
    }

    /// Returns the filter that sets the stage header as an edge would, and the rule's own headers (R109).
    pub(super) fn further_headers(&self, side: Side<'_>, rule: &RouteRule) -> Option<Filter> {
        let stage = (!self.hosts.is_empty()).then(|| Filter::set_header(STAGE_HEADER, self.stage));
        let is_ours = |name: &str| [STAGE_HEADER, VECTOR_HEADER].iter().any(|ours| ours.eq_ignore_ascii_case(name));
        let own = side.options_of(rule).headers.into_iter().filter(|(name, _)| !is_ours(name));
        stage.into_iter().chain(own.map(|(name, value)| Filter::set_header(&name, &value))).reduce(with_headers_of)
    }

    pub(super) fn matching(&self, rule: &RouteRule, header: Option<HeaderMatch>) -> Match {
        let mut matching = Match::header_and_prefix(STAGE_HEADER, self.stage, rule.path());
        matching.headers.retain(|_| self.hosts.is_empty());
        matching.headers.extend(header);
        matching
    }

    pub(super) fn backend(&self, rule: &RouteRule, weight: i32) -> BackendRef {
        BackendRef::service(self.namespace, &rule.service, rule.port, weight)
    }
}

/// Joins two filters that set headers, because a rule can have only one.
fn with_headers_of(mut filter: Filter, other: Filter) -> Filter {
    let headers = other.request_header_modifier.into_iter().flat_map(|modifier| modifier.set);
    filter.request_header_modifier.get_or_insert_default().set.extend(headers);
    filter
}
