//! The Job that the chart runs before it is uninstalled (D288).

use std::error::Error;
use std::process::ExitCode;

use konfidence_kube::access::{Access, Choice};
use konfidence_kube::store::KubeStore;
use konfidence_sdk::text::OneLine;
use konfidence_sdk_application::suspend_applications;

/// Suspends the applications in `namespaces`, or in all. After a failure, Kubernetes runs the Job again.
pub(crate) async fn suspend(namespaces: &[String]) -> ExitCode {
    let Err(error) = try_suspend(namespaces).await else { return ExitCode::SUCCESS };
    eprintln!("error: {}; run this again, or detach each stage with `konfidence detach`", OneLine(error));
    ExitCode::FAILURE
}

async fn try_suspend(namespaces: &[String]) -> Result<(), Box<dyn Error>> {
    let store = KubeStore::direct(Access::find(&Choice::default())?.connect("konfidence-controllers")?);
    let scopes = namespaces.iter().map(|name| Some(name.as_str())).chain(namespaces.is_empty().then_some(None));
    for scope in scopes {
        for namespace in suspend_applications(&store, scope).await? {
            println!("suspended Flux for the application of {namespace}");
        }
    }
    Ok(())
}
