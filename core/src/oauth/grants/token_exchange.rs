//! The token exchange grant (RFC 8693): a service exchanges a token that it received for another one, with which it
//! calls the next service on behalf of the same subject. An administrator's rule for the service limits the audience
//! and scopes. The new token belongs to the grant of the original, and expires no later.

use super::super::claims::STANDARD_SCOPES;
use super::super::introspect::is_client_or_audience;
use super::super::token::GrantedTokens;
use super::super::token_user::{AcceptedToken, TokenUser, validate_access_token};
use super::super::verify::SignatureCache;
use super::super::{AccessTokenClaims, ActClaim, OAuthError, jwt};
use super::access_token::{self, AudienceRef, TokenLimits, TokenSubject};
use super::{Grant, GrantRequest};
use crate::request::{DecisionResult, EarlyExit};
use crate::state::{DataKey, ExchangeRule, GrantId, RevocationMark, RevocationStamp, Scope};

/// This grant's entry in the grant table.
pub(super) const GRANT: Grant = Grant {
    name: "urn:ietf:params:oauth:grant-type:token-exchange",
    about: "A service exchanges a token that it received for a token to call another service.",
    for_public: false,
    for_people: false,
    by_default: false,
    issue: exchange_token,
};

/// The only type of token that is exchanged here, by its registered name (section 3).
const ACCESS_TOKEN_TYPE: &str = "urn:ietf:params:oauth:token-type:access_token";
/// The longest chain of actors in one token.
const MAX_DELEGATION_DEPTH: usize = 8;

fn exchange_token(request: &GrantRequest<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    if form.get("requested_token_type").is_some_and(|wanted| wanted != ACCESS_TOKEN_TYPE) {
        return Err(
            invalid_param("requested_token_type", "is not supported: only access tokens can be requested").into()
        );
    }
    // The rule for this client may have been made or changed on another node a moment ago.
    let rule_error = |error| EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(caller.id.to_string())), error);
    let rule = on.state.get::<ExchangeRule>(&caller.id).ok_or_else(|| {
        rule_error(OAuthError::unauthorized_client("no token exchange rule is configured for this client"))
    })?;
    let subject = verified_token(request, "subject_token", "subject_token_type")?;
    let subject = subject.ok_or_else(|| invalid_param("subject_token", "is missing"))?;
    let actor = verified_token(request, "actor_token", "actor_token_type")?;

    let limits = TokenLimits {
        aud: access_token::resolve_audience(&rule.audience, form).map_err(rule_error)?,
        scope: resolve_scope(request, rule, &subject.claims).map_err(rule_error)?,
        expires_in: lifetime_s(request, &subject, actor.as_ref()),
        act: act_claim(actor, &subject.claims)?,
        origin: Some(original_client_id(&subject.claims)),
        details: Vec::new(),
    };
    if let Some(user) = &subject.user {
        check_user_access(request, user, &limits.aud)?;
    }
    let (known, AcceptedToken { claims, user }) = (stamp(request, &subject), &subject);
    // Claims that the first app asked for by name are not for other services.
    let user = user.clone().map(|user| TokenUser { userinfo_claims: Vec::new(), ..user });
    let owner = match (&user, claims.grant.as_deref().and_then(jwt::decode_exact)) {
        (Some(user), Some(grant)) => {
            // The new token keeps the original's grant ID, so that revoking the grant revokes both.
            let (sub, grant) = (&claims.sub, GrantId(grant));
            TokenSubject::User { user, resources: &[], sub, grant, known: &known, details: &[] }
        }
        (Some(_) | None, _) => TokenSubject::Service { sub: &claims.sub, known: &known },
    };
    let issued = access_token::issue_with_limits(request, &owner, limits)?;
    Ok((GrantedTokens { issued_token_type: Some(ACCESS_TOKEN_TYPE), ..issued }, Vec::new()))
}

/// Checks that the user may use the calling app and the services in the audience, so that an exchange cannot bypass
/// an access rule.
fn check_user_access(
    request: &GrantRequest<'_>,
    user: &TokenUser,
    audience: &AudienceRef<'_>,
) -> Result<(), EarlyExit<OAuthError>> {
    let (view, own) = (request.on.state, &*request.caller.id);
    let denied = Some(own).filter(|own| !user.may_use_app(view, own));
    let denied = denied.or_else(|| view.denied_audience_after(&user.name, user.sub, audience.names(), user.is_mfa()));
    let error = || {
        OAuthError::invalid_target(
            "the user is not allowed to use this client or a service in the requested audience",
        )
    };
    denied.map_or(Ok(()), |app| Err(EarlyExit::Missing(view.app_access_lookup(&user.name, app), error())))
}

/// The new token lives no longer than the subject token and the actor token.
fn lifetime_s(request: &GrantRequest<'_>, subject: &AcceptedToken, actor: Option<&AcceptedToken>) -> u64 {
    let GrantRequest { on, caller, .. } = request;
    let expiry = actor.map_or(u64::MAX, |actor| actor.claims.exp).min(subject.claims.exp);
    access_token::token_ttl_s(on.state, caller.client).min(expiry.saturating_sub(on.now.wall.seconds()))
}

