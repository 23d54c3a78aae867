//! Whether a cluster has the Flux that applications need, and its installation by the command `flux`.

use std::process::Stdio;

use tokio::process::Command;

use crate::application::flux::{self, DEFINITIONS, INSTALL};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::complain;

/// The first release that has all fields which applications need.
const NEEDED: (u32, u32) = (2, 9);
const OTHERWISE: &str = "or add --without-flux for a hub whose stages all run in other clusters; nothing was changed";

/// Returns whether Flux is absent, and the user has agreed to its installation. One that is too old is refused.
pub(super) async fn must_be_installed(cluster: &Cluster, is_agreed: bool) -> Result<bool, Failure> {
    let mut lacks = Vec::new();
    for definition in &DEFINITIONS {
        lacks.extend(flux::lack_of(cluster, definition).await?);
    }
    let Some(lack) = lacks.first() else { return Ok(false) };
    let groups = cluster.client.list_api_groups().await.map_err(|error| cluster.failure(error))?.groups;
    // Its upgrade has steps of its own, and it may be managed from a repository.
    if groups.iter().any(|group| group.name.ends_with(".toolkit.fluxcd.io")) {
        return Err(Failure::Refused(format!("{lack}: upgrade it to 2.9 or newer as its manual says, {OTHERWISE}")));
    }
    let remedy = match version().await {
        Some(version) if version < NEEDED => {
            format!("your `flux` is {}.{}: get a newer one and run this again", version.0, version.1)
        }
        Some(_) if super::ask("Flux is not installed. Run `flux install`?", is_agreed, "--yes or --without-flux")? => {
            return Ok(true);
        }
        Some(_) => INSTALL.into(),
        None => "put the command `flux` 2.9 or newer into $PATH and run this again".into(),
    };
    Err(Failure::Refused(format!("Flux is not installed, and applies every release: {remedy}, {OTHERWISE}")))
}

async fn version() -> Option<(u32, u32)> {
    let output = Command::new("flux").arg("--version").stdin(Stdio::null()).output().await.ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let mut numbers = text.split(|letter: char| !letter.is_ascii_digit()).filter_map(|number| number.parse().ok());
    numbers.next().zip(numbers.next())
}

pub(super) async fn install(cluster: &ClusterArgs) -> Result<(), Failure> {
    complain("installing Flux");
    let mut flux = Command::new("flux");
    let ended =
        flux.arg("install").args(cluster.for_kubectl()).stdin(Stdio::null()).stdout(std::io::stderr()).status().await;
    match ended {
        Ok(status) if status.success() => Ok(()),
        _ => Err(Failure::Other(
            "`flux install` has failed, and Konfidence was not installed: fix what it says, and run this again".into(),
        )),
    }
}
