//! What an installation keeps as it runs: the digest of a database, and on a way back claims and databases (D77, D90, D91).

use super::Rules;
use crate::deploy::live::{CLAIMS, ObjectName};
use crate::deploy::precautions::{KeptImage, Precautions};
use crate::deploy::record::{Release, Way};
use crate::impact::{Store, size_of};

impl Rules<'_> {
    pub(super) fn precautions(&self, release: &Release, way: Way) -> Precautions {
        let goes_back = matches!(way, Way::Again | Way::Return);
        let mut precautions = Precautions::default();
        let running = if release.contents.stores.is_empty() { Vec::new() } else { self.running_stores() };
        for wanted in &release.contents.stores {
            let same = running.iter().find(|present| present.title == wanted.title);
            let Some(present) = same.or_else(|| running.iter().find(|present| wanted.shared_claim(present).is_some()))
            else {
                continue;
            };
            let keeps_program = goes_back && wanted.changes_program_of(present) && self.has_started(present);
            let keeps_size = goes_back && same.is_some() && wanted.sizes != present.sizes;
            if keeps_program || keeps_size {
                self.hold(wanted, present, &mut precautions);
                continue;
            }
            for image in &wanted.images {
                let kept = wanted.kept_image(image, present).map(str::to_owned);
                precautions.images.extend(kept.map(|kept| KeptImage {
                    store: wanted.title.clone(),
                    pointer: image.pointer.clone(),
                    image: kept,
                }));
            }
        }
        for (name, size) in release.contents.claims.iter().filter(|_| goes_back) {
            if self.has_grown(name, *size) {
                precautions.left_out.insert(format!("{} {name}", CLAIMS.1));
            }
        }
        if goes_back {
            self.hold_operated(release, &mut precautions);
        }
        precautions.is_delicate = !precautions.left_out.is_empty() || self.changes_stores(release);
        precautions
    }

    /// Leaves a store as it runs, with the config that is its alone.
    ///
    /// What is left out has to be marked, or Flux would delete it. Where that cannot be done, only the image stays.
    fn hold(&self, wanted: &Store, present: &Store, precautions: &mut Precautions) {
        precautions.held.insert(wanted.title.clone());
        let is_kept_anyway = wanted.title.starts_with("StatefulSet ");
        if wanted.title == present.title && (self.has_access() || is_kept_anyway) {
            precautions.left_out.insert(wanted.title.clone());
            precautions.left_out.extend(wanted.own_config.iter().filter(|_| self.has_access()).cloned());
        } else if let Some(main) = wanted.images.first() {
            precautions.images.push(KeptImage {
                store: wanted.title.clone(),
                pointer: main.pointer.clone(),
                image: present.image().into(),
            });
        }
    }

    /// Leaves each database of an operator as it runs that has another size or version. Its operator would refuse those.
    fn hold_operated(&self, release: &Release, precautions: &mut Precautions) {
        let Some((installed, present)) = self.next.installation() else { return };
        for (title, wanted) in &release.contents.operated {
            let running = installed.precautions.operated.get(title).or(present.contents.operated.get(title));
            if let Some(running) = running.filter(|running| *running != wanted) {
                precautions.operated.insert(title.clone(), running.clone());
                precautions.held.insert(title.clone());
                precautions.left_out.insert(title.clone());
            }
        }
    }

    /// Returns the live stores, or else those that the record says to be installed, with the images that they have kept.
    fn running_stores(&self) -> Vec<Store> {
        if self.has_access() {
            let mut workloads = self.live_workloads();
            workloads.sort_by_key(|workload| workload.is_stopped());
            let mut stores = Store::all(&workloads, None);
            // A store that was stopped has an image that is older than the data which it shares with its successor.
            let is_stopped = |store: &Store| workloads.iter().any(|it| it.is_stopped() && it.title() == store.title);
            let all = stores.clone();
            stores.retain(|store| {
                !is_stopped(store)
                    || all
                        .iter()
                        .find(|other| other.shared_claim(store).is_some())
                        .is_none_or(|first| first.title == store.title)
            });
            return stores;
        }
        let Some((installed, release)) = self.next.installation() else { return Vec::new() };
        let mut stores = release.contents.stores.clone();
        for store in &mut stores {
            for image in &mut store.images {
                let mut kept = installed.precautions.images.iter();
                if let Some(kept) = kept.find(|kept| kept.store == store.title && kept.pointer == image.pointer) {
                    image.reference.clone_from(&kept.image);
                } else if let Some(pin) = self.next.adopted.iter().find(|pin| pin.to == image.reference) {
                    image.reference.clone_from(&pin.from);
                }
            }
        }
        stores
    }

    /// Returns whether the present image of a database has run on its data. One that has only crashed has not.
    fn has_started(&self, database: &Store) -> bool {
        let is_held = self.next.installed.as_ref().is_some_and(|it| it.precautions.held.contains(&database.title));
        is_held
            || self.next.is_installation_ready()
            || self.pods_of(&database.title).iter().any(|pod| pod.runs(database.image()))
    }

    /// Returns whether the claim `name` is larger than `size`, or Flux may be about to make it so.
    fn has_grown(&self, name: &str, size: f64) -> bool {
        let was_grown = self.next.installation().is_some_and(|(installed, release)| {
            installed.precautions.left_out.contains(&format!("{} {name}", CLAIMS.1))
                || release.contents.claims.get(name).is_some_and(|installed| *installed > size)
        });
        if !self.has_access() {
            return was_grown;
        }
        let live = self.live_object(&ObjectName::new(CLAIMS, name));
        live.is_some_and(|claim| {
            size_of(claim.json()) > Some(size) || (was_grown && !self.next.is_installation_ready())
        })
    }

    /// Returns whether `release` changes a store, a claim or a strategy, or follows an installation that Helm must not roll back to.
    fn changes_stores(&self, release: &Release) -> bool {
        let Some((installed, present)) = self.next.installation() else { return false };
        let hashes = |release: &Release| {
            release.contents.stores.iter().map(|it| (it.title.clone(), it.hash.clone())).collect::<Vec<_>>()
        };
        let follows_delicate = installed.precautions.is_delicate && !installed.is_ready();
        follows_delicate
            || !installed.precautions.left_out.is_empty()
            || hashes(present) != hashes(release)
            || present.contents.claims != release.contents.claims
            || present.contents.recreated != release.contents.recreated
            || present.contents.operated != release.contents.operated
    }
}
