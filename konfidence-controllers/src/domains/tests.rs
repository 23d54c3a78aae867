use std::sync::Arc;

use clap::{Args, Command, FromArgMatches};
use konfidence_apiserver::ApiServer;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::store::{ObjectRef, StoreError, Strict};
use konfidence_sdk::types::{Stage, catalogue};

use super::{ALL, Context, Flags, Parts, defaults};

#[test]
fn no_new_domain_is_on_by_default() {
    assert_eq!(defaults().map(|entry| entry.name).collect::<Vec<_>>(), ["promotion", "landscape", "upgrade"]);
}

#[test]
fn default_flags_are_those_of_an_empty_command_line() {
    let matches = Flags::augment_args(Command::new("controllers")).get_matches_from(["controllers"]);
    assert_eq!(format!("{:?}", Flags::from_arg_matches(&matches).unwrap()), format!("{:?}", Flags::default()));
}

#[test]
fn a_domain_that_is_named_twice_runs_once() {
    let parts = Flags::default().assemble([ALL[1], ALL[0], ALL[1]], &Context::default());
    assert_eq!(parts.leases(), ["konfidence-promotion", "konfidence-landscape"]);
}

#[test]
fn permissions_of_several_controllers_are_merged() {
    let permissions = Flags::default().assemble([ALL[0], ALL[1]], &Context::default()).permissions();
    let on_namespaces: Vec<_> = permissions.iter().filter(|it| it.resource == "namespaces").collect();
    assert_eq!(on_namespaces.iter().map(|it| it.verbs.len()).collect::<Vec<_>>(), [6]);
}

#[tokio::test]
async fn further_domains_add_their_facts_to_an_explanation() {
    let fact = |text| Fact::new("stage", FactState::Note, text);
    let mut parts = Parts::default();
    parts.explain::<Stage, _>(move |_, _, _| async move { Ok(Some(fact("dev").with([fact("configs")]))) });
    parts.explain::<Stage, _>(|_, _, key| async move {
        Err(StoreError::NotServed { object: ObjectRef::named(&key) }.into())
    });
    parts.explain::<Strict<Stage>, _>(move |_, _, _| async move { Ok(Some(fact("root").with([fact("route")]))) });
    parts.explain::<Stage, _>(|_, _, key| async move {
        Err(StoreError::Forbidden { object: ObjectRef::named(&key), message: "no role".into() }.into())
    });

    let server = ApiServer::builder().build().unwrap();
    let store = KubeStore::direct(kube::Client::new(server.service(), "default"));
    let (clock, stage): (Arc<dyn Clock>, _) = (Arc::new(SystemClock), catalogue::of::<Stage>().unwrap());
    let explained = parts.explanation(&store, &clock, stage, ("eu", "dev")).await.unwrap().unwrap();
    assert_eq!(
        explained.to_string(),
        "dev\n  configs\n  route\n  the explanation is incomplete: Stage eu/dev is refused: no role"
    );
}
