//! Chromium, driven as a user drives it: by what the page says.

use std::fs;
use std::os::unix::fs::MetadataExt;

use fantoccini::elements::Element;
use fantoccini::wd::TimeoutConfiguration;
use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use real_apiserver::tools;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Api, Process, TIMEOUT, until};

/// Adds a long table to each part of the open dialog in turn, and returns the parts that then overlap the next box.
const OVERLAPS: &str = r"[...document.querySelectorAll('dialog > form > :is(section, div, fieldset)')].filter((part) => {
    const card = Object.assign(document.createElement('div'), {className: 'card', innerText: 'row\n'.repeat(80)});
    const [end, next] = [part.appendChild(card).getBoundingClientRect().bottom, part.nextElementSibling];
    const [form, footer] = ['dialog > form', 'dialog > footer'].map((it) => document.querySelector(it).getBoundingClientRect());
    const top = next?.getClientRects().length ? next.getBoundingClientRect().top : Infinity;
    const overlaps = end > top + 1 || card.scrollHeight > card.clientHeight + 1 || form.bottom > footer.top + 1;
    card.remove();
    return overlaps;
}).map((part) => part.innerText)";

/// The flags that keep it off the network: no name but this machine's resolves.
const FLAGS: [&str; 9] = [
    "--headless",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--hide-scrollbars",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1",
];

/// Finds the link or button with a text within the first element of a selector that has another text.
const FIND: &str = "const [selector, having, label] = arguments;
    const text = (it) => it.textContent.replace(/\\s+/g, ' ').trim();
    const scope = [...document.querySelectorAll(selector)].find((it) => text(it).includes(having));
    const found = [...scope?.querySelectorAll('a, button, label') ?? []].find((it) => text(it).startsWith(label));
    found?.scrollIntoView({block: 'center', inline: 'center'});
    return found && !found.disabled ? found : null;";

const AUDIT: &str = "const [themes, done] = arguments;
    (async () => {
        const [root, found] = [document.documentElement, []];
        const chosen = root.dataset.theme;
        for (const theme of themes) {
            root.dataset.theme = theme;
            // Only colours differ between the themes.
            const runOnly = theme === themes[0] ? ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] : ['color-contrast'];
            const {violations} = await axe.run({runOnly, preload: false, resultTypes: ['violations']});
            found.push(...violations.flatMap((it) => it.nodes.map((node) => `${theme}: ${it.id}: ${node.html} ${node.failureSummary}`)));
        }
        chosen ? root.dataset.theme = chosen : delete root.dataset.theme;
        if (root.scrollWidth > innerWidth) found.push(`the page is ${root.scrollWidth} px wide in ${innerWidth} px`);
        const loaded = performance.getEntriesByType('resource').map((it) => it.name);
        return found.concat(loaded.filter((url) => !url.startsWith(location.origin + '/')));
    })().then(done, (error) => done([String(error)]));";

/// A browser with one window.
pub struct Browser {
    /// The session of its driver.
    pub client: Client,
    /// For the commands that only Chromium has, and the path of the session there.
    driver: (Api, String),
    _process: Process,
    _profile: TempDir,
}

