//! The four steps from the intent of an Order to its Preparation (K18 to K21), and its Serving (K82).

use std::sync::Arc;

use konfidence_sdk_core::condition::cut;
use konfidence_sdk_core::kernel::private::not_live;
use konfidence_sdk_core::kernel::{
    Facts, LiveChecks, Notes, OnFailure, Plan, Seen, Step, Then, Write, controller_reference, is_controlled_by,
};
use konfidence_sdk_core::registry::Digest;
use konfidence_sdk_core::store::{Key, StoreError, Version};
use konfidence_types::Condition;
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::pipeline::{
    AccessReason, Capabilities, Conditions, Environment, NameRef, Order, OrderReason, OrderStatus, PipelineEvent,
    Preparation, PreparationSpec, Product, ResolvedSource, RunningRender, Serving, ServingSpec, annotation, label,
};
use kube::core::{ObjectMeta, ResourceExt};

use super::{Action, Check, Orders, Outcome, Subject, Unit, names, product, pursue, stages};
use crate::access::{Read, repository, without_scheme};
use crate::attempt::{Problem, Purpose, STYLE, Start, report_progress};
use crate::render::{Intent, Render, Rendered, overrides};

/// Maximum length of a commit message, as in the schema of Preparations.
const MAX_MESSAGE: usize = 4096;

/// Returns the name of the Preparation of `order` with this sequence (K20).
pub fn preparation_name(order: &Order, sequence: i64) -> String {
    format!("{}-{}", order.name_any(), suffix(order, sequence))
}

fn suffix(order: &Order, sequence: i64) -> String {
    format!("r{sequence}-{:.8}", Digest::of(order.uid().unwrap_or_default()).hex())
}

pub(super) struct Loaded {
    order: Arc<Order>,
    /// What the Order renders, or why it may not.
    wanted: Result<Wanted, Problem>,
    /// The sequence that is being rendered, or else the next one.
    sequence: i64,
    /// The Preparation of a sequence that has begun.
    begun: Seen<Preparation>,
    serving: Seen<Serving>,
    /// Whether a Ready Order waits for nothing but the first attempt to resolve a change of its Product (K19).
    awaits_product: bool,
}

struct Wanted {
    product: Arc<Product>,
    source: ResolvedSource,
    intent: Intent,
    hash: String,
}

pub(super) async fn load(
    domain: &Orders,
    read: &Read<'_>,
    key: &Key<Order>,
) -> Result<Option<(Subject, Purpose)>, StoreError> {
    let Some(order) = read.get(key).await?.present().cloned() else { return Ok(None) };
    let (namespace, status) = (key.namespace(), order.status.as_ref());
    let has_begun = status.is_some_and(|status| status.render.is_some());
    let sequence = status.and_then(|status| status.sequence).unwrap_or(0).saturating_add((!has_begun).into());
    let begun = if has_begun {
        read.get(&Key::new(namespace, preparation_name(&order, sequence))).await?
    } else {
        Seen::Absent
    };
    let wanted = wanted(domain, read, &order).await?;
    let mut purpose = Purpose::default();
    let latest = status.and_then(|status| status.latest_config_hash.as_ref());
    if let Some(wanted) = wanted.as_ref().ok().filter(|wanted| has_begun || latest != Some(&wanted.hash)) {
        let refs = [names(&order.spec.registry_refs), names(&wanted.product.spec.registry_refs)].concat();
        purpose.goal = format!("{} with {}", suffix(&order, sequence), wanted.hash);
        purpose.retry_trigger =
            format!("{refs:?} {} {}", wanted.source.url, domain.registries(read, namespace, &refs).await?);
    }
    let serving = read.get(&Key::new(namespace, key.name())).await?;
    let awaits_product = wanted.is_err() && awaits_product(read, &order).await?;
    let loaded = Loaded { order, wanted, sequence, begun, serving, awaits_product };
    Ok(Some((Subject::Order(Box::new(loaded)), purpose)))
}

async fn awaits_product(read: &Read<'_>, order: &Order) -> Result<bool, StoreError> {
    let is_ready = |it: &Condition| it.status == "True" && it.observed_generation == order.metadata.generation;
    let key = Key::<Product>::new(order.namespace().unwrap_or_default(), &order.spec.product_ref.name);
    let is_untried = |it: &Arc<Product>| {
        it.condition(READY).is_some_and(|ready| ready.observed_generation != it.metadata.generation)
    };
    Ok(order.condition(READY).is_some_and(is_ready) && read.get(&key).await?.present().is_some_and(is_untried))
}

