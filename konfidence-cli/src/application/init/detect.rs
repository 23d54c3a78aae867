//! What `init` concludes from a folder: its kind, and the overlays or values of each stage.

use std::collections::BTreeSet;
use std::path::Path;

use konfidence_sdk_application::chart::given;
use konfidence_sdk_application::config::{ChartSource, ClusterObjects, Paths, Route, Stage};
use konfidence_sdk_application::format::SecretKey;
use konfidence_sdk_application::{Config, RenderedStage, setup};
use serde_json::json;

use super::Init;
use super::folders::{find_paths, find_values, require_overlays};
use crate::application::config::ConfigFile;
use crate::application::source::{self, has_kustomization};
use crate::application::{usage, values};
use crate::failure::Failure;
use crate::format::complain;

/// Renders all stages. The remedies for a route are edits of `konfidence.yaml`, which does not exist yet.
async fn render(file: &ConfigFile) -> Result<Vec<RenderedStage>, Failure> {
    let failure = match source::render(file).await {
        Ok(stages) => return Ok(stages),
        Err(failure) => failure,
    };
    let mut unrouted = file.clone();
    let routes = unrouted.config.stages.iter_mut().filter_map(|(_, stage)| stage.route.take()).count();
    if routes == 0 || source::render(&unrouted).await.is_err() {
        return Err(failure);
    }
    Err(Failure::Other(format!(
        "{failure}; to edit `route`, run `init` without --gateway, and add it to konfidence.yaml"
    )))
}

/// Has each value with a `${NAME}` come from a CI job.
async fn propose_from_ci(file: &mut ConfigFile) -> Result<(), Failure> {
    let mut stages = file.config.stages.clone();
    let mut warnings = BTreeSet::new();
    for (_, stage) in &mut stages {
        // The rendering reports a file that cannot be read, with its stage.
        let values = source::read_values(file, stage).unwrap_or_default();
        warnings.extend(given::propose_from_ci(stage, &values));
    }
    for warning in warnings {
        complain(format!("warning: {warning}"));
    }
    file.config.stages = stages;
    if file.config.stages.iter().any(|(_, stage)| !stage.from_ci.values.is_empty()) {
        let rendered = source::render_some(file, &file.config.stages).await?;
        given::drop_idle_proposals(&mut file.config, &rendered);
    }
    Ok(())
}

/// Returns the folder of a chart for the path of its `Chart.yaml`, and any other path as it is.
fn folder_of_chart(path: &str) -> String {
    let file = Path::new(path);
    match file.parent().and_then(Path::to_str).filter(|_| file.ends_with("Chart.yaml") && file.is_file()) {
        Some("") => ".".into(),
        folder => folder.unwrap_or(path).into(),
    }
}

/// Returns the last value that an option of the form `STAGE=VALUE` has for `stage`.
fn given_for(stage: &str, option: &[(String, String)]) -> Option<String> {
    option.iter().rfind(|(name, _)| name == stage).map(|(_, value)| value.clone())
}

fn all_for(stage: &str, option: &[(String, String)]) -> Vec<String> {
    option.iter().filter(|(name, _)| name == stage).map(|(_, value)| value.clone()).collect()
}

/// Returns the value of `STAGE=VALUE`, if that is for `stage`.
fn value_for<'a>(stage: &str, text: &'a str) -> Option<&'a str> {
    text.strip_prefix(stage)?.strip_prefix('=')
}

impl Init {
    /// Returns what the options and the files say, with the stages as they render for that.
    pub(super) async fn detect(&self) -> Result<(ConfigFile, Vec<RenderedStage>), Failure> {
        let mut file = ConfigFile { config: self.describe()?, ..ConfigFile::default() };
        file.config.check().map_err(usage)?;
        self.evaluate_set(&mut file).await?;
        propose_from_ci(&mut file).await?;
        let stages = render(&file).await?;
        for ((_, entry), stage) in file.config.stages.iter().zip(&stages) {
            given::refuse_secrets(&entry.set, stage).map_err(usage)?;
        }

        let before = json!(file.config);
        self.take_proposals(&mut file.config, &stages);
        if before == json!(file.config) {
            return Ok((file, stages));
        }
        self.make_room_for_project(&mut file.config);
        file.config.check().map_err(usage)?;
        let stages = source::render(&file).await?;
        Ok((file, stages))
    }

