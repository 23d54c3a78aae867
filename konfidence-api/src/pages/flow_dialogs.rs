//! The dialogs of a flow. Each shows the dry run of what it sends (W143).

use std::collections::BTreeSet;

use konfidence_sdk::project::versions::internal::version_in;
use konfidence_sdk::types::{SourceRef, VectorPromotion, condition, condition_type};
use konfidence_sdk::{ResourceExt, json};
use konfidence_sdk_core::policy::has_gone_back;
use konfidence_sdk_core::promotion::{Phase, conditions_of, is_version};
use maud::{Html, html};

use super::dialog::{Dialog, note};
use super::differences::Differences;
use super::findings::Consent;
use super::flow_parts::{end_state, marks};
use super::links::end_name;
use super::parts::{BLOCKED, FAILED, NOTE, Opener, PAUSED, here};
use super::reviews;
use super::text::{at, reference, sentence};
use crate::act::{Action, Operation};
use crate::digest::digest;
use crate::problem::Answer;
use crate::read::{Call, Flow, flow_tag, git_stages, tag};

pub(super) async fn dialog(call: &Call, flow: &Flow) -> Answer<Option<Dialog>> {
    let of = call.parameter("of");
    let promotion = flow.snapshot.members().find(|promotion| promotion.name_any() == of);
    Ok(Some(match (call.parameter("dialog"), promotion) {
        ("approve", Some(promotion)) => approve(call, flow, promotion).await?,
        ("reject", Some(promotion)) => reject(call, flow, promotion).await?,
        ("retry", Some(promotion)) => retry(call, flow, promotion).await?,
        ("approve" | "reject" | "retry", None) => Dialog::gone(&format!("the promotion {of}")),
        ("promote", _) if !of.trim().is_empty() => promote(call, flow, of.trim()).await?,
        ("choose" | "promote", _) => choose(call, flow),
        (name @ ("release" | "suspend" | "resume"), _) => steer(call, flow, name).await?,
        _ => return Ok(None),
    }))
}

/// Names a promotion with its target. That of an app is known by its version, and any other by its number.
fn subject(flow: &Flow, promotion: &VectorPromotion) -> String {
    let spec = &promotion.spec;
    match flow.app().zip(flow.stage(&target(promotion))) {
        Some((app, stage)) => format!("{app} {} for {}", version_in(stage, &spec.vector), spec.target.landscape),
        None => format!("#{} for {}", spec.sequence, end_name(&target(promotion))),
    }
}

fn target(promotion: &VectorPromotion) -> SourceRef {
    SourceRef::stage(&promotion.spec.target.landscape, &promotion.spec.target.name)
}

/// Shows the whole vector, what it replaces, and the difference. An app has only the difference.
async fn vector(call: &Call, flow: &Flow, vector: &str, target: &SourceRef, consent: &Consent) -> Answer<Html> {
    let differences = Differences::of(call).await?;
    let (source, replaced) = (&flow.config.spec.source, flow.stage(target).map_or("", |stage| &stage.spec.vector));
    if flow.app().is_some() {
        return Ok(differences.section(replaced, vector));
    }
    let (in_source, (_, look, state)) = (flow.summary.source_vector.as_deref(), end_state(flow, source, call.now()));
    let upstream = flow.stage(source);
    let origins = super::origins::read(call).await?;
    Ok(html! {
        section {
            h3 { "Vector" }
            (reference(vector))
            dl.pairs {
                dt { "Replaces" } dd { (marks(flow).vector(replaced)) }
                dt { "Source" }
                dd {
                    @if upstream.is_some_and(|it| has_gone_back(it, vector)) { (FAILED.line(&html! { (source.name) " has gone back from it" })) }
                    @else if in_source == Some(vector) { (look.line(&html! { (source.name) " has it. " (state) })) }
                    @else { (NOTE.line(&html! { (source.name) " has another vector" })) }
                }
            }
        }
        @if let Some(stage) = flow.stage(target) { (super::origins::section(&origins, stage, vector)) }
        (differences.section(replaced, vector))
        @if let Some(stage) = flow.stage(target) { (differences.of_application(stage, vector, consent)) }
    })
}

