//! The dialogs of a flow. Each says what will happen (W64).

use std::collections::BTreeSet;

use konfidence_sdk::types::{SourceRef, VectorPromotion, annotation, condition, condition_type};
use konfidence_sdk::{ResourceExt, json};
use konfidence_sdk_core::policy::{has_gone_back, is_marked};
use konfidence_sdk_core::promotion::{Overrule, Phase, awaits_source, conditions_of, is_version};
use maud::{Markup, html};

use super::dialog::{Dialog, effects, note};
use super::differences::Differences;
use super::findings::Consent;
use super::flow_parts::{end_state, marks, target_gates};
use super::links::end_name;
use super::parts::{BLOCKED, FAILED, Look, NEXT, NOTE, Opener, PAUSED, SKIPPED, WAITING, here};
use super::reviews;
use super::text::{at, listed, reference, sentence};
use crate::act::{Action, Operation};
use crate::digest::digest;
use crate::problem::Answer;
use crate::read::{Call, Flow, flow_tag, git_stages, tag};

type Effect = (Look, Markup);

pub(super) async fn dialog(call: &Call, flow: &Flow) -> Answer<Option<Dialog>> {
    let of = call.parameter("of");
    let promotion = flow.snapshot.members().find(|promotion| promotion.name_any() == of);
    Ok(Some(match (call.parameter("dialog"), promotion) {
        ("approve", Some(promotion)) => approve(call, flow, promotion).await?,
        ("reject", Some(promotion)) => reject(call, promotion).await?,
        ("retry", Some(promotion)) => {
            let (action, spec) = (Action::new(Operation::Retry, &call.project, of), &promotion.spec);
            let title = format!("Retry #{} for {}", spec.sequence, end_name(&target(promotion)));
            create(call, flow, (&title, "Retry"), &action, &spec.vector, &target(promotion)).await?
        }
        ("approve" | "reject" | "retry", None) => Dialog::gone(&format!("the promotion {of}")),
        ("promote", _) if !of.trim().is_empty() => promote(call, flow, of.trim()).await?,
        ("choose" | "promote", _) => choose(call, flow),
        (name @ ("release" | "suspend" | "resume"), _) => steer(call, flow, name).await?,
        _ => return Ok(None),
    }))
}

fn target(promotion: &VectorPromotion) -> SourceRef {
    SourceRef::stage(&promotion.spec.target.landscape, &promotion.spec.target.name)
}

