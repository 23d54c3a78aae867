//! The actions of simulated users.

/// What users do to a flow. The API permits all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum UserAction {
    /// The flow's source gets another vector: mostly a new one, sometimes an earlier one.
    Assemble,
    /// The source gets several vectors at once.
    Burst,
    /// The source's version changes but not its vector.
    TouchSource,
    /// A waiting promotion is approved.
    Approve,
    /// A promotion that is not yet in progress is rejected.
    Reject,
    /// A promotion that has ended is tried again.
    Retry,
    /// A vector is promoted by hand.
    Promote,
    /// A hold is released.
    Release,
    /// The config is suspended, or resumed.
    Suspend,
    /// Another vector is written into the target by hand.
    EditStage,
    /// The target is deleted, or created again.
    ToggleStage,
    /// The promotion records are removed from the target.
    StripRecord,
    /// The target's status and foreign annotations are written.
    TouchStage,
    /// A promotion gets a foreign annotation.
    TouchPromotion,
    /// A promotion's TTL changes.
    EditPromotion,
    /// A promotion is deleted.
    DeletePromotion,
    /// A promotion without owner is created by hand.
    HandMake,
    /// A promotion of another config is created by hand, under the name that the flow's next one would get.
    TakeName,
    /// The config is deleted, or created again under its name.
    ToggleConfig,
    /// The config's source and target become another flow's, or its own again.
    Repoint,
    /// The config's cap and TTL change.
    Tune,
    /// Whether the config's promotions need approval changes.
    Gate,
    /// The Landscape of the target is deleted, or created again.
    ToggleLandscape,
    /// The Landscape of the target manages another namespace, or none.
    MoveLandscape,
    /// The namespace of the target loses the labels that name its Landscape, or gets them back.
    Relabel,
    /// A promotion in progress gets another Stage into its status: one of the project, or one outside.
    EditReference,
    /// The template that is the source is deleted, or created again.
    ToggleTemplate,
    /// A finalizer is put on config, target or a promotion, or taken off.
    Hold,
    /// The API server refuses every write to the target from now on, or no longer.
    Refuse,
    /// An object of the flow becomes unreadable, or readable again.
    Corrupt,
}

impl UserAction {
    /// All actions.
    pub const ALL: &[Self] = &[
        Self::Assemble,
        Self::Burst,
        Self::TouchSource,
        Self::Approve,
        Self::Reject,
        Self::Retry,
        Self::Promote,
        Self::Release,
        Self::Suspend,
        Self::EditStage,
        Self::ToggleStage,
        Self::StripRecord,
        Self::TouchStage,
        Self::TouchPromotion,
        Self::EditPromotion,
        Self::DeletePromotion,
        Self::HandMake,
        Self::TakeName,
        Self::ToggleConfig,
        Self::Repoint,
        Self::Tune,
        Self::Gate,
        Self::ToggleLandscape,
        Self::MoveLandscape,
        Self::Relabel,
        Self::EditReference,
        Self::ToggleTemplate,
        Self::Hold,
        Self::Refuse,
        Self::Corrupt,
    ];
}
