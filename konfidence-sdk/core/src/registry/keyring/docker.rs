//! Docker's `config.json`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::Value;

use super::{ANY_HOST, Credential, Scope};
use crate::text::decode_lossy;

/// Returns the logins of a file. The error continues a sentence that begins with the file's name.
pub(super) fn read(json: &[u8]) -> Result<Vec<(Scope, Credential)>, String> {
    logins(&parse(json)?)
}

pub(super) fn parse(json: &[u8]) -> Result<Value, String> {
    // The parser's message about a value of the wrong type would quote it, so only the position is reported.
    serde_json::from_str(&decode_lossy(json))
        .map_err(|error| format!("is not JSON (line {}, column {})", error.line(), error.column()))
}

/// Reads the key of an entry. Docker and the kubelet ignore its scheme, and the version of the API after its host.
fn scope(address: &str) -> Scope {
    let mut scope = Scope::parse(address.trim());
    let is_url = scope.scheme.take().is_some() || address.ends_with('/');
    if is_url && scope.path.first().is_some_and(|first| first == "v1" || first == "v2") {
        scope.path.remove(0);
    }
    scope
}

/// Returns the credential helpers that a file names. The keyring fills in their server.
pub(super) fn helpers(config: &Value) -> Result<Vec<(Scope, Credential)>, String> {
    let named = config["credHelpers"].as_object().into_iter().flatten().map(|(address, name)| (scope(address), name));
    let for_all = config.get("credsStore").map(|name| (scope(ANY_HOST), name));
    let helper = |(scope, name): (Scope, &Value)| {
        let name = name.as_str().filter(|name| !name.contains(['/', '\\']));
        let name = name.ok_or("has a credential helper that is not the end of a program's name, such as ecr-login")?;
        Ok((scope, Credential::Helper { name: name.to_owned(), server: String::new() }))
    };
    named.chain(for_all).filter(|(_, name)| *name != "").map(helper).collect()
}

pub(super) fn logins(config: &Value) -> Result<Vec<(Scope, Credential)>, String> {
    // The older `.dockercfg` has its entries at the top.
    let older =
        config.as_object().filter(|all| all.values().any(|it| it["auth"].is_string() || it["password"].is_string()));
    let auths = config["auths"].as_object().or(older).ok_or("has no object auths; credential helpers are not run")?;
    let mut logins = Vec::new();
    for (address, entry) in auths {
        let text = |key: &str| {
            let (_, value) = entry.as_object()?.iter().find(|(name, _)| name.eq_ignore_ascii_case(key))?;
            value.as_str().filter(|text| !text.is_empty())
        };
        let credential = if let Some(token) = text("registrytoken") {
            Credential::AccessToken(token.into())
        } else if let Some(token) = text("identitytoken") {
            Credential::RefreshToken(token.into())
        } else if let Some(auth) = text("auth") {
            decode(auth).ok_or_else(|| {
                format!(
                    "has an auth for {:?} that is not base64 of user:password",
                    address.rsplit('@').next().unwrap_or_default()
                )
            })?
        } else if let Some(password) = text("password") {
            Credential::password(text("username").unwrap_or_default(), password)
        } else {
            continue;
        };
        logins.push((scope(address), credential));
    }
    Ok(logins)
}

fn decode(auth: &str) -> Option<Credential> {
    // `base64` breaks long lines, and `echo` adds a line break to what it encodes.
    let letters: String = auth.chars().filter(|letter| !letter.is_ascii_whitespace() && *letter != '=').collect();
    let text = String::from_utf8(STANDARD_NO_PAD.decode(letters).ok()?).ok()?;
    let (username, password) = text.split_once(':')?;
    Some(Credential::password(username, password.trim_end_matches(['\r', '\n'])))
}
