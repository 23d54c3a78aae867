//! Kinds of objects, with all names that kubectl accepts for them.

use std::ffi::OsStr;

use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Command, ValueEnum};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use kube::core::{ApiResource, DynamicObject};
use kube::{Resource, ResourceExt};

use crate::name;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    #[value(aliases = ["promotion", "vp", "vectorpromotion", "vectorpromotions"])]
    Promotions,
    #[value(aliases = ["config", "vpc", "vectorpromotionconfig", "vectorpromotionconfigs"])]
    Configs,
    #[value(aliases = ["stage", "kst"])]
    Stages,
    #[value(aliases = ["template", "vt", "vectortemplate", "vectortemplates"])]
    Templates,
    #[value(aliases = ["landscape", "kls"])]
    Landscapes,
    #[value(aliases = ["plan", "upgradeplan", "upgradeplans"])]
    Plans,
    #[value(aliases = ["run", "upgraderun", "upgraderuns"])]
    Runs,
}

impl Kind {
    /// Parses a name of a kind, alone or with version and group: `vp`, `vectorpromotions.konfidence.cloud`,
    /// `vectorpromotions.v1alpha1.konfidence.cloud`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        Self::from_str(without_group(&text.to_lowercase()), false)
    }

    fn resource(self) -> ApiResource {
        match self {
            Self::Promotions => ApiResource::erase::<VectorPromotion>(&()),
            Self::Configs => ApiResource::erase::<VectorPromotionConfig>(&()),
            Self::Stages => ApiResource::erase::<Stage>(&()),
            Self::Templates => ApiResource::erase::<VectorTemplate>(&()),
            Self::Landscapes => ApiResource::erase::<Landscape>(&()),
            Self::Plans => ApiResource::erase::<UpgradePlan>(&()),
            Self::Runs => ApiResource::erase::<UpgradeRun>(&()),
        }
    }

    pub(crate) fn is_namespaced(self) -> bool {
        !matches!(self, Self::Plans | Self::Runs)
    }

    /// Returns the URL path of the objects in a namespace, or in all.
    pub(crate) fn path(self, namespace: Option<&str>) -> String {
        DynamicObject::url_path(&self.resource(), namespace.filter(|_| self.is_namespaced()))
    }

    /// Returns the name that this program prints, a plural.
    pub(crate) fn plural(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// Returns the name of an object with its kind, as kubectl's `-o name` prints it.
    pub(crate) fn full_name(self, name: &str) -> String {
        full_name(&self.resource(), name)
    }
}

fn full_name(resource: &ApiResource, name: &str) -> String {
    format!("{}.{}/{name}", resource.kind.to_lowercase(), resource.group)
}

/// Returns the name of an object with its kind.
pub(crate) fn full_name_of<K: Resource<DynamicType = ()>>(object: &K) -> String {
    full_name(&ApiResource::erase::<K>(&()), &object.name_any())
}

fn without_group(text: &str) -> &str {
    let Some((kind, suffix)) = text.split_once('.') else { return text };
    let resource = Kind::from_str(kind, false).map(Kind::resource);
    let fits = resource.is_ok_and(|it| suffix == it.group || suffix == format!("{}.{}", it.version, it.group));
    if fits { kind } else { text }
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
        let kind = without_group(&kind.to_lowercase()).to_owned();
        let kind = EnumValueParser::<Kind>::new().parse_ref(command, argument, OsStr::new(&kind))?;
        let parser = |name: &str| name::object(name);
        let name = name.map(|name| parser.parse_ref(command, argument, OsStr::new(name))).transpose()?;
        Ok(What { kind, name })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(Kind::value_variants().iter().filter_map(ValueEnum::to_possible_value)))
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
        for kind in Kind::value_variants() {
            let full = kind.full_name("a");
            assert_eq!(full.split_once('/').map(|(of, name)| (Kind::parse(of), name)), Some((Ok(*kind), "a")));
        }
    }
}
