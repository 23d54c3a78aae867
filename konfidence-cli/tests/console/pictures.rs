//! Screenshots. `cargo test --package konfidence-cli --test cli console::pictures -- --ignored` writes those of the book,
//! and every page in both themes and several widths into `target/tmp/console`.

use std::fs;
use std::path::Path;

use browser::Browser;

use crate::console::support::Server;

/// What a page is shown with besides the demo's bakery.
#[derive(Clone, Copy, PartialEq)]
enum Empty {
    /// A server without objects.
    Server,
    /// Its object, to which nothing has happened yet.
    Object,
    Never,
}

/// Each page: its name, its path, a text that it shows once it is complete, and its empty form. `NEXT` and `DEPLOYED`
/// stand for the names of two Preparations.
const PAGES: [(&str, &str, &str, Empty); 30] = [
    ("product", "/p/bakery/products/storefront", "Soak of 15 min", Empty::Object),
    ("inbox", "/", "Needs you", Empty::Server),
    ("flows", "/p/bakery", "2 waiting", Empty::Server),
    ("flow", "/p/bakery/flows/test-to-us", "The flow is held", Empty::Object),
    ("candidates", "/p/bakery/flows/test-to-eu", "recipes 2.1.0 → 2.2.0", Empty::Never),
    ("approve", "/p/bakery/flows/test-to-eu?dialog=approve&of=test-to-eu-5", "recipes 2.1.0 → 2.2.0", Empty::Never),
    ("rollback", "/p/bakery/flows/test-to-us?dialog=choose", "Earlier vectors", Empty::Object),
    ("stages", "/p/bakery/stages", "Serving for", Empty::Server),
    ("stage", "/p/bakery/stages/eu/prod", "Gateway", Empty::Object),
    ("templates", "/p/bakery/templates", "Assembled", Empty::Server),
    ("template", "/p/bakery/templates/menu", "Last changes", Empty::Object),
    ("products", "/p/bakery/products", "Queued", Empty::Server),
    ("order", "/p/bakery/orders/storefront-web", "Next Preparation", Empty::Object),
    ("order-form", "/p/bakery/orders/storefront-web?dialog=edit&of=storefront-web", "Runs after", Empty::Object),
    ("preparation", "/p/bakery/preparations/NEXT", "Votes", Empty::Never),
    ("promote", "/p/bakery/preparations/NEXT?dialog=promote&of=NEXT", "Queue the promotion", Empty::Never),
    ("artifact", "/p/bakery/preparations/DEPLOYED?tab=artifact", "Verified", Empty::Never),
    ("servings", "/p/bakery/servings", "Queued", Empty::Server),
    ("serving", "/p/bakery/servings/storefront-web", "Clusters", Empty::Object),
    ("history", "/p/bakery/servings/storefront-dev?tab=history", "Records", Empty::Never),
    ("plans", "/upgrade/plans", "4 groups", Empty::Server),
    ("plan", "/upgrade/plans/ovens", "ovens-winter", Empty::Object),
    ("preview", "/upgrade/plans/ovens?tab=preview", "Left out", Empty::Object),
    ("runs", "/upgrade/runs", "ovens-winter", Empty::Server),
    ("run", "/upgrade/runs/ovens-winter", "Window", Empty::Server),
    ("search", "/search?q=prod", "results", Empty::Server),
    ("overview", "/p/bakery/stages/eu/till", "Last value", Empty::Never),
    ("versions", "/p/bakery/versions", "recipes", Empty::Object),
    ("gates", "/p/bakery/stages/us/prod", "two-bakers", Empty::Never),
    ("projects", "/projects", "bakery", Empty::Server),
];

const VIEWS: [(&str, u32); 5] = [("light", 1440), ("dark", 1440), ("light", 1280), ("light", 375), ("dark", 375)];

/// The pictures that are kept, with their themes.
const BOOK: [(&str, &str); 6] = [
    ("overview", "light"),
    ("versions", "light"),
    ("flows", "light"),
    ("approve", "light"),
    ("product", "dark"),
    ("run", "dark"),
];

#[tokio::test]
#[ignore = "it writes into docs/console"]
async fn pictures() {
    let (browser, folder) =
        (Browser::start("the pictures").await.unwrap(), Path::new(env!("CARGO_TARGET_TMPDIR")).join("console"));
    fs::create_dir_all(&folder).unwrap();
    let dev = "dev --listen 127.0.0.1:0 --console 127.0.0.1:0 --simulate-kratix";
    let (full, empty) = (Server::demo().await, Server::start(dev).await);
    let bare = Server::start(&format!("{dev} --apply tests/console/bare.yaml")).await;
    let name_in = async |route: &str, pointer: &str| {
        let view = full.api().get(&format!("/projects/bakery/{route}/storefront-web")).await.ok();
        view.pointer(pointer).unwrap().as_str().unwrap().to_owned()
    };
    let next = name_in("orders", "/object/status/latestPreparationName").await;
    let deployed = name_in("servings", "/object/status/history/0/preparationName").await;

    for (name, path, text, form) in PAGES {
        let path = path.replace("NEXT", &next).replace("DEPLOYED", &deployed);
        let other = if form == Empty::Object { &bare } else { &empty };
        let states = [(&full, "full", text), (other, "empty", "Live")];
        for (server, state, text) in &states[..if form == Empty::Never { 1 } else { 2 }] {
            browser.open(&server.url(&path)).await;
            browser.sees("body", &[text]).await;
            for (theme, width) in VIEWS {
                browser.prefer(theme).await;
                let mut picture = browser.screenshot(width, if path.contains("dialog") { 860 } else { 540 }).await;
                // The book shows only the top of its page.
                if name == "overview" {
                    browser.resize(width, 760).await;
                    picture = browser.client.screenshot().await.unwrap();
                }
                fs::write(folder.join(format!("{name}-{state}-{theme}-{width}.png")), picture).unwrap();
            }
        }
    }
    for (name, theme) in BOOK {
        fs::copy(folder.join(format!("{name}-full-{theme}-1440.png")), format!("../docs/console/{name}.png")).unwrap();
    }
}
