//! Says once what many Stages have in common (V93).

use crate::glob::replace_word;

/// Number of Stages from which their sentences become one.
const MIN_MERGED: usize = 3;

/// Merges the `sentences` that differ only in their subject, which is a stage and an app. The stage may be empty. The others stay as they are, in their order.
pub fn said_once(sentences: impl IntoIterator<Item = (Option<(String, String)>, String)>) -> Vec<String> {
    let mut groups = Vec::<(Option<String>, Vec<_>)>::new();
    for (subject, text) in sentences {
        let form = subject.as_ref().map(|(stage, app)| {
            let form = replace_word(&text, app, "{app}");
            if stage.is_empty() { form } else { replace_word(&form, stage, "{stage}") }
        });
        let name = subject.map(|(stage, app)| if stage.is_empty() { app } else { format!("{stage}/{app}") });
        let member = (name.unwrap_or_default(), text);
        match groups.iter_mut().find(|(known, _)| form.is_some() && *known == form) {
            Some((_, members)) => members.push(member),
            None => groups.push((form, vec![member])),
        }
    }
    let merged = groups.into_iter().flat_map(|(_, members)| {
        let (subjects, texts): (Vec<_>, Vec<_>) = members.into_iter().unzip();
        if texts.len() < MIN_MERGED {
            return texts;
        }
        vec![format!("{}; the same goes for {}", texts[0], subjects[1..].join(", "))]
    });
    merged.collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn v93_three_stages_with_one_problem_get_one_sentence() {
        let all = [
            ("dev", "a", "gone"),
            ("dev", "b", "slow"),
            ("dev", "c", "gone"),
            ("qa", "a", "gone"),
            ("qa", "b", "slow"),
        ];
        let sentences =
            all.map(|(stage, app, state)| (Some((stage.into(), app.into())), format!("{app}-{stage} is {state}")));
        let expected = ["a-dev is gone; the same goes for dev/c, qa/a", "b-dev is slow", "b-qa is slow"];
        assert_eq!(super::said_once(sentences), expected);
    }
}
