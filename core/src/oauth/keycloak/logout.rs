//! The logout request of Keycloak's adapters, in which an app's server ends the user's session without the browser.

use crate::login::sign_out::sign_out;
use crate::oauth::client::authenticate_for_protocols;
use crate::oauth::grants::refresh_token;
use crate::oauth::{ClientRequest, OAuthError, Revoke};
use crate::request::{Change, Context, Decision, DecisionResult, Question};
use crate::state::AppProtocol;

/// Revokes a refresh token, and ends the session in which it was issued.
#[derive(Debug)]
pub struct LogOutByRefreshToken(pub ClientRequest);

impl Decision for LogOutByRefreshToken {
    /// The ID of the session, whose apps are to be notified.
    type Value = [u8; 16];
    type Fault = OAuthError;

    const NAME: &'static str = <Revoke as Question>::NAME;

    fn subject(&self) -> String {
        self.0.audit_name()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<[u8; 16], OAuthError> {
        let caller = authenticate_for_protocols(on, &self.0, &[AppProtocol::OpenId])?;
        if !caller.client.is_from_keycloak() {
            let problem = "only apps with keycloak_realm can end a session with a refresh token";
            return Err(OAuthError::unauthorized_client(problem).into());
        }
        let token = self.0.form.get("refresh_token");
        let token = token.ok_or_else(|| OAuthError::invalid_request("refresh_token is missing"))?;
        let (sid, revocation) = refresh_token::end_grant(on, &caller, token, &self.0.decrypted)?;
        let changes: Vec<Change> = sign_out(on, sid, None).into_iter().chain([revocation]).collect();
        Ok((sid, changes))
    }
}
