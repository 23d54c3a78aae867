//! Agreement of `docs/testing.md` with the test that it quotes.

const TEST: &str = include_str!("tasting.rs");
const CONTROLLER: &str = include_str!("../src/lib.rs");
const PAGE: &str = include_str!("../../../docs/testing.md");

#[test]
fn the_page_quotes_the_test_and_the_kind() {
    assert!(PAGE.contains(&format!("```rust\n{TEST}```")), "docs/testing.md shows another tests/tasting.rs");
    let kind = CONTROLLER.split("\n\n").filter(|part| part.contains("\npub ")).collect::<Vec<_>>().join("\n\n");
    assert!(PAGE.contains(&format!("```rust\n{kind}\n```")), "docs/testing.md shows another kind:\n{kind}");
}

#[test]
fn the_test_is_shorter_than_fifty_lines() {
    assert!(TEST.lines().count() < 50, "{} lines", TEST.lines().count());
}
