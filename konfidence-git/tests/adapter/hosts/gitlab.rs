//! The double of GitLab's API, for a project with merged-results pipelines that requires squashing and fast-forward merges.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::double::{Pull, Repository};

/// The pipeline of a branch. It does not decide about a merge.
const BRANCH_PIPELINE: usize = 1000;

fn refusal(status: u16, message: &str) -> (u16, Value) {
    (status, json!({"message": message}))
}

fn listed(repository: &Repository, pull: &Pull) -> Value {
    json!({
        "iid": pull.number,
        "web_url": format!("https://gitlab.example/o/r/-/merge_requests/{}", pull.number),
        "state": if pull.merge_commit.is_some() { "merged" } else if pull.is_closed { "closed" } else { "opened" },
        "sha": repository.head(&pull.branch),
        "source_branch": pull.branch, "source_project_id": 1,
        "target_branch": pull.base, "target_project_id": 1,
        "merge_user": pull.merge_commit.as_ref().map(|_| json!({"username": "carla"})),
        "squash_on_merge": true,
    })
}

/// Returns the commit of a merged result, which is not the head.
fn commit_of(pipeline: usize) -> String {
    format!("{pipeline:040}")
}

fn head_pipeline(repository: &mut Repository, pull: &Pull) -> Value {
    let wanted = (pull.number, repository.head(&pull.branch));
    let id = repository.pipelines.iter().rposition(|pipeline| *pipeline == wanted).unwrap_or_else(|| {
        repository.pipelines.push(wanted);
        repository.pipelines.len() - 1
    });
    let reference = format!("refs/merge-requests/{}/merge", pull.number);
    let mut pipeline =
        json!({"id": id, "project_id": 1, "sha": commit_of(id), "ref": reference, "source": "merge_request_event"});
    for (key, value) in repository.settings.pipeline.iter().filter_map(Value::as_object).flatten() {
        pipeline[key] = value.clone();
    }
    // The result of a pipeline without jobs is that of its commit status.
    pipeline["status"] = match repository.statuses.get(&id.to_string()).map(String::as_str) {
        Some("pending") => "running",
        Some("canceled") => "canceled",
        None if pipeline["status"].is_string() => return pipeline,
        _ if repository.settings.has_optional_failure => "manual",
        _ => "success",
    }
    .into();
    pipeline
}

fn whole(repository: &mut Repository, pull: &Pull) -> Value {
    let mut answer = listed(repository, pull);
    answer["description"] = pull.description.clone();
    answer["head_pipeline"] = head_pipeline(repository, pull);
    answer["detailed_merge_status"] = match answer["head_pipeline"]["status"].as_str().unwrap() {
        _ if repository.is_behind(pull) => "need_rebase",
        "running" if pull.base == "protected" => "ci_still_running",
        "canceled" | "manual" | "failed" | "skipped" | "created" if pull.base == "protected" => "ci_must_pass",
        _ if repository.settings.lacks_review => "not_approved",
        _ => "mergeable",
    }
    .into();
    answer
}

fn post_status(repository: &mut Repository, commit: &str, body: &Value) -> (u16, Value) {
    let id = usize::try_from(body["pipeline_id"].as_u64().unwrap()).unwrap();
    if id != BRANCH_PIPELINE && commit != commit_of(id) {
        return refusal(404, "404 Pipeline for pipeline_id, sha and ref Not Found");
    }
    let state = body["state"].as_str().unwrap();
    match repository.statuses.insert(id.to_string(), state.into()).as_deref() {
        Some("pending") if state == "pending" => refusal(400, "Cannot transition status via :enqueue from :pending"),
        _ => (201, json!({"status": state})),
    }
}

