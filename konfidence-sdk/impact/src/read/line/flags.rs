//! The options of Helm and kubectl, read as their parser reads them.

use crate::read::ForecastError;

/// The long options of one command. Each text has names with spaces between them.
#[derive(Clone, Copy)]
pub(super) struct Grammar {
    /// Those that take the next word as their value, unless they have one after `=`.
    pub(super) valued: &'static [&'static str],
    /// Those that never take the next word.
    pub(super) switches: &'static [&'static str],
    pub(super) short: &'static [(char, &'static str)],
}

/// One option of a command line.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Flag {
    /// The long name, without dashes.
    pub(super) name: String,
    pub(super) value: Option<String>,
    /// The index of the word that ends with the value.
    pub(super) word: usize,
}

const HELM_VALUED: &str = "burst-limit color colour content-cache kube-apiserver kube-as-group kube-as-user kube-ca-file \
    kube-context kube-tls-server-name kube-token kubeconfig namespace qps registry-config repository-cache repository-config";
const HELM_SWITCHES: &str = "debug help kube-insecure-skip-tls-verify";
const RELEASE_VALUED: &str = "ca-file cert-file description history-max key-file keyring labels name-template output password \
    post-renderer post-renderer-args repo set set-file set-json set-literal set-string timeout username values version";
const RELEASE_SWITCHES: &str = "atomic cleanup-on-fail create-namespace dependency-update devel disable-openapi-validation \
    enable-dns force force-conflicts force-replace generate-name hide-notes hide-secret insecure-skip-tls-verify install no-hooks \
    pass-credentials plain-http recreate-pods render-subchart-notes replace reset-then-reuse-values reset-values reuse-values \
    rollback-on-failure skip-crds skip-schema-validation take-ownership verify wait wait-for-jobs";
const RELEASE_SHORT: &[(char, &str)] = &[
    ('f', "values"),
    ('g', "generate-name"),
    ('h', "help"),
    ('i', "install"),
    ('l', "labels"),
    ('n', "namespace"),
    ('o', "output"),
];

const KUBECTL_VALUED: &str = "as as-group as-uid as-user-extra cache-dir certificate-authority client-certificate client-key \
    cluster context kubeconfig kuberc log-flush-frequency namespace password profile profile-output request-timeout server \
    tls-server-name token user username v vmodule";
const KUBECTL_SWITCHES: &str =
    "disable-compression help insecure-skip-tls-verify match-server-version warnings-as-errors";
const APPLY_VALUED: &str = "applyset field-manager filename grace-period kustomize output prune-allowlist prune-whitelist \
    selector subresource template timeout";
const APPLY_SWITCHES: &str = "all allow-missing-template-keys cascade force force-conflicts openapi-patch overwrite prune \
    record recursive server-side show-managed-fields validate wait";

impl Grammar {
    /// What may stand before the verb.
    pub(super) const HELM: Self =
        Self { valued: &[HELM_VALUED], switches: &[HELM_SWITCHES], short: &[('h', "help"), ('n', "namespace")] };
    pub(super) const KUBECTL: Self = Self {
        valued: &[KUBECTL_VALUED],
        switches: &[KUBECTL_SWITCHES],
        short: &[('h', "help"), ('n', "namespace"), ('s', "server"), ('v', "v")],
    };

    // `--server-side` takes a value in one of Helm's verbs only.
    pub(super) const UPGRADE: Self = Self {
        valued: &[HELM_VALUED, RELEASE_VALUED, "server-side"],
        switches: &[HELM_SWITCHES, RELEASE_SWITCHES],
        short: RELEASE_SHORT,
    };
    pub(super) const INSTALL: Self = Self {
        valued: &[HELM_VALUED, RELEASE_VALUED],
        switches: &[HELM_SWITCHES, RELEASE_SWITCHES, "server-side"],
        short: RELEASE_SHORT,
    };
    pub(super) const APPLY: Self = Self {
        valued: &[KUBECTL_VALUED, APPLY_VALUED],
        switches: &[KUBECTL_SWITCHES, APPLY_SWITCHES],
        short: &[
            ('R', "recursive"),
            ('f', "filename"),
            ('h', "help"),
            ('k', "kustomize"),
            ('l', "selector"),
            ('n', "namespace"),
            ('o', "output"),
            ('s', "server"),
            ('v', "v"),
        ],
    };

    /// Reads the options in the word at `index`, and returns them with the index of the next word.
    pub(super) fn read(self, words: &[String], index: usize) -> Result<(Vec<Flag>, usize), ForecastError> {
        let word = &words[index];
        let mut flags = match word.strip_prefix("--") {
            Some(long) => vec![self.read_long(long, index)?],
            None => self.read_short(&word[1..], index)?,
        };
        let Some(last) = flags.last_mut().filter(|last| last.value.is_none() && lists(self.valued, &last.name)) else {
            return Ok((flags, index + 1));
        };
        let value = words.get(index + 1).ok_or_else(|| {
            ForecastError::usage(format!(
                "the command ends with --{}, which needs a value: check that its variable is set",
                last.name
            ))
        })?;
        last.value = Some(value.clone());
        last.word = index + 1;
        Ok((flags, index + 2))
    }

    fn read_long(self, long: &str, index: usize) -> Result<Flag, ForecastError> {
        let (name, value) = long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value.to_owned())));
        let name = long_name(name);
        let is_known = lists(self.valued, &name) || lists(self.switches, &name);
        // With its value in the same word, an option of a later version cannot change the meaning of another.
        if is_known || (value.is_some() && is_plain(&name)) {
            Ok(Flag { name, value, word: index })
        } else {
            Err(unknown(index, is_plain(&name).then_some(&name)))
        }
    }

    fn read_short(self, letters: &str, index: usize) -> Result<Vec<Flag>, ForecastError> {
        let mut flags = Vec::new();
        for (at, letter) in letters.char_indices() {
            let (_, name) =
                self.short.iter().find(|(short, _)| *short == letter).ok_or_else(|| unknown(index, None))?;
            let rest = &letters[at + 1..];
            let attached = Some(rest).filter(|rest| !rest.is_empty() && lists(self.valued, name));
            let value = rest.strip_prefix('=').filter(|value| !value.is_empty()).or(attached);
            flags.push(Flag { name: (*name).to_owned(), value: value.map(str::to_owned), word: index });
            if value.is_some() {
                break;
            }
        }
        Ok(flags)
    }
}

impl Flag {
    /// Returns it as one word, which cannot take another as its value.
    pub(super) fn spelled(&self) -> String {
        match &self.value {
            Some(value) => format!("--{}={value}", self.name),
            None => format!("--{}", self.name),
        }
    }
}

/// Returns the name that kubectl reads, which takes `_` for `-`.
pub(super) fn long_name(name: &str) -> String {
    name.replace('_', "-")
}

/// Returns whether a word can be shown in a message. Any other may be a part of a secret that the shell has split.
pub(super) fn is_plain(word: &str) -> bool {
    let is_name = word.starts_with(|letter: char| letter.is_ascii_lowercase())
        && word.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-');
    is_name && word.len() <= 40
}

fn lists(names: &[&str], name: &str) -> bool {
    names.iter().flat_map(|names| names.split(' ')).any(|known| known == name)
}

fn unknown(index: usize, name: Option<&String>) -> ForecastError {
    let option = name.map_or_else(|| format!("word {} of the command", index + 1), |name| format!("--{name}"));
    ForecastError::usage(format!(
        "{option} is no option that Konfidence knows in this place: correct it, or put it after the verb as --NAME=VALUE, with \
         `true` as the value of a switch"
    ))
}
