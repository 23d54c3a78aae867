//! Workload identity, against an imitation of the three clouds.
//!
//! The client reads its identity from the environment, so it runs in a child process. That has no variables but ours:
//! its proxy answers for every host and forwards nothing, and the services of the node are on loopback.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fs, io};

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::{HeaderMap, StatusCode, Uri};
use konfidence_registry::CloudProvider;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::registry::{Keyring, Logins, Registry};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, rustls, server::TlsStream};

use crate::{client, serve};

const ECR: &str = "123456789012.dkr.ecr.eu-west-1.amazonaws.com";
const BUCKET: &str = "123456789012.dkr.ecr.s3-eu-west-1.amazonaws.com";
const GAR: &str = "europe-docker.pkg.dev";
const ACR: &str = "bakery.azurecr.io";
/// A registry that names a token service outside its cloud.
const ELSEWHERE: &str = "elsewhere.azurecr.io";
const STS: &str = "sts.eu-west-1.amazonaws.com";
const ECR_API: &str = "api.ecr.eu-west-1.amazonaws.com";
const ENTRA: &str = "login.microsoftonline.com";
const METADATA: &str = "/computeMetadata/v1/instance/service-accounts/default/token";

/// Returns a token that is as long as a real one.
fn token(name: &str) -> String {
    format!("SECRET{name}{}", "0".repeat(80))
}

#[derive(Default)]
struct Cloud {
    /// The host and path of each request.
    requests: Mutex<Vec<String>>,
    /// A part of a host or path, and the number of its requests that are answered before it refuses.
    refuses: Option<(&'static str, usize)>,
}

impl Cloud {
    fn count(&self, part: &str) -> usize {
        self.requests.lock().unwrap().iter().filter(|request| request.contains(part)).count()
    }
}

async fn answer(State(cloud): State<Arc<Cloud>>, uri: Uri, headers: HeaderMap, body: String) -> Response {
    let header = |name| headers.get(name).map_or("", |value| value.to_str().unwrap());
    let (host, login) = (header("host"), header("authorization"));
    cloud.requests.lock().unwrap().push(format!("{host}{}", uri.path()));
    if cloud.refuses.is_some_and(|(part, after)| format!("{host}{uri}").contains(part) && cloud.count(part) > after) {
        let request = format!("{uri} {} {body}", header("x-amz-security-token"));
        let refusal = json!({"error": "AccessDenied", "message": format!("role/oven may not send {request}")});
        return (StatusCode::FORBIDDEN, refusal.to_string()).into_response();
    }
    let form = reqwest::Url::parse(&format!("form:?{}&{body}", uri.query().unwrap_or_default())).unwrap();
    let form: BTreeMap<_, _> = form.query_pairs().collect();
    let has = |field, value: &str| form.get(field).is_some_and(|given| given == value);
    let is_login = |user, password| login == format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
    let in_an_hour = SystemClock.now() + Duration::from_hours(1);
    // The expiry is rounded, so that the token is the same in each request.
    let claims = json!({"exp": (in_an_hour.as_second() / 86_400 + 2) * 86_400});
    let refresh_token = format!("{}.{}.x", token("acr"), URL_SAFE_NO_PAD.encode(claims.to_string()));
    let (key, session) = (token("key"), token("session"));
    let answer = match (host, uri.path()) {
        (STS, _) if has("WebIdentityToken", &token("pod")) && has("RoleArn", "role/oven") => {
            return format!(
                "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>\
                 <AccessKeyId>ASIA</AccessKeyId><SecretAccessKey>{key}</SecretAccessKey>\
                 <SessionToken>{session}</SessionToken><Expiration>{in_an_hour}</Expiration>\
                 </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
            )
            .into_response();
        }
        (_, "/v1/credentials") if login == token("pod") => {
            json!({"AccessKeyId": "ASIA", "SecretAccessKey": key, "Token": session, "Expiration": in_an_hour.to_string()})
        }
        (ECR_API, _) if login.contains("/eu-west-1/ecr/aws4_request") && header("x-amz-security-token") == session => {
            let login = STANDARD.encode(format!("AWS:{}", token("ecr")));
            json!({"authorizationData": [{"authorizationToken": login, "expiresAt": in_an_hour.as_second()}]})
        }
        (_, METADATA) if header("metadata-flavor") == "Google" => {
            json!({"access_token": token("gar"), "expires_in": 600})
        }
        (ENTRA, "/mill/oauth2/v2.0/token") if has("client_assertion", &token("pod")) && has("client_id", "oven") => {
            json!({"access_token": token("entra")})
        }
        (_, "/oauth2/exchange") if has("access_token", &token("entra")) && has("service", host) => {
            json!({"refresh_token": refresh_token})
        }
        (GAR, "/token") if is_login("oauth2accesstoken", token("gar")) => json!({"token": token("bearer")}),
        (ACR, "/token") if is_login("00000000-0000-0000-0000-000000000000", refresh_token) => {
            json!({"access_token": token("bearer")})
        }
        (ECR, _) if is_login("AWS", token("ecr")) => json!({"tags": ["1"]}),
        (GAR | ACR, _) if login == format!("Bearer {}", token("bearer")) => json!({"tags": ["1"]}),
        _ => {
            let challenge = match host {
                ECR | BUCKET => "Basic realm=\"ecr\"".to_owned(),
                ELSEWHERE => "Bearer realm=\"https://tokens.example/token\"".to_owned(),
                _ => format!("Bearer realm=\"https://{host}/token\""),
            };
            return (StatusCode::UNAUTHORIZED, [("www-authenticate", challenge)]).into_response();
        }
    };
    answer.to_string().into_response()
}

/// A proxy that is itself the server of every tunnel.
struct Proxy(TcpListener, TlsAcceptor);

impl axum::serve::Listener for Proxy {
    type Io = TlsStream<TcpStream>;
    type Addr = ();

