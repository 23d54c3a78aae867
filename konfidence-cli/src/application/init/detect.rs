//! What `init` concludes from a folder: its kind, the overlays or values of each stage, its namespaces and its migrations.

use std::path::Path;

use konfidence_sdk::registry::application::SecretKey;

use super::Init;
use crate::application::config::{ChartSource, Config, Paths, Route, Stage, Stages};
use crate::application::layout::fitness;
use crate::application::objects::{Object, items};
use crate::application::source::{self, Rendered, has_kustomization, unread_folders, values};
use crate::failure::Failure;
use crate::format::complain;

/// Names that mean the same stage.
const SYNONYMS: [&[&str]; 4] =
    [&["dev", "development"], &["test", "testing"], &["stage", "staging"], &["prod", "production"]];
/// Words in the name or the command of a Job that changes a schema.
const MIGRATING: [&str; 5] = ["migrat", "flyway", "liquibase", "alembic", "schema"];

fn spellings(stage: &str) -> impl Iterator<Item = &str> {
    let synonyms = SYNONYMS.into_iter().find(|names| names.contains(&stage)).unwrap_or_default();
    [stage].into_iter().chain(synonyms.iter().copied())
}

/// Returns the last part of a registry's path, which names the application.
pub(super) fn application_name(registry: &str) -> &str {
    registry.trim_end_matches('/').rsplit('/').next().unwrap_or_default()
}

/// Returns the names of the Deployments that can run side by side in every stage that has them.
pub(super) fn proposal(stages: &[Rendered]) -> Vec<String> {
    let judged: Vec<_> =
        stages.iter().flat_map(fitness::propose).filter(|(it, ..)| it.kind() == "Deployment").collect();
    let names: std::collections::BTreeSet<_> = judged.iter().map(|(it, ..)| it.name()).collect();
    let is_fit = |name: &&str| judged.iter().all(|(it, is_fit, _)| *is_fit || it.name() != *name);
    names.into_iter().filter(is_fit).map(str::to_owned).collect()
}

/// Renders all stages. The remedies for a route are edits of `konfidence.yaml`, which does not exist yet.
fn render(config: &Config) -> Result<Vec<Rendered>, Failure> {
    source::render(config, None).map_err(|failure| {
        let mut unrouted = config.clone();
        let routes = unrouted.stages.0.iter_mut().filter_map(|(_, stage)| stage.route.take()).count();
        if routes == 0 || source::render(&unrouted, None).is_err() {
            return failure;
        }
        Failure::Other(format!("{failure}; for that, run `init` without --gateway, and add `route` to konfidence.yaml"))
    })
}

impl Init {
    pub(super) fn detect(&self) -> Result<(Config, Vec<Rendered>), Failure> {
        let mut config = self.describe()?;
        config.check().map_err(Failure::Usage)?;
        let options = [("set", &self.set), ("set-string", &self.set_string)];
        let options: Vec<_> =
            options.iter().flat_map(|(name, all)| all.iter().map(move |it| format!("--{name}={it}"))).collect();
        if !options.is_empty() {
            if config.chart.is_none() {
                return Err(Failure::Usage("--set is for a chart, and PATH has no Chart.yaml: leave it out".into()));
            }
            for index in 0..config.stages.0.len() {
                config.stages.0[index].1.set =
                    values::evaluate(&config, &config.stages.0[index].1, &options).map_err(Failure::Other)?;
            }
        }
        let (stages, before) = (render(&config)?, serde_json::json!(config));
        self.follow_manifests(&mut config, &stages);
        if let Some(named) = &self.side_by_side {
            config.side_by_side = if named.is_empty() { proposal(&stages) } else { named.clone() };
            if config.side_by_side.is_empty() {
                complain("warning: no Deployment is proposed to run side by side, so all is updated in place");
            }
        }
        if before == serde_json::json!(config) {
            return Ok((config, stages));
        }
        self.make_room_for_project(&mut config);
        config.check().map_err(Failure::Usage)?;
        let stages = source::render(&config, None)?;
        Ok((config, stages))
    }

