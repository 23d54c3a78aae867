//! The property of all dialogs: what a dry run has announced is what then happens.
//!
//! The test finds the dialogs as a user does, by following links, and sends each kind once, in a seeded order.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use browser::{Api, until};
use serde_json::{Value, json};

use crate::console::support::{Server, shop};

const SEED: u64 = 1;

/// The time in which the controllers would have started what they are to hold.
const GRACE: Duration = Duration::from_millis(500);

/// W139, W140, W141
#[tokio::test]
async fn each_dialog_of_the_demo_does_what_it_announced() {
    let server = Server::demo().await;
    let expected = "flows/approve flows/promote flows/reject flows/release flows/resume flows/retry flows/suspend \
                    pipeline/approve pipeline/edit pipeline/new pipeline/promote pipeline/reject pipeline/withdraw \
                    plans/resume plans/start plans/suspend runs/approve runs/cancel runs/resume runs/skip runs/suspend runs/unskip \
                    stages/freeze stages/override stages/retry stages/rollback stages/unfreeze templates/refresh templates/resume templates/suspend";
    send_all(&server.api(), expected).await;
}

/// W139
#[tokio::test]
async fn each_dialog_of_an_app_does_what_it_announced() {
    let home = tempfile::tempdir().unwrap();
    let (_shop, console) = shop(home.path(), 5).await;
    send_all(
        &Api::new(&console),
        "apps/approve apps/freeze apps/reject apps/retry apps/rollback apps/unfreeze versions/approve",
    )
    .await;
}

/// Sends dialogs until no new kind can be sent. Those of `expected` have to be among them.
async fn send_all(api: &Api, expected: &str) {
    let (mut sent, mut starts) = (BTreeSet::new(), 0);
    // These leave nothing for the other dialogs of their object to act on.
    for postponed in [&["cancel", "reject", "withdraw"][..], &[]] {
        loop {
            let before = sent.len();
            let mut links = dialogs(api).await;
            while let Some(link) = links.pop() {
                let kind = kind_of(&link);
                if !sent.contains(&kind)
                    && !postponed.iter().any(|name| kind.ends_with(name))
                    && let Some(started) = take_turn(api, &link).await
                {
                    starts += started;
                    // A rollout can be paused only for as long as it lasts.
                    if kind == "stages/retry" {
                        let page = link.split('?').next().unwrap();
                        tokio::time::sleep(GRACE).await;
                        links.extend(["continue", "pause"].map(|name| format!("{page}?dialog={name}")));
                    }
                    sent.insert(kind);
                }
            }
            if sent.len() == before {
                break;
            }
        }
    }
    let missing: Vec<_> = expected.split(' ').filter(|kind| !sent.contains(*kind)).collect();
    assert!(missing.is_empty() && starts > 0, "{missing:?} are not among {sent:?}, with {starts} starts");
}

/// Returns the links to dialogs on all pages, shuffled.
async fn dialogs(api: &Api) -> Vec<String> {
    let (mut seen, mut pages) = (BTreeSet::new(), vec!["/".to_owned(), "/projects".to_owned()]);
    while let Some(page) = pages.pop() {
        let html = api.send("GET", &page, "").await.text();
        for link in tags(&html, "a").filter_map(|tag| attribute(tag, "href")) {
            let is_ours = link.starts_with("/p/") || link.starts_with("/upgrade/");
            // Only these have buttons that no plain page has.
            let is_followed = !link.contains('?')
                || link.contains("dialog=choose")
                || link.contains("dialog=approve&of=")
                || link.starts_with("/upgrade/runs/") && !link.contains("dialog=");
            if is_ours && seen.insert(link.clone()) && is_followed {
                pages.push(link);
            }
        }
    }
    let mut links: Vec<_> = seen.into_iter().filter(|link| link.contains("dialog=")).collect();
    links.sort_by_cached_key(|link| {
        let mut hasher = DefaultHasher::new();
        // Names of promotions and Preparations differ between runs.
        (SEED, kind_of(link), link.split('?').next()).hash(&mut hasher);
        hasher.finish()
    });
    links.reverse();
    links
}

