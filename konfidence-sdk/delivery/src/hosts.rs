//! Host names as text: those that a Stage asks for, and the patterns that admit them (R100, R101).

use konfidence_sdk_core::condition::cut;
use konfidence_types::Stage;
use konfidence_types::delivery::annotation;
use kube::ResourceExt;

/// Maximum number of host names of a stage, which is that of an HTTPRoute.
const MAX_HOSTS: usize = 16;

fn words(list: &str) -> impl Iterator<Item = String> {
    let words = list.split(|it: char| it == ',' || it.is_whitespace()).filter(|word| !word.is_empty());
    words.map(|word| word.strip_suffix('.').unwrap_or(word).to_ascii_lowercase())
}

/// Returns the host names that `stage` asks for, or what is wrong with them and the remedy.
pub(crate) fn asked_by(stage: &Stage) -> Result<Vec<String>, String> {
    let Some(list) = stage.annotations().get(annotation::HOSTS) else { return Ok(Vec::new()) };
    let mut hosts = Vec::new();
    for host in words(list) {
        if let Some(fault) = fault(&host) {
            return Err(format!("has {:?}, which {fault}", cut(&host, 80)));
        } else if !hosts.contains(&host) {
            hosts.push(host);
        }
        if hosts.len() > MAX_HOSTS {
            return Err(format!("has more than {MAX_HOSTS} names, and a route holds no more; remove some"));
        }
    }
    // A template that lacks its value must not take the stage off its hosts.
    if hosts.is_empty() { Err("is empty; write a host name, or remove the annotation".into()) } else { Ok(hosts) }
}

fn fault(host: &str) -> Option<&'static str> {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    if host.contains('*') {
        Some("is a wildcard; name each host")
    } else if host.contains([':', '/']) {
        Some("has a scheme, a port or a path; write the name alone, such as shop.example.com")
    } else if !host.is_ascii() {
        Some("has letters outside ASCII; write it in Punycode, with xn--")
    } else if host.len() > 253 || !host.split('.').all(is_label) {
        Some("is no host name; write names such as shop.example.com, separated by commas")
    } else {
        host.rsplit('.').next()?.bytes().all(|it| it.is_ascii_digit()).then_some("is an address; write a host name")
    }
}

/// Returns whether one of `patterns` takes `host`. As on a listener, `*.example.com` takes every name below that one.
pub(crate) fn is_among(host: &str, patterns: &str) -> bool {
    words(patterns).any(|pattern| match pattern.strip_prefix('*') {
        Some(suffix) => suffix.is_empty() || (suffix.starts_with('.') && host.ends_with(suffix)),
        None => pattern == host,
    })
}

/// Returns the host names in the active record of `stage`.
pub(crate) fn recorded(stage: &Stage) -> &[String] {
    let record = stage.active();
    record.map_or(&[], |record| &record.hosts)
}
