//! What a target may name, and what the cluster's admin allows it (V10).

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::outgoing::is_loopback;
use konfidence_sdk_core::registry::value_of;
use konfidence_types::git::{GitAccess, GitField, GitTarget};

use crate::fault::Fault;
use crate::observe::Name;
use crate::observe::apps::Kubeconfigs;
use crate::{Credentials, Remote, fields, glob};

/// Returns the name of a repository as `HOST/PATH`, which is the same for all spellings of its URL.
pub(crate) fn repository_of(url: &str) -> String {
    let (host, path) = identity(url);
    format!("{host}/{path}")
}

/// Returns the host, without its port, and the path of a repository. They are the same for its HTTPS and SSH URLs.
pub(crate) fn identity(url: &str) -> (String, String) {
    let url = url.to_lowercase();
    let parts = url.split_once("://").map_or(url.split_once(':'), |(_, rest)| rest.split_once('/'));
    let (authority, path) = parts.unwrap_or(("", &url));
    let host = authority.rsplit('@').next().and_then(|host| host.split(':').next()).unwrap_or_default();
    (host.into(), path.trim_matches('/').trim_end_matches(".git").into())
}

/// Returns the scheme, the host and the port of a URL.
pub(crate) fn origin(url: &str) -> &str {
    url.match_indices('/').nth(2).map_or(url, |(end, _)| &url[..end])
}

/// Refuses a target whose texts could mean something else to git.
pub(crate) fn validate_texts(target: &GitTarget) -> Result<(), Fault> {
    let GitTarget { url, branch, .. } = target;
    let has_scheme = ["https://", "http://", "file:///"].iter().any(|scheme| url.starts_with(scheme));
    if !has_scheme || origin(url).contains('@') || url.contains(|letter: char| letter <= ' ' || "?#\\".contains(letter))
    {
        let (host, path) = identity(url.split(['?', '#']).next().unwrap_or_default());
        return Err(Fault::Repository(
            "url",
            format!("the repository's URL must use HTTPS and contain no credentials; write https://{host}/{path}"),
        ));
    }
    if url.starts_with("http://") && !target.plain_http && !is_loopback(&origin(url)["http://".len()..]) {
        let why = format!(
            "{url} would send the git credentials in clear text; use https://, or allow this with `plainHttp: true` \
             under `git` in konfidence.yaml"
        );
        return Err(Fault::Repository("url", why));
    }
    let is_plain = |letter: char| letter.is_alphanumeric() || "._/-".contains(letter);
    if !branch.starts_with(char::is_alphanumeric) || !branch.chars().all(is_plain) || branch.contains("..") {
        return Err(Fault::Repository("branch", format!("{branch:?} is not a valid branch name; correct it")));
    }
    for file in target.fields.iter().map(|field| &field.file) {
        if !is_plain_path(file) {
            return Err(Fault::Target(format!(
                "the file path {file:?} must be relative to the repository's root and \
                 contain no `.`, `..` or `.git`, as in envs/dev/values.yaml"
            )));
        }
    }
    if target
        .author
        .as_ref()
        .is_some_and(|it| !it.contains(" <") || !it.ends_with('>') || it.contains(char::is_control))
    {
        return Err(Fault::Repository("author", "the commit author must have the form `Name <address>`".into()));
    }
    let title = target.message.clone().unwrap_or_default();
    if ["{action}", "{stage}", "{versions}"].iter().fold(title, |title, name| title.replace(name, "")).contains('{') {
        return Err(Fault::Repository(
            "message",
            "the commit message template has an unknown placeholder; the valid \
             placeholders are {action}, {stage} and {versions}"
                .into(),
        ));
    }
    Ok(())
}

/// Returns whether `path` names a file from the repository's root, in the only way that does.
pub(crate) fn is_plain_path(path: &str) -> bool {
    !path.split('/').any(|part| ["", ".", "..", ".git"].contains(&part)) && !path.contains(char::is_control)
}

/// Also refuses one that lacks fields, or objects to observe.
pub(crate) fn validate(target: &GitTarget) -> Result<(), Fault> {
    validate_texts(target)?;
    if let Some(why) = unmatched(target) {
        return Err(Fault::Target(why.into()));
    }
    if target.fields.is_empty() || target.observe.is_empty() {
        return Err(Fault::Target(
            "a stage needs at least one field that holds a version, and an Argo CD Application or a Flux object \
             whose status Konfidence can observe"
                .into(),
        ));
    }
    target.observe.iter().try_for_each(|name| Name::parse(name).map(drop))
}