async fn wanted(domain: &Orders, read: &Read<'_>, order: &Arc<Order>) -> Result<Result<Wanted, Problem>, StoreError> {
    let (namespace, name) = (order.namespace().unwrap_or_default(), &order.spec.product_ref.name);
    if let Some(message) = stages::flaw(read, order).await? {
        return Ok(Err(Problem::new(OrderReason::InvalidPipeline, message)));
    }
    let seen = read.get(&Key::<Product>::new(&*namespace, &**name)).await?;
    let Some(product) = seen.present() else {
        let problem = Problem::new(OrderReason::ProductNotFound, format!("Product {name} does not exist: create it"));
        return Ok(Err(Problem { is_transient: true, ..problem }));
    };
    let Some((source, revision)) = product::current(product) else {
        let failed = product.condition(READY).filter(|it| it.observed_generation == product.metadata.generation);
        let why = failed.map_or("its latest change is being resolved", |ready| &ready.message);
        let problem = Problem::new(OrderReason::ProductNotReady, format!("Product {name} is not Ready: {why}"));
        return Ok(Err(Problem { is_transient: failed.is_none() || !product.is(STALLED), ..problem }));
    };
    if let Err(message) = overrides::check(&product.spec, order) {
        return Ok(Err(message.into()));
    }
    let default = domain.ports.default_registry();
    let destination = if let Some(destination) = &order.spec.destination {
        destination.url.clone()
    } else if let Seen::Found(registry) = read.get(&default).await? {
        format!("oci://{}/{namespace}/{}", without_scheme(&registry.spec.url), order.name_any())
    } else {
        let message = format!("the default Registry {default} does not exist: create it, or set destination.url");
        return Ok(Err(Problem::new(AccessReason::RegistryNotFound, message)));
    };
    let mut intent = Intent::new(order, product, revision, destination);
    intent.capabilities = capabilities(read, order, product).await?;
    Ok(Ok(Wanted { product: product.clone(), source: source.clone(), hash: intent.hash(), intent }))
}

fn environment_of(order: &Order) -> Key<Environment> {
    Key::new(order.namespace().unwrap_or_default(), &order.spec.environment_ref.name)
}

/// Returns what the Order's Environment tells its chart (K121).
async fn capabilities(read: &Read<'_>, order: &Order, product: &Product) -> Result<Option<Capabilities>, StoreError> {
    if product.spec.render.as_ref().is_none_or(|render| render.helm.is_none()) {
        return Ok(None);
    }
    Ok(match read.get(&environment_of(order)).await?.found() {
        Some(environment) => environment.spec.helm.clone().filter(|it| *it != Capabilities::default()).map(|mut it| {
            // Their order means nothing, and a render changes every random value.
            it.api_versions.sort_unstable();
            it.api_versions.dedup();
            it
        }),
        // An Environment that is being created anew must not cause a render that lacks objects.
        None => latest(read, order).await?.and_then(|preparation| preparation.spec.helm.clone()),
    })
}

async fn latest(read: &Read<'_>, order: &Order) -> Result<Option<Arc<Preparation>>, StoreError> {
    let Some(name) = order.status.as_ref().and_then(|it| it.latest_preparation_name.as_ref()) else { return Ok(None) };
    let seen = read.get(&Key::<Preparation>::new(order.namespace().unwrap_or_default(), name)).await?;
    Ok(seen.found().filter(|preparation| is_controlled_by(&***preparation, order)).cloned())
}

pub(super) async fn still_exists(read: &Read<'_>, loaded: &Loaded) -> Result<bool, StoreError> {
    Ok(read.get(&Key::of(&*loaded.order)).await?.present().is_some_and(|live| live.uid() == loaded.order.uid()))
}

/// Returns the start of the render, unless the live Product or upstream stages differ from the snapshot. A render from an
/// old cache would give a new Preparation an older revision (I18).
pub(super) async fn start(
    domain: &Orders,
    read: &Read<'_>,
    Loaded { order, wanted, sequence, .. }: &Loaded,
    unit: Unit,
    purpose: Purpose,
) -> Result<Option<Start<Unit, Outcome>>, StoreError> {
    let Ok(Wanted { product, source, intent, .. }) = wanted else { return Ok(None) };
    let live = read.get(&Key::of(&**product)).await?;
    if live.present().map(|it| Version::of(&**it)) != Some(Version::of(&**product))
        || stages::flaw(read, order).await?.is_some()
    {
        return Ok(None);
    }
    // The Environment may have been applied together with the Order.
    if not_live(read).get(&environment_of(order)).await?.is_absent()
        && capabilities(read, order, product).await? != intent.capabilities
    {
        return Ok(None);
    }
    // Cached Registries suffice: an attempt that fails with an old one is repeated when the cache has the new one.
    let (ports, namespace, read) = (&domain.ports, order.namespace().unwrap_or_default(), &not_live(read));
    let routes = ports.routes(read, &namespace, &names(&product.spec.registry_refs), None).await?;
    let destination = ports.reach(read, &namespace, &names(&order.spec.registry_refs), &intent.destination).await?;
    let reusable = latest(read, order).await?.filter(|preparation| intent.has_manifests_of(preparation));
    let gather = || -> Result<Render, Problem> {
        let digest = source.digest.parse().map_err(|error| format!("the Product's digest is invalid: {error}"))?;
        let routes = repository(&intent.destination).map(|_| routes)??;
        Ok(Render {
            registry: ports.registry.clone(),
            helm: domain.helm.clone(),
            sources: domain.sources.clone(),
            product: product.clone(),
            order: order.name_any(),
            intent: intent.clone(),
            source: (routes.reach(repository(&source.url)?)?.at, digest),
            routes,
            destination: destination?,
            tag: suffix(order, *sequence),
            reusable: reusable.and_then(|preparation| preparation.spec.artifact.digest.parse().ok()),
        })
    };
    Ok(Some(Start::new(unit, purpose, gather(), |render: Render| async {
        Ok(Outcome::Rendered(render.run().await?.into()))
    })))
}

