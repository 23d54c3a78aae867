//! From a file to the fields that `init` proposes, and from those to an edit.

use konfidence_types::git::GitField;

use crate::Files;
use crate::fields::discover::discover;
use crate::fields::{self, patterns};
use crate::versions::Version;

fn with_digests(text: &str) -> String {
    text.replace("HEX", &"a1".repeat(32)).replace("NEW", &"b2".repeat(32))
}

/// Returns `text` after each of `all` has got the version `v2`.
fn release(all: &[GitField], text: &str) -> Result<String, String> {
    let files = Files::from([(all.first().ok_or("no field")?.file.clone(), with_digests(text))]);
    fields::read(all, &files)?;
    let version = Version { tag: "v2".into(), digest: with_digests("sha256:NEW") };
    let versions = all.iter().map(|field| (field.component.clone(), version.clone())).collect();
    Ok(fields::write(all, &files, &fields::render(all, &versions)?)?.into_values().collect())
}

/// Requires that the fields of `components` and the patterns of `apps` both change each `v1` and `HEX`, and nothing else.
#[track_caller]
fn is_promoted(file: &str, text: &str) -> Vec<GitField> {
    let found = discover("dev", file, &with_digests(text));
    let mut matched = Vec::<GitField>::new();
    for field in &found {
        let mut pattern = GitField::default();
        pattern.file = file.into();
        (pattern.path, pattern.value) = patterns::generalize(field);
        let mut further = patterns::expand(&pattern, &with_digests(text)).unwrap();
        further.retain(|own| !matched.contains(own));
        matched.extend(further);
    }
    let expected = Ok(with_digests(&text.replace("v1", "v2").replace("HEX", "NEW")));
    assert_eq!(release(&found, text), expected, "{found:?}");
    assert_eq!(release(&matched, text), expected, "{matched:?}");
    found
}

#[test]
fn v113_a_digest_moves_with_its_tag_or_the_tag_is_refused() {
    for text in [
        "image: {repository: r.io/web, tag: v1, sha: HEX}",
        "image: {repository: r.io/web, tag: v1, sha: 'sha256:HEX'}",
        "image: {repository: r.io/web, tag: v1, digest: HEX}",
        "image: {repository: r.io/web, tag: v1, hash: 'sha256:HEX'}",
        "image: {repository: r.io/web, tag: v1, hash: HEX}",
        "image: {repository: r.io/web, tag: v1, shasum: \"HEX\"}",
        "web: {image: r.io/web, imageTag: v1, imageDigest: 'sha256:HEX'}",
    ] {
        let found = is_promoted("values.yaml", text);
        assert!(release(&found[..1], text).unwrap_err().contains("also pinned by a digest"), "{text}");
        let [tag, digest] = [0, 1].map(|index| fields::digests::subject(found[index].path.as_ref().unwrap()));
        assert_eq!(tag, digest);
    }
    is_promoted("values.yaml", "image: {repository: r.io/web, tag: v1, sha: '', gitSha: 4f2a9c1, digest: ''}");
    is_promoted("a.jsonnet", "{\n  tag: 'v1', // konfidence: web\n  sha: 'HEX', // konfidence: web\n}");
    for (path, text) in [
        (Some("p[name=image.tag].value"), "p: [{name: image.tag, value: v1}, {name: image.sha, value: HEX}]"),
        (Some("WEB_TAG"), "{WEB_TAG: v1, WEB_DIGEST: 'sha256:HEX'}"),
        (None, "{\n  tag: 'v1', // konfidence: web\n  sha: 'HEX',\n}"),
    ] {
        let field = serde_json::json!({"component": "web", "file": "a", "path": path});
        let refusal = release(&[serde_json::from_value(field).unwrap()], text).unwrap_err();
        assert!(refusal.contains("also pinned by a digest"), "{text}");
    }
}

#[test]
fn v114_a_mark_finds_the_version_in_other_languages() {
    for (file, text, image) in [
        ("a.jsonnet", "{\n  image: 'r.io/acme/web:v1',  # konfidence: cart\n}", Some("r.io/acme/web")),
        ("a.jsonnet", "local tag = \"v1\"; // konfidence: cart\r\n{}", None),
        ("a.jsonnet", "app('cart', 'v1'), /* konfidence: cart */", None),
        ("a.jsonnet", "{name: 'x', image: reg + '/web:v1@sha256:HEX'}, // konfidence: cart", Some("web")),
        ("a.cue", "tag: *\"v1\" | string // konfidence: cart", None),
        ("a.cue", "\"image\": \"r.io:5000/web:v1\" // konfidence: cart", Some("r.io:5000/web")),
        ("a.yaml", "tag: {{ .tag | default \"v1\" | quote }} # konfidence: cart", None),
        ("a.yaml", "image: {{ .registry }}/web:v1 {{- /* konfidence: cart */ -}}", Some("web")),
        ("a.j2", "image: \"{{ registry }}/web:v1\" {# konfidence: cart #}", Some("web")),
        ("a.jsonnet", "local tag = \"v1\"; // it's not 0.9.0 // konfidence: cart", None),
        ("a.jsonnet", "local tag = 'v1'; /* was 0.9.0 */ // konfidence: cart", None),
        ("a.tfvars", "# tag = \"0.9\" # konfidence: cart\ntag = \"v1\" # since 2026-11-02 # konfidence: cart", None),
        (".env", "CART=v1 # konfidence: cart", None),
        ("a.yaml", "image: r.io/web:v1 # konfidence: cart\nbuild: v1 # konfidence: other", Some("r.io/web")),
    ] {
        assert_eq!(is_promoted(file, text)[0].image.as_deref(), image, "{text}");
    }
    for (text, why) in [("{tag: 'v1', cpu: '1'},", "several values"), ("tag: version,", "should have the format")] {
        let text = format!("{text} // konfidence: cart");
        assert!(release(&discover("dev", "a.jsonnet", &text), &text).unwrap_err().contains(why), "{text}");
    }
}

#[test]
fn v114_an_image_in_an_inline_patch_is_a_field() {
    let operation = |image| format!("- {{op: replace, path: /spec/containers/0/image, value: 'r.io/{image}:v1'}}");
    let [web, job] = ["web", "job"].map(operation);
    let object = |name| format!("{{metadata: {{name: {name}}}, spec: {{containers: [{{name: a, image: 'web:v1'}}]}}}}");
    let [one, two] = ["one", "two"].map(object);
    for text in [
        format!(
            "patches:\n- target: {{name: a}}\n  patch: |\n    {web}\n- target: {{name: b}}\n  patch: |-\n    {web}"
        ),
        format!("patches:\n- target: {{kind: A}}\n  patch: |\n    {web}\n- target: {{kind: A}}\n  patch: |\n    {job}"),
        format!("patches:\n- path: other.yaml\n- patch: |\n    {one}\n- patch: |\n    {two}"),
        format!("patchesStrategicMerge:\n- other.yaml\n- |\n  {one}\n- |\n  {two}"),
        format!("spec:\n postRenderers:\n - kustomize:\n    patches:\n    - patch: |\n        {web}"),
    ] {
        is_promoted("kustomization.yaml", &text);
    }
}
