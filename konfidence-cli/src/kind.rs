//! Kinds of objects, with all names that kubectl accepts for them.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};
use konfidence_types::catalogue;
use kube::core::{ApiResource, DynamicObject};
use kube::{Resource, ResourceExt};

use crate::name;

/// One of our kinds in the catalogue, by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Kind(&'static str);

/// The kinds that commands treat specially. Other kinds need no constant.
#[expect(non_upper_case_globals, reason = "they are matched like the variants of an enum")]
impl Kind {
    pub(crate) const Promotions: Self = Self("VectorPromotion");
    pub(crate) const Configs: Self = Self("VectorPromotionConfig");
    pub(crate) const Stages: Self = Self("Stage");
    pub(crate) const Templates: Self = Self("VectorTemplate");
    pub(crate) const Plans: Self = Self("UpgradePlan");
    pub(crate) const Runs: Self = Self("UpgradeRun");
    pub(crate) const Products: Self = Self("Product");
    pub(crate) const Preparations: Self = Self("Preparation");
    pub(crate) const Landscapes: Self = Self("Landscape");
    pub(crate) const Environments: Self = Self("Environment");
    pub(crate) const Policies: Self = Self("StagePolicy");
    pub(crate) const Notifiers: Self = Self("Notifier");
    pub(crate) const Orders: Self = Self("Order");
}

impl Kind {
    fn all() -> impl Iterator<Item = Self> {
        catalogue::ours().map(|entry| Self(&entry.resource.kind))
    }

    /// Parses a name of a kind, alone or with version and group: `vp`, `vectorpromotions.konfidence.cloud`,
    /// `vectorpromotions.v1alpha1.konfidence.cloud`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let text = text.to_lowercase();
        let (name, suffix) = text.split_once('.').map_or((&*text, None), |(name, suffix)| (name, Some(suffix)));
        let fits = |kind: &Self| {
            let ApiResource { group, version, .. } = &kind.entry().resource;
            kind.entry().names().iter().any(|known| known == name)
                && suffix.is_none_or(|suffix| suffix == group || suffix == format!("{version}.{group}"))
        };
        Self::all().find(fits).ok_or_else(|| format!("there is no kind {text:?}"))
    }

    /// Returns its entry in the catalogue.
    #[expect(clippy::expect_used, reason = "values come from the catalogue, and the constants name released kinds")]
    pub(crate) fn entry(self) -> &'static catalogue::Kind {
        catalogue::ours().find(|entry| entry.resource.kind == self.0).expect("the kind is in the catalogue")
    }

    pub(crate) fn is_namespaced(self) -> bool {
        self.entry().is_namespaced
    }

    /// Returns the URL path of the objects in a namespace, or in all.
    pub(crate) fn path(self, namespace: Option<&str>) -> String {
        DynamicObject::url_path(&self.entry().resource, namespace.filter(|_| self.is_namespaced()))
    }

    /// Returns the name that this program prints, a plural.
    pub(crate) fn plural(self) -> &'static str {
        &self.entry().plural_noun
    }

    /// Returns the name of an object with its kind, as kubectl's `-o name` prints it.
    pub(crate) fn full_name(self, name: &str) -> String {
        full_name(&self.entry().resource, name)
    }
}

fn full_name(resource: &ApiResource, name: &str) -> String {
    format!("{}.{}/{name}", resource.kind.to_lowercase(), resource.group)
}

/// Returns the name of an object with its kind.
pub(crate) fn full_name_of<K: Resource<DynamicType = ()>>(object: &K) -> String {
    full_name(&ApiResource::erase::<K>(&()), &object.name_any())
}

/// Argument of `get`: a kind, or one object as `KIND/NAME`.
#[derive(Clone, Debug)]
pub(crate) struct What {
    pub(crate) kind: Kind,
    pub(crate) name: Option<String>,
}

/// Parser of [`What`], which lists the kinds for help and completion.
#[derive(Clone)]
pub(crate) struct WhatParser;

impl TypedValueParser for WhatParser {
    type Value = What;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<What, clap::Error> {
        let text = value.to_string_lossy();
        let (kind, name) = text.split_once('/').map_or((&*text, None), |(kind, name)| (kind, Some(name)));
        // Clap's own parser words the error, with a suggestion.
        let known = Kind::parse(kind).map_or(kind, |kind| kind.plural());
        let plurals = PossibleValuesParser::new(Kind::all().map(Kind::plural));
        let kind = plurals.try_map(|plural| Kind::parse(&plural)).parse_ref(command, argument, OsStr::new(known))?;
        let parser = |name: &str| name::object(name);
        let name = name.map(|name| parser.parse_ref(command, argument, OsStr::new(name))).transpose()?;
        Ok(What { kind, name })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(Kind::all().map(|kind| PossibleValue::new(kind.plural()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_is_parsed_from_all_names_that_kubectl_accepts() {
        for text in [
            "vp",
            "promotion",
            "VectorPromotion",
            "vectorpromotions.konfidence.cloud",
            "vp.konfidence.cloud",
            "vectorpromotion.v1alpha1.konfidence.cloud",
        ] {
            assert_eq!(Kind::parse(text), Ok(Kind::Promotions), "{text}");
        }
        for text in ["", ".konfidence.cloud", "vp.", "vp.apps", "vp.v1.konfidence.cloud", "konfidence.cloud"] {
            assert!(Kind::parse(text).is_err(), "{text}");
        }
        for kind in Kind::all() {
            let full = kind.full_name("a");
            assert_eq!(full.split_once('/').map(|(of, name)| (Kind::parse(of), name)), Some((Ok(kind), "a")));
        }
    }
}