    /// Writes what `--set` and `--set-string` change into `set` of each stage.
    async fn evaluate_set(&self, file: &mut ConfigFile) -> Result<(), Failure> {
        let assignments =
            values::Assignments::new(&file.config, &[("--set", &self.set), ("--set-string", &self.set_string)]);
        if assignments.is_empty() {
            return Ok(());
        }
        if file.config.chart.is_none() {
            return Err(Failure::Usage("--set is for a chart, and PATH has no Chart.yaml: leave it out".into()));
        }
        let mut stages = file.config.stages.clone();
        for (name, stage) in &mut stages {
            let base = source::read_values(file, stage).map_err(Failure::Other)?;
            stage.set = assignments.evaluate(name, base).await?;
        }
        file.config.stages = stages;
        Ok(())
    }

    /// Fills in what the options leave open from what was rendered.
    fn take_proposals(&self, config: &mut Config, stages: &[RenderedStage]) {
        setup::propose_namespaces(config, stages);
        if self.cluster_objects.as_deref() != Some("release") && setup::has_cluster_objects(stages) {
            config.cluster_objects = Some(ClusterObjects::Setup);
        }
        if self.migration.is_empty() {
            config.migrations = setup::propose_migrations(stages);
        }
        config.databases = Some(setup::propose_databases(stages)).filter(|names| !names.is_empty());
        // Without the list, each rendering has such a warning.
        for title in setup::doubtful_databases(stages).iter().filter(|_| config.databases.is_some()) {
            complain(format!(
                "warning: {title} may be a database: if it is one, add it to `databases` in konfidence.yaml"
            ));
        }
        if let Some(named) = &self.side_by_side {
            config.side_by_side = if named.is_empty() { setup::propose_side_by_side(stages) } else { named.clone() };
            if config.side_by_side.is_empty() {
                complain("warning: no Deployment is proposed to run side by side, so all is updated in place");
            }
        }
    }

    /// Returns what the options and the names of the files say.
    fn describe(&self) -> Result<Config, Failure> {
        let paths = if self.paths.is_empty() {
            vec![".".to_owned()]
        } else {
            self.paths.iter().map(|path| folder_of_chart(path)).collect()
        };
        self.check_options(&paths)?;
        let mut config = Config::default();
        config.drift_correction = Some(false);
        config.registry = self.registry.clone().unwrap_or_default();
        if !config.repository("vector").map_err(usage)?.path().contains('/') {
            let example = format!("{}/shop", config.registry);
            return Err(Failure::Usage(format!("--registry needs a path for this application, such as {example}")));
        }
        let name = config.application_name().replace(['.', '_'], "-");
        let project = self.project.as_ref().unwrap_or(&name);
        let release = self.release.iter().rfind(|text| !text.contains('=')).unwrap_or(project);
        config.project.clone_from(project);
        config.migrations.clone_from(&self.migration);
        if !self.api_versions.is_empty() || self.kube_version.is_some() {
            let capabilities = config.capabilities.get_or_insert_default();
            capabilities.api_versions.clone_from(&self.api_versions);
            capabilities.kube_version.clone_from(&self.kube_version);
        }
        config.pushers =
            self.ci.iter().filter_map(super::ci::Job::pusher_of_project).chain(self.pusher.clone()).collect();
        let login =
            self.registry_provider.as_ref().map(|provider| serde_json::from_value(json!({"provider": provider})));
        config.registry_login = login.transpose().map_err(Failure::other)?;
        config.installation = self.installation.iter().rfind(|text| !text.contains('=')).cloned();

        let only_path = Some(Path::new(&paths[0])).filter(|_| paths.len() == 1);
        let is_chart = |path: &&Path| {
            self.is_remote(&paths[0])
                || path.join("Chart.yaml").is_file()
                || [".tgz", ".tar.gz"].iter().any(|it| paths[0].ends_with(it))
        };
        let chart = only_path.filter(is_chart);
        let overlays = only_path.filter(|_| chart.is_none());
        for name in &self.stages {
            config.stages.push((name.clone(), self.stage(name, release, chart, overlays)));
        }
        self.ci.iter().for_each(|job| job.enter_into_stage(&mut config));
        if let Some(folder) = overlays.filter(|path| path.is_dir() && !has_kustomization(path)) {
            require_overlays(folder, &config.stages)?;
        }
        match chart {
            Some(_) => {
                let chart = config.chart.insert(ChartSource::new(&paths[0], release));
                chart.repository.clone_from(&self.repo);
                chart.version.clone_from(&self.chart_version);
            }
            None => config.manifests = Paths::of(paths),
        }
        self.make_room_for_project(&mut config);
        Ok(config)
    }

    fn is_remote(&self, path: &str) -> bool {
        self.repo.is_some() || path.contains("://")
    }