/// Returns the kind of page and the name of the dialog, such as `flows/approve`.
fn kind_of(link: &str) -> String {
    let folder = link.split(['/', '?']).nth(if link.starts_with("/p/") { 3 } else { 2 }).unwrap();
    let folder = match folder {
        "products" | "orders" | "preparations" | "servings" => "pipeline",
        _ if folder.contains('=') => "project",
        _ => folder,
    };
    format!("{folder}/{}", link.split_once("dialog=").unwrap().1.split('&').next().unwrap())
}

/// Sends a dialog, and checks what follows. Returns the number of releases that have started, or `None` if it cannot be sent.
async fn take_turn(api: &Api, link: &str) -> Option<usize> {
    let project = link.split(['/', '?']).nth(2).unwrap();
    let (announced, is_one_of_several, was_there, answer) = loop {
        let Request { path, headers, body, announced, is_one_of_several } = Request::of(api, link).await?;
        let mut was_there = false;
        for target in ids(&announced, "target") {
            was_there |= has_arrived(api, project, target).await != Some(false);
        }
        let client = headers.iter().fold(api.clone(), |api, (name, value)| api.with(name, value));
        let reply = client.post(path.strip_prefix("/konfidence/v1").unwrap(), "", body).await;
        // The controllers may still be busy with the turn before.
        if reply.status != 412 {
            assert_eq!(reply.status, 200, "{link}: {}", reply.text());
            break (announced, is_one_of_several, was_there, reply.json());
        }
        println!("{link}: {}", reply.text());
        tokio::time::sleep(GRACE).await;
    };
    println!("{link}: {announced:?}: {}", answer["message"]);
    let effects = answer["effects"].as_array().unwrap();
    let words = |effect: &Value| {
        [&effect["topic"], &effect["details"]["id"]].map(|it| it.as_str().unwrap_or_default()).join(" ")
    };
    // Among several releases, the label of a box stands for its target.
    let is_shown = |effect: &&Value| effect["topic"] != "target" || !is_one_of_several;
    assert_eq!(binding(effects.iter().filter(is_shown).map(words)), announced, "{link}: {answer:#}");
    let says_done = answer["message"].as_str().unwrap().starts_with("Done");
    assert_eq!(says_done, ids(&announced, "wait").count() == 0 && answer["repeated"] == false, "{link}: {answer:#}");

    for start in ids(&announced, "start") {
        let has_started = async || has_arrived(api, project, start).await != Some(false);
        until(async || has_started().await.then_some(()).ok_or_else(|| format!("{link}: {start} has not started")))
            .await;
    }
    if !was_there && effects.iter().any(|effect| effect["topic"] == "wait" && effect["state"] == "Blocked") {
        tokio::time::sleep(GRACE).await;
        for target in ids(&announced, "target") {
            assert_eq!(has_arrived(api, project, target).await, Some(false), "{link}: {target} was to wait");
        }
    }
    Some(ids(&announced, "start").count())
}

/// Returns whether a Stage or an Order has the version of `id`; `None` for anything else.
async fn has_arrived(api: &Api, project: &str, id: &str) -> Option<bool> {
    let (place, version) = id.split_once(' ')?;
    Some(match place.split_once('/')? {
        ("Run", _) => return None,
        ("Order", name) => api
            .get(&format!("/projects/{project}/servings/{name}/history"))
            .await
            .text()
            .contains(&format!("\"{version}\"")),
        _ => api.get(&format!("/projects/{project}/stages/{place}")).await.ok()["object"]["spec"]["vector"] == version,
    })
}

fn binding(effects: impl Iterator<Item = String>) -> BTreeSet<String> {
    effects.filter(|effect| !effect.starts_with("note ") && !effect.starts_with("warning ")).collect()
}

fn ids<'a>(effects: &'a BTreeSet<String>, topic: &'a str) -> impl Iterator<Item = &'a str> {
    effects.iter().filter_map(move |effect| effect.strip_prefix(topic)?.strip_prefix(' '))
}

