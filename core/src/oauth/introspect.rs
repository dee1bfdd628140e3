//! Token introspection (RFC 7662). Callers must authenticate, and the response for an inactive token contains no
//! details.

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value, json};

use super::claims::for_access_token;
use super::client::{CallingClient, authenticate_for_protocols};
use super::external_token::{self, ExternalToken};
use super::mapping::ClaimMapper;
use super::token_user::{AcceptedToken, TokenFault, TokenUser, validate_access_token};
use super::verify::SignatureCache;
use super::{
    AccessTokenClaims, ActClaim, Audience, ClientRequest, Confirmation, OAuthError, UnsignedJwt, client_signing_alg,
    signer_for,
};
use super::{keycloak, pairwise};
use crate::request::{Context, EarlyExit, Outcome, Question};
use crate::state::{AppProtocol, ClaimTarget, Client, Namespace, View};

/// The introspection response. It serialises to the JSON of RFC 7662, section 2.2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Introspection {
    /// The token is valid and was issued by this cluster.
    Active(Box<ActiveToken>),
    /// The token is valid and comes from a trusted external issuer. Its claims are returned unchanged.
    Outside(Map<String, Value>),
    /// The token is invalid, or the caller may not introspect it. The response gives no reason.
    Inactive,
}

/// The introspection response for an active token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ActiveToken {
    /// Always true.
    pub active: bool,
    /// The token's scopes, separated by spaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// The client to which the token was issued.
    pub client_id: String,
    /// The username, if the token was issued for a user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The token type: `Bearer` or `DPoP`.
    pub token_type: &'static str,
    /// The expiration time, in seconds since the Unix epoch.
    pub exp: u64,
    /// The time of issue, in seconds since the Unix epoch.
    pub iat: u64,
    /// The subject identifier.
    pub sub: String,
    /// The token's audience.
    pub aud: Audience,
    /// The issuer URL.
    pub iss: String,
    /// The token's unique ID.
    pub jti: String,
    /// The party that acts on behalf of the subject (RFC 8693, section 4.1).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Map<String, Value>>")]
    pub act: Option<ActClaim>,
    /// The key or certificate to which the token is bound.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cnf: Option<Confirmation>,
    /// The granted authorization details (RFC 9396).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub authorization_details: Vec<Value>,
    /// The current claims about the user, if the token's client has `access_token_claims`.
    #[serde(flatten)]
    pub user_claims: Map<String, Value>,
}

#[derive(Serialize)]
struct InactiveToken {
    active: bool,
}

/// `POST /introspect`: a confidential client queries the state of a token.
#[derive(Debug)]
pub struct Introspect {
    request: ClientRequest,
    signature_cache: SignatureCache,
}

/// Introspection with a signed answer, a JWT that the caller can present to others (RFC 9701).
#[derive(Debug)]
pub struct IntrospectSigned(pub Introspect);

impl IntrospectSigned {
    /// The introspection response as a JWT for this caller, to be signed.
    fn to_jwt(&self, on: &Context<'_>, response: &Introspection) -> Result<UnsignedJwt, OAuthError> {
        let caller = self.0.request.client_id();
        let profile = on.state.get::<Client>(&caller);
        let algorithm =
            profile.and_then(|client| client_signing_alg(client, &client.introspection_signed_response_alg));
        let realm_issuer = profile.and_then(|client| on.state.realm_issuer_of(client));
        let claims = json!({
            "iss": realm_issuer.as_ref().unwrap_or(&on.state.config.issuer),
            "aud": caller,
            "iat": on.now.wall.seconds(),
            "token_introspection": response,
        });
        Ok(signer_for(on.state, algorithm)?.build_jwt("token-introspection+jwt", &claims))
    }
}

impl Question for IntrospectSigned {
    type Answer = Result<UnsignedJwt, OAuthError>;

