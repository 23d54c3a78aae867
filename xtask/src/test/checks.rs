//! The checks that are no tests, grouped by what has to be compiled before they can run.

use std::path::Path;
use std::process::Command;

use super::report::Report;
use super::{guards, layout};
use crate::{
    TaskResult, book, compat, crds, layering, manifests, openapi, packages, program, rbac, statements, workspace,
};

/// Runs the checks that only read files, and so need no build of the product.
pub(super) fn of_files(root: &Path, report: &Report) -> TaskResult {
    report.step("layers", || layering::check_imports(root));
    report.step("statements", || statements::check(root));
    report.step("guards of the folders", || guards::check(root));
    report.step("layout of the tests", || layout::check(root));
    report.step("book", || book::build(root));
    report.step("packages", || packages::run(root, true));
    if has_component(root, "fmt", "rustfmt")? {
        report.command("format", &mut program::cargo(root, &["fmt", "--all", "--check"]));
    }
    let shell = |script: &str| {
        let mut shell = program::command("sh", root);
        shell.args(["-c", script]);
        shell
    };
    if program::has("shellcheck", "the lints of the scripts")? {
        let scripts = ".ci/* install.sh tests/bench/*.sh tests/hosts/*.sh tests/node/files/bin/* tests/node/*/*.sh";
        report.command("shellcheck", &mut shell(&format!("shellcheck {scripts}")));
    }
    if program::has("actionlint", "the lints of the workflows")? {
        report.command("actionlint", &mut shell("actionlint .github/workflows/*.yml"));
    }
    report.verdict()
}

/// Compares files with what the compiled product says about its kinds, routes and domains.
pub(super) fn of_generated_files(root: &Path, report: &Report) -> TaskResult {
    report.step("files of each domain", || layering::check_domains(root));
    report.step("reference of the book", || book::generate(root, true));
    report.step("crds", || crds::run(root, true));
    report.step("openapi", || openapi::run(root, true));
    report.step("rbac", || rbac::run(root, true));
    report.step("manifests", || manifests::run(root, true));
    report.step("compatibility of schemas", || compat::check_schemas(root));
    report.verdict()
}

/// Runs the doctests, the lints and rustdoc at the priority `niceness`.
pub(super) fn with_the_compiler(root: &Path, report: &Report, niceness: u8) -> TaskResult {
    let mut doctests = program::cargo(root, &["test", "--workspace", "--all-features", "--doc", "--no-fail-fast"]);
    // These have no examples of their own, and nothing else in CI needs their build.
    doctests.args(["bench", "differential", "documented", "exhaustive"].map(|name| format!("--exclude={name}")));
    report.command("doctests", &mut nice(niceness, &doctests));
    let mut rustdoc = rustdoc(root)?;
    if clippy(root, report, niceness)? {
        reuse_clippys_work(&mut rustdoc);
    }
    report.command("rustdoc", &mut nice(niceness, &rustdoc));
    Ok(())
}

/// Returns the command that documents the workspace, with warnings denied.
fn rustdoc(root: &Path) -> TaskResult<Command> {
    // The example lets it share the dependencies that clippy has checked, and then all targets have to be named.
    let mut doc = program::cargo(root, &["doc", "--workspace", "--no-deps", "--all-features", "--example=launcher"]);
    for package in &workspace::packages(root)? {
        // A program with the name of its library would overwrite that one's pages.
        let own = package.targets("bin").filter(|bin| package.targets("lib").all(|lib| lib != bin.replace('-', "_")));
        doc.args(own.map(|bin| format!("--bin={bin}")));
    }
    doc.arg("--lib").env("RUSTDOCFLAGS", "--deny warnings");
    Ok(doc)
}

/// Lints the whole workspace, and returns whether clippy is installed.
pub(super) fn clippy(root: &Path, report: &Report, niceness: u8) -> TaskResult<bool> {
    let is_installed = has_component(root, "clippy", "clippy")?;
    if is_installed {
        // Cargo does not count the integration tests with `test = false` among all targets.
        for targets in ["--all-targets", "--test=*"] {
            let clippy = ["clippy", "--workspace", "--all-features", targets, "--", "--deny", "warnings"];
            report.command(&format!("clippy {targets}"), &mut nice(niceness, &program::cargo(root, &clippy)));
        }
    }
    Ok(is_installed)
}

/// Sets what `cargo clippy` sets in [`clippy`]. Otherwise cargo would check each library of the workspace again for rustdoc.
///
/// If a later clippy passes its arguments in another way, only that saving is lost.
fn reuse_clippys_work(cargo: &mut Command) {
    let driver = Path::new(env!("CARGO")).with_file_name("clippy-driver");
    if driver.exists() {
        cargo.env("RUSTC_WORKSPACE_WRAPPER", driver);
        cargo.env("CLIPPY_ARGS", "--deny__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__");
    }
}

fn nice(niceness: u8, command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", &niceness.to_string()]).arg(command.get_program()).args(command.get_args());
    nice.current_dir(command.get_current_dir().unwrap_or(Path::new(".")));
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => nice.env(name, value),
            None => nice.env_remove(name),
        };
    }
    nice
}

/// Returns whether a subcommand of cargo is installed, and otherwise reports a skip.
pub(super) fn has_component(root: &Path, subcommand: &str, component: &str) -> TaskResult<bool> {
    if program::output(&mut program::cargo(root, &[subcommand, "--version"])).is_ok() {
        return Ok(true);
    }
    program::skip(&format!("cargo {subcommand}: run `rustup component add {component}`")).map(|()| false)
}
