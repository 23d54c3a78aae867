//! `konfidence ci`: a CI job's login to a cluster by its OpenID token, so that no secret is stored (D146).

use std::env;
use std::path::PathBuf;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use clap::{Args, Subcommand, ValueHint};
use serde_json::{Value, json};

use crate::failure::{Failure, one_line};
use crate::format::{ObjectFormat, data};
use crate::{logins, name};

/// The variable in which a CI system other than GitHub's has the token.
const TOKEN: &str = "KONFIDENCE_ID_TOKEN";
const CREDENTIALS: &str = "client.authentication.k8s.io/v1";

/// Authenticate a CI job to a cluster with the job's OpenID Connect token
#[derive(Args)]
pub(crate) struct Ci {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Print a kubeconfig whose user is this job. It has no secret in it
    Kubeconfig {
        /// The address of the cluster's API server
        #[arg(long, value_name = "URL", value_parser = name::text)]
        url: String,

        /// A PEM file with the CA of that address [default: those of the system]
        #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
        ca_file: Option<PathBuf>,

        #[command(flatten)]
        token: Audience,
    },
    /// Give a client the job's token: a new one from GitHub Actions, or else that in the variable for it
    ///
    /// That variable is `KONFIDENCE_ID_TOKEN`. A kubeconfig runs this command; it refuses to print into a log.
    Token(Audience),
}

#[derive(Args)]
struct Audience {
    /// The audience that the API server expects
    #[arg(long, value_name = "NAME", default_value = "konfidence", value_parser = name::text)]
    audience: String,
}

impl Ci {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        match self.command {
            Command::Kubeconfig { url, ca_file, token } => print_kubeconfig(&url, ca_file, &token.audience),
            Command::Token(Audience { audience }) => print_token(&audience).await,
        }
    }
}

fn print_kubeconfig(url: &str, authority: Option<PathBuf>, audience: &str) -> Result<(), Failure> {
    if !url.starts_with("https://") {
        return Err(Failure::Usage(format!("--url {url} would send the token in the clear: write https://HOST:PORT")));
    }
    let mut cluster = json!({"server": url});
    if let Some(file) = authority {
        cluster["certificate-authority-data"] = BASE64_STANDARD.encode(logins::read_certificates(&file)?).into();
    }
    // GitHub's tokens last five minutes, which is less than a release takes, so the client asks again.
    let program = env::current_exe().map_err(Failure::other)?;
    let arguments = ["ci", "token", &format!("--audience={audience}")];
    let plugin = json!({"apiVersion": CREDENTIALS, "command": program, "args": arguments, "interactiveMode": "Never"});
    ObjectFormat::Yaml.print(&json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "ci",
        "contexts": [{"name": "ci", "context": {"cluster": "ci", "user": "ci"}}],
        "clusters": [{"name": "ci", "cluster": cluster}],
        "users": [{"name": "ci", "user": {"exec": plugin}}],
    }))
}

async fn print_token(audience: &str) -> Result<(), Failure> {
    // Every client of Kubernetes sets this for its plugin.
    if env::var_os("KUBERNETES_EXEC_INFO").is_none() {
        return Err(Failure::Usage(
            "this would print a secret: use the kubeconfig of `konfidence ci kubeconfig`".into(),
        ));
    }
    let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
    let of_github = variable("ACTIONS_ID_TOKEN_REQUEST_URL").zip(variable("ACTIONS_ID_TOKEN_REQUEST_TOKEN"));
    let token = match (variable(TOKEN), of_github) {
        (Some(token), _) => token.trim().to_owned(),
        (None, Some((url, bearer))) => from_github(&url, &bearer, audience).await.map_err(|why| {
            Failure::Other(format!("GitHub gives this job no OpenID token ({why}): run the job again"))
        })?,
        (None, None) => {
            return Err(Failure::Refused(format!(
                "this job has no OpenID token: in GitHub Actions give it the permission `id-token: write`, and elsewhere put one into {TOKEN}"
            )));
        }
    };
    let claims = token.split('.').nth(1).and_then(|claims| BASE64_URL_SAFE_NO_PAD.decode(claims).ok());
    let end = claims.and_then(|claims| serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_i64());
    let status =
        json!({"token": token, "expirationTimestamp": end.and_then(|end| jiff::Timestamp::from_second(end).ok())});
    data(json!({"apiVersion": CREDENTIALS, "kind": "ExecCredential", "status": status}))
}

async fn from_github(url: &str, bearer: &str, audience: &str) -> Result<String, String> {
    let describe = |error: reqwest::Error| one_line(&error.without_url());
    let tls = konfidence_registry::tls_config(&[], true).map_err(|error| error.to_string())?;
    let client = reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .timeout(Duration::from_secs(30))
        .build()
        .map_err(describe)?;
    let response = client.get(url).query(&[("audience", audience)]).bearer_auth(bearer).send().await;
    let body =
        response.and_then(reqwest::Response::error_for_status).map_err(describe)?.bytes().await.map_err(describe)?;
    let token =
        serde_json::from_slice::<Value>(&body).ok().and_then(|answer| Some(answer["value"].as_str()?.to_owned()));
    token.ok_or_else(|| "its answer has none".into())
}
