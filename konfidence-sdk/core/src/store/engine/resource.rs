//! Kinds of objects, as the API names them.

use std::borrow::Cow;

/// Description of a kind: its names, and which rules of the API apply to its objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceType {
    /// `konfidence.cloud`; empty for the core group.
    pub group: Cow<'static, str>,
    /// `v1alpha1`: the version in which the objects are stored.
    pub version: Cow<'static, str>,
    /// Name of the kind, such as `ConfigMap`.
    pub kind: Cow<'static, str>,
    /// `vectorpromotions`. Group and plural together identify the resource.
    pub plural: Cow<'static, str>,
    /// Whether objects live in namespaces.
    pub namespaced: bool,
    /// Whether the status is written apart from the rest of the object.
    pub status_subresource: bool,
    /// Whether `metadata.generation` counts changes of the desired state. It does for custom resources and workloads,
    /// but not for `Namespace`, `ConfigMap` or `Lease`.
    pub counts_generations: bool,
}

/// Which part of an object a write may change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// All but the status, if the kind keeps its status apart: what the API's main resource offers.
    #[default]
    Main,
    /// Nothing but the status (and `metadata.managedFields`): what the API's `/status` offers.
    Status,
    /// Both at once: for a server that writes both itself, and for tests. No client of the API can do it.
    Whole,
}

/// Propagation policy of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Propagation {
    /// The object is removed first, its dependants afterwards.
    Background,
    /// Blocking dependants are removed first, the object afterwards.
    Foreground,
    /// The dependants stay and lose their reference to the object.
    Orphan,
}

/// When the garbage collector runs. A real one lags some seconds behind the writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Collector {
    /// After each write, before the lock is released.
    #[default]
    Immediate,
    /// When [`Engine::collect_garbage`](super::Engine::collect_garbage) is called, to simulate that lag.
    OnRequest,
}
