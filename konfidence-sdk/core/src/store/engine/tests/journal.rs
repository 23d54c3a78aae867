use std::io;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

use futures::FutureExt;
use futures::executor::block_on;

use super::*;

/// A journal whose commits wait until the test supplies their result.
struct Judged {
    taken: Sender<Vec<(u64, ChangeType)>>,
    verdicts: Receiver<io::Result<()>>,
}

impl Journal for Judged {
    fn commit(&mut self, records: &[JournalEntry]) -> io::Result<()> {
        let taken = records.iter().map(|record| (record.event.revision, record.event.change)).collect();
        // The test may be over.
        let _ = self.taken.send(taken);
        self.verdicts.recv().unwrap_or(Ok(()))
    }
}

struct Bench {
    engine: Engine,
    taken: Receiver<Vec<(u64, ChangeType)>>,
    verdicts: Sender<io::Result<()>>,
}

fn bench(saved: Saved) -> Bench {
    let ((taken_by, taken), (verdicts, judged_by)) = (channel(), channel());
    let journal = Judged { taken: taken_by, verdicts: judged_by };
    let engine = Engine::restore(Options::new(Arc::new(noon())), saved, Box::new(journal)).unwrap();
    Bench { engine, taken, verdicts }
}

impl Bench {
    fn revisions(&self) -> Vec<u64> {
        self.taken.recv().unwrap().into_iter().map(|(revision, _)| revision).collect()
    }
}

#[test]
fn only_writers_see_an_uncommitted_write() {
    let bench = bench(Saved::default());
    let menus = menus(&bench.engine);
    let mut watch = menus.watch(None, bench.engine.published()).unwrap();
    menus.create(menu("winter"), Scope::Main).unwrap();
    let committed = bench.engine.committed();
    assert_eq!(bench.revisions(), [2]);

    assert!(menus.get("bakery", "winter").is_some());
    assert!(menus.get_published("bakery", "winter").is_none());
    assert_eq!(menus.list_published(None), Listing { items: Vec::new(), revision: 1 });
    assert!(matches!(menus.list_at(2, None), Err(EngineError::Ahead { asked: 2, present: 1 })));
    assert_eq!(watch.try_next(), Ok(None));
    assert_eq!(watch.progress(), Ok(Some(1)));
    assert_eq!(menus.create(menu("winter"), Scope::Main), Err(EngineError::AlreadyExists));

    bench.verdicts.send(Ok(())).unwrap();
    assert_eq!(block_on(committed), Ok(()));
    assert!(menus.get_published("bakery", "winter").is_some());
    assert_eq!(menus.list_published(None).revision, 2);
    assert_eq!(watch.try_next().unwrap().unwrap().revision, 2);
}

#[test]
fn a_commit_wakes_a_waiting_watch() {
    let bench = bench(Saved::default());
    let menus = menus(&bench.engine);
    let mut watch = menus.watch(None, 1).unwrap();
    menus.create(menu("winter"), Scope::Main).unwrap();
    assert_eq!(futures::StreamExt::next(&mut watch).now_or_never(), None);
    bench.verdicts.send(Ok(())).unwrap();
    assert_eq!(block_on(futures::StreamExt::next(&mut watch)).unwrap().unwrap().revision, 2);
}

#[test]
fn writes_during_a_commit_form_the_next_commit() {
    let bench = bench(Saved::default());
    let menus = menus(&bench.engine);
    menus.create(menu("a"), Scope::Main).unwrap();
    assert_eq!(bench.revisions(), [2]);
    for name in ["b", "c", "d"] {
        menus.create(menu(name), Scope::Main).unwrap();
    }
    bench.verdicts.send(Ok(())).unwrap();
    assert_eq!(bench.revisions(), [3, 4, 5]);
    bench.verdicts.send(Ok(())).unwrap();
    assert_eq!(block_on(bench.engine.committed()), Ok(()));
}

#[test]
fn writes_that_belong_together_are_never_parted() {
    let bench = bench(Saved::default());
    let menus = menus(&bench.engine);
    let whole = bench.engine.whole();
    menus.create(menu("a"), Scope::Main).unwrap();
    // The journal's thread was notified; it must not commit before the second write.
    assert_eq!(bench.taken.recv_timeout(std::time::Duration::from_millis(50)).ok(), None);
    menus.create(menu("b"), Scope::Main).unwrap();
    drop(whole);
    assert_eq!(bench.revisions(), [2, 3]);
    bench.verdicts.send(Ok(())).unwrap();
}

#[test]
fn a_failing_journal_stops_writes_until_a_retry_succeeds() {
    let bench = bench(Saved::default());
    let menus = menus(&bench.engine);
    menus.create(menu("a"), Scope::Main).unwrap();
    bench.verdicts.send(Ok(())).unwrap();
    block_on(bench.engine.committed()).unwrap();
    assert_eq!(bench.revisions(), [2]);

    menus.create(menu("b"), Scope::Main).unwrap();
    let committed = bench.engine.committed();
    bench.verdicts.send(Err(io::Error::other("no space"))).unwrap();
    let unavailable = EngineError::Unavailable { message: "no space".into() };
    assert_eq!(block_on(committed), Err(unavailable.clone()));
    assert_eq!(menus.create(menu("c"), Scope::Main), Err(unavailable.clone()));
    assert_eq!(menus.delete("bakery", "a", &Precondition::NONE, None), Err(unavailable.clone()));
    assert_eq!(block_on(bench.engine.committed()), Err(unavailable));
    assert!(menus.get_published("bakery", "a").is_some());
    assert!(menus.get_published("bakery", "b").is_none());

    assert_eq!(bench.revisions(), [3]);
    bench.verdicts.send(Ok(())).unwrap();
    assert_eq!(bench.revisions(), [3], "the same again");
    while bench.engine.published() < 3 {
        std::thread::yield_now();
    }
    menus.create(menu("c"), Scope::Main).unwrap();
    bench.verdicts.send(Ok(())).unwrap();
    assert_eq!(block_on(bench.engine.committed()), Ok(()));
}

