//! Dialogs: what an action will do, and the form that sends it (W64).

use std::fmt::Write;

use maud::{Markup, html};
use serde_json::{Value, json};

use super::icons::icon;
use super::parts::{BLOCKED, DIALOG, Look, here};
use super::text::sentence;
use crate::act::{Action, Can};
use crate::problem::Answer;
use crate::read::Call;

pub(super) struct Dialog {
    title: String,
    lead: String,
    body: Markup,
    submit: Option<Submit>,
    /// A button that leads to the opposite decision.
    alternative: Markup,
    /// Why its action is not possible.
    refusal: Option<String>,
}

struct Submit {
    label: String,
    path: String,
    /// The `etag` of what the dialog shows. The script keeps the one that it was opened with.
    tag: Option<String>,
    /// The fields of the body that the user does not type.
    fixed: Value,
    /// What is announced afterwards.
    done: String,
    /// The dialog of the step that is still needed then.
    next: Option<String>,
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
            submit: None,
            alternative: html! {},
            refusal: None,
        }
    }

    /// Returns the dialog for a link whose object is gone.
    pub(super) fn gone(what: &str) -> Self {
        Self { refusal: Some(format!("{what} does not exist any more")), ..Self::new("Nothing to decide", "") }
    }

    pub(super) fn body(self, body: Markup) -> Self {
        Self { body, ..self }
    }

    pub(super) fn alternative(self, alternative: Markup) -> Self {
        Self { alternative, ..self }
    }

    /// Returns whether its action is possible.
    pub(super) fn can(&self) -> Can {
        self.refusal.as_ref().map_or_else(Can::yes, Can::not)
    }

    /// Adds the button that sends `action` on the condition of `tag`, if the user can do that.
    pub(super) async fn sending(self, call: &Call, label: &str, action: &Action, tag: Option<String>) -> Answer<Self> {
        Ok(self.predicted(label, action, tag, action.can(call).await?))
    }

    pub(super) fn predicted(self, label: &str, action: &Action, tag: Option<String>, can: Can) -> Self {
        let done = format!("Done: {}", self.title);
        let submit = Submit {
            label: label.to_owned(),
            path: action.path(),
            tag,
            fixed: json!({}),
            done,
            next: None,
            then: None,
        };
        Self { submit: Some(submit), refusal: can.because, ..self }
    }

    pub(super) fn fixed(mut self, fixed: Value) -> Self {
        self.submit = self.submit.map(|submit| Submit { fixed, ..submit });
        self
    }

    /// Announces `done` afterwards, and offers the dialog at `next`.
    pub(super) fn unfinished(mut self, done: String, next: String) -> Self {
        self.submit = self.submit.map(|submit| Submit { done, next: Some(next), ..submit });
        self
    }

    /// Leaves the page afterwards. A path that ends with `/` is completed with the name of the created object.
    pub(super) fn then(mut self, path: String) -> Self {
        self.submit = self.submit.map(|submit| Submit { then: Some(path), ..submit });
        self
    }

    pub(super) fn show(&self, call: &Call) -> Markup {
        let (back, submit) = (here(call, &[]), self.submit.as_ref());
        let subject = DIALOG.map(|name| call.parameter(name));
        html! {
            dialog open aria-labelledby="question" data-subject=(ascii(&json!(subject))) data-back=(back)
                data-etag=[submit.and_then(|it| it.tag.as_ref())] {
                header {
                    div.row {
                        h2 #question { (self.title) }
                        a.button.quiet.end href=(back) data-opens aria-label="Close" { (icon("close")) }
                    }
                    p.dim { (self.lead) }
                }
                form #decision .stack tabindex="0" aria-label="Details" action=(call.path) data-post=[submit.map(|it| &it.path)]
                    data-fixed=[submit.map(|it| ascii(&it.fixed))] data-done=[submit.map(|it| &it.done)]
                    data-next=[submit.and_then(|it| it.next.as_ref())] data-then=[submit.and_then(|it| it.then.as_ref())] {
                    (self.body)
                }
                div.outdated.connection data-own {}
                div #refusal .callout.blocked role="alert" hidden[self.refusal.is_none()] {
                    (BLOCKED.shape())
                    div { @if let Some(refusal) = &self.refusal { (sentence(refusal)) } }
                }
                footer.row.wrap {
                    @if submit.is_some() { span.dim.small { "Recorded as " (call.user.name) } }
                    div.row.wrap.end {
                        a.button href=(back) data-opens { "Cancel" }
                        (self.alternative)
                        @if let Some(submit) = submit {
                            // The script enables it: without the script, nothing could send the form.
                            button.button.primary form="decision" disabled data-allowed[self.refusal.is_none()] { (submit.label) }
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

/// Lists the consequences of an action.
pub(super) fn effects(effects: impl IntoIterator<Item = (Look, Markup)>) -> Markup {
    html! { section { h3 { "What happens" } ul.effects { @for (look, effect) in effects { (look.item(&effect)) } } } }
}

/// Asks for a comment or a reason, under the name that the request has for it.
pub(super) fn note(name: &str, label: &str, is_required: bool) -> Markup {
    html! { div data-key="note" {
        label for="note" { (label) @if !is_required { " " span.dim { "optional" } } }
        textarea #note name=(name) maxlength="1024" required[is_required] autofocus {}
    } }
}
