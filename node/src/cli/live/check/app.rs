//! The OAuth client with which `symbolon check` requests and introspects tokens.

use std::sync::Arc;

use http_body_util::Full;
use hyper::Request;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use serde_json::Value;
use zeroize::Zeroizing;

use super::{CheckedNode, error_reason};
use symbolon_server::net::client::Client;

/// An app with its id and secret.
pub(super) struct TestApp {
    pub(super) client: Arc<Client>,
    pub(super) id: String,
    pub(super) secret: Zeroizing<String>,
}

/// The status and JSON body of a node's response.
pub(super) struct JsonResponse {
    pub(super) status: u16,
    pub(super) body: Value,
}

impl JsonResponse {
    /// The response body, if the HTTP status is a success.
    pub(super) fn into_success_body(self) -> Result<Value, String> {
        if self.status == 200 { Ok(self.body) } else { Err(error_reason(self.status, &self.body)) }
    }
}

impl TestApp {
    /// Sends a form with the app's id and secret.
    pub(super) async fn post_form(
        &self,
        node: &CheckedNode,
        path: &str,
        fields: &[(&str, &str)],
    ) -> Result<JsonResponse, String> {
        let credentials = [("client_id", self.id.as_str()), ("client_secret", self.secret.as_str())];
        let form = serde_urlencoded::to_string([&credentials, fields].concat()).map_err(|e| e.to_string())?;
        let request = Request::post(path).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        self.send(node, request.body(Full::from(form)).map_err(|e| e.to_string())?).await
    }

    /// Sends a GET request with an access token.
    pub(super) async fn get(&self, node: &CheckedNode, path: &str, token: &str) -> Result<JsonResponse, String> {
        let request = Request::get(path).header(AUTHORIZATION, format!("Bearer {token}"));
        self.send(node, request.body(Full::default()).map_err(|e| e.to_string())?).await
    }

    /// Introspects a token at a node, and returns whether the token is active.
    pub(super) async fn introspect(&self, node: &CheckedNode, token: &str) -> Result<bool, String> {
        let body = self.post_form(node, "/introspect", &[("token", token)]).await?.into_success_body()?;
        body["active"].as_bool().ok_or_else(|| "the introspection response has no `active` field".to_owned())
    }

    async fn send(
        &self,
        node: &CheckedNode,
        request: Request<Full<hyper::body::Bytes>>,
    ) -> Result<JsonResponse, String> {
        let response = self.client.exchange(&node.origin, request).await?;
        let body = serde_json::from_slice(response.body()).unwrap_or_default();
        Ok(JsonResponse { status: response.status().as_u16(), body })
    }
}
