//! The operation in which a client calls a node that may not have received it yet.

use symbolon_core::oauth::Authorize;

use super::app_profiles::REDIRECT_URI;
use super::services::CLIENT_SECRET;
use super::*;
use crate::workload::knowledge::DeliveryStatus;
use crate::workload::model::delivery_status;

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("call-as-service", 0, "the newest service sends a request", |cx| Box::pin(call_as_service(cx)))];

/// A node that has not received a client, and cannot ask the peer that has it, must not reject the client.
async fn call_as_service(cx: &Client) -> Outcome {
    let secret = cx.latest_usable(&CLIENT_SECRET, "")?;
    if cx.expected_value(Condition::Received(secret.event)) == Some(true) {
        return cx.present(&secret).await;
    }

    let query =
        format!("client_id={}&{}", secret.details::<String>(), oauth::authorization_params(REDIRECT_URI, "openid"));
    let open_authorization = async {
        if cx.is_http() {
            return cx.send(get(&format!("/authorize?{query}"))).await.map(drop);
        }
        oauth::redirect_url(cx.execute(Authorize::new(&query, None)).await?).map(drop)
    };
    let request = cx.request().needs_peers(true);
    let outcome = if cx.one_in(2) {
        request.send((CLIENT_SECRET.present)(cx, &secret)).await
    } else {
        request.send(open_authorization).await
    };

    let is_unknown = delivery_status(&cx.knowledge_during_request().received, secret.event) == DeliveryStatus::No;
    match outcome {
        Err(OperationError::Refused(_)) => {
            verify(!is_unknown, "a node rejects a client that only its unreachable peer has")
        }
        Err(OperationError::Unavailable(_)) => Ok(()),
        other => other,
    }
}