    const NAME: &'static str = Introspect::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let sign = |response: Result<Introspection, OAuthError>| self.to_jwt(on, &response?);
        match self.0.decide(on) {
            Outcome::Done { answer, changes } => Outcome::Done { answer: sign(answer), changes },
            Outcome::Missing(wanted, answer) => Outcome::Missing(wanted, sign(answer)),
            Outcome::Work(work) => Outcome::Work(work),
        }
    }
}

impl Introspect {
    /// The introspection request of a client.
    pub fn new(request: ClientRequest) -> Introspect {
        Introspect { request, signature_cache: SignatureCache::default() }
    }

    fn introspect_token(
        &self,
        on: &Context<'_>,
    ) -> Result<Outcome<Result<Introspection, OAuthError>>, EarlyExit<OAuthError>> {
        let caller = authenticate_for_protocols(on, &self.request, &[AppProtocol::OpenId, AppProtocol::Mcp])?;
        // The endpoint must authenticate its callers to prevent token scanning (RFC 7662, section 2.1), and a public
        // client has no credentials.
        if !caller.client.is_confidential() {
            return Err(OAuthError::invalid_client("only confidential clients can introspect tokens").into());
        }
        let token = self.request.form.get("token");
        let token = token.ok_or_else(|| OAuthError::invalid_request("token is missing"))?;
        let response = |response| Ok(Outcome::answer(Ok(response)));
        // If no node knows the key, the token is not ours.
        let unknown = |wanted| Ok(Outcome::Missing(wanted, Ok(Introspection::Inactive)));
        match validate_access_token(on, token, &self.signature_cache) {
            // A token that the caller may not see must look like an invalid one (RFC 7662, section 2.2).
            Ok(AcceptedToken { claims, .. }) if !may_introspect(on.state, &caller, &claims) => {
                response(Introspection::Inactive)
            }
            // The token may have been issued to another app, whose access rule is not the caller's.
            Ok(AcceptedToken { user: Some(user), .. }) if !user.may_use_app(on.state, &caller.id) => {
                unknown(on.state.app_access_lookup(&user.name, &caller.id))
            }
            Ok(AcceptedToken { claims, user }) => {
                response(Introspection::Active(Box::new(ActiveToken::from_claims(on.state, &caller, claims, user))))
            }
            Err(TokenFault::Unavailable) => Err(OAuthError::not_ready().into()),
            Err(TokenFault::Missing(wanted)) => unknown(wanted),
            // A token that is not in this cluster's format may come from a trusted external issuer.
            Err(TokenFault::Malformed) => response(introspect_external(on, &caller, token)?),
            Err(TokenFault::Invalid) => response(Introspection::Inactive),
        }
    }
}

/// The answer about a token of another issuer: all its claims, if the caller may introspect it.
fn introspect_external(
    on: &Context<'_>,
    caller: &CallingClient<'_>,
    token: &str,
) -> Result<Introspection, EarlyExit<OAuthError>> {
    let Some(ExternalToken { issuer, mut claims }) = external_token::verify(on, token)? else {
        return Ok(Introspection::Inactive);
    };
    let is_callers = |name: &Value| {
        name.as_str().is_some_and(|name| name == caller.id || caller.client.audience.iter().any(|own| own == name))
    };
    let is_audience = match claims.get("aud") {
        Some(Value::Array(names)) => names.iter().any(is_callers),
        Some(name) => is_callers(name),
        None => false,
    };
    if !issuer.introspected || !(is_audience || caller.client.introspects_all) {
        return Ok(Introspection::Inactive);
    }
    claims.insert("active".into(), true.into());
    Ok(Introspection::Outside(claims))
}

impl Question for Introspect {
    type Answer = Result<Introspection, OAuthError>;

    const NAME: &'static str = "introspect";

    fn subject(&self) -> String {
        self.request.client_id()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.introspect_token(on).unwrap_or_else(|stop| stop.into_outcome(Err))
    }
}

