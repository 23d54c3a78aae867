//! The part of the tour that has versions, histories, gates and rollouts.

use crate::console::tour::Tour;

/// Opens the dialog of a button, and confirms it with a reason.
async fn because(tour: &Tour, place: &str, button: &str, reason: &str) {
    tour.browser.click(place, "", button).await;
    tour.browser.fill("#note", reason).await;
    tour.browser.confirm(button).await;
}

pub(crate) async fn all(tour: &Tour) {
    let browser = &tour.browser;
    tour.open("/projects").await;
    tour.audit().await;
    browser.click("main", "", "bakery").await;
    browser.sees("tr", &["recipes", "2.3.0", "2.0.4"]).await;
    tour.audit().await;
    browser.eval("document.querySelector('main a[href*=\"/vector?\"]').click()").await;
    browser.sees("main", &["Components", "Signatures"]).await;
    tour.audit().await;
    assert_eq!(tour.server.api().send("GET", "/p/nowhere", "").await.status, 404);

    tour.open("/p/bakery/stages/eu/till").await;
    browser.sees("main", &["failed at 10% of the traffic", "at most 0.01", "Card payments"]).await;
    tour.audit().await;
    because(tour, ".title", "Freeze", "<b>No flour</b>").await;
    browser.sees(".callout", &["<b>No flour</b>"]).await;
    browser.click("main", "", "Retry").await;
    browser.confirm("Retry").await;
    browser.sees("main", &["Waits for traffic"]).await;
    because(tour, "main", "Pause", "Lunch").await;
    browser.sees("main", &["anna", "Lunch"]).await;
    because(tour, "main", "Abort", "Not today").await;
    browser.sees("main", &["aborted by anna: Not today"]).await;
    because(tour, ".title", "Roll back", "Cards are declined").await;
    browser.sees("main", &["Cards are declined", "emergency"]).await;

    tour.open("/p/bakery/flows/test-to-us").await;
    browser.click("li.item", "", "Approve").await;
    browser.sees("dialog", &["waits for 1 more approval"]).await;
    tour.audit().await;
    browser.confirm("Approve").await;
    browser.sees("main", &["1 of 2 votes (anna)"]).await;
}
