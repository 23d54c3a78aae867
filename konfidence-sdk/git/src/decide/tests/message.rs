use crate::decide::message::{compose, is_of_release, is_of_return};

#[test]
fn v115_the_templates_trailers_end_the_message() {
    let versions = [("web".to_owned(), "v2".to_owned())];
    let signature = format!("Signed-off-by: {}<bot@example.com>", "Name ".repeat(12));
    for (template, expected) in [
        ("ship {versions}\n", "ship web v2\n\nVector: v"),
        ("ship\r\nSIGNED\r\n", "ship\n\nVector: v\nSIGNED"),
        (
            "ship\n\nIt has {versions}.\n\n[skip ci]\n\nRefs: A-1\nSIGNED",
            "ship\n\nIt has web v2.\n\n[skip ci]\n\nVector: v\nRefs: A-1\nSIGNED",
        ),
    ] {
        let message = compose(&template.replace("SIGNED", &signature), &versions, vec!["Vector: v".into()]);
        assert_eq!(message, expected.replace("SIGNED", &signature));
    }
}

#[test]
fn v115_no_line_has_more_than_72_characters() {
    let versions = ["cart", "search", "web"].map(|name| (name.to_owned(), "4f2a9c1e".repeat(5)));
    let trailers = [format!("Vector: git//{}", "é".repeat(200)), format!("Reason: {}\n#", "it crashes ".repeat(30))];
    let message = compose("ship {versions}\n\nIt has {versions}.", &versions, trailers.to_vec());
    assert!(message.lines().all(|line| line.chars().count() <= 72), "{message}");
    assert!(message.starts_with("ship cart 4f2a9c1, search 4f2a9c1, web 4f2a9c1\n\nIt has"), "{message}");
    assert!(is_of_release(&message) && is_of_return(&message));
    assert!(message.replace("\n ", "").contains(&trailers[0]) && message.ends_with("crashes \\n#"), "{message}");
}
