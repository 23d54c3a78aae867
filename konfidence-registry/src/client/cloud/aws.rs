//! Amazon ECR: the pod's token gets temporary keys, and a request that they sign gets the password.

use std::error::Error as _;
use std::iter::successors;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{Request, Response};
use konfidence_sdk::registry::{Bytes, Credential, Digest};
use reqsign_aws_v4::{
    AssumeRoleWithWebIdentityCredentialProvider, Credential as Keys, ECSCredentialProvider, RequestSigner,
};
use reqsign_core::{Context, Error, FileRead, HttpSend, OsEnv, ProvideCredential, SignRequest};
use reqsign_crypto_rustcrypto::RustCryptoProvider;
use reqwest::Client;
use serde_json::Value;

use super::transport::{Cause, lacks_token, node_client, read_token, send, send_for_json};
use super::{Issued, time_until, variable, wildcards};

/// The hosts of registries, with `*` for the account and the region, and the host of their API, with `*` for the region.
pub(super) const ENDPOINTS: [(&str, &str); 5] = [
    ("*.dkr.ecr.*.amazonaws.com", "api.ecr.*.amazonaws.com"),
    ("*.dkr.ecr.*.amazonaws.com.cn", "api.ecr.*.amazonaws.com.cn"),
    ("*.dkr.ecr-fips.*.amazonaws.com", "api.ecr-fips.*.amazonaws.com"),
    ("*.dkr-ecr.*.on.aws", "ecr.*.api.aws"),
    ("*.dkr-ecr-fips.*.on.aws", "ecr-fips.*.api.aws"),
];

/// The API that issues the passwords of a registry.
pub(super) struct Api<'a> {
    host: String,
    region: &'a str,
}

impl<'a> Api<'a> {
    pub(super) fn of(registry: &'a str) -> Option<Self> {
        ENDPOINTS.iter().find_map(|(hosts, api)| {
            let region = *wildcards(hosts, registry)?.last()?;
            is_region(region).then(|| Self { host: api.replace('*', region), region })
        })
    }
}

/// Returns whether a label is like `eu-west-1`. With `s3` or `s3-eu-west-1` in its place, the host is anyone's bucket.
fn is_region(label: &str) -> bool {
    label.rsplit_once('-').is_some_and(|(name, number)| {
        name.bytes().all(|letter| letter.is_ascii_lowercase() || letter == b'-') && number.parse::<u8>().is_ok()
    })
}

pub(super) async fn login(client: &Client, registry: &str) -> Result<Issued, String> {
    let api = Api::of(registry).ok_or("the host is no registry of ECR")?;
    let keys = temporary_keys(client, api.region).await?;
    let request = Request::post(format!("https://{}/", api.host))
        .header("content-type", "application/x-amz-json-1.1")
        .header("x-amz-target", "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken")
        // Without it the library leaves the body unsigned, which only S3 accepts.
        .header("x-amz-content-sha256", Digest::of(b"{}").hex());
    let (mut head, body) = request.body("{}").map_err(|error| error.to_string())?.into_parts();
    let signer = RequestSigner::new("ecr", api.region);
    signer
        .sign_request(&Context::new().with_crypto(RustCryptoProvider), &mut head, Some(&keys), None)
        .await
        .map_err(|error| error.to_string())?;
    let request = client.post(head.uri.to_string()).headers(head.headers).body(body);
    let answer = send_for_json(request, "allow the pod's role ecr:GetAuthorizationToken").await?;
    read_login(&answer["authorizationData"][0]).ok_or_else(|| lacks_token(&api.host))
}

fn read_login(authorization: &Value) -> Option<Issued> {
    let login = String::from_utf8(STANDARD.decode(authorization["authorizationToken"].as_str()?).ok()?).ok()?;
    let (user, password) = login.split_once(':')?;
    Some((Credential::password(user, password), time_until(authorization["expiresAt"].as_f64()?)))
}

/// Returns the keys of the pod's role. The library's default chain is not used: it hides the cause of a failure, and
/// falls back to the role of the node.
async fn temporary_keys(client: &Client, registry_region: &str) -> Result<Keys, String> {
    let context = Context::new().with_crypto(RustCryptoProvider).with_env(OsEnv).with_file_read(TokenFile);
    let (keys, remedy) = if variable("AWS_WEB_IDENTITY_TOKEN_FILE").is_some() {
        let provider = AssumeRoleWithWebIdentityCredentialProvider::new()
            .with_region(variable("AWS_REGION").unwrap_or_else(|| registry_region.to_owned()))
            .with_regional_sts_endpoint()
            .with_role_session_name("konfidence".to_owned());
        let keys = provider.provide_credential(&context.with_http_send(Sender(client.clone()))).await;
        (keys, "let the role of eks.amazonaws.com/role-arn trust the pod's ServiceAccount")
    } else {
        let sender = Sender(node_client().map_err(|cause| cause.to_string())?);
        let keys = ECSCredentialProvider::new().provide_credential(&context.with_http_send(sender)).await;
        (keys, "check the Pod Identity association of the pod's ServiceAccount, and the trust policy of its role")
    };
    let missing = "the pod has no identity; annotate its ServiceAccount with eks.amazonaws.com/role-arn, or create a \
                   Pod Identity association for it, and restart the pod";
    keys.map_err(|error| describe(&error, remedy))?.ok_or_else(|| missing.to_owned())
}

/// Returns our own cause of a failure, or else the library's summary. Its other sources may quote an answer.
fn describe(error: &Error, remedy: &str) -> String {
    let cause = successors(error.source(), |&error| error.source()).find_map(|error| error.downcast_ref::<Cause>());
    cause.map_or_else(|| error.to_string(), |cause| cause.with_remedy(remedy))
}

#[derive(Debug)]
struct TokenFile;

impl FileRead for TokenFile {
    async fn file_read(&self, path: &str) -> Result<Vec<u8>, Error> {
        read_token(path).map(String::into_bytes).map_err(library_error)
    }
}

#[derive(Debug)]
struct Sender(Client);

impl HttpSend for Sender {
    async fn http_send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, Error> {
        let (head, body) = request.into_parts();
        let request = self.0.request(head.method, head.uri.to_string()).headers(head.headers).body(body);
        send(request).await.map(Response::new).map_err(library_error)
    }
}

fn library_error(cause: Cause) -> Error {
    Error::unexpected(cause.to_string()).with_source(cause)
}
