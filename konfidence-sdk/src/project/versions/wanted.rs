//! The version of an app that a user asks about.

use konfidence_sdk_core::marks::failures::FailedVersion;
use konfidence_sdk_core::release::named::is_same_version;

use super::Versions;
use crate::project::unknown::lacks;

/// Number of digits of a digest that a [`Versions`] keeps.
const DIGITS: usize = 12;

/// A version of one component. Each part that is not empty has to fit.
pub(super) struct Wanted {
    pub(super) component: String,
    tag: String,
    digest: String,
}

impl Wanted {
    /// Returns the version that `component` has in `versions`.
    pub(super) fn of(component: &str, versions: &Versions) -> Option<Self> {
        let (tag, digest) = parts(versions.get(component)?);
        Some(Self { component: component.into(), tag: tag.into(), digest: digest.into() })
    }

    pub(super) fn is_in(&self, versions: &Versions) -> bool {
        versions.get(&self.component).is_some_and(|version| self.fits(version))
    }

    pub(super) fn has_failed_in(&self, failure: &FailedVersion) -> bool {
        failure.component == self.component && self.fits(&failure.version)
    }

    /// Unlike [`is_same_version`], this takes no missing part for an equal one.
    fn fits(&self, version: &str) -> bool {
        let (tag, digest) = parts(version);
        (self.tag.is_empty() || (!tag.is_empty() && is_same_version(&self.tag, tag)))
            && (self.digest.is_empty() || self.digest == digest)
    }
}

fn parts(version: &str) -> (&str, &str) {
    version.split_once('@').unwrap_or((version, ""))
}

/// Reads `TAG` or `COMPONENT=TAG,...` for `app`, which has the components of `present`.
pub(super) fn parse(text: &str, app: &str, present: &Versions) -> Result<Vec<Wanted>, String> {
    let names: Vec<_> = present.iter().map(|(name, _)| name.to_owned()).collect();
    let parse_one = |text: &str| {
        let (component, version) = match (text.split_once('='), &*names) {
            (Some((name, _)), _) if present.get(name).is_none() => {
                return Err(lacks(&format!("app {app}"), "component", name, &names));
            }
            (Some(pair), _) => pair,
            (None, [only]) => (only.as_str(), text),
            (None, _) if present.get(app).is_some() => (app, text),
            // Another component may have that tag already.
            (None, _) => {
                return Err(format!(
                    "app {app} has several components: write COMPONENT={text} with one of {}",
                    names.join(", ")
                ));
            }
        };
        let (tag, digest) = parts(version);
        let digest = digest.trim_start_matches("sha256:");
        let is_digest = digest.len() >= DIGITS && digest.bytes().all(|byte| byte.is_ascii_hexdigit());
        if version.is_empty() || (version.contains('@') && !is_digest) || tag.contains(['/', ':', '=', ' ']) {
            return Err(format!(
                "{text:?} is not a version of app {app}: write a tag such as 1.4.0, without an image's name or an \
                 approval code"
            ));
        }
        Ok(Wanted { component: component.into(), tag: tag.into(), digest: format!("{digest:.DIGITS$}") })
    };
    text.split(',').map(parse_one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v166_a_version_fits_only_if_all_its_parts_do() {
        for (text, present, expected) in [
            ("v1", "web=v1", Some(true)),
            ("v1", "web=v10", Some(false)),
            ("1.0+a", "web=1.0_a", Some(true)),
            ("v1", "web=v1@0123456789ab", Some(true)),
            ("v1", "web=@0123456789ab", Some(false)),
            ("v1@sha256:0123456789abcdef", "web=v1@0123456789ab", Some(true)),
            ("@0123456789ab", "web=v1", Some(false)),
            ("v1", "cart=v2,db=v1", Some(false)),
            ("api=v1,web=v2", "api=v1,web=v2", Some(true)),
            ("api=v1,web=v2", "api=v1,web=v1", Some(false)),
            ("v1", "api=v1,web=v2", None),
            ("db=v1", "web=v1", None),
            ("web=", "web=v1", None),
            ("@", "web=v1", None),
            ("v1@hgp4mv", "web=v1", None),
            ("shop/web:v1", "web=v1", None),
        ] {
            let present = Versions::in_name(&format!("git//versions:{present}")).expect("versions");
            let fits = parse(text, "cart", &present).ok().map(|all| all.iter().all(|it| it.is_in(&present)));
            assert_eq!(fits, expected, "{text} in {present:?}");
        }
    }
}
