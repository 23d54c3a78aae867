//! Projects with apps in Chromium. The pictures go to `target/tmp/console`, from where the book has `apps.png`, `app.png` and `review.png`.

use std::fs;
use std::path::Path;

use browser::Browser;
use browser::node::Packages;

use crate::console::support::shop;

/// Audits the page, and takes its picture in both themes and two widths.
async fn look_at(browser: &Browser, packages: &Packages, name: &str) {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("console");
    fs::create_dir_all(&folder).unwrap();
    browser.audit(&packages.axe()).await;
    for (theme, width) in [("dark", 375), ("light", 375), ("dark", 1440), ("light", 1440)] {
        browser.prefer(theme).await;
        let picture = browser.screenshot(width, if name == "apps" { 540 } else { 900 }).await;
        fs::write(folder.join(format!("{name}-{theme}-{width}.png")), picture).unwrap();
    }
}

/// V40, V43, W150
#[tokio::test]
async fn an_approver_reads_the_table_and_approves_several() {
    let Some((browser, packages)) = Browser::start("the table of apps").await.zip(Packages::fetch("the table of apps"))
    else {
        return;
    };
    let home = tempfile::tempdir().unwrap();
    let (_shop, console) = shop(home.path(), 200).await;
    let status = fs::read_to_string(home.path().join("status")).unwrap();
    assert!(
        status.lines().all(|line| line.chars().count() <= 100) && status.contains("195 apps are the same"),
        "{status}"
    );

    let look = async |name| look_at(&browser, &packages, name).await;
    browser.open(&console).await;
    browser.sees("main", &["search in dev", "cart 2.0.4 → 2.1.0", "Review these 3"]).await;
    look("needs-you").await;
    browser.open(&format!("{console}/p/shop/versions")).await;
    browser.sees("tr", &["ledger", "1.0.1", "Hotfix"]).await;
    look("apps").await;
    browser.click("tr", "postgres", "Review").await;
    browser.sees("dialog", &["PostgreSQL from 16.4 to 17.2", "Source changes", "Not examined"]).await;
    assert_eq!(browser.eval("document.querySelector('dialog > .stack').scrollTop").await, 0);
    look("review").await;
    browser.click("dialog", "", "Cancel").await;
    browser.click(".title", "", "Review 3").await;
    browser.sees("dialog", &["Review 3 releases for prod", "<b>coupons</b>"]).await;
    look("several").await;
    browser.confirm("Approve").await;
    browser.sees("#toast", &["postgres"]).await;
    browser.sees("main", &["197 apps are the same", "Review 1 release"]).await;
    browser.fill(".filter input", "service-77").await;
    browser.sees("tr", &["service-77"]).await;
    browser.misses("main", "postgres").await;
}

#[tokio::test]
async fn w137_an_app_is_released_from_its_own_page() {
    let Some((browser, packages)) = Browser::start("an app's page").await.zip(Packages::fetch("an app's page")) else {
        return;
    };
    let home = tempfile::tempdir().unwrap();
    let (_shop, console) = shop(home.path(), 5).await;
    let look = async |name| look_at(&browser, &packages, name).await;
    let decide = async |label| {
        browser.sees("dialog h2", &[label]).await;
        browser.fill("#note", "Not before the sale").await;
        browser.confirm(label).await;
    };
    browser.open(&console).await;
    browser.click("li", "search in dev", "Open").await;
    browser.sees("main", &["What waits, and why", "has failed to sync"]).await;
    browser.misses("nav.side", "Flows").await;
    look("app-failed").await;

    browser.open(&console).await;
    browser.click("li", "postgres", "Review").await;
    browser.sees("dialog", &["sharedBuffers added", "postgres/prod.yaml"]).await;
    assert!(browser.location().await.contains("/apps/postgres?"));
    browser.misses("dialog", "2GB").await;
    // The request has the review's code, so the comment needs none.
    browser.sees("dialog [data-effect^=warning]", &["PostgreSQL from 16.4 to 17.2"]).await;
    browser.misses("dialog", "releases 17.2@").await;
    look("app-review").await;
    // The page sends the code that it has shown, so one that is out of date approves nothing.
    let outdated = "(form => (form.dataset.fixed = form.dataset.fixed.replace('@', '@x'), form.requestSubmit()))";
    browser.eval(&format!("{outdated}(document.forms.decision)")).await;
    browser.sees("dialog", &["does not match the current review"]).await;
    browser.fill("#note", "Too early").await;
    browser.click("dialog footer", "", "Reject").await;
    browser.sees("dialog h2", &["Reject"]).await;
    assert_eq!(browser.eval("note.value").await, "Too early");
    decide("Reject").await;
    browser.sees("main", &["rejected by anna"]).await;
    browser.click(".stages", "", "Offer again").await;
    browser.sees("dialog h2", &["postgres", "17.2"]).await;
    // A database's major version needs the consent that the refusal names.
    browser.click("dialog footer", "", "Offer again").await;
    let warning = browser.sees("#refusal", &["type \"releases 17.2@", "into the comment"]).await;
    browser.fill("#note", warning.split('"').nth(1).unwrap()).await;
    browser.confirm("Offer again").await;
    browser.sees(".stages", &["Waits for approval"]).await;

    browser.click("nav.side", "", "Versions").await;
    browser.click("tr", "cart", "cart").await;
    browser.sees("main", &["Recent releases"]).await;
    look("app").await;
    let prod = ".stages [data-key=prod]";
    browser.click(prod, "", "Review").await;
    decide("Approve").await;
    browser.sees("li", &["prod", "2.1.0", "Served", "Approved by anna"]).await;
    browser.click(prod, "", "Roll back").await;
    browser.sees("dialog", &["2.0.4"]).await;
    look("app-rollback").await;
    decide("Roll back").await;
    browser.sees("li", &["prod", "rollback"]).await;
    browser.click(prod, "", "Freeze").await;
    decide("Freeze").await;
    browser.sees(prod, &["Unfreeze"]).await;
    look("app-frozen").await;
    browser.click(prod, "", "Unfreeze").await;
    browser.confirm("Unfreeze").await;
}
