//! Checks that responses with unknown fields and values decode, and that incomplete responses do not.

use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};
use symbolon_api::clients::ClientResponse;
use symbolon_api::members::MemberList;
use symbolon_api::nodes::Peer;
use symbolon_api::receipt::Receipt;
use symbolon_api::users::UserBody;

fn decode_error<T: DeserializeOwned>(body: Value) -> String {
    from_value::<T>(body).err().expect("the body is invalid").to_string()
}

#[test]
fn client_with_unknown_fields_and_values_round_trips() {
    let client = json!({
        "client_id": "notes", "client_id_issued_at": 1, "client_name": "Notes", "for": [],
        "token_endpoint_auth_method": "future_method", "future_field": null,
    });
    assert_eq!(json!(from_value::<ClientResponse>(client.clone()).expect("a client")), client);
}

#[test]
fn missing_required_field_fails_even_if_nullable() {
    assert!(decode_error::<Receipt>(json!({ "changed": true, "held_by": [], "peers": 2 })).contains("`concern_met`"));
    assert!(
        decode_error::<MemberList>(json!({ "members": [], "left": [], "expelled": [] })).contains("`cluster_key`")
    );
}

#[test]
fn user_update_keeps_null_and_adds_no_fields() {
    for update in [json!({ "email": null }), json!({ "groups": [] })] {
        assert_eq!(json!(from_value::<UserBody>(update.clone()).expect("an update")), update);
    }
    assert!(from_value::<UserBody>(json!({ "groups": null })).is_err());
}

/// `/api/gossip/join` returns this message to callers.
#[test]
fn peer_of_the_wrong_type_is_named_in_the_error() {
    assert!(decode_error::<Peer>(json!(1)).ends_with("expected struct Peer"));
}
