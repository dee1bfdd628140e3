//! `urn:ietf:params:oauth:grant-type:token-exchange` (RFC 8693): a service that received a token gets another one, with
//! which it calls the next service for the same subject. A rule that an administrator made for the service defines what
//! it may get. The new token belongs to the grant of the first one, and ends no later.

use super::super::claims::STANDARD_SCOPES;
use super::super::introspect::concerns;
use super::super::person::{AcceptedToken, Person, validate_access_token};
use super::super::token::Issued;
use super::super::verify::Proof;
use super::super::{AccessTokenClaims, ActClaim, OAuthError, jwt};
use super::access::{self, AudienceOf, Extent, Owner};
use super::{Grant, GrantRequest};
use crate::ask::{Decided, Stop};
use crate::mutants::{self, Mutant};
use crate::state::{DataKey, ExchangeRule, GrantId, KnownCutoffs, Scope, Subject};

/// The line of this grant in the table of all grants.
pub(super) const GRANT: Grant = Grant {
    name: "urn:ietf:params:oauth:grant-type:token-exchange",
    about: "A service exchanges a token that it received for a token to call another service.",
    for_public: false,
    for_people: false,
    by_default: false,
    issue,
};

/// The only type of token that is exchanged here, by its registered name (section 3).
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";
/// The longest chain of actors in one token.
const MAX_ACTORS: usize = 8;

fn issue(request: &GrantRequest<'_>) -> Decided<Issued, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    if form.get("requested_token_type").is_some_and(|wanted| wanted != ACCESS_TOKEN) {
        return Err(wrong("requested_token_type", "is not supported: only access tokens can be requested").into());
    }
    // The rule for this client may have been made or changed on another node a moment ago.
    let ruled_out = |error| Stop::Missing(on.state.newer(DataKey::Client(caller.id.to_string())), error);
    let rule = on.state.get::<ExchangeRule>(&caller.id).ok_or_else(|| {
        ruled_out(OAuthError::unauthorized_client("no token exchange rule is configured for this client"))
    })?;
    let subject = shown(request, "subject_token", "subject_token_type")?;
    let subject = subject.ok_or_else(|| wrong("subject_token", "is missing"))?;
    let actor = shown(request, "actor_token", "actor_token_type")?;

    let extent = Extent {
        aud: access::audience(&rule.audience, form).map_err(ruled_out)?,
        scope: scope(request, rule, &subject.claims).map_err(ruled_out)?,
        expires_in: lifetime_s(request, &subject, actor.as_ref()),
        act: acting(actor, &subject.claims)?,
        origin: Some(first_client(&subject.claims)),
        details: Vec::new(),
    };
    if let Some(person) = &subject.person {
        check_person(request, person, &extent.aud)?;
    }
    let (known, AcceptedToken { claims, person }) = (known(request, &subject), &subject);
    // Claims that the first app asked for by name are not for other services.
    let person = person.clone().map(|person| Person { told: Vec::new(), ..person });
    let owner = match (&person, claims.grant.as_deref().and_then(jwt::exact)) {
        (Some(person), Some(grant)) => {
            let (sub, grant) =
                (&claims.sub, GrantId(if mutants::on(Mutant::ExchangeOwnGrant) { [0; 16] } else { grant }));
            Owner::Person { person, resources: &[], sub, grant, known: &known, details: &[] }
        }
        (Some(_) | None, _) => Owner::Service { sub: &claims.sub, known: &known },
    };
    let issued = access::issue_within(request, &owner, extent)?;
    Ok((Issued { issued_token_type: Some(ACCESS_TOKEN), ..issued }, Vec::new()))
}

/// Checks that the person may use the calling app and the services in the audience. An exchange bypasses no
/// restriction.
fn check_person(
    request: &GrantRequest<'_>,
    person: &Person,
    audience: &AudienceOf<'_>,
) -> Result<(), Stop<OAuthError>> {
    let (view, own) = (request.on.state, &*request.caller.id);
    let shut = Some(own).filter(|own| !person.may_use(view, own));
    let shut = shut.or_else(|| view.out_of_reach_after(&person.name, person.sub, audience.names(), person.is_mfa()));
    let error = || {
        OAuthError::invalid_target(
            "the user is not allowed to use this client or a service in the requested audience",
        )
    };
    shut.map_or(Ok(()), |app| Err(Stop::Missing(view.newer_use(&person.name, app), error())))
}

/// The new token lives no longer than the subject token and the actor token.
fn lifetime_s(request: &GrantRequest<'_>, subject: &AcceptedToken, actor: Option<&AcceptedToken>) -> u64 {
    let GrantRequest { on, caller, .. } = request;
    let ends = actor.map_or(u64::MAX, |actor| actor.claims.exp).min(subject.claims.exp);
    access::ttl_s(on.state, caller.client).min(ends.saturating_sub(on.now.wall.seconds()))
}

