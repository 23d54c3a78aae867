//! Steps of the demo, and what must be true after each.

use konfidence_sdk::store::Key;

use crate::failure::Failure;
use crate::get;
use crate::promotions::{approve, reject};

use super::narrator::{Narrator, check, holds, quote};
use super::project::Project;

const LAB: &str = "bakery-lab";
const EU: &str = "bakery-eu";

/// Returns the vector of a version of the menu.
fn menu(version: &str) -> String {
    format!("registry.example/bakery//menu:{version}")
}

/// Runs all chapters, up to the first check that fails.
pub(super) async fn run(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    first_vector(project, narrator).await?;
    three_candidates(project, narrator).await?;
    the_second_is_approved(project, narrator).await?;
    a_second_approval_is_refused(project, narrator).await?;
    the_third_is_approved(project, narrator).await?;
    a_target_is_deleted_and_created_again(project, narrator).await?;
    the_fifth_is_rejected(project, narrator).await?;
    old_promotions_are_cleaned_up(project, narrator).await?;
    the_last_stage(project, narrator).await?;
    the_end(project, narrator).await
}

async fn first_vector(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator
        .chapter("Template menu gets its first vector. Config menu-to-dev promotes it to stage dev at once.")
        .await?;
    publish(project, narrator, "1.0.0").await?;
    project.until_promotion_is("menu-to-dev-1", "Succeeded", &menu("1.0.0")).await?;
    holds("promotion menu-to-dev-1 succeeded")?;
    let dev = project.vector_of(LAB, "dev").await?;
    check("stage dev has the vector of the template", &dev, &menu("1.0.0"))?;
    project.until_promotion_is("dev-to-test-1", "Waiting", &menu("1.0.0")).await?;
    holds("the change of dev created promotion dev-to-test-1, which waits for approval")?;
    explained(project, narrator, "dev-to-test").await
}

async fn three_candidates(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Two more vectors arrive. Each becomes a candidate for stage test.").await?;
    for (version, promotion) in [("1.1.0", "dev-to-test-2"), ("1.2.0", "dev-to-test-3")] {
        publish(project, narrator, version).await?;
        project.until_promotion_is(promotion, "Waiting", &menu(version)).await?;
    }
    let waiting =
        ["dev-to-test-1", "dev-to-test-2", "dev-to-test-3"].map(|name| (name.to_owned(), "Waiting".to_owned()));
    let found = project.promotions_of("dev-to-test").await?;
    check("three candidates wait for stage test", &found, &waiting.to_vec())?;
    explained(project, narrator, "dev-to-test").await
}

async fn the_second_is_approved(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Anna approves the second of the three.").await?;
    narrator.act("konfidence approve dev-to-test-2 -n bakery --as anna").await?;
    approve(&project.as_user("anna").await?, "dev-to-test-2", None).await?;
    project.until_promotion_is("dev-to-test-2", "Succeeded", &menu("1.1.0")).await?;
    let approval = project.promotion("dev-to-test-2").await?.status.and_then(|status| status.approval);
    let by = approval.map(|approval| approval.approved_by);
    check("it ran, and the record says who approved it", &by.as_deref(), &Some("anna"))?;
    let test = project.vector_of(LAB, "test").await?;
    check("stage test has its vector", &test, &menu("1.1.0"))?;
    project.until_promotion_is("dev-to-test-1", "Superseded", &menu("1.0.0")).await?;
    let by = project.promotion("dev-to-test-1").await?.status.and_then(|status| status.superseded_by);
    check("the first is superseded by the second", &by.as_deref(), &Some("dev-to-test-2"))?;
    project.until_promotion_is("dev-to-test-3", "Waiting", &menu("1.2.0")).await?;
    holds("the third keeps its chance")?;
    explained(project, narrator, "dev-to-test").await
}

async fn a_second_approval_is_refused(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Bert approves the same promotion again. That is refused, with the reason.").await?;
    narrator.act("konfidence approve dev-to-test-2 -n bakery --as bert").await?;
    match approve(&project.as_user("bert").await?, "dev-to-test-2", None).await {
        Err(refusal @ Failure::Refused(_)) => quote(format!("error: {refusal}"))?,
        Err(other) => return Err(Failure::Other(format!("expected a refusal, found: {other}"))),
        Ok(_) => return Err(Failure::Other("expected a refusal, and the second approval was accepted".into())),
    }
    let approval = project.promotion("dev-to-test-2").await?.status.and_then(|status| status.approval);
    let by = approval.map(|approval| approval.approved_by);
    check("the record is as it was", &by.as_deref(), &Some("anna"))
}

async fn the_third_is_approved(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Anna approves the third, and it runs.").await?;
    narrator.act("konfidence approve dev-to-test-3 -n bakery --as anna").await?;
    approve(&project.as_user("anna").await?, "dev-to-test-3", None).await?;
    project.until_promotion_is("dev-to-test-3", "Succeeded", &menu("1.2.0")).await?;
    let test = project.vector_of(LAB, "test").await?;
    check("stage test has its vector", &test, &menu("1.2.0"))?;
    explained(project, narrator, "dev-to-test").await
}

