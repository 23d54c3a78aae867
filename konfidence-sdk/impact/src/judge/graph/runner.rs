//! An object that runs pods, with its variables resolved and all that its pods need.

use std::collections::{BTreeMap, BTreeSet};

use super::{Address, Entries};
use crate::object::view::{
    ConfigRef, ContainerPort, ContainerSpec, Pod, Port, Security, Template, VolumeMount, Workload,
};
use crate::object::{ImageRef, Key, Kind, Labels, Object, Type, is_unknown};
use crate::rules::Place;

/// A workload, a Job, a CronJob, a Pod, or another object with a pod template.
pub(in crate::judge) struct Runner<'a> {
    pub(in crate::judge) object: &'a Object,
    /// The metadata and the spec of its pods.
    pub(in crate::judge) template: Template<'a>,
    pub(in crate::judge) labels: Labels,
    /// Whether its pods keep running.
    pub(in crate::judge) is_lasting: bool,
    /// Its containers, and then its init containers.
    pub(in crate::judge) containers: Vec<Container<'a>>,
    pub(in crate::judge) needs: BTreeSet<Need<'a>>,
    /// The names of the namespace that its variables, arguments and config files have as hosts.
    pub(in crate::judge) addresses: BTreeSet<Address>,
    /// The namespace and the name of each Service that a URL or a name with `.svc` stands for.
    pub(in crate::judge) urls: Vec<(Place, String, String)>,
    /// Whether they also have a host elsewhere.
    pub(in crate::judge) calls_outside: bool,
}

pub(in crate::judge) struct Container<'a> {
    pub(in crate::judge) spec: ContainerSpec<'a>,
    /// Whether it ends before the others start.
    pub(in crate::judge) is_init: bool,
    /// From `envFrom` and `env`, and from the files that those name.
    pub(in crate::judge) variables: BTreeMap<String, Variable<'a>>,
    /// Whether it takes further variables from an object that this side lacks.
    pub(in crate::judge) has_hidden_variables: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::judge) struct Variable<'a> {
    /// `None`: only the cluster or Helm knows it.
    pub(in crate::judge) value: Option<String>,
    /// The ConfigMap or the Secret that has it, and its key there.
    pub(in crate::judge) source: Option<(Key<'a>, &'a str)>,
}

/// A reference to a ConfigMap, a Secret, a claim or an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::judge) struct Need<'a> {
    pub(in crate::judge) object: Key<'a>,
    /// `None`: the whole object.
    pub(in crate::judge) key: Option<&'a str>,
    pub(in crate::judge) is_optional: bool,
    /// The field of the pod that has the reference.
    pub(in crate::judge) field: &'static str,
}

/// A place at which a container has a volume that outlives its pod.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::judge) struct Mount<'a> {
    /// The name of a claim or of its template, or the path of a folder of the node.
    pub(in crate::judge) volume: &'a str,
    pub(in crate::judge) path: &'a str,
    /// The folder of the volume that is there.
    pub(in crate::judge) folder: &'a str,
    pub(in crate::judge) is_read_only: bool,
}

impl<'a> Runner<'a> {
    pub(super) fn of(object: &'a Object, entries: &Entries<'a>) -> Option<Self> {
        if object.images.is_empty() && object.pods.containers.is_empty() {
            return None;
        }
        let template = object.template();
        let pod = Some(template.pod()).filter(|pod| !pod.containers().is_empty())?;
        let own = pod.containers().map(|spec| Container::new(spec, false, entries));
        let first = pod.init_containers().map(|spec| Container::new(spec, spec.restart_policy() != "Always", entries));
        let mut containers: Vec<_> = own.chain(first).collect();
        for container in &mut containers {
            container.read_files(pod, entries);
        }
        let ends = matches!(object.kind, Kind::Job | Kind::CronJob) || object.hook().is_some() && object.is(Kind::Pod);
        Some(Self {
            object,
            template,
            labels: template.metadata().labels().to_labels(),
            is_lasting: !ends,
            needs: needs(pod, &containers),
            containers,
            addresses: BTreeSet::new(),
            calls_outside: false,
            urls: Vec::new(),
        })
    }

