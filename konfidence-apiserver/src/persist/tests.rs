use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::executor::block_on;
use jiff::Timestamp;
use konfidence_sdk::store::Precondition;
use konfidence_sdk_core::store::engine::{Collection, EngineError, Listing, ResourceType, Scope, seeded};
use redb::{ReadableDatabase, ReadableTable, TableDefinition};
use serde_json::{Value, json};

use super::*;
use crate::json::MAX_DEPTH;

/// A temporary directory, removed on drop.
struct Folder(PathBuf);

impl Folder {
    fn new() -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let name = format!("konfidence-persist-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let folder = std::env::temp_dir().join(name);
        fs::create_dir_all(&folder).unwrap();
        Self(folder)
    }

    fn copy(&self) -> Self {
        let copy = Self::new();
        for name in ["objects.redb", "revision", "lock"] {
            fs::copy(self.0.join(name), copy.0.join(name)).unwrap();
        }
        copy
    }

    fn open(&self) -> Result<Engine, OpenError> {
        open(&self.0, Options::new(Arc::new("2026-03-01T12:00:00Z".parse::<Timestamp>().unwrap())))
    }

    /// Returns the error of opening, whose message must name the path and a remedy.
    fn refusal(&self) -> OpenError {
        let refused = self.open().map(|_| ()).unwrap_err();
        let message = refused.to_string();
        assert!(message.contains(self.0.to_str().unwrap()), "{message}");
        assert!(message.contains(" directory"), "{message}");
        refused
    }

