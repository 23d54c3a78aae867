//! Derived names and label values that stay legal and unique for every legal input.
//!
//! A truncated name carries a hash of the full name, **and** has a form that no other name can have. The hash alone is
//! not enough: a user may choose `<prefix>-<hash>` as the name of another config.

pub use konfidence_sdk_base::fnv;

/// Maximum length of an object's name (a DNS subdomain), in characters.
const NAME_MAX: usize = 253;
/// Maximum length of a label value, in characters.
const LABEL_MAX: usize = 63;
/// Maximum length of the name of a cluster, in characters.
const CLUSTER_MAX: usize = 40;
/// Characters of the hash in a shortened name: all of 128 bits.
const HASH: usize = 25;

/// Returns the name of the promotion `sequence` of `config`: `<config>-<sequence>` (P9).
///
/// Where that would pass 253 characters it is `<start of config>-<hash of config>.<sequence>`. An uncut name never has
/// a dot before its sequence, so no config, however named, shares a name with another.
///
/// ```
/// assert_eq!(konfidence_sdk_core::naming::promotion_name("menu-to-dev", 7), "menu-to-dev-7");
/// ```
pub fn promotion_name(config: &str, sequence: i64) -> String {
    let whole = format!("{config}-{sequence}");
    if whole.len() <= NAME_MAX {
        return whole;
    }
    let end = format!("-{}.{sequence}", fnv(config, HASH));
    // A cut may fall behind a dot, and no part of a DNS name begins with a dash.
    format!("{}{end}", cut(config, NAME_MAX - end.len()).trim_end_matches(['.', '-']))
}

/// Returns the label value that selects the promotions of `config` (P9): the name itself where it fits.
///
/// Where it passes 63 characters it is `<start of config>_<hash of config>`. No object's name has an underscore, so no
/// shortened value equals an unshortened one.
///
/// ```
/// assert_eq!(konfidence_sdk_core::naming::config_label("menu-to-dev"), "menu-to-dev");
/// ```
pub fn config_label(config: &str) -> String {
    if config.len() <= LABEL_MAX {
        return config.to_owned();
    }
    format!("{}_{}", cut(config, LABEL_MAX - 1 - HASH), fnv(config, HASH))
}

/// Prefix of every derived name of a managed namespace.
const MANAGED: &str = "kden-l-";
/// Characters of the hash at its end.
const MANAGED_HASH: usize = 8;

/// Returns the derived name of the managed namespace of `landscape` in `project` (R60): at most 62 characters for the
/// 46 that a landscape's name may have.
///
/// ```
/// assert_eq!(konfidence_sdk_core::naming::managed_namespace("bakery", "eu"), "kden-l-eu-qzrh65pn");
/// ```
pub fn managed_namespace(project: &str, landscape: &str) -> String {
    format!("{}-{}", managed_namespace_stem(landscape), fnv(&format!("{project}:{landscape}"), MANAGED_HASH))
}

/// Returns the part of [`managed_namespace`] that does not depend on the project.
pub fn managed_namespace_stem(landscape: &str) -> String {
    format!("{MANAGED}{landscape}")
}

/// Returns the stem of `namespace`, if its name can be a derived one.
pub fn stem_of_managed_namespace(namespace: &str) -> Option<&str> {
    let (stem, hash) = namespace.rsplit_once('-')?;
    (stem.starts_with(MANAGED) && hash.len() == MANAGED_HASH).then_some(stem)
}

/// Checks the name of an object, which is an RFC 1123 subdomain.
///
/// # Errors
/// What such a name may have.
pub fn check_object_name(text: &str) -> Result<(), String> {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_label = |part: &str| {
        part.starts_with(is_plain) && part.ends_with(is_plain) && part.chars().all(|it| is_plain(it) || it == '-')
    };
    if text.len() <= NAME_MAX && text.split('.').all(is_label) {
        return Ok(());
    }
    Err("at most 253 lower-case letters, digits, inner dashes and dots are allowed, no dot beside a dash or dot".into())
}

/// Checks the name of a namespace, which is an RFC 1123 label.
///
/// # Errors
/// What such a name may have.
pub fn check_namespace_name(text: &str) -> Result<(), String> {
    if text.len() <= LABEL_MAX && !text.contains('.') && check_object_name(text).is_ok() {
        return Ok(());
    }
    Err("at most 63 lower-case letters, digits and inner dashes are allowed".into())
}

/// Checks the name under which a cluster joins a hub.
///
/// # Errors
/// What such a name may have.
pub fn check_cluster_name(text: &str) -> Result<(), String> {
    if text.len() <= CLUSTER_MAX && check_namespace_name(text).is_ok() {
        return Ok(());
    }
    Err(format!("the name of a cluster has 1 to {CLUSTER_MAX} lower-case letters, digits and inner hyphens"))
}

