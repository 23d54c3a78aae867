//! The running side from a cluster, read with no permission that the deployment lacks (F2, F4).
//!
//! Each object is read by its name. What cannot be read is named in the forecast, and is no reason to fail.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::RefusalClass;

use super::error::NAME_IN_USE;
use super::port::{Kinds, Request, Server, send_all};
use super::{ForecastError, Proposal, Sides, inventory, named};
use crate::appliers::{Applier, Merge, Role, Takeover};
use crate::object::{Kind, LAST_APPLIED, Object};

/// Returns both sides, and the kinds that the server has for them.
pub(crate) async fn read(proposal: &mut Proposal, server: &dyn Server) -> Result<(Sides, Kinds), ForecastError> {
    let namespace = proposal.namespace.get_or_insert_with(|| "default".into()).clone();
    let objects = std::mem::take(&mut proposal.objects);
    let mut sides = Sides::default();
    let inventory = inventory_of(proposal, server).await?;
    sides.notes.unseen.extend(inventory.as_ref().err().map(ToString::to_string));

    let versions: BTreeSet<_> = objects.iter().chain(inventory.iter().flatten()).map(Object::api_version).collect();
    let versions: Vec<_> = ["v1"].into_iter().chain(versions.into_iter().filter(|version| *version != "v1")).collect();
    let mut kinds = Kinds::default();
    let unanswered = kinds.discover(server, &versions).await?;
    sides
        .notes
        .unseen
        .extend(unanswered.iter().map(|version| format!("the cluster does not describe the kinds of {version} now")));
    for object in objects {
        let id = kinds.id_of(&object, &namespace);
        sides.entries.entry(id.clone()).or_default().is_unread =
            unanswered.iter().any(|version| version == object.api_version());
        sides.want(id, object);
    }
    let has_all = inventory.is_ok() && proposal.helm.is_some();
    for object in inventory.into_iter().flatten() {
        let entry = sides.entries.entry(kinds.id_of(&object, &namespace)).or_default();
        entry.is_in_inventory = true;
        // Of two, Helm compares with the first.
        entry.applied.get_or_insert(Box::new(object));
    }
    read_live(proposal, server, &kinds, &mut sides).await?;
    if !has_all {
        inventory::add_predecessors(server, &mut sides).await?;
    }
    Ok((sides, kinds))
}

/// Returns the objects that the applier knows as its own, or what is not seen without them.
async fn inventory_of(
    proposal: &mut Proposal,
    server: &dyn Server,
) -> Result<Result<Vec<Object>, &'static str>, ForecastError> {
    Ok(match (proposal.applier().name(), &mut proposal.helm) {
        (_, Some(helm)) if helm.is_first => {
            if helm.needs_free_name && inventory::of_release(server, helm).await?.is_some() {
                return Err(ForecastError::new(RefusalClass::Refused, NAME_IN_USE));
            }
            Ok(Vec::new())
        }
        (_, Some(helm)) => {
            let revision = inventory::of_release(server, helm).await?;
            if let Merge::OnServer { takeover, .. } = &mut helm.merge
                && revision.as_ref().is_some_and(|revision| revision["apply_method"] == "ssa")
            {
                *takeover = Takeover::None;
            }
            let objects = revision
                .and_then(|revision| super::input::parse(revision["manifest"].as_str().unwrap_or_default(), "").ok());
            objects.ok_or(
                "what Helm deletes, because its record of the release is in no Secret or ConfigMap that can be read",
            )
        }
        (Applier::KubectlPrune, _) if proposal.is_command => {
            proposal.pruned.take().ok_or("what kubectl prunes, because its dry run has failed")
        }
        (Applier::Kubectl, _) => {
            Err("objects that the files no longer have, because kubectl keeps no list of them and leaves them running")
        }
        _ => {
            Err("what is deleted, because files have no list of earlier objects; --from or your own command shows that")
        }
    })
}

async fn read_live(
    proposal: &Proposal,
    server: &dyn Server,
    kinds: &Kinds,
    sides: &mut Sides,
) -> Result<(), ForecastError> {
    let mut asked = Vec::new();
    let mut requests = Vec::new();
    for (id, entry) in &mut sides.entries {
        // The deployment itself never reads the pod of a test.
        let is_idle = entry.wanted.as_ref().is_some_and(|wanted| {
            matches!(wanted.kind, Kind::Job | Kind::Pod)
                && matches!(proposal.applier().role(wanted, None), Role::IdleHook { .. })
        });
        let path = entry.wanted.iter().chain(&entry.applied).find_map(|object| kinds.path_of(id, object));
        if let Some(path) = path.filter(|_| entry.is_in_inventory || !is_idle) {
            requests.push(Request::read(path));
            asked.push((id, entry));
        }
    }
    let mut unread = BTreeMap::<_, Vec<_>>::new();
    for ((id, entry), reply) in asked.into_iter().zip(send_all(server, &requests).await?) {
        if reply.is_success() {
            let live = Object::new(reply.body, "");
            if proposal.helm.is_none() {
                let applied = live.annotation(LAST_APPLIED).and_then(|text| serde_json::from_str(text).ok());
                entry.applied = applied.map(|json| Box::new(Object::new(json, "")));
            }
            entry.live = Some(Box::new(live));
        } else if reply.code != 404 {
            unread.entry(reply.code).or_default().push(id);
            sides.notes.raw_errors.push(format!("{}: {}", id.key(), reply.message()));
            // The record of the release is then the best that is known.
            entry.live = entry.applied.take().map(|applied| Box::new(applied.normalized()));
            entry.is_unread = true;
        }
    }
    for (code, ids) in unread {
        let reason = if code == 403 {
            "your account may not read".into()
        } else {
            format!("the status {code} was the answer for")
        };
        sides.notes.unseen.push(format!("what runs now, where {reason} {}", named(ids)));
    }
    Ok(())
}
