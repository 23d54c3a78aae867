//! The icons, which every page has once and refers to by name.

use maud::{Html, html};

pub(super) fn icon(name: &str) -> Html {
    html! { svg.icon aria-hidden="true" { use href={ "#" (name) } {} } }
}

pub(super) fn sprite() -> Html {
    html! { svg.sprite {
        symbol id="active" viewBox="0 0 16 16" {
            circle cx="8" cy="8" r="6.2" {}
            path d="M8 4.2a3.8 3.8 0 1 1-3.3 5.7L8 8z" fill="currentColor" stroke="none" {}
        }
        symbol id="arrow" viewBox="0 0 16 16" { path d="M3 8h10M9.5 4.5 13 8l-3.5 3.5" {} }
        symbol id="back" viewBox="0 0 16 16" { path d="M5.5 3.3 2.8 6l2.7 2.7M3 6h6.7a3.4 3.4 0 0 1 0 6.8H7" {} }
        symbol id="blocked" viewBox="0 0 16 16" {
            rect x="2.9" y="2.9" width="10.2" height="10.2" rx="2" transform="rotate(45 8 8)" fill="currentColor" {}
            path d="M8 5v3.3M8 10.9v.1" stroke="var(--page)" stroke-width="1.7" {}
        }
        symbol id="bolt" viewBox="0 0 16 16" { path d="M8.8 2 3.8 9h3.7l-.4 5 5.1-7H8.5z" {} }
        symbol id="close" viewBox="0 0 16 16" { path d="m4.2 4.2 7.6 7.6m0-7.6-7.6 7.6" {} }
        symbol id="done" viewBox="0 0 16 16" {
            circle cx="8" cy="8" r="6.3" fill="currentColor" {}
            path d="m5.3 8.2 1.9 1.9 3.6-4" stroke="var(--page)" stroke-width="1.6" {}
        }
        symbol id="failed" viewBox="0 0 16 16" {
            circle cx="8" cy="8" r="6.3" fill="currentColor" {}
            path d="m5.8 5.8 4.4 4.4m0-4.4-4.4 4.4" stroke="var(--page)" stroke-width="1.6" {}
        }
        symbol id="flow" viewBox="0 0 16 16" {
            circle cx="3.5" cy="8" r="1.8" {}
            circle cx="12.5" cy="4" r="1.8" {}
            circle cx="12.5" cy="12" r="1.8" {}
            path d="M5.3 8C8.5 8 7.5 4 10.7 4M5.3 8c3.2 0 2.2 4 5.4 4" {}
        }
        symbol id="folder" viewBox="0 0 16 16" {
            path d="M2.2 4.5a1.3 1.3 0 0 1 1.3-1.3h2.7l1.5 1.6h4.8a1.3 1.3 0 0 1 1.3 1.3v5.5a1.3 1.3 0 0 1-1.3 1.3h-9a1.3 1.3 0 0 1-1.3-1.3z" {}
        }
        symbol id="globe" viewBox="0 0 16 16" {
            circle cx="8" cy="8" r="6" {}
            path d="M2 8h12M8 2c-3 3.3-3 8.7 0 12 3-3.3 3-8.7 0-12" {}
        }
        symbol id="inbox" viewBox="0 0 16 16" {
            path d="M2 9 3.7 3.7a1 1 0 0 1 1-.7h6.6a1 1 0 0 1 1 .7L14 9v3a1 1 0 0 1-1 1H3a1 1 0 0 1-1-1zm0 0h3.3l1 1.6h3.4l1-1.6H14" {}
        }
        symbol id="remark" viewBox="0 0 16 16" { circle cx="8" cy="8" r="6.2" stroke-dasharray="1.6 3.27" {} }
        symbol id="pause" viewBox="0 0 16 16" { path d="M5.8 4v8m4.4-8v8" {} }
        symbol id="person" viewBox="0 0 16 16" {
            circle cx="8" cy="5.5" r="2.6" {}
            path d="M3.2 13.3a4.9 4.9 0 0 1 9.6 0" {}
        }
        symbol id="plan" viewBox="0 0 16 16" {
            rect x="2.3" y="3.2" width="11.4" height="10.5" rx="1.8" {}
            path d="M2.5 6.7h11M5.4 1.9v2.4m5.2-2.4v2.4" {}
        }
        symbol id="plus" viewBox="0 0 16 16" { path d="M8 3.5v9M3.5 8h9" {} }
        symbol id="product" viewBox="0 0 16 16" {
            path d="m8 1.8 5.5 3v6.4l-5.5 3-5.5-3V4.8zM2.7 5 8 7.9 13.3 5M8 7.9V14" {}
        }
        symbol id="run" viewBox="0 0 16 16" { circle cx="8" cy="8" r="6" {} path d="M8 11V5.3M5.6 7.5 8 5.1l2.4 2.4" {} }
        symbol id="search" viewBox="0 0 16 16" { circle cx="7.2" cy="7.2" r="4.4" {} path d="m10.5 10.5 3 3" {} }
        symbol id="select" viewBox="0 0 16 16" { path d="M5.5 6.2 8 3.7l2.5 2.5M5.5 9.8 8 12.3l2.5-2.5" {} }
        symbol id="serving" viewBox="0 0 16 16" { path d="M1.8 8.2h2.7l1.9-4.7 3.2 9 1.9-4.3h2.7" {} }
        symbol id="skip" viewBox="0 0 16 16" { circle cx="8" cy="8" r="6.2" {} path d="m3.8 12.2 8.4-8.4" {} }
        symbol id="stage" viewBox="0 0 16 16" {
            rect x="2.2" y="2.7" width="11.6" height="4.4" rx="1.3" {}
            rect x="2.2" y="8.9" width="11.6" height="4.4" rx="1.3" {}
            path d="M4.8 4.9h.1M4.8 11.1h.1" {}
        }
        symbol id="template" viewBox="0 0 16 16" {
            path d="m8 2.2 6 3.1-6 3.1-6-3.1zM2 8.2l6 3.1 6-3.1M2 11l6 3.1 6-3.1" {}
        }
        symbol id="waiting" viewBox="0 0 16 16" { circle cx="8" cy="8" r="6.2" {} path d="M8 4.8V8l2.1 1.4" {} }
    } }
}
