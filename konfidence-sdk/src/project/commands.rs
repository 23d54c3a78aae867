//! The commands in stored messages. The controllers do not know the project of a Stage, so those lack `-n` (D173).

/// The commands that messages name, and that take the project with `-n`.
const OF_A_PROJECT: [&str; 11] = [
    "abort", "continue", "detach", "explain", "override", "promote", "resume", "retry", "rollback", "status", "suspend",
];

/// Adds `-n` to each command in backquotes that needs the project, and lacks it.
pub(super) fn with_project(text: &str, project: &str) -> String {
    let parts: Vec<_> = text.split('`').collect();
    let complete = |(place, part): (usize, &&str)| {
        let words: Vec<_> = part.split(' ').collect();
        let is_command = place % 2 == 1 && place + 1 < parts.len();
        let lacks_it =
            matches!(words[..], ["konfidence", verb, ..] if OF_A_PROJECT.contains(&verb) && !words.contains(&"-n"));
        if is_command && lacks_it { format!("{part} -n {project}") } else { (*part).to_owned() }
    };
    parts.iter().enumerate().map(complete).collect::<Vec<_>>().join("`")
}