/// The client of the first token in a chain of token exchanges.
fn first_client(claims: &AccessTokenClaims) -> &str {
    claims.origin.as_deref().unwrap_or(&claims.client_id)
}

/// The verified token in the parameter `name`. The caller has to be its client or in its audience: else any client could exchange a token that
/// leaked.
fn shown(
    request: &GrantRequest<'_>,
    name: &'static str,
    type_name: &'static str,
) -> Result<Option<AcceptedToken>, Stop<OAuthError>> {
    let GrantRequest { on, caller, form, .. } = request;
    let (token, token_type) = match (form.get(name), form.get(type_name)) {
        (None, None) => return Ok(None),
        (Some(token), Some(token_type)) => (token, token_type),
        (None, Some(_)) => return Err(wrong(name, "is required when its token type is specified").into()),
        (Some(_), None) => return Err(wrong(type_name, "is missing").into()),
    };
    if token_type != ACCESS_TOKEN {
        return Err(wrong(type_name, &format!("must be the token type {ACCESS_TOKEN}")).into());
    }
    let void = || wrong(name, "is invalid, expired or revoked");
    let AcceptedToken { claims, person } = validate_access_token(on, token, &Proof::default())
        .map_err(|fault| fault.stop(void(), OAuthError::not_ready()))?;
    if claims.client_id == caller.id && claims.cnf.as_ref() != request.bound && claims.cnf.is_some() {
        return Err(wrong(name, "is bound to a key or certificate that this request does not use").into());
    }
    if !concerns(caller, &claims) {
        return Err(wrong(name, "was not issued to this client and does not include it in its audience").into());
    }
    match person {
        // The user's consent covers one MCP server, and no service behind it.
        Some(Person { mcp: Some(_), .. }) => Err(void().into()),
        person => Ok(Some(AcceptedToken { claims, person })),
    }
}

/// The requested scopes, all of which the rule has to name, or by default those of the subject token that the rule names. A standard scope such as
/// `email` has to be in the subject token, too, so that no service learns more about the person.
fn scope(
    request: &GrantRequest<'_>,
    rule: &ExchangeRule,
    shown: &AccessTokenClaims,
) -> Result<Option<String>, OAuthError> {
    let view = request.on.state;
    let had: Vec<&str> = shown.scope.as_deref().unwrap_or_default().split(' ').collect();
    let may = |name: &&str| {
        let is_standard = STANDARD_SCOPES.contains(name);
        rule.scopes.contains(*name)
            && if is_standard { had.contains(name) } else { view.get::<Scope>(name).is_some() }
    };
    let mut names: Vec<&str> = match request.form.get("scope") {
        Some(asked) => asked.split(' ').filter(|name| !name.is_empty()).collect(),
        None => had.iter().copied().filter(may).collect(),
    };
    if !names.iter().all(may) {
        return Err(OAuthError::invalid_scope(
            "a requested scope is unknown or not allowed by this client's token exchange rule",
        ));
    }
    names.sort_unstable();
    names.dedup();
    Ok(Some(names.join(" ")).filter(|scope| !scope.is_empty()))
}

/// The claim `act` (section 4.1): the actor of this request, and within it the actors of the subject token.
fn acting(actor: Option<AcceptedToken>, subject: &AccessTokenClaims) -> Result<Option<ActClaim>, OAuthError> {
    let before = subject.act.clone();
    let Some(actor) = actor else { return Ok(before) };
    if std::iter::successors(before.as_ref(), |actor| actor.act.as_deref()).count() >= MAX_ACTORS {
        return Err(wrong("subject_token", "has too many actors in its delegation chain"));
    }
    Ok(Some(ActClaim { sub: actor.claims.sub, act: before.map(Box::new) }))
}

/// The cutoffs that the new token lists as known. Those of everybody, of the user and of the first client come from the
/// subject token; those of the calling client, and of its access to the user, from this node.
fn known(request: &GrantRequest<'_>, subject: &AcceptedToken) -> KnownCutoffs {
    let AcceptedToken { claims, person } = subject;
    let had = claims.cut.as_deref().and_then(KnownCutoffs::parse).unwrap_or_default();
    let [everybody, client, user, access] = [0, 1, 2, 3].map(|place| had.0.get(place).cloned().unwrap_or_default());
    let origin = if claims.origin.is_some() { had.of_origin().0 } else { vec![client, access] };
    let own = &*request.caller.id;
    let now = |subject| request.on.state.cutoffs(&[subject]).0;
    let person = person.as_ref().map(|person| Subject::Access { user: &person.name, client: own });
    let access = person.map_or(vec![Default::default()], now);
    KnownCutoffs([vec![everybody], now(Subject::Client(own)), vec![user], access, origin].concat())
}

/// An unusable subject token or actor token is always an `invalid_request` (section 2.2.2).
fn wrong(name: &str, problem: &str) -> OAuthError {
    OAuthError::invalid_request(&format!("{name} {problem}"))
}
