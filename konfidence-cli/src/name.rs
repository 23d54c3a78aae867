//! Parsers of names and texts of the command line, so that every command refuses invalid ones before it sends a request.

use konfidence_sdk_core::naming::{check_namespace_name, check_object_name};
use konfidence_sdk_core::promotion::is_version;
use konfidence_sdk_core::registry::vector::check_name;

pub(crate) use crate::input::{path, text};
use crate::kind::Kind;

/// Accepts a text that fits into a history.
pub(crate) fn reason(reason: &str) -> Result<String, String> {
    if reason.len() > 1024 { Err("it has more than 1,024 bytes".into()) } else { text(reason) }
}

/// Accepts a name of an object, an RFC 1123 subdomain. Any other text could change the path of the request.
pub(crate) fn object(text: &str) -> Result<String, String> {
    check_object_name(text).map(|()| text.to_owned())
}

/// Accepts the name of a promotion, alone or with its kind.
pub(crate) fn promotion(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Promotions, "promotion/NAME")
}

/// Accepts the name of a config, alone or with its kind.
pub(crate) fn config(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Configs, "config/NAME")
}

/// Accepts the name of a template, alone or with its kind.
pub(crate) fn template(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Templates, "template/NAME")
}

/// Accepts the name of an upgrade plan, alone or with its kind.
pub(crate) fn plan(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Plans, "plan/NAME")
}

/// Accepts the name of an upgrade run, alone or with its kind.
pub(crate) fn run(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Runs, "run/NAME")
}

/// Accepts the name of an Order, alone or with its kind.
pub(crate) fn order(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Orders, "order/NAME")
}

/// Accepts the name of a Product, alone or with its kind.
pub(crate) fn product(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Products, "product/NAME")
}

/// Accepts the name of a Preparation, alone or with its kind.
pub(crate) fn preparation(text: &str) -> Result<String, String> {
    of_kind(text, Kind::Preparations, "preparation/NAME")
}

fn of_kind(text: &str, wanted: Kind, form: &str) -> Result<String, String> {
    match text.split_once('/') {
        None => object(text),
        Some((kind, name)) if Kind::parse(kind) == Ok(wanted) => object(name),
        Some(_) => Err(format!("NAME or {form} is expected")),
    }
}

/// Accepts a name of a namespace.
pub(crate) fn namespace(text: &str) -> Result<String, String> {
    check_namespace_name(text).map(|()| text.to_owned())
}

/// Accepts the name of a stage, or of a folder such as `prod_ring1` from which that is derived.
pub(crate) fn stage_or_folder(text: &str) -> Result<String, String> {
    namespace(&text.replace('_', "-")).map(|_| text.to_owned())
}

/// Accepts a text of the form of a vector.
pub(crate) fn vector(text: &str) -> Result<String, String> {
    check_name(text).map(|()| text.to_owned())
}

/// Accepts a text of the form of a vector, or a version alone.
pub(crate) fn vector_or_version(text: &str) -> Result<String, String> {
    if is_version(text) {
        return Ok(text.to_owned());
    }
    vector(text).map_err(|why| format!("{why}; or a version alone that has a digit, such as 1.0.0"))
}

/// Parses `STAGE=VALUE`.
#[cfg(feature = "full")]
pub(crate) fn for_stage(option: &str) -> Result<(String, String), String> {
    let (stage, value) = option.split_once('=').ok_or("it has to begin with a stage, as in prod=…")?;
    Ok((stage_or_folder(stage)?, text(value)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a108_a_plain_vector_names_host_path_and_version() {
        assert!(
            ["registry.example/shop/vector:1", "http://localhost:5000/vector:1"].iter().all(|it| vector(it).is_ok())
        );
        assert!(
            ["shop/vector:1", "registry.example/vector", "registry.example/vector:^1"]
                .iter()
                .all(|it| vector(it).is_err())
        );
    }

    #[test]
    fn a_vector_names_repository_component_and_version() {
        for text in ["bakery//menu:1", "registry.example:5000/bakery//menu:1.0.0-rc.1", "a//b/c@sha256:0f"] {
            assert_eq!(vector(text).as_deref(), Ok(text));
        }
        let long = format!("bakery//menu:{}", "1".repeat(4096));
        for text in [
            "",
            "menu",
            "menu:1",
            "//menu:1",
            "bakery//:1",
            "bakery//menu",
            "bakery//menu:",
            "a//b: 1",
            "a//b:\n",
            &long,
        ] {
            assert!(vector(text).is_err_and(|why| why.contains("registry.example/bakery//menu:1.0.0")), "{text}");
        }
    }

    #[test]
    fn names_are_those_that_a_server_accepts() {
        for text in ["a", "dev-to-test-1", "a.b", "0"] {
            assert_eq!(object(text).as_deref(), Ok(text));
        }
        for text in ["", "A", "a/b", "-a", "a-", ".a", "a.", "a..b", "a.-b", "a-.b", "a b", "ä", &"a".repeat(254)] {
            assert!(object(text).is_err(), "{text}");
        }
        assert!(namespace("a.b").is_err() && namespace(&"a".repeat(64)).is_err());
        assert_eq!(namespace("bakery").as_deref(), Ok("bakery"));
        assert_eq!(promotion("vectorpromotion.konfidence.cloud/a-1").as_deref(), Ok("a-1"));
        assert_eq!(config("vpc/a").as_deref(), Ok("a"));
        assert!(promotion("vpc/a").is_err_and(|why| why.contains("promotion/NAME")));
    }
}
