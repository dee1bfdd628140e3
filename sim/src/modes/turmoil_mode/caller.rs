//! An HTTP caller for one node, which can also act as its administrator. It retries while the node is not ready.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use hyper::StatusCode;
use symbolon_core::testkit::{PASSWORD, USER};
use tokio::sync::Mutex;

use crate::client::CallResult;
use crate::client::api::{Api, Session, StatusError};
use crate::client::http::Reply;
use crate::runner::HttpCall;

/// The time after which a caller asks a node again that is not ready. It is shorter than the node's `Retry-After`, so
/// that plans keep their times.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// The most times that a call is repeated because its node is not ready.
const MAX_RETRIES: u32 = 40;

#[derive(Clone)]
pub(super) struct HttpCaller {
    pub api: Api,
    operator: Arc<Mutex<Option<Session>>>,
}

impl HttpCaller {
    pub(super) fn new(api: Api) -> HttpCaller {
        HttpCaller { api, operator: Arc::default() }
    }

    /// Makes a call, and repeats it while the node is not ready.
    pub(super) async fn call_with_retries(self, requests: HttpCall, repeats: bool) -> Result<CallResult> {
        for _ in 0..if repeats { MAX_RETRIES } else { 0 } {
            match self.call_once(&requests).await {
                Err(error) if error_status(&error) == Some(StatusCode::SERVICE_UNAVAILABLE) => {
                    tokio::time::sleep(RETRY_AFTER).await;
                }
                outcome => return outcome,
            }
        }
        self.call_once(&requests).await
    }

    /// Makes a call. If the administrator's session has ended or is too old, this signs in and repeats the call once.
    async fn call_once(&self, requests: &HttpCall) -> Result<CallResult> {
        if !requests.need_admin() {
            return requests.send(&self.api, None).await;
        }
        match requests.send(&self.api, Some(&self.admin_session().await?)).await {
            Err(error) if requires_sign_in(&error) => {
                *self.operator.lock().await = None;
                requests.send(&self.api, Some(&self.admin_session().await?)).await
            }
            outcome => outcome,
        }
    }

    /// Sends `GET`, as the administrator if the path belongs to the admin API.
    pub(super) async fn get(&self, path: &str) -> Result<Reply> {
        if !path.starts_with("/api/admin/") {
            return self.api.get(None, path).await;
        }
        let send = || async move {
            let admin = self.admin_session().await.context("the operator cannot sign in")?;
            self.api.get(Some(&admin), path).await
        };
        let reply = send().await?;
        if reply.status != StatusCode::UNAUTHORIZED {
            return Ok(reply);
        }
        *self.operator.lock().await = None;
        send().await
    }

    /// Pins the nodes behind `others` on this caller's node, as its administrator.
    pub(super) async fn pin_peers(self, others: Vec<Api>) -> Result<CallResult> {
        let admin = self.admin_session().await?;
        for other in others {
            self.api.pin_peer(&admin, &other.kem_info().await?).await?;
        }
        Ok(CallResult::Done)
    }

    /// The session of the administrator on this node. If there is none, this logs in.
    async fn admin_session(&self) -> Result<Session> {
        let mut operator = self.operator.lock().await;
        if let Some(session) = &*operator {
            return Ok(session.clone());
        }
        let session = self.api.login(USER, PASSWORD).await?;
        Ok(operator.insert(session).clone())
    }
}

/// Returns true if the session has ended, or is too old for a privileged change.
fn requires_sign_in(error: &anyhow::Error) -> bool {
    error.downcast_ref::<StatusError>().is_some_and(|response| match response.status {
        StatusCode::UNAUTHORIZED => true,
        StatusCode::FORBIDDEN => response.text.contains(r#""error":"sign_in_again""#),
        _ => false,
    })
}

/// The HTTP status in an error, if the error is an unexpected response and not a failure to get one.
pub(super) fn error_status(error: &anyhow::Error) -> Option<StatusCode> {
    error.downcast_ref::<StatusError>().map(|refused| refused.status)
}
