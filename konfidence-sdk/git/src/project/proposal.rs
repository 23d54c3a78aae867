//! The `konfidence.yaml` that `konfidence init --git` proposes for a checkout.

use std::collections::BTreeMap;

use konfidence_types::git::GitField;
use serde_json::json;

use super::config::CHART;
use crate::fields::discover::discover;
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
fn scalar(text: &str) -> String {
    let is_plain = text.chars().all(|letter| letter.is_ascii_alphanumeric() || "./_-".contains(letter));
    if is_plain && text.len() > 2 && text.starts_with(char::is_alphabetic) {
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

fn usable_fields(stage: &StageFiles, remarks: &mut Vec<String>) -> Vec<GitField> {
    let mut by_component = BTreeMap::<_, Vec<_>>::new();
    for mut field in stage
        .files
        .iter()
        .filter(|(file, _)| !file.ends_with("Chart.lock"))
        .flat_map(|(file, text)| discover(&stage.name, file, text))
    {
        field.component +=
            if fields::is_chart(&field) && field.path.as_ref().is_some_and(|path| !path.starts_with("dependencies")) {
                "-chart"
            } else {
                ""
            };
        by_component.entry(field.component.clone()).or_default().push(field);
    }
    by_component.retain(|name, own| {
        // The images of a kustomization override those in its manifests.
        let overrides = |field: &GitField| field.path.as_ref().is_some_and(|path| path.starts_with("images["));
        if own.iter().any(overrides) {
            own.retain(overrides);
        }
        let versions = fields::read(own, &stage.files).and_then(|values| fields::versions(own, &values));
        versions.map_err(|why| remarks.push(format!("{name} is left out: {why}"))).is_ok()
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
    let found: Vec<_> = stages.iter().map(|stage| usable_fields(stage, &mut remarks)).collect();
    let mut components = BTreeMap::new();
    for field in found.iter().flatten() {
        let name = &field.component;
        if let Some((stage, _)) =
            stages.iter().zip(&found).find(|(_, own)| own.iter().all(|other| other.component != *name))
        {
            remarks.push(format!("{name} is left out, because {} has no version of its own for it", stage.name));
        } else if fields::is_chart(field) {
            components.insert(name, CHART.to_owned());
        } else {
            remarks.extend(
                field
                    .image
                    .is_none()
                    .then(|| format!("the files do not name the image of {name}, so correct it in `components`")),
            );
            components.entry(name).or_insert(
                field.image.as_deref().map_or(format!("{registry}/{name}"), |image| with_registry(image, registry)),
            );
        }
    }
    for stage in stages.iter().filter(|stage| stage.observe.iter().all(|name| name.matches('/').count() < 2)) {
        let has_flux = stage.files.values().any(|text| text.contains("toolkit.fluxcd.io/"));
        remarks.extend(has_flux.then(|| {
            format!("{} has objects of Flux, so write `flux: KIND/NAMESPACE/NAME` in place of `argocd`", stage.name)
        }));
    }
    remarks.sort();
    remarks.dedup();
    if components.is_empty() {
        remarks
            .push("name the folder or file in which each stage has its own tags, or write the fields by hand".into());
        return Err(format!("no version stands in the files of all stages; {}", remarks.join("; ")));
    }
    let (host, path) = access::identity(&remote.url);
    let url = if remote.url.contains('@') { format!("https://{host}/{path}") } else { remote.url.clone() };
    let mut lines = vec![
        format!("project: {}", scalar(project)),
        format!("registry: {}", scalar(registry)),
        format!("git: {{url: {}, branch: {}}}", scalar(&url), scalar(&remote.branch)),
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
