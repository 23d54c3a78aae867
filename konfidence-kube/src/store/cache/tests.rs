//! Tests of a cache, without a server.

use std::sync::Arc;

use konfidence_sdk::store::{Key, Listed, Query};
use konfidence_sdk::types::VectorPromotion;
use konfidence_sdk_core::indexes::PROMOTIONS_BY_CONFIG;
use serde_json::{Value, json};

use super::*;
use crate::store::shelf::PARSED;
use crate::store::{AnyChange, Change, Content, decode, kind, typed};

fn promotions() -> Kind {
    kind::of::<VectorPromotion>()
}

fn empty() -> Cache {
    Cache::new(promotions(), CacheScope::Everything, false)
}

impl Cache {
    async fn promotion(&self, name: &str) -> Result<Option<Arc<VectorPromotion>>, StoreError> {
        Ok(self.get(&key(name), true).await?.map(kind::typed))
    }

    async fn promotions(&self, query: &Query<VectorPromotion>) -> Result<Listed<VectorPromotion>, StoreError> {
        self.list(AnyQuery::of(query), true).await.map(typed::listed)
    }

    fn changes(&self) -> std::sync::mpsc::Receiver<Change<VectorPromotion>> {
        let (sender, receiver) = std::sync::mpsc::channel();
        self.listen(Arc::new(move |change| sender.send(typed::change(change)).is_ok()));
        receiver
    }
}

fn raw(name: &str, config: &str, version: u64) -> Value {
    json!({
        "apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorPromotion",
        "metadata": {"namespace": "bakery", "name": name, "uid": format!("uid-{name}"),
                     "resourceVersion": version.to_string()},
        "spec": {"vectorPromotionConfigName": config, "vector": "v1", "sequence": 1,
                 "source": {"kind": "VectorTemplate", "name": "menu"},
                 "target": {"kind": "Stage", "name": "dev", "landscape": "eu"}},
    })
}

fn received(value: impl std::fmt::Display) -> Entry {
    decode::object(promotions(), &value.to_string()).unwrap()
}

fn promotion(name: &str, version: u64) -> Entry {
    received(raw(name, "to-dev", version))
}

fn key(name: &str) -> AnyKey {
    Key::new("bakery", name)
}

fn of(config: &str) -> Query<VectorPromotion> {
    Query::within("bakery").by(PROMOTIONS_BY_CONFIG, config)
}

fn fill(cache: &Cache, objects: Vec<Entry>) {
    cache.apply(Event::Init);
    for object in objects {
        cache.apply(Event::InitApply(object));
    }
    cache.apply(Event::InitDone);
}

async fn names(cache: &Cache, query: &Query<VectorPromotion>) -> Vec<String> {
    let listed = cache.promotions(query).await.unwrap();
    listed.items.iter().map(|item| Key::of(&**item).name().to_owned()).collect()
}

/// Returns the duration of a read in milliseconds of virtual time.
async fn taken(read: impl Future<Output = ()>) -> u128 {
    let start = Instant::now();
    read.await;
    start.elapsed().as_millis()
}

#[tokio::test(start_paused = true)]
async fn reads_wait_for_the_first_list_or_time_out() {
    let cache = Arc::new(empty());
    cache.fail("the server is away".into());
    let error = cache.promotion("menu-1").await.unwrap_err();
    assert!(matches!(error, StoreError::Unavailable { .. }));
    assert!(error.to_string().contains("the server is away"), "{error}");

    let reader = tokio::spawn({
        let cache = cache.clone();
        async move { cache.promotion("menu-1").await.unwrap().is_some() }
    });
    tokio::time::sleep(Duration::from_secs(5)).await;
    fill(&cache, vec![promotion("menu-1", 5)]);
    assert!(reader.await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_list_under_way_is_not_seen_before_it_is_complete() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5)]);
    cache.apply(Event::Init);
    cache.apply(Event::InitApply(promotion("menu-2", 6)));
    assert_eq!(names(&cache, &Query::all()).await, ["menu-1"]);
    cache.apply(Event::InitDone);
    assert_eq!(names(&cache, &Query::all()).await, ["menu-2"]);
}

