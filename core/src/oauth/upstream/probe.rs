//! Tests the settings of an upstream provider without a user: its metadata, its keys, and the client credentials.

use serde_json::{Map, Value};

use super::callback::token_request;
use super::{Metadata, github};
use crate::config::{Upstream, UpstreamProtocol};
use crate::login::UpstreamFault;
use crate::oauth::jose;
use crate::request::UpstreamRequest;
use crate::state::View;

/// An authorization code that no provider has issued. It also has the form of a PKCE verifier.
const DUMMY_CODE: &str = "symbolon-settings-test-0000000000000000000000";
/// The errors with which a token endpoint rejects a client: those of RFC 6749, section 5.2, and GitHub's.
pub(super) const INVALID_CLIENT_ERRORS: [&str; 3] =
    ["invalid_client", "unauthorized_client", "incorrect_client_credentials"];
/// The errors with which a token endpoint rejects only the code.
pub(super) const INVALID_CODE_ERRORS: [&str; 2] = ["invalid_grant", "bad_verification_code"];

/// The status and body of a provider's response, or why there is none.
pub type ProbeResponse = Result<(u16, String), String>;

/// What a test of a provider does next.
pub enum ProbeStep {
    /// Send this request, and append its response to the earlier ones.
    Send(UpstreamRequest),
    /// The test passed, with these findings.
    Passed(Vec<String>),
    /// The test failed for this reason. No response body is quoted, because it could repeat the client secret.
    Failed(String),
}

/// The next step of a provider's test, given the responses to all earlier requests in order.
pub fn probe_upstream(state: &View, upstream: &Upstream, responses: &[ProbeResponse]) -> ProbeStep {
    ProviderProbe { state, upstream, responses: responses.iter() }.run().map_or_else(|step| step, ProbeStep::Passed)
}

struct ProviderProbe<'a> {
    state: &'a View,
    upstream: &'a Upstream,
    responses: std::slice::Iter<'a, ProbeResponse>,
}

impl<'a> ProviderProbe<'a> {
    fn run(&mut self) -> Result<Vec<String>, ProbeStep> {
        let (metadata, finding) = match Metadata::from_config(self.upstream) {
            Some(metadata) => (self.check_endpoints(metadata)?, "the provider's endpoints are reachable"),
            None => (self.check_discovery()?, "the discovery document and the signing keys are valid"),
        };
        Ok(vec![finding.to_owned(), self.check_credentials(&metadata)?.to_owned()])
    }

    fn send(&mut self, call: UpstreamRequest) -> Result<(u16, &'a str), ProbeStep> {
        match self.responses.next() {
            // The core performs no I/O. The caller sends the request, and runs the test again with one more response.
            None => Err(ProbeStep::Send(call)),
            Some(Ok((status, body))) => Ok((*status, body.as_str())),
            Some(Err(problem)) => {
                Err(ProbeStep::Failed(format!("the request to {} failed: {problem}", call.address)))
            }
        }
    }

    fn fetch_document(&mut self, url: &str) -> Result<&'a str, ProbeStep> {
        match self.send(UpstreamRequest::read(url))? {
            (200..300, body) => Ok(body),
            (status, _) => Err(unexpected_status(url, status)),
        }
    }

    fn check_discovery(&mut self) -> Result<Metadata, ProbeStep> {
        let document = self.fetch_document(&Metadata::discovery_url(self.upstream))?;
        let metadata = Metadata::parse(self.upstream, document).map_err(|fault| match fault {
            UpstreamFault::Untrue(problem) => ProbeStep::Failed(problem.to_owned()),
            other => ProbeStep::Failed(other.to_string()),
        })?;
        let url = &metadata.jwks_uri;
        match serde_json::from_str(self.fetch_document(url)?).is_ok_and(|keys| jose::has_usable_key(&keys)) {
            true => Ok(metadata),
            false => Err(ProbeStep::Failed(format!("the JWK Set at {url} contains no supported signing key"))),
        }
    }

    /// Browsers use the authorization endpoint, so a node need not be able to reach it.
    fn check_endpoints(&mut self, metadata: Metadata) -> Result<Metadata, ProbeStep> {
        let url = match self.upstream.protocol {
            UpstreamProtocol::GitHub => format!("{}/user", github::api_url(&self.upstream.base_url)),
            UpstreamProtocol::OpenId | UpstreamProtocol::OAuth2 => self.upstream.userinfo_endpoint.clone(),
        };
        // The request has no access token, so a rejection shows that the endpoint exists.
        match self.send(UpstreamRequest::read(&url))? {
            (status @ (404 | 500..), _) => Err(unexpected_status(&url, status)),
            _ => Ok(metadata),
        }
    }

    /// Redeems a code that does not exist. Most providers authenticate the client before they look at the code.
    fn check_credentials(&mut self, metadata: &Metadata) -> Result<&'static str, ProbeStep> {
        let (status, body) = self.send(token_request(self.state, self.upstream, metadata, DUMMY_CODE, DUMMY_CODE))?;
        let fields: Map<String, Value> =
            serde_json::from_str(body).or_else(|_| serde_urlencoded::from_str(body)).unwrap_or_default();
        let error = fields.get("error").and_then(Value::as_str).unwrap_or_default();
        match status {
            // The error code comes before the status, because GitHub reports errors with status 200.
            _ if INVALID_CODE_ERRORS.contains(&error) => {
                Ok("the token endpoint did not reject the client credentials")
            }
            _ if status == 401 || INVALID_CLIENT_ERRORS.contains(&error) => Err(ProbeStep::Failed(
                "the provider rejected the client credentials: check client_id, client_secret and \
                 token_endpoint_auth_method"
                    .to_owned(),
            )),
            300..400 | 404 | 405 | 500.. => Err(unexpected_status(&metadata.token_endpoint, status)),
            _ => Ok("the token endpoint is reachable, but only a sign-in can verify the client credentials"),
        }
    }
}

fn unexpected_status(url: &str, status: u16) -> ProbeStep {
    ProbeStep::Failed(format!("the request to {url} returned HTTP status {status}: check the provider's URLs"))
}