    pub(in crate::judge) fn pod(&self) -> Pod<'a> {
        self.template.pod()
    }

    pub(in crate::judge) fn account(&self) -> &'a str {
        self.pod().account().unwrap_or("default")
    }

    /// Returns the containers that keep running.
    pub(in crate::judge) fn servers(&self) -> impl Iterator<Item = &Container<'a>> {
        self.containers.iter().filter(|container| !container.is_init)
    }

    pub(in crate::judge) fn ports(&self) -> impl Iterator<Item = ContainerPort<'a>> {
        self.servers().flat_map(|container| container.spec.ports())
    }

    pub(in crate::judge) fn declares(&self, port: Port<'_>) -> bool {
        self.ports().any(|own| own.is(port))
    }

    /// Returns a setting of a container's security context, or else that of the pod.
    pub(in crate::judge) fn security<T>(
        &self,
        container: &Container<'a>,
        setting: fn(Security<'a>) -> Option<T>,
    ) -> Option<T> {
        setting(container.spec.security()).or_else(|| setting(self.pod().security()))
    }

    /// Returns each container of `old` that keeps running, with the one that takes its place.
    pub(in crate::judge) fn successions<'s>(
        &'s self,
        old: &'s Self,
    ) -> impl Iterator<Item = (&'s Container<'a>, &'s Container<'a>)> {
        old.servers().filter_map(move |earlier| Some((earlier, self.successor(earlier, old)?)))
    }

    /// Returns the container that takes the place of `earlier`: that of its name, or else the first with the same use of claims.
    pub(in crate::judge) fn successor(&self, earlier: &Container<'_>, of: &Runner<'_>) -> Option<&Container<'a>> {
        let named = self.containers.iter().find(|container| container.name() == earlier.name());
        let is_new = |container: &&Container<'_>| of.containers.iter().all(|other| other.name() != container.name());

        let mut renamed = self.servers().filter(is_new).filter(|_| !earlier.is_init);
        named.or_else(|| renamed.find(|container| self.mounts(container).is_empty() == of.mounts(earlier).is_empty()))
    }

    /// Returns where a container has claims, and for a database also folders of the node.
    pub(in crate::judge) fn mounts(&self, container: &Container<'a>) -> Vec<Mount<'a>> {
        let volume = |name: &'a str| {
            if self.object.spec::<Workload<'_>>().claim_templates().any(|template| template.metadata().name() == name) {
                return Some(name);
            }
            let volume = self.pod().volume(name)?;
            volume.claim().or(volume.host_path().filter(|_| self.object.is_database()))
        };
        let mount = |mount: VolumeMount<'a>| {
            Some(Mount {
                volume: volume(mount.name())?,
                path: mount.path().trim_end_matches('/'),
                folder: mount
                    .sub_path()
                    .unwrap_or(mount.sub_path_expression())
                    .trim_start_matches("./")
                    .trim_end_matches('/'),
                is_read_only: mount.is_read_only(),
            })
        };
        container.spec.mounts().filter_map(mount).collect()
    }
}

impl<'a> Container<'a> {
    fn new(spec: ContainerSpec<'a>, is_init: bool, entries: &Entries<'a>) -> Self {
        let mut container = Self { spec, is_init, variables: BTreeMap::new(), has_hidden_variables: false };
        let known = |value: &String| (!is_unknown(value)).then(|| value.clone());
        for from in spec.env_from() {
            let Some((object, _)) = ConfigRef::either(from.config_map(), from.secret()) else { continue };
            container.has_hidden_variables |= !entries.contains_key(&object);
            for (key, value) in entries.get(&object).into_iter().flatten() {
                let variable = Variable { value: known(value), source: Some((object, key)) };
                container.variables.insert(format!("{}{key}", from.prefix()), variable);
            }
        }
        for entry in spec.env() {
            let from = ConfigRef::either(entry.config_map(), entry.secret());
            let source = from.map(|(object, reference)| (object, reference.key().unwrap_or_default()));
            let value = match (source, entry.value()) {
                (Some((object, key)), _) => entries.get(&object).and_then(|texts| known(texts.get(key)?)),
                (None, None) => entry.value_from().is_none().then(String::new),
                (None, Some(value)) => known(&container.expand(&value)),
            };
            container.variables.insert(entry.name().to_owned(), Variable { value, source });
        }
        container
    }

