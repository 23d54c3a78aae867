use proptest::prelude::*;

use super::*;

#[test]
fn a3_a4_references_name_a_repository_and_a_tag() {
    let cart = "r.example/apps/component-descriptors/acme.example/shop/cart";
    for (text, repository, tag) in [
        ("https://R.Example:5000/shop/web:1.0", "r.example:5000/shop/web", Some("1.0")),
        ("oci::oci://r.example/web:1.3.0+b7", "r.example/web", Some("1.3.0_b7")),
        ("http://[::1]:5000/a__b/c--d", "[::1]:5000/a__b/c--d", None),
        ("r.example/web:>=1.2, <2", "r.example/web", None),
        ("r.example/apps//acme.example/shop/cart:2.0.1+b7", cart, Some("2.0.1.build-b7")),
        (&format!("{cart}:latest"), cart, Some("latest")),
        ("r.example//acme.example/cart", "r.example/component-descriptors/acme.example/cart", None),
    ] {
        let parsed = reference(text);
        assert_eq!((parsed.repository().to_string().as_str(), parsed.tag().as_deref()), (repository, tag), "{text}");
    }
    assert_eq!(reference("docker.io/nginx").repository().endpoint(), ("registry-1.docker.io", "library/nginx".into()));
}

#[test]
fn a3_a_broken_reference_is_refused_with_its_fault() {
    let digest = Digest::of("");
    for (text, why) in [
        ("", "needs a registry's host"),
        ("shop/web:latest", "needs a registry's host"),
        ("https://.../service-a:latest", "neither a DNS name"),
        ("ftp://r.example/web", "the scheme"),
        ("user:secret@r.example/web", "belong in a Secret"),
        ("r.example:0/web", "the port"),
        ("r.example/Web", "lower-case"),
        ("r.example/a/../b", "lower-case"),
        ("r.example/web/", "lower-case"),
        ("r.example/apps//cart", "a component's name"),
        ("r.example/web:", "a version is"),
        ("r.example/web:1?x", "a version is"),
        ("r.example/web:^one", "the range is invalid"),
        ("r.example/web@sha256:abc", "a digest is"),
        (&format!("r.example/web:^1@{digest}"), "a range cannot have a digest"),
        (&format!("r.example/{}", "a".repeat(1024)), "longer than"),
    ] {
        let error = text.parse::<Reference>().unwrap_err().to_string();
        assert!(error.contains(why), "{text}: {error}");
    }
}

#[test]
fn a3_plain_http_is_for_local_hosts_by_default() {
    let admits = |host: &str| HostPolicy::default().admit(&reference(&format!("http://{host}/web"))).is_ok();
    assert!(
        ["localhost:5000", "127.0.0.2", "[::1]:80", "r.ns.svc", "r.ns.svc.cluster.local:5000"]
            .iter()
            .all(|it| admits(it))
    );
    assert!(!["r.example", "192.0.2.7", "r.svc.example", "localhost.example"].iter().any(|it| admits(it)));
}

#[test]
fn a_prefix_matches_by_whole_elements() {
    let repository: Repository = "r.example/shop/web".parse().unwrap();
    assert!(["r.example", "R.example/shop/", "r.example/shop/web"].iter().all(|it| repository.is_below(it)));
    assert!(
        !["r.example:1", "r.exam", "r.example/sho", "r.example/shop/web/a"].iter().any(|it| repository.is_below(it))
    );
}

proptest! {
    #![proptest_config(seeded())]

    /// A3
    #[test]
    fn every_reference_of_the_grammar_is_read_and_written_back(
        text in "(http://)?[a-z]{1,4}\\.[a-z]{2}(:[1-9][0-9]{0,3})?(/[a-z0-9]{1,3}([._-][a-z0-9]{1,3})?){1,3}\
                 (//[a-z]{1,3}\\.io/[a-z][a-z0-9_-]{0,3})?(:[A-Za-z0-9_][A-Za-z0-9._+-]{0,9})?(@sha256:[0-9a-f]{64})?",
    ) {
        prop_assert_eq!(reference(&text).to_string(), text);
    }

    /// Whatever is accepted can be put into a URL as it is.
    #[test]
    fn a_damaged_reference_is_refused_or_harmless(
        damage in prop::collection::vec((0..70_usize, "[/:@.?#%+\\[\\] ^A\n\\\\é-]{0,2}"), 1..4),
        mut text in "(https?://)?r\\.example(:5000)?/shop/web(//acme\\.io/cart)?(:1\\.0|:\\^1)?",
    ) {
        for (position, insert) in damage {
            let position = text.floor_char_boundary(position);
            text.replace_range(position..text.ceil_char_boundary(position + 1), &insert);
        }
        if let Ok(parsed) = text.parse::<Reference>() {
            prop_assert_eq!(&reference(&parsed.to_string()), &parsed);
            let url = format!("{}/{}", parsed.repository(), parsed.tag().unwrap_or_default());
            prop_assert!(url.chars().all(|it| it.is_ascii_alphanumeric() || "._-/:[]".contains(it)), "{}", url);
            prop_assert!(!url.contains("/.") && !url.contains("//"), "{}", url);
        }
    }
}
