//! Lists that come in pages. A list is returned whole or not at all, since a part could give a wrong answer (A105).

use std::collections::BTreeSet;

use http::Method;
use http::header::LINK;
use konfidence_sdk::registry::{Location, RegistryError};
use reqwest::Url;
use serde_json::Value;

use super::HttpRegistry;
use super::answer::status_of;
use super::api::call;

/// Number of tags that are asked for at once. ECR refuses more.
const PAGE_SIZE: usize = 1000;
/// Every limit that a registry is known to set on a page is a multiple of this.
const ROUND: usize = 10;
const MAX_PAGES: usize = 2000;
const MAX_BYTES: u64 = 16 << 20;

type Result<T> = std::result::Result<T, RegistryError>;

/// The reading of one list, within the limits.
pub(super) struct Pages<'a> {
    registry: &'a HttpRegistry,
    at: &'a Location,
    /// The member of a page that holds its elements.
    key: &'static str,
    requests: usize,
    bytes_read: u64,
}

impl<'a> Pages<'a> {
    pub(super) fn new(registry: &'a HttpRegistry, at: &'a Location, key: &'static str) -> Self {
        Self { registry, at, key, requests: 0, bytes_read: 0 }
    }

    /// Returns the elements of the page at `rest` and of all that it links to.
    pub(super) async fn linked(&mut self, rest: &str) -> Result<Vec<Value>> {
        let key = self.key;
        let too_long = format!("the list of {key} has more than {MAX_PAGES} pages or {} MiB", MAX_BYTES >> 20);
        let (mut all, mut next) = (Vec::new(), None);
        while self.requests < MAX_PAGES {
            let mut page = call(Method::GET, self.at, rest)?;
            if let Some(next) = next.as_ref() {
                page.url = continuation(&page.url, next);
            }
            let asked = page.url.clone();
            let answer = self.registry.exchange(self.at, page).await?;
            let links = answer.response.headers().get_all(LINK).iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
            let link = next_link(&links.collect::<Vec<_>>().join(",")).map(|link| asked.join(link)).transpose();
            let link = link.map_err(|_| RegistryError::invalid("the header Link of a list is no URL"))?;
            if link.is_some() && link == next {
                return Err(RegistryError::invalid(format_args!("a page of the list of {key} links to itself")));
            }
            let bytes = answer.bytes(MAX_BYTES - self.bytes_read, &too_long).await?;
            (self.requests, self.bytes_read, next) = (self.requests + 1, self.bytes_read + bytes.len() as u64, link);
            let page = serde_json::from_slice::<Value>(&bytes).ok().filter(|page| page["errors"][0].is_null());
            match page.and_then(|mut it| Some(it.as_object_mut()?.remove(key))) {
                Some(Some(Value::Array(elements))) => all.extend(elements),
                Some(Some(Value::Null) | None) => {}
                _ => return Err(RegistryError::invalid(format_args!("the registry's answer is no list of {key}"))),
            }
            if next.is_none() {
                return Ok(all);
            }
        }
        Err(RegistryError::invalid(too_long))
    }

    async fn tags_at(&mut self, query: &str) -> Result<Vec<String>> {
        let tags = self.linked(&format!("tags/list{query}")).await?;
        Ok(tags.into_iter().filter_map(|tag| serde_json::from_value(tag).ok()).collect())
    }

    /// Returns all tags. A registry need not send `Link`, so after a page that looks full the next is asked for.
    pub(super) async fn tags(mut self) -> Result<Vec<String>> {
        let (mut all, mut query) = (BTreeSet::new(), format!("?n={PAGE_SIZE}"));
        loop {
            let (known, requests_before) = (all.len(), self.requests);
            let page = match self.tags_at(&query).await {
                Err(error) if status_of(&error).is_some_and(|status| status != 403) => break,
                Err(RegistryError::NotFound) if known > 0 => break,
                page => page?,
            };
            let looks_full = page.len().is_multiple_of(ROUND) && self.requests == requests_before + 1;
            let next = page.last().filter(|_| looks_full).map(|last| format!("?n={PAGE_SIZE}&last={last}"));
            all.extend(page);
            match next {
                None => return Ok(all.into_iter().collect()),
                Some(_) if all.len() == known => break,
                Some(next) => query = next,
            }
        }
        // The registry refuses or ignores the parameters.
        all.extend(self.tags_at("").await?);
        Ok(all.into_iter().collect())
    }
}

/// Returns the URL of a further page. Behind a proxy, a registry names a host that only the proxy knows, so of a link to
/// another host only the query counts.
fn continuation(first: &Url, link: &Url) -> Url {
    let mut url = if link.origin() == first.origin() { link } else { first }.clone();
    url.set_query(link.query());
    url
}

/// Returns the target of the link with the relation `next`, or else of one without a relation.
fn next_link(header: &str) -> Option<&str> {
    let links: Vec<_> = if header.contains('<') {
        header.split('<').skip(1).map(|link| link.split_once(['>', ' ']).unwrap_or((link, ""))).collect()
    } else {
        header.split(',').map(|link| link.split_once(';').unwrap_or((link, ""))).collect()
    };
    let is_next = |parameters: &str| {
        let mut pairs = parameters.split(';').filter_map(|parameter| parameter.split_once('='));
        let (_, relations) = pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case("rel"))?;
        Some(relations.split(['"', '\'', ' ', '\t', ',']).any(|relation| relation.eq_ignore_ascii_case("next")))
    };
    let find = |wanted| links.iter().find(|(target, parameters)| !target.is_empty() && is_next(parameters) == wanted);
    find(Some(true)).or_else(|| find(None)).map(|(target, _)| target.trim())
}

#[cfg(test)]
mod tests {
    use super::next_link;

    #[test]
    fn a105_a_link_is_read_in_every_spelling() {
        for header in [
            "</b>; rel=\"next\"",
            "</b>;REL=Next",
            "</b>; title=\"more\"; rel = 'last next'",
            "</a>; rel=prev, </b>; rel=next, </c>; rel=last",
            "/b; rel=\"next\"",
            "</b>",
        ] {
            assert_eq!(next_link(header), Some("/b"), "{header}");
        }
        assert_eq!(next_link("").or(next_link("</a>; rel=\"prev\"")), None);
    }
}
