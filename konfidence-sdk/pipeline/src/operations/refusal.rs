//! Why an operation on a pipeline is refused.

use konfidence_sdk_core::kernel::{Classified, RefusalClass};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::pipeline::{Decision, Order, Preparation};

/// Why an operation wrote nothing, or may not have.
#[derive(Debug, thiserror::Error, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum Refusal {
    /// The Order does not exist.
    #[error("Order {order} does not exist: `konfidence get orders` lists those of the namespace")]
    OrderNotFound {
        /// Key of the Order.
        order: Key<Order>,
    },
    /// The Order has no Serving of its own yet.
    #[error("Order {order} has no Serving yet: check that the controllers run the domain pipeline, and try again")]
    ServingNotFound {
        /// Key of the Order.
        order: Key<Order>,
    },
    /// The Preparation does not exist.
    #[error("Preparation {preparation} does not exist: `konfidence get preparations` lists those of the namespace")]
    PreparationNotFound {
        /// Key of the Preparation.
        preparation: Key<Preparation>,
    },
    /// The Preparation is not one of this Order.
    #[error("Preparation {preparation} is not of Order {order}: each stage deploys only its own Preparations")]
    ForeignPreparation {
        /// Key of the Preparation.
        preparation: Key<Preparation>,
        /// Key of the Order.
        order: Key<Order>,
    },
    /// No Preparation was named, and the Order has no Ready one.
    #[error("Order {order} has no Ready Preparation: its condition Ready says why")]
    NothingReady {
        /// Key of the Order.
        order: Key<Order>,
    },
    /// The controller chooses the Preparations of this Order.
    #[error(
        "Order {order} is Automatic and deploys its newest Preparation: set promotion.mode to Manual to choose one"
    )]
    Automatic {
        /// Key of the Order.
        order: Key<Order>,
    },
    /// The upstream stages would form a cycle, or one is of another Product.
    #[error("Order {order} would be invalid, because {why}")]
    InvalidPipeline {
        /// Key of the Order.
        order: Key<Order>,
        /// What is wrong, and the remedy.
        why: String,
    },
    /// There is no request to withdraw.
    #[error("Order {order} has no queued promotion: to undo a deployment, promote an earlier Preparation")]
    NothingQueued {
        /// Key of the Order.
        order: Key<Order>,
    },
    /// The Preparation has no approval policy.
    #[error("Preparation {preparation} requires no approvals, so there is nothing to vote on")]
    ApprovalNotRequired {
        /// Key of the Preparation.
        preparation: Key<Preparation>,
    },
    /// The votes are final.
    #[error("the votes on Preparation {preparation} are sealed and final: to stop or undo it, promote another")]
    VotesSealed {
        /// Key of the Preparation.
        preparation: Key<Preparation>,
    },
    /// The user is in none of the allowed groups.
    #[error("{user} cannot vote on Preparation {preparation}: ask a member of {}", groups.join(" or "))]
    NotEligible {
        /// Key of the Preparation.
        preparation: Key<Preparation>,
        /// Name of the user.
        user: String,
        /// The allowed groups.
        groups: Vec<String>,
    },
    /// The user's vote that counts has this decision already.
    #[error("{user} has already voted {decision:?} on Preparation {preparation}")]
    AlreadyVoted {
        /// Key of the Preparation.
        preparation: Key<Preparation>,
        /// Name of the user.
        user: String,
        /// The decision.
        decision: Decision,
    },
    /// The comment of a vote is too long.
    #[error("the comment has more than {limit} characters: shorten it")]
    CommentTooLong {
        /// The maximum number of characters.
        limit: usize,
    },
    /// The stage does not meet the caller's precondition.
    #[error("Order {order} has changed since you read it: look at it again before you decide")]
    Changed {
        /// Key of the Order.
        order: Key<Order>,
    },
    /// A registry could not be read, so nothing is known of a record.
    #[error("the records cannot be read: {0}")]
    Registry(Box<konfidence_sdk_core::registry::Failure>),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Classified for Refusal {
    fn class(&self) -> RefusalClass {
        match self {
            Self::OrderNotFound { .. } | Self::ServingNotFound { .. } | Self::PreparationNotFound { .. } => {
                RefusalClass::NotFound
            }
            Self::CommentTooLong { .. } => RefusalClass::BadRequest,
            Self::NotEligible { .. } => RefusalClass::Forbidden,
            Self::Registry(_) => RefusalClass::Unavailable,
            Self::Store(error) => error.class(),
            _ => RefusalClass::Refused,
        }
    }

    fn code(&self) -> &'static str {
        self.store_error().map_or_else(|| self.into(), Classified::code)
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}