/// The client of the first token in a chain of token exchanges.
fn original_client_id(claims: &AccessTokenClaims) -> &str {
    claims.origin.as_deref().unwrap_or(&claims.client_id)
}

/// The verified token in the parameter `name`. The caller has to be its client or in its audience: else any client could exchange a token that
/// leaked.
fn verified_token(
    request: &GrantRequest<'_>,
    name: &'static str,
    type_name: &'static str,
) -> Result<Option<AcceptedToken>, EarlyExit<OAuthError>> {
    let GrantRequest { on, caller, form, .. } = request;
    let (token, token_type) = match (form.get(name), form.get(type_name)) {
        (None, None) => return Ok(None),
        (Some(token), Some(token_type)) => (token, token_type),
        (None, Some(_)) => return Err(invalid_param(name, "is required when its token type is specified").into()),
        (Some(_), None) => return Err(invalid_param(type_name, "is missing").into()),
    };
    if token_type != ACCESS_TOKEN_TYPE {
        return Err(invalid_param(type_name, &format!("must be the token type {ACCESS_TOKEN_TYPE}")).into());
    }
    let invalid = || invalid_param(name, "is invalid, expired or revoked");
    let AcceptedToken { claims, user } = validate_access_token(on, token, &SignatureCache::default())
        .map_err(|fault| fault.into_early_exit(invalid(), OAuthError::not_ready()))?;
    // Only the token's own client can prove possession of its key. A service in its audience does not have that key.
    if claims.client_id == caller.id && claims.cnf.as_ref() != request.binding && claims.cnf.is_some() {
        return Err(invalid_param(name, "is bound to a key or certificate that this request does not use").into());
    }
    if !is_client_or_audience(caller, &claims) {
        return Err(
            invalid_param(name, "was not issued to this client and does not include it in its audience").into()
        );
    }
    match user {
        // The user's consent covers one MCP server, and no service behind it.
        Some(TokenUser { mcp: Some(_), .. }) => Err(invalid().into()),
        user => Ok(Some(AcceptedToken { claims, user })),
    }
}

/// Returns the requested scopes, all of which the rule must allow. The default is the subject token's scopes that the
/// rule allows. A standard scope such as `email` must also be in the subject token, so that an exchange reveals
/// nothing more about the user.
fn resolve_scope(
    request: &GrantRequest<'_>,
    rule: &ExchangeRule,
    subject: &AccessTokenClaims,
) -> Result<Option<String>, OAuthError> {
    let view = request.on.state;
    let inherited: Vec<&str> = subject.scope.as_deref().unwrap_or_default().split(' ').collect();
    let is_allowed = |name: &&str| {
        let is_standard = STANDARD_SCOPES.contains(name);
        rule.scopes.contains(*name)
            && if is_standard { inherited.contains(name) } else { view.get::<Scope>(name).is_some() }
    };
    let mut names: Vec<&str> = match request.form.get("scope") {
        Some(requested) => requested.split(' ').filter(|name| !name.is_empty()).collect(),
        None => inherited.iter().copied().filter(is_allowed).collect(),
    };
    if !names.iter().all(is_allowed) {
        return Err(OAuthError::invalid_scope(
            "a requested scope is unknown or not allowed by this client's token exchange rule",
        ));
    }
    names.sort_unstable();
    names.dedup();
    Ok(Some(names.join(" ")).filter(|scope| !scope.is_empty()))
}

/// The claim `act` (section 4.1): the actor of this request, and within it the actors of the subject token.
fn act_claim(actor: Option<AcceptedToken>, subject: &AccessTokenClaims) -> Result<Option<ActClaim>, OAuthError> {
    let before = subject.act.clone();
    let Some(actor) = actor else { return Ok(before) };
    if std::iter::successors(before.as_ref(), |actor| actor.act.as_deref()).count() >= MAX_DELEGATION_DEPTH {
        return Err(invalid_param("subject_token", "has too many actors in its delegation chain"));
    }
    Ok(Some(ActClaim { sub: actor.claims.sub, act: before.map(Box::new) }))
}

/// Returns the stamp of the new token. The parts for the cluster, the user and the first client come from the subject
/// token. Those for the calling client and its access to the user come from this node.
fn stamp(request: &GrantRequest<'_>, subject: &AcceptedToken) -> RevocationStamp {
    let AcceptedToken { claims, user: token_user } = subject;
    let inherited = claims.cut.as_deref().and_then(RevocationStamp::parse).unwrap_or_default();
    let [cluster, client, user, access] =
        [0, 1, 2, 3].map(|index| inherited.0.get(index).cloned().unwrap_or_default());
    let origin = if claims.origin.is_some() { inherited.for_original_client().0 } else { vec![client, access] };
    let own = &*request.caller.id;
    let now = |subject| request.on.state.stamp(&[subject]).0;
    let token_user =
        token_user.as_ref().map(|token_user| RevocationMark::Access { user: &token_user.name, client: own });
    let access = token_user.map_or(vec![Default::default()], now);
    RevocationStamp([vec![cluster], now(RevocationMark::App(own)), vec![user], access, origin].concat())
}

/// An unusable subject token or actor token is always an `invalid_request` (section 2.2.2).
fn invalid_param(name: &str, problem: &str) -> OAuthError {
    OAuthError::invalid_request(&format!("{name} {problem}"))
}
