//! The double of GitHub's API. `openapi` checks its requests and its answers against GitHub's own description.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::double::{Pull, Repository, Settings};

fn refusal(status: u16, message: &str) -> (u16, Value) {
    (status, json!({"message": message}))
}

/// Returns a pull request as the list has it.
fn listed(repository: &Repository, pull: &Pull) -> Value {
    let side = |branch: &str| json!({"ref": branch, "label": format!("o:{branch}"), "sha": repository.head(branch), "repo": {"id": 1}});
    let mut listed = json!({
        "number": pull.number,
        "node_id": format!("PR_{}", pull.number),
        "html_url": format!("https://github.example/o/r/pull/{}", pull.number),
        "state": if pull.is_closed { "closed" } else { "open" },
        "draft": false,
        "updated_at": if repository.settings.lacks_review { "2027-01-01T00:00:00Z" } else { "2027-01-02T00:00:00Z" },
        "merged_at": pull.merge_commit.as_ref().map(|_| "2027-01-02T00:00:00Z"),
        "auto_merge": repository.settings.has_scheduled_merge.then(|| json!({"merge_method": "squash"})),
        "head": side(&pull.branch),
        "base": side(&pull.base),
    });
    if let Some(below) = repository.pulls.iter().find(|below| below.branch == pull.base) {
        let base = json!({"ref": below.base, "sha": repository.head(&below.base)});
        listed["stack"] = json!({"id": 1, "number": 1, "size": 2, "position": 2, "base": base});
    }
    listed
}

fn mergeable_state(repository: &mut Repository, pull: &Pull) -> &'static str {
    let has_open_gates =
        repository.statuses.get(&repository.head(&pull.branch)).is_some_and(|state| state == "success");
    let restricts_updates = repository.settings.rules.iter().any(|rule| rule["type"] == "update");
    if repository.is_behind(pull) {
        "behind"
    } else if pull.base == "protected" && (!has_open_gates || repository.settings.lacks_review || restricts_updates) {
        "blocked"
    } else if repository.settings.has_optional_failure {
        "unstable"
    } else {
        "clean"
    }
}

fn whole(repository: &mut Repository, pull: &Pull) -> Value {
    let mut answer = listed(repository, pull);
    answer["body"] = pull.description.clone();
    answer["mergeable"] = true.into();
    answer["mergeable_state"] = mergeable_state(repository, pull).into();
    answer["merged_by"] = json!(pull.merge_commit.as_ref().map(|_| json!({"login": "carla"})));
    answer
}

fn rules(branch: &str, settings: &Settings) -> Value {
    let checks = json!({"strict_required_status_checks_policy": true, "required_status_checks": [{"context": "konfidence/gates"}]});
    let rules = [
        json!({"type": "pull_request", "ruleset_id": 3, "parameters": {"allowed_merge_methods": ["merge", "rebase"]}}),
        json!({"type": "required_status_checks", "ruleset_id": 3, "parameters": checks}),
    ];
    let of_branch = rules.iter().chain(&settings.rules).filter(|_| branch == "protected");
    of_branch.chain(&settings.rules_for_all).cloned().collect()
}

fn of_pull(repository: &mut Repository, pull: &Pull, method: &str, rest: &[&str], body: &Value) -> (u16, Value) {
    let head = repository.head(&pull.branch);
    match (method, rest) {
        ("GET", []) => (200, whole(repository, pull)),
        ("PATCH", []) => {
            repository.pulls[pull.number - 1].description = body.get("body").unwrap_or(&pull.description).clone();
            repository.pulls[pull.number - 1].is_closed = body["state"] == "closed";
            (200, whole(repository, &repository.pulls[pull.number - 1].clone()))
        }
        ("PUT", ["update-branch"]) if body["expected_head_sha"] != head => {
            refusal(422, "expected head sha didn't match")
        }
        ("PUT", ["update-branch"]) => {
            repository.combine(pull, &pull.branch, &[&pull.branch, &pull.base]);
            let dismisses = |rule: &Value| rule["parameters"]["dismiss_stale_reviews_on_push"] == true;
            repository.settings.lacks_review |= repository.settings.rules.iter().any(dismisses);
            (202, json!({"message": "Updating pull request branch."}))
        }
        ("PUT", ["merge"]) => match body["merge_method"].as_str().unwrap() {
            _ if body["sha"] != head => refusal(409, "Head branch was modified."),
            _ if !["clean", "unstable"].contains(&mergeable_state(repository, pull)) => {
                refusal(405, "Repository rule violations found")
            }
            _ if repository.settings.changes_workflow == pull.number => refusal(
                403,
                "refusing to allow a GitHub App to create or update workflow without `workflows` permission",
            ),
            _ if repository.settings.busy_for > 0 => {
                repository.settings.busy_for -= 1;
                refusal(405, "Base branch was modified. Review and try the merge again.")
            }
            "squash" if pull.base == "protected" => refusal(405, "Repository rule violations found"),
            "merge" if repository.settings.has_hidden_rule => {
                refusal(405, "Merge commits are not allowed on this repository.")
            }
            _ => {
                repository.settings.busy_for = repository.settings.busy_after_merge;
                (
                    200,
                    json!({"sha": repository.merge(pull), "merged": true, "message": "Pull Request successfully merged"}),
                )
            }
        },
        _ => panic!("{method} {rest:?}"),
    }
}

