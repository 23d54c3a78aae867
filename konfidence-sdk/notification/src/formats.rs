//! A message as each receiver takes it (N6). Texts stand only in fields that neither format nor mention.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::outgoing::{Destination, Request};
use konfidence_types::notification::{Message, Notice, Occasion, Receiver};
use serde_json::{Value, json};
use sha2::Sha256;

/// The beginning of the id of a sample.
pub(super) const TEST_ID: &str = "test_";
/// Maximum number of notices in a digest for people.
const MAX_LISTED: usize = 10;
/// Maximum size of the notices of one message. Webhooks should stay below 20 kB, and Teams takes 28.
const MAX_BYTES: usize = 17_000;
/// What a format adds to a notice at most, besides its page once more in a link.
const OVERHEAD: usize = 400;
/// What it adds to a link to the changes.
const LINK_OVERHEAD: usize = 80;
/// How long a receiver may take. Standard Webhooks recommends 15 to 30 seconds.
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

/// Returns how many of the first notices fit into one message.
pub(super) fn fitting(notices: &[Notice], is_for_people: bool) -> usize {
    let sizes = notices.iter().scan(0, |bytes, notice| {
        *bytes += json!(notice).to_string().len() + notice.page.len().max(notice.pull_request.len()) + OVERHEAD;
        *bytes += notice.changes.len() * LINK_OVERHEAD;
        (*bytes <= MAX_BYTES).then_some(())
    });
    sizes.take(if is_for_people { MAX_LISTED } else { usize::MAX }).count()
}

/// The content of a Notifier's Secret.
pub(super) struct Address {
    receiver: Receiver,
    url: String,
    signer: Option<Hmac<Sha256>>,
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Address").finish_non_exhaustive()
    }
}

impl Address {
    /// Reads a Secret, or says what it lacks.
    pub(super) fn of(receiver: Receiver, secret: Option<&Secret>) -> Result<Self, &'static str> {
        let secret = secret.ok_or("does not exist; create it with the key url")?;
        let text = |key: &str| {
            let stored = secret.data.as_ref().and_then(|data| Some(&*data.get(key)?.0));
            let bytes = stored.or_else(|| Some(secret.string_data.as_ref()?.get(key)?.as_bytes()))?;
            Some(konfidence_sdk_core::text::decode(bytes).ok()?.trim().to_owned())
        };
        let url = text("url").filter(|url| !url.is_empty()).ok_or("has no key url; add the URL of the receiver")?;
        let has_scheme =
            url.split_once("://").is_some_and(|it| matches!(&*it.0.to_ascii_lowercase(), "https" | "http"));
        if !has_scheme || url.contains(char::is_whitespace) {
            return Err("has no URL in its key url; write one that begins with https://, without quotes or spaces");
        }
        let key = text("signingSecret").and_then(|key| BASE64_STANDARD.decode(key.trim_start_matches("whsec_")).ok());
        let signer = key.filter(|key| (24..=64).contains(&key.len())).and_then(|key| Hmac::new_from_slice(&key).ok());
        if receiver == Receiver::Webhook && signer.is_none() {
            return Err(
                "needs the key signingSecret: whsec_ and 24 to 64 bytes in base64, as from `echo whsec_$(openssl rand -base64 32)`",
            );
        }
        Ok(Self { receiver, url, signer })
    }

    pub(super) fn request(&self, project: &str, message: &Message, console: Option<&str>, now: Timestamp) -> Request {
        let link = |notice: &Notice| match &*notice.pull_request {
            "" => console.map(|console| format!("{console}{}", notice.page)),
            url => Some(url.to_owned()),
        };
        let body = match self.receiver {
            Receiver::Slack => slack(project, message, &link),
            Receiver::Teams => teams(project, message, &link),
            _ => webhook(project, message, &link),
        };
        let (body, time, mut request) =
            (body.to_string(), now.as_second().to_string(), Request::to(Destination::Url(self.url.clone())));
        request.headers = vec![("content-type", "application/json".into()), ("webhook-id", message.id.clone())];
        if let Some(signer) = self.signer.clone() {
            let signature = BASE64_STANDARD
                .encode(signer.chain_update(format!("{}.{time}.{body}", message.id)).finalize().into_bytes());
            request.headers.extend([("webhook-timestamp", time), ("webhook-signature", format!("v1,{signature}"))]);
        }
        (request.body, request.timeout) = (Some(body), TIMEOUT);
        request
    }
}