    /// Returns what the options and the names of the files say.
    fn describe(&self) -> Result<Config, Failure> {
        let paths = if self.paths.is_empty() { vec![".".to_owned()] } else { self.paths.clone() };
        if let Some(missing) = paths.iter().find(|path| !Path::new(path).exists()) {
            let or =
                self.side_by_side.as_ref().map(|_| format!(", or write --side-by-side={missing}")).unwrap_or_default();
            return Err(Failure::Usage(format!(
                "{missing} does not exist: name the folder of the chart or the manifests{or}"
            )));
        }
        let named = self.namespace.iter().chain(&self.overlay).chain(&self.cluster).map(|(stage, _)| stage.as_str());
        let of_values =
            self.values.iter().filter(|it| !Path::new(it).exists()).filter_map(|it| Some(it.split_once('=')?.0));
        let of_gateways = self.gateway.iter().filter_map(|it| Some(it.split_once('=')?.0));
        if let Some(unknown) =
            named.chain(of_values).chain(of_gateways).find(|name| self.stages.iter().all(|stage| stage != name))
        {
            return Err(Failure::Usage(format!("there is no stage {unknown}: add it to --stages")));
        }
        let (registry, root) = (self.registry.clone().unwrap_or_default(), Path::new(&paths[0]));
        let name = application_name(&registry).replace(['.', '_'], "-");
        let mut config = Config {
            project: self.project.clone().unwrap_or(name.clone()),
            registry,
            migrations: self.migration.clone(),
            ..Config::default()
        };
        if !config.repository("vector").map_err(Failure::Usage)?.path().contains('/') {
            return Err(Failure::Usage(format!(
                "--registry needs a path for this application, such as {}/shop",
                config.registry
            )));
        }
        let is_chart = paths.len() == 1 && root.join("Chart.yaml").is_file();
        let release = self.release.clone().unwrap_or(name);
        let mut stages = Vec::new();
        for name in &self.stages {
            let given =
                |all: &[(String, String)]| all.iter().rfind(|(stage, _)| stage == name).map(|(_, value)| value.clone());
            let secret = |path: &String| {
                let key = path.replace(|it: char| !it.is_ascii_alphanumeric() && !".-_".contains(it), "");
                (path.clone(), SecretKey::new(format!("{release}-values"), key))
            };
            let path = given(&self.overlay).or_else(|| overlay(root, name).filter(|_| !is_chart && paths.len() == 1));
            let (namespace, values) = (given(&self.namespace), Paths::of(self.values_of(root, name, is_chart)));
            let secrets = self.secret.iter().map(secret).collect();
            let own = self.gateway.iter().rev().find_map(|it| it.strip_prefix(name.as_str())?.strip_prefix('='));
            let gateway = own.or(self.gateway.iter().rfind(|it| !it.contains('=')).map(String::as_str));
            let route = gateway.map(|gateway| Route { gateway: gateway.into(), ..Route::default() });
            stages.push((
                name.clone(),
                Stage {
                    namespace,
                    cluster: given(&self.cluster),
                    path: path.map(Paths::One),
                    values,
                    secrets,
                    route,
                    ..Stage::default()
                },
            ));
        }
        if !is_chart && paths.len() == 1 && root.is_dir() && !has_kustomization(root) {
            check_folders(root, &stages)?;
        }
        config.stages = Stages(stages);
        if is_chart {
            config.chart = Some(ChartSource { path: paths[0].clone(), release: Some(release) });
        } else {
            config.manifests = Paths::of(paths);
        }
        self.make_room_for_project(&mut config);
        Ok(config)
    }

