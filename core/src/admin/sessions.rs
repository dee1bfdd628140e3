//! Revokes sessions: a single session, all sessions of a user, or all sessions in the cluster.

use crate::login::sign_out::{sign_out, sign_out_expiry};
use crate::oauth::RevokeConsent;
use crate::request::{
    self, AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Outcome, Refusal, Revocation,
    SubjectParts,
};
use crate::state::text::check_name;
use crate::state::{DataKey, EntryId, View, WriteKind};
use crate::time::Wall;

/// Ends one session.
#[derive(Debug)]
pub struct EndSession {
    /// The session ID.
    pub sid: [u8; 16],
    /// When the cookie that was presented expires, if there was one. Other cookies of the session may expire later.
    pub expires: Option<Wall>,
}

/// Ends one session from a user's session list. The others remain valid.
#[derive(Debug)]
pub struct EndListedSession {
    /// The login name.
    pub user: String,
    /// The id of the session.
    pub sid: [u8; 16],
}

/// Revokes all sessions of a user, and the API tokens and node invitations that they created, including those from
/// nodes that have not received this change yet.
#[derive(Debug)]
pub struct EndSessions {
    /// The login name.
    pub user: String,
}

/// Like [`EndSessions`], at the user's own request. The API tokens and node invitations that they created stay valid.
#[derive(Debug)]
pub struct EndOwnSessions {
    /// The login name.
    pub user: String,
}

/// Revokes all sessions and tokens in the cluster, and replaces the wrapping keys that encrypted them. Returns the
/// administrators' names, because their passwords must be changed too.
#[derive(Debug)]
pub struct RevokeEverything;

impl Decision for EndSession {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "end_session";

    /// Identifies a session that is revoked by its ID. A user who signs out presents its cookie instead.
    fn details(&self, before: &View) -> AuditDetails {
        let mut details = AuditDetails::new();
        if self.expires.is_none() {
            details.insert("session".to_owned(), format!("{:032x}", u128::from_be_bytes(self.sid)).into());
            details.extend(before.session_owner(self.sid).map(|user| ("user".to_owned(), user.into())));
        }
        details
    }

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        Ok(((), sign_out(on, self.sid, self.expires).into_iter().collect()))
    }
}

impl Decision for EndListedSession {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = EndSession::NAME;

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.user.clone()
    }

    /// If the session is not listed here, a peer is asked: it may have listed the session a moment ago.
    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let entry = EntryId::session(self.sid);
        match on.state.listed_session(&self.user, self.sid, on.now.wall) {
            Some(session) => {
                let end =
                    Change::Invalidate { entry, expiry: sign_out_expiry(on, Some(session.expires)), owner: None };
                Ok(((), vec![end]))
            }
            None if on.state.entries.contains(&entry) => Ok(((), Vec::new())),
            None => {
                let id = format!("{:032x}", u128::from_be_bytes(self.sid));
                Err(EarlyExit::Missing(
                    on.state.newer_lookup(DataKey::Entry(entry)),
                    Refusal::not_found("session", id),
                ))
            }
        }
    }
}

impl Decision for EndSessions {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "end_sessions";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        check_name("user", &self.user)?;
        let mut changes = Change::revoke(Revocation::User(&self.user), on.state);
        changes.extend(Change::revoke(Revocation::Recovery(&self.user, on.now.wall), on.state));
        Ok(((), changes))
    }
}

impl Decision for EndOwnSessions {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = EndSessions::NAME;

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        Ok(((), Change::revoke(Revocation::User(&self.user), on.state)))
    }
}

impl Decision for RevokeEverything {
    type Value = Vec<String>;
    type Fault = Refusal;

    const NAME: &'static str = "end_everything";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Vec<String>> {
        // A withheld role can take effect later, with the same credentials.
        let group = on.state.admin_group();
        let administrators = on.state.members_after(group, "").map(str::to_owned).collect();
        let mut changes = vec![Change::ReplaceWrappingKeys];
        changes.extend(Change::revoke(Revocation::Everything, on.state));
        Ok((administrators, changes))
    }
}

/// Revokes an app's access to a user's account, as an administrative request that can be refused.
pub struct EndAppAccess(pub RevokeConsent);

impl request::Question for EndAppAccess {
    type Answer = Result<(), Refusal>;

    const NAME: &'static str = RevokeConsent::NAME;

    fn write_kind(&self) -> WriteKind {
        self.0.write_kind()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.0.subject_parts()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.0.decide(on).map(Ok)
    }
}
