use jiff::Timestamp;
use serde_json::json;

use super::*;
use crate::registry::cosign::{Expected, Statement, VerifyError, attach, list, read, verify};

const KIND: &str = "https://example.com/tasted/v1";

struct Bakery {
    registry: MemoryRegistry,
    at: Location,
    subject: Descriptor,
}

impl Bakery {
    fn new(lacks_referrers: bool) -> Self {
        let (registry, at) = (MemoryRegistry::new(), at("r.example/bread"));
        registry.configure("r.example", |it| it.lacks_referrers = lacks_referrers);
        let artifact = Artifact::single("a/b", "a/b", "bread".into());
        registry.insert(&at.repository, None, &artifact);
        Self { registry, at, subject: artifact.manifest.descriptor() }
    }

    fn attach(&self, key: &str, statement: &Statement, restore: &[Digest]) -> Digest {
        let key = FakeCryptography::key(key);
        let bundle = statement.sign(&FakeCryptography::default(), &key, &self.subject, Timestamp::UNIX_EPOCH).unwrap();
        block_on(attach(&self.registry, &self.at, &bundle, restore)).unwrap();
        bundle.digest()
    }

    fn verify(&self, key: &str) -> Result<(), VerifyError> {
        let keys = [FakeCryptography::key(key).public];
        block_on(verify(&self.registry, &self.at, &FakeCryptography::default(), &keys, self.subject.digest))
    }
}

/// A73, A96
#[test]
fn a_bundle_counts_only_for_its_key_subject_and_type() {
    for lacks_referrers in [false, true] {
        let bakery = Bakery::new(lacks_referrers);
        let (subject, unknown) =
            (bakery.subject.digest, Err(VerifyError::Invalid("has no bundle of a known key".into())));
        assert_eq!(bakery.verify("ours"), Err(VerifyError::Missing));
        let tasted = Statement::new(subject, KIND, json!({"stars": 5})).named("bread");
        let record = bakery.attach("ours", &tasted, &[]);
        let misplaced = bakery.attach("ours", &Statement::signature(Digest::of("cake")), &[]);
        bakery.attach("theirs", &Statement::signature(subject), &[]);
        assert_eq!(bakery.verify("ours"), unknown);
        bakery.attach("ours", &Statement::signature(subject), &[]);
        assert_eq!(bakery.verify("ours"), Ok(()));

        let (cryptography, keys) = (FakeCryptography::default(), [FakeCryptography::key("ours").public]);
        let expected = Expected::new(&cryptography, &keys, subject, KIND);
        let listed = block_on(list(&bakery.registry, &bakery.at, &expected)).unwrap();
        assert_eq!(listed.iter().map(|it| (it.digest, &it.statement)).collect::<Vec<_>>(), [(record, &tasted)]);
        let other = block_on(read(&bakery.registry, &bakery.at, misplaced, &expected));
        assert_eq!(other, Err(VerifyError::Invalid("has another predicate type".into())));
    }
}

#[test]
fn a74_attaching_again_writes_only_what_the_index_lost() {
    let bakery = Bakery::new(true);
    let subject = bakery.subject.digest;
    let (signature, tasted) = (Statement::signature(subject), Statement::new(subject, KIND, json!({})));
    let signed = bakery.attach("ours", &signature, &[]);
    bakery.attach("ours", &tasted, &[signed]);
    verbs(&bakery.registry);
    bakery.attach("ours", &tasted, &[signed]);
    assert!(!verbs(&bakery.registry).into_iter().any(Verb::is_write));

    bakery.registry.remove_tag(&bakery.at.repository, &referrers::fallback_tag(subject));
    assert_eq!(bakery.verify("ours"), Err(VerifyError::Missing));
    bakery.attach("ours", &tasted, &[signed, Digest::of("gone")]);
    assert_eq!(bakery.verify("ours"), Ok(()));
}
