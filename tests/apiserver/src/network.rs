//! A network namespace with an address of its own. A real API server refuses endpoints on loopback, so a program that
//! sends traffic through a Gateway starts itself again in there.

use std::env;
use std::ffi::OsStr;
use std::process::Command;

use crate::tools;

/// The address that exists in the namespace beside loopback. Nothing else can be reached from there.
pub const ADDRESS: &str = "192.0.2.1";

/// Set in the namespace.
const ENTERED: &str = "KONFIDENCE_TEST_NETWORK";

/// Returns whether this process runs in such a namespace.
pub fn is_entered() -> bool {
    env::var_os(ENTERED).is_some()
}

/// Returns a command that runs `program` in a new one, with further flags for `unshare`. `None` if the system does not
/// allow user namespaces.
pub fn enter(program: impl AsRef<OsStr>, flags: &[&str]) -> Option<Command> {
    let unshare = || {
        let script = format!(r#"ip link set lo up && ip address add {ADDRESS}/32 dev lo && exec "$@""#);
        let mut command = tools::command("unshare");
        command.args(["--map-root-user", "--net"]).args(flags).args(["sh", "-c", &script, "enter"]).env(ENTERED, "1");
        command
    };
    let mut command = unshare();
    command.arg(program);
    unshare().arg("true").status().is_ok_and(|status| status.success()).then_some(command)
}