async fn a_target_is_deleted_and_created_again(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Stage test is deleted. The next approved promotion is blocked until the stage is back.").await?;
    publish(project, narrator, "1.3.0").await?;
    project.until_promotion_is("dev-to-test-4", "Waiting", &menu("1.3.0")).await?;
    narrator.act(&format!("kubectl delete stage test -n {LAB}")).await?;
    project.delete_stage(LAB, "test").await?;
    narrator.act("konfidence approve dev-to-test-4 -n bakery --as anna").await?;
    approve(&project.as_user("anna").await?, "dev-to-test-4", None).await?;
    project.until_promotion_is("dev-to-test-4", "Blocked", &menu("1.3.0")).await?;
    holds("promotion dev-to-test-4 is blocked")?;
    explained(project, narrator, "dev-to-test").await?;
    narrator.act("kubectl apply -f bakery/2-stages.yaml").await?;
    project.create_stage(LAB, "test").await?;
    project.until_stage_has(LAB, "test", &menu("1.3.0")).await?;
    project.until_promotion_is("dev-to-test-4", "Succeeded", &menu("1.3.0")).await?;
    holds("it healed, ran and succeeded by itself")?;
    explained(project, narrator, "dev-to-test").await
}

async fn the_fifth_is_rejected(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Bert rejects the next one.").await?;
    publish(project, narrator, "1.4.0").await?;
    project.until_promotion_is("dev-to-test-5", "Waiting", &menu("1.4.0")).await?;
    narrator.act("konfidence reject dev-to-test-5 --reason 'no prices on it' -n bakery --as bert").await?;
    reject(&project.as_user("bert").await?, "dev-to-test-5", "no prices on it").await?;
    project.until_promotion_is("dev-to-test-5", "Failed", &menu("1.4.0")).await?;
    let rejection = project.promotion("dev-to-test-5").await?.status.and_then(|status| status.rejection);
    let found = rejection.map(|rejection| (rejection.rejected_by, rejection.reason));
    let expected = Some(("bert".to_owned(), "no prices on it".to_owned()));
    check("the record says who and why", &found, &expected)?;
    explained(project, narrator, "dev-to-test").await
}

async fn old_promotions_are_cleaned_up(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("The config is set to keep two promotions, then one. The audit trail stays.").await?;
    keep_last(project, narrator, 2).await?;
    for name in ["dev-to-test-1", "dev-to-test-2", "dev-to-test-3"] {
        project.until_promotion_is_deleted(name).await?;
    }
    holds("the first three are cleaned up")?;
    keep_last(project, narrator, 1).await?;
    // Two decisions were made since the rejection: a promotion of the rejected vector would exist by now.
    let found = project.promotions_of("dev-to-test").await?;
    let left = [("dev-to-test-4", "Succeeded"), ("dev-to-test-5", "Failed")];
    let left: Vec<_> = left.map(|(name, state)| (name.to_owned(), state.to_owned())).to_vec();
    check("the newest success and the newest result are left, the rejected vector did not return", &found, &left)?;
    explained(project, narrator, "dev-to-test").await
}

async fn the_last_stage(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("Anna approves the newest candidate for stage prod. It has what was tested last.").await?;
    project.until_promotion_is("test-to-prod-3", "Waiting", &menu("1.3.0")).await?;
    explained(project, narrator, "test-to-prod").await?;
    narrator.act("konfidence approve test-to-prod-3 -n bakery --as anna").await?;
    approve(&project.as_user("anna").await?, "test-to-prod-3", None).await?;
    project.until_promotion_is("test-to-prod-3", "Succeeded", &menu("1.3.0")).await?;
    holds("promotion test-to-prod-3 succeeded")?;
    explained(project, narrator, "test-to-prod").await
}

async fn the_end(project: &Project, narrator: &mut Narrator) -> Result<(), Failure> {
    narrator.chapter("What is left.").await?;
    for (namespace, stage, version) in [(LAB, "dev", "1.4.0"), (LAB, "test", "1.3.0"), (EU, "prod", "1.3.0")] {
        let vector = project.vector_of(namespace, stage).await?;
        check(&format!("stage {stage} has menu:{version}"), &vector, &menu(version))?;
    }
    let found = project.promotions_of("test-to-prod").await?;
    let states = [("1", "Superseded"), ("2", "Superseded"), ("3", "Succeeded")];
    let expected: Vec<_> = states.map(|(at, state)| (format!("test-to-prod-{at}"), state.to_owned())).to_vec();
    check("the older candidates for prod are superseded", &found, &expected)?;
    narrator.act("konfidence get promotions -n bakery -o wide").await?;
    quote(get::promotions(&project.cluster).await?)?;
    narrator.end(&[
        "Seen: a vector went from stage to stage; users approved, rejected and were refused; a newer candidate",
        "superseded older ones; a deleted stage blocked a promotion until it was back; and the records say who did what.",
        "Next: the same by hand, with the files of this demo and the commands above:",
        "  konfidence demo --save bakery",
        "  konfidence dev --apply bakery --kubeconfig /tmp/konfidence.kubeconfig",
        "  KUBECONFIG=/tmp/konfidence.kubeconfig konfidence get configs -n bakery",
    ])
}

/// Publishes a version of the menu, which assembly does outside of the demo.
async fn publish(project: &Project, narrator: &Narrator, version: &str) -> Result<(), Failure> {
    narrator.act(&format!("konfidence publish menu {} -n bakery", menu(version))).await?;
    project.publish(&menu(version)).await
}

/// Changes how many promotions config dev-to-test keeps.
async fn keep_last(project: &Project, narrator: &Narrator, promotions: u32) -> Result<(), Failure> {
    let spec = format!(r#"{{"spec":{{"keepLastPromotions":{promotions}}}}}"#);
    narrator.act(&format!("kubectl patch vpc dev-to-test -n bakery --type=merge -p '{spec}'")).await?;
    project.keep_last("dev-to-test", promotions).await
}

/// Prints the explanation of a config.
async fn explained(project: &Project, narrator: &Narrator, config: &str) -> Result<(), Failure> {
    narrator.act(&format!("konfidence explain {config} -n bakery")).await?;
    quote(project.cluster.promotions().explain(&Key::new(&project.cluster.namespace, config)).await?)
}
