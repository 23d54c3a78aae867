//! A drawing as SVG. Positions are attributes, because the Content-Security-Policy forbids styles on elements.

use maud::{Html, html};

use super::layout::{Drawing, Line};

/// Height of the label of an edge.
const LABEL: i32 = 24;

/// Shows a drawing with the tone of each line. `content` is made of [`placed`] and [`label`].
pub(super) fn graph(name: &str, drawing: &Drawing, top: i32, tones: &[&str], content: &Html) -> Html {
    let mut lines: Vec<_> = drawing.lines.iter().zip(tones).collect();
    // Where lines share a stretch, the one that needs attention is on top.
    lines.sort_by_key(|(_, tone)| matches!(**tone, "active" | "blocked" | "failed"));
    let (width, height) = (drawing.width, drawing.height + top);
    html! { div.graph tabindex="0" role="group" aria-label={ "Graph of " (name) } {
        // The drawing shrinks with the page down to the width of this empty one, and then scrolls.
        svg.narrowest width=(width * 4 / 5) height="0" aria-hidden="true" {}
        svg width=(width) height=(height) viewBox={ "0 " (-top) " " (width) " " (height) } {
            g.edges aria-hidden="true" { @for (line, tone) in lines {
                g class=(tone) {
                    path d=(line.path()) {}
                    path d={ "m" (line.tip().0 - 6) " " (line.tip().1 - 4) " 4 4-4 4" } {}
                }
            } }
            (content)
        }
    } }
}

pub(super) fn placed(x: i32, y: i32, width: i32, height: i32, content: &Html) -> Html {
    html! { foreignObject x=(x) y=(y) width=(width) height=(height) { (content) } }
}

/// Places a label on the straight end of a line, before the tip of its arrow.
pub(super) fn label(drawing: &Drawing, line: &Line, content: &Html) -> Html {
    let (x, y) = line.tip();
    placed(
        x - drawing.label_width - 10,
        y - LABEL / 2,
        drawing.label_width + 2,
        LABEL,
        &html! { div.label { (content) } },
    )
}
