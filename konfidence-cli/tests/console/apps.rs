//! A project with 200 apps in Chromium. Its pictures go to `target/tmp/console`, from where the book has `apps.png` and `review.png`.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use browser::node::Packages;
use browser::{Browser, Process};

/// V40, V43
#[tokio::test]
async fn an_approver_reads_the_table_and_approves_several() {
    let Some((browser, packages)) = Browser::start("the table of apps").await.zip(Packages::fetch("the table of apps"))
    else {
        return;
    };
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new("../tests/bench/shop.sh");
    let mut shop = Process::start(
        command.arg(env!("CARGO_BIN_EXE_konfidence")).arg(home.path()).arg("200").env("TMPDIR", home.path()),
    );
    for _ in (0..1200).take_while(|_| !shop.output().contains("prepared: ")) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let console = shop.after("console: ").await;
    let status = fs::read_to_string(home.path().join("status")).unwrap();
    assert!(
        status.lines().all(|line| line.chars().count() <= 100) && status.contains("195 apps are the same"),
        "{status}"
    );

    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("console");
    fs::create_dir_all(&folder).unwrap();
    let look = async |name: &str| {
        browser.audit(&packages.axe()).await;
        for (theme, width) in [("dark", 375), ("light", 375), ("dark", 1440), ("light", 1440)] {
            browser.prefer(theme).await;
            let picture = browser.screenshot(width, if name == "apps" { 540 } else { 900 }).await;
            fs::write(folder.join(format!("{name}-{theme}-{width}.png")), picture).unwrap();
        }
    };
    browser.open(&console).await;
    browser.sees("main", &["search in dev", "cart 2.0.4 → 2.1.0", "Review these 3"]).await;
    look("needs-you").await;
    browser.open(&format!("{console}/p/shop/versions")).await;
    browser.sees("tr", &["ledger", "1.0.1", "Hotfix"]).await;
    look("apps").await;
    browser.click("tr", "postgres", "Review").await;
    browser
        .sees("dialog", &["PostgreSQL from 16.4 to 17.2", "postgres/dev.yaml", "Source changes", "Not examined"])
        .await;
    assert_eq!(browser.eval("document.querySelector('dialog > .stack').scrollTop").await, 0);
    look("review").await;
    browser.click("dialog", "", "Cancel").await;
    browser.click(".title", "", "Review 3").await;
    browser.sees("dialog", &["<b>coupons</b>"]).await;
    look("several").await;
    browser.confirm("Approve").await;
    browser.sees("main", &["197 apps are the same", "Review 1 release"]).await;
    browser.fill(".filter input", "service-77").await;
    browser.sees("tr", &["service-77"]).await;
    browser.misses("main", "postgres").await;
}
