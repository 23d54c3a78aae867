//! The examples with which each rule is declared (F23).

use konfidence_sdk_impact::appliers::Konfidence;
use konfidence_sdk_impact::forecast::{Applier, Proposal, read_objects};
use konfidence_sdk_impact::judge::{Direction, Release, compare};
use konfidence_sdk_impact::rules::{Declaration, Edit, Effect, Finding, Rule, Setting, declaration, edited};

use crate::team::{Team, whole};

const APPLIERS: [(&str, Applier); 4] =
    [("helm", Applier::Helm), ("kubectl", Applier::Kubectl), ("argocd", Applier::ArgoCd), ("flux", Applier::Flux)];

/// Returns `None` if the example cannot run here.
fn findings(rule: &Declaration, edits: &[Edit]) -> Option<Vec<Finding>> {
    let texts = [&[], edits].map(|edits| {
        edited(rule.given.iter().chain(edits)).unwrap_or_else(|| panic!("{}: an edit changes nothing", rule.name))
    });
    let objects = |side: usize| read_objects(&texts[side], "shop.yaml").unwrap();
    let forecast = match rule.setting {
        Setting::Deployer => return None,
        Setting::Rollback => {
            let applier = &Konfidence { is_chart: false };
            let release = Release {
                namespace: "",
                applier,
                earlier_plan: Some(&()),
                plan: &(),
                direction: Direction::Back,
                is_partial: false,
            };
            return Some(compare(&Vec::from_iter(&objects(0)), &Vec::from_iter(&objects(1)), release));
        }
        Setting::Files(name) => {
            Proposal::of_files(objects(1), APPLIERS.iter().find(|(known, _)| *known == name).unwrap().1, None)
                .after(objects(0))
        }
        Setting::Command(command) => {
            let team = Team::new()?;
            let run = |edits: &[Edit]| {
                edits
                    .iter()
                    .filter_map(|edit| if let Edit::Run(script) = edit { Some(script) } else { None })
                    .for_each(|script| team.ok(script));
            };
            run(rule.given);
            team.write(&texts[0]);
            let first = if command.starts_with("helm install") {
                "kubectl apply".into()
            } else {
                command.replace("upgrade", "upgrade --install")
            };
            team.ok(&whole(&first));
            run(edits);
            team.write(&texts[1]);
            let forecast = team.forecast(command);
            // No pod ever becomes ready here.
            if !command.contains("--atomic") {
                let is_refused = forecast.findings.iter().any(|located| located.finding.effect == Effect::Refused);
                assert_eq!(
                    is_refused,
                    !team.run(&whole(command)).status.success(),
                    "{}: {:?}",
                    rule.name,
                    forecast.findings
                );
            }
            forecast
        }
    };
    Some(forecast.findings.into_iter().map(|located| located.finding).collect())
}

#[test]
fn f23_each_rule_finds_its_harmful_example_alone() {
    let mut wrong = Vec::new();
    for rule in Rule::ALL {
        let declared = declaration(*rule);
        for (edits, expected) in [(declared.harmful, declared.effects.first().copied()), (declared.harmless, None)] {
            let Some(found) = findings(declared, edits) else { continue };
            let is_declared = found.iter().all(|finding| declaration(finding.rule).effects.contains(&finding.effect));
            if !is_declared
                || found.iter().filter(|finding| finding.rule == *rule).map(|finding| finding.effect).min() != expected
            {
                wrong.push(format!(
                    "{rule}: {expected:?} is expected: {:#?}",
                    found.iter().map(ToString::to_string).collect::<Vec<_>>()
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
