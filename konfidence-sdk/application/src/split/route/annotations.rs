//! What the annotations of an Ingress ask of its controller. Those of ingress-nginx are translated (D128).
//!
//! | an annotation that | is |
//! |---|---|
//! | is off, or has its default | ignored |
//! | the Gateway API has | translated |
//! | only tunes the proxy | named in a warning |
//! | protects the application, or is unknown | refused, until `route.without` names it |

use konfidence_types::delivery::{Cors, RuleOptions};

use crate::object::json::{fields, spelling};
use crate::object::{Object, guess};

const NGINX: [&str; 2] = ["nginx.ingress.kubernetes.io/", "ingress.kubernetes.io/"];
const TIMEOUTS: [&str; 3] = ["proxy-connect-timeout", "proxy-read-timeout", "proxy-send-timeout"];
const TRANSLATED: [&str; 10] = [
    "app-root",
    "enable-cors",
    "force-ssl-redirect",
    "permanent-redirect",
    "rewrite-target",
    "ssl-redirect",
    "temporal-redirect",
    "upstream-vhost",
    "use-regex",
    "x-forwarded-prefix",
];
/// Parts of the names of annotations that tune any controller, and keep no request out.
const TUNING: [&str; 27] = [
    "-log",
    "affinity",
    "body-size",
    "buffer",
    "custom-http-errors",
    "default-backend",
    "from-to-www-redirect",
    "hsts",
    "http-to-https",
    "http-version",
    "http2-push",
    "load-balance",
    "next-upstream",
    "opentelemetry",
    "opentracing",
    "redirect-code",
    "router.entrypoints",
    "router.priority",
    "router.tls",
    "server-alias",
    "service-upstream",
    "session-cookie",
    "ssl-ciphers",
    "ssl-redirect",
    "temp-file",
    "timeout",
    "upstream-hash-by",
];
/// The annotations that only adjust another, by the beginning of their names, and those others.
const ADJUSTING: [(&str, &[&str]); 4] = [
    ("auth-response-headers", &["auth-url"]),
    ("canary-", &["canary"]),
    ("limit-burst-multiplier", &["limit-rpm", "limit-rps"]),
    ("modsecurity-", &["enable-modsecurity"]),
];
/// The codes of a redirect that the Gateway API has.
const REDIRECT_CODES: [u16; 5] = [301, 302, 303, 307, 308];
/// The defaults of ingress-nginx.
const CORS_METHODS: &str = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
const CORS_HEADERS: &str =
    "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
const CORS_MAX_AGE: i32 = 1_728_000;

/// The annotations that instruct a controller, with their values.
pub(super) struct Annotations(Vec<(String, String)>);

fn of_nginx(name: &str) -> Option<&str> {
    NGINX.iter().find_map(|prefix| name.strip_prefix(prefix))
}

fn is_off(value: &str) -> bool {
    ["", "0", "false", "null", "off"].iter().any(|off| value.eq_ignore_ascii_case(off))
}

/// Returns whether a snippet of nginx' config does more than to add headers or to choose the status of a limit.
fn may_guard(snippet: &str) -> bool {
    let is_harmless = |line: &str| {
        let directive = line.split_whitespace().next().unwrap_or("#");
        directive.starts_with('#') || ["add_header", "limit_req_status", "more_set_headers"].contains(&directive)
    };
    !snippet.lines().all(is_harmless)
}

impl Annotations {
    pub(super) fn of(ingress: &Object, without: &[String]) -> Self {
        let is_waived =
            |name: &str| without.iter().any(|waived| name == waived || name.ends_with(&format!("/{waived}")));
        let all = fields(&ingress.json()["metadata"]["annotations"]);
        let asking = all.filter(|(name, _)| guess::instructs_ingress_controller(name) && !is_waived(name));
        Self(asking.map(|(name, value)| (name.clone(), spelling(value).trim().to_owned())).collect())
    }

    fn written(&self, wanted: &str) -> Option<&str> {
        self.0.iter().find(|(name, _)| of_nginx(name) == Some(wanted)).map(|(_, value)| value.as_str())
    }

