//! The flags of the sign-in, and the user that claims name under them (W59).

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use konfidence_sdk_core::clock::parse_duration;
use konfidence_sdk_core::text::decode_lossy;
use openidconnect::IssuerUrl;
use openidconnect::url::Url;
use serde_json::Value;

use super::Provider;
use crate::auth::issuer::{Http, is_confidential};

// No doc comment: clap would take it for the description of the command.
#[derive(clap::Args, Debug)]
pub(crate) struct OidcFlags {
    /// URL of the OpenID provider at which browsers sign in. Without it only bearer tokens work.
    #[arg(long = "oidc-issuer", value_name = "URL", value_parser = issuer, requires = "client_id")]
    issuer: Option<IssuerUrl>,

    /// The client that is registered there, with the redirect URI /auth/callback below the public URL.
    #[arg(long = "oidc-client-id", value_name = "ID", requires = "issuer")]
    client_id: Option<String>,

    /// File with the client's secret, which is read at each sign-in. A public client has none.
    #[arg(long = "oidc-client-secret-file", value_name = "FILE", requires = "issuer")]
    secret_file: Option<PathBuf>,

    /// The scopes to ask for, besides openid.
    #[arg(long = "oidc-scopes", value_delimiter = ',', default_value = "email,profile")]
    pub(super) scopes: Vec<String>,

    /// PEM file with the CAs that the provider's certificate is checked against. Default: those of the system.
    #[arg(long = "oidc-ca-file", value_name = "FILE", requires = "issuer")]
    ca_file: Option<PathBuf>,

    /// The claim with the user's name. Give this flag and the next three the values that kube-apiserver has.
    #[arg(long = "oidc-username-claim", value_name = "CLAIM", default_value = "sub")]
    pub(super) username_claim: String,

    /// Prefix of user names; - for none. Default: none for the claim email, otherwise the issuer and #.
    #[arg(long = "oidc-username-prefix", value_name = "PREFIX", allow_hyphen_values = true, default_value = "")]
    username_prefix: String,

    /// The claim with the user's groups. Default: a user has none.
    #[arg(long = "oidc-groups-claim", value_name = "CLAIM")]
    pub(super) groups_claim: Option<String>,

    /// Prefix of group names.
    #[arg(long = "oidc-groups-prefix", value_name = "PREFIX", default_value = "")]
    groups_prefix: String,

    /// Time after which the provider is asked for a user's groups again; 0 for never. Groups that it has not confirmed for
    /// five times as long no longer count.
    #[arg(long = "oidc-recheck", value_name = "DURATION", default_value = "2m", value_parser = duration)]
    pub(super) recheck: Duration,

    /// The page to which the provider leads after a sign-out. It has to be registered there. Default: its own page.
    #[arg(long = "oidc-post-logout-url", value_name = "URL", requires = "issuer")]
    pub(super) post_logout_url: Option<Url>,
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    let duration = parse_duration(text).ok().and_then(|it| Duration::try_from(it.as_signed_duration()).ok());
    duration.ok_or("a duration is expected, such as 2m")
}

fn issuer(text: &str) -> Result<IssuerUrl, &'static str> {
    let issuer = IssuerUrl::new(text.to_owned()).ok().filter(|issuer| is_confidential(issuer.url()));
    issuer.ok_or("a URL is expected that begins with https://, unless its host is a loopback address")
}

impl OidcFlags {
    /// Returns the provider, if one is named. It is not contacted before the first sign-in.
    pub(crate) fn provider(self, public_url: &Url) -> Result<Option<Provider>, String> {
        let (Some(issuer), Some(client_id)) = (self.issuer.clone(), self.client_id.clone()) else { return Ok(None) };
        self.secret()?;
        let http = Http::new(self.ca_file.as_deref())?;
        Ok(Some(Provider::new(self, http, issuer.as_str(), client_id, public_url)))
    }

    pub(super) fn secret(&self) -> Result<Option<String>, String> {
        let Some(file) = &self.secret_file else { return Ok(None) };
        let bytes = fs::read(file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
        Ok(Some(decode_lossy(&bytes).trim().to_owned()))
    }

    /// Returns the name and the groups that kube-apiserver would take from `claims`.
    pub(super) fn identity(&self, issuer: &str, claims: &Value) -> Result<(String, Vec<String>), String> {
        let claim = &*self.username_claim;
        let name = claims[claim].as_str().filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| format!("the provider sent no claim {claim}: check --oidc-scopes"))?;
        if claim == "email" && claims.get("email_verified").is_some_and(|verified| *verified != true) {
            return Err(
                "the provider has not verified your email address: email_verified is not the boolean true".to_owned()
            );
        }
        let name = match &*self.username_prefix {
            "" if claim != "email" => format!("{issuer}#{name}"),
            "" | "-" => name.to_owned(),
            prefix => format!("{prefix}{name}"),
        };
        if !is_usable(&name) {
            return Err(format!("the name {name:?} is reserved, or has white space or control characters"));
        }
        let groups = self.groups(claims, &name)?;
        Ok((name, groups))
    }

    pub(super) fn groups(&self, claims: &Value, user: &str) -> Result<Vec<String>, String> {
        let Some(claim) = &self.groups_claim else { return Ok(Vec::new()) };
        let is_overage = !claims["_claim_names"][claim].is_null() || (claim == "groups" && claims["hasgroups"] == true);
        let listed = match &claims[claim] {
            Value::Null if is_overage => {
                return Err(
                    "you are in more groups than the provider puts into a token; its admin can limit the claim \
                            to the groups that are assigned to the application, or use app roles"
                        .to_owned(),
                );
            }
            Value::Null => &[],
            Value::Array(groups) => groups.as_slice(),
            group @ Value::String(_) => std::slice::from_ref(group),
            _ => return Err(format!("the claim {claim} is neither a text nor a list of texts")),
        };
        // Groups only add rights, so it is safe to leave one out.
        let usable = |group: &Value| {
            let name = group.as_str().map(|group| format!("{}{group}", self.groups_prefix)).filter(|it| is_usable(it));
            if name.is_none() {
                tracing::warn!(user, %group, "a group is left out: it is reserved, or cannot be sent in a header");
            }
            name
        };
        Ok(listed.iter().filter_map(usable).collect())
    }
}

/// Names are sent as headers, which lose white space at their ends: " admin" would act as "admin".
fn is_usable(name: &str) -> bool {
    !name.is_empty() && !name.starts_with("system:") && name.trim() == name && !name.contains(char::is_control)
}