async fn approve(call: &Call, flow: &Flow, promotion: &VectorPromotion) -> Answer<Dialog> {
    let (name, spec, comment) = (promotion.name_any(), &promotion.spec, note("comment", "Comment", false));
    let by_name = Action::new(Operation::Approve(String::new()), &call.project, &name);
    let stages = git_stages(call, &call.project).await?;
    let Some(review) = reviews::of(call, &stages, promotion) else {
        let accepting = Operation::ApproveAccepting { comment: String::new(), hash: String::new() };
        let lack = Action::new(accepting, &call.project, &name).lacking(call).await?;
        let consent = lack.map_or(Consent::Offered, Consent::Lacking);
        let title = format!("Approve {}", subject(flow, promotion));
        let dialog = Dialog::new(title, "The approval covers exactly this vector and this target.")
            .body(vector(call, flow, &spec.vector, &target(promotion), &consent).await?)
            .asking(comment);
        return dialog.sending(call, &format!("Approve #{}", spec.sequence), &by_name, Some(tag(promotion))).await;
    };
    // A review compares with what the stage has now, which says nothing about a past release.
    let phase = Phase::of_promotion(promotion);
    if (phase.was_started() || phase.is_terminal()) && !by_name.can(call).await?.allowed {
        return Ok(Dialog::settled(format!(
            "the release of {} no longer waits for approval",
            subject(flow, promotion)
        )));
    }
    let can_reject = Action::new(Operation::Reject(String::new()), &call.project, &name).can(call).await?;
    let dialog = Dialog::new(reviews::question(&review), "The approval covers exactly these versions.")
        .body(reviews::show(call, &review))
        .asking(comment)
        .alternative(Opener::new(call, "Reject", "reject", &name).show(&can_reject));
    let Some(by_version) = reviews::approval(call, &stages, &review) else {
        return dialog.sending(call, "Approve", &by_name, Some(tag(promotion))).await;
    };
    // The code of the review also covers its warnings, so the user has to look again when those change.
    let seen = digest(tag(promotion) + &review.version);
    Ok(dialog.sending(call, "Approve", &by_version, Some(seen)).await?.fixed(json!({"version": review.version})))
}

async fn reject(call: &Call, flow: &Flow, promotion: &VectorPromotion) -> Answer<Dialog> {
    let (spec, is_app) = (&promotion.spec, flow.app().is_some());
    let dialog = Dialog::new(
        format!("Reject {}", subject(flow, promotion)),
        "Everyone in the project sees the reason.",
    )
    .body(html! { @if !is_app { section { h3 { "Vector" } (reference(&spec.vector)) } } })
    .noting([
        (FAILED, html! { b { (end_name(&target(promotion))) } " keeps the version that it has." }),
        (
            NOTE,
            html! { "This version is offered again only if someone retries it. Newer versions are offered as usual." },
        ),
    ])
    .asking(note("reason", "Reason", true));
    let label = if is_app { "Reject".into() } else { format!("Reject #{}", spec.sequence) };
    let action = Action::new(Operation::Reject(String::new()), &call.project, &promotion.name_any());
    dialog.sending(call, &label, &action, Some(tag(promotion))).await
}

async fn retry(call: &Call, flow: &Flow, promotion: &VectorPromotion) -> Answer<Dialog> {
    let (subject, chosen) = (subject(flow, promotion), &promotion.spec.vector);
    let (title, label) = match flow.app() {
        Some(_) => (format!("Offer {subject} again"), "Offer again"),
        None => (format!("Retry {subject}"), "Retry"),
    };
    let shown = vector(call, flow, chosen, &target(promotion), &Consent::NotAsked).await?;
    let dialog = Dialog::new(title, "It has to pass all gates anew.")
        .body(html! { (unconfirmed(call, chosen)) (shown) })
        .asking(note("comment", "Comment", false));
    let action = Action::new(Operation::Retry(String::new()), &call.project, &promotion.name_any());
    dialog.sending(call, label, &action, Some(flow_tag(&flow.snapshot))).await
}