    /// Returns the files of values for all stages, and then those for `stage` alone.
    fn values_of(&self, chart: &Path, stage: &str, is_chart: bool) -> Vec<String> {
        let (common, own): (Vec<_>, Vec<_>) =
            self.values.iter().cloned().partition(|it| Path::new(it).exists() || !it.contains('='));
        let mut own: Vec<_> =
            own.iter().filter_map(|it| Some(it.strip_prefix(stage)?.strip_prefix('=')?.to_owned())).collect();
        if own.is_empty() && is_chart {
            let stems = spellings(stage)
                .flat_map(|it| ["values-", "values.", "values_", "values/"].map(|before| format!("{before}{it}")));
            let names: Vec<_> = stems.flat_map(|stem| [format!("{stem}.yaml"), format!("{stem}.yml")]).collect();
            let folders = [Some(Path::new("")), chart.parent(), Some(chart)].into_iter().flatten();
            let found =
                folders.flat_map(|folder| names.iter().map(|name| folder.join(name))).find(|file| file.is_file());
            own.extend(found.map(|file| file.display().to_string()).filter(|file| !common.contains(file)));
        }
        [common, own].concat()
    }

    /// Takes the namespaces and the migrations from what was rendered.
    fn follow_manifests(&self, config: &mut Config, stages: &[Rendered]) {
        // Where all stages have the same manifests, the application most likely runs as the last stage.
        for (index, rendered) in stages.iter().enumerate().rev() {
            let is_free = |name: &&String| {
                *name != "default" && config.stages.0.iter().all(|(_, it)| it.namespace.as_ref() != Some(name))
            };
            let named = rendered.moved_from.as_ref().filter(is_free).cloned();
            let namespace = &mut config.stages.0[index].1.namespace;
            *namespace = namespace.take().or(named);
        }
        let looks_migrating = |job: &Object| {
            let containers = items(&job.pod()["containers"]).iter();
            let text = containers
                .flat_map(|it| [&it["image"], &it["command"], &it["args"]])
                .fold(job.name().to_owned(), |text, it| text + &it.to_string());
            job.is_job()
                && (config.chart.is_none() || job.hook().is_none())
                && !job.varies
                && MIGRATING.iter().any(|word| text.contains(word))
        };
        let found: Vec<_> = stages
            .iter()
            .flat_map(|it| &it.objects)
            .filter(|it| self.migration.is_empty() && looks_migrating(it))
            .collect();
        for job in found {
            if config.migrations.iter().all(|known| known != job.name()) {
                config.migrations.push(job.name().into());
            }
        }
    }

    /// An application often runs in the namespace of its own name, which the project cannot share.
    fn make_room_for_project(&self, config: &mut Config) {
        if self.project.is_none()
            && config.stages.0.iter().any(|(_, it)| it.namespace.as_ref() == Some(&config.project))
        {
            for (name, stage) in &mut config.stages.0 {
                stage.namespace.get_or_insert_with(|| format!("{}-{name}", config.project));
            }
            config.project.push_str("-releases");
        }
    }
}

fn overlay(root: &Path, stage: &str) -> Option<String> {
    let parents = ["overlays/", "overlay/", "environments/", "envs/", "env/", "stages/", ""];
    let mut paths = spellings(stage).flat_map(|name| parents.map(|parent| format!("{parent}{name}")));
    paths.find(|path| has_kustomization(&root.join(path)))
}

/// Refuses a folder of overlays that lacks one for a stage, and mentions the folders that are not read.
fn check_folders(root: &Path, stages: &[(String, Stage)]) -> Result<(), Failure> {
    let Some((lacking, _)) = stages.iter().find(|(_, stage)| stage.path.is_none()) else { return Ok(()) };
    let folders = unread_folders(root);
    if stages.iter().any(|(_, stage)| stage.path.is_some()) {
        let remedy = format!("name it with --overlay {lacking}=PATH, or other stages with --stages");
        return Err(Failure::Usage(format!(
            "{} has no overlay for stage {lacking}: {remedy}; it has {}",
            root.display(),
            folders.join(" ")
        )));
    }
    if !folders.is_empty() {
        complain(format!(
            "note: as with kubectl, the folders below {} are not read; name any that you apply: {}",
            root.display(),
            folders.join(" ")
        ));
    }
    Ok(())
}
