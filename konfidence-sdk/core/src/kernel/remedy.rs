//! What a user can do about a fact, as data from which a command line prints a command and a page draws a button.

use serde::Serialize;

/// An operation that moves an object on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "operation")]
#[non_exhaustive]
#[allow(missing_docs, reason = "each field is the name of an object, or its namespace")]
pub enum Remedy {
    /// Continues the assembly of a suspended template.
    #[non_exhaustive]
    ResumeTemplate { namespace: String, template: String },
    /// Reads the Secrets of a template and checks its tags at once.
    #[non_exhaustive]
    RefreshTemplate { namespace: String, template: String },
    /// Queues a Preparation of an Order.
    #[non_exhaustive]
    PromoteOrder { namespace: String, order: String, preparation: String },
    /// Approves the group that an upgrade run waits at.
    #[non_exhaustive]
    ApproveGroup { run: String, group: String },
    /// Continues a suspended upgrade run.
    #[non_exhaustive]
    ResumeRun { run: String },
    /// Deletes an upgrade run.
    #[non_exhaustive]
    CancelRun { run: String },
    /// Approves a promotion, or votes for it.
    #[non_exhaustive]
    Approve { namespace: String, promotion: String },
    /// Removes a policy and its marks.
    #[non_exhaustive]
    LiftPolicy { namespace: String, policy: String },
    /// Lets the rollout of a Stage, named as `LANDSCAPE/NAME`, leave its step.
    #[non_exhaustive]
    ContinueRollout { namespace: String, stage: String, step: i32 },
    /// Starts an aborted rollout again.
    #[non_exhaustive]
    RetryRollout { namespace: String, stage: String },
    /// Continues a suspended flow.
    #[non_exhaustive]
    ResumeConfig { namespace: String, config: String },
    /// Ends the hold of a flow.
    #[non_exhaustive]
    ReleaseConfig { namespace: String, config: String },
    /// Promotes the vector of an ended promotion again.
    #[non_exhaustive]
    RetryPromotion { namespace: String, config: String, promotion: String },
    /// Rejects a promotion whose vector its source has rolled back.
    #[non_exhaustive]
    Reject { namespace: String, promotion: String },
}

impl Remedy {
    /// Returns the command that does it, for a POSIX shell.
    pub fn command(&self) -> String {
        match self {
            Self::ResumeTemplate { namespace, template } => {
                format!("konfidence resume template/{template} -n {namespace}")
            }
            Self::RefreshTemplate { namespace, template } => {
                format!("konfidence vector refresh {template} -n {namespace}")
            }
            Self::PromoteOrder { namespace, order, preparation } => {
                format!("konfidence pipeline promote {order} {preparation} -n {namespace}")
            }
            // Without the group, a second run of the command would approve the next one. Its name can be any text.
            Self::ApproveGroup { run, group } => {
                format!("konfidence upgrade approve {run} --group='{}'", group.replace('\'', r"'\''"))
            }
            Self::Approve { namespace, promotion } => format!("konfidence approve {promotion} -n {namespace}"),
            Self::Reject { namespace, promotion } => {
                format!("konfidence reject {promotion} -m 'rolled back' -n {namespace}")
            }
            Self::LiftPolicy { namespace, policy } => format!("konfidence lift policy/{policy} -n {namespace}"),
            Self::ContinueRollout { namespace, stage, step } => {
                format!("konfidence continue stage/{stage} --step {step} -n {namespace}")
            }
            Self::RetryRollout { namespace, stage } => format!("konfidence retry stage/{stage} -n {namespace}"),
            Self::ResumeConfig { namespace, config } => format!("konfidence resume {config} -n {namespace}"),
            Self::ReleaseConfig { namespace, config } => format!("konfidence release {config} -n {namespace}"),
            Self::RetryPromotion { namespace, promotion, .. } => format!("konfidence retry {promotion} -n {namespace}"),
            Self::ResumeRun { run } => format!("konfidence upgrade resume {run}"),
            Self::CancelRun { run } => format!("kubectl delete upgraderun {run}"),
        }
    }
}
