use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_types::SignatureAlgorithm::{RsassaPkcs1V15, RsassaPss};
use serde_json::json;

use super::*;

fn keyring(secrets: &[(&str, &str)]) -> Result<Keyring, SecretError> {
    let mut keyring = Keyring::default();
    for (index, (key, value)) in secrets.iter().enumerate() {
        let mut secret = Secret::default();
        secret.metadata.name = Some(format!("s{index}"));
        secret.data = Some([((*key).to_owned(), ByteString(value.as_bytes().to_vec()))].into());
        keyring.add_secret(&secret)?;
    }
    Ok(keyring)
}

fn login(keyring: &Keyring, text: &str) -> String {
    match keyring.location(&reference(text)).access.credential {
        Some(Credential::Password { username, password }) => format!("{username}:{}", password.expose_secret()),
        Some(Credential::AccessToken(token)) => format!("access {}", token.expose_secret()),
        Some(Credential::RefreshToken(token)) => format!("refresh {}", token.expose_secret()),
        Some(Credential::Helper { name, server }) => format!("{name} for {server}"),
        None => "anonymous".to_owned(),
    }
}

const OCM: &str = r#"
type: generic.config.ocm.software/v1
configurations:
- type: credentials.config.ocm.software
  repositories:
  - repository: {type: DockerConfig/v1, dockerConfig: '{"auths": {"inline.example": {"identitytoken": "hush"}}}'}
  consumers:
  - identity: {type: OCIRegistry/v1, hostname: r.example, port: 5000, path: "team/*"}
    credentials: [{type: Credentials/v1, properties: {username: ann, password: 1234}}]
  - identities: [{type: OCIRegistry, hostname: r.example, scheme: https}]
    credentials: [{type: OCICredentials/v1, accessToken: hush}]
  - identity: {type: RSA/v1alpha1, algorithm: RSASSA-PSS, signature: acme}
    credentials: [{type: DirectCredentials, properties: {private_key_pem: hush, publicKeyPEM: public}}]
"#;

#[test]
fn a57_an_ocmconfig_holds_logins_and_keys() {
    let keyring = keyring(&[(".ocmconfig", &format!("\u{feff}{}", OCM.replace('\n', "\r\n")))]).unwrap();
    for (text, expected) in [
        ("r.example:5000/team/a/web", "ann:1234"),
        ("r.example:5000/team", "access hush"),
        ("r.example/team/a/web", "access hush"),
        ("http://r.example/web", "anonymous"),
        ("inline.example/web", "refresh hush"),
    ] {
        assert_eq!(login(&keyring, text), expected, "{text}");
    }
    assert_eq!(keyring.rsa_key("acme", RsassaPss).public_pem.as_deref(), Some("public"));
    assert!(keyring.rsa_key("acme", RsassaPss).private_pem.is_some());
    assert!(
        keyring.rsa_key("acme", RsassaPkcs1V15).public_pem.or(keyring.rsa_key("other", RsassaPss).public_pem).is_none()
    );
    assert!(!format!("{keyring:?}").contains("hush"), "A64");
}

#[test]
fn a59_the_longest_path_wins_and_then_the_first_secret() {
    let config = |user: &str, keys: &[&str]| {
        let auths = keys.iter().map(|key| (*key, json!({"username": user, "password": key})));
        json!({"auths": auths.collect::<Value>()}).to_string()
    };
    let (first, second) = (config("a", &["r.example"]), config("b", &["r.example", "r.example/shop"]));
    let hub = json!({"auths": {"https://index.docker.io/v1/": {"auth": "aHViOnA6dwo="}}}).to_string();
    let keyring = keyring(&[&first, &second, &hub].map(|it| (".dockerconfigjson", it.as_str()))).unwrap();
    assert_eq!(login(&keyring, "r.example/shop/web"), "b:r.example/shop");
    assert_eq!(login(&keyring, "r.example/shopping"), "a:r.example");
    assert_eq!(login(&keyring, "docker.io/nginx"), "hub:p:w");
    assert_eq!(login(&keyring, "r.example.org/shop"), "anonymous");
}