pub(super) fn answer(
    repository: &mut Repository,
    method: &str,
    path: &[&str],
    query: &BTreeMap<&str, &str>,
    body: &Value,
) -> (u16, Value) {
    let settings = &mut repository.settings;
    let rest = match path {
        ["graphql"] if body["query"].as_str().unwrap().starts_with("mutation") => {
            settings.has_scheduled_merge = false;
            return (200, json!({"data": {}}));
        }
        ["graphql"] => {
            let decision = if settings.lacks_review { "REVIEW_REQUIRED" } else { "APPROVED" };
            return (200, json!({"data": {"node": {"reviewDecision": decision}}}));
        }
        ["app", "installations", "5", "access_tokens"] => {
            let statuses = if settings.lacks_permission_for_statuses { "read" } else { "write" };
            let permissions = json!({"contents": "write", "pull_requests": "write", "statuses": statuses});
            return (201, json!({"token": format!("token-{}", repository.log.len()), "permissions": permissions}));
        }
        ["repos", "o", "r", rest @ ..] => rest,
        _ => panic!("{method} {path:?}"),
    };
    let has_hidden_rule = settings.has_hidden_rule;
    match (method, rest) {
        ("GET", []) => (
            200,
            json!({"private": true, "allow_squash_merge": true, "allow_merge_commit": true, "allow_rebase_merge": true}),
        ),
        ("GET", ["installation"]) => (200, json!({"id": 5})),
        ("GET", ["branches", _]) => {
            let checks = json!({"contexts": Vec::from_iter(has_hidden_rule.then_some("ci"))});
            (200, json!({"protection": {"enabled": has_hidden_rule, "required_status_checks": checks}}))
        }
        ("GET", ["branches", _, "protection"]) => refusal(404, "Not Found"),
        ("GET", ["rules", "branches", branch]) => (200, rules(branch, settings)),
        ("GET", ["rulesets", "3"]) => (200, json!({"current_user_can_bypass": "never"})),
        ("POST", ["statuses", _]) if settings.lacks_permission_for_statuses => {
            refusal(403, "Resource not accessible by integration")
        }
        ("POST", ["statuses", _]) if body["description"].as_str().unwrap().chars().count() > 140 => {
            refusal(422, "Validation Failed")
        }
        ("POST", ["statuses", commit]) => {
            repository.statuses.insert((*commit).into(), body["state"].as_str().unwrap().into());
            (201, json!({"state": body["state"]}))
        }
        ("POST", ["issues", _, "comments"]) => (201, json!({"id": 1})),
        ("POST", ["pulls"]) => {
            let pull = repository.open(&body["head"], &body["base"]);
            (201, whole(repository, &pull))
        }
        ("GET", ["pulls"]) => {
            let fits = |pull: &&Pull| {
                query.get("head").is_none_or(|head| *head == format!("o:{}", pull.branch))
                    && query.get("base").is_none_or(|base| *base == pull.base)
                    && (query["state"] == "all" || !pull.is_closed)
            };
            let skipped = query.get("page").map_or(0, |page| 100 * (page.parse::<usize>().unwrap() - 1));
            (
                200,
                repository
                    .pulls
                    .iter()
                    .rev()
                    .filter(fits)
                    .skip(skipped)
                    .take(100)
                    .map(|it| listed(repository, it))
                    .collect(),
            )
        }
        ("GET", ["commits", commit, "pulls"]) => {
            let merged = repository.pulls.iter().filter(|pull| pull.merge_commit.as_deref() == Some(commit));
            (200, merged.map(|pull| listed(repository, pull)).collect())
        }
        (_, ["pulls", number, rest @ ..]) => {
            let pull = repository.pulls[number.parse::<usize>().unwrap() - 1].clone();
            of_pull(repository, &pull, method, rest, body)
        }
        _ => panic!("{method} {path:?}"),
    }
}
