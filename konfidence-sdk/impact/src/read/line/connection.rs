//! The cluster, the namespace and the user of a command line (F8).

use super::{CommandLine, Program, is_true};

/// What a command line overrides in its kubeconfig.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Connection {
    /// The path of the only kubeconfig that is read.
    pub kubeconfig: Option<String>,
    /// The name of a context.
    pub context: Option<String>,
    /// The name of a cluster of the kubeconfig.
    pub cluster: Option<String>,
    /// The name of a user of the kubeconfig.
    pub user: Option<String>,
    /// The namespace of the objects that name none.
    pub namespace: Option<String>,
    /// The URL of the API server.
    pub server: Option<String>,
    /// The name that the server's certificate has to have.
    pub tls_server_name: Option<String>,
    /// The path of the certificates that are trusted.
    pub certificate_authority: Option<String>,
    /// Whether any certificate is accepted.
    pub is_insecure: bool,
    /// A bearer token.
    pub token: Option<String>,
    /// The path of the user's certificate.
    pub client_certificate: Option<String>,
    /// The path of its key.
    pub client_key: Option<String>,
    /// The user who is impersonated.
    pub as_user: Option<String>,
    /// The uid of that user.
    pub as_uid: Option<String>,
    /// The groups of that user.
    pub as_groups: Vec<String>,
}

impl CommandLine {
    /// Returns how it reaches its cluster. `variable` returns a variable of its environment.
    pub fn connection(&self, variable: impl Fn(&str) -> Option<String>) -> Connection {
        let option = |name: &str| self.value(name).map(str::to_owned);
        if self.program == Program::Kubectl {
            return Connection {
                kubeconfig: option("kubeconfig"),
                context: option("context"),
                cluster: option("cluster"),
                user: option("user"),
                namespace: option("namespace"),
                server: option("server"),
                tls_server_name: option("tls-server-name"),
                certificate_authority: option("certificate-authority"),
                is_insecure: self.is_on("insecure-skip-tls-verify"),
                token: option("token"),
                client_certificate: option("client-certificate"),
                client_key: option("client-key"),
                as_user: option("as"),
                as_uid: option("as-uid"),
                as_groups: self.values("as-group").map(str::to_owned).collect(),
            };
        }
        // Even an empty option hides the variable.
        let setting = |name: &str, of_environment: &str| {
            let value = self.values(name).next_back().map(str::to_owned).or_else(|| variable(of_environment));
            value.filter(|value| !value.is_empty())
        };
        let mut as_groups: Vec<_> = self.values("kube-as-group").map(str::to_owned).collect();
        if as_groups.is_empty() {
            let groups = variable("HELM_KUBEASGROUPS").unwrap_or_default();
            as_groups.extend(groups.split(',').filter(|group| !group.is_empty()).map(str::to_owned));
        }
        let insecure = setting("kube-insecure-skip-tls-verify", "HELM_KUBEINSECURE_SKIP_TLS_VERIFY");
        Connection {
            kubeconfig: option("kubeconfig"),
            context: setting("kube-context", "HELM_KUBECONTEXT"),
            namespace: setting("namespace", "HELM_NAMESPACE"),
            server: setting("kube-apiserver", "HELM_KUBEAPISERVER"),
            tls_server_name: setting("kube-tls-server-name", "HELM_KUBETLS_SERVER_NAME"),
            certificate_authority: setting("kube-ca-file", "HELM_KUBECAFILE"),
            is_insecure: insecure.as_deref().is_some_and(is_true),
            token: setting("kube-token", "HELM_KUBETOKEN"),
            as_user: setting("kube-as-user", "HELM_KUBEASUSER"),
            as_groups,
            ..Connection::default()
        }
    }
}