type Link<'a> = &'a dyn Fn(&Notice) -> Option<String>;

/// Returns the label and the URL of each link of a notice for people.
fn links(notice: &Notice, link: Link<'_>) -> Vec<(String, String)> {
    let label = if notice.event == Occasion::NeedsApproval { "Review" } else { "Open" };
    let changes = notice.changes.iter().zip(1..).map(|(url, number)| {
        (if notice.changes.len() == 1 { "Changes".into() } else { format!("Changes {number}") }, url.clone())
    });
    link(notice).map(|url| (label.to_owned(), url)).into_iter().chain(changes).collect()
}

fn footer(project: &str, message: &Message) -> String {
    let more = if message.omitted > 0 { format!("And {} more. ", message.omitted) } else { String::new() };
    format!("{more}Konfidence, project {project}, {}", message.id)
}

fn slack(project: &str, message: &Message, link: Link<'_>) -> Value {
    let plain = |text: &str| json!({"type": "plain_text", "text": text.trim(), "emoji": false});
    let mut blocks = Vec::new();
    for notice in &message.notices {
        blocks.push(json!({"type": "section", "text": plain(&format!("{}\n{}", notice.title, notice.detail))}));
        // A button would need an app that answers its clicks.
        let element = |(label, url): (String, String)| json!({"type": "mrkdwn", "verbatim": true, "text": format!("<{}|{label}>", escape(&url))});
        let elements: Vec<_> = links(notice, link).into_iter().map(element).collect();
        blocks.extend((!elements.is_empty()).then(|| json!({"type": "context", "elements": elements})));
    }
    blocks.push(json!({"type": "context", "elements": [plain(&footer(project, message))]}));
    let summary = message.notices.iter().min_by_key(|notice| notice.event).map(|notice| escape(&notice.title));
    json!({"text": summary, "mrkdwn": false, "unfurl_links": false, "blocks": blocks})
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn teams(project: &str, message: &Message, link: Link<'_>) -> Value {
    // A `TextRun` renders no Markdown, but it does expand `{{DATE(…)}}`.
    let row = |text: &str, weight| json!({"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": text.replace("{{", "{ {"), "weight": weight}]});
    let mut body = Vec::new();
    for notice in &message.notices {
        body.push(row(&notice.title, "Bolder"));
        body.extend((!notice.detail.is_empty()).then(|| row(&notice.detail, "Default")));
        let action = |(label, url): (String, String)| json!({"type": "Action.OpenUrl", "title": label, "url": url});
        let actions: Vec<_> = links(notice, link).into_iter().map(action).collect();
        body.extend((!actions.is_empty()).then(|| json!({"type": "ActionSet", "actions": actions})));
    }
    body.push(row(&footer(project, message), "Lighter"));
    let content = json!({"type": "AdaptiveCard", "version": "1.4", "body": body});
    json!({"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": null, "content": content}]})
}

fn webhook(project: &str, message: &Message, link: Link<'_>) -> Value {
    let notices = message.notices.iter().map(|notice| {
        let mut shown = json!(notice);
        shown["link"] = link(notice).into();
        shown
    });
    json!({
        "type": if message.id.starts_with(TEST_ID) { "konfidence.test" } else { "konfidence.notices" },
        "timestamp": message.notices.last().and_then(|notice| notice.time.as_ref()),
        "data": {"project": project, "notices": notices.collect::<Value>(), "omitted": message.omitted},
    })
}
