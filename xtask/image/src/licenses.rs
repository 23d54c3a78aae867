//! The licence texts and copyright notices of everything in the image or the command.

use std::path::{Path, PathBuf};
use std::{env, fs};

use serde_json::Value;

use crate::attestation::{Artifact, crates};
use crate::command::{cargo, output};
use crate::compile::sysroot;
use crate::layer::Files;
use crate::{COMMAND, PROGRAM, Result};

/// Parts of a path, in lower case, that mark a licence or a notice.
const MARKS: [&str; 5] = ["license", "licence", "copying", "copyright", "notice"];

/// The crates under MIT whose packages lack the licence of their repository, with the copyright notice that it has there.
const MIT_HOLDERS: [(&str, &str); 7] = [
    ("cel-0.13.0", "2022 Tom Forbes and Contributors"),
    ("jsonschema-graph-0.68.0", "2020-2026 Dmitry Dygalo"),
    ("jsonschema-regex-0.68.0", "2020-2026 Dmitry Dygalo"),
    ("jsonschema-value-0.68.0", "2020-2026 Dmitry Dygalo"),
    ("mimalloc-3.7.3", "2018-2026 Microsoft Research, Daan Leijen"),
    ("uuid-simd-0.8.0", "2021 Nugine"),
    ("vsimd-0.8.0", "2021 Nugine"),
];
/// What stands for that notice in the standard text.
const PLACEHOLDER: &str = "<year> <copyright holders>";

/// Returns musl's notices. Rust distributes that library without them, so they come from the system's package.
pub(crate) fn musl() -> Result<Vec<u8>> {
    let path = PathBuf::from(env::var_os("MUSL_COPYRIGHT").unwrap_or_else(|| "/usr/share/doc/musl/copyright".into()));
    Ok(read(&path).map_err(|error| format!("{error}: install musl-tools, or set MUSL_COPYRIGHT to musl's notices"))?)
}

/// Returns the licence files of `artifact`: a directory for each crate of the SBOM, for Rust, and for musl if it is given.
pub(crate) fn collect(checkout: &Path, artifact: Artifact, target: &str, musl: Option<Vec<u8>>) -> Result<Files> {
    let (directory, own) = match artifact {
        Artifact::Image => ("usr/share/licenses", PROGRAM),
        Artifact::Command => ("licenses", COMMAND),
    };
    let rust = sysroot()?.join("share/doc/rust");
    let mut files = vec![
        (format!("{own}/LICENSE"), read(&checkout.join("LICENSE"))?),
        ("rust-std/COPYRIGHT.html".to_owned(), read(&rust.join("COPYRIGHT-library.html"))?),
    ];
    files.extend(musl.map(|text| ("musl/COPYRIGHT".to_owned(), text)));
    // That page only names the library's own licences. LLVM's covers the unwinder and the compiler's built-ins.
    for name in ["Apache-2.0", "MIT", "Unicode-3.0", "LLVM-exception"] {
        files.push((format!("rust-std/{name}.txt"), read(&rust.join(format!("licenses/{name}.txt")))?));
    }
    let apache = read(&rust.join("licenses/Apache-2.0.txt"))?;
    let mit = String::from_utf8(read(&rust.join("licenses/MIT.txt"))?)?;
    if !mit.contains(PLACEHOLDER) {
        return Err(format!("Rust's text of the MIT licence lacks {PLACEHOLDER}: correct {}", file!()).into());
    }

    let shipped = crates(checkout, artifact, target)?;
    let arguments = ["metadata", "--locked", "--format-version=1", "--filter-platform", target];
    let metadata: Value = serde_json::from_str(&output(cargo(checkout).args(arguments))?)?;
    for package in metadata["packages"].as_array().into_iter().flatten().filter(|it| !it["source"].is_null()) {
        let [name, version, license, manifest] =
            ["name", "version", "license", "manifest_path"].map(|field| package[field].as_str().unwrap_or_default());
        if shipped.iter().any(|it| it["name"] == name && it["version"] == version) {
            let texts = match MIT_HOLDERS.iter().find(|(krate, _)| *krate == format!("{name}-{version}")) {
                Some((_, holder)) => vec![("MIT.txt".to_owned(), mit.replace(PLACEHOLDER, holder).into_bytes())],
                None => of_crate(&Path::new(manifest).with_file_name(""), license, &apache)?,
            };
            files.extend(texts.into_iter().map(|(path, text)| (format!("{name}-{version}/{path}"), text)));
        }
    }
    Ok(files.into_iter().map(|(path, text)| (format!("{directory}/{path}"), text)).collect())
}

/// Returns the texts below `root`, at any depth: code that a crate bundles has licences of its own.
pub(crate) fn of_crate(root: &Path, license: &str, apache: &[u8]) -> Result<Files> {
    let (mut pending, mut texts) = (vec![root.to_owned()], Files::new());
    while let Some(path) = pending.pop() {
        let name = path.strip_prefix(root)?.display().to_string();
        if path.is_dir() {
            for entry in fs::read_dir(path)? {
                pending.push(entry?.path());
            }
        } else if MARKS.iter().any(|mark| name.to_lowercase().contains(mark)) {
            texts.push((name, read(&path)?));
        }
    }
    if texts.is_empty() {
        // Unlike MIT or BSD, this licence has the same text for every copyright holder.
        if license.contains(" AND ") || !license.split(" OR ").any(|choice| choice == "Apache-2.0") {
            return Err(format!(
                "{} lacks the text of {license}: use a version that has it, or name its holder in {}",
                root.display(),
                file!()
            )
            .into());
        }
        texts.push(("Apache-2.0.txt".to_owned(), apache.to_vec()));
    }
    Ok(texts)
}

fn read(path: &Path) -> Result<Vec<u8>> {
    Ok(fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?)
}