/// Whether a client may see a token: its own ones, those that are meant for it, and all if its profile says so.
/// For an app from Keycloak, "all" means those of its realm.
fn may_introspect(view: &View, caller: &CallingClient<'_>, claims: &AccessTokenClaims) -> bool {
    let realm = &caller.client.keycloak_realm;
    let is_of_realm = || view.get::<Client>(&claims.client_id).is_some_and(|owner| owner.keycloak_realm == *realm);
    let sees_all = caller.client.introspects_all && (realm.is_none() || is_of_realm());
    is_client_or_audience(caller, claims) || sees_all
}

/// Whether a token is a client's own, or meant for it. A resource server has the audience that it stands for in its own profile.
/// The audience of an app from Keycloak lists the services that it calls, so only its client ID names it.
pub(super) fn is_client_or_audience(caller: &CallingClient<'_>, claims: &AccessTokenClaims) -> bool {
    let resource = &caller.client.mcp_resource;
    let is_resource =
        |audience: &str| resource.is_some() && crate::state::canonical_mcp_resource(audience) == *resource;
    let own: &[String] = if caller.client.is_from_keycloak() { &[] } else { &caller.client.audience };
    let names = |audience: &String| *audience == *caller.id || own.contains(audience) || is_resource(audience);
    let is_audience = match &claims.aud {
        Audience::One(audience) => names(audience),
        Audience::Many(audiences) => audiences.iter().any(names),
    };
    claims.client_id == caller.id || is_audience
}

/// Whether the caller is a client with pairwise subjects that asks about its own token without the scope `profile`.
/// The username would identify the user across sectors.
fn hides_username(caller: &CallingClient<'_>, claims: &AccessTokenClaims) -> bool {
    let is_pairwise = caller.client.subject_type.as_deref() == Some(pairwise::SUBJECT_TYPES[1]);
    let has_profile = claims.scope.as_deref().unwrap_or_default().split(' ').any(|scope| scope == "profile");
    is_pairwise && claims.client_id == caller.id && !has_profile && !caller.client.introspects_all
}

/// The current claims about a token's user or service account.
fn current_claims(view: &View, client: &Client, token: &AccessTokenClaims, user: Option<&str>) -> Map<String, Value> {
    if let Some(mapper) = ClaimMapper::for_token(view, client, token, user) {
        return mapper.access_claims(ClaimTarget::Introspection, token);
    }
    let mut claims =
        user.map(|user| for_access_token(view, client, user, token.scope.as_deref())).unwrap_or_default();
    if client.is_from_keycloak() {
        claims.extend(keycloak::tokens::access_claims(view, client, token));
    }
    claims
}

impl ActiveToken {
    fn from_claims(
        view: &View,
        caller: &CallingClient<'_>,
        claims: AccessTokenClaims,
        token_user: Option<TokenUser>,
    ) -> ActiveToken {
        let user = token_user.as_ref().map(|token_user| &*token_user.name);
        let owner = view.get::<Client>(&claims.client_id);
        let user_claims = owner.map(|client| current_claims(view, client, &claims, user)).unwrap_or_default();
        let username = |token_user: TokenUser| {
            view.name_for_app(Some(caller.client), Namespace::Users, &token_user.name).to_owned()
        };
        ActiveToken {
            user_claims,
            username: token_user.map(username).filter(|_| !hides_username(caller, &claims)),
            active: true,
            scope: claims.scope,
            client_id: claims.client_id,
            token_type: Confirmation::token_type(claims.cnf.as_ref()),
            exp: claims.exp,
            iat: claims.iat,
            sub: claims.sub,
            aud: claims.aud,
            iss: claims.iss,
            jti: claims.jti,
            act: claims.act,
            cnf: claims.cnf,
            authorization_details: claims.authorization_details,
        }
    }
}

impl Serialize for Introspection {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Introspection::Active(token) => token.serialize(serializer),
            Introspection::Outside(claims) => claims.serialize(serializer),
            Introspection::Inactive => InactiveToken { active: false }.serialize(serializer),
        }
    }
}
