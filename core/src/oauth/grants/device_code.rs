//! The `urn:ietf:params:oauth:grant-type:device_code` grant (RFC 8628, section 3.4): a device polls until the user
//! has approved or denied its request. Any node can respond, and writes nothing before that decision. If a response
//! is lost, the device can poll again until its code expires.

use minicbor::{Decode, Encode};

use super::super::OAuthError;
use super::super::connected_apps::{TokenSource, record_connected_app};
use super::super::sealed::{DecryptError, PayloadKind};
use super::super::token::GrantedTokens;
use super::sign_in::SignIn;
use super::{Grant, GrantRequest, refresh_token};
use crate::codec;
use crate::request::{Change, DecisionResult, EarlyExit};
use crate::state::{DeviceRequest, EntryId, EntryKind, EntryValue, GrantId, REDEMPTION_BYTES, RevocationMark};
use crate::time::Wall;

/// This grant's entry in the grant table.
pub(in crate::oauth) const GRANT: Grant = Grant {
    name: "urn:ietf:params:oauth:grant-type:device_code",
    about: "A device without a browser obtains tokens for a user who enters its code on another device.",
    for_public: true,
    for_people: true,
    by_default: false,
    issue: issue_tokens,
};

/// The encrypted content of a device code.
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
    /// The requested audiences. If empty, the client's own apply.
    #[n(3)]
    pub resources: Vec<String>,
    #[n(4)]
    pub requested_at: Wall,
    /// The network address from which the device sent its request.
    #[n(5)]
    pub address: String,
}

/// The user's approval of a device request.
#[derive(Debug, Encode, Decode)]
#[cbor(map)]
pub(in crate::oauth) struct DeviceApproval {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub grant: [u8; 16],
    /// The user's sign-in. Its scopes and resources are stored in the device's request instead.
    #[n(1)]
    pub sign_in: SignIn,
    /// The random id that every refresh token of this grant has to name, like the redemption of an authorization code.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub redemption: [u8; REDEMPTION_BYTES],
}

fn issue_tokens(request: &GrantRequest<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    let presented = form.get("device_code").ok_or_else(|| OAuthError::invalid_request("device_code is missing"))?;
    let code: DeviceCode =
        request.decrypt_cache.open(on, PayloadKind::Device, presented).map_err(|fault| match fault {
            DecryptError::Invalid => invalid_grant("the device code is invalid or has expired").into(),
            DecryptError::Missing(key) => EarlyExit::Missing(
                on.state.newer_lookup(key),
                invalid_grant("no reachable node has the key to verify the device code"),
            ),
        })?;
    if code.client != caller.id {
        return Err(invalid_grant("the device code was issued to another client").into());
    }
    if on.state.has_expired(code.expires, on.now.wall) {
        return Err(OAuthError::expired_token("the device code has expired: request a new one").into());
    }
    let (params, DeviceApproval { grant, sign_in, redemption }) = find_approval(request, &code)?;
    let grant = GrantId(grant);
    if let Err(rejection) = on.state.check(&grant, on.now.wall) {
        return Err(invalid_grant("this device's tokens have been revoked").or_not_ready(rejection).into());
    }
    let sign_in =
        SignIn { scope: params.scope, resources: params.resources, dropped_scope: code.dropped_scope, ..sign_in };
    sign_in.authorize(request)?;
    let mut issued = sign_in.issue_tokens(request, grant, &sign_in.scope, None)?;
    issued.refresh_token = refresh_token::initial_token(request, grant, &sign_in, redemption);
    // Each poll after the approval writes the same value, so none looks like a second redemption.
    let record = || Change::InsertEntry {
        entry: grant.entry(),
        value: EntryValue::new(&redemption),
        expiry: refresh_token::last_token_expiry(&sign_in),
        owner: Some(RevocationMark::User(&sign_in.user).cell()),
    };
    let mut changes = Vec::from_iter(issued.refresh_token.is_some().then(record));
    changes.push(record_connected_app(on, &caller.id, caller.client, &sign_in, TokenSource::DeviceCode));
    Ok((issued, changes))
}

/// Returns the device's request and the user's approval. Without a decision on this node, the error is
/// `authorization_pending`, because the decision may still be replicating.
fn find_approval(
    request: &GrantRequest<'_>,
    code: &DeviceCode,
) -> Result<(DeviceParams, DeviceApproval), OAuthError> {
    let denied = || OAuthError::access_denied("the user did not approve the device's request");
    let entry = EntryId::new(EntryKind::USER_CODE, code.user_code);
    let (params, approval) = match request.on.state.device_request(&entry) {
        None | Some(DeviceRequest::Pending(_)) => return Err(OAuthError::authorization_pending()),
        Some(DeviceRequest::Denied) => return Err(denied()),
        Some(DeviceRequest::Allowed(params, approval)) => (codec::from_cbor(params), codec::from_cbor(approval)),
    };
    let (params, approval): (DeviceParams, DeviceApproval) =
        (params.map_err(|_| denied())?, approval.map_err(|_| denied())?);
    // Another node may have given the same user code to another device.
    if params.device == code.device && params.client == code.client { Ok((params, approval)) } else { Err(denied()) }
}

fn invalid_grant(reason: &str) -> OAuthError {
    OAuthError::invalid_grant(reason)
}