    async fn accept(&mut self) -> (Self::Io, ()) {
        let (mut stream, mut head) = (self.0.accept().await.unwrap().0, Vec::new());
        while !head.ends_with(b"\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap());
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
        (self.1.accept(stream).await.unwrap(), ())
    }

    fn local_addr(&self) -> io::Result<()> {
        Ok(())
    }
}

/// Runs a pod that lists the tags at each of `steps`, or waits if the step is a number of minutes. Returns the results
/// and the log.
async fn run_pod(cloud: &Arc<Cloud>, identity: &str, steps: &[&str]) -> (Vec<String>, String) {
    let hosts = [ECR, BUCKET, GAR, ACR, ELSEWHERE, STS, ECR_API, ENTRA, "tokens.example"].map(str::to_owned);
    let certified = rcgen::generate_simple_self_signed(hosts).unwrap();
    #[expect(deprecated, reason = "it takes ring, which is the only provider here")]
    let tls = rustls::ServerConfig::builder().with_no_client_auth();
    let tls = tls.with_single_cert(vec![certified.cert.der().clone()], certified.signing_key.into()).unwrap();
    let router = Router::new().fallback(answer).with_state(cloud.clone());
    let node = serve(router.clone()).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(Proxy(listener, Arc::new(tls).into()), router).await });

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("token"), token("pod") + "\n").unwrap();
    let agent = format!("http://{node}/v1/credentials");
    let variables: &[(&str, &str)] = match identity {
        "aws role" => &[("AWS_ROLE_ARN", "role/oven"), ("AWS_WEB_IDENTITY_TOKEN_FILE", "token")],
        "aws agent" => {
            &[("AWS_CONTAINER_CREDENTIALS_FULL_URI", &agent), ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "token")]
        }
        "azure" => &[
            ("AZURE_TENANT_ID", "mill"),
            ("AZURE_CLIENT_ID", "oven"),
            ("AZURE_FEDERATED_TOKEN_FILE", "token"),
            ("AZURE_AUTHORITY_HOST", "https://login.microsoftonline.com/"),
        ],
        _ => &[],
    };
    let mut pod = tokio::process::Command::new(env::current_exe().unwrap());
    pod.args(["cloud::pod", "--exact", "--ignored", "--nocapture"]).current_dir(&folder).stdin(Stdio::null());
    pod.env_clear().envs(variables.iter().copied()).env("ALL_PROXY", proxy).env("GCE_METADATA_HOST", node);
    pod.env("PROVIDER", identity.split(' ').next().unwrap()).env("STEPS", steps.join(" "));
    let output = pod.env("ROOT", certified.cert.pem()).output().await.unwrap();
    let [results, log] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success() && !results.contains("SECRET") && !log.contains("SECRET"), "{results}{log}");
    (results.lines().filter_map(|line| Some(line.split_once("=> ")?.1.to_owned())).collect(), log)
}

