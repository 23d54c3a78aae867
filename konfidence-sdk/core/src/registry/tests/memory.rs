use std::io::Write;

use super::*;
use crate::registry::memory::Fault;

/// A95, A98
#[test]
fn the_registry_in_memory_conforms_with_and_without_parts() {
    for lacks in [false, true] {
        let registry = MemoryRegistry::new();
        registry.configure("r.example", |it| (it.lacks_referrers, it.lacks_digest_header) = (lacks, lacks));
        block_on(conformance::check(&registry, &at("r.example/laws")));
    }
}

/// A42, A97
#[test]
fn logins_and_immutable_tags_refuse_with_their_messages() {
    let (registry, mut web) = (MemoryRegistry::new(), at("r.example/shop/web"));
    let [reader, writer] = ["reader", "writer"].map(|user| Credential::password(user, "hush"));
    registry.insert_image(&web.repository, "1", "old");
    registry.configure("r.example", |it| {
        (it.readers, it.writers, it.has_immutable_tags) = (vec![reader.clone()], vec![writer.clone()], true);
    });
    let new = Artifact::single("a/b", "a/b", "new".into());
    let mut push = |credential| {
        (web.access.credential, web.access.source) = (credential, Some("login".to_owned()));
        block_on(registry.push(&web, &new, Some("1"))).unwrap_err().to_string()
    };
    assert_eq!(push(None), "r.example refused push of shop/web (401) anonymously");
    assert_eq!(push(Some(reader)), "r.example refused push of shop/web (403) with Secret \"login\"");
    assert_eq!(push(Some(writer)), "r.example/shop/web:1: the tag exists and is immutable");
}

#[test]
fn a_missing_login_or_authority_names_its_flag() {
    let message = |error: RegistryError| error.during(Action::Pull, &at("r.example/web"), "1").with_flag_remedy();
    let certificate = |why: &str| message(RegistryError::Certificate { why: why.into() });
    assert!(message(RegistryError::Unauthorized).contains("anonymously: the file of --registry-config"));
    assert!(certificate("is signed by an unknown authority").ends_with("--registry-ca-file"));
    assert_eq!(certificate("has expired"), "r.example: certificate has expired");
}

#[test]
fn a97_only_a_lost_answer_leaves_its_write_behind() {
    for fault in Fault::ALL {
        let (registry, web) = (MemoryRegistry::new(), at("r.example/web"));
        registry.fail_next(Some(Verb::PutManifest), fault);
        let failure =
            block_on(registry.push(&web, &Artifact::single("a/b", "a/b", "x".into()), Some("1"))).unwrap_err();
        assert!(failure.error.is_transient());
        assert_eq!(registry.tagged(&web.repository).len(), usize::from(fault == Fault::AnswerLost), "{fault:?}");
    }
    let errors = |seed| {
        let registry = MemoryRegistry::new();
        registry.fail_at_random(seed, 3, &Fault::ALL);
        (0..40).map(|_| block_on(registry.ping(&at("r.example/web"))).err()).collect::<Vec<_>>()
    };
    assert!(errors(1) == errors(1) && errors(1) != errors(2) && errors(1).contains(&None));
}

#[test]
fn a9_a_blob_is_refused_unless_it_is_as_announced() {
    let (registry, web) = (MemoryRegistry::new(), at("r.example/web"));
    registry.insert_image(&web.repository, "1", "layer");
    let blob = Descriptor::of("", b"layer");
    let why = |blob: &Descriptor| block_on(registry.read_blob(&web, blob)).unwrap_err().error.to_string();
    assert_eq!(
        why(&Descriptor::new("", blob.digest, (8 << 20) + 1)),
        "the blob has 8388609 bytes, and at most 8388608 are read"
    );
    for (content, what) in [("Layer", "digest"), ("lay", "announced size"), ("layers", "announced size")] {
        registry.corrupt_blob(&web.repository, blob.digest, Some(content.into()));
        assert_eq!(why(&blob), format!("the blob does not match its {what}"));
    }
}

/// A9, A10
#[test]
fn an_archive_is_unpacked_only_up_to_the_limit() {
    let archive = |content: &[u8]| {
        let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, "component-descriptor.yaml", content).unwrap();
        archive.into_inner().unwrap()
    };
    let decode = |bytes: &[u8]| crate::registry::ocm::decode("application/x.component-descriptor.v2+yaml+tar", bytes);
    let yaml = b"meta: {schemaVersion: v2}\ncomponent: {name: acme.example/cart, version: 1.0.0}";
    assert_eq!(decode(&archive(yaml)).unwrap().version(), "1.0.0");
    let mut bomb = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    bomb.write_all(&archive(&vec![0; 8 << 20])).unwrap();
    assert_eq!(
        decode(&bomb.finish().unwrap()).unwrap_err().to_string(),
        "the descriptor's archive unpacks to more than 8 MiB"
    );
}
