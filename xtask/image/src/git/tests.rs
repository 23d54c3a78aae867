//! The pinned git in an empty root, with a host on loopback.

use std::process::Command;

use crate::command::{checkout, output};
use crate::compile::Architecture;
use crate::layout::{self, Revision};
use crate::verify::Container;

#[test]
#[ignore = "needs root, and downloads the pinned packages"]
fn git_fetches_signs_and_pushes_in_an_empty_root() {
    let architecture = Architecture::native().unwrap();
    let scratch = tempfile::tempdir().unwrap();
    let revision = Revision::of(&checkout().unwrap()).unwrap();
    let layers = vec![(architecture, vec![super::layer(architecture).unwrap()])];
    layout::write(scratch.path(), &revision, layers, crate::layer::gzip).unwrap();
    let container = Container::unpack(scratch.path(), architecture).unwrap();

    let mut push = Command::new("unshare");
    push.args(["--mount", "python3", "-c", include_str!("push.py")]).arg(container.root.path());
    let pushed = output(push.current_dir(&scratch)).unwrap();
    assert_eq!(pushed, "G spelt", "a good signature, and the subject");
}
