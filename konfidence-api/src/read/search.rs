//! The search for objects of all kinds by a part of their name or vector (W77).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::store::Object;
use konfidence_sdk::types::pipeline::{Order, Preparation, Product, Serving};
use konfidence_sdk::types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_sdk::types::{VectorPromotion, VectorPromotionConfig, VectorTemplate};
use schemars::JsonSchema;
use serde::Serialize;

use super::{projects, stages, visible};
use crate::problem::{Answer, Problem};
use crate::read::{Call, encode};

/// Maximum length of what is searched for, in bytes.
const MAX_TEXT: usize = 1024;

/// An object that was found.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Hit {
    pub(crate) kind: String,
    /// Absent for plans and runs.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) project: String,
    /// For a Stage, `LANDSCAPE/NAME`.
    pub(crate) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) vector: Option<String>,
    /// The path of its page in the console.
    pub(crate) page: String,
    /// Lower is better: equal names, then parts of names, then vectors; promotions and Preparations are many, and come last.
    #[serde(skip)]
    rank: (bool, u8),
}

impl Hit {
    pub(crate) fn order(&self) -> String {
        format!("{:?} {} {} {}", self.rank, self.name, self.project, self.kind)
    }
}

struct Finder {
    /// In lower case.
    text: String,
    hits: Vec<Hit>,
    /// Whether it also finds projects and components, which are no objects.
    is_for_console: bool,
    /// Whether the components of a vector are still being read from its registry.
    is_reading: bool,
}

impl Finder {
    fn consider<K: Object>(
        &mut self,
        project: &str,
        name: String,
        vector: Option<&str>,
        page: impl FnOnce() -> String,
    ) {
        let rank = match vector {
            _ if name == self.text => 0,
            _ if name.contains(&self.text) => 1,
            Some(vector) if vector.to_lowercase().contains(&self.text) => 2,
            _ => return,
        };
        let (kind, vector) = (K::kind(&()).into_owned(), vector.filter(|it| !it.is_empty()).map(str::to_owned));
        let rank = (matches!(&*kind, "VectorPromotion" | "Preparation") && rank > 0, rank);
        self.hits.push(Hit { kind, project: project.to_owned(), name, vector, page: page(), rank });
    }

    /// Considers the objects of a kind that has no vector, and whose pages are below `folder`.
    async fn by_name<K: Object>(&mut self, call: &Call, project: &str, folder: &str) -> Answer<()> {
        for name in visible::<K>(call, project).await?.iter().map(|object| object.name_any()) {
            self.consider::<K>(project, name.clone(), None, || format!("{folder}/{}", encode(&name)));
        }
        Ok(())
    }

    async fn promotion(&mut self, call: &Call, project: &str, base: &str) -> Answer<()> {
        self.by_name::<VectorPromotionConfig>(call, project, &format!("{base}/flows")).await?;
        for template in visible::<VectorTemplate>(call, project).await? {
            let vector = template.status.as_ref().and_then(|status| status.latest_vector.as_deref());
            let page = || format!("{base}/templates/{}", encode(&template.name_any()));
            self.consider::<VectorTemplate>(project, template.name_any(), vector, page);
        }
        let (may_read, within) =
            (call.may_list::<VectorPromotion>(project).await?, Call { project: project.into(), ..call.clone() });
        for placed in stages(call, project).await?.unwrap_or_default() {
            let (landscape, name, vector) = (&placed.landscape, placed.stage.name_any(), &*placed.stage.spec.vector);
            let page = || format!("{base}/stages/{}/{}", encode(landscape), encode(&name));
            self.consider::<konfidence_sdk::types::Stage>(project, format!("{landscape}/{name}"), Some(vector), page);
            let serving = Some(super::serving_vector(&placed.stage))
                .filter(|it| self.is_for_console && may_read && !it.is_empty());
            let content = serving.map(|it| call.service.registries.vector(&within, it).known);
            self.is_reading |= matches!(content, Some(None));
            let content = content.flatten().and_then(Result::ok);
            for component in content.iter().flat_map(|content| &content.components) {
                let found = format!("{} {}", component.name, component.version);
                if found.to_lowercase().contains(&self.text.replace(':', " ")) {
                    let name = format!("{found} in {landscape}/{name}");
                    self.hits.push(Hit {
                        kind: "Component".into(),
                        project: project.into(),
                        name,
                        vector: None,
                        page: page(),
                        rank: (false, 2),
                    });
                }
            }
        }
        for promotion in visible::<VectorPromotion>(call, project).await? {
            let page = || format!("{base}/flows/{}", encode(&promotion.spec.vector_promotion_config_name));
            self.consider::<VectorPromotion>(project, promotion.name_any(), Some(&promotion.spec.vector), page);
        }
        Ok(())
    }
}

/// Returns what the user may read and the parameter `q` finds, in no order.
pub(crate) async fn search(call: &Call) -> Answer<Vec<Hit>> {
    Ok(search_so_far(call).await?.0)
}

/// Like [`search`], and also returns whether more may be found in a moment.
pub(crate) async fn search_so_far(call: &Call) -> Answer<(Vec<Hit>, bool)> {
    let mut finder = Finder {
        text: call.parameter("q").trim().to_lowercase(),
        hits: Vec::new(),
        is_for_console: call.path == "/search",
        is_reading: false,
    };
    if finder.text.len() > MAX_TEXT {
        return Err(Problem::bad_request("q has at most 1,024 bytes"));
    }
    if finder.text.is_empty() {
        return Ok((Vec::new(), false));
    }
    for project in projects(call).await? {
        let base = format!("/p/{}", encode(&project));
        if finder.is_for_console && project.contains(&finder.text) {
            let (name, page) = (project.clone(), super::home(call, &project));
            finder.hits.push(Hit {
                kind: "Project".into(),
                project: String::new(),
                name,
                vector: None,
                page,
                rank: (false, 0),
            });
        }
        finder.promotion(call, &project, &base).await?;
        finder.by_name::<Product>(call, &project, &format!("{base}/products")).await?;
        finder.by_name::<Order>(call, &project, &format!("{base}/orders")).await?;
        for it in visible::<Preparation>(call, &project).await? {
            let (version, page) = (it.version().filter(|_| finder.is_for_console), || {
                format!("{base}/preparations/{}", encode(&it.name_any()))
            });
            finder.consider::<Preparation>(&project, it.name_any(), version, page);
        }
        finder.by_name::<Serving>(call, &project, &format!("{base}/servings")).await?;
    }
    finder.by_name::<UpgradePlan>(call, "", "/upgrade/plans").await?;
    finder.by_name::<UpgradeRun>(call, "", "/upgrade/runs").await?;
    Ok((finder.hits, finder.is_reading))
}
