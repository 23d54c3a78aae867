//! The writes that make the objects of Flux what the stored record says (D32).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::workload::{self, WorkloadKind};
use konfidence_sdk_core::deployers::{Verdict, spec};
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::store::{Key, Version};
use konfidence_types::deployer::DeployerReason::{FluxMissing, NameOccupied};
use konfidence_types::deployer::{APPLICATION_OBJECT, Kustomization, OciRepository};

use super::pass::Pass;
use crate::deploy::flux::{Hold, Role, Slot, is_ours, name_of};
use crate::deploy::load::Stored;
use crate::deploy::progress::Progress;
use crate::deploy::record::id_of_copy;
use crate::deploy::steps::{self, Action, Step, Write};

/// Interval at which an object is read again that no watch reports, because it lacks our label.
const LOOK_AGAIN: SignedDuration = SignedDuration::from_secs(15);

pub(super) fn writes(pass: &mut Pass<'_>) -> Vec<Step> {
    let view = pass.view;
    // One object refers to another by its name, so none is written while a name is not ours.
    if let Some(obstacle) = view.slots.iter().find_map(obstacle) {
        pass.draft.plan.wake_at(after(pass.now, LOOK_AGAIN));
        pass.holdup = Some(obstacle);
        return Vec::new();
    }
    let hold = view.slot(Role::Application).and_then(|slot| write_hold(slot, view.stored.record.drift.is_held));
    view.slots.iter().filter_map(write_slot).chain(hold).chain(put_away(&view.stored, &view.slots, true)).collect()
}

/// Returns the write that suspends the application once Flux has applied it, or that ends our suspension (D283).
fn write_hold(slot: &Slot, is_wanted: bool) -> Option<Step> {
    let stored = slot.current()?;
    let kind = slot.wanted.kind;
    let write = match Hold::of(stored) {
        None if is_wanted && slot.progress() == Progress::Ready => {
            workload::edit(kind, stored, |it| Hold::Changes.put_on(it))
        }
        // A user has resumed it. With the mark, their next suspension would pass for ours.
        None if Hold::marked_on(stored).is_some() => workload::edit(kind, stored, Hold::lift),
        Some(Hold::Changes) if !is_wanted => workload::edit(kind, stored, Hold::lift),
        _ => return None,
    };
    Some(steps::write(Action::Hold, write))
}

/// Returns the write that makes an object as it is wanted. One that is being deleted is created again once it is gone.
fn write_slot(slot: &Slot) -> Option<Step> {
    let kind = slot.wanted.kind;
    let write = match slot.found() {
        Some(stored) if slot.current().is_some() || stored.metadata.deletion_timestamp.is_some() => return None,
        Some(stored) => workload::edit(kind, stored, |object| slot.apply_to(object)),
        None => {
            let mut object = slot.wanted.object.clone();
            slot.apply_to(&mut object);
            workload::create(kind, object)
        }
    };
    Some(steps::write(Action::Write(kind), write))
}

fn obstacle(slot: &Slot) -> Option<Verdict> {
    let occupied = |why: &str| Some((NameOccupied, format!("{} {why}; rename or remove it", slot.title())));
    match &slot.stored {
        Seen::NotServed => {
            let remedy = "install Flux, and run `konfidence doctor`";
            Some((FluxMissing, format!("the cluster does not serve the kind {}; {remedy}", slot.wanted.kind)))
        }
        Seen::Unreadable(_) => occupied("cannot be read"),
        Seen::Found(object) if !is_ours(object) => occupied("already exists, and is not Konfidence's"),
        _ => None,
    }
}

/// Returns the writes for the objects that are not wanted. A preparation is suspended, because Flux would run a deleted Job
/// again. The application's own object is never touched, and keeps its source.
pub(super) fn put_away(stored: &Stored, wanted: &[Slot], deletes_sources: bool) -> Vec<Step> {
    let mut writes = Vec::new();
    for (kind, object) in &stored.objects {
        let name = name_of(object);
        let is_wanted = name == APPLICATION_OBJECT || wanted.iter().any(|slot| slot.name() == name);
        if is_wanted || object.metadata.deletion_timestamp.is_some() {
            continue;
        }
        match (kind, id_of_copy(name)) {
            (WorkloadKind::OciRepository, _) if deletes_sources && !is_source_used(stored, name) => {
                let source = OciRepository::from(object.clone());
                writes.push(steps::write(Action::DeleteSource, Write::delete(&Key::of(&source), Version::of(&source))));
            }
            (WorkloadKind::Kustomization, Some(id)) if stored.record.retired.contains(id) => {
                let copy = Kustomization::from(object.clone());
                writes.push(steps::write(Action::DeleteCopy, Write::delete(&Key::of(&copy), Version::of(&copy))));
            }
            (WorkloadKind::Kustomization, None) if !spec::is_suspended(object) => {
                let suspend = workload::edit(*kind, object, |it| it.spec["suspend"] = true.into());
                writes.push(steps::write(Action::SuspendPreparation, suspend));
            }
            _ => {}
        }
    }
    writes
}

/// Returns whether the application or a copy still runs from the source `name`.
fn is_source_used(stored: &Stored, name: &str) -> bool {
    stored.objects.iter().any(|(_, object)| {
        let runs_pods = name_of(object) == APPLICATION_OBJECT || id_of_copy(name_of(object)).is_some();
        runs_pods && ["chartRef", "sourceRef"].iter().any(|reference| object.spec[reference]["name"] == name)
    })
}