    /// Returns the value of an annotation of ingress-nginx, unless that is off.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.written(name).filter(|value| !is_off(value))
    }

    /// Returns the annotations that no route can express: those that are essential, and the others.
    pub(super) fn untranslated(&self) -> (Vec<String>, Vec<String>) {
        let (mut essential, mut lost) = (Vec::new(), Vec::new());
        for (name, value) in self.0.iter().filter(|(name, value)| !is_off(value) && !self.is_expressed(name, value)) {
            let short = name.rsplit('/').next().unwrap_or(name);
            // Traefik's options for TLS can demand a certificate from each client.
            let is_guard = short.starts_with("auth-") || short == "router.tls.options";
            let is_tuning = TUNING.iter().any(|part| short.contains(part)) && !is_guard;
            if is_tuning || (short.ends_with("-snippet") && of_nginx(name).is_some() && !may_guard(value)) {
                lost.push(short.to_owned());
            } else {
                essential.push(name.clone());
            }
        }
        (essential, lost)
    }

    /// Returns whether the route does what an annotation asks for, which may be nothing.
    fn is_expressed(&self, name: &str, value: &str) -> bool {
        // Every Gateway passes WebSockets on.
        if name.contains("websocket") {
            return true;
        }
        if name == "ingress.pomerium.io/allow_public_unauthenticated_access" {
            return true;
        }
        let Some(name) = of_nginx(name) else { return false };
        if let Some((_, adjusted)) = ADJUSTING.iter().find(|(beginning, _)| name.starts_with(beginning)) {
            // A controller may have ModSecurity on for all, so only an explicit switch turns its snippet off.
            let is_implied = name.starts_with("modsecurity-") && self.written("enable-modsecurity").is_none();
            return !is_implied && adjusted.iter().all(|other| self.get(other).is_none());
        }
        match name {
            "backend-protocol" => value.eq_ignore_ascii_case("http"),
            "allowlist-source-range" | "whitelist-source-range" => {
                value.split(',').any(|range| range.trim() == "0.0.0.0/0")
            }
            "permanent-redirect-code" | "temporal-redirect-code" => redirect_code(value).is_some(),
            _ if TIMEOUTS.contains(&name) => seconds(value).is_some(),
            _ if TRANSLATED.contains(&name) => {
                name == "rewrite-target" || !value.trim_end_matches("$request_uri").contains('$')
            }
            _ => name.starts_with("cors-"),
        }
    }

    pub(super) fn options(&self) -> RuleOptions {
        let mut options = RuleOptions::default();
        // Those of nginx limit a pause, and that of a route the whole request. The factor is that of ingress2gateway.
        let longest = TIMEOUTS.iter().filter_map(|name| seconds(self.get(name)?)).max();
        options.timeout = longest.map(|seconds| format!("{}s", seconds.saturating_mul(10).min(99_999)));
        options.hostname = self.get("upstream-vhost").and_then(|host| host.split(':').next()).map(str::to_lowercase);
        options.headers.extend(self.get("x-forwarded-prefix").map(|path| ("X-Forwarded-Prefix".into(), path.into())));
        options.cors = self.get("enable-cors").map(|_| self.cors());
        options
    }

    fn cors(&self) -> Cors {
        let list = |name: &str, default: &str| {
            let words = self.get(name).unwrap_or(default).split(',').map(str::trim).filter(|word| !word.is_empty());
            words.map(str::to_owned).collect::<Vec<_>>()
        };
        let mut cors = Cors::default();
        cors.allow_origins = list("cors-allow-origin", "*");
        cors.allow_methods = list("cors-allow-methods", CORS_METHODS);
        cors.allow_headers = list("cors-allow-headers", CORS_HEADERS);
        cors.expose_headers = list("cors-expose-headers", "");
        // Browsers send no cookies for the `*` of nginx. A Gateway would answer with the origin itself, and so let them.
        let is_for_all = cors.allow_origins.iter().any(|origin| origin == "*");
        cors.allow_credentials =
            !is_for_all && self.written("cors-allow-credentials").is_none_or(|value| !is_off(value));
        cors.max_age = self.get("cors-max-age").and_then(|age| age.parse().ok()).unwrap_or(CORS_MAX_AGE);
        cors
    }

    /// Returns the address to which all requests are sent instead, and the status for that.
    pub(super) fn redirect(&self) -> Option<(&str, u16)> {
        // nginx answers a rewrite to an address with a redirect.
        let elsewhere = self.get("rewrite-target").filter(|target| target.contains("://") && !target.contains('$'));
        let with_code = |name: &str, default: u16| {
            let code = self.get(&format!("{name}-code")).and_then(redirect_code);
            self.get(name).map(|location| (location, code.unwrap_or(default)))
        };
        let rewritten = elsewhere.map(|location| (location, 302));
        with_code("temporal-redirect", 302).or(rewritten).or(with_code("permanent-redirect", 301))
    }

    pub(super) fn redirects_to_https(&self, has_tls: bool) -> bool {
        self.get("force-ssl-redirect").is_some()
            || (has_tls && self.written("ssl-redirect").is_none_or(|value| !is_off(value)))
    }
}

fn redirect_code(value: &str) -> Option<u16> {
    value.parse().ok().filter(|code| REDIRECT_CODES.contains(code))
}

fn seconds(value: &str) -> Option<u32> {
    value.trim_end_matches('s').parse().ok()
}
