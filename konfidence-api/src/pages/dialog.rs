//! Dialogs: what an action will do, and the form that sends it (W64).

use std::fmt::Write;

use konfidence_sdk::kernel::Fact;
use maud::{Html, html};
use serde_json::{Value, json};

use super::facts::plain;
use super::icons::icon;
use super::parts::{BLOCKED, DIALOG, FAILED, Look, here, is_blank};
use super::text::sentence;
use crate::act::{Action, Can, Rehearsed};
use crate::problem::Answer;
use crate::read::Call;

pub(super) struct Dialog {
    title: String,
    lead: String,
    body: Html,
    /// What the dry run of its action has found.
    effects: Vec<Fact>,
    remarks: Vec<(Look, Html)>,
    fields: Html,
    /// Whether the effects follow the fields as the user edits them.
    is_previewing: bool,
    submit: Option<Submit>,
    /// A button that leads to the opposite decision.
    alternative: Html,
    can: Can,
}

struct Submit {
    label: String,
    path: String,
    /// The `etag` of what the dialog shows. The script keeps the one that it was opened with.
    tag: Option<String>,
    /// The digest of the effects that the dialog shows, which the script keeps likewise.
    expect: Option<String>,
    /// The fields of the body that the user does not type.
    fixed: Value,
    /// The folder of the page of the object that the action creates, or the page to go to.
    then: Option<String>,
}

impl Dialog {
    /// Returns a dialog without an action.
    pub(super) fn new(title: impl Into<String>, lead: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            lead: lead.into(),
            body: html! {},
            effects: Vec::new(),
            remarks: Vec::new(),
            fields: html! {},
            is_previewing: false,
            submit: None,
            alternative: html! {},
            can: Can::yes(),
        }
    }

    /// Returns the dialog for a link whose object is gone.
    pub(super) fn gone(what: &str) -> Self {
        Self::settled(format!("{what} does not exist any more"))
    }

    pub(super) fn settled(because: String) -> Self {
        Self { can: Can::not(because), ..Self::new("Nothing to decide", "") }
    }

    pub(super) fn body(self, body: Html) -> Self {
        Self { body, ..self }
    }

    pub(super) fn alternative(self, alternative: Html) -> Self {
        Self { alternative, ..self }
    }

    /// Adds sentences that hold in every state, after the effects.
    pub(super) fn noting(mut self, remarks: impl IntoIterator<Item = (Look, Html)>) -> Self {
        self.remarks.extend(remarks);
        self
    }

    /// Adds the inputs, below the effects.
    pub(super) fn asking(self, fields: Html) -> Self {
        Self { fields, ..self }
    }

    /// Makes the script send each edit as the parameter `with`. A refusal is then an effect, which the next edit may mend.
    pub(super) fn previewing(self) -> Self {
        Self { is_previewing: true, ..self }
    }

    /// Adds the effects of `action`, and the button that sends it on the condition of `tag`, if the user can do that.
    pub(super) async fn sending(self, call: &Call, label: &str, action: &Action, tag: Option<String>) -> Answer<Self> {
        Ok(self.rehearsed(label, action, tag, Box::pin(action.rehearse(call)).await?))
    }

    pub(super) fn rehearsed(self, label: &str, action: &Action, tag: Option<String>, rehearsed: Rehearsed) -> Self {
        let Rehearsed { can, effects, expect, .. } = rehearsed;
        let submit = Submit { label: label.to_owned(), path: action.path(), tag, expect, fixed: json!({}), then: None };
        Self { submit: Some(submit), effects, can, ..self }
    }

    pub(super) fn fixed(mut self, fixed: Value) -> Self {
        self.submit = self.submit.map(|submit| Submit { fixed, ..submit });
        self
    }

    /// Leaves the page afterwards. A path that ends with `/` is completed with the name of the created object.
    pub(super) fn then(mut self, path: String) -> Self {
        self.submit = self.submit.map(|submit| Submit { then: Some(path), ..submit });
        self
    }

    pub(super) fn show(&self, call: &Call) -> Html {
        let (back, submit) = (here(call, &[]), self.submit.as_ref());
        let subject = DIALOG.map(|name| call.parameter(name));
        let because = self.can.because.as_ref();
        let (objection, refusal) =
            if self.is_previewing && !self.can.lacks_right { (because, None) } else { (None, because) };
        let items = html! {
            @if let Some(objection) = objection { (FAILED.item(&html! { "This would be refused. " (sentence(objection)) })) }
            @for fact in &self.effects { (effect(fact)) }
            @for (look, remark) in &self.remarks { (look.item(remark)) }
        };
        html! {
            dialog open aria-labelledby="question" data-subject=(ascii(&json!(subject))) data-back=(back)
                data-etag=[submit.and_then(|it| it.tag.as_ref())]
                data-expect=[submit.and_then(|it| it.expect.as_ref()).filter(|_| !self.is_previewing)] {
                header {
                    div.row {
                        h2 #question { (self.title) }
                        a.button.quiet.end href=(back) data-opens aria-label="Close" { (icon("close")) }
                    }
                    p.dim { (self.lead) }
                }
                form #decision .stack tabindex="0" aria-label="Details" action=(call.path) data-post=[submit.map(|it| &it.path)]
                    data-fixed=[submit.map(|it| ascii(&it.fixed))] data-previews[self.is_previewing]
                    data-then=[submit.and_then(|it| it.then.as_ref())] {
                    (self.body)
                    @if !is_blank(&items) { (happens(&items)) }
                    (self.fields)
                }
                div.outdated.connection data-own {}
                div #refusal .callout.blocked role="alert" hidden[refusal.is_none()] {
                    (BLOCKED.shape())
                    div { @if let Some(refusal) = refusal { (sentence(refusal)) } }
                }
                footer.row.wrap {
                    @if submit.is_some() { span.dim.small { "Recorded as " (call.user.name) } }
                    div.row.wrap.end {
                        a.button href=(back) data-opens { "Cancel" }
                        (self.alternative)
                        @if let Some(submit) = submit {
                            // The script enables it: without the script, nothing could send the form.
                            button.button.primary form="decision" disabled data-allowed[refusal.is_none()] { (submit.label) }
                        }
                    }
                }
            }
        }
    }
}