#[test]
fn the_history_keeps_unpublished_events() {
    let ((taken_by, taken), (verdicts, judged_by)) = (channel(), channel());
    let journal = Judged { taken: taken_by, verdicts: judged_by };
    let options = Options { history: 2, ..Options::new(Arc::new(noon())) };
    let engine = Engine::restore(options, Saved::default(), Box::new(journal)).unwrap();
    let menus = menus(&engine);
    let mut watch = menus.watch(None, 1).unwrap();
    for name in ["a", "b", "c", "d", "e"] {
        menus.create(menu(name), Scope::Main).unwrap();
    }
    let committed = engine.committed();
    assert_eq!(menus.list_published(None).items.len(), 0);
    drop((verdicts, taken));
    block_on(committed).unwrap();
    // The revision has left the history: the result is an error, not a partial list.
    assert_eq!(watch.try_next(), Err(EngineError::Expired { asked: 1, oldest: 4 }));
    assert_eq!(menus.events_after(4).unwrap().len(), 2);
}

#[test]
fn an_engine_goes_on_from_what_was_saved() {
    /// Keeps everything.
    #[derive(Clone, Default)]
    struct Kept(Arc<Mutex<Vec<JournalEntry>>>);
    impl Journal for Kept {
        fn commit(&mut self, records: &[JournalEntry]) -> io::Result<()> {
            self.0.lock().unwrap().extend_from_slice(records);
            Ok(())
        }
    }
    let kept = Kept::default();
    let begin = |saved| Engine::restore(Options::new(Arc::new(noon())), saved, Box::new(kept.clone())).unwrap();
    let engine = begin(Saved::default());
    let before = menus(&engine);
    let owner = before.create(menu("owner"), Scope::Main).unwrap().object;
    let mut dependent = menu("dependent");
    dependent["metadata"]["ownerReferences"] = json!([{
        "apiVersion": "bakery.example/v1", "kind": "Menu", "name": "owner", "uid": owner.uid(),
    }]);
    let dependent = before.create(dependent, Scope::Main).unwrap().object;
    before.create(menu("gone"), Scope::Main).unwrap();
    before.delete("bakery", "gone", &Precondition::NONE, None).unwrap();
    let revision = engine.revision();
    drop((engine, before));
    let written = std::mem::take(&mut *kept.0.lock().unwrap());
    assert_eq!(written.last().unwrap().event.revision, revision);
    assert!(!written.last().unwrap().is_kept());

    let objects = vec![dependent.json().clone(), owner.json().clone()];
    let saved = Saved { revision, resources: vec![(resource("Menu", "menus"), objects)] };
    let engine = begin(saved);
    let after = menus(&engine);
    assert_eq!(after.list_published(None), Listing { items: vec![dependent, owner], revision });
    assert!(matches!(after.watch(None, revision - 1), Err(EngineError::Expired { .. })));
    let mut watch = after.watch(None, revision).unwrap();
    after.delete("bakery", "owner", &Precondition::NONE, None).unwrap();
    block_on(engine.committed()).unwrap();
    assert_eq!(after.list_published(None).items, [], "owners are known as before");
    assert_eq!(watch.try_next().unwrap().unwrap().revision, revision + 1);
}

#[test]
fn an_object_that_is_recreated_after_a_restart_has_a_new_uid() {
    let mut uids = std::collections::BTreeSet::new();
    let mut revision = 0;
    for _ in 0..3 {
        let Bench { engine, verdicts, .. } = bench(Saved { revision, resources: Vec::new() });
        drop(verdicts);
        assert!(uids.insert(create(&menus(&engine), menu("winter")).uid().to_owned()));
        menus(&engine).delete("bakery", "winter", &any(), None).unwrap();
        revision = engine.revision();
    }
}

#[test]
fn what_no_engine_has_written_is_not_restored() {
    let good = json!({"metadata": {"name": "a", "namespace": "bakery", "uid": "u", "resourceVersion": "5"}});
    let cases = [
        (vec![json!({"metadata": {"name": "a"}})], "no name or no uid"),
        (vec![json!({"metadata": {"name": "a", "uid": "u", "resourceVersion": "x"}})], "none that has happened"),
        (vec![json!({"metadata": {"name": "a", "uid": "u", "resourceVersion": "8"}})], "none that has happened"),
        (vec![good.clone(), good], "there twice"),
    ];
    for (objects, why) in cases {
        let (verdicts, judged_by) = channel();
        drop(verdicts);
        let journal = Judged { taken: channel().0, verdicts: judged_by };
        let saved = Saved { revision: 7, resources: vec![(resource("Menu", "menus"), objects)] };
        let refused = Engine::restore(Options::new(Arc::new(noon())), saved, Box::new(journal));
        let refused = refused.err().unwrap().to_string();
        assert!(refused.contains("menus") && refused.contains(why), "{refused}");
    }
}