/// The status of an Order while it is decided.
struct Draft {
    status: OrderStatus,
    notes: Notes,
    action: Action,
}

impl Draft {
    fn fail(&mut self, problem: &Problem) {
        let reason = problem.reason_or(OrderReason::ProcessingFailed);
        if !problem.report(&mut self.notes, reason) {
            return;
        }
        match reason.parse() {
            Ok(OrderReason::InvalidPipeline) => self.notes.warn(PipelineEvent::InvalidPipeline, &problem.message),
            Ok(OrderReason::ProductNotFound | OrderReason::ProductNotReady) => {}
            _ => {
                self.notes.warn(PipelineEvent::ProcessingFailed, &problem.message);
                self.action = Action::ReportFailure;
            }
        }
    }

    fn processing(&mut self, name: &str, wanted: &Wanted) {
        self.status.render = Some(RunningRender::new(&wanted.hash));
        report_progress(
            &mut self.notes,
            None,
            OrderReason::Processing,
            format!("Preparation {name} is being rendered"),
        );
    }
}

pub(super) fn decide(
    facts: &Facts<'_, Orders>,
    loaded: &Loaded,
    plan: &mut Plan<Orders>,
) -> Result<(), LiveChecks<Check>> {
    let (order, name) = (&*loaded.order, preparation_name(&loaded.order, loaded.sequence));
    let status = order.status.clone().unwrap_or_default();
    let notes = Notes::of(STYLE, order, facts.now);
    let (mut draft, mut started) = (Draft { status, notes, action: Action::Report }, None);
    if let Some(preparation) = loaded.begun.found().filter(|it| is_controlled_by(&***it, order)) {
        finish(order, preparation, &mut draft, plan);
    }
    match &loaded.wanted {
        Err(_) if loaded.awaits_product => {}
        Err(problem) => draft.fail(problem),
        Ok(wanted) if draft.status.render.is_some() => continue_render(facts, loaded, wanted, &mut draft, plan)?,
        Ok(wanted) if draft.status.latest_config_hash.as_ref() == Some(&wanted.hash) => {
            let latest = draft.status.latest_preparation_name.as_deref().unwrap_or_default();
            report_progress(
                &mut draft.notes,
                true,
                OrderReason::Ready,
                format!("Preparation {latest} has the current intent"),
            );
        }
        // The next decision begins the next sequence.
        Ok(_) if draft.action == Action::Finish => {
            report_progress(&mut draft.notes, None, OrderReason::Processing, "the intent has changed again");
        }
        Ok(wanted) => {
            started = super::start(facts)?;
            if started.is_none() {
                return Ok(());
            }
            draft.processing(&name, wanted);
            (draft.status.sequence, draft.action) = (Some(loaded.sequence), Action::Begin);
        }
    }
    let Draft { mut status, notes, action } = draft;
    (status.conditions, status.observed_generation) = (notes.conditions, order.metadata.generation);
    if order.status.as_ref() != Some(&status) {
        let write = Step::write(action, Write::edit_status(order, |it| it.status = Some(status)));
        plan.push(write.with_events(notes.events));
    }
    plan.steps.extend(started);
    keep_serving(facts, loaded, plan)
}

