//! An entry of the registry, and the flags of all entries.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{ArgMatches, Args, Command, FromArgMatches};
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::upgrade::UpgradeSettings;

use super::agent::Agent;
use super::registries::{Registries, RegistryFlags};
use super::{ALL, Parts, named};
use crate::metrics::Metrics;

/// The flags of one domain, which build it.
pub(super) trait Assemble: Any + fmt::Debug + Send + Sync {
    /// Adds the domain's controllers and explanations to `parts`, and its metrics to those of `context`.
    fn assemble(&self, context: &Context, parts: &mut Parts);
}

/// One value of `--domains`.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Its name in `--domains` and in the chart.
    pub name: &'static str,
    /// What it does, for help texts.
    pub about: &'static str,
    /// Whether `konfidence-controllers` runs it without `--domains`.
    pub is_default: bool,
    /// Whether `konfidence dev` runs it without `--domains`.
    pub is_default_in_dev: bool,
    /// Whether it can work in some namespaces only (P62).
    pub accepts_namespaces: bool,
    declare: fn(Command) -> Command,
    parse: fn(&ArgMatches) -> Result<Arc<dyn Assemble>, clap::Error>,
    unset: fn() -> Arc<dyn Assemble>,
}

impl Entry {
    /// Describes a domain with the flags `F`, which is off by default and has to see all namespaces.
    pub(super) const fn new<F: Assemble + Args + Default>(name: &'static str, about: &'static str) -> Self {
        Self {
            name,
            about,
            is_default: false,
            is_default_in_dev: false,
            accepts_namespaces: false,
            declare: F::augment_args,
            parse: |matches| Ok(Arc::new(F::from_arg_matches(matches)?)),
            unset: || Arc::new(F::default()),
        }
    }

    /// Runs the domain without `--domains`. Not for new domains: an upgrade must not start what needs new definitions
    /// and permissions.
    pub(super) const fn on_by_default(self) -> Self {
        Self { is_default: true, ..self.on_in_dev() }
    }

    /// Runs the domain in `konfidence dev` without `--domains`. That server has all definitions and needs no permissions.
    pub(super) const fn on_in_dev(self) -> Self {
        Self { is_default_in_dev: true, ..self }
    }

    /// Allows `--namespaces`, for a domain that never decides on a list of all namespaces.
    pub(super) const fn accepting_namespaces(self) -> Self {
        Self { accepts_namespaces: true, ..self }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

/// Returns the parser of a value of `--domains`, which lists the domains for help and completion.
pub fn parser() -> impl TypedValueParser<Value = Entry> {
    let names = ALL.iter().map(|entry| PossibleValue::new(entry.name).help(entry.about));
    PossibleValuesParser::new(names).try_map(|name| named(&name).ok_or("there is no such domain"))
}

/// The flags of all domains, to be flattened into a command line. The default is that of an empty one.
#[derive(Clone, Debug)]
pub struct Flags(Vec<Arc<dyn Assemble>>, RegistryFlags);

impl Flags {
    /// Returns `context` with the registry client and the prefixes of these flags, as the domains get it.
    pub fn context(&self, context: &Context) -> Context {
        Context { registries: Arc::new(Registries::new(self.1.clone())), ..context.clone() }
    }

    /// Builds the `chosen` domains, each once and in the order of the registry.
    pub fn assemble(&self, chosen: impl IntoIterator<Item = Entry>, context: &Context) -> Parts {
        let chosen: Vec<_> = chosen.into_iter().map(|entry| entry.name).collect();
        let mut parts = Parts::default();
        let context = &Context { chosen: chosen.clone(), flags: self.clone(), ..self.context(context) };
        for (_, flags) in ALL.iter().zip(&self.0).filter(|(entry, _)| chosen.contains(&entry.name)) {
            flags.assemble(context, &mut parts);
        }
        parts
    }
}

impl Flags {
    /// Returns the flags of one domain.
    pub(crate) fn of<F: Any>(&self) -> Option<&F> {
        self.0.iter().find_map(|flags| (&**flags as &dyn Any).downcast_ref())
    }
}

impl Default for Flags {
    fn default() -> Self {
        Self(ALL.iter().map(|entry| (entry.unset)()).collect(), RegistryFlags::default())
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let domains = ALL.iter().map(|entry| (entry.parse)(matches)).collect::<Result<_, _>>()?;
        Ok(Self(domains, RegistryFlags::from_arg_matches(matches)?))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        // Only the arguments are taken: a derived `Args` also sets the command's description, and adds a group with the
        // name of its struct, which all domains share.
        let declarations = ALL
            .iter()
            .map(|entry| (entry.name, entry.declare))
            .chain([("registries", RegistryFlags::augment_args as _)]);
        declarations.fold(command, |command, (name, declare)| {
            command.args(declare(Command::new("")).get_arguments().map(|flag| flag.clone().help_heading(name)))
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

/// What a domain is built with, besides its own flags.
#[derive(Clone)]
#[non_exhaustive]
pub struct Context {
    /// The clock of the process. Default: the system's.
    pub clock: Arc<dyn Clock>,
    /// The namespace that the controllers run in. `None` outside of a cluster.
    pub namespace: Option<String>,
    /// The namespace in which upgrade runs keep their snapshots. Its flag is a field of
    /// [`Arguments`](crate::arguments::Arguments), so it cannot be one of [`Flags`].
    pub snapshot_namespace: String,
    /// The metrics to which the domain adds its own.
    pub metrics: Metrics,
    /// The registry that `konfidence dev --with-registry` serves over plain HTTP, as `HOST:PORT`.
    pub embedded_registry: Option<String>,
    /// The client behind [`registry`](Self::registry). [`Flags::assemble`] replaces it by one with its flags.
    pub(crate) registries: Arc<Registries>,
    /// The names of the domains that are assembled together.
    pub(crate) chosen: Vec<&'static str>,
    /// The flags of all domains.
    pub(crate) flags: Flags,
    /// Set if the domains work for a hub.
    pub(crate) agent: Option<Agent>,
}

impl Default for Context {
    fn default() -> Self {
        Self {
            clock: Arc::new(SystemClock),
            namespace: None,
            snapshot_namespace: UpgradeSettings::default().namespace,
            metrics: Metrics::default(),
            embedded_registry: None,
            registries: Arc::default(),
            chosen: Vec::new(),
            flags: Flags::default(),
            agent: None,
        }
    }
}
