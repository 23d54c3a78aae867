//! `konfidence dev` on a clock of its own, and the other commands against it.

mod support;

use support::{Dev, folder, three_stages};

#[test]
fn a_data_directory_continues_at_an_earlier_or_later_time() {
    let data = folder().join("data").display().to_string();
    for (number, year) in [(1, "2040"), (2, "2001"), (3, "2050")] {
        let start = format!("{year}-06-01T12:00:00+02:00");
        let dev = Dev::start(&["--data-dir", &data, "--apply", &three_stages(), "--clock-start", &start]);
        let name = format!("dev-to-test-{number}");
        dev.publish(&format!("1.{number}.0"));
        dev.until_promotion_is(&name, "Waiting");
        dev.konfidence(&["approve", &name, "--wait=2m"]).ok();
        let promotion = dev.object("bakery", "vectorpromotion", &name);
        let conditions = promotion["status"]["conditions"].as_array().expect("conditions");
        // Stamps of the controller, the server and the command.
        let stamps = conditions.iter().map(|condition| &condition["lastTransitionTime"]);
        for stamp in
            stamps.chain([&promotion["metadata"]["creationTimestamp"], &promotion["status"]["approval"]["approvedAt"]])
        {
            assert!(stamp.as_str().expect("a time").starts_with(&format!("{year}-06-01T10:")), "{promotion}");
        }
    }
}
