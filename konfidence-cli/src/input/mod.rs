//! What both `impact` and the other commands read: options, texts, and overlays of Kustomize.

pub(crate) mod git;
pub(crate) mod overlays;

use std::path::PathBuf;

use clap::{Args, ValueHint};

// The impact escapes each name in its requests.
#[cfg(not(feature = "full"))]
use self::text as namespace;
#[cfg(feature = "full")]
use crate::name::namespace;

/// Arguments that determine the cluster, the namespace and the user. As with kubectl, the last of a repeated one counts.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ClusterArgs {
    /// The kubeconfig file to use [default: $KUBECONFIG, ~/.kube/config, or inside a pod the pod's ServiceAccount]
    #[arg(long, value_name = "PATH", global = true, conflicts_with = "server", value_parser = self::path, value_hint = ValueHint::AnyPath)]
    #[arg(overrides_with = "kubeconfig")]
    pub(crate) kubeconfig: Option<PathBuf>,

    /// The kubeconfig context to use [default: the kubeconfig's current-context]
    #[arg(long, value_name = "NAME", global = true, conflicts_with = "server", value_parser = self::text)]
    #[arg(overrides_with = "context")]
    pub(crate) context: Option<String>,

    /// The kubeconfig cluster to use [default: the context's cluster]
    #[arg(long, value_name = "NAME", global = true, conflicts_with = "server", value_parser = self::text)]
    #[arg(overrides_with = "cluster")]
    pub(crate) cluster: Option<String>,

    /// The kubeconfig user to use [default: the context's user]
    #[arg(long, value_name = "NAME", global = true, conflicts_with = "server", value_parser = self::text)]
    #[arg(overrides_with = "user")]
    pub(crate) user: Option<String>,

    /// The URL of an API server that needs no credentials, such as the URL that `konfidence dev` prints
    #[arg(long, value_name = "URL", global = true, value_parser = self::text)]
    #[arg(overrides_with = "server")]
    pub(crate) server: Option<String>,

    /// The namespace to work in, usually the project's name [default: the project in the current folder's
    /// konfidence.yaml, else the namespace of the kubeconfig context, else `default`]
    #[arg(short, long, value_name = "NAME", global = true, value_parser = self::namespace)]
    #[arg(overrides_with = "namespace")]
    pub(crate) namespace: Option<String>,

    /// Impersonate this user, as `kubectl --as` does. You need the RBAC permission to impersonate
    #[arg(long = "as", value_name = "NAME", global = true, value_parser = self::text)]
    #[arg(overrides_with = "impersonated")]
    pub(crate) impersonated: Option<String>,

    /// With --as: impersonate a member of this group; may be repeated
    #[arg(long = "as-group", value_name = "NAME", global = true, value_parser = self::text)]
    pub(crate) impersonated_groups: Vec<String>,
}

impl ClusterArgs {
    /// Returns the options by which kubectl reaches the same cluster as the same user.
    pub(crate) fn for_kubectl(&self) -> Vec<String> {
        let kubeconfig = self.kubeconfig.as_ref().map(|path| path.display().to_string());
        let single = [
            ("kubeconfig", &kubeconfig),
            ("context", &self.context),
            ("cluster", &self.cluster),
            ("user", &self.user),
            ("server", &self.server),
            ("as", &self.impersonated),
        ];
        let single = single.into_iter().filter_map(|(name, value)| Some(format!("--{name}={}", value.as_ref()?)));
        single.chain(self.impersonated_groups.iter().map(|group| format!("--as-group={group}"))).collect()
    }
}

/// Accepts a text that is not blank. An unset variable in a script (`--as "$APPROVER"`) gives an empty text, which must
/// not mean the same as no option.
pub(crate) fn text(text: &str) -> Result<String, String> {
    if text.trim().is_empty() { Err("it is empty or blank".into()) } else { Ok(text.to_owned()) }
}

/// Accepts a path that is not blank.
pub(crate) fn path(text: &str) -> Result<PathBuf, String> {
    self::text(text).map(PathBuf::from)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, String> {
    let text = konfidence_sdk_base::text::decode(bytes).map_err(|line| format!("line {line} is not UTF-8"))?;
    // The parser would take the first of them for the end of the text.
    if text.contains('\0') {
        return Err("it has zero bytes, as a binary file, UTF-32, or UTF-16 without a byte order mark has".into());
    }
    Ok(text.into_owned())
}
