//! Signed request objects (RFC 9101; OpenID Connect Core, section 6), which protect the parameters against tampering
//! in the browser. Parameters outside the request object are ignored.

use serde_json::Value;

use crate::oauth::Form;
use crate::oauth::client_keys::{CLIENT_KEYS_UNAVAILABLE, is_signed_by, jwks_fetch_failed};
use crate::oauth::jose::{FAPI2_ALGORITHMS, Jws};
use crate::oauth::near_miss::{NearMiss, explained};
use crate::request::{Context, EarlyExit, Work};
use crate::state::Client;

/// `nbf` may be this far in the future, since the clocks of apps may run fast.
const CLOCK_SKEW_S: u64 = 30;
/// With `fapi2`, `nbf` is at most this old, and `exp` at most this long after it (FAPI 2.0 Message Signing, section 5.3.1).
const MAX_AGE_S: u64 = 3600;
/// Claims that describe the request object itself, and are not authorization parameters.
const JWT_CLAIMS: [&str; 6] = ["iss", "aud", "exp", "iat", "nbf", "jti"];
/// Parameters that a request object must not contain (RFC 9101, section 4).
const NESTED_REQUEST_PARAMS: [&str; 2] = ["request", "request_uri"];

/// The parameters that were signed, or what is wrong with the request object.
pub(super) type RequestObject = Result<Form, &'static str>;

/// Verifies a request object. A request that is under way may continue after the object has expired. `None` if this node does not know the app.
pub(super) fn verify(
    on: &Context<'_>,
    form: &Form,
    text: &str,
    in_progress: bool,
) -> Result<Option<RequestObject>, Work> {
    let id = form.get("client_id").unwrap_or_default();
    let Some(client) = on.state.get::<Client>(id) else { return Ok(None) };
    let Some(jws) = Jws::parse(text) else {
        return Ok(Some(Err("the request object must be a JWT signed with ES256, PS256, EdDSA or RS256")));
    };
    if let Err(problem) = validate_request_object(on, id, client, &jws, in_progress) {
        return Ok(Some(Err(problem)));
    }
    match is_signed_by(on, client.into(), &jws) {
        Ok(true) => Ok(Some(extract_parameters(&jws, id))),
        Err(EarlyExit::Work(work)) => Err(work),
        Ok(false) if jwks_fetch_failed(on, client.into()) => Ok(Some(Err(CLIENT_KEYS_UNAVAILABLE))),
        Ok(false) | Err(_) => Ok(Some(Err("the request object is not signed with one of the client's keys"))),
    }
}

fn validate_request_object(
    on: &Context<'_>,
    id: &str,
    client: &Client,
    jws: &Jws<'_>,
    in_progress: bool,
) -> Result<(), &'static str> {
    let is_fapi2 = client.fapi2 == Some(true);
    let is_allowed_alg = client.request_object_signing_alg.as_ref().is_none_or(|only| only == jws.algorithm);
    if !is_allowed_alg || is_fapi2 && !FAPI2_ALGORITHMS.contains(&jws.algorithm) {
        return Err("the request object's signing algorithm is not allowed for this client");
    }
    if NESTED_REQUEST_PARAMS.iter().any(|name| jws.claims.contains_key(*name)) {
        return Err("the request object must not contain request or request_uri");
    }
    let issuer = on.state.issuer_for(client);
    let is_issuer =
        |audience: &Value| audience.as_str().is_some_and(|it| it == issuer || it == on.state.config.issuer);
    let has_valid_audience = match jws.claims.get("aud") {
        Some(Value::Array(audiences)) => audiences.iter().any(is_issuer),
        Some(audience) => is_issuer(audience),
        None => !is_fapi2,
    };
    let names_client = |claim: &str| jws.claims.get(claim).is_none_or(|name| name.as_str() == Some(id));
    if !has_valid_audience || !names_client("iss") || !names_client("client_id") {
        return Err(explained!(
            "the request object's iss and client_id must be the client ID, and its aud must be the issuer URL",
            NearMiss::in_audience(&issuer, jws.claims.get("aud"))
        ));
    }
    let now = on.now.wall.seconds();
    let nbf = jws.date_claim("nbf").unwrap_or(Some(now));
    let exp = jws.date_claim("exp").unwrap_or(Some(u64::MAX));
    let is_bounded = |nbf: u64, exp: u64| nbf + MAX_AGE_S >= now && exp <= nbf + MAX_AGE_S;
    let has_both = jws.claims.contains_key("nbf") && jws.claims.contains_key("exp");
    match (nbf, exp) {
        // The sign-in may outlast the request object, so its times are not checked for a request in progress.
        _ if in_progress => Ok(()),
        (Some(nbf), Some(exp)) if nbf > now + CLOCK_SKEW_S || exp <= now || nbf >= exp => {
            Err("the request object has expired or is not yet valid: check exp and nbf")
        }
        (Some(nbf), Some(exp)) if is_fapi2 && !(has_both && is_bounded(nbf, exp)) => Err(
            "the request object must have an nbf at most one hour in the past and an exp at most one hour after nbf",
        ),
        (Some(_), Some(_)) => Ok(()),
        _ => Err("the request object's exp and nbf claims must be numbers"),
    }
}

fn extract_parameters(jws: &Jws<'_>, client: &str) -> RequestObject {
    let params = jws.claims.iter().filter(|(name, _)| !JWT_CLAIMS.contains(&name.as_str()) && *name != "client_id");
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let pairs: Vec<(&str, String)> =
        params.map(|(name, value)| (name.as_str(), text(value))).chain([("client_id", client.to_owned())]).collect();
    let query = Form::encode_pairs(pairs.iter().map(|(name, value)| (*name, value.as_str())));
    Form::parse(query.as_bytes())
        .map_err(|_| "the request object has too many parameters, or its parameters are too long")
}