/// Returns the first `length` bytes of `text`, or fewer where that would split a character.
fn cut(text: &str, length: usize) -> &str {
    &text[..text.floor_char_boundary(length)]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const VECTOR: &str = "registry.example.com/vectors//shop.example.com/shop:2026.8.20-101500000Z";

    #[test]
    fn fnv_gives_the_worked_examples_of_the_specification() {
        let version =
            |stage: &str, generation: u64| format!("{stage}-{}", fnv(&format!("{stage}-{VECTOR}-{generation}"), 13));
        assert_eq!(version("dev", 1), "dev-57jvdbz6dmfc9");
        assert_eq!(version("dev", 3), "dev-57jvfz4g67zdc");
        assert_eq!(version("test", 1), "test-4v4l865n42s7w");
        assert_eq!(fnv("shop:blue", 8), "97g7qdpg");
        assert_eq!(fnv("bakery:eu", 8), "qzrh65pn");
    }

    #[test]
    fn r60_the_stem_of_a_namespace_identifies_its_landscape() {
        for landscape in ["eu", "eu-west-1", "kden-l-eu", &"x".repeat(46)] {
            let namespace = managed_namespace("bakery", landscape);
            assert!(namespace.len() <= 63, "{namespace}");
            assert_eq!(stem_of_managed_namespace(&namespace), Some(&*managed_namespace_stem(landscape)));
        }
        assert_eq!(stem_of_managed_namespace("kube-system"), None);
        assert_eq!(stem_of_managed_namespace("kden-l-eu"), None);
    }

    #[test]
    fn p9_a_name_that_fits_is_not_touched() {
        let longest = "a".repeat(251);
        assert_eq!(promotion_name(&longest, 1), format!("{longest}-1"));
        assert_eq!(config_label(&"a".repeat(63)), "a".repeat(63));
    }

    #[test]
    fn p9_a_shortened_name_collides_with_no_config() {
        let long = "a".repeat(253);
        let shortened = promotion_name(&long, 1);
        assert_eq!(shortened.len(), 253);
        let (imitation, _) = shortened.rsplit_once(['.', '-']).unwrap();
        assert_ne!(promotion_name(imitation, 1), shortened);
        assert_ne!(config_label(&config_label(&long).replace('_', "-")), config_label(&long));
        assert_ne!(config_label(&config_label(&long).replace('_', ".")), config_label(&long));
    }

    #[test]
    fn p9_a_cut_behind_a_dot_or_a_dash_leaves_a_legal_name() {
        for filler in ["a.", "a-", "a--"] {
            for shift in 0..4 {
                let mut config = format!("{}{}", "b".repeat(shift), filler.repeat(130));
                config.truncate(252);
                config.push('z');
                let name = promotion_name(&config, 12);
                assert!(is_subdomain(&name), "{name}");
            }
        }
    }

    /// Returns whether the API server accepts `name` for a custom resource.
    fn is_subdomain(name: &str) -> bool {
        let alnum = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        let part = |part: &str| {
            let bytes = part.as_bytes();
            bytes.iter().all(|b| alnum(*b) || *b == b'-')
                && bytes.first().copied().is_some_and(alnum)
                && bytes.last().copied().is_some_and(alnum)
        };
        name.len() <= 253 && name.split('.').all(part)
    }

    /// Returns whether the API server accepts `value` for a label.
    fn is_label_value(value: &str) -> bool {
        let alnum = |b: u8| b.is_ascii_alphanumeric();
        let bytes = value.as_bytes();
        value.len() <= 63
            && bytes.iter().all(|b| alnum(*b) || b"-_.".contains(b))
            && bytes.first().copied().is_some_and(alnum)
            && bytes.last().copied().is_some_and(alnum)
    }

    /// Generates legal config names, mostly near the length limits and with many separators.
    fn config() -> impl Strategy<Value = String> {
        let head = prop_oneof![Just(0usize), 30usize..70, 200usize..253];
        (head, "[a-c0-9.-]{1,253}", 1usize..=253).prop_filter_map("not a legal name", |(head, tail, length)| {
            let mut name = format!("{}{tail}", "a".repeat(head));
            name.truncate(if head == 0 { length } else { (head + length).min(253) });
            while name.contains("..") || name.contains(".-") || name.contains("-.") {
                name = name.replace("..", ".a").replace(".-", ".b").replace("-.", "c.");
            }
            let name = name.trim_matches(['.', '-']).to_owned();
            is_subdomain(&name).then_some(name)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(300))]

        #[test]
        fn p9_every_name_and_label_is_legal(config in config(), sequence in 0i64..(1 << 53)) {
            let name = promotion_name(&config, sequence);
            prop_assert!(is_subdomain(&name), "{name}");
            let label = config_label(&config);
            prop_assert!(is_label_value(&label), "{label}");
        }

        #[test]
        fn p9_two_configs_never_share_a_name_or_a_label(
            configs in proptest::collection::btree_set(config(), 2..6),
            sequences in proptest::collection::btree_set(0i64..1_000_000_000, 1..4),
        ) {
            let labels: BTreeSet<String> = configs.iter().map(|config| config_label(config)).collect();
            prop_assert_eq!(labels.len(), configs.len());
            let names: BTreeSet<String> = configs
                .iter()
                .flat_map(|config| sequences.iter().map(|sequence| promotion_name(config, *sequence)))
                .collect();
            prop_assert_eq!(names.len(), configs.len() * sequences.len());
        }

        #[test]
        fn p9_names_with_a_long_common_prefix_differ(prefix in 230usize..250, a in "[a-z0-9]{3}", b in "[a-z0-9]{3}") {
            prop_assume!(a != b);
            let (one, other) = (format!("{}{a}", "x".repeat(prefix)), format!("{}{b}", "x".repeat(prefix)));
            prop_assert_ne!(promotion_name(&one, 1_000_000), promotion_name(&other, 1_000_000));
            prop_assert_ne!(config_label(&one), config_label(&other));
        }

        #[test]
        fn fnv_has_exactly_the_length_asked_for(s in ".{0,40}", n in 1usize..=25) {
            let hash = fnv(&s, n);
            prop_assert_eq!(hash.len(), n);
            prop_assert!(is_label_value(&hash));
        }
    }
}
