//! What `kubectl apply` reads, and what it prunes (F10).

use std::sync::Arc;

use konfidence_sdk_base::RefusalClass;
use kube::core::{Expression, Selector, SelectorExt};
use serde_json::Value;

use super::{CommandLine, Program};
use crate::appliers::{Applier, Kubectl, Merge, Takeover};
use crate::object::Object;
use crate::object::json::labels;
use crate::read::{ForecastError, Proposal};

/// The options that make a dry run, and those of the team that it cannot have. A dry run on the server would print nothing
/// after one invalid object.
pub(super) const DRY_RUN: (&[&str], &[&str]) = (
    &["--dry-run=client", "--output=json", "--validate=false"],
    &["force", "force-conflicts", "output", "server-side", "template", "validate", "wait", "warnings-as-errors"],
);

impl CommandLine {
    /// Refuses the lines of `kubectl apply` that apply no files, or that kubectl itself refuses.
    pub(super) fn check_apply(&self) -> Result<(), ForecastError> {
        let inputs = self.inputs();
        let fault = if !self.arguments.is_empty() {
            "`kubectl apply` takes no argument: put -f before each file"
        } else if inputs.is_empty() == self.value("kustomize").is_none() {
            "`kubectl apply` needs either -f or -k: check that its variables are set"
        } else if inputs.iter().any(|path| path.starts_with("http://") || path.starts_with("https://")) {
            "a URL may have other content when kubectl reads it: download it, or pipe it into the command with `-f -`"
        } else if self.value("subresource").is_some() {
            "Konfidence does not judge --subresource: run that command without it"
        } else if self.is_on("force") && self.is_on("server-side") {
            "kubectl refuses --force with --server-side: use --force-conflicts"
        } else {
            return self.selector().map(drop);
        };
        Err(ForecastError::usage(fault))
    }

    /// Returns the words of the command that builds its `-k`, if it has one.
    pub fn kustomization(&self) -> Option<Vec<String>> {
        let folder = self.value("kustomize")?;
        let folder = if folder.starts_with('-') { format!("./{folder}") } else { folder.to_owned() };
        Some(vec![self.words[0].clone(), "kustomize".into(), folder])
    }

    /// Returns whether kubectl also reads the folders below those of its [inputs](Self::inputs).
    pub fn is_recursive(&self) -> bool {
        self.is_on("recursive")
    }

    /// Returns whether kubectl deletes objects, which only its [dry run](Self::dry_run) can name.
    pub fn prunes(&self) -> bool {
        self.program == Program::Kubectl && self.is_on("prune")
    }

    /// Returns what kubectl would apply of the `objects` in its files. `namespace` is that of its connection.
    ///
    /// If it [prunes](Self::prunes), `dry_run` is the output of its dry run, or `None` if that has failed.
    ///
    /// # Errors
    /// If its selector leaves no object, or an object names another namespace than its option does.
    pub fn kubectl_proposal(
        &self,
        mut objects: Vec<Object>,
        namespace: &str,
        dry_run: Option<&str>,
    ) -> Result<Proposal, ForecastError> {
        let selector = self.selector()?;
        objects.retain(|object| selector.matches(&labels(&object.json()["metadata"]["labels"])));
        if objects.is_empty() {
            let message = "the selector of the command matches no object of its files: correct -l, or their labels";
            return Err(ForecastError::new(RefusalClass::Unreadable, message));
        }
        let is_elsewhere = |object: &&Object| object.namespace().is_some_and(|own| own != namespace);
        if let Some(object) = objects.iter().find(is_elsewhere).filter(|_| self.value("namespace").is_some()) {
            let message =
                format!("{} names another namespace than -n does, which kubectl refuses: remove one", object.title());
            return Err(ForecastError::new(RefusalClass::Refused, message));
        }

        if let Some(object) = objects.iter().find(|object| object.json()["metadata"]["generateName"] == object.name()) {
            let message =
                format!("{} has only a generateName, which `kubectl apply` refuses: give it a name", object.title());
            return Err(ForecastError::new(RefusalClass::Refused, message));
        }
        let on_server = Merge::OnServer { forces: self.is_on("force-conflicts"), takeover: Takeover::ClientSideApply };
        let mut proposal = Proposal::of_files(objects, Applier::Kubectl, Some(namespace));
        proposal.is_command = true;
        proposal.other = Arc::new(Kubectl {
            merge: if self.is_on("server-side") { on_server } else { Merge::LastApplied },
            manager: self.value("field-manager").map(str::to_owned),
            is_strict: !matches!(self.value("validate"), Some("false" | "ignore" | "warn")),
            is_forced: self.is_on("force"),
            prunes: self.prunes(),
            may_be_gitops: false,
        });
        if self.value("overwrite").is_some() && !self.is_on("overwrite") {
            proposal.unseen.push("the conflicts on which --overwrite=false fails".into());
        }
        proposal.pruned = dry_run.and_then(printed_objects);
        Ok(proposal)
    }

    fn selector(&self) -> Result<Selector, ForecastError> {
        let requirements = split_outside_brackets(self.value("selector").unwrap_or_default());
        let expressions = requirements.into_iter().map(str::trim).filter(|text| !text.is_empty()).map(expression);
        expressions
            .collect::<Option<Selector>>()
            .ok_or_else(|| ForecastError::usage("the value of -l is no label selector: write it as KEY=VALUE"))
    }
}

/// Returns all objects that a dry run has printed.
fn printed_objects(output: &str) -> Option<Vec<Object>> {
    let documents: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(output).into_iter().collect();
    Some(Object::of_documents(documents.ok()?, "kubectl")).filter(|objects| !objects.is_empty())
}

fn split_outside_brackets(selector: &str) -> Vec<&str> {
    let mut is_inside = false;
    let ends_requirement = |letter: char| {
        is_inside = letter == '(' || (is_inside && letter != ')');
        letter == ',' && !is_inside
    };
    selector.split(ends_requirement).collect()
}

fn expression(requirement: &str) -> Option<Expression> {
    let word = |text: &str| {
        let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "-_./".contains(letter);
        Some(text.trim().to_owned()).filter(|word| word.chars().all(is_legal))
    };
    if let Some((head, values)) = requirement.strip_suffix(')').and_then(|open| open.split_once('(')) {
        let values = values.split(',').map(word).collect::<Option<_>>()?;
        return match head.split_whitespace().collect::<Vec<_>>()[..] {
            [key, "in"] => Some(Expression::In(word(key)?, values)),
            [key, "notin"] => Some(Expression::NotIn(word(key)?, values)),
            _ => None,
        };
    }
    if let Some((key, value)) = requirement.split_once("!=") {
        return Some(Expression::NotEqual(word(key)?, word(value)?));
    }
    if let Some((key, value)) = requirement.split_once("==").or(requirement.split_once('=')) {
        return Some(Expression::Equal(word(key)?, word(value)?));
    }
    match requirement.strip_prefix('!') {
        Some(key) => Some(Expression::DoesNotExist(word(key)?)),
        None => Some(Expression::Exists(word(requirement)?)),
    }
}
