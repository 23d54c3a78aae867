//! The `konfidence.yaml` that `konfidence init --git` proposes for a checkout.

use std::collections::BTreeMap;

use konfidence_types::git::GitField;
use serde_json::json;

use crate::fields::discover::{discover, plain_name, why_skipped};
use crate::settings::config::CHART;
use crate::{Files, Remote, access, fields};

/// What a checkout has for one stage.
#[derive(Default)]
#[non_exhaustive]
pub struct StageFiles {
    /// The stage's name.
    pub name: String,
    /// The files of its folder.
    pub files: Files,
    /// The objects to observe: Applications as `NAMESPACE/NAME`, and others with their kind in front.
    pub observe: Vec<String>,
}

/// Returns a text as it stands in a flow map, with quotes only if it needs them.
pub(super) fn scalar(text: &str) -> String {
    let is_plain = text.chars().all(|letter| letter.is_ascii_alphanumeric() || "./_-".contains(letter));
    if is_plain
        && text.len() > 2
        && !["yes", "off", "true", "false", "null"].contains(&text)
        && text.starts_with(char::is_alphabetic)
    {
        text.into()
    } else {
        json!(text).to_string()
    }
}

/// Returns an image with the registry that a node would assume.
fn with_registry(image: &str, own: &str) -> String {
    match image.split_once('/') {
        Some((host, _)) if own.starts_with(&format!("http://{host}/")) => format!("http://{image}"),
        Some((host, _)) if host.contains(['.', ':']) => image.into(),
        Some(_) => format!("docker.io/{image}"),
        None => format!("docker.io/library/{image}"),
    }
}

fn discovered(stage: &StageFiles) -> Vec<GitField> {
    let files = stage.files.iter().filter(|(file, _)| !fields::is_lock_file(file));
    files.flat_map(|(file, text)| discover(&stage.name, file, text)).collect()
}

/// Returns what tells a field from one with the same name: the part before its image's last one, or else its folder.
fn group_of(field: &GitField) -> Option<&str> {
    field.path.as_ref()?;
    field.image.as_ref().unwrap_or(&field.file).rsplit('/').nth(1)
}

/// Returns the names that stand for several components in one stage.
fn ambiguous_names(stage: &StageFiles) -> Vec<String> {
    let all = discovered(stage);
    let differ = |one: &GitField, other: &GitField| {
        one.component == other.component
            && one.image.is_some() == other.image.is_some()
            && fields::is_chart(one) == fields::is_chart(other)
            && overrides(one) == overrides(other)
            && group_of(one) != group_of(other)
    };
    all.iter().filter(|one| all.iter().any(|other| differ(one, other))).map(|field| field.component.clone()).collect()
}

/// The images of a kustomization override those in its manifests.
pub(super) fn overrides(field: &GitField) -> bool {
    field.path.as_ref().is_some_and(|path| path.starts_with("images["))
}

/// `init` turns this on for new projects. A file without it keeps promoting from a stage that is scaled to zero (V49).
pub(super) const REQUIRE_RUNNING_POD: &str = "requireRunningPod: true";

/// Returns the line `git`, with the HTTPS form of the remote's URL.
pub(super) fn git_line(remote: &Remote) -> String {
    let (host, path) = access::identity(&remote.url);
    let url = match remote.url.split_once('@') {
        Some((user, rest)) if user.starts_with("https://") => format!("https://{rest}"),
        Some(_) => format!("https://{host}/{path}"),
        None => remote.url.clone(),
    };
    format!("git: {{url: {}, branch: {}}}", scalar(&url), scalar(&remote.branch))
}

fn usable_fields(stage: &StageFiles, ambiguous: &[String], remarks: &mut Vec<String>) -> Vec<GitField> {
    let mut by_component = BTreeMap::<_, Vec<_>>::new();
    remarks.extend(stage.files.iter().filter_map(|(file, text)| why_skipped(file, text)));
    for mut field in discovered(stage) {
        // `bank/api` and `shop/api` are two components.
        if let Some(group) = group_of(&field).filter(|_| ambiguous.contains(&field.component)) {
            field.component = plain_name(&format!("{group}-{}", field.component));
        }
        field.component += if fields::is_chart(&field)
            && !fields::is_git_ref(&field)
            && field.path.as_ref().is_some_and(|path| !path.starts_with("dependencies"))
        {
            "-chart"
        } else {
            ""
        };
        by_component.entry(field.component.clone()).or_default().push(field);
    }
    by_component.retain(|name, own| {
        if own.iter().any(overrides) {
            own.retain(overrides);
        }
        let versions = fields::read(own, &stage.files).and_then(|values| fields::versions(own, &values));
        versions.map_err(|why| remarks.push(format!("the component {name} is left out: {why}"))).is_ok()
    });
    by_component.into_values().flatten().collect()
}

