//! Decodes a node's responses into the types of `symbolon_api`.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Failure;

/// A JSON response, and the request that produced it.
pub(super) struct Reply {
    request: String,
    /// The body as the node sent it, including unknown fields. This is what `--json` prints.
    pub(super) json: Value,
}

/// A response that does not have the expected structure. The message names the request and the field.
pub(super) struct InvalidReply(String);

impl Reply {
    pub(super) fn new(origin: &str, (method, path): (&str, &str), json: Value) -> Reply {
        Reply { request: format!("{method} {origin}{path}"), json }
    }

    /// Decodes the whole body.
    pub(super) fn decode<T: DeserializeOwned>(&self) -> Result<T, InvalidReply> {
        serde_path_to_error::deserialize(&self.json).map_err(|error| self.invalid_reply(&error.to_string()))
    }

    /// Decodes a body that the command can do without. An error is printed as a warning.
    pub(super) fn decode_or_warn<T: DeserializeOwned>(&self) -> Option<T> {
        self.decode().inspect_err(|InvalidReply(message)| eprintln!("symbolon: warning: {message}")).ok()
    }

    /// Decodes each item of the list in the field `name`, and pairs it with its original JSON.
    pub(super) fn decode_items<T: DeserializeOwned>(&self, name: &str) -> Result<Vec<(T, Value)>, InvalidReply> {
        let items = self.json.get(name).and_then(Value::as_array);
        let items = items.ok_or_else(|| self.invalid_reply(&format!("{name}: expected a list")))?;
        let decode = |(index, item): (usize, &Value)| match serde_path_to_error::deserialize(item) {
            Ok(decoded) => Ok((decoded, item.clone())),
            Err(error) => Err(self.invalid_reply(&format!("{name}[{index}]: {error}"))),
        };
        items.iter().enumerate().map(decode).collect()
    }

    fn invalid_reply(&self, problem: &str) -> InvalidReply {
        InvalidReply(format!("invalid response to {}: {problem}", self.request))
    }
}

impl From<InvalidReply> for String {
    fn from(InvalidReply(message): InvalidReply) -> String {
        message
    }
}

impl From<InvalidReply> for Failure {
    fn from(InvalidReply(message): InvalidReply) -> Failure {
        Failure::Failed(message)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use symbolon_api::nodes::{KnownNode, NodeList};

    use super::*;

    #[test]
    fn invalid_response_names_the_request_and_the_field() {
        let node = json!({ "node_id": "01", "address": "https://n1", "pinned": "yes", "self": true });
        let reply = Reply::new("https://n1", ("GET", "/api/admin/nodes"), json!({ "nodes": [node] }));
        for error in [reply.decode::<NodeList>().err(), reply.decode_items::<KnownNode>("nodes").err()] {
            let message = String::from(error.expect("`pinned` is not a boolean"));
            for part in ["GET https://n1/api/admin/nodes", "nodes[0]", "pinned"] {
                assert!(message.contains(part), "{message}");
            }
        }
    }
}
