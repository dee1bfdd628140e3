//! `urn:ietf:params:oauth:grant-type:device_code` (RFC 8628, section 3.4): a device polls until a person has decided whether it gets tokens. Any
//! node answers, and writes nothing before that decision. If an answer is lost, the device gets it again for as long as its code lives.

use minicbor::{Decode, Encode};

use super::super::OAuthError;
use super::super::listed::listed;
use super::super::sealed::{SealedKind, UnsealFault};
use super::super::token::Issued;
use super::sign_in::SignIn;
use super::{Grant, GrantRequest, refresh_token};
use crate::ask::{Change, Decided, Stop};
use crate::codec;
use crate::state::{DeviceRequest, EntryId, EntryKind, EntryValue, GrantId, REDEMPTION_BYTES, Subject};
use crate::time::Wall;

/// The line of this grant in the table of all grants.
pub(in crate::oauth) const GRANT: Grant = Grant {
    name: "urn:ietf:params:oauth:grant-type:device_code",
    about: "A device without a browser obtains tokens for a user who enters its code on another device.",
    for_public: true,
    for_people: true,
    by_default: false,
    issue,
};

/// The content of a device code, which is a sealed value.
#[derive(Debug, Encode, Decode)]
pub(in crate::oauth) struct DeviceCode {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub device: [u8; 16],
    #[n(1)]
    pub client: String,
    /// The id of the entry that belongs to the user code.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub user_code: [u8; 16],
    #[n(3)]
    pub expires: Wall,
    /// The requested scopes that were not granted.
    #[n(4)]
    pub dropped_scope: Option<String>,
}

/// The request of a device. It is replicated to all nodes in the entry of its user code.
#[derive(Debug, Encode, Decode)]
#[cbor(map)]
pub(in crate::oauth) struct DeviceParams {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub device: [u8; 16],
    #[n(1)]
    pub client: String,
    #[n(2)]
    pub scope: String,
    /// The audiences that the device named; none if it takes those of its client.
    #[n(3)]
    pub resources: Vec<String>,
    #[n(4)]
    pub at: Wall,
    /// The network address from which the device sent its request.
    #[n(5)]
    pub address: String,
}

/// The approval of the person: a grant, and their sign-in.
#[derive(Debug, Encode, Decode)]
#[cbor(map)]
pub(in crate::oauth) struct Allowed {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub grant: [u8; 16],
    /// The person's sign-in. The scopes and resources are in the request of the device instead.
    #[n(1)]
    pub sign_in: SignIn,
    /// The random id that every refresh token of this grant has to name, like the redemption of an authorization code.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub redemption: [u8; REDEMPTION_BYTES],
}

fn issue(request: &GrantRequest<'_>) -> Decided<Issued, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    let presented = form.get("device_code").ok_or_else(|| OAuthError::invalid_request("device_code is missing"))?;
    let code: DeviceCode = request.opened.open(on, SealedKind::Device, presented).map_err(|flaw| match flaw {
        UnsealFault::Void => invalid("the device code is invalid or has expired").into(),
        UnsealFault::Missing(thing) => {
            Stop::Missing(on.state.newer(thing), invalid("no reachable node has the key to verify the device code"))
        }
    })?;
    if code.client != caller.id {
        return Err(invalid("the device code was issued to another client").into());
    }
    if on.state.has_expired(code.expires, on.now.wall) {
        return Err(OAuthError::expired_token("the device code has expired: request a new one").into());
    }
    let (asked, Allowed { grant, sign_in, redemption }) = answer(request, &code)?;
    let grant = GrantId(grant);
    if let Err(rejection) = on.state.check(&grant, on.now.wall) {
        return Err(invalid("this device's tokens have been revoked").unless_unavailable(rejection).into());
    }
    let sign_in =
        SignIn { scope: asked.scope, resources: asked.resources, dropped_scope: code.dropped_scope, ..sign_in };
    sign_in.judge(request)?;
    let mut issued = sign_in.tokens(request, grant, &sign_in.scope, None)?;
    issued.refresh_token = refresh_token::first(request, grant, &sign_in, redemption);
    // Each poll after the approval writes the same value, so none looks like a second redemption.
    let remember = || Change::Enter {
        entry: grant.entry(),
        value: EntryValue::new(&redemption),
        expiry: refresh_token::last_token_ends(&sign_in),
        owner: Some(Subject::User(&sign_in.user).entry()),
    };
    let changes = match issued.refresh_token {
        Some(_) => vec![remember(), listed(request.on, &request.caller.id, &sign_in, true)],
        None => Vec::new(),
    };
    Ok((issued, changes))
}

/// The request and the person's approval. While this node has no decision of the person, the device is told to wait:
/// the decision may be on its way here.
fn answer(request: &GrantRequest<'_>, code: &DeviceCode) -> Result<(DeviceParams, Allowed), OAuthError> {
    let denied = || OAuthError::access_denied("the user did not approve the device's request");
    let entry = EntryId::new(EntryKind::USER_CODE, code.user_code);
    let (asked, allowed) = match request.on.state.device_request(&entry) {
        None | Some(DeviceRequest::Pending(_)) => return Err(OAuthError::authorization_pending()),
        Some(DeviceRequest::Denied) => return Err(denied()),
        Some(DeviceRequest::Allowed(asked, allowed)) => (codec::value_of(asked), codec::value_of(allowed)),
    };
    let (asked, allowed): (DeviceParams, Allowed) = (asked.map_err(|_| denied())?, allowed.map_err(|_| denied())?);
    // Another node may have given the same user code to another device.
    if asked.device == code.device && asked.client == code.client { Ok((asked, allowed)) } else { Err(denied()) }
}

fn invalid(why: &str) -> OAuthError {
    OAuthError::invalid_grant(why)
}