/// Steps 2 and 3.
fn continue_render(
    facts: &Facts<'_, Orders>,
    loaded: &Loaded,
    wanted: &Wanted,
    draft: &mut Draft,
    plan: &mut Plan<Orders>,
) -> Result<(), LiveChecks<Check>> {
    let name = preparation_name(&loaded.order, loaded.sequence);
    if !loaded.begun.is_absent() {
        draft.fail(&format!("Preparation {name} exists, and does not belong to this Order: delete it").into());
        return Ok(());
    }
    // A failure stays visible while the same intent is tried again, also after a restart.
    let has_failed = draft.notes.get(READY).is_some_and(|ready| {
        ready.reason == OrderReason::ProcessingFailed.as_str() || ready.reason.parse::<AccessReason>().is_ok()
    });
    if !has_failed || draft.status.render.as_ref().is_none_or(|render| render.config_hash != wanted.hash) {
        draft.processing(&name, wanted);
    }
    let mut failures = facts.failures.iter().filter(|report| report.step.action == Action::CreatePreparation);
    if let Some(refusal) = failures.find_map(|report| report.failure().filter(|failure| failure.is_refusal())) {
        draft.fail(&refusal.to_string().into());
        plan.retry = true;
        return Ok(());
    }
    match pursue(facts, plan)? {
        Some(Ok(Outcome::Rendered(rendered))) => plan.push(create(loaded, wanted, rendered, &draft.notes)),
        Some(Err(problem)) => draft.fail(problem),
        _ => {}
    }
    Ok(())
}

/// Returns the metadata of an object that `order` owns.
fn owned(order: &Order, name: String) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        namespace: order.namespace(),
        labels: Some([(label::ORDER.to_owned(), order.name_any())].into()),
        owner_references: Some(vec![controller_reference(order)]),
        ..ObjectMeta::default()
    }
}

fn commit_message(order: &Order) -> Option<String> {
    order.annotations().get(annotation::COMMIT_MESSAGE).map(|message| cut(message, MAX_MESSAGE).to_owned())
}

fn create(loaded: &Loaded, wanted: &Wanted, rendered: &Rendered, notes: &Notes) -> Step<Orders> {
    let (order, intent, mut spec) = (&*loaded.order, &wanted.intent, PreparationSpec::default());
    (spec.order_name, spec.sequence, spec.commit_message) = (order.name_any(), loaded.sequence, commit_message(order));
    (spec.product_revision, spec.config_hash) = (intent.product_revision.clone(), wanted.hash.clone());
    (spec.source.url, spec.source.base_digest) = (wanted.source.url.clone(), wanted.source.digest.clone());
    spec.source.version = Some(cut(&wanted.source.version, 256).into());
    spec.artifact.oci_ref = format!("{}@{}", intent.destination, rendered.digest);
    spec.artifact.digest = rendered.digest.to_string();
    spec.artifact.registry_ref = rendered.registry_ref.as_ref().map(NameRef::new);
    (spec.images, spec.promotion) = (rendered.images.clone(), intent.gates.clone());
    spec.target_namespace.clone_from(&intent.target_namespace);
    spec.helm.clone_from(&intent.capabilities);

    let (name, mut notes) = (preparation_name(order, loaded.sequence), notes.clone());
    let about = format!("Preparation {name} of revision {}", intent.product_revision);
    notes.normal(PipelineEvent::PreparationCreated, format!("created {about}"));
    for (reason, warning) in &rendered.warnings {
        notes.warn(*reason, format!("{about} {warning}"));
    }
    let preparation = Preparation { metadata: owned(order, name), spec, status: None };
    let step = Step::write(Action::CreatePreparation, Write::create(&preparation));
    step.on_failure(OnFailure { refused: Then::DecideAgain, ..OnFailure::STRICT }).with_events(notes.events)
}

/// Step 4.
fn finish(order: &Order, preparation: &Preparation, draft: &mut Draft, plan: &mut Plan<Orders>) {
    if preparation.spec.commit_message.is_some() && preparation.spec.commit_message == commit_message(order) {
        let clear = Write::edit(order, |it| _ = it.annotations_mut().remove(annotation::COMMIT_MESSAGE));
        plan.push(Step::write(Action::ClearMessage, clear));
    }
    draft.status.latest_preparation_name = Some(preparation.name_any());
    draft.status.latest_artifact_digest = Some(preparation.spec.artifact.digest.clone());
    draft.status.latest_config_hash = Some(preparation.spec.config_hash.clone());
    (draft.status.render, draft.action) = (None, Action::Finish);
}

fn keep_serving(facts: &Facts<'_, Orders>, loaded: &Loaded, plan: &mut Plan<Orders>) -> Result<(), LiveChecks<Check>> {
    let order = &*loaded.order;
    if loaded.serving.is_absent() {
        let (metadata, spec) = (owned(order, order.name_any()), ServingSpec::new(order.name_any()));
        plan.push(Step::write(Action::CreateServing, Write::create(&Serving { metadata, spec, status: None })));
    } else if let Some(foreign) = loaded.serving.present().filter(|it| !is_controlled_by(&***it, order))
        && facts.settled(Check::Owner)?
    {
        plan.push(Step::write(Action::DeleteServing, Write::delete(&Key::of(&**foreign), Version::of(&**foreign))));
    }
    Ok(())
}
