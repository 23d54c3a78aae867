//! `konfidence explain`: the state of an object, and what it waits for.

use clap::Args;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::kernel::{self, Fact, StoreOver};
use konfidence_sdk::landscape::Landscapes;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Key, Object, ObjectStore, StoreError};
use konfidence_types::{Stage, VectorTemplate};

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, say_lines};
use crate::kind::Kind;
use crate::name;
use crate::upgrade::{SettingsArgs, Subject};

/// Show what a config, a promotion, a landscape, or an upgrade plan or run waits for, and what happens next
#[derive(Args)]
pub(crate) struct Explain {
    /// KIND/NAME, where a stage or a template stands for the configs that use it; a NAME alone is the config of that name, else the promotion
    #[arg(value_parser = name::text)]
    subject: String,

    /// Print the explanation as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,

    #[command(flatten)]
    settings: SettingsArgs,
}

impl Explain {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let subject = &*self.subject;
        let (kind, name) = subject.split_once('/').map_or((None, subject), |(kind, name)| (Some(kind), name));
        name::object(name).map_err(|why| Failure::Usage(format!("{name:?} cannot be explained: {why}")))?;
        let cluster = self.cluster.connect().await?;
        let (noun, explanation) = match kind.map(Kind::parse) {
            Some(Ok(Kind::Configs)) => ("config", unit::<Promotions, _>(&cluster, name).await?),
            Some(Ok(Kind::Landscapes)) => ("landscape", unit::<Landscapes, _>(&cluster, name).await?),
            Some(Ok(Kind::Promotions)) => ("promotion", promotion(&cluster, name).await?),
            Some(Ok(Kind::Stages)) => ("stage", affected::<Stage>(&cluster, name).await?),
            Some(Ok(Kind::Templates)) => ("template", affected::<VectorTemplate>(&cluster, name).await?),
            Some(Ok(Kind::Plans | Kind::Runs)) => {
                return Subject::parse(subject)
                    .map_err(Failure::Usage)?
                    .explain(&cluster, &self.settings, self.output)
                    .await;
            }
            Some(Err(_)) => {
                let remedy = "the kinds are config, promotion, landscape, stage, template, plan and run";
                return Err(Failure::Usage(format!("{subject:?} cannot be explained: {remedy}")));
            }
            None => match unit::<Promotions, _>(&cluster, name).await? {
                None => ("config or promotion", promotion(&cluster, name).await?),
                config => ("config", config),
            },
        };
        let explanation = explanation.ok_or_else(|| {
            Failure::NotFound(format!("{noun} {}/{name} does not exist: check name and namespace", cluster.namespace))
        })?;
        match self.output {
            Some(format) => format.print(&explanation),
            None => say_lines(&explanation.to_string()),
        }
    }
}

/// Explains an object that is a unit of serialization of the domain `D`, if it exists.
async fn unit<D, K: Object>(cluster: &Cluster, name: &str) -> Result<Option<Fact>, StoreError>
where
    D: kernel::Explain<Key = Key<K>, Store: StoreOver<KubeStore>> + Default,
{
    let key = Key::new(&cluster.namespace, name);
    if cluster.store.get(&key).await?.is_none() {
        return Ok(None);
    }
    kernel::explain(&D::default(), &*D::Store::over(cluster.store.clone()), &cluster.clock, &key).await.map(Some)
}

async fn promotion(cluster: &Cluster, name: &str) -> Result<Option<Fact>, StoreError> {
    cluster.promotions().explain_promotion(&Key::new(&cluster.namespace, name)).await
}

/// Explains the configs that use an object, if it exists.
async fn affected<K: Object>(cluster: &Cluster, name: &str) -> Result<Option<Fact>, StoreError> {
    let Some(object) = cluster.store.get(&Key::<K>::new(&cluster.namespace, name)).await? else { return Ok(None) };
    cluster.promotions().explain_affected(&*object).await.map(Some)
}