    /// Refuses a path that does not exist, and an option for a stage that does not.
    fn check_options(&self, paths: &[String]) -> Result<(), Failure> {
        if let Some(missing) = paths.iter().find(|path| !Path::new(path).exists() && !self.is_remote(path)) {
            let remedy = "name the folder of the chart or the manifests, or a chart's repository with --repo";
            let or = self.side_by_side.as_ref().map(|_| format!(", or write --side-by-side={missing}"));
            return Err(Failure::Usage(format!("{missing} does not exist: {remedy}{}", or.unwrap_or_default())));
        }
        for (stage, shared) in &self.shared_namespace {
            let mut given = self.namespace.iter().chain(&self.shared_namespace);
            if let Some((_, other)) = given.find(|(name, namespace)| name == stage && namespace != shared) {
                return Err(Failure::Usage(format!(
                    "stage {stage} is given the namespaces {shared} and {other}: name one"
                )));
            }
        }
        let for_stages = self
            .namespace
            .iter()
            .chain(&self.shared_namespace)
            .chain(&self.overlay)
            .chain(&self.cluster)
            .chain(&self.from)
            .chain(&self.host);
        let mut named: Vec<_> = for_stages.map(|(stage, _)| stage.as_str()).collect();
        let perhaps_for_stages = self.values.iter().filter(|file| !Path::new(file).exists()).chain(&self.gateway);
        named.extend(
            perhaps_for_stages
                .chain(&self.installation)
                .chain(&self.release)
                .filter_map(|text| Some(text.split_once('=')?.0)),
        );
        match named.into_iter().find(|name| self.stages.iter().all(|stage| stage != name)) {
            Some(unknown) => Err(Failure::Usage(format!("there is no stage {unknown}: add it to --stages"))),
            None => Ok(()),
        }
    }

    /// Returns the entry of a stage. `chart` and `overlays` are the folders in which its own files are looked for.
    fn stage(&self, name: &str, release: &str, chart: Option<&Path>, overlays: Option<&Path>) -> Stage {
        let mut stage = Stage::default();
        stage.namespace = given_for(name, &self.shared_namespace).or_else(|| given_for(name, &self.namespace));
        stage.from = given_for(name, &self.from);
        stage.release = self.release.iter().rev().find_map(|text| value_for(name, text)).map(str::to_owned);
        stage.cluster = given_for(name, &self.cluster);
        stage.installation = self.installation.iter().rev().find_map(|text| value_for(name, text)).map(str::to_owned);
        stage.path = Paths::of(all_for(name, &self.overlay)).or_else(|| Paths::of(find_paths(overlays?, name)));
        let hosts = all_for(name, &self.host);
        stage.hosts =
            hosts.iter().filter_map(|pair| pair.split_once('=')).map(|(old, new)| (old.into(), new.into())).collect();
        stage.sops_secret.clone_from(&self.sops_secret);
        stage.values = Paths::of(self.values_of(name, chart));
        for path in &self.secret {
            let key = path.replace(|letter: char| !letter.is_ascii_alphanumeric() && !".-_".contains(letter), "");
            stage.secrets.insert(path.clone(), SecretKey::new(format!("{release}-values"), key));
        }
        let own_gateway = self.gateway.iter().rev().find_map(|text| value_for(name, text));
        let common_gateway = self.gateway.iter().rfind(|text| !text.contains('='));
        stage.route = own_gateway.or(common_gateway.map(String::as_str)).map(Route::on);
        if let Some(route) = &mut stage.route {
            route.without.clone_from(&self.route_without);
            route.hosts.clone_from(&self.route_host);
        }
        stage
    }

    /// Returns the files of values for all stages, and then those for `stage` alone.
    fn values_of(&self, stage: &str, chart: Option<&Path>) -> Vec<String> {
        let (common, for_stages): (Vec<_>, Vec<_>) =
            self.values.iter().cloned().partition(|text| Path::new(text).exists() || !text.contains('='));
        let mut own: Vec<_> = for_stages.iter().filter_map(|text| value_for(stage, text)).map(str::to_owned).collect();
        if own.is_empty() {
            own.extend(chart.and_then(|chart| find_values(chart, stage)).filter(|file| !common.contains(file)));
        }
        [common, own].concat()
    }

    /// Gives the project and the landscapes namespaces of their own. An application often runs in the namespace of its name.
    fn make_room_for_project(&self, config: &mut Config) {
        if self.project.is_none() && config.stages.iter().any(|(_, it)| it.namespace.as_ref() == Some(&config.project))
        {
            for (name, stage) in &mut config.stages {
                stage.namespace.get_or_insert_with(|| format!("{}-{name}", config.project));
            }
            config.project.push_str("-releases");
        }
        let shared: Vec<_> = self.shared_namespace.iter().map(|(stage, _)| stage.as_str()).collect();
        setup::propose_landscapes(config, &shared);
    }
}
