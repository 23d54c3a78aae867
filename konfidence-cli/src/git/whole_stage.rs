//! `diff` and `approve` for several apps of one stage (V90).

use konfidence_sdk::project::ProjectError;
use konfidence_sdk::project::versions::{LeftOut, StageReview};
use kube::ResourceExt;

use super::candidate;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, data, quote, wrapped};
use crate::outcome::{OutcomeArgs, Reported};
use crate::{policy, wording};

/// Some apps of a stage, or all of them if `apps` is empty.
pub(crate) struct Selection<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) stage: &'a str,
    pub(crate) apps: &'a [String],
    /// The team whose apps are meant, in place of `apps`.
    pub(crate) team: Option<&'a str>,
}

impl Selection<'_> {
    async fn names(&self) -> Result<Vec<String>, Failure> {
        let Some(team) = self.team else { return Ok(self.apps.to_vec()) };
        let apps = self.cluster.project().apps_of_team(team, Some(self.stage)).await;
        apps.map_err(|error| self.cluster.read_failure(error))
    }

    async fn review(&self) -> Result<StageReview, Failure> {
        let apps = self.names().await?;
        let reviewing = self.cluster.in_project(async |project| project.review_stage(self.stage, &apps).await);
        Ok(reviewing.await?)
    }

    fn command(&self, review: &StageReview) -> String {
        let apps = match self.team {
            Some(team) => format!("--all --team {team}"),
            None if self.apps.is_empty() => "--all".into(),
            None => self.apps.join(" "),
        };
        format!("konfidence approve {apps} --to {} -n {} --code {}", self.stage, self.cluster.namespace, review.code)
    }

    fn lines_of_left_out(&self, LeftOut { review, reason, consent, .. }: &LeftOut) -> [String; 2] {
        let comment =
            if consent.is_empty() { String::new() } else { format!(" -m 'releases {}'", consent.join(" and ")) };
        let command = candidate::command(review, &self.cluster.namespace) + &comment;
        [
            wrapped(&format!("left out: {}, because {reason}", review.title)),
            format!("  {}", wrapped(&format!("`{command}`")).trim_matches('`')),
        ]
    }

    /// Returns all reviews as escaped lines, and then the command that approves them.
    fn lines(&self, whole: &StageReview, shows_values: bool) -> Vec<String> {
        let mut lines = Vec::new();
        let all = || whole.reviews.iter().chain(whole.left_out.iter().map(|left_out| &left_out.review));
        for review in &whole.reviews {
            lines.extend(review.warnings.iter().map(|warning| wrapped(&format!("warning: {}: {warning}", review.app))));
        }
        lines.extend((!lines.is_empty()).then(String::new));
        // What was examined for no app is said once.
        let is_common = |text: &String| all().all(|review| review.not_examined.contains(text));
        for review in &whole.reviews {
            let mut own = review.clone();
            own.not_examined.retain(|text| !is_common(text));
            own.warnings.clear();
            lines.push(wrapped(&review.app));
            lines.extend(
                candidate::lines(&own, shows_values)
                    .iter()
                    .flat_map(|line| line.lines())
                    .map(|line| format!("  {line}")),
            );
        }
        let common =
            whole.reviews.iter().take(1).flat_map(|review| &review.not_examined).filter(|text| is_common(text));
        lines.extend(common.map(|text| wrapped(&format!("not examined: {text}"))));
        lines.extend(whole.left_out.iter().flat_map(|left_out| self.lines_of_left_out(left_out)));
        lines.extend(super::table::note_lines(&whole.notes));
        lines.extend(match whole.reviews.len() {
            0 if whole.left_out.is_empty() => vec![format!("nothing waits for an approval in {}", self.stage)],
            0 => Vec::new(),
            1 => vec![String::new(), "to approve exactly this app's changes, run:".into(), self.command(whole)],
            count => vec![
                String::new(),
                format!("to approve exactly these changes of {count} apps, run:"),
                self.command(whole),
            ],
        });
        lines
    }

    pub(crate) async fn diff(&self, output: Option<ObjectFormat>, shows_values: bool) -> Result<(), Failure> {
        let review = self.review().await?;
        output.map_or_else(|| data(self.lines(&review, shows_values).join("\n")), |format| format.print(&review))
    }

    /// Shows the present reviews, and returns the refusal that ends with `differences`.
    async fn refuse(&self, differences: &[String]) -> Result<(), Failure> {
        let review = self.review().await?;
        self.lines(&review, false).iter().flat_map(|line| line.split('\n')).for_each(quote);
        wording::adopt(self.cluster).await;
        for difference in differences {
            complain(format!("differs: {difference}"));
        }
        Err(match differences {
            [] if review.reviews.is_empty() => Failure::NotFound("nothing was approved".into()),
            [] => Failure::Refused("nothing was approved, because --code is missing; run the command above".into()),
            _ => Failure::Refused("nothing was approved, because the code does not fit what is shown above".into()),
        })
    }

    pub(crate) async fn approve(
        &self,
        code: Option<&str>,
        comment: &str,
        outcome: &OutcomeArgs,
    ) -> Result<(), Failure> {
        let Some(code) = code else { return self.refuse(&[]).await };
        let apps = self.names().await?;
        let approving = self.cluster.decide(comment, async |project, request| {
            Ok(project.approve_stage(self.stage, &apps, code, &request).await)
        });
        let (approval, caller) = match approving.await? {
            (Ok(approval), caller) => (approval, caller),
            (Err(ProjectError::ReviewsChanged { differences, .. }), _) => return self.refuse(&differences).await,
            (Err(error), _) => return Err(error.into()),
        };
        let mut results = Vec::new();
        for promotion in approval.earlier {
            let (app, vector) = (promotion.spec.target.name.clone(), &promotion.spec.vector);
            let message = format!(
                "{vector} for {} was approved already, as {}; `konfidence status` shows what has become of it",
                self.stage,
                promotion.name_any()
            );
            results.push((app, Ok(Reported { promotion, message, remarks: Vec::new(), hold: None })));
        }
        for approval in approval.approvals {
            let reported = approval.result.map_err(Failure::from).map(|endorsed| {
                let again = if endorsed.changed { "" } else { " already, and a vote counts once" };
                let mut remarks = policy::remarks(&endorsed);
                remarks.extend(approval.waits.iter().map(|wait| format!("  not released yet: {wait}")));
                let message = format!("{} for {} approved by {caller}{again}", approval.review.title, self.stage);
                Reported { promotion: endorsed.promotion, message, remarks, hold: None }
            });
            results.push((approval.review.app, reported));
        }
        let reported = outcome.report_all(self.cluster, results).await;
        for review in &approval.rest.reviews {
            complain(format!("not approved: {}, because the code does not cover it", review.title));
            quote(format!("  konfidence diff {} --to {} -n {}", review.app, self.stage, self.cluster.namespace));
        }
        let left_out = approval.rest.left_out.iter().flat_map(|left_out| self.lines_of_left_out(left_out));
        left_out.for_each(|text| text.lines().for_each(quote));
        let has_rest = !approval.rest.reviews.is_empty() || !approval.rest.left_out.is_empty();
        if has_rest && self.team.is_none() && !self.apps.is_empty() {
            return reported.and(Err(Failure::Refused("not all of the apps that you have named were approved".into())));
        }
        reported
    }
}
