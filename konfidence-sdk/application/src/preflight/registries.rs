//! The registries that do not take a project's three repositories as they come (D261).

use konfidence_sdk_core::registry::Repository;

const NAMES: [&str; 3] = ["vector", "application", "chart"];

/// Returns the path above `repository`, if that is one of a project's.
fn parent_of(repository: &Repository) -> Option<&str> {
    repository.path().rsplit_once('/').filter(|(_, name)| NAMES.contains(name)).map(|(parent, _)| parent)
}

/// Returns how to create the repositories of a project, if `repository` is one of them and its registry does not do that.
pub fn missing_repository(repository: &Repository) -> Option<String> {
    let parent = parent_of(repository)?;
    let host = repository.host();
    (host.contains(".dkr.ecr") || host.contains(".dkr-ecr")).then(|| {
        format!(
            "ECR does not create a repository on a push, unless a creation template says so: once, run `for name in {}; do aws \
             ecr create-repository --repository-name {parent}/$name; done`",
            NAMES.join(" ")
        )
    })
}

/// Returns a remedy if `repository` is one of a project's, and lies deeper than its registry allows.
pub fn nested_path(repository: &Repository) -> Option<String> {
    let (account, _) = parent_of(repository)?.split_once('/')?;
    ["docker.io", "index.docker.io", "registry-1.docker.io"].contains(&repository.host()).then(|| {
        format!(
            "Docker Hub has no nested paths such as {}: use another registry for the vectors, while your images stay there, or \
             for one application the registry docker.io/{account}",
            repository.path()
        )
    })
}
