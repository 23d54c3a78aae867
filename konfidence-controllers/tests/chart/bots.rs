//! A bot that acts in a person's name, with the role from `docs/embedding.md` and the chart's roles.

use futures::StreamExt;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::kernel::{Classified, RefusalClass};
use konfidence_sdk::project::versions::ChangeKind;
use konfidence_sdk::project::{Project, ProjectError, Request};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use real_apiserver::Role;
use tokio::time::timeout;

use crate::chart::cluster::{Cluster, TIMEOUT, documented_in};

/// The manual quotes this.
fn acting_as(bot: &Config, person: &str) -> Result<Project<KubeStore>, kube::Error> {
    let mut config = bot.clone();
    config.auth_info.impersonate = Some(person.to_owned());
    Ok(Project::open(KubeStore::direct(Client::try_from(config)?), "shop"))
}

/// Installs the chart with the project `shop`, and returns the credentials of its bot.
async fn install(cluster: &Cluster) -> Config {
    let (shell, folder) = (&cluster.shell, cluster.shell.0.path());
    let values = "projects: {shop: {namespaces: [shop, shop-lab, shop-eu], roles: {\
                  approver: [{kind: User, name: anna}, {kind: User, name: carl}], viewer: [{kind: User, name: ben}]}}}";
    std::fs::write(folder.join("values.yaml"), values).unwrap();
    std::fs::write(folder.join("bot.yaml"), documented_in("embedding.md", "[impersonate]")).unwrap();
    shell.run("helm install konfidence deploy/chart -n konfidence-system --create-namespace");
    let admin = std::fs::read_to_string(folder.join("admin")).unwrap();
    let token = shell.run(
        "kubectl apply -f $T/bot.yaml >&2
        kubectl create serviceaccount bot >&2
        kubectl create clusterrolebinding bot-acts --clusterrole act-for-people --serviceaccount default:bot >&2
        kubectl create clusterrolebinding bot-reads --clusterrole konfidence-viewer --serviceaccount default:bot >&2
        kubectl create token bot",
    );
    let kubeconfig = Kubeconfig::from_yaml(&admin.replace(&Role::Admin.token(), token.trim())).unwrap();
    Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap()
}

#[tokio::test]
async fn a_bot_has_the_permissions_of_the_person_that_it_impersonates() {
    let Some(cluster) = Cluster::start() else { return };
    let config = install(&cluster).await;
    let _pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
    cluster.declare("shop").await;
    cluster.shell.run("helm upgrade konfidence deploy/chart -n konfidence-system -f $T/values.yaml");
    cluster.shell.until("kubectl --as anna -n shop get vectorpromotion dev-to-test-1", "Waiting").await;

    let store = KubeStore::direct(Client::try_from(config.clone()).unwrap());
    assert_eq!(Project::list(&store).await.unwrap(), ["shop"]);
    let bot = Project::open(store, "shop");
    let mut changes = bot.changes().await.unwrap();
    let mut next = async || timeout(TIMEOUT, changes.next()).await.unwrap().unwrap().unwrap();
    let ChangeKind::Waits { promotion: Some(promotion), .. } = next().await.kind else { panic!("nothing waits") };

    let approve = async |person: &str, recorded: &str| {
        acting_as(&config, person).unwrap().approve(&promotion, &Request::by(recorded)).await
    };
    let refusal = |error: ProjectError| (error.class() == RefusalClass::Forbidden).then(|| error.to_string()).unwrap();
    let as_itself = bot.approve(&promotion, &Request::by("system:serviceaccount:default:bot")).await;
    refusal(as_itself.unwrap_err());
    assert!(refusal(approve("ben", "ben").await.unwrap_err()).contains("ben"), "a viewer");
    assert!(refusal(approve("carl", "carl").await.unwrap_err()).contains("cannot impersonate"));
    refusal(approve("anna", "ben").await.unwrap_err());

    approve("anna", "anna").await.unwrap();
    let approver = format!("kubectl -n shop get vectorpromotion {promotion} -o jsonpath={{..approvedBy}}");
    assert_eq!(cluster.shell.run(&approver), "anna");
    while next().await.kind != ChangeKind::Released {}
}