    /// Many images take the variable `NAME` from the file that `NAME_FILE` names.
    fn read_files(&mut self, pod: Pod<'a>, entries: &Entries<'a>) {
        let read = |(name, variable): (&String, &Variable<'a>)| {
            let name = name.strip_suffix("_FILE").filter(|name| !self.variables.contains_key(*name))?;
            let (folder, file) = variable.value.as_deref()?.rsplit_once('/')?;
            let volume =
                pod.volume(self.spec.mounts().find(|mount| mount.path().trim_end_matches('/') == folder)?.name())?;
            let (object, _) = ConfigRef::either(volume.config_map(), volume.secret())?;
            let (key, value) = entries.get(&object)?.get_key_value(file)?;
            let value = (!is_unknown(value)).then(|| value.clone());
            Some((name.to_owned(), Variable { value, source: Some((object, *key)) }))
        };
        let of_files: Vec<_> = self.variables.iter().filter_map(read).collect();
        self.variables.extend(of_files);
    }

    /// Replaces each `$(NAME)` whose value is known, as the kubelet does.
    fn expand(&self, text: &str) -> String {
        let mut parts = text.split("$(");
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            match part.split_once(')').and_then(|(name, rest)| Some((self.value(name)?, rest))) {
                // Variables that repeat each other would otherwise grow without a limit.
                Some((value, rest)) if expanded.len() + value.len() < 4096 => expanded.extend([value, rest]),
                _ => expanded.extend(["$(", part]),
            }
        }
        expanded
    }

    pub(in crate::judge) fn name(&self) -> &'a str {
        self.spec.name()
    }

    pub(in crate::judge) fn image(&self) -> ImageRef<'a> {
        self.spec.image()
    }

    pub(in crate::judge) fn value(&self, variable: &str) -> Option<&str> {
        self.variables.get(variable)?.value.as_deref()
    }

    /// Returns its command and its arguments as one line.
    pub(in crate::judge) fn command_line(&self) -> String {
        self.expand(&self.spec.command().chain(self.spec.args()).collect::<Vec<_>>().join(" "))
    }

    /// Returns whether a word of that line is the name of this program.
    pub(in crate::judge) fn runs(&self, program: &str) -> bool {
        self.command_line().split(|letter: char| !letter.is_alphanumeric() && letter != '_').any(|word| word == program)
    }
}

fn needs<'a>(pod: Pod<'a>, containers: &[Container<'a>]) -> BTreeSet<Need<'a>> {
    let mut needs = BTreeSet::new();
    let mut add = |object, key, is_optional, field| needs.insert(Need { object, key, is_optional, field });
    for container in containers {
        for (object, from) in
            container.spec.env_from().filter_map(|from| ConfigRef::either(from.config_map(), from.secret()))
        {
            add(object, None, from.is_optional(), "containers.envFrom");
        }
        for (object, from) in
            container.spec.env().filter_map(|entry| ConfigRef::either(entry.config_map(), entry.secret()))
        {
            add(object, from.key(), from.is_optional(), "containers.env");
        }
    }
    for volume in pod.volumes() {
        for (object, from) in volume
            .projected()
            .chain([volume])
            .filter_map(|source| ConfigRef::either(source.config_map(), source.secret()))
        {
            let mut keys: Vec<_> = from.items().map(ConfigRef::key).collect();
            if keys.is_empty() {
                let own = containers
                    .iter()
                    .flat_map(|container| container.spec.mounts())
                    .filter(|mount| mount.name() == volume.name());
                keys.extend(
                    own.map(|mount| mount.sub_path().filter(|key| volume.projected().is_empty() && !key.is_empty())),
                );
            }
            if keys.is_empty() {
                keys.push(None);
            }
            for key in keys {
                add(object, key, from.is_optional(), "volumes");
            }
        }
        if let Some(claim) = volume.claim() {
            add(Type::CLAIM.named(claim), None, false, "volumes");
        }
    }
    for name in pod.pull_secrets().filter_map(ConfigRef::name) {
        add(Type::SECRET.named(name), None, false, "imagePullSecrets");
    }
    if let Some(name) = pod.account() {
        add(Type::ACCOUNT.named(name), None, false, "serviceAccountName");
    }
    needs
}
