//! What a team's earlier tools filled in or decrypted before they applied the files (D123).

use std::collections::BTreeSet;

use konfidence_sdk_core::first_of;

use crate::config::Config;
use crate::object::json::{expression_in, items, visit_texts};
use crate::object::{Kind, Object};
use crate::stage::RenderedStage;

/// Maximum number of places that a warning names.
const MAX_NAMED: usize = 8;
pub(super) const ENCRYPTED: &str = "ENC[AES256_GCM,";
/// The empty Secret that turns on Flux's decryption for a stage whose keys are all in a cloud (D254).
pub const CLOUD_KEYS: &str = "konfidence-cloud-keys";

impl RenderedStage {
    /// Returns the Secret with which Flux decrypts the stage: its `sopsSecret`, or else [`CLOUD_KEYS`] if a cloud has a key
    /// for each object that SOPS has encrypted.
    pub fn sops_secret<'a>(&self, config: &'a Config) -> Option<&'a str> {
        let named = config.stage(&self.name).ok().and_then(|entry| entry.sops_secret.as_deref());
        // An operator decrypts its own kind.
        let is_for_flux = |object: &&Object| object.is_encrypted() && object.kind_name() != "SopsSecret";
        let encrypted: Vec<_> = self.objects.iter().filter(is_for_flux).collect();
        let has_cloud_key = |object: &&Object| {
            ["kms", "gcp_kms", "azure_kv"].iter().any(|cloud| !items(&object.json()["sops"][cloud]).is_empty())
        };
        let is_in_cloud = !self.is_chart() && !encrypted.is_empty() && encrypted.iter().all(has_cloud_key);
        named.or(is_in_cloud.then_some(CLOUD_KEYS))
    }
}

/// Warns of variables and of encrypted values. `decrypts` says whether Flux has the keys of SOPS.
pub(super) fn check(stage: &mut RenderedStage, decrypts: bool) -> Result<(), String> {
    if let Some(object) = stage.objects.iter().find(|object| object.kind_name().starts_with(ENCRYPTED)) {
        return Err(format!(
            "{} is encrypted as a whole, which Flux cannot read: encrypt it again with `sops --encrypted-regex \
             '^(data|stringData)$'`",
            object.origin
        ));
    }
    let warnings = [variables(stage), encrypted(stage, decrypts)];
    stage.warnings.extend(warnings.into_iter().flatten());
    Ok(())
}

fn variables(stage: &RenderedStage) -> Option<String> {
    // A program may expand the variables of its own pod.
    let mut defined: BTreeSet<_> =
        stage.objects.iter().flat_map(|object| &object.variables).map(String::as_str).collect();
    defined.extend(stage.objects.iter().flat_map(Object::entries).map(|(key, _)| key));
    let mut found = BTreeSet::new();
    let mut is_in_image = false;
    for object in stage.objects.iter().filter(|object| !object.is(Kind::Other) || object.routing.is_some()) {
        visit_texts(object.json(), "", &mut |field, text| {
            // A script or a config file has variables of its own.
            if !text.contains(['$', '{', '<']) || matches!(field, "args" | "command") || text.trim_end().contains('\n')
            {
                return;
            }
            let is_own = |name: &&str| defined.contains(name) && *name != field && !matches!(field, "image" | "host");
            let mut names: Vec<_> =
                names_in(text).filter(|name| !is_own(name)).map(|name| format!("${{{name}}}")).collect();
            // An annotation or a file may have expressions for its own reader, such as Vault's agent (D256).
            let is_for_program = |expression: &&str| field.contains(['/', '.']) && *expression != text.trim();
            names.extend(expression_in(text).filter(|expression| !is_for_program(expression)).map(str::to_owned));
            // The tokens of Azure Pipelines and Octopus, and the paths of Argo CD's plugin for Vault.
            let has_other_form = text.contains("#{") || text.contains("<path:");
            if (field == "image" || has_other_form) && names.is_empty() {
                names.push(text.to_owned());
            }
            // In a chart, a value of that form is meant for the program.
            names.retain(|_| field == "image" || !stage.is_chart());
            is_in_image |= field == "image" && !names.is_empty();
            found.extend(names);
        });
    }
    let for_images = if is_in_image { "give an image with `push --image NAME=REF`, and " } else { "" };
    (!found.is_empty()).then(|| {
        format!(
            "nothing fills in {}, so that is released as text: {for_images}set a value in an overlay for each stage, or \
             run your generator, such as envsubst, before `push` and name its output in `manifests`",
            first_of(&found, MAX_NAMED, ", ")
        )
    })
}

/// Returns the names in `${NAME}` and `${NAME:=default}`. Those with other letters belong to a framework such as Spring.
fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let names = text.split("${").skip(1).filter_map(|rest| rest.split_once('}')?.0.split(':').next());
    names.filter(|name| !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_'))
}

fn encrypted(stage: &RenderedStage, decrypts: bool) -> Option<String> {
    let mut whole = Vec::new();
    let mut in_part = Vec::new();
    for object in &stage.objects {
        let entries = if object.is(Kind::Secret) { object.entries() } else { Vec::new() };
        let mut has_cipher = entries.iter().any(|(_, text)| text.contains(ENCRYPTED));
        visit_texts(object.json(), "", &mut |_, text| has_cipher |= text.contains(ENCRYPTED));
        // Flux also decrypts an entry of a Secret that is a whole file of SOPS.
        let is_file =
            |text: &String| text.contains("sops") && text.contains("lastmodified") && text.lines().count() > 1;
        let has_files = entries.iter().any(|(_, text)| is_file(text));
        match (has_cipher, !stage.is_chart() && (object.is_encrypted() || has_files)) {
            (true, true) => whole.push(object.title()),
            // An operator decrypts its own kind.
            (true, false) if !object.is(Kind::Other) => in_part.push(object.title()),
            _ => {}
        }
    }
    whole.retain(|title| !decrypts && !title.starts_with("SopsSecret "));
    let remedy = match (stage.is_chart(), in_part.is_empty()) {
        (true, _) => "put the plain values into a Secret of the stage's namespace, and name their paths in `secrets`",
        (false, false) => {
            "write a Secret that SOPS encrypts as a manifest, and name the Secret with its keys in `sopsSecret`"
        }
        (false, true) => {
            "name the Secret with the keys in the stage's `sopsSecret` (`init --sops-secret`), and Flux decrypts them"
        }
    };
    let named = first_of(whole.iter().chain(&in_part), MAX_NAMED, ", ");
    (!named.is_empty()).then(|| format!("the values of {named} are released as SOPS has encrypted them: {remedy}"))
}
