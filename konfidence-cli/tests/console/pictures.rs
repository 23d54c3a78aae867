//! Screenshots. `cargo test --package konfidence-cli --test console pictures -- --ignored` writes those of the book, and
//! every page in both themes and two widths into `target/tmp/console`.

use std::fs;
use std::path::Path;

use browser::Browser;

use crate::support::Server;

/// Each page: its name, its path, and a text that it shows once it is complete.
const PAGES: [(&str, &str, &str); 17] = [
    ("product", "/p/bakery/products/storefront", "Soak of 15 min"),
    ("inbox", "/", "Needs you"),
    ("flows", "/p/bakery", "2 waiting"),
    ("flow", "/p/bakery/flows/test-to-us", "The flow is held"),
    ("approve", "/p/bakery/flows/test-to-eu?dialog=approve&of=test-to-eu-5", "recipes 2.1.0 → 2.2.0"),
    ("stages", "/p/bakery/stages", "Serving for"),
    ("stage", "/p/bakery/stages/eu/prod", "Gateway"),
    ("templates", "/p/bakery/templates", "Assembled"),
    ("template", "/p/bakery/templates/menu", "Last changes"),
    ("products", "/p/bakery/products", "Queued"),
    ("order", "/p/bakery/orders/storefront-web", "Next Preparation"),
    ("order-form", "/p/bakery/orders/storefront-canary?dialog=edit&of=storefront-canary", "Runs after"),
    ("servings", "/p/bakery/servings", "Queued"),
    ("history", "/p/bakery/servings/storefront-dev?tab=history", "Records"),
    ("plan", "/upgrade/plans/ovens", "ovens-winter"),
    ("run", "/upgrade/runs/ovens-winter", "Window"),
    ("search", "/search?q=prod", "results"),
];

/// The pictures of the book, with their themes.
const BOOK: [(&str, &str); 4] = [("flows", "light"), ("approve", "light"), ("product", "dark"), ("run", "dark")];

#[tokio::test]
#[ignore = "it writes into docs/console"]
async fn pictures() {
    let (browser, folder) =
        (Browser::start("the pictures").await.unwrap(), Path::new(env!("CARGO_TARGET_TMPDIR")).join("console"));
    fs::create_dir_all(&folder).unwrap();
    let (full, empty) = (Server::demo().await, Server::start("dev --listen 127.0.0.1:0 --console 127.0.0.1:0").await);
    for (name, path, text) in PAGES {
        for (server, state) in [(&full, "full"), (&empty, "empty")] {
            browser.open(&server.url(path)).await;
            browser.sees("body", &[if state == "full" { text } else { "Live" }]).await;
            for (theme, width) in [("light", 1440), ("dark", 1440), ("light", 375), ("dark", 375)] {
                browser.prefer(theme).await;
                let picture = browser.screenshot(width, if path.contains("dialog") { 860 } else { 640 }).await;
                fs::write(folder.join(format!("{name}-{state}-{theme}-{width}.png")), picture).unwrap();
            }
        }
    }
    for (name, theme) in BOOK {
        fs::copy(folder.join(format!("{name}-full-{theme}-1440.png")), format!("../docs/console/{name}.png")).unwrap();
    }
}