    fn is_damaged(&self, why: &str) {
        match self.refusal() {
            OpenError::Damaged { why: message, .. } => assert!(message.contains(why), "{message}"),
            other => panic!("{other}"),
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn menus(engine: &Engine) -> Collection {
    engine.collection(ResourceType {
        group: "bakery.example".into(),
        version: "v1".into(),
        kind: "Menu".into(),
        plural: "menus".into(),
        namespaced: true,
        status_subresource: true,
        counts_generations: true,
    })
}

fn write(engine: &Engine, number: u64) {
    let name = format!("menu-{number}");
    let menu = json!({"metadata": {"namespace": "bakery", "name": name}, "spec": {"pages": "x".repeat(200)}});
    menus(engine).create(menu, Scope::Main).unwrap();
}

/// Returns a directory after creates, updates and deletes, and its content.
fn filled(objects: u64) -> (Folder, Listing) {
    let folder = Folder::new();
    let engine = folder.open().unwrap();
    for number in 0..objects {
        write(&engine, number);
    }
    block_on(engine.committed()).unwrap();
    let menus = menus(&engine);
    for number in (0..objects).step_by(3) {
        let name = format!("menu-{number}");
        let changed = menus.update("bakery", &name, &Precondition::NONE, Scope::Main, |menu| {
            let mut menu = menu.json().clone();
            menu["spec"]["pages"] = number.into();
            menu["metadata"]["finalizers"] = json!(["bakery.example/hold"]);
            Ok::<_, EngineError>(menu)
        });
        changed.unwrap();
        menus.delete("bakery", &name, &Precondition::NONE, None).unwrap();
        let next = format!("menu-{}", number + 1);
        if number + 1 < objects {
            menus.delete("bakery", &next, &Precondition::NONE, None).unwrap();
        }
    }
    block_on(engine.committed()).unwrap();
    let listing = menus.list_published(None);
    (folder, listing)
}

fn stored(engine: &Engine) -> Listing {
    menus(engine).list_published(None)
}

#[test]
fn objects_and_revision_survive_a_restart() {
    let (folder, listing) = filled(50);
    for _ in 0..2 {
        assert_eq!(stored(&folder.open().unwrap()), listing);
    }
    let engine = folder.open().unwrap();
    write(&engine, 1000);
    assert_eq!(engine.revision(), listing.revision + 1, "versions go on where they were");
}

#[test]
fn writes_fail_once_the_directory_is_removed_or_replaced() {
    for replaced in [false, true] {
        let (folder, _) = filled(10);
        let other = folder.copy();
        let engine = folder.open().unwrap();
        write(&engine, 100);
        block_on(engine.committed()).unwrap();
        fs::remove_dir_all(&folder.0).unwrap();
        if replaced {
            fs::rename(&other.0, &folder.0).unwrap();
        }
        write(&engine, 101);
        let refused = block_on(engine.committed()).unwrap_err().to_string();
        assert!(refused.contains(folder.0.to_str().unwrap()), "{refused}");
        drop(engine);
        if replaced {
            assert!(
                !stored(&folder.open().unwrap()).items.iter().any(|menu| menu.name() == "menu-101"),
                "it is left alone"
            );
        }
    }
}

#[test]
fn every_accepted_object_can_be_read_back() {
    let folder = Folder::new();
    let engine = folder.open().unwrap();
    let create = |name: &str, spec: Value| {
        menus(&engine).create(json!({"metadata": {"namespace": "bakery", "name": name}, "spec": spec}), Scope::Main)
    };
    let lists = |depth| (0..depth).fold(json!(1), |inner, _| Value::Array(vec![inner]));
    create("deepest", lists(MAX_DEPTH - 1)).unwrap();
    create("deeper", lists(MAX_DEPTH)).unwrap_err();
    // The `Deserialize` of `Value` gives this key a special meaning.
    create("reserved", json!({"$serde_json::private::RawValue": 1})).unwrap();
    block_on(engine.committed()).unwrap();
    let listing = stored(&engine);
    drop(engine);
    assert_eq!(stored(&folder.open().unwrap()), listing);
}

#[test]
fn a_second_user_of_the_directory_is_refused() {
    let folder = Folder::new();
    let engine = folder.open().unwrap();
    assert!(matches!(folder.refusal(), OpenError::InUse { .. }));
    write(&engine, 1);
    block_on(engine.committed()).unwrap();
    drop(engine);
    folder.open().unwrap();
}

#[test]
fn only_the_owner_can_read_the_directory() {
    use std::os::unix::fs::PermissionsExt;
    let parent = Folder::new();
    let folder = parent.0.join("new").join("data");
    open(&folder, Options::new(Arc::new(Timestamp::UNIX_EPOCH))).unwrap();
    let mode = |path: PathBuf| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(folder.clone()), 0o700);
    assert_eq!(mode(folder.join("objects.redb")) & 0o077, 0);
}

#[test]
fn a_truncated_database_is_refused() {
    let (folder, _) = filled(200);
    let length = fs::metadata(folder.0.join("objects.redb")).unwrap().len();
    for kept in [0, 1, 100, 4096, length / 3, length / 2, length - 4096, length - 1] {
        let copy = folder.copy();
        fs::OpenOptions::new().write(true).open(copy.0.join("objects.redb")).unwrap().set_len(kept).unwrap();
        copy.is_damaged("");
    }
}

#[test]
fn a_foreign_file_is_refused_and_left_unchanged() {
    let (folder, _) = filled(5);
    let mut random = seeded(1);
    let noise: Vec<u8> = (0..100_000).map(|_| random().to_le_bytes()[0]).collect();
    for other in [noise, b"not a database".repeat(1000)] {
        let copy = folder.copy();
        fs::write(copy.0.join("objects.redb"), &other).unwrap();
        copy.is_damaged("");
        assert_eq!(fs::read(copy.0.join("objects.redb")).unwrap(), other);
    }
}

#[test]
fn a_flipped_bit_anywhere_is_refused_or_changes_nothing() {
    let (folder, listing) = filled(120);
    let bytes = fs::read(folder.0.join("objects.redb")).unwrap();
    let mut random = seeded(3);
    let mut refused = 0;
    for round in 0..150 {
        let copy = folder.copy();
        let mut damaged = bytes.clone();
        // Every fourth flip is in the header.
        let bound = if round % 4 == 0 { 512 } else { damaged.len() as u64 };
        let place = usize::try_from(random() % bound).unwrap();
        damaged[place] ^= 1 << (random() % 8);
        fs::write(copy.0.join("objects.redb"), &damaged).unwrap();
        match copy.open() {
            Ok(engine) => assert_eq!(stored(&engine), listing, "bit at {place}"),
            Err(OpenError::Damaged { .. }) => refused += 1,
            Err(other) => panic!("byte {place}: {other}"),
        }
    }
    assert!(refused > 10, "only {refused} flips hit anything");
}

#[test]
fn a_database_behind_the_acknowledged_revision_is_refused() {
    let (folder, _) = filled(5);
    let older = fs::read(folder.0.join("objects.redb")).unwrap();
    let engine = folder.open().unwrap();
    write(&engine, 1000);
    block_on(engine.committed()).unwrap();
    drop(engine);
    fs::write(folder.0.join("objects.redb"), older).unwrap();
    folder.is_damaged("was acknowledged");
}

#[test]
fn a_missing_file_is_damage_after_the_first_write() {
    let (folder, _) = filled(5);
    let copy = folder.copy();
    fs::remove_file(copy.0.join("objects.redb")).unwrap();
    copy.is_damaged("it had objects");
    let copy = folder.copy();
    fs::remove_file(copy.0.join("revision")).unwrap();
    copy.is_damaged("missing");
    // The remains of a crash during creation are not damage.
    let empty = Folder::new();
    drop(empty.open().unwrap());
    fs::rename(empty.0.join("objects.redb"), empty.0.join("objects.redb.new")).unwrap();
    fs::OpenOptions::new().write(true).open(empty.0.join("objects.redb.new")).unwrap().set_len(100).unwrap();
    empty.open().unwrap();
}

#[test]
fn damage_to_any_byte_of_the_revision_file_is_detected() {
    let (folder, listing) = filled(3);
    let path = folder.0.join("revision");
    let bytes = fs::read(&path).unwrap();
    for place in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[place] ^= 4;
        fs::write(&path, damaged).unwrap();
        match place {
            0..8 => folder.is_damaged("not a revision file"),
            // A damaged format number cannot be distinguished from a newer one.
            8..16 => assert!(matches!(folder.refusal(), OpenError::Newer { .. })),
            _ => folder.is_damaged("checksum"),
        }
    }
    fs::write(&path, &bytes[..20]).unwrap();
    folder.is_damaged("too short");
    fs::write(&path, bytes).unwrap();
    assert_eq!(stored(&folder.open().unwrap()), listing);
}

#[test]
fn a_newer_format_is_refused_in_either_file() {
    let (folder, _) = filled(3);
    let newer = |refused: OpenError| matches!(refused, OpenError::Newer { found: 7, known: 1, .. });
    let copy = folder.copy();
    fs::write(copy.0.join("revision"), mark::encode(7, 3)).unwrap();
    assert!(newer(copy.refusal()));
    // A newer format may have another checksum, or another length.
    let mut other = mark::encode(7, 3).to_vec();
    other[24..].fill(0);
    fs::write(copy.0.join("revision"), &other).unwrap();
    assert!(newer(copy.refusal()));
    other.extend([9; 40]);
    fs::write(copy.0.join("revision"), &other).unwrap();
    assert!(newer(copy.refusal()));

    let facts = TableDefinition::<&str, u64>::new("facts");
    let database = redb::Database::open(folder.0.join("objects.redb")).unwrap();
    assert_eq!(
        database.begin_read().unwrap().open_table(facts).unwrap().get("format").unwrap().unwrap().value(),
        FORMAT
    );
    let transaction = database.begin_write().unwrap();
    transaction.open_table(facts).unwrap().insert("format", 7).unwrap();
    transaction.commit().unwrap();
    drop(database);
    assert!(newer(folder.refusal()));
}

#[test]
fn a_lost_or_moved_record_is_detected() {
    let objects = TableDefinition::<(&str, &str, &str, &str), &[u8]>::new("objects");
    let key = |name| ("bakery.example", "menus", "bakery", name);
    let (folder, _) = filled(6);
    for (lost, why) in [(true, "missing or too many"), (false, "checksum")] {
        let copy = folder.copy();
        let database = redb::Database::open(copy.0.join("objects.redb")).unwrap();
        let transaction = database.begin_write().unwrap();
        {
            let mut table = transaction.open_table(objects).unwrap();
            let value = table.remove(key("menu-2")).unwrap().unwrap().value().to_vec();
            if !lost {
                table.insert(key("menu-9"), value.as_slice()).unwrap();
            }
        }
        transaction.commit().unwrap();
        drop(database);
        copy.is_damaged(why);
    }
}