#[tokio::test]
#[ignore = "the other tests run it as their child process"]
async fn pod() {
    let Ok(steps) = env::var("STEPS") else { return };
    tracing_subscriber::fmt().with_max_level(tracing::Level::TRACE).with_writer(io::stderr).init();
    let (client, mut keyring) = (client(), Keyring::default());
    keyring.add_roots("", env::var("ROOT").unwrap().as_bytes()).unwrap();
    env::var("PROVIDER").unwrap().parse::<CloudProvider>().unwrap().add_to(&mut keyring).unwrap();
    for step in steps.split(' ') {
        if let Ok(minutes) = step.parse() {
            tokio::time::pause();
            tokio::time::advance(Duration::from_mins(minutes)).await;
            tokio::time::resume();
        } else {
            let tags = client.tags(&keyring.location(&format!("{step}/menu").parse().unwrap())).await;
            println!("=> {}", tags.map_or_else(|error| error.to_string(), |tags| tags.concat()));
        }
    }
}

#[tokio::test]
async fn an_identity_logs_in_and_is_renewed_before_it_expires() {
    for (identity, host, issuer, minutes) in [
        ("aws role", ECR, STS, "20"),
        ("aws agent", ECR, "/v1/credentials", "20"),
        ("gcp", GAR, METADATA, "3"),
        ("azure", ACR, ENTRA, "20"),
    ] {
        let cloud = Arc::default();
        let (results, log) = run_pod(&cloud, identity, &[host, minutes, host, minutes, host, host]).await;
        assert_eq!(results, ["1"; 4], "{log}");
        assert_eq!(cloud.count(issuer), 2, "{identity}");
    }
}

#[tokio::test]
async fn a_login_outlasts_a_failed_renewal_until_it_expires() {
    let cloud = Arc::new(Cloud { refuses: Some((STS, 1)), ..Cloud::default() });
    let (results, _) = run_pod(&cloud, "aws role", &[ECR, "40", ECR, ECR, "20", ECR]).await;
    assert_eq!(results[..3], ["1"; 3]);
    assert!(results[3].contains("answers 403"), "{results:?}");
    assert_eq!(cloud.count(STS), 3);
}

/// A64
#[tokio::test]
async fn a_refusal_names_its_remedy_and_no_token() {
    for (identity, host, service, remedy) in [
        ("aws role", ECR, STS, "trust the pod's ServiceAccount"),
        ("aws agent", ECR, "/v1/credentials", "check the Pod Identity association"),
        ("aws role", ECR, ECR_API, "ecr:GetAuthorizationToken"),
        ("gcp", GAR, METADATA, "roles/iam.workloadIdentityUser"),
        ("azure", ACR, ENTRA, "federated credential"),
        ("azure", ACR, "/oauth2/exchange", "AcrPull"),
    ] {
        let cloud = Arc::new(Cloud { refuses: Some((service, 0)), ..Cloud::default() });
        let (results, log) = run_pod(&cloud, identity, &[host]).await;
        assert!(results[0].contains("403 AccessDenied; ") && results[0].contains(remedy), "{results:?}");
        assert!(!results[0].contains("role/oven") && log.contains("role/oven may not"), "{log}");
    }
    for (identity, host) in [("aws absent", ECR), ("azure absent", ACR)] {
        let (results, _) = run_pod(&Arc::default(), identity, &[host]).await;
        assert!(results[0].contains("the pod has no identity"), "{results:?}");
    }
}

#[tokio::test]
async fn only_the_registries_of_the_cloud_get_a_token() {
    for (identity, host) in [("aws role", BUCKET), ("azure", ELSEWHERE)] {
        let cloud = Arc::default();
        let (results, _) = run_pod(&cloud, identity, &[host]).await;
        assert!(results[0].contains("is not a registry of that cloud"), "{results:?}");
        assert_eq!(cloud.count(""), cloud.count(&format!("{host}/v2/")));
    }
}