#[tokio::test(start_paused = true)]
async fn p57_a_later_list_replaces_pruned_objects_of_equal_version() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5)]);
    cache.apply(Event::Init);
    cache.apply(Event::InitApply(promotion("menu-1", 5)));
    cache.require_list();
    cache.apply(Event::InitDone);
    assert!(cache.promotion("menu-1").await.is_err() && *cache.wants_list.borrow());
    let mut whole = raw("menu-1", "to-dev", 5);
    whole["spec"]["requireApproval"] = json!(true);
    fill(&cache, vec![received(whole.clone())]);
    assert_eq!(cache.promotion("menu-1").await.unwrap(), received(whole).content.ok().map(kind::typed));
    assert!(!*cache.wants_list.borrow());
}

fn within(namespace: &str, name: &str, version: u64) -> Entry {
    let mut object = raw(name, "to-dev", version);
    object["metadata"]["namespace"] = json!(namespace);
    received(object)
}

/// Returns a cache after the first page of its first list, which had one object in each of `namespaces`.
fn after_page(namespaces: &[&str]) -> Cache {
    let cache = empty();
    cache.apply(Event::Init);
    for namespace in namespaces {
        cache.apply(Event::InitApply(within(namespace, "menu-1", 5)));
    }
    cache.end_page();
    cache
}

#[tokio::test(start_paused = true)]
async fn p64_only_namespaces_that_the_list_has_passed_are_read() {
    let cache = after_page(&["bakery", "cafe-eu"]);
    assert_eq!(names(&cache, &of("to-dev")).await, ["menu-1"]);
    assert!(names(&cache, &Query::within("bar")).await.is_empty());
    for query in ["cafe-eu", "cafe", "dairy"].map(Query::within).into_iter().chain([Query::all()]) {
        assert!(cache.promotions(&query).await.is_err(), "{query:?}");
    }
    assert!(after_page(&["cafe", "bakery", "dairy"]).promotions(&of("to-dev")).await.is_err(), "not in order");
}

#[tokio::test(start_paused = true)]
async fn p64_a_page_undoes_neither_the_watch_nor_an_own_delete() {
    let cache = after_page(&["bakery"]);
    cache.apply(Event::Apply(promotion("menu-2", 8)));
    cache.apply(Event::Delete(promotion("menu-3", 9)));
    cache.expect(&key("menu-4"), None, Expectation::Deleted { uid: "uid-menu-4".into() });
    for name in ["menu-2", "menu-3", "menu-4"] {
        cache.apply(Event::InitApply(promotion(name, 6)));
    }
    cache.apply(Event::InitDone);
    let version = async |name| cache.promotion(name).await.unwrap()?.metadata.resource_version.clone();
    assert_eq!((version("menu-2").await.as_deref(), version("menu-3").await), (Some("8"), None));
    assert!(cache.promotion("menu-4").await.is_err());
}

#[tokio::test(start_paused = true)]
async fn p64_after_an_error_reads_wait_for_a_whole_list() {
    let cache = after_page(&["bakery", "cafe"]);
    cache.fail("the watch is refused".into());
    cache.end_page();
    cache.apply(Event::Init);
    cache.apply(Event::InitApply(promotion("menu-2", 6)));
    cache.apply(Event::InitApply(within("dairy", "soup-1", 7)));
    cache.end_page();
    assert!(cache.promotions(&of("to-dev")).await.is_err());
    cache.apply(Event::InitDone);
    assert_eq!(names(&cache, &Query::all()).await, ["menu-2", "soup-1"]);
}

#[tokio::test(start_paused = true)]
async fn indexes_follow_changes_and_deletions() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5), promotion("menu-2", 6), received(raw("soup-1", "soup", 7))]);
    assert_eq!(names(&cache, &of("to-dev")).await, ["menu-1", "menu-2"]);
    cache.apply(Event::Apply(received(raw("menu-2", "soup", 8))));
    cache.apply(Event::Delete(promotion("menu-1", 9)));
    assert_eq!(names(&cache, &of("to-dev")).await, Vec::<String>::new());
    assert_eq!(names(&cache, &of("soup")).await, ["menu-2", "soup-1"]);
    assert_eq!(names(&cache, &Query::within("other").by(PROMOTIONS_BY_CONFIG, "soup")).await, Vec::<String>::new());
    assert_eq!(cache.promotions(&of("soup")).await.unwrap().resource_version, "9");
}

