//! The versions that a first stage has dropped, which assembly then leaves out of later vectors (V2).

use konfidence_sdk_core::internal::named::{Choices, is_same_version};
use konfidence_sdk_core::kernel::{Step, Write};

use super::Pass;
use super::goal::reverts_by_itself;
use crate::Action;
use crate::load::Placed;
use crate::versions::versions_in_name;

/// Maximum number of versions of one component that are left out.
const MAX_VERSIONS: usize = 8;

impl Pass<'_> {
    pub(super) fn tell_assembly(&mut self) {
        let view = self.view;
        let (Some(template), Some(active)) = (&view.template, &view.active) else { return };
        let mut choices = Choices::of(template);
        if view.abort().is_some() {
            self.leave_out(&mut choices, &view.wanted, active, &view.wanted.vector);
        } else if view.is_active(&view.wanted.id) {
            // A newer version has succeeded, or a retry.
            for (name, version) in self.next.versions.get(&active.vector).into_iter().flatten() {
                choices
                    .left_out
                    .retain(|own, left_out| own != name || is_same_version(&left_out.instead, &version.to_string()));
            }
        } else if view.is_rollback() || versions_in_name(&view.wanted.vector).is_some() {
            let latest = template.status.as_ref().and_then(|status| status.latest_vector.as_deref());
            self.leave_out(&mut choices, active, &view.wanted, latest.unwrap_or_default());
        }
        if choices != Choices::of(template) {
            self.confirm();
            let write = Write::edit_status(&**template, |template| choices.put(template, self.now));
            self.plan.push(Step::write(Action::LeaveOut, write));
        }
    }

    /// Notes the versions in which `dropped` differs from `kept`.
    fn leave_out(&self, choices: &mut Choices, dropped: &Placed, kept: &Placed, after: &str) {
        let [Some(dropped), Some(kept)] = [dropped, kept].map(|placed| self.next.versions.get(&placed.vector)) else {
            return;
        };
        let is_automatic = self.view.abort().is_some_and(|abort| abort.by.is_empty());
        for (name, version) in dropped {
            // The next vector would otherwise downgrade what is not reverted automatically (V18).
            let mut fields = self.view.target.fields.iter().filter(|field| field.component == *name);
            if is_automatic && !fields.all(reverts_by_itself) {
                continue;
            }
            let version = version.to_string();
            let instead = kept.get(name).map(ToString::to_string);
            let Some(instead) = instead.filter(|instead| !is_same_version(instead, &version)) else { continue };
            let left_out = choices.left_out.entry(name.clone()).or_default();
            if !left_out.has(&version) {
                left_out.versions.insert(0, version);
                left_out.versions.truncate(MAX_VERSIONS);
                left_out.after = after.into();
            }
            left_out.instead = instead;
        }
    }
}