#[test]
fn a57_an_empty_ca_beside_a_login_is_ignored() {
    let entries = [("ca.crt", "\n"), (".ocmconfig", OCM)].map(|(key, value)| (key.to_owned(), value.to_owned()));
    let mut keyring = Keyring::default();
    keyring.add_secret(&Secret { string_data: Some(entries.into()), ..Secret::default() }).unwrap();
    assert_eq!(login(&keyring, "inline.example/web"), "refresh hush");
}

/// A58, A64
#[test]
fn a_secret_that_cannot_be_used_is_refused_without_a_quote() {
    for (key, value, why) in [
        ("token", "hush", "has none of the keys"),
        (".dockerconfigjson", r#"{"auths": hush"#, "is not JSON (line 1"),
        (".dockerconfigjson", r#"{"credsStore": "hush"}"#, "credential helpers are not run"),
        (".dockerconfigjson", r#"{"auths": {"r.example": {"auth": "hush!"}}}"#, "not base64"),
        (".ocmconfig", "password: [hush", "is not YAML"),
        (".ocmconfig", "hush", "does not have the type"),
        (".ocmconfig", &OCM.replace("private_key_pem", "private_key_pem_file"), "names a file"),
        (".ocmconfig", &OCM.replace("dockerConfig:", "dockerConfigFile:"), "names a file"),
        ("ca.crt", "-----BEGIN CERTIFICATE-----\nhush", "not a list of certificates"),
    ] {
        let error = keyring(&[(key, value)]).unwrap_err().to_string();
        assert!(error.starts_with("Secret \"s0\": ") && error.contains(why) && !error.contains("hush"), "{error}");
    }
}

#[test]
fn a59_docker_logins_match_as_for_the_kubelet() {
    let keys =
        ["https://plain.example", "*.cr.example", "eu.cr.example", "*-docker.pkg.example", "https://r.example/v2/shop"];
    let entries: Value = keys.iter().map(|key| (*key, json!({"password": key}))).collect();
    let keyring = keyring(&[(".dockercfg", &entries.to_string())]).unwrap();
    let hosts = ["http://plain.example", "us.cr.example", "eu.cr.example", "eu-docker.pkg.example", "r.example/shop"];
    assert_eq!(hosts.map(|host| login(&keyring, &format!("{host}/web"))), keys.map(|key| format!(":{key}")));
    let failure =
        RegistryError::Unauthorized.during(Action::Pull, &keyring.location(&reference("a.b.cr.example/web")), "");
    assert!(
        failure.to_string().ends_with("anonymously (no entry of the given credentials matches a.b.cr.example/web)")
    );
}

#[test]
fn a58_a116_a_helper_serves_only_what_the_admin_has_granted() {
    const CONFIG: &str = r#"{"auths": {}, "credHelpers": {"r.example": "cloud"}}"#;
    assert_eq!(login(&keyring(&[(".dockerconfigjson", CONFIG)]).unwrap(), "r.example/web"), "anonymous");
    let mut admins = Keyring::default();
    admins.add_trusted_docker_config(CONFIG.as_bytes()).unwrap();
    let [pull, push] = ["shop=r.example/base", "r.example/{project}"].map(|it| vec![it.parse().unwrap()]);
    let shared = SharedLogin::new(move || Ok(admins.clone()), pull, push);
    for (project, path, expected) in [
        ("shop", "shop/web", ("cloud for r.example", false)),
        ("shop", "base/web", ("cloud for r.example", true)),
        ("mill", "base/web", ("anonymous", false)),
        ("mill", "shop/web", ("anonymous", false)),
    ] {
        let (keyring, text) = (shared.keyring(project), format!("r.example/{path}"));
        assert_eq!((&*login(&keyring, &text), keyring.location(&reference(&text)).access.is_pull_only), expected);
    }
}