/// What the script would send for a dialog, and what that has shown.
struct Request {
    path: String,
    headers: Vec<(&'static str, String)>,
    body: Value,
    announced: BTreeSet<String>,
    is_one_of_several: bool,
}

impl Request {
    async fn of(api: &Api, link: &str) -> Option<Self> {
        let mut dialog = read(api, link).await?;
        let mut body = filled(&dialog);
        if dialog.contains(" data-previews") {
            let with: Vec<_> = body.to_string().bytes().map(|byte| format!("%{byte:02X}")).collect();
            dialog = read(api, &format!("{link}&with={}", with.concat())).await?;
        }
        let mut path = attribute(tags(&dialog, "form").next()?, "data-post")?;
        let (mut shown, mut subject) = (&*dialog, tags(&dialog, "dialog").next()?);
        // Of several releases, the first that is ticked.
        let is_one_of_several = dialog.contains("each.promotion");
        if is_one_of_several {
            subject = tags(&dialog, "input").find(|tag| tag.contains("each.promotion") && tag.contains(" checked"))?;
            shown = dialog.split_once(subject)?.1.split("each.promotion").next()?;
            path = attribute(subject, "value")?;
            body.as_object_mut()?.extend(attribute(subject, "data-version").map(|it| ("version".into(), it.into())));
        }
        let headers = [("if-match", "data-etag"), ("konfidence-expect", "data-expect")];
        let headers =
            headers.into_iter().filter_map(|(header, name)| Some((header, attribute(subject, name)?))).collect();
        let announced = binding(tags(shown, "li").filter_map(|tag| attribute(tag, "data-effect")));
        Some(Self { path, headers, body, announced, is_one_of_several })
    }
}

/// Returns the dialog of a link, if its button can be pressed.
async fn read(api: &Api, link: &str) -> Option<String> {
    let page = api.send("GET", link, "").await.text();
    let dialog = &page[page.find("<dialog ")?..page.find("</dialog>")?];
    let mut prose = dialog.split("<code>").filter_map(|part| part.rsplit("</code>").next());
    assert!(!prose.any(|text| text.contains(" -m ")), "{link} has a flag outside a command: {dialog}");
    if link.contains("/apps/") {
        let text: String = dialog.split('<').filter_map(|part| Some(part.split_once('>')?.1)).collect();
        let has_number = text.split('#').skip(1).any(|rest| rest.starts_with(|it: char| it.is_ascii_digit()));
        assert!(!has_number && !text.contains("flow"), "{link} speaks of flows or numbers: {text}");
    }
    dialog.contains(" data-allowed").then(|| dialog.to_owned())
}

/// Returns the body of a form whose required fields are filled in.
fn filled(dialog: &str) -> Value {
    let fixed = tags(dialog, "form").find_map(|tag| attribute(tag, "data-fixed")).unwrap();
    let mut body: Value = serde_json::from_str(&fixed).unwrap();
    let value = |tag: &str| attribute(tag, "value").unwrap();
    let mut after = Vec::new();
    for tag in ["input", "textarea", "select"].into_iter().flat_map(|name| tags(dialog, name)) {
        match (attribute(tag, "name").unwrap_or_default().as_str(), tag.contains(" required"), tag.contains(" checked"))
        {
            ("after.order", _, true) => {
                let soak =
                    tags(dialog, "input").find(|it| attribute(it, "name") == Some(format!("soak.{}", value(tag))));
                after.push(json!({"order": value(tag), "soakSeconds": value(soak.unwrap()).parse::<u32>().unwrap()}));
            }
            ("mode", _, true) => body["mode"] = value(tag).into(),
            ("environment", true, _) => {
                body["environment"] = tags(dialog, "option").find_map(|it| attribute(it, "data-key")).into();
            }
            (name, true, _) if !name.contains('.') => body[name] = "trial".into(),
            _ => {}
        }
    }
    // A user names in the comment what the dialog asks for, and nothing else.
    let mut effects = tags(dialog, "li").filter_map(|tag| attribute(tag, "data-effect"));
    if let Some(names) = effects.find_map(|it| Some(it.strip_prefix("warning consent ")?.to_owned())) {
        body[tags(dialog, "textarea").find_map(|tag| attribute(tag, "name")).unwrap()] =
            format!("releases {names}").into();
    }
    if !after.is_empty() {
        body["after"] = after.into();
    }
    body
}

/// Returns the attributes of each element that is called `name`. In text and values, the server escapes `<`, `>` and `"`.
fn tags<'a>(html: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    html.split('<')
        .filter_map(move |part| part.strip_prefix(name).filter(|rest| rest.starts_with(' '))?.split('>').next())
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let value = tag.split_once(&format!(" {name}=\""))?.1.split('"').next()?;
    Some(value.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&"))
}
