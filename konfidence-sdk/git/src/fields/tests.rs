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
        ("a", "a: v1@sha256:00", "should have the format"),
        ("a", "a: v1\nsops: {mac: x}", "SOPS"),
        ("dependencies[name=web].version", "dependencies: [{name: web, version: v1}]", "Chart.lock"),
    ] {
        let refusal = edit(&format!("path: '{path}'"), text, "v2").unwrap_err();
        assert!(refusal.contains(why), "{refusal}");
    }
}
