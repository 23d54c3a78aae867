//! Stages that are keys of one file, with anchors, aliases and merge keys.

use konfidence_sdk_base::yaml;
use konfidence_types::git::GitTarget;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use serde_json::json;

use crate::Files;
use crate::fields::{self, OwnKeys};

const STAGES: [&str; 4] = ["dev", "staging", "prod", "prod-eu"];

fn target(file: &str, path: &str) -> GitTarget {
    let fields = json!([{"component": "web", "file": file, "path": path}]);
    serde_json::from_value(json!({"url": "https://git.example/a", "branch": "main", "fields": fields, "observe": []}))
        .unwrap()
}

/// Returns `text` after the stage has got the tag `new`.
fn edit(stage: &str, own: &GitTarget, others: &[(&str, Option<&GitTarget>)], text: &str) -> Result<String, String> {
    let files = Files::from([(own.fields[0].file.clone(), text.into())]);
    let values = fields::read(&own.fields, &files)?.into_keys().map(|key| (key, "new".into())).collect();
    OwnKeys::new(stage, own, others).check(&own.fields, &files)?;
    Ok(fields::write(&own.fields, &files, &values)?.into_values().collect())
}

#[test]
fn v112_a_version_is_shared_only_within_its_stage() {
    // The path of staging's field, that of prod's, and the place that the refusal names.
    for (path, of_prod, text, expected) in [
        ("staging.tag", "", "staging: &s {tag: v1}\nprod: {<<: *s}", Some("prod.tag")),
        ("staging.tag", "", "staging: &s {tag: v1}\nprod: {<<: *s, tag: v1}", None),
        ("staging.tag", "", "staging: &s {tag: v1}\nprod: {tag: v1, <<: *s}", Some("prod.tag")),
        ("staging.tag", "", "staging: &s {tag: v1}\nstaging-2: *s", Some("staging-2.tag")),
        ("web.staging", "web.prod", "web: {staging: &t v1, prod: v1}\njob: {staging: *t}", None),
        ("stg.tag", "prd.tag", "stg: &s {tag: v1}\nprd: {tag: v1}\ndr: *s", Some("dr.tag")),
        ("tag", "live.tag", "tag: &t v1\nlive: {tag: *t}", Some("live.tag")),
        ("tag", "", "tag: &t v1\nprod: {tag: *t}", Some("prod.tag")),
        ("tag", "", "tag: &t v1\njob: {tag: *t}", None),
        ("e[env=staging].tag", "", "e: [&s {env: staging, tag: v1}, {env: live, <<: *s}]", Some("e[1].tag")),
        ("v.staging.tag", "", "v: |\n  staging: &s {tag: v1}\n  prod: *s\n", Some("v.prod.tag")),
        ("staging.tag", "", "staging: &s {tag: v1, self: *s}", Some("too far")),
    ] {
        let prod = Some(target("cart.yaml", of_prod)).filter(|_| !of_prod.is_empty());
        let refusal = edit("staging", &target("cart.yaml", path), &[("prod", prod.as_ref())], text).err();
        let is_expected = expected.map_or(refusal.is_none(), |part| refusal.iter().any(|why| why.contains(part)));
        assert!(is_expected, "{text}: {refusal:?}");
    }
    let own_file = target("staging/values.yaml", "web-staging.tag");
    assert!(edit("staging", &own_file, &[], "web-staging: {tag: &t v1}\njob: {tag: *t}").is_ok());
}

/// Writes a document whose maps and scalars all have anchors. Each of `choices` decides how one node is written.
struct Generator {
    choices: std::vec::IntoIter<usize>,
    /// The anchors so far of tags, of images and of stages.
    anchors: [Vec<String>; 3],
}

impl Generator {
    fn choose(&mut self, count: usize) -> usize {
        self.choices.next().unwrap_or_default() % count
    }

    fn alias(&mut self, level: usize) -> Option<String> {
        let index = self.choose(self.anchors[level].len().max(1));
        self.anchors[level].get(index).map(|name| format!("*{name} "))
    }

    fn node(&mut self, level: usize) -> String {
        let (style, first, second) = (self.choose(6), self.alias(level), self.alias(level));
        let merge = match (style, first.zip(second)) {
            (0, Some((alias, _))) => return alias,
            (1, Some((alias, _))) => Some(format!("<<: {alias}")),
            (2, Some((one, other))) => Some(format!("<<: [{one}, {other}]")),
            _ => None,
        };
        let content = if level == 0 {
            "v1".to_owned()
        } else {
            let mut entries = Vec::from_iter(merge.clone());
            for key in if level == 1 { &["tag"][..] } else { &["image", "job"] } {
                if merge.is_none() || self.choose(2) == 0 {
                    entries.push(format!("{key}: {}", self.node(level - 1)));
                }
            }
            format!("{{{}}}", entries.join(", "))
        };
        let name = format!("a{level}x{}", self.anchors[level].len());
        self.anchors[level].push(name.clone());
        format!("&{name} {content}")
    }
}

/// The documents are resolved by the YAML library, which shares no code with the check.
#[test]
fn v112_an_edit_changes_one_stage_or_is_refused() {
    let config = ProptestConfig {
        cases: 300,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    };
    let outcomes = std::cell::Cell::new((0, 0));
    let inputs = (prop::collection::vec(0..60usize, 80), any::<bool>());
    let result = TestRunner::new(config).run(&inputs, |(choices, knows_fields)| {
        let mut generator = Generator { choices: choices.into_iter(), anchors: Default::default() };
        let text = STAGES.map(|stage| format!("{stage}: {}\n", generator.node(2))).concat();
        let before = yaml::parse(&text).unwrap().remove(0);
        let targets = STAGES.map(|stage| (stage, target("cart.yaml", &format!("{stage}.image.tag"))));
        for (stage, own) in &targets {
            let others = targets.iter().filter(|(other, _)| other != stage);
            let others: Vec<_> = others.map(|(name, other)| (*name, knows_fields.then_some(other))).collect();
            let files = Files::from([("cart.yaml".into(), text.clone())]);
            if fields::read(&own.fields, &files).is_err() {
                continue;
            }
            let values = [(fields::key(&own.fields[0]), "new".into())].into();
            let unchecked = fields::write(&own.fields, &files, &values).unwrap().remove("cart.yaml").unwrap();
            let after = yaml::parse(&unchecked).unwrap().remove(0);
            let changed: Vec<_> = STAGES.into_iter().filter(|stage| before[stage] != after[stage]).collect();
            let is_written = edit(stage, own, &others, &text).is_ok();
            prop_assert_eq!(is_written, changed == [*stage], "{} in\n{}", stage, text);
            outcomes
                .update(|(written, refused)| if is_written { (written + 1, refused) } else { (written, refused + 1) });
        }
        Ok(())
    });
    assert!(result.is_ok(), "{result:?}");
    let (written, refused) = outcomes.get();
    assert!(written > 100 && refused > 100, "{written} edits were written, and {refused} refused");
}
