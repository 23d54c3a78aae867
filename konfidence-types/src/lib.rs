//! Kinds of Konfidence: their stored form, their validation and their columns.
//!
//! A [`VectorTemplate`] names the components of an application version; assembly turns it into vectors. A
//! [`Landscape`] owns a namespace in which [`Stage`]s live, and a stage wants exactly one vector. A
//! [`VectorPromotionConfig`] makes a stage follow a source, a template or another stage; each
//! [`VectorPromotion`] of it is the immutable record of moving one vector to one stage.
//!
//! ```text
//!   VectorTemplate --assembles--> vector --VectorPromotion--> Stage --VectorPromotion--> Stage
//!                                            ^ created for a VectorPromotionConfig            in a Landscape
//! ```
//!
//! These kinds are of group `konfidence.cloud`, version `v1alpha1`, and namespaced. Schemas, CEL rules, columns and
//! selectable fields are derived from the structs; [`crds::all`] returns them for installation. The kinds are a
//! superset of the public Konfidence CRDs: objects stored under those can be read and keep their meaning.
//! The kinds of fleet upgrades are in [`upgrade`], and those of Kratix that they act on in [`kratix`]. The
//! [`catalogue`] lists them all.
//!
//! States and reasons are stored as open strings, because a newer version may add some. The enums beside them
//! ([`PromotionState`], [`SucceededReason`], …) list the values that this version writes, and nothing else spells them.
//!
//! There is no I/O and no decision here; the rules of promotion live in `konfidence-sdk`. With the feature `cel` each
//! kind can evaluate the CEL rules of its own schema (`validate_cel`, `validate_cel_update`) without an API server.
//!
//! ```
//! use konfidence_types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
//!
//! let config = VectorPromotionConfig::new(
//!     "shop-to-dev",
//!     VectorPromotionConfigSpec::new(SourceRef::template("shop"), TargetRef::stage("eu", "dev")),
//! );
//! assert_eq!(config.spec.target.to_string(), "Stage eu/dev");
//! assert_eq!(config.spec.keep_last_promotions, 10);
//! ```

// `KubeSchema` derives a public copy of each struct inside a function.
#![allow(unreachable_pub)]
// Every `printcolumn` has a `type_`; clippy takes the second for a duplicate of the first.
#![allow(clippy::duplicated_attributes)]

mod condition;
mod go_duration;
mod landscape;
mod reason;
mod reference;
mod schema;
mod signature;
mod stage;
mod vector_promotion;
mod vector_promotion_config;
mod vector_template;
mod vocabulary;

pub mod annotation;
pub mod catalogue;
pub mod cluster;
pub mod crds;
pub mod delivery;
pub mod deployer;
pub mod extension;
#[doc(hidden)]
pub mod gateway;
pub mod git;
pub mod history;
pub mod kratix;
pub mod label;
pub mod notification;
pub mod pipeline;
pub mod policy;
pub mod pushes;
pub mod upgrade;

pub use condition::{Condition, Conditions, Time, condition, condition_type};
pub use go_duration::{GoDuration, ParseGoDurationError};
pub use landscape::{LANDSCAPE_FINALIZER, Landscape, LandscapeSpec, LandscapeStatus, MAX_LANDSCAPE_NAME};
pub use reason::{
    ApprovedReason, EventReason, LandscapeReason, ReadyReason, ServingReason, StageReason, SucceededReason,
    VectorTemplateReason,
};
pub use reference::{SourceKind, SourceRef, TargetKind, TargetRef};
pub use signature::{
    CosignKey, HashAlgorithm, NormalisationAlgorithm, Signature, SignatureAlgorithm, SignatureMediaType,
    SignaturePolicy,
};
pub use stage::{
    MAX_STAGE_NAME, PathRewrite, RefusedActivation, RouteRule, Stage, StageSpec, StageStatus, VectorDeploymentRef,
};
pub use vector_promotion::{
    Approval, MAX_SEQUENCE, PromotedStageRef, PromotionState, Rejection, VectorPromotion, VectorPromotionSpec,
    VectorPromotionStatus,
};
pub use vector_promotion_config::{
    DEFAULT_KEEP_LAST_PROMOTIONS, VectorPromotionConfig, VectorPromotionConfigSpec, VectorPromotionConfigStatus,
};
pub use vector_template::{
    BaseKind, BaseRef, ChangeEntry, ChangeKind, Changes, Component, Credentials, MAX_VECTOR_CONFIG_BYTES,
    OcmCredentials, SecretRef, VectorConfig, VectorTemplate, VectorTemplateSpec, VectorTemplateStatus,
};
pub use vocabulary::UnknownValue;

/// API group of the kinds of promotion.
pub const GROUP: &str = "konfidence.cloud";

/// API version of all kinds.
pub const VERSION: &str = "v1alpha1";
