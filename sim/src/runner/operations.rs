//! Converts the plan's requests and their responses to JSON, for the client history of an inspected run.

use serde_json::{Map, Value, json};

use crate::client::CallResult;
use crate::client::browser::text_between;
use crate::history::MAX_TEXT_CHARS;
use crate::history::Recorder;
use crate::plan::action::StepAction;

/// A request, as in `{"verb": "token", "arguments": {"token": "t1", "client": "shop"}}`. The arguments are the step's
/// `do` table.
pub(crate) fn request_json(action: &StepAction) -> Value {
    let mut arguments: Map<String, Value> = match serde_json::to_value(action) {
        Ok(Value::Object(table)) => table,
        _ => Map::new(),
    };
    arguments.retain(|_, value| !value.is_null());
    json!({ "verb": action.key(), "arguments": arguments })
}

/// A response, as `{"ok": true, "result": …}` or `{"ok": false, "error": "…"}`. A result names the kinds of
/// credentials that were issued, and never contains their values.
pub(crate) fn response_json(recorder: &Recorder, response: &Result<CallResult, String>) -> Value {
    let result = match response {
        Err(error) => {
            let error: String = recorder.translate(error).chars().take(MAX_TEXT_CHARS).collect();
            return json!({ "ok": false, "error": error });
        }
        Ok(CallResult::Done | CallResult::Admitted(_) | CallResult::Left) => return json!({ "ok": true }),
        Ok(CallResult::Active(active)) => json!({ "active": active }),
        Ok(CallResult::Session(session)) => json!({ "issued": ["session"], "admin": session.admin }),
        Ok(CallResult::Tokens { refresh, id, .. }) => {
            let optional = [refresh.as_ref().map(|_| "refresh_token"), id.as_ref().map(|_| "id_token")];
            let issued: Vec<&str> = ["access_token"].into_iter().chain(optional.into_iter().flatten()).collect();
            json!({ "issued": issued })
        }
        Ok(CallResult::Client(_)) => json!({ "issued": ["client"] }),
        Ok(CallResult::Secret(_)) => json!({ "issued": ["client_secret"] }),
        Ok(CallResult::Code(_)) => json!({ "issued": ["code"] }),
        Ok(CallResult::Token(_)) => json!({ "issued": ["access_token"] }),
        Ok(CallResult::Invitation(_)) => json!({ "issued": ["invitation"] }),
        Ok(CallResult::Device(_)) => json!({ "issued": ["device_code", "user_code"] }),
        Ok(CallResult::Link(_)) => json!({ "issued": ["link"] }),
        Ok(CallResult::Codes(_)) => json!({ "issued": ["recovery_codes"] }),
    };
    json!({ "ok": true, "result": result })
}

/// Parts of reasons that several layers repeat or that need explaining, each with its replacement.
const REWORDINGS: [(&str, &str); 6] = [
    ("unavailable: HTTP 503", "HTTP 503"),
    ("unavailable: temporarily_unavailable:", "unavailable:"),
    ("unavailable: unavailable:", "unavailable:"),
    ("unavailable: unavailable", "unavailable: the node cannot check access now"),
    ("unavailable: planned", "unavailable: a disk write failed"),
    ("nodes: these nodes", "these nodes"),
];

/// The reason for a rejection without repetitions, and with the body of an HTTP error reduced to its description.
/// For reports only: invariants and scenarios match the complete text.
pub(super) fn plain_reason(reason: &str) -> String {
    let reduce = || {
        let (prefix, rest) = reason.split_at(reason.find("{\"")?);
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
        let body = values.next()?.ok()?;
        let description = ["error_description", "message", "error"].iter().find_map(|key| body[key].as_str())?;
        Some(format!("{prefix}{description}{}", &rest[values.byte_offset()..]))
    };
    // The client keeps only the beginning of a page, which ends before its error message.
    let reduce_page = || {
        let (prefix, page) = reason.split_once("<!doctype html>")?;
        let title = text_between(page, "<title>", "<").and_then(|title| title.split(" · ").next());
        Some(title.map_or(format!("{prefix}an error page"), |title| format!("{prefix}the page “{title}”")))
    };
    let reason = reduce_page().or_else(reduce).unwrap_or_else(|| reason.to_owned());
    REWORDINGS.iter().fold(reason, |reason, (part, replacement)| reason.replace(part, replacement))
}

#[cfg(test)]
mod tests {
    use super::plain_reason;

    #[test]
    fn plain_reason_reduces_only_error_bodies_and_repetitions() {
        assert_eq!(plain_reason(r#"503: {"error":"busy","error_description":"not ready"}"#), "503: not ready");
        assert_eq!(plain_reason(r#"401: {"message":"wrong","reason":{"id":"x"}} (twice)"#), "401: wrong (twice)");
        assert_eq!(plain_reason(r#"400: {"error":"slow_down"}"#), "400: slow_down");
        assert_eq!(plain_reason("unavailable: unavailable: stale"), "unavailable: stale");
        assert_eq!(plain_reason("410: <!doctype html><title>Expired · a</title><li"), "410: the page “Expired”");
        for unchanged in ["no response", r#"400: {"error":"trunc"#, r#"got {"active":true}"#] {
            assert_eq!(plain_reason(unchanged), unchanged);
        }
    }
}