/// Returns the text of the file, and remarks about what it leaves out or guesses.
pub fn propose(
    project: &str,
    registry: &str,
    remote: &Remote,
    stages: &[StageFiles],
) -> Result<(String, Vec<String>), String> {
    let mut remarks = Vec::new();
    let ambiguous: Vec<_> = stages.iter().flat_map(ambiguous_names).collect();
    let found: Vec<_> = stages.iter().map(|stage| usable_fields(stage, &ambiguous, &mut remarks)).collect();
    let mut components = BTreeMap::new();
    for field in found.iter().flatten() {
        let name = &field.component;
        if let Some((stage, _)) =
            stages.iter().zip(&found).find(|(_, own)| own.iter().all(|other| other.component != *name))
        {
            remarks.push(format!(
                "the component {name} is left out, because the files of the stage {} set no version for it",
                stage.name
            ));
        } else if fields::is_chart(field) && field.image.is_none() {
            components.insert(name, CHART.to_owned());
        } else {
            remarks.extend(field.image.is_none().then(|| {
                format!(
                    "the image of the component {name} was guessed, because the files do not name it; \
                     fix it under `components` in konfidence.yaml"
                )
            }));
            components.entry(name).or_insert(
                field.image.as_deref().map_or(format!("{registry}/{name}"), |image| with_registry(image, registry)),
            );
        }
    }
    for stage in stages.iter().filter(|stage| stage.observe.iter().all(|name| name.matches('/').count() < 2)) {
        let has_flux = stage.files.values().any(|text| text.contains("toolkit.fluxcd.io/"));
        remarks.extend(has_flux.then(|| {
            format!(
                "the files of the stage {} contain Flux objects, so write `flux: KIND/NAMESPACE/NAME` instead \
                 of `argocd` for that stage",
                stage.name
            )
        }));
    }
    remarks.sort();
    remarks.dedup();
    if components.is_empty() {
        remarks.push(
            "pass the folder or file that holds each stage's image tags, or write `fields` in \
             konfidence.yaml by hand"
                .into(),
        );
        return Err(format!("no component has a version in the files of every stage; {}", remarks.join("; ")));
    }
    if components.values().all(|component| component == CHART) {
        return Err(
            "the files pin only Helm charts and Kustomize remote bases, but a vector needs an image or an OCI \
             chart; promote them as apps, without a registry, as in `konfidence init 'apps/{app}/{stage}/*.yaml'`"
                .into(),
        );
    }
    let mut lines = vec![
        format!("project: {}", scalar(project)),
        format!("registry: {}", scalar(registry)),
        git_line(remote),
        REQUIRE_RUNNING_POD.into(),
        "components:   # Add a range such as :^1 to follow new tags. Without one, `konfidence push --image` names them.".into(),
    ];
    lines.extend(components.iter().map(|(name, image)| format!("  {}: {}", scalar(name), scalar(image))));
    lines.push("stages:".into());
    for (stage, own) in stages.iter().zip(&found) {
        lines.push(format!("  {}:", scalar(&stage.name)));
        let (argocd, flux): (Vec<_>, Vec<_>) =
            stage.observe.iter().map(|name| scalar(name)).partition(|name| name.matches('/').count() < 2);
        let observed = [("argocd", argocd), ("flux", flux)].into_iter().filter(|(_, names)| !names.is_empty());
        lines.extend(observed.map(|(key, names)| format!("    {key}: [{}]", names.join(", "))));
        lines.push("    fields:".into());
        for field in own.iter().filter(|field| components.contains_key(&field.component)) {
            let entries = ["component", "file", "document", "path", "value"]
                .map(|key| Some(format!("{key}: {}", scalar(json!(field)[key].as_str()?))));
            lines.push(format!("    - {{{}}}", entries.into_iter().flatten().collect::<Vec<_>>().join(", ")));
        }
    }
    Ok((lines.join("\n") + "\n", remarks))
}