impl Browser {
    /// Starts it. Without Chromium or its driver, reports that `what` is skipped.
    pub async fn start(what: &str) -> Option<Self> {
        if !tools::has(&["chromium", "chromedriver"], what) {
            return None;
        }
        let profile = TempDir::new().expect("a folder");
        let mut driver = tools::command("chromedriver");
        let mut process =
            Process::start(driver.arg("--port=0").env("TMPDIR", profile.path()).env("TZ", "Europe/Berlin"));
        let url = format!("http://127.0.0.1:{}", process.after("successfully on port ").await.trim_end_matches('.'));
        // Its sandbox refuses to start as root.
        let is_root = fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0);
        let flags: Vec<_> = FLAGS.into_iter().chain(is_root.then_some("--no-sandbox")).collect();
        let capabilities = json!({"goog:chromeOptions": {"args": flags}, "goog:loggingPrefs": {"browser": "ALL"}});
        let mut builder = ClientBuilder::new(HttpConnector::new());
        let client = builder.capabilities(capabilities.as_object().cloned().unwrap_or_default()).connect(&url).await;
        let client = client.unwrap_or_else(|error| panic!("no session: {error}\n{}", process.output()));
        client.update_timeouts(TimeoutConfiguration::new(Some(TIMEOUT), Some(TIMEOUT), None)).await.expect("timeouts");
        let session = format!("/session/{}", client.session_id().await.ok().flatten().expect("a session"));
        let browser = Self { client, driver: (Api::new(&url), session), _process: process, _profile: profile };
        browser.resize(1440, 900).await;
        Some(browser)
    }

    async fn command(&self, path: &str, body: Value) -> Value {
        let (api, session) = &self.driver;
        api.send("POST", &format!("{session}{path}"), body.to_string()).await.ok()["value"].take()
    }

    /// Sends a command of the `DevTools` protocol.
    pub async fn devtools(&self, command: &str, parameters: Value) -> Value {
        self.command("/goog/cdp/execute", json!({"cmd": command, "params": parameters})).await
    }

    /// Sets the size of the page.
    pub async fn resize(&self, width: u32, height: u32) {
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.devtools("Emulation.setDeviceMetricsOverride", size).await;
    }

    /// Sets the theme of the system: `light` or `dark`.
    pub async fn prefer(&self, theme: &str) {
        self.devtools(
            "Emulation.setEmulatedMedia",
            json!({"features": [{"name": "prefers-color-scheme", "value": theme}]}),
        )
        .await;
    }

    /// Loads a page.
    pub async fn open(&self, url: &str) {
        self.client.goto(url).await.unwrap_or_else(|error| panic!("{url}: {error}"));
    }

    /// Returns the path and the query of the page.
    pub async fn location(&self) -> String {
        self.eval("location.pathname + location.search").await.as_str().unwrap_or_default().to_owned()
    }

    /// Returns the value of an expression.
    pub async fn eval(&self, expression: &str) -> Value {
        let value = self.client.execute(&format!("return {expression}"), vec![]).await;
        value.unwrap_or_else(|error| panic!("{expression}: {error}"))
    }

    /// Returns the texts of all elements of a selector as they are shown, each on one line.
    pub async fn texts(&self, selector: &str) -> Vec<String> {
        let script = "return [...document.querySelectorAll(arguments[0])].map((it) => it.innerText.replace(/\\s+/g, ' ').trim())";
        let texts = self.client.execute(script, vec![selector.into()]).await;
        texts.ok().and_then(|texts| serde_json::from_value(texts).ok()).unwrap_or_default()
    }

    /// Waits until one element of a selector shows all of `parts`, and returns its text.
    pub async fn sees(&self, selector: &str, parts: &[&str]) -> String {
        until(async || {
            let texts = self.texts(selector).await;
            match texts.iter().find(|text| parts.iter().all(|part| text.contains(part))) {
                Some(text) => Ok(text.clone()),
                None => Err(format!("no {selector} has {parts:?}: {texts:#?}\nin {:?}", self.texts("body").await)),
            }
        })
        .await
    }

    /// Waits until no element of a selector shows `text`.
    pub async fn misses(&self, selector: &str, text: &str) {
        until(async || match self.texts(selector).await.into_iter().find(|shown| shown.contains(text)) {
            Some(shown) => Err(format!("{selector} still has {text:?}: {shown}")),
            None => Ok(()),
        })
        .await;
    }

    /// Clicks what begins with `label`, in the first element of `selector` that has the text `having`.
    pub async fn click(&self, selector: &str, having: &str, label: &str) {
        until(async || {
            let found = self.client.execute(FIND, vec![selector.into(), having.into(), label.into()]).await;
            let id = found.map_err(|error| error.to_string())?;
            let Some(id) = id.as_object().and_then(|element| element.values().next()?.as_str()) else {
                return Err(format!("no {selector} with {having:?} offers {label:?}: {:?}", self.texts("body").await));
            };
            Element::from_element_id(self.client.clone(), id.to_owned().into())
                .click()
                .await
                .map_err(|it| it.to_string())
        })
        .await;
    }

    /// Checks that long content scrolls in the open dialog, presses its button, and waits until the dialog is gone.
    pub async fn confirm(&self, label: &str) {
        self.sees("dialog footer", &[label]).await;
        assert_eq!(self.eval(OVERLAPS).await, json!([]), "{}", self.location().await);
        self.click("dialog footer", "", label).await;
        self.misses("dialog", "").await;
    }

    /// Returns the first element of a selector, once there is one.
    pub async fn element(&self, selector: &str) -> Element {
        until(async || self.client.find(Locator::Css(selector)).await.map_err(|error| format!("{selector}: {error}")))
            .await
    }

    /// Replaces the text of a field by typing.
    pub async fn fill(&self, selector: &str, text: &str) {
        let field = self.element(selector).await;
        field.clear().await.expect("a field");
        field.send_keys(text).await.expect("a field");
    }

    /// Fails on a finding of axe-core in either theme, a page that is wider than the window, a request to another origin,
    /// a violation of the Content-Security-Policy, and an error of the script (W107).
    pub async fn audit(&self, axe: &str) {
        assert_eq!(self.eval(OVERLAPS).await, json!([]), "{}", self.location().await);
        if self.eval("typeof axe").await == "undefined" {
            self.client.execute(axe, vec![]).await.expect("axe-core loads");
        }
        let findings = self.client.execute_async(AUDIT, vec![json!(["light", "dark"])]).await.expect("axe-core runs");
        assert_eq!(findings, json!([]), "{}: {findings:#}", self.location().await);
        let log = self.command("/se/log", json!({"type": "browser"})).await;
        // Refused requests and interrupted streams are logged too, and tests provoke them.
        let is_error = |entry: &&Value| entry["level"] == "SEVERE" && entry["source"] != "network";
        let errors: Vec<_> = log.as_array().into_iter().flatten().filter(is_error).collect();
        assert!(errors.is_empty(), "{}: {errors:#?}", self.location().await);
    }

    /// Returns a picture of the whole page in PNG, at least `height` high.
    pub async fn screenshot(&self, width: u32, height: u32) -> Vec<u8> {
        self.resize(width, height).await;
        let whole = self.eval("document.querySelector('dialog') ? 0 : document.documentElement.scrollHeight").await;
        self.resize(width, whole.as_u64().and_then(|it| u32::try_from(it).ok()).unwrap_or(0).max(height)).await;
        self.client.screenshot().await.expect("a screenshot")
    }
}
