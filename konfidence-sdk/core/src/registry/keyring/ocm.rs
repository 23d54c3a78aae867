//! OCM's `.ocmconfig` (A57, A58).

use serde_json::Value;

use super::{Credential, Entries, RsaKey, Scope, docker};
use crate::text::decode_lossy;

/// Returns the logins and keys of a file. The error continues a sentence that begins with the file's name.
pub(super) fn read(yaml: &[u8]) -> Result<Entries, String> {
    // The parser's message quotes the lines around the mistake, which may hold a password.
    let config: Value = serde_saphyr::from_str(&decode_lossy(yaml)).map_err(|error| match error.location() {
        Some(at) => format!("is not YAML (line {}, column {})", at.line(), at.column()),
        None => "is not YAML".to_owned(),
    })?;
    if !matches!(type_of(&config), GENERIC | CREDENTIALS) {
        return Err(format!("does not have the type {GENERIC}/v1"));
    }
    let mut entries = Entries::default();
    configuration(&config, &mut entries)?;
    Ok(entries)
}

const GENERIC: &str = "generic.config.ocm.software";
const CREDENTIALS: &str = "credentials.config.ocm.software";

/// Returns the type without its version.
fn type_of(value: &Value) -> &str {
    value["type"].as_str().and_then(|name| name.split('/').next()).unwrap_or_default()
}

fn items<'a>(value: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    value[key].as_array().into_iter().flatten()
}

/// Returns a member as text. YAML reads a port or a password of digits as a number.
fn text(value: &Value, key: &str) -> Option<String> {
    match &value[key] {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn refuse_files(value: &Value) -> Result<(), String> {
    let mut keys = value.as_object().into_iter().flatten().map(|(key, _)| key);
    let is_file = |key: &&String| key.ends_with("PEMFile") || key.ends_with("_pem_file") || *key == "dockerConfigFile";
    match keys.find(|key| is_file(key) && text(value, key).is_some()) {
        Some(key) => Err(format!("names a file in {key:?}; put the content into the Secret instead")),
        None => Ok(()),
    }
}

fn configuration(config: &Value, entries: &mut Entries) -> Result<(), String> {
    match type_of(config) {
        GENERIC => items(config, "configurations").try_for_each(|inner| configuration(inner, entries)),
        CREDENTIALS => {
            items(config, "consumers").try_for_each(|it| consumer(it, entries))?;
            let repositories = items(config, "repositories").map(|entry| &entry["repository"]);
            for repository in repositories.filter(|repository| type_of(repository) == "DockerConfig") {
                refuse_files(repository)?;
                let logins = match &repository["dockerConfig"] {
                    Value::String(json) => docker::read(json.as_bytes()),
                    inline => docker::logins(inline),
                };
                entries.logins.extend(logins.map_err(|why| format!("has a dockerConfig that {why}"))?);
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

fn consumer(consumer: &Value, entries: &mut Entries) -> Result<(), String> {
    let known = ["Credentials", "DirectCredentials", "OCICredentials", "RSACredentials"];
    let credentials = items(consumer, "credentials").filter(|credential| known.contains(&type_of(credential)));
    // The typed credentials have their properties beside the type.
    let properties: Vec<&Value> = credentials.flat_map(|credential| [&credential["properties"], credential]).collect();
    properties.iter().copied().try_for_each(refuse_files)?;
    let property = |keys: &[&str]| keys.iter().find_map(|key| properties.iter().find_map(|it| text(it, key)));
    for identity in std::iter::once(&consumer["identity"]).chain(items(consumer, "identities")) {
        match type_of(identity) {
            "OCIRegistry" => {
                let host = text(identity, "hostname").ok_or("has an OCIRegistry identity without a hostname")?;
                let scheme = text(identity, "scheme").map(|scheme| format!("{scheme}://")).unwrap_or_default();
                let port = text(identity, "port").map(|port| format!(":{port}")).unwrap_or_default();
                let path = text(identity, "path").or_else(|| text(identity, "pathprefix")).unwrap_or_default();
                let username = property(&["username"]).unwrap_or_default();
                let credential = property(&["accessToken"])
                    .map(|token| Credential::AccessToken(token.into()))
                    .or_else(|| property(&["refreshToken"]).map(|token| Credential::RefreshToken(token.into())))
                    .or_else(|| property(&["password"]).map(|password| Credential::password(&username, &password)));
                entries.logins.extend(credential.map(|it| (Scope::parse(&format!("{scheme}{host}{port}/{path}")), it)));
            }
            "RSA" => {
                let name = text(identity, "signature").ok_or("has an RSA identity without a signature")?;
                let algorithm = serde_json::from_value(identity["algorithm"].clone())
                    .map_err(|_| "has an RSA identity whose algorithm is neither RSASSA-PSS nor RSASSA-PKCS1-V1_5")?;
                let private_pem = property(&["privateKeyPEM", "private_key_pem"]).map(Into::into);
                let public_pem = property(&["publicKeyPEM", "public_key_pem"]);
                entries.keys.push((name, algorithm, RsaKey { private_pem, public_pem }));
            }
            _ => {}
        }
    }
    Ok(())
}
