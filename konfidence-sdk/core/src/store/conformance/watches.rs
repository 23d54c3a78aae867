//! Laws of watches.

use super::fixture::{equal, fails, set_color, set_history, set_value};
use super::probe::{BY_TAG, Probe};
use super::{Breach, Fixture, LawResult, Subject};
use crate::store::{Key, ObjectStore, ObjectWatch, Query, StoreError, Version};

fn version(probe: &Probe) -> String {
    Version::of(probe).resource_version
}

/// A watch from the version of a list or of any write shows every later change, once, in the order of the writes.
pub(super) async fn a_watch_shows_every_change_in_order_from_any_version<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let here = Query::<Probe>::within(&at.namespace);
    let start = at.store.list_live(&here).await?.resource_version;
    let (dev, prod) = (at.key::<Probe>("dev"), at.key::<Probe>("prod"));
    // The version after each write, where one was acknowledged, and a description of the change.
    let mut changes: Vec<(Option<String>, String)> = Vec::new();
    let mut note =
        |probe: &Probe, change: &str| changes.push((Some(version(probe)), format!("{change} at {}", version(probe))));

    let first = at.store.create(&at.probe("dev")).await?;
    note(&first, "added dev");
    let other = at.store.create(&at.probe("prod")).await?;
    note(&other, "added prod");
    let wanted = at.store.patch(&dev, &set_value(&first, 2)).await?;
    note(&wanted, "modified dev");
    let reported = at.store.patch_status(&dev, &set_history(&wanted, 1)).await?;
    note(&reported, "modified dev");
    at.store.delete(&prod, &Version::of(&*other).into()).await?;
    changes.push((None, "deleted prod".into()));
    let again = at.store.create(&at.probe("prod")).await?;
    changes.push((Some(version(&again)), format!("added prod at {}", version(&again))));

    let starts = std::iter::once((0, start))
        .chain(changes.iter().enumerate().filter_map(|(at, (version, _))| Some((at + 1, version.clone()?))));
    for (seen, from) in starts {
        let rest: Vec<String> = changes[seen..].iter().map(|(_, change)| change.clone()).collect();
        let mut watch = at.watching(at.store.watch(&here, Some(&from)).await?);
        equal(&format!("the watch from {from}"), &watch.describe(rest.len()).await?, &rest)?;
    }

    // Nothing follows what was expected: the next change is the next one to be delivered.
    let mut watch = at.watching(at.store.watch(&here, Some(&version(&again))).await?);
    let last = at.store.create(&at.probe("test")).await?;
    equal("the end of the watch", &watch.describe(1).await?, &vec![format!("added test at {}", version(&last))])
}

/// A watch without version first shows an `Added` for each object there is, then the changes.
pub(super) async fn a_watch_without_version_shows_what_is_there_first<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let dev = at.store.create(&at.probe("dev")).await?;
    let prod = at.store.create(&at.probe("prod")).await?;
    let mut watch = at.watching(at.store.watch(&Query::<Probe>::within(&at.namespace), None).await?);
    let mut present = watch.describe(2).await?;
    present.sort();
    let expected = vec![format!("added dev at {}", version(&dev)), format!("added prod at {}", version(&prod))];
    equal("what is there", &present, &expected)?;
    let patched = at.store.patch(&Key::of(&*dev), &set_value(&dev, 2)).await?;
    equal("the first change", &watch.describe(1).await?, &vec![format!("modified dev at {}", version(&patched))])
}

/// A watch from the version of a list, cached or live, shows exactly the changes that the list does not.
pub(super) async fn a_list_and_a_watch_leave_no_gap<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let here = Query::<Probe>::within(&at.namespace);
    at.store.create(&at.probe("dev")).await?;
    for (live, name) in [(false, "prod"), (true, "test")] {
        let listed = if live { at.store.list_live(&here).await? } else { at.store.list(&here).await? };
        let created = at.store.create(&at.probe(name)).await?;
        let mut watch = at.watching(at.store.watch(&here, Some(&listed.resource_version)).await?);
        let what = format!("the first change after the {} list", if live { "live" } else { "cached" });
        equal(&what, &watch.describe(1).await?, &vec![format!("added {name} at {}", version(&created))])?;
    }
    Ok(())
}

/// A watch of a namespace shows nothing of others.
pub(super) async fn a_watch_keeps_to_its_namespace<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let here = Query::<Probe>::within(&at.namespace);
    let start = at.store.list_live(&here).await?.resource_version;
    let mut other = at.probe("other");
    other.metadata.namespace = Some(at.elsewhere.clone());
    at.store.create(&other).await?;
    let created = at.store.create(&at.probe("dev")).await?;
    let mut watch = at.watching(at.store.watch(&here, Some(&start)).await?);
    equal("the first change", &watch.describe(1).await?, &vec![format!("added dev at {}", version(&created))])
}

/// A watch of an index shows an object that gets the value as `Added` and one that loses it as `Deleted`.
pub(super) async fn a_watch_of_an_index_sees_objects_enter_and_leave<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.colored("menu", "blue")).await?;
    let key = Key::of(&*created);
    let by = Query::<Probe>::within(&at.namespace).by(BY_TAG, "red");
    let start = at.store.list_live(&by).await?.resource_version;
    let mut watch = at.watching(at.store.watch(&by, Some(&start)).await?);
    let entered = at.store.patch(&key, &set_color(&created, "red")).await?;
    let changed = at.store.patch(&key, &set_value(&entered, 2)).await?;
    let left = at.store.patch(&key, &set_color(&changed, "green")).await?;
    at.store.patch(&key, &set_color(&left, "blue")).await?;
    let last = at.store.create(&at.colored("other", "red")).await?;
    let expected = vec![
        format!("added menu at {}", version(&entered)),
        format!("modified menu at {}", version(&changed)),
        "deleted menu".to_owned(),
        format!("added other at {}", version(&last)),
    ];
    equal("the watch", &watch.describe(4).await?, &expected)
}

/// A watch from a version whose history the server has forgotten fails with `Expired`, at once or as its first
/// item.
pub(super) async fn a_watch_from_a_forgotten_version_is_expired<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let here = Query::<Probe>::within(&at.namespace);
    let created = at.store.create(&at.probe("dev")).await?;
    let mut old = version(&created);
    let patched = at.store.patch(&Key::of(&*created), &set_value(&created, 2)).await?;
    at.store.patch(&Key::of(&*created), &set_value(&patched, 3)).await?;
    if !at.subject.forget_history(&at.store).await {
        let none =
            || Breach::NotApplicable("the subject's server has not forgotten anything, nor can be created to".into());
        old = at.subject.forgotten_version(&at.store).await.ok_or_else(none)?;
    }
    let opened = at.store.watch(&here, Some(&old)).await;
    let first = match opened {
        Err(error) => Err(error),
        Ok(mut stream) => at.first(&mut stream).await?,
    };
    fails("the watch", first, "Expired", |error| matches!(error, StoreError::Expired { .. }))
}
