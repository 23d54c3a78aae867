//! Releases of a workspace with three tiny programs, and the real chart, install script and action.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Parser;
use tempfile::TempDir;

use super::names::{ImageReference, Registry, Repository};
use super::{OUTPUT, chart};
use crate::command::{checkout, output, version};
use crate::compile::{Architecture, Programs};
use crate::layout::sha256;
use crate::tests::skip;
use crate::verify::{self, Container};
use crate::{Arguments, Result, Task, VERSION};

const WORKSPACE: &str = r#"
    mkdir deploy; cp -R "$0/deploy/chart" deploy; cp "$0/LICENSE" "$0/install.sh" "$0/.gitignore" .
    printf '[workspace]\nresolver = "3"\nmembers = ["konfidence-*", "oci-image"]\n[profile.dist]\ninherits = "dev"\n' >Cargo.toml
    package() {
        mkdir "$1"; echo "fn main() { println!($3) }" >"$1/main.rs"
        printf '[package]\nname = "%s"\nedition = "2024"\n[[bin]]\nname = "%s"\npath = "main.rs"\n' "$1" "$2" >"$1/Cargo.toml"
    }
    package konfidence-controllers konfidence-controllers '"the controllers"'
    package konfidence-api konfidence-api '"the API"'
    package oci-image oci-image '""'
    package konfidence-cli konfidence '"{}", [option_env!("KONFIDENCE_RELEASE_IMAGE"), option_env!("KONFIDENCE_RELEASE_GIT_IMAGE"),
        option_env!("KONFIDENCE_RELEASE_REPOSITORY"), option_env!("KONFIDENCE_RELEASE_TAG")].map(Option::unwrap_or_default).join(" ")'
    cargo build --offline --target-dir target
    mkdir -p target/debug/git/bin; touch target/debug/git/bin/git
    git init; git add .; git -c user.name=Baker -c user.email=baker@bakery.example -c commit.gpgsign=false commit -m rye
"#;

/// Stand-ins for a machine of another kind, and for GitHub with one release.
const PROGRAMS: &str = r#"
    mkdir home tmp bin
    cat >bin/uname <<'END'
#!/bin/sh
if [ "$1" = -s ]; then echo "${SYSTEM:-Linux}"; else echo "${MACHINE:-$(PATH=${PATH#*:} uname -m)}"; fi
END
    cat >bin/curl <<'END'
