//! The programs of the node, and where each comes from.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use real_apiserver::definitions::{Definitions, FLUX_HELM, FLUX_KUSTOMIZE, FLUX_SOURCES, GATEWAY_API};
use real_apiserver::{flux, tools};

use crate::{Error, run};

/// Packages of conda-forge, and the programs that are taken from each. The API server is that of all other tests.
const CONDA: [(&str, &[&str]); 5] = [
    ("kubernetes-server=1.34.3", &["kube-scheduler"]),
    ("kubernetes-node=1.34.3", &["kubelet", "kube-proxy"]),
    ("coredns=1.8.4", &["coredns"]),
    ("flux=2.8.8", &["flux"]),
    ("kustomize=5.8.1", &["kustomize"]),
];

/// Packages of Debian. They are unpacked into the cache, because installing them would start services on the machine.
const DEBIAN: &str = "containerd runc containernetworking-plugins busybox-static docker-registry nftables \
                      libnftables1 libnftnl11 libmnl0 libjansson4 libxtables12 libedit2 libgmp10 libseccomp2";

/// The words of a shell that name Debian's `postgresql` and its libraries, without those for compiling queries and for Perl.
const POSTGRES: &str = r"$(apt-cache depends --recurse --important postgresql | grep -E '^(postgresql-(client-)?[0-9]|lib)' |
    grep -Ev '^lib(c6|c-|llvm|z3|perl|json|db|gdbm)|perl$')";

/// Programs of [`tools::TOOLS`] that the node and its tests run.
const TOOLS: [&str; 9] = ["traefik", "helm", "oras", "skopeo", "openssl", "curl", "ip", "unshare", "nsenter"];

/// What a node is made of.
#[derive(Debug)]
pub struct Programs {
    /// Executables, for the node's `bin`.
    pub(crate) files: Vec<PathBuf>,
    /// The root of the unpacked packages of Debian.
    pub(crate) debian: PathBuf,
    /// The same for the database, which goes into an image.
    pub(crate) postgres: PathBuf,
    /// Files and folders with the definitions of the Gateway API and Flux.
    pub(crate) definitions: Vec<PathBuf>,
}

/// Fetches and builds what is not in the cache. The first call takes about ten minutes of processor time.
///
/// # Errors
/// If a tool is missing, or a download or a build fails.
pub fn fetch() -> Result<Programs, Error> {
    tools::fetch().into_iter().try_for_each(Err)?;
    if let Some(tool) = tools::TOOLS.iter().find(|tool| TOOLS.contains(&tool.name) && !tool.is_present()) {
        return Err(Error(format!("the node needs {}: {}", tool.name, tool.remedy())));
    }
    let server = real_apiserver::build()?;
    let mut files = vec![server.etcd(), server.kube_apiserver(), server.kube_controller_manager(), server.kubectl()];
    for (package, programs) in CONDA {
        let folder = tools::install(package)?;
        files.extend(programs.iter().map(|program| folder.join(program)));
    }
    files.extend(flux::build()?);
    files.extend(std::env::split_paths(&tools::path()).map(|folder| folder.join("traefik")).find(|it| it.exists()));
    let definitions = [GATEWAY_API, FLUX_SOURCES, FLUX_KUSTOMIZE, FLUX_HELM].map(Definitions::fetch);
    let (debian, postgres) = (unpack("debian", DEBIAN)?, unpack("postgres", POSTGRES)?);
    Ok(Programs { files, debian, postgres, definitions: definitions.into_iter().collect::<Result<_, _>>()? })
}

fn unpack(name: &str, packages: &str) -> Result<PathBuf, Error> {
    let cache = tools::cache("node")?;
    let (_lock, root, list) = (tools::lock(&cache)?, cache.join(name), cache.join(format!("{name}.list")));
    if fs::read_to_string(&list).is_ok_and(|unpacked| unpacked == packages) {
        return Ok(root);
    }
    eprintln!("fetching packages of Debian into {}", root.display());
    let script = format!(
        r#"rm -rf {name}; mkdir {name}; cd {name}
        apt-get download {packages}
        for package in *.deb; do dpkg-deb --extract "$package" .; rm "$package"; done"#
    );
    let mut unpack = Command::new("sh");
    run(unpack.current_dir(&cache).args(["-ec", &script])).map_err(|error| {
        Error(format!("the node needs packages of Debian; on Debian, run `apt-get update` first: {error}"))
    })?;
    fs::write(&list, packages).map_err(Error::file(&list))?;
    Ok(root)
}
