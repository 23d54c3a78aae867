//! The custom resource definitions of other projects that tests install.
//!
//! Each project publishes them in its Go module, so the ordinary `go` client fetches them, and a checksum pins them. To
//! add a project, add a row here.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::Error;

/// A file or a folder of definitions in a Go module.
#[derive(Clone, Copy, Debug)]
pub struct Definitions {
    /// `PATH@VERSION`.
    module: &'static str,
    /// The module's line in a `go.sum`.
    sum: &'static str,
    within: &'static str,
}

/// The standard channel of the Gateway API, in the version that the pinned Traefik is built against.
pub const GATEWAY_API: Definitions = Definitions {
    module: "sigs.k8s.io/gateway-api@v1.5.1",
    sum: "h1:RqVRIlkhLhUO8wOHKTLnTJA6o/1un4po4/6M1nRzdd0=",
    within: "config/crd/standard",
};
/// The `OCIRepository` of Flux.
pub const FLUX_SOURCE: Definitions = Definitions {
    module: "github.com/fluxcd/source-controller@v1.9.6",
    sum: "h1:nG534/bI6nVpyHra7ONAk6xDB3xPsVT+EOLHZHXPrrc=",
    within: "config/crd/bases/source.toolkit.fluxcd.io_ocirepositories.yaml",
};
/// All kinds of Flux's source-controller, which does not start without them.
pub const FLUX_SOURCES: Definitions = Definitions { within: "config/crd/bases", ..FLUX_SOURCE };
/// The `Kustomization` of Flux.
pub const FLUX_KUSTOMIZE: Definitions = Definitions {
    module: "github.com/fluxcd/kustomize-controller@v1.9.6",
    sum: "h1:XB+G3A0mky0j5uVHZWv4oSlS2RvZBoNIUhstIvY0JKE=",
    within: "config/crd/bases",
};
/// The `HelmRelease` of Flux.
pub const FLUX_HELM: Definitions = Definitions {
    module: "github.com/fluxcd/helm-controller@v1.6.0",
    sum: "h1:jlS5X11SG26gspubB5aLrdVSCm0q0tA4ULsY+vwSkL0=",
    within: "config/crd/bases",
};
/// The `Application` of Argo CD.
pub const ARGO_CD: Definitions = Definitions {
    module: "github.com/argoproj/argo-cd/v3@v3.2.11",
    sum: "h1:3hkR11XCp/nlyM2cWr3qeUSGuZgi3JkFdMpzgL5qOR8=",
    within: "manifests/crds/application-crd.yaml",
};
/// The kinds of Flagger.
pub(crate) const FLAGGER: Definitions = Definitions {
    module: "github.com/fluxcd/flagger@v1.44.0",
    sum: "h1:JAb2mE3AAO5Y/JkfHy6xbFDPDPk9lGvqXwmtztNbdhw=",
    within: "artifacts/flagger/crd.yaml",
};
/// The installation of Argo Rollouts, which has its kinds in one file.
pub(crate) const ARGO_ROLLOUTS: Definitions = Definitions {
    module: "github.com/argoproj/argo-rollouts@v1.11.0",
    sum: "h1:KXMH/aYjQqRpHWpEJNXjT/DlvQihMPK0mdZHcYFbhYw=",
    within: "manifests/install.yaml",
};

impl Definitions {
    /// Downloads the module unless Go has it in its cache, and returns the path for `kubectl apply -f`.
    ///
    /// # Errors
    /// [`Error::Build`] without Go, if the download fails, or if the module has another checksum.
    pub fn fetch(self) -> Result<PathBuf, Error> {
        let failed = |why: &dyn std::fmt::Display| Error::Build(format!("Go did not fetch {}: {why}", self.module));
        let mut go = Command::new("go");
        let output = go.args(["mod", "download", "-json", self.module]).current_dir(std::env::temp_dir()).output();
        let output = output.map_err(|error| failed(&error))?;
        let answer: Value =
            serde_json::from_slice(&output.stdout).map_err(|_| failed(&String::from_utf8_lossy(&output.stderr)))?;
        match answer["Dir"].as_str() {
            Some(folder) if answer["Sum"] == self.sum => Ok(PathBuf::from(folder).join(self.within)),
            Some(_) => Err(failed(&format!("its checksum is {}", answer["Sum"]))),
            None => Err(failed(&answer["Error"])),
        }
    }
}