#!/bin/sh
while [ $# -gt 1 ]; do [ "$1" = --output ] && file=$2; shift; done
cp "target/release-files/${1#"$RELEASE_URL"/}" "$file"
END
    chmod +x bin/*
"#;

struct Workspace(TempDir);

impl Workspace {
    /// Returns a workspace with a release for `registry`, or `None` if a tool is missing.
    fn released(registry: &str) -> Option<Self> {
        if output(Command::new("helm").arg("version")).is_err() {
            skip("a release needs helm");
            return None;
        }
        let workspace = Self(tempfile::tempdir().unwrap());
        for script in [WORKSPACE, PROGRAMS] {
            output(Command::new("sh").current_dir(&workspace.0).args(["-ec", script]).arg(checkout().unwrap()))
                .unwrap();
        }
        workspace.build(registry, "cargo build --quiet --offline --target-dir target --bin konfidence").unwrap();
        Some(workspace)
    }

    fn build(&self, registry: &str, command: &str) -> Result {
        let programs = self.0.path().join("target/debug");
        let options = format!("--repository Bakery/oven --registry {registry} --tag v{VERSION}");
        self.release(&format!("{options} --prebuilt {} -- {command}", programs.display()))
    }

    fn release(&self, arguments: &str) -> Result {
        release(self.0.path(), arguments)
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.path().join(OUTPUT).join(name)
    }

    fn image(&self) -> String {
        fs::read_to_string(self.file("image.txt")).unwrap().trim().to_owned()
    }

    fn git_image(&self) -> String {
        fs::read_to_string(self.file("image-git.txt")).unwrap().trim().to_owned()
    }

    /// Runs `script` as a user with an empty home, for whom GitHub has this release.
    fn shell(&self, script: &str) -> Result<String> {
        let url = format!("https://github.com/Bakery/oven/releases/download/v{VERSION}");
        let script = format!("export HOME=$PWD/home TMPDIR=$PWD/tmp PATH=$PWD/bin:$PATH RELEASE_URL={url}\n{script}");
        output(Command::new("sh").current_dir(&self.0).args(["-ec", &script]))
    }
}

fn release(checkout: &Path, arguments: &str) -> Result {
    let arguments = Arguments::try_parse_from(["xtask", "release"].into_iter().chain(arguments.split(' ')))?;
    let Some(Task::Release(arguments)) = arguments.task else { panic!("no release") };
    super::run(checkout, *arguments)
}

#[track_caller]
fn assert_fails<T>(result: Result<T>, message: &str) {
    let error = result.err().expect("a failure").to_string();
    assert!(error.contains(message), "{error}");
}

#[test]
fn a_wrong_tag_or_address_is_refused() {
    let build = "--repository a/b --registry registry.example --tag v99.0.0";
    assert_fails(release(Path::new("/nonexistent"), build), "the tag is v99.0.0");
    assert_eq!(
        ["a/b.rs", "a", "a/b/c", "a/b'"].map(|it| it.parse::<Repository>().is_ok()),
        [true, false, false, false]
    );
    let registries = ["localhost:5000/a/b", "bakery", "https://registry.example", "registry.example/"];
    assert_eq!(registries.map(|it| it.parse::<Registry>().is_ok()), [true, false, false, false]);
    assert!("registry.example/konfidence:0.1.0".parse::<ImageReference>().is_err());
}

#[test]
fn the_command_and_the_chart_name_the_image_that_runs() {
    let Some(workspace) = Workspace::released("registry.example/Bakery") else { return };
    let architecture = Architecture::native().unwrap();
    let image = workspace.image();
    let index =
        workspace.shell("mkdir oci; tar -xf target/release-files/image.tar -C oci; cat oci/index.json").unwrap();
    let digest = image.strip_prefix("registry.example/bakery/konfidence@").unwrap();
    assert!(index.contains(digest), "{index}");

    let installed = workspace.shell("sh <target/release-files/install.sh >&2; home/.local/bin/konfidence").unwrap();
    assert_eq!(installed, format!("{image} {} Bakery/oven v{VERSION}", workspace.git_image()));
    let sbom = fs::read_to_string(workspace.file(&format!("konfidence-linux-{architecture}.cdx.json"))).unwrap();
    let executable = fs::read(workspace.0.path().join("home/.local/bin/konfidence")).unwrap();
    assert!(sbom.contains(&sha256(&executable)) && sbom.contains("konfidence-cli"), "{sbom}");

    let mut template = Command::new("helm");
    template.args(["template", "--kube-version=1.36.0"]).arg(workspace.file(&chart::file_name()));
    let manifests = output(&mut template).unwrap();
    assert!(manifests.contains(&format!("image: \"{image}\"")), "{manifests}");

    assert_fails(workspace.build("other.example", "true"), "does not name other.example/konfidence@");
    assert_eq!(workspace.image(), image, "a failed build keeps the last release");

    if !verify::can_change_root() {
        return skip(verify::NO_ROOT);
    }
    let container = Container::unpack(&workspace.0.path().join("oci"), architecture).unwrap();
    assert_eq!(container.run(&[]).unwrap(), "the controllers");
}

#[test]
fn a_command_of_another_machine_joins_the_checksums() {
    let Some(workspace) = Workspace::released("registry.example") else { return };
    let image = workspace.image();
    let git_image = workspace.git_image();
    workspace.shell("mv target/release-files linux").unwrap();
    workspace.release(&format!("--repository Bakery/mac --command-for {image} --git-image {git_image}")).unwrap();
    assert_fails(workspace.release("--checksums"), "has no release");
    workspace.shell("cd target; mv release-files/*.tar.gz ../linux/konfidence-darwin-arm64.tar.gz").unwrap();
    workspace.shell("rm -r target/release-files; mv linux target/release-files").unwrap();

    let on_a_mac = "SYSTEM=Darwin MACHINE=arm64 sh target/release-files/install.sh >&2; home/.local/bin/konfidence";
    assert_fails(workspace.shell(on_a_mac), "has no konfidence-darwin-arm64.tar.gz");
    assert_fails(workspace.release("--publish"), "SHA256SUMS lacks konfidence-darwin-arm64.tar.gz");
    workspace.release("--checksums").unwrap();
    assert_eq!(workspace.shell(on_a_mac).unwrap(), format!("{image} {git_image} Bakery/mac v{VERSION}"));
    let checked = workspace.shell("cd target/release-files; sha256sum --check SHA256SUMS").unwrap();
    assert_eq!(checked.lines().count() + 1, fs::read_dir(workspace.file("")).unwrap().count());

    fs::write(workspace.file("install.sh"), "").unwrap();
    assert_fails(workspace.release("--checksums"), "install.sh is missing or differs");
}

#[test]
fn publishing_keeps_the_digest_and_replaces_no_version() {
    if version("skopeo").and(version("docker-registry")).is_none() {
        return skip("publishing needs skopeo and docker-registry");
    }
    let storage = tempfile::tempdir().unwrap();
    let (_registry, address) = verify::Registry::start(storage.path()).unwrap();
    let registry = format!("{address}/bakery");
    let Some(workspace) = Workspace::released(&registry) else { return };
    for _ in 0..2 {
        workspace.release("--publish --plain-http").unwrap();
    }
    let image = workspace.image();
    workspace
        .shell(&format!("skopeo --insecure-policy copy --src-tls-verify=false docker://{image} oci:pulled"))
        .unwrap();
    let inspect = format!("skopeo inspect --raw --tls-verify=false docker://{registry}/konfidence:{VERSION}-git");
    let hash = sha256(workspace.shell(&inspect).unwrap().as_bytes());
    assert_eq!(workspace.git_image(), format!("{registry}/konfidence@sha256:{hash}"));
    assert_ne!(workspace.git_image(), image);
    workspace.shell(&format!("helm pull --plain-http oci://{registry}/charts/konfidence --version {VERSION}")).unwrap();
    workspace.shell("cmp konfidence-*.tgz target/release-files/konfidence-*.tgz").unwrap();

    workspace.shell("echo 'fn main() {}' >konfidence-api/main.rs; touch konfidence-cli/main.rs").unwrap();
    let build = "cargo build --quiet --offline --target-dir target";
    output(Command::new("sh").current_dir(&workspace.0).args(["-c", build])).unwrap();
    workspace.build(&registry, build).unwrap();
    assert_fails(workspace.release("--publish --plain-http"), "is already published");
}

#[test]
fn a_failed_installation_changes_nothing() {
    let Some(workspace) = Workspace::released("registry.example") else { return };
    workspace.shell("mkdir home/bin; echo old >home/bin/konfidence").unwrap();
    let refuses = |command: &str, message| {
        for directory in ["home/bin", "home/new"] {
            assert_fails(workspace.shell(&format!("{command} --directory {directory}")), message);
        }
        let files = workspace.shell("find home tmp -mindepth 1; cat home/bin/konfidence").unwrap();
        assert_eq!(files, "home/bin\nhome/bin/konfidence\nold");
    };
    refuses("sh install.sh", "--repository");
    refuses("sh install.sh --repository Bakery/oven --version 99.0.0", "releases/download/v99.0.0/SHA256SUMS");
    refuses("sh install.sh --repository Bakery/oven", "releases/latest/download/SHA256SUMS");
    refuses("SYSTEM=FreeBSD sh target/release-files/install.sh", "FreeBSD");
    workspace.shell("for archive in target/release-files/*.tar.gz; do printf '\\0' >>$archive; done").unwrap();
    refuses("sh install.sh --base-url $RELEASE_URL/", "does not match its checksum");
}

#[test]
fn the_action_puts_its_own_version_into_the_path() {
    let Some(workspace) = Workspace::released("registry.example") else { return };
    let checkout = checkout().unwrap();
    let action = fs::read_to_string(checkout.join("action.yml")).unwrap();
    fs::write(workspace.0.path().join("step.sh"), action.split_once("run: |\n").unwrap().1).unwrap();
    let runner = format!("GITHUB_ACTION_PATH='{}' GITHUB_PATH=path RUNNER_TEMP=$PWD/tmp", checkout.display());
    let step = |version: &str| {
        let run = format!("{runner} REPOSITORY=Bakery/oven VERSION={version} sh -e step.sh >&2");
        workspace.shell(&format!("{run}; PATH=$(cat path) konfidence"))
    };
    assert_fails(step("v99.0.0"), "v99.0.0");
    assert!(step("").unwrap().starts_with(&workspace.image()));
}

#[test]
fn an_image_takes_the_compiled_programs_of_its_own_architecture() {
    let directory = tempfile::tempdir().unwrap();
    for name in Programs::file_names(Architecture::Arm64) {
        fs::write(directory.path().join(&name), &name).unwrap();
    }
    let read = |architecture| Programs::Compiled(directory.path()).executables(Path::new("/nonexistent"), architecture);
    let executables = read(Architecture::Arm64).unwrap().map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(executables, ["konfidence-controllers-arm64", "konfidence-api-arm64"]);
    assert_fails(read(Architecture::Amd64), "konfidence-controllers-amd64");
}
