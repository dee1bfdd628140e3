//! Revocation (RFC 7009).

use super::grants::refresh_token;
use super::keycloak::tokens::without_envelope;
use super::mcp::authenticate_for_tokens;
use super::person::unseal;
use super::verify::{Flaw, Presented, Proof, verify};
use super::{OAuthError, Presentation, password_login};
use crate::ask::{Change, Context, Outcome, Question, Stop};
use crate::mutants::{self, Mutant};
use crate::state::{DataKey, MissingData, Subject, WriteKind};

/// `POST /revoke`, for the client that the token was issued to. Afterwards the token is void on every node, or it never came from this cluster.
#[derive(Debug)]
pub struct Revoke {
    presentation: Presentation,
    proof: Proof,
}

impl Revoke {
    /// The revocation request of a client.
    pub fn new(presentation: Presentation) -> Revoke {
        Revoke { presentation, proof: Proof::default() }
    }

    /// Another client's request "is refused and the client is informed of the error" (section 2.1): `invalid_grant`,
    /// whose definition names a token that "was issued to another client" (RFC 6749, section 5.2). This error is
    /// returned for every such token, valid or not, so that nobody learns whether it is valid. `token_type_hint` is not
    /// needed: access tokens have dots, and refresh tokens have none.
    fn answer(&self, on: &Context<'_>) -> Result<Outcome<Result<(), OAuthError>>, Stop<OAuthError>> {
        let caller = authenticate_for_tokens(on, &self.presentation)?;
        let token = self.presentation.form.get("token");
        let token = token.ok_or_else(|| OAuthError::invalid_request("token is missing"))?;
        let token = without_envelope(token);
        let void = |changes| Ok(Outcome::Done { answer: Ok(()), changes });
        // A token is treated as not from this cluster only if every node reports that it lacks the key. Then no
        // revocation has to be stored.
        let unknown = |thing| Ok(Outcome::Missing(MissingData { of_all: true, ..on.state.newer(thing) }, Ok(())));
        if !token.contains('.') {
            return match refresh_token::revoke(on, &caller, token)? {
                Err(thing) => unknown(thing),
                Ok(changes) if changes.is_empty() => void(password_login::revoke(on, &caller, token)?),
                Ok(changes) => void(changes),
            };
        }
        let Ok(presented) = Presented::read(token) else { return void(Vec::new()) };
        if presented.claimed_client() != caller.id {
            return Err(OAuthError::invalid_grant("the token was issued to another client").into());
        }
        // A token that was issued under a fast clock is not valid yet, but would be later.
        match verify(on.state, token, on.now.wall.max(presented.claimed_start()), &self.proof) {
            Ok(verified) => {
                // A client that revokes too many of one person's tokens loses all its tokens for that person, and no
                // others.
                // All users of an MCP client share its ID, so its quota must never be charged to the client.
                let owner = match unseal(on, &verified.claims) {
                    Ok(Some(person)) => {
                        Subject::Access { user: &person.name, client: person.client_key(&caller.id) }.entry()
                    }
                    Ok(None) | Err(_) if on.state.unstored_client(&caller.id).is_some() => return void(Vec::new()),
                    Ok(None) | Err(_) => Subject::Client(&caller.id).entry(),
                };
                void(vec![Change::Void { entry: verified.id, expiry: verified.expires, owner: Some(owner) }])
            }
            Err(Flaw::UnknownKey(kid)) if !mutants::on(Mutant::UnknownKeyRevoked) => unknown(DataKey::TokenKey(kid)),
            Err(_) => void(Vec::new()),
        }
    }
}

impl Question for Revoke {
    type Answer = Result<(), OAuthError>;

    const NAME: &'static str = "revoke";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.presentation.audit_name()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.answer(on).unwrap_or_else(|stop| stop.outcome(Err))
    }
}