/// Returns why the set-up has found nothing to observe for an app, which holds it (V58).
pub(crate) fn unmatched(target: &GitTarget) -> Option<&str> {
    target.app.as_ref()?.unmatched.as_deref()
}

/// Returns whether another updater writes the versions of `target` (V56).
pub(crate) fn is_read_only(target: &GitTarget) -> bool {
    target.app.as_ref().is_some_and(|app| app.read_only)
}

/// Returns the entry that allows all that `target` names.
pub(crate) fn admit<'a>(target: &GitTarget, allowed: &'a [GitAccess], project: &str) -> Result<&'a GitAccess, Fault> {
    let refusal = |deed| Fault::NotAllowed { deed, project: project.into() };
    let access = allowed.iter().find(|access| access.url == target.url && access.branch == target.branch);
    let access = access.ok_or_else(|| refusal(format!("write the branch {} of {}", target.branch, target.url)))?;
    for file in target.fields.iter().map(|field| &field.file) {
        let fits = |patterns: &[String]| patterns.iter().any(|pattern| glob::find(pattern, file).is_some());
        if (!fits(&access.patterns) || fits(&access.except))
            && !access.paths.iter().any(|path| path == file || (path.ends_with('/') && file.starts_with(path)))
        {
            return Err(refusal(format!("write {file}")));
        }
    }
    match target.observe.iter().find(|name| !may_observe(access, name)) {
        Some(name) => Err(refusal(format!("observe {name}"))),
        None => Ok(access),
    }
}

fn may_observe(access: &GitAccess, name: &str) -> bool {
    access.observe.iter().any(|entry| entry.strip_suffix('*').map_or(entry == name, |start| name.starts_with(start)))
}

/// Returns the entry of `observe` that grants the workloads and pods of a namespace (V19).
pub(crate) fn pods_of(namespace: &str) -> String {
    format!("Pod/{namespace}/*")
}

pub(crate) fn may_read_pods(access: &GitAccess, namespace: &str) -> bool {
    may_observe(access, &pods_of(namespace))
}

pub(crate) fn is_same_branch(one: &GitTarget, other: &GitTarget) -> bool {
    identity(&one.url) == identity(&other.url) && one.branch == other.branch
}

/// Returns a field of `target` whose value `other` has too (V5).
pub(crate) fn shared_field<'a>(target: &'a GitTarget, other: &GitTarget) -> Option<&'a GitField> {
    let is_same_branch = is_same_branch(target, other);
    target
        .fields
        .iter()
        .find(|own| is_same_branch && other.fields.iter().any(|field| fields::is_same_place(own, field)))
}

/// Returns the credentials in a Secret, if its key `url` names the host of `url`.
pub fn credentials(secret: &Secret, url: &str) -> Result<Credentials, String> {
    let text = |key| String::from_utf8_lossy(value_of(secret, key).unwrap_or_default()).trim().to_owned();
    if origin(&text("url")) != origin(url) {
        let name = secret.metadata.name.as_deref().unwrap_or_default();
        return Err(format!(
            "the key `url` of the Secret {name} does not match the git host \
             {host}; set the key to {host}, or use another Secret",
            host = origin(url)
        ));
    }
    Ok(Credentials {
        username: text("username"),
        password: text("password"),
        app_id: text("githubAppID"),
        app_key: text("githubAppPrivateKey"),
        ca: text("ca.crt"),
        signing_key: text("signingKey"),
        provider: text("provider"),
    })
}

/// Returns the branch of `target`, with the credentials in `secret`.
pub(crate) fn remote(secret: &Secret, target: &GitTarget) -> Result<Remote, String> {
    Ok(Remote { credentials: credentials(secret, &target.url)?, ..Remote::new(&target.url, &target.branch) })
}

/// Returns the clusters that a project's Secret grants, each under the key `cluster.NAME`.
pub(crate) fn kubeconfigs(secret: &Secret) -> Kubeconfigs {
    let entries = secret.data.iter().flatten();
    entries
        .filter_map(|(key, value)| {
            Some((key.strip_prefix("cluster.")?.into(), String::from_utf8_lossy(&value.0).into()))
        })
        .collect()
}