/// Shows the whole vector, what it replaces, and the difference.
async fn vector(call: &Call, flow: &Flow, vector: &str, target: &SourceRef, consent: &Consent) -> Answer<Markup> {
    let differences = Differences::of(call).await?;
    let (source, replaced) = (&flow.config.spec.source, flow.stage(target).map_or("", |stage| &stage.spec.vector));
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

fn supersedes(flow: &Flow, below: i64) -> Option<Effect> {
    let lower = flow.summary.candidates.iter().filter(|other| other.spec.sequence < below);
    let numbers: Vec<_> = lower.map(|other| format!("#{}", other.spec.sequence)).collect();
    (!numbers.is_empty()).then(|| (SKIPPED, html! { "Its start " b { "supersedes " (listed(&numbers)) } "." }))
}

/// Says which hold begins or ends with a promotion.
fn hold(flow: &Flow, name: &str, overrules: bool) -> Option<Effect> {
    match &flow.summary.hold {
        _ if overrules => Some((
            PAUSED,
            html! {
                "It " b { "holds the flow" } ": the source's present vector is not promoted until you release the hold, or \
                 the source has a new one."
            },
        )),
        Some((holder, overrule)) if holder != name => {
            Some((NEXT, html! { "It " b { "ends the hold" } " by " (overrule.by) "." }))
        }
        _ => None,
    }
}

fn start(flow: &Flow, awaits_source: bool) -> Effect {
    let running = flow.snapshot.members().find(|other| Phase::of_promotion(other) == Phase::InProgress);
    match running {
        _ if flow.config.spec.suspend == Some(true) => {
            (PAUSED, html! { "It starts " b { "when the flow is resumed" } "." })
        }
        _ if flow.stage(&flow.ends()[1]).is_some_and(|stage| is_marked(stage)) => {
            (WAITING, html! { "It starts " b { "once all its gates are open" } "." })
        }
        _ if awaits_source => {
            (WAITING, html! { "It starts " b { "once the source has served it" } " for long enough." })
        }
        Some(running) => {
            (WAITING, html! { "It starts " b { "after #" (running.spec.sequence) } ", which is in progress." })
        }
        None => (NEXT, html! { "It " b { "starts at once" } ": nothing else is in progress." }),
    }
}

async fn approve(call: &Call, flow: &Flow, promotion: &VectorPromotion) -> Answer<Dialog> {
    let (name, spec, target) = (promotion.name_any(), &promotion.spec, target(promotion));
    let consequences = [
        Some(start(flow, awaits_source(promotion))),
        supersedes(flow, spec.sequence),
        hold(flow, &name, Overrule::of(promotion).is_some()),
    ];
    let accepting = Operation::ApproveAccepting { comment: String::new(), hash: String::new() };
    let lack = Action::new(accepting, &call.project, &name).lacking(call).await?;
    let stages = git_stages(call, &call.project).await?;
    let review = reviews::of(call, &stages, promotion);
    let shown = match &review {
        Some(review) => reviews::show(call, review),
        None => vector(call, flow, &spec.vector, &target, &lack.map_or(Consent::Offered, Consent::Lacking)).await?,
    };
    let gates = target_gates(call, flow).await?;
    let gates = gates.as_ref().map_or(&[][..], |gates| gates.of_promotion(&name));
    let body = html! {
        (shown)
        @if !gates.is_empty() { section { h3 { "Gates" } (super::policies::list(gates, None, call.now())) } }
        (effects(consequences.into_iter().flatten()))
        (note("comment", "Comment", false))
    };
    let by_name = Action::new(Operation::Approve(String::new()), &call.project, &name);
    let Some(review) = review else {
        let label = format!("Approve #{}", spec.sequence);
        let title = format!("{label} for {}", end_name(&target));
        let dialog = Dialog::new(title, "The approval covers exactly this vector and this target.");
        return dialog.body(body).sending(call, &label, &by_name, Some(tag(promotion))).await;
    };
    let can_reject = Action::new(Operation::Reject(String::new()), &call.project, &name).can(call).await?;
    let dialog = Dialog::new(reviews::question(&review), "The approval covers exactly these versions.")
        .body(body)
        .alternative(Opener::new(call, "Reject", "reject", &name).show(&can_reject));
    let can = by_name.can(call).await?;
    Ok(match reviews::approval(call, &stages, &review) {
        Some(by_version) => dialog
            .predicted("Approve", &by_version, Some(digest(tag(promotion) + &review.version)), can)
            .fixed(json!({"version": review.version})),
        None => dialog.predicted("Approve", &by_name, Some(tag(promotion)), can),
    })
}

async fn reject(call: &Call, promotion: &VectorPromotion) -> Answer<Dialog> {
    let action = Action::new(Operation::Reject(String::new()), &call.project, &promotion.name_any());
    if let Some(review) = reviews::of(call, &git_stages(call, &call.project).await?, promotion) {
        return reviews::rejection(&review).sending(call, "Reject", &action, Some(tag(promotion))).await;
    }
    let spec = &promotion.spec;
    let body = html! {
        section { h3 { "Vector" } (reference(&spec.vector)) }
        (effects([
            (FAILED, html! { "The promotion " b { "ends" } ", and " (spec.target.name) " keeps its vector." }),
            (NOTE, html! { "This vector is not offered again by itself. You can retry the promotion later." }),
        ]))
        (note("reason", "Reason", true))
    };
    let title = format!("Reject #{} for {}", spec.sequence, end_name(&target(promotion)));
    let dialog = Dialog::new(title, "Everyone who reads the flow sees the reason.").body(body);
    dialog.sending(call, &format!("Reject #{}", spec.sequence), &action, Some(tag(promotion))).await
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
    let title = format!("Promote to {}", end_name(&target));
    Ok(create(call, flow, (&title, "Promote"), &action, &vector, &target).await?.fixed(json!({"vector": vector})))
}

/// Returns the dialog of an action that creates a promotion. Its gates and its hold are those of the object that the
/// operation would create now.
async fn create(
    call: &Call,
    flow: &Flow,
    (title, label): (&str, &str),
    action: &Action,
    chosen: &str,
    target: &SourceRef,
) -> Answer<Dialog> {
    let can = action.can(call).await?;
    let consequences = can.creates.as_ref().map(|created| {
        let has = |name: &str| created["metadata"]["annotations"].get(name).is_some();
        let number = created["spec"]["sequence"].as_i64().unwrap_or_default();
        let gate = match created["spec"]["requireApproval"].as_bool() {
            Some(true) => (BLOCKED, html! { "It becomes #" (number) " and " b { "waits for approval" } "." }),
            _ => start(flow, has(annotation::REQUIRE_SOURCE_ACTIVE)),
        };
        effects(
            [Some(gate), supersedes(flow, number), hold(flow, "", has(annotation::OVERRULES))].into_iter().flatten(),
        )
    });
    let shown = vector(call, flow, chosen, target, &Consent::NotAsked).await?;
    let reason = (call.parameter("dialog") == "promote").then(|| note("reason", "Reason", false));
    let body =
        html! { (unconfirmed(call, chosen)) (shown) (consequences.unwrap_or_default()) (reason.unwrap_or_default()) };
    let gated = can.creates.as_ref().filter(|created| created["spec"]["requireApproval"] == true).map(|created| {
        let name = created["metadata"]["name"].as_str().unwrap_or_default();
        let done = format!("#{} waits for approval.", created["spec"]["sequence"]);
        (done, here(call, &[("dialog", "approve"), ("of", name)]))
    });
    let dialog = Dialog::new(title, "This creates the flow's next promotion.").body(body);
    let dialog = dialog.predicted(label, action, Some(flow_tag(&flow.snapshot)), can);
    Ok(match gated {
        Some((done, approval)) => dialog.unfinished(done, approval),
        None => dialog,
    })
}

/// Asks the user to confirm a vector that its registry has not shown. The form cannot be sent without that.
fn unconfirmed(call: &Call, vector: &str) -> Markup {
    html! { @if let Some(why) = call.service.registries.doubt(call, vector) {
        div data-key="doubt" { (BLOCKED.callout(&html! {
            div.lead { "This vector may not exist." }
            div { (sentence(&why)) }
            label.row.choice { input type="checkbox" name="confirm.vector" required; "Promote it anyway" }
        })) }
    } }
}

async fn steer(call: &Call, flow: &Flow, name: &str) -> Answer<Dialog> {
    let (seen, [source, target]) = (Some(flow_tag(&flow.snapshot)), flow.ends());
    let follows = (NEXT, html! { "The flow " b { "follows " (source.name) " again" } ", through its usual gates." });
    let coming = flow.summary.source_vector.as_ref().filter(|it| flow.summary.target_vector.as_ref() != Some(it));
    let coming = if let Some(coming) = coming {
        vector(call, flow, coming, &target, &Consent::NotAsked).await?
    } else {
        html! {}
    };
    let (label, operation, tag, body) = match name {
        "release" => ("Release", Operation::Release, seen, html! { (coming) (effects([follows])) }),
        "resume" => (
            "Resume",
            Operation::SuspendFlow(false),
            seen,
            html! {
                (coming)
                (effects([follows, (NEXT, html! { "A candidate that has passed its gates " b { "starts at once" } "." })]))
            },
        ),
        _ => (
            "Suspend",
            Operation::SuspendFlow(true),
            None,
            effects([
                (PAUSED, html! { "No promotion is " b { "created or started" } " until the flow is resumed." }),
                (NOTE, html! { "A promotion that is in progress finishes." }),
            ]),
        ),
    };
    let lead = format!("It promotes from {} to {}.", end_name(&source), end_name(&target));
    let dialog = Dialog::new(format!("{label} {}", flow.name), lead).body(body);
    dialog.sending(call, label, &Action::new(operation, &call.project, &flow.name), tag).await
}