/// Returns JSON of printable ASCII alone, which reaches the script as it is, whatever a page does to invisible characters.
fn ascii(value: &Value) -> String {
    value.to_string().encode_utf16().fold(String::new(), |mut text, unit| {
        let _ = match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') => text.write_char(byte.into()),
            _ => write!(text, "\\u{unit:04x}"),
        };
        text
    })
}

fn happens(items: &Html) -> Html {
    html! { section data-key="effects" { h3 { "What happens" } ul.effects { (items) } } }
}

/// Lists the consequences of an action that are the same in every state.
pub(super) fn effects(effects: impl IntoIterator<Item = (Look, Html)>) -> Html {
    happens(&html! { @for (look, effect) in effects { (look.item(&effect)) } })
}

/// Lists the effects of a dry run.
pub(super) fn outlook(effects: &[Fact]) -> Html {
    html! { @if !effects.is_empty() { ul.effects { @for fact in effects { (effect(fact)) } } } }
}

fn effect(fact: &Fact) -> Html {
    let id = fact.details.get("id").and_then(Value::as_str).unwrap_or_default();
    html! { li.item data-effect={ (fact.topic) " " (id) } {
        (Look::of(fact.state).shape())
        div {
            // A target begins with a name, which keeps its case.
            @if fact.topic == "target" { b { (fact.text) "." } } @else { (sentence(&fact.text)) }
            @for gate in &fact.facts { p.small { (plain(gate)) } }
        }
    } }
}

/// Offers this dialog for other values of the parameter `in`. Each option is a value and its label.
pub(super) fn choices(call: &Call, options: &[(&str, String)], chosen: &str) -> Html {
    let with =
        |value: &str| here(call, &DIALOG.map(|name| (name, if name == "in" { value } else { call.parameter(name) })));
    html! { nav.choices aria-label="Choices" { @for (value, label) in options {
        a href=(with(value)) data-opens aria-current=[(*value == chosen).then_some("true")] { (label) }
    } } }
}

/// Asks for a comment or a reason, under the name that the request has for it.
pub(super) fn note(name: &str, label: &str, is_required: bool) -> Html {
    html! { div data-key="note" {
        label for="note" { (label) @if !is_required { " " span.dim { "optional" } } }
        textarea #note name=(name) maxlength="1024" required[is_required] autofocus {}
    } }
}
