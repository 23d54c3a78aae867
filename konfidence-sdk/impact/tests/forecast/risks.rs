//! The words for a database's risky change of version, which findings and reviews share.

use konfidence_sdk_base::images::risk_of_tags;

#[test]
fn a_risky_version_is_described_with_its_remedy() {
    for (image, from, to, risk) in [
        ("postgres", "16.4", "16.10", None),
        ("registry.example/shop/web", "2.0", "1.0", None),
        (
            "postgres",
            "16.4",
            "17.2",
            Some(
                "takes PostgreSQL from 16.4 to 17.2; it does not start on the files of another major version; \
                 stay at 16.4, or move the data with a pg_upgrade for 17.2 or a dump",
            ),
        ),
        (
            "postgres",
            "17.2",
            "16.4",
            Some(
                "takes PostgreSQL from 17.2 to 16.4; that may not read the files of the later version; \
                 stay at 17.2, or restore a backup into a new PVC",
            ),
        ),
        ("mongo", "5.0", "7.0", Some("takes MongoDB from 5.0 to 7.0, which skips a version; release 6.0 first")),
    ] {
        assert_eq!(risk_of_tags(image, from, to).as_deref(), risk, "{image} from {from} to {to}");
    }
}
