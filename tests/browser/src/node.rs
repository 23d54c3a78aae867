//! The pinned npm packages. They are installed into the cache of the tools, without running their scripts.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

use real_apiserver::tools;

use crate::Process;

const FILES: [(&str, &str); 2] = [
    ("package.json", include_str!("../node/package.json")),
    ("package-lock.json", include_str!("../node/package-lock.json")),
];

const GENERATOR_FILES: [(&str, &str); 2] = [
    ("package.json", include_str!("../typescript/package.json")),
    ("package-lock.json", include_str!("../typescript/package-lock.json")),
];

/// The folder that has the packages in its `node_modules`.
#[derive(Debug)]
pub struct Packages(PathBuf);

impl Packages {
    /// Installs the packages unless they are in the cache. Without Node, reports that `what` is skipped.
    pub fn fetch(what: &str) -> Option<Self> {
        Self::install(FILES, what)
    }

    /// Like [`fetch`](Self::fetch), for the packages that generate and compile a TypeScript client.
    pub fn fetch_generator(what: &str) -> Option<Self> {
        Self::install(GENERATOR_FILES, what)
    }

    fn install(files: [(&str, &str); 2], what: &str) -> Option<Self> {
        if !tools::has(&["node", "npm"], what) {
            return None;
        }
        let mut hash = DefaultHasher::new();
        files.hash(&mut hash);
        let folder = tools::cache("tools").expect("a cache").join(format!("npm-{:016x}", hash.finish()));
        let _lock = tools::lock(&folder).expect("the lock of the cache");
        if !folder.join("complete").exists() {
            for (name, text) in files {
                fs::write(folder.join(name), text).expect("a file in the cache");
            }
            let installed = tools::command("npm").args(["ci", "--ignore-scripts"]).current_dir(&folder).output();
            let installed = installed.expect("npm runs");
            if !installed.status.success() {
                tools::skip(&format!("{what}: npm ci failed: {}", String::from_utf8_lossy(&installed.stderr).trim()));
                return None;
            }
            fs::write(folder.join("complete"), "").expect("a file in the cache");
        }
        Some(Self(folder))
    }

    /// Returns the command for a program of the packages, such as `tsc`.
    pub fn command(&self, program: &str) -> Command {
        tools::command(self.0.join("node_modules/.bin").join(program))
    }

    /// Returns the folder in which Node finds the packages, for `NODE_PATH`.
    pub fn modules(&self) -> PathBuf {
        self.0.join("node_modules")
    }

    /// Returns the source of axe-core.
    pub fn axe(&self) -> String {
        fs::read_to_string(self.0.join("node_modules/axe-core/axe.min.js")).expect("axe-core")
    }

    /// Starts an OpenID provider for the client `konfidence` with the secret `dough`, and returns it with its issuer.
    /// Its page signs in any user: `anna+bakers` is `anna@bakery.example` in the group `bakers`.
    pub async fn provider(&self, console: &str) -> (Process, String) {
        self.start_provider(tools::command("node").env("CONSOLE", console)).await
    }

    /// Starts it with `tls.crt` and `tls.key` of a folder. `/job?subject=NAME` gives a CI job with the bearer `job` its token.
    pub async fn provider_with_tls(&self, folder: &Path) -> (Process, String) {
        self.start_provider(tools::command("node").env("CONSOLE", "http://localhost").env("TLS", folder)).await
    }

    async fn start_provider(&self, node: &mut Command) -> (Process, String) {
        node.args(["--input-type=module", "--eval", include_str!("../node/provider.js")]);
        let mut provider = Process::start(node.current_dir(&self.0));
        let issuer = provider.after("issuer: ").await;
        (provider, issuer)
    }
}