#[test]
fn c3_an_indexed_list_visits_no_object_of_another_namespace() {
    let cache = empty();
    let mut objects = Vec::new();
    for n in 0..1200 {
        let mut object = raw(&format!("menu-{}", n % 3), "to-dev", n + 1);
        object["metadata"]["namespace"] = json!(format!("bakery-{}", n / 3));
        objects.push(received(object));
    }
    fill(&cache, objects);
    let mut state = cache.state();
    state.objects.keep(&PROMOTIONS_BY_CONFIG);
    let visited = |query: Query<VectorPromotion>| {
        state.objects.indexed(AnyQuery::of(&query.by(PROMOTIONS_BY_CONFIG, "to-dev"))).count()
    };
    assert_eq!(
        (visited(Query::within("bakery-7")), visited(Query::within("bakery")), visited(Query::all())),
        (3, 0, 1200)
    );
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_object_affects_only_matching_reads() {
    let cache = empty();
    let mut broken = raw("menu-2", "to-dev", 6);
    broken["spec"]["sequence"] = json!("seven");
    fill(&cache, vec![promotion("menu-1", 5), received(broken)]);
    let listed = cache.promotions(&of("to-dev")).await.unwrap();
    assert_eq!((listed.items.len(), listed.unreadable.len()), (1, 1));
    assert!(matches!(cache.promotion("menu-2").await, Err(StoreError::Unreadable(_))));
    assert!(cache.promotions(&of("soup")).await.unwrap().unreadable.is_empty());
}

#[tokio::test(start_paused = true)]
async fn r1_a_read_waits_until_the_watch_delivers_an_own_write() {
    let cache = Arc::new(empty());
    fill(&cache, vec![promotion("menu-1", 5), received(raw("soup-1", "soup", 7))]);
    cache.expect_written(promotion("menu-2", 9));

    // Reads that the write does not affect return at once.
    assert_eq!(taken(async { drop(cache.promotions(&of("soup")).await.unwrap()) }).await, 0);
    assert_eq!(taken(async { drop(cache.promotion("menu-1").await.unwrap()) }).await, 0);

    let reader = tokio::spawn({
        let cache = cache.clone();
        async move { names(&cache, &of("to-dev")).await }
    });
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert!(!reader.is_finished());
    assert_eq!(cache.list(AnyQuery::of(&of("to-dev")), false).await.unwrap().items.len(), 1, "no write barrier");
    // Another writer's earlier change comes first: the reader must see it too.
    cache.apply(Event::Apply(promotion("menu-0", 8)));
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert!(!reader.is_finished());
    cache.apply(Event::Apply(promotion("menu-2", 9)));
    assert_eq!(reader.await.unwrap(), ["menu-0", "menu-1", "menu-2"]);
}

#[tokio::test(start_paused = true)]
async fn r1_a_write_delivered_at_the_deadline_needs_no_list() {
    let cache = empty();
    fill(&cache, vec![]);
    cache.expect_written(promotion("menu-1", 5));
    let delivery = async {
        tokio::time::sleep(READ_WAIT).await;
        cache.apply(Event::Apply(promotion("menu-1", 5)));
    };
    let name = key("menu-1");
    let ((), read) = futures::future::join(delivery, cache.get(&name, true)).await;
    assert!(read.unwrap().is_some() && !*cache.wants_list.borrow());
}

#[tokio::test(start_paused = true)]
async fn r1_a_read_of_the_previous_index_value_waits_too() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5)]);
    cache.expect_written(received(raw("menu-1", "soup", 6)));
    for query in [of("to-dev"), of("soup"), Query::all()] {
        assert!(matches!(cache.promotions(&query).await, Err(StoreError::Unavailable { .. })), "{query:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn r1_only_a_list_started_after_a_write_delivers_it() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5)]);
    cache.apply(Event::Init);
    cache.expect_written(promotion("menu-2", 9));
    cache.apply(Event::InitApply(promotion("menu-1", 5)));
    cache.apply(Event::InitDone);
    assert!(cache.promotions(&of("to-dev")).await.is_err(), "this list began before the write");
    fill(&cache, vec![promotion("menu-1", 5)]);
    assert_eq!(names(&cache, &of("to-dev")).await, ["menu-1"]);
}

#[tokio::test(start_paused = true)]
async fn a_delete_is_waited_for_until_the_object_is_gone_or_another() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5)]);
    let deleted = Expectation::Deleted { uid: "uid-menu-1".into() };
    cache.expect(&key("menu-1"), None, deleted.clone());
    assert!(cache.promotion("menu-1").await.is_err());
    cache.apply(Event::Delete(promotion("menu-1", 6)));
    assert_eq!(cache.promotion("menu-1").await.unwrap(), None);
    // Known already: nothing to wait for.
    cache.expect(&key("menu-1"), None, deleted);
    assert_eq!(taken(async { drop(cache.promotion("menu-1").await.unwrap()) }).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_read_after_a_conflict_waits_for_a_bounded_time() {
    let cache = Arc::new(empty());
    fill(&cache, vec![promotion("menu-1", 5)]);
    let used = konfidence_sdk::store::Version { uid: "uid-menu-1".into(), resource_version: "5".into() };
    let conflict = || Expectation::MovedPast { version: used.clone(), until: Instant::now() + CONFLICT_WAIT };

    cache.expect(&key("menu-1"), None, conflict());
    assert_eq!(taken(async { drop(names(&cache, &of("to-dev")).await) }).await, CONFLICT_WAIT.as_millis());
    assert_eq!(taken(async { drop(names(&cache, &of("to-dev")).await) }).await, 0);

    cache.expect(&key("menu-1"), None, conflict());
    tokio::spawn({
        let cache = cache.clone();
        async move {
            tokio::time::sleep(Duration::from_millis(30)).await;
            cache.apply(Event::Apply(promotion("menu-1", 6)));
        }
    });
    assert_eq!(taken(async { drop(names(&cache, &of("to-dev")).await) }).await, 30);
}

#[tokio::test(start_paused = true)]
async fn after_a_taken_name_the_next_read_waits_until_it_is_seen() {
    let cache = empty();
    fill(&cache, vec![]);
    let written = Some(promotion("menu-1", 0));
    cache.expect(&key("menu-1"), written, Expectation::Exists { until: Instant::now() + CONFLICT_WAIT });
    assert_eq!(taken(async { drop(names(&cache, &of("soup")).await) }).await, 0);
    assert_eq!(taken(async { drop(names(&cache, &of("to-dev")).await) }).await, CONFLICT_WAIT.as_millis());
}

#[tokio::test(start_paused = true)]
async fn subscribers_see_each_change_once_across_a_relist() {
    let cache = empty();
    fill(&cache, vec![promotion("menu-1", 5)]);
    let changes = cache.changes();
    cache.apply(Event::Apply(promotion("menu-2", 6)));
    fill(&cache, vec![promotion("menu-2", 6), promotion("menu-3", 8)]);
    cache.apply(Event::Apply(promotion("menu-3", 8)));
    let mut seen = Vec::new();
    while let Ok(change) = changes.try_recv() {
        let name = |side: Option<Content<VectorPromotion>>| side.map(|o| Key::of(&*o.unwrap()).name().to_owned());
        seen.push((name(change.before), name(change.after)));
    }
    let some = |name: &str| Some(name.to_owned());
    assert_eq!(seen, [(None, some("menu-1")), (None, some("menu-2")), (some("menu-1"), None), (None, some("menu-3"))]);
}

#[test]
fn noise_is_what_no_decision_reads() {
    let is_noise = |edit: fn(&mut Value)| {
        let (before, mut after) = (raw("menu-1", "to-dev", 5), raw("menu-1", "to-dev", 6));
        edit(&mut after);
        let [before, after] = [before, after].map(|side| Some(received(side).content));
        AnyChange { before, after }.is_noise(&["status"], &["konfidence.cloud/"])
    };
    assert!(is_noise(|_| ()), "another version");
    assert!(is_noise(|it| it["metadata"]["annotations"] = json!({"bakery.example/note": "warm"})));
    assert!(is_noise(|it| it["metadata"]["labels"] = json!({"team": "bread"})));
    assert!(is_noise(|it| it["status"] = json!({"state": "Waiting"})), "declared unread");
    assert!(!is_noise(|it| it["spec"]["vector"] = json!("v2")));
    assert!(!is_noise(|it| it["spec"]["sequence"] = json!("seven")), "it does not parse any more");
    assert!(!is_noise(|it| it["metadata"]["deletionTimestamp"] = json!("2026-03-01T12:00:00Z")));
    assert!(!is_noise(|it| it["metadata"]["uid"] = json!("another")));
    assert!(!is_noise(|it| it["metadata"]["annotations"] = json!({"konfidence.cloud/attempt": "1"})));
}

#[tokio::test(start_paused = true)]
async fn r1_a_read_waits_until_an_unlabelled_object_has_left() {
    let cache = Cache::new(promotions(), CacheScope::Labels(Selector::from_iter([("team", "bread")])), false);
    fill(&cache, vec![]);
    let mut labelled = raw("menu-1", "to-dev", 5);
    labelled["metadata"]["labels"] = json!({"team": "bread"});
    cache.expect_written(received(labelled.clone()));
    cache.expect_written(promotion("menu-1", 6));
    cache.apply(Event::Apply(received(labelled)));
    assert!(cache.promotion("menu-1").await.is_err(), "only the first write was delivered");
    cache.apply(Event::Delete(promotion("menu-1", 6)));
    assert_eq!(cache.promotion("menu-1").await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_packed_object_is_freed_and_reads_as_it_arrived() {
    let mut cache = empty();
    cache.trim = Some(kind::trim(|promotion: &mut VectorPromotion| promotion.spec.vector.truncate(1)));
    cache.pack();
    let text = |number: usize, config, version| raw(&format!("p{number:04}"), config, version).to_string();
    let item = |text: String| decode::item(promotions(), &text).unwrap();
    let all = |count| (0..count).map(|number| item(text(number, "to-dev", 1))).collect();
    fill(&cache, all(PARSED + 1));
    let name = key(&format!("p{PARSED:04}"));
    let read = cache.promotion(name.name()).await.unwrap().unwrap();
    let (arrived, held) = ((*read).clone(), Arc::downgrade(&read));
    drop(read);
    assert_eq!((&*arrived.spec.vector, held.strong_count()), ("v", 1));

    fill(&cache, all(2 * PARSED + 1));
    assert_eq!(held.strong_count(), 0);
    assert_eq!(names(&cache, &of("to-dev")).await.len(), 2 * PARSED + 1);
    let changes = cache.changes();
    while changes.try_recv().is_ok() {}
    cache.apply(Event::Apply(item(text(PARSED, "to-prod", 2))));
    assert_eq!(changes.try_recv().unwrap().before, Some(Ok(Arc::new(arrived))));
    assert_eq!(names(&cache, &of("to-prod")).await, [name.name()]);
}

#[test]
fn the_event_of_an_own_write_is_not_parsed_again() {
    let cache = empty();
    fill(&cache, vec![]);
    let response = decode::item(promotions(), &format!("{}\n", raw("menu-1", "to-dev", 5))).unwrap();
    let written = response.content.clone().unwrap();
    cache.expect_written(response);
    let is_shared = |config| {
        let line = format!(r#"{{"type":"ADDED","object":{}}}"#, raw("menu-1", config, 5));
        let event = decode::event(promotions(), &line, |text| cache.echo(text)).unwrap();
        matches!(event, kube::core::WatchEvent::Added(Entry { content: Ok(it), .. }) if Arc::ptr_eq(&it, &written))
    };
    // The text decides, not the version: a change of the schema changes only the text.
    assert_eq!(["to-uat", "to-dev"].map(is_shared), [false, true]);
}
