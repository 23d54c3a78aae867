//! The addresses and names by which pages refer to Stages, templates and vectors.

use konfidence_sdk::types::SourceRef;
use maud::{Html, html};

use super::parts::link;
use super::text::Marks;
use crate::read::{Call, encode, stage_title};

pub(super) fn end_name(end: &SourceRef) -> String {
    stage_title(end.landscape.as_ref().unwrap_or(&end.name), &end.name)
}

pub(super) fn end_link(project: &str, end: &SourceRef) -> String {
    match &end.landscape {
        Some(landscape) => format!("{}/{}", link(project, "stages", landscape), encode(&end.name)),
        None => link(project, "templates", &end.name),
    }
}

pub(super) fn vector_link(call: &Call, marks: &Marks, vector: &str) -> Html {
    html! { @if vector.is_empty() { (marks.vector(vector)) } @else {
        a href=(vector_page(call, vector)) { (marks.vector(vector)) }
    } }
}

pub(super) fn vector_page(call: &Call, vector: &str) -> String {
    format!("/p/{}/vector?name={}", encode(&call.project), encode(vector))
}