/// Offers the vectors that the target has had, and a field for any other.
fn choose(call: &Call, flow: &Flow) -> Dialog {
    let (marks, mut offered) = (marks(flow), BTreeSet::new());
    let succeeded = flow.promotions().into_iter().filter(|it| Phase::of_promotion(it) == Phase::Succeeded);
    let earlier: Vec<_> = succeeded.filter(|promotion| offered.insert(&promotion.spec.vector)).collect();
    let body = html! {
        section {
            h3 { "Earlier vectors" }
            @if earlier.is_empty() { p.dim { "No promotion of this flow has succeeded yet." } }
            @else { div.card { ul.items { @for promotion in earlier {
                @let vector = &promotion.spec.vector;
                li.row.wrap {
                    div.grow {
                        (marks.vector(vector))
                        p.dim.small {
                            "#" (promotion.spec.sequence)
                            @if let Some(ended) = condition(conditions_of(promotion), condition_type::SUCCEEDED) {
                                ", " (at(ended.last_transition_time.0))
                            }
                            @if flow.summary.target_vector.as_ref() == Some(vector) { ", the present one" }
                        }
                    }
                    a.button href=(here(call, &[("dialog", "promote"), ("of", vector)])) data-opens {
                        "Review…" span.unseen { " #" (promotion.spec.sequence) }
                    }
                }
            } } } }
        }
        div {
            label for="vector" { "Any other " span.dim { "a version, or a whole vector" } }
            input type="hidden" name="dialog" value="promote";
            div.row { input #vector name="of" required autocomplete="off"; button.button { "Review…" } }
        }
    };
    Dialog::new("Promote another vector", "To roll back, choose an earlier one. The next step shows what changes.")
        .body(body)
}

async fn promote(call: &Call, flow: &Flow, text: &str) -> Answer<Dialog> {
    let resolved = if is_version(text) {
        call.service.project(&call.project).resolve_vector(&call.name, text).await.ok()
    } else {
        None
    };
    // A version that does not resolve stays as it is, and the prediction says why.
    let vector = resolved.map_or_else(|| text.to_owned(), |resolved| resolved.vector);
    let ([_, target], action) =
        (flow.ends(), Action::new(Operation::Promote(vector.clone(), String::new()), &call.project, &flow.name));
    let shown = self::vector(call, flow, &vector, &target, &Consent::NotAsked).await?;
    let dialog = Dialog::new(format!("Promote to {}", end_name(&target)), "It has to pass the usual gates.")
        .body(html! { (unconfirmed(call, &vector)) (shown) })
        .asking(note("reason", "Reason", false));
    Ok(dialog.sending(call, "Promote", &action, Some(flow_tag(&flow.snapshot))).await?.fixed(json!({"vector": vector})))
}

/// Asks the user to confirm a vector that its registry has not shown. The form cannot be sent without that.
fn unconfirmed(call: &Call, vector: &str) -> Html {
    html! { @if let Some(why) = call.service.registries.doubt(call, vector) {
        div data-key="doubt" { (BLOCKED.callout(&html! {
            div.lead { "This vector may not exist." }
            div { (sentence(&why)) }
            label.row.choice { input type="checkbox" name="confirm.vector" required; "Promote it anyway" }
        })) }
    } }
}

async fn steer(call: &Call, flow: &Flow, name: &str) -> Answer<Dialog> {
    let [source, target] = flow.ends();
    let (label, of_app, operation) = match name {
        "release" => ("Release", "the hold of", Operation::Release),
        "resume" => ("Resume", "the releases of", Operation::SuspendFlow(false)),
        _ => ("Suspend", "the releases of", Operation::SuspendFlow(true)),
    };
    let subject = flow.app().map_or_else(|| flow.name.clone(), |_| format!("{of_app} {}", end_name(&target)));
    let lead = format!("Releases go from {} to {}.", end_name(&source), end_name(&target));
    let (dialog, action) =
        (Dialog::new(format!("{label} {subject}"), lead), Action::new(operation, &call.project, &flow.name));
    if name == "suspend" {
        let dialog = dialog.noting([
            (PAUSED, html! { "No promotion is " b { "created or started" } " until someone resumes it." }),
            (NOTE, html! { "A promotion that is in progress finishes." }),
        ]);
        return dialog.sending(call, label, &action, None).await;
    }
    let rehearsed = action.rehearse(call).await?;
    let mut body = html! {};
    if let Some(coming) = rehearsed.effects.iter().find_map(|effect| effect.details.get("vector")?.as_str()) {
        body = vector(call, flow, coming, &target, &Consent::NotAsked).await?;
    }
    Ok(dialog.body(body).rehearsed(label, &action, Some(flow_tag(&flow.snapshot)), rehearsed))
}
