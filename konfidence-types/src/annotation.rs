//! Names of annotations. Decisions need more than the public fields; the rest is stored in annotations, because the
//! schema of the public CRDs prunes status fields that it does not have.

/// Stage: the promotion that wrote the vector last, as `<namespace>/<promotion>`.
pub const PROMOTED_BY: &str = "konfidence.cloud/promoted-by";

/// Stage: the record, a JSON map from config name to `{owner, sequence, promotion, vector}` (P34).
pub const PROMOTIONS: &str = "konfidence.cloud/promotions";

/// Stage: `<promotion uid>@<resourceVersion of the promotion>`, written before that promotion is retired (P37).
pub const FENCED: &str = "konfidence.cloud/fenced";

/// Promotion: count and time of the resumptions of its execution, as `<n>@<RFC 3339>` (P36).
pub const ATTEMPT: &str = "konfidence.cloud/attempt";

/// Promotion: count of consecutive failures before it, of the same vector on the same target (P38).
pub const FAILURES: &str = "konfidence.cloud/failures";

/// Promotion: count of consecutive corrections of a contested target (P51).
pub const CORRECTIONS: &str = "konfidence.cloud/corrections";

/// Promotion: the source vector that a manual promotion overrules, as JSON `{vector, by}` (P52).
pub const OVERRULES: &str = "konfidence.cloud/overrules";

/// Promotion: name of the promotion that it retries (P18). Admission policies read it; decisions do not.
pub const RETRIES: &str = "konfidence.cloud/retries";

/// Config: uids of the promotions whose holds a user released, separated by commas (P52).
pub const RELEASED: &str = "konfidence.cloud/released";

/// Promotion: `<uid>/<resourceVersion>` of the source that it was made from (R13 of the protocol).
pub const SOURCE_VERSION: &str = "konfidence.cloud/source-version";

/// Promotion: `metadata.generation` of the config that it was made from (R13 of the protocol).
pub const CONFIG_GENERATION: &str = "konfidence.cloud/config-generation";

/// Promotion: `true` if it requires approval. The schema of an older CRD drops `spec.requireApproval`, and an absent field
/// must not count as permission (P57).
pub const REQUIRES_APPROVAL: &str = "konfidence.cloud/requires-approval";

/// Config with a Stage source: a Go duration, the soak. Its promotions wait until the source has served their vector for
/// that long. Each promotion that has to wait carries a copy (R70).
pub const REQUIRE_SOURCE_ACTIVE: &str = "konfidence.cloud/require-source-active";

/// Promotion: `<Stage uid>@<stageVersion>` of the activation that has served its vector for the soak (R70).
pub const SOURCE_ACTIVE: &str = "konfidence.cloud/source-active";

/// Template: [`MODE_ASSEMBLE`] if Konfidence assembles its vectors, [`MODE_EXTERNAL`] if a user's own pipeline does (A100).
pub const MODE: &str = "konfidence.cloud/mode";

/// The value of [`MODE`] for a template that Konfidence assembles.
pub const MODE_ASSEMBLE: &str = "assemble";

/// The value of [`MODE`] for a template that Konfidence leaves alone.
pub const MODE_EXTERNAL: &str = "external";

/// Template: the record of assembly, JSON in canonical form.
pub const ASSEMBLY: &str = "konfidence.cloud/assembly";

/// Template: a new value requests an immediate check of the registry.
pub const REFRESH: &str = "konfidence.cloud/refresh";

/// Template: a new value requests a new vector although no component changed.
pub const ASSEMBLE: &str = "konfidence.cloud/assemble";
