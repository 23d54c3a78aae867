//! What only the compiled product knows. The program in `xtask/facts` is built and asked when a task first needs it.

use std::path::Path;
use std::process::Stdio;
use std::sync::OnceLock;

use serde::Deserialize;
use serde_json::Value;

use crate::generated::Files;
use crate::{TaskError, TaskResult, program};

#[derive(Deserialize)]
pub(crate) struct Facts {
    /// The definitions that every installation has, as YAML.
    pub(crate) definitions: Files,
    pub(crate) pipeline_definitions: Files,
    pub(crate) all_definitions: Files,
    /// The `spec` of each of those.
    pub(crate) specs: Vec<Value>,
    /// The table of permissions of each domain and of the process, as YAML.
    pub(crate) permissions: Files,
    /// The OpenAPI description of the HTTP API, as JSON.
    pub(crate) openapi: String,
    /// The names of the domains that the controllers can run.
    pub(crate) domains: Vec<String>,
    /// The name, the summary and the page of each rule of the impact.
    pub(crate) rules: Vec<[String; 3]>,
    /// The mistakes in their tables of kinds.
    pub(crate) mistakes: Vec<String>,
}

pub(crate) fn get(root: &Path) -> TaskResult<&'static Facts> {
    static FACTS: OnceLock<Facts> = OnceLock::new();
    if let Some(facts) = FACTS.get() {
        return Ok(facts);
    }
    program::output(program::build(root).arg("--bin=facts").stderr(Stdio::inherit()))?;
    let printed = program::output(&mut program::command(program::built("facts")?, root))?;
    let facts = serde_json::from_str(&printed).map_err(|error| TaskError::new(format!("facts: {error}")))?;
    Ok(FACTS.get_or_init(|| facts))
}
