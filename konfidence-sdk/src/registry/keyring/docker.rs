//! Docker's `config.json`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::Value;

use super::{Credential, Scope, without_mark};

/// Returns the logins of a file. The error continues a sentence that begins with the file's name.
pub(super) fn read(json: &[u8]) -> Result<Vec<(Scope, Credential)>, String> {
    // The parser's message about a value of the wrong type would quote it, so only the position is reported.
    let config: Value = serde_json::from_slice(without_mark(json))
        .map_err(|error| format!("is not JSON (line {}, column {})", error.line(), error.column()))?;
    logins(&config)
}

pub(super) fn logins(config: &Value) -> Result<Vec<(Scope, Credential)>, String> {
    let auths = config["auths"].as_object().ok_or("has no object auths; credential helpers are not run")?;
    let mut logins = Vec::new();
    for (address, entry) in auths {
        let mut scope = Scope::parse(address);
        // `docker login` once stored the version of the API with the host.
        if scope.scheme.is_some() && matches!(scope.path.as_slice(), [only] if only == "v1" || only == "v2") {
            scope.path.clear();
        }
        let text = |key: &str| entry[key].as_str().filter(|text| !text.is_empty());
        let credential = if let Some(token) = text("registrytoken") {
            Credential::AccessToken(token.into())
        } else if let Some(token) = text("identitytoken") {
            Credential::RefreshToken(token.into())
        } else if let Some(auth) = text("auth") {
            decode(auth).ok_or("has an auth that is not base64 of user:password")?
        } else if let Some(password) = text("password") {
            Credential::password(text("username").unwrap_or_default(), password)
        } else {
            continue;
        };
        logins.push((scope, credential));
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
