//! Comparison of a write with its response: the API server prunes fields that its schema lacks without an error.

use serde_json::Value;

/// Returns the path of the first field that was sent but is not in the response. A `null` requests removal.
pub fn not_stored(response: &Value, sent: &Value) -> Option<String> {
    match (sent, response) {
        (Value::Object(sent), Value::Object(response)) => sent.iter().find_map(|(field, sent)| {
            let lost = match response.get(field) {
                None | Some(Value::Null) => (!is_like_absent(sent)).then(String::new),
                Some(response) => not_stored(response, sent),
            }?;
            Some(if lost.is_empty() || lost.starts_with('[') {
                format!("{field}{lost}")
            } else {
                format!("{field}.{lost}")
            })
        }),
        (Value::Array(sent), Value::Array(response)) if sent.len() == response.len() => {
            sent.iter().zip(response).enumerate().find_map(|(index, (sent, response))| {
                let lost = not_stored(response, sent)?;
                Some(if lost.is_empty() { format!("[{index}]") } else { format!("[{index}].{lost}") })
            })
        }
        (sent, response) => (sent != response).then(String::new),
    }
}

/// Returns whether `value` is equivalent to an absent field.
fn is_like_absent(value: &Value) -> bool {
    value.is_null() || value.as_object().is_some_and(|fields| fields.values().all(is_like_absent))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::not_stored;

    #[test]
    fn p57_what_is_sent_and_not_in_the_answer_is_named() {
        let response = json!({"spec": {"vector": "menu:1", "more": 1}, "status": {"conditions": [{"type": "Ready"}]}});
        assert_eq!(not_stored(&response, &json!({"spec": {"vector": "menu:1", "suspend": null}})), None);
        assert_eq!(not_stored(&response, &json!({"spec": {"suspend": true}})).unwrap(), "spec.suspend");
        assert_eq!(not_stored(&response, &json!({"spec": {"vector": "menu:2"}})).unwrap(), "spec.vector");
        assert_eq!(not_stored(&response, &json!({"spec": {"vector": null}})).unwrap(), "spec.vector");
        let conditions = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        assert_eq!(not_stored(&response, &conditions).unwrap(), "status.conditions[0].status");
        assert_eq!(not_stored(&response, &json!({"approval": {"approvedBy": "ada"}})).unwrap(), "approval");
    }
}
