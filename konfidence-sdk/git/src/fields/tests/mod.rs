mod aliases;
mod finding;

use super::*;
use crate::versions::Version;

fn edit(field: &str, text: &str, tag: &str) -> Result<String, String> {
    let field =
        konfidence_sdk_base::yaml::parse(&format!("{{component: web, file: Chart.yaml, {field}}}")).unwrap().remove(0);
    let fields = [serde_json::from_value(field).unwrap()];
    let files = [("Chart.yaml".into(), text.into()), ("Chart.lock".into(), String::new())].into();
    read(&fields, &files)?;
    let values = render(&fields, &[("web".into(), Version { tag: tag.into(), digest: "sha256:ab".into() })].into())?;
    Ok(write(&fields, &files, &values)?.remove("Chart.yaml").unwrap())
}

#[test]
fn v3_only_the_bytes_of_the_value_change() {
    for (field, text) in [
        ("path: image.tag", "\u{feff}# é\r\nimage:\r\n  tag:   'OLD'  # stays\r\n"),
        ("path: a", "a: &t OLD\nb: *t"),
        ("path: 'images[name=x.io/web].newTag'", "images: [{name: a, newTag: v1}, {newTag: \"OLD\", name: x.io/web}]"),
        ("path: 'a.\"b.c\"'", "a: {b.c: OLD}"),
        (
            "path: helm.values.image.tag",
            "helm:\n  values: |-\n\n    # é\n    a: 1\n    image:\n      tag: OLD\n  b: 2\n",
        ),
        ("path: v, document: B/b", "v: v1\n---\nkind: B\nmetadata: {name: b}\nv: OLD"),
        ("path: run, value: 'web:{tag}'", "run: |\n  start x.io/web:OLD\n  wait\n"),
        ("", "{{ if .a }}\ntag: \"OLD\" # konfidence: web\nb: v1 # konfidence: web2\n{{ end }}"),
    ] {
        assert_eq!(edit(field, text, "v2"), Ok(text.replace("OLD", "v2")));
    }
    assert_eq!(edit("path: a, value: '{tag}@{digest}'", "a: 1@sha256:00", "2").unwrap(), "a: 2@sha256:ab");
}

#[test]
fn v4_what_yaml_would_not_read_as_text_is_quoted() {
    for tag in ["1.10", "12e45", "0123456", "no", "2027-01-01", "0x1f"] {
        assert_eq!(edit("path: a", "a: v1", tag), Ok(format!("a: \"{tag}\"")));
    }
    assert_eq!(edit("path: a", "a: v1", "1.2.3").unwrap(), "a: 1.2.3");
    for tag in ["a\"b", "a\nb: c", ""] {
        assert!(edit("path: a", "a: v1", tag).unwrap_err().contains("does not fit"));
    }
}

#[test]
fn v5_a_field_that_would_not_decide_is_refused() {
    for (path, text, why) in [
        ("a", "b: v1", "has no value at `a`"),
        ("a[0]", "a: [v1]", "is not a valid field path"),
        ("a", "a: v1\n---\na: v1", ":3: `a` also occurs in line 1"),
        ("b", "a: &t v1\nb: *t", ":2: the field points to a YAML alias"),
        ("a", "a: v1 # {\"$imagepolicy\": \"x\"}", "another update tool"),
        ("a", "# renovate: datasource=docker\na: v1", "another update tool"),
        ("a", "a: v1\ndigest: sha256:00", "also pinned by a digest"),
        ("a", "d: &d x\na: v1\ndigest: *d", "also pinned by a digest"),
        ("a", "a: v1@sha256:00", "should have the format"),
        ("a", "a: v1\nsops: {mac: x}", "SOPS"),
        ("dependencies[name=web].version", "dependencies: [{name: web, version: v1}]", "Chart.lock"),
    ] {
        let refusal = edit(&format!("path: '{path}'"), text, "v2").unwrap_err();
        assert!(refusal.contains(why), "{refusal}");
    }
}

#[test]
fn v5_a_dependency_that_a_lock_or_a_copy_pins_is_refused() {
    let text = "dependencies:\n- name: redis\n  alias: cache\n  version: v1 # konfidence: web\n";
    for (file, other, content, is_refused) in [
        ("a/requirements.yaml", "a/requirements.lock", "", true),
        ("a/requirements.yaml", "a/charts", "redis-1.tgz\n", true),
        ("a/Chart.yaml", "a/charts", "redis\n", true),
        ("a/Chart.yaml", "a/charts", "web\n", false),
        ("a/Chart.yaml", "a/charts", "redis-cluster-1.tgz\n", false),
    ] {
        for path in [Some("dependencies[alias=cache].version"), None] {
            let field = serde_json::json!({"component": "web", "file": file, "path": path});
            let fields = [serde_json::from_value(field).unwrap()];
            assert!(paths(&fields).contains(&other.into()));
            let found = read(&fields, &[(file.into(), text.into()), (other.into(), content.into())].into());
            assert_eq!(found.is_err_and(|why| why.to_string().contains(other)), is_refused, "{other} {path:?}");
        }
    }
}

#[test]
fn v33_a_charts_version_may_be_spelled_as_its_tag() {
    assert_eq!(edit("path: a", "a: v1", "9.0.1+up1").unwrap(), "a: 9.0.1_up1");
    let field = serde_json::json!({"component": "web", "file": "a", "path": "a", "value": "{version}"});
    let fields = [serde_json::from_value(field).unwrap()];
    let values = read(&fields, &[("a".into(), "a: 9.0.1_up1".into())].into()).unwrap();
    let rendered = render(&fields, &versions(&fields, &values).unwrap()).unwrap();
    assert!(rendered["a a {version}"] == "9.0.1+up1" && differing(&fields, &values, &rendered).is_empty());
}