fn of_pull(repository: &mut Repository, pull: &Pull, method: &str, rest: &[&str], body: &Value) -> (u16, Value) {
    let found = whole(repository, pull);
    match (method, rest) {
        ("GET", []) => (200, found),
        ("GET", ["approvals"]) => (200, json!({"approvals_left": u8::from(repository.settings.lacks_review)})),
        ("POST", ["notes"]) => (201, json!({})),
        ("PUT", []) => {
            repository.pulls[pull.number - 1].description =
                body.get("description").unwrap_or(&pull.description).clone();
            repository.pulls[pull.number - 1].is_closed = body["state_event"] == "close";
            (200, found)
        }
        ("PUT", ["rebase"]) => {
            repository.combine(pull, &pull.branch, &[&pull.base]);
            (202, json!({"rebase_in_progress": true}))
        }
        ("PUT", ["merge"]) if body["sha"] != found["sha"] => refusal(409, "SHA does not match HEAD of source branch"),
        ("PUT", ["merge"]) if found["detailed_merge_status"] != "mergeable" => refusal(405, "405 Method Not Allowed"),
        ("PUT", ["merge"]) if body["squash"] != true => refusal(422, "This project requires squashing commits"),
        ("PUT", ["merge"]) => (200, json!({"merge_commit_sha": repository.merge(pull)})),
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
    let ["projects", "o%2Fr", rest @ ..] = path else {
        assert_eq!(path, ["personal_access_tokens", "self"]);
        return (
            200,
            json!({"scopes": [if repository.settings.lacks_permission_for_statuses { "write_repository" } else { "api" }], "expires_at": "2027-02-03"}),
        );
    };
    match (method, rest) {
        ("GET", []) => {
            let permissions = json!({"project_access": {"access_level": 30}});
            (
                200,
                json!({"only_allow_merge_if_pipeline_succeeds": true, "default_branch": "main", "permissions": permissions}),
            )
        }
        ("GET", ["repository", "branches", name]) => {
            (200, json!({"protected": *name == "protected", "can_push": *name != "protected"}))
        }
        ("GET", ["protected_branches", _]) => {
            let needed = if repository.settings.has_hidden_rule { 40 } else { 30 };
            (200, json!({"merge_access_levels": [{"access_level": needed}]}))
        }
        ("GET", ["push_rule"]) => {
            repository.settings.push_rule.clone().map_or(refusal(404, "404 Not Found"), |rule| (200, rule))
        }
        ("GET", ["pipelines"]) if !query.contains_key("sha") => {
            let all = repository.pipelines.iter().enumerate().rev().map(|(id, (number, _))| {
                let is_held = repository.statuses.get(&id.to_string()).is_some_and(|state| state == "pending");
                let status = if is_held { "running" } else { "success" };
                json!({"id": id, "sha": commit_of(id), "ref": format!("refs/merge-requests/{number}/merge"), "status": status})
            });
            (200, all.collect())
        }
        ("GET", ["pipelines"]) => {
            (200, json!([{"id": BRANCH_PIPELINE, "sha": query["sha"], "ref": "branch", "source": "push"}]))
        }
        ("GET", ["repository", "commits", _, "statuses"]) => {
            let external = repository.settings.pipeline.as_ref().and_then(|pipeline| pipeline["reporter"].as_str());
            (200, external.into_iter().chain(["konfidence/gates"]).map(|name| json!({"name": name})).collect())
        }
        ("POST", ["statuses", commit]) => post_status(repository, commit, body),
        ("POST", ["merge_requests"]) => {
            let pull = repository.open(&body["source_branch"], &body["target_branch"]);
            (201, listed(repository, &pull))
        }
        ("GET", ["merge_requests"]) => {
            let fits = |pull: &&Pull| {
                query.get("source_branch").is_none_or(|branch| *branch == pull.branch)
                    && query.get("target_branch").is_none_or(|base| *base == pull.base)
                    && (query["state"] == "all" || !pull.is_closed)
            };
            let skipped = query.get("page").map_or(0, |page| 100 * (page.parse::<usize>().unwrap() - 1));
            let pulls: Vec<_> = repository.pulls.iter().rev().filter(fits).skip(skipped).take(100).cloned().collect();
            let entry = |pull: &Pull| {
                let mut entry = whole(repository, pull);
                entry.as_object_mut().unwrap().remove("head_pipeline");
                entry
            };
            (200, pulls.iter().map(entry).collect())
        }
        ("GET", ["repository", "commits", commit, "merge_requests"]) => {
            let merged = repository.pulls.iter().filter(|pull| pull.merge_commit.as_deref() == Some(commit));
            (200, merged.map(|pull| listed(repository, pull)).collect())
        }
        (_, ["merge_requests", number, rest @ ..]) => {
            let pull = repository.pulls[number.parse::<usize>().unwrap() - 1].clone();
            of_pull(repository, &pull, method, rest, body)
        }
        _ => panic!("{method} {path:?}"),
    }
}
