//! Tests of kubeconfig resolution and of its error messages.

use std::fs;

use tempfile::TempDir;

use super::*;

/// Writes a kubeconfig with one cluster and one user into a temporary directory.
fn kubeconfig(cluster: &str, user: &str) -> (TempDir, PathBuf) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("config");
    let yaml = format!(
        "current-context: oven\ncontexts:\n- name: oven\n  context: {{cluster: hot, user: anna, namespace: bakery}}\n\
         - name: lost\n  context: {{cluster: cold, user: anna}}\nclusters:\n- name: hot\n  cluster: {{{cluster}}}\n\
         users:\n- name: anna\n  user: {{{user}}}\n"
    );
    fs::write(&path, yaml).expect("a file");
    (folder, path)
}

fn only(path: PathBuf) -> Choice {
    Choice { kubeconfig: Some(path), ..Choice::default() }
}

const HOT: &str = "server: 'https://oven.example:6443'";

#[tokio::test]
async fn errors_name_file_entry_and_field() {
    let base64 = "bm8gY2VydGlmaWNhdGU=";
    let pem = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCmFHRnNabHJUCi0tLS0tRU5EIENFUlRJRklDQVRFLS0tLS0K";
    for (cluster, user, words) in [
        ("", "", ["cluster \"hot\"", "no server"]),
        ("server: 'oven.example:6443'", "", ["cluster \"hot\"", "https://HOST:PORT"]),
        ("server: '::'", "", ["cluster \"hot\"", "server"]),
        (&*format!("{HOT}, certificate-authority-data: '%'"), "", ["cluster \"hot\"", "base64"]),
        (&*format!("{HOT}, certificate-authority-data: {base64}"), "", ["cluster \"hot\"", "no PEM certificate"]),
        (&*format!("{HOT}, certificate-authority: none.pem"), "", ["cluster \"hot\"", "none.pem"]),
        (&*format!("{HOT}, certificate-authority-data: {pem}"), "", ["cluster \"hot\"", "certificate"]),
        (&*format!("{HOT}, proxy-url: 'ftp://a'"), "", ["cluster \"hot\"", "proxy-url"]),
        (&*format!("{HOT}, tls-server-name: ' '"), "", ["cluster \"hot\"", "server name"]),
        (HOT, r#"token: "a\nb""#, ["user \"anna\"", "token has line breaks"]),
        (HOT, "token: ' '", ["user \"anna\"", "token is blank"]),
        (HOT, "tokenFile: none", ["user \"anna\"", "none"]),
        (HOT, "tokenFile: config", ["user \"anna\"", "line breaks"]),
        (HOT, "client-certificate: none.pem", ["user \"anna\"", "client-certificate"]),
        (HOT, "client-key: none.pem", ["user \"anna\"", "client-key"]),
        (HOT, "client-key-data: '%'", ["user \"anna\"", "base64"]),
        (HOT, &*format!("client-key-data: {base64}"), ["user \"anna\"", "no PEM private key"]),
        (HOT, &*format!("client-certificate-data: {pem}"), ["user \"anna\"", "without client-key"]),
        (HOT, "exec: {apiVersion: client.authentication.k8s.io/v1}", ["user \"anna\"", "no command"]),
        (HOT, "exec: {command: ./none}", ["none", "install the exec plugin"]),
        (HOT, "exec: {command: 'false'}", ["user \"anna\"", "false"]),
        (HOT, "exec: {command: echo, args: ['{}']}", ["user \"anna\"", "status"]),
        (HOT, r#"exec: {command: printf, args: ['{"status": {"token": "a\\nb"}}']}"#, ["user \"anna\"", "token"]),
        (HOT, r#"auth-provider: {name: oidc, config: {id-token: "a\nb"}}"#, ["user \"anna\"", "id-token"]),
        (HOT, "auth-provider: {name: azure}", ["user \"anna\"", "azure"]),
        (HOT, r#"as: "a\nb""#, ["user \"anna\"", "as has line breaks"]),
        (HOT, "as-groups: [' ']", ["user \"anna\"", "as-groups is blank"]),
    ] {
        let (_folder, path) = kubeconfig(cluster, user);
        let connected = Access::find(&only(path.clone())).and_then(|access| access.connect("test"));
        let message = connected.err().unwrap_or_else(|| panic!("taken: {cluster} {user}")).to_string();
        assert!(message.contains(&path.display().to_string()), "{message}");
        assert!(words.iter().all(|word| message.contains(word)), "{words:?} in {message}");
    }
}

#[test]
fn context_cluster_and_user_are_chosen_by_name() {
    let (_folder, path) = kubeconfig(HOT, "token: abc");
    let found = Access::find(&only(path.clone())).expect("a cluster");
    assert_eq!((&*found.config.default_namespace, found.config.cluster_url.host()), ("bakery", Some("oven.example")));
    let chosen = Choice { context: Some("lost".into()), cluster: Some("hot".into()), ..only(path.clone()) };
    assert_eq!(Access::find(&chosen).expect("a cluster").config.default_namespace, "default");
    for (choice, words) in [
        (Choice { context: Some("no".into()), ..only(path.clone()) }, ["context \"no\"", "oven, lost"]),
        (Choice { context: Some("lost".into()), ..only(path.clone()) }, ["cluster \"cold\"", "context \"lost\""]),
        (Choice { cluster: Some("no".into()), ..only(path.clone()) }, ["cluster \"no\"", "add it"]),
        (Choice { user: Some("no".into()), ..only(path.clone()) }, ["user \"no\"", "correct"]),
    ] {
        let message = Access::find(&choice).expect_err("it is not there").to_string();
        assert!(words.iter().all(|word| message.contains(word)), "{words:?} in {message}");
    }
}

#[test]
fn missing_files_are_skipped_and_the_first_entry_wins() {
    let (_folder, path) = kubeconfig(HOT, "token: abc");
    let unset = path.with_file_name("unset");
    fs::write(&unset, "current-context: ''\nusers:\n- name: anna\n  user: {token: first}\n").expect("a file");
    let missing = path.with_file_name("missing");
    let (present, merged) = read_present(vec![missing.clone(), unset.clone(), path.clone()]).expect("readable");
    assert_eq!(present, [unset, path.clone()]);
    let choice = Choice::default();
    let found = select("files", merged, &choice, &Proxies::default()).expect("a cluster");
    let token = found.config.auth_info.token.as_ref().map(secrecy::ExposeSecret::expose_secret);
    assert_eq!(token, Some("first"));
    // A directory in place of a kubeconfig.
    let folder = path.parent().expect("a folder").to_owned();
    let message = read_present(vec![folder.clone(), path]).expect_err("it cannot be read").to_string();
    assert!(message.contains(&folder.display().to_string()), "{message}");
}

#[test]
fn the_line_break_at_the_end_of_a_token_file_is_not_sent() {
    let (_folder, path) = kubeconfig(HOT, "tokenFile: token");
    fs::write(path.with_file_name("token"), "abc\n").expect("a file");
    let found = Access::find(&only(path)).expect("a cluster");
    let token = found.config.auth_info.token.as_ref().map(secrecy::ExposeSecret::expose_secret);
    assert_eq!(token, Some("abc"));
}

#[tokio::test]
async fn an_unusable_client_certificate_names_the_remedy() {
    let file = |name: &str| format!("{}/tests/certificates/{name}", env!("CARGO_MANIFEST_DIR"));
    let connect = |user: &str| {
        let (_folder, path) = kubeconfig(&format!("{HOT}, certificate-authority: '{}'", file("p256.crt")), user);
        Access::find(&only(path)).and_then(|access| access.connect("test")).map(drop)
    };
    for (certificate, key, words) in [
        ("p256.crt", "p256.key", None),
        ("v1.crt", "p256.key", Some(["X.509 version 3", "-extfile"])),
        ("p521.crt", "p521.key", Some(["P-521", "P-256 or P-384"])),
        ("p521.crt", "p256.key", Some(["does not belong", "name the key"])),
    ] {
        let (certificate, key) = (file(certificate), file(key));
        let [pem, key_pem] = [&certificate, &key].map(|path| fs::read_to_string(path).expect("a file"));
        let printed = serde_json::json!({"status": {"clientCertificateData": pem, "clientKeyData": key_pem.trim()}});
        for user in [
            format!("client-certificate: '{certificate}', client-key: '{key}'"),
            format!("exec: {{command: printf, args: ['%s', '{printed}']}}"),
        ] {
            match (connect(&user), words) {
                (Ok(()), None) => {}
                (Err(error), Some(words)) => {
                    let message = error.to_string();
                    assert!(words.iter().chain(&["user \"anna\""]).all(|word| message.contains(word)), "{message}");
                }
                (connected, _) => panic!("{user}: {connected:?}"),
            }
        }
    }
}
