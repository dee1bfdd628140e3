//! The device authorization grant (RFC 8628). A device without a browser requests a short user code and displays it.
//! The user enters the code on this server and approves or denies the request, while the device polls the token
//! endpoint.

use serde::Serialize;

use super::authorize::{MAX_SCOPE_BYTES, UNKNOWN_SCOPES_MESSAGE, dropped_scopes, granted_with_defaults};
use super::claims::OFFLINE_ACCESS;
use super::client::authenticate;
use super::grants::{
    SignIn, allowed_audiences,
    device_code::{DeviceApproval, DeviceCode, DeviceParams, GRANT},
    requested_targets,
};
use super::sealed::{self, PayloadKind};
use super::token::current_signer;
use super::{ClientRequest, OAuthError, backchannel_logout};
use crate::codec;
use crate::config::MAX_USER_CODES;
use crate::login::Session;
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit};
use crate::state::{
    Client, DataKey, DeviceRequest, EntryId, EntryKind, MAX_DEVICE_ENTRY_BYTES, RevocationMark, Scope, UserCode,
};
use crate::time::Wall;

/// The device code and the user code expire after this time.
const DEVICE_CODE_TTL_S: u64 = 600;
/// The minimum interval between two polls of a device, in seconds.
pub const POLL_INTERVAL_S: u64 = 5;
/// The maximum size of a device's request. The other half of the entry is reserved for the user's approval.
const MAX_REQUEST_BYTES: usize = MAX_DEVICE_ENTRY_BYTES / 2;
/// The maximum number of attempts to generate an unused user code. Collisions are rare among 25 billion codes.
const MAX_CODE_ATTEMPTS: usize = 8;

/// `POST /device_authorization`.
#[derive(Debug)]
pub struct AuthorizeDevice {
    /// The client's request and credentials.
    pub presentation: ClientRequest,
    /// The device's network address, which the approval page shows. Empty if it is unknown.
    pub address: String,
}

/// The device authorization response (RFC 8628, section 3.2). It omits `verification_uri_complete`, so that a
/// phishing link cannot lead to a one-click approval.
#[derive(Serialize)]
pub struct DeviceAuthorization {
    /// The code with which the device polls for its tokens.
    pub device_code: String,
    /// The code that the device shows.
    pub user_code: String,
    /// The page on which the user enters the user code.
    pub verification_uri: String,
    /// For how many seconds the device code and the user code are valid.
    pub expires_in: u64,
    /// The seconds between two polls.
    pub interval: u64,
}

/// Finds the device that shows a code.
pub struct FindDeviceRequest {
    /// The user code as it was typed.
    pub typed: String,
}

/// A device request that awaits the user's decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingDeviceInfo {
    /// The client's id.
    pub client: String,
    /// The client's name.
    pub app: String,
    /// The user code as the device shows it.
    pub user_code: String,
    /// The scopes that the device requests, each with its description.
    pub scopes: Vec<(String, String)>,
    /// The audience of the device's tokens; empty if neither the request nor the client's profile names one.
    pub resources: Vec<String>,
    /// When the device sent its request.
    pub asked: Wall,
    /// The device's network address. Empty if it is unknown.
    pub address: String,
}

/// Approves or denies a device's request.
pub struct DecideDeviceRequest {
    /// The user code as it was typed.
    pub typed: String,
    /// The client that the approval page showed.
    pub client: String,
    /// The session of the user who decides.
    pub session: Session,
    /// Whether the user approves the request.
    pub allows: bool,
}

/// Why a user code cannot be answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeviceFault {
    /// No device has this user code, or it has expired.
    #[error("the code is invalid or has expired: check the code on your device")]
    Unknown,
    /// The device's request was allowed or refused before.
    #[error("this device request has already been approved or denied")]
    Answered,
    /// The user may not use the app.
    #[error("you do not have access to this app")]
    Barred,
    /// The request and the user's sign-in together exceed the size limit of an entry.
    #[error("the app requested too many scopes or resources")]
    TooLong,
}

/// A device authorization request that has not been approved or denied.
struct PendingRequest<'a> {
    entry: EntryId,
    expiry: Wall,
    request: &'a [u8],
    params: DeviceParams,
    client: &'a Client,
}

impl Decision for AuthorizeDevice {
    type Value = DeviceAuthorization;
    type Fault = OAuthError;

    const NAME: &'static str = "authorize_device";

    fn subject(&self) -> String {
        self.presentation.client_id()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<DeviceAuthorization, OAuthError> {
        let signer = current_signer(on.state, on.now)?;
        let caller = authenticate(on, &self.presentation)?;
        if !caller.client.grants.contains(GRANT.name) {
            return Err(OAuthError::unauthorized_client(
                "this client is not allowed to use the device authorization grant",
            )
            .into());
        }
        // A public client needs no credentials here, so the number of replicated requests must be bounded.
        if on.state.entries.count(EntryKind::USER_CODE.0) >= MAX_USER_CODES {
            return Err(OAuthError::temporarily_unavailable(
                "too many device authorization requests are pending: try again later",
            )
            .into());
        }
        let form = &self.presentation.form;
        let scope = granted_with_defaults(on, caller.client, form.get("scope"));
        if scope.is_empty() && form.get("scope").is_some() {
            return Err(OAuthError::invalid_scope(UNKNOWN_SCOPES_MESSAGE).into());
        }
        if scope.len() > MAX_SCOPE_BYTES {
            return Err(OAuthError::invalid_scope("the requested scopes must not exceed 1024 bytes in total").into());
        }
        let dropped_scope = dropped_scopes(form.get("scope"), &scope);
        let device = *on.crypto.bytes();
        let params = DeviceParams {
            device,
            client: caller.id.to_string(),
            scope,
            resources: requested_targets(allowed_audiences(on.state, caller.client), form)?
                .into_iter()
                .map(str::to_owned)
                .collect(),
            requested_at: on.now.wall,
            address: self.address.clone(),
        };
        let params = codec::to_cbor(&params);
        let value = DeviceRequest::Pending(&params).write().filter(|_| params.len() <= MAX_REQUEST_BYTES);
        let value = value.ok_or_else(|| OAuthError::invalid_target("the list of requested resources is too long"))?;
        let unavailable =
            || OAuthError::temporarily_unavailable("this node cannot issue a device code right now: try again later");
        let candidates = std::iter::repeat_with(|| UserCode::random(*on.crypto.bytes())).take(MAX_CODE_ATTEMPTS);
        let user_code = candidates.into_iter().find(|code| !on.state.entries.contains(&code.entry_id()));
        let user_code = user_code.ok_or_else(unavailable)?;
        let (entry, expires) = (user_code.entry_id(), Wall(on.now.wall.0.saturating_add(DEVICE_CODE_TTL_S * 1000)));
        let code = DeviceCode { device, client: caller.id.to_string(), user_code: entry.id, expires, dropped_scope };
        let answer = DeviceAuthorization {
            device_code: sealed::seal(on, PayloadKind::Device, signer, &code).ok_or_else(unavailable)?,
            user_code: user_code.to_string(),
            verification_uri: format!("{}/ui/device", on.state.config.issuer.trim_end_matches('/')),
            expires_in: DEVICE_CODE_TTL_S,
            interval: POLL_INTERVAL_S,
        };
        Ok((answer, vec![Change::InsertEntry { entry, value, expiry: expires, owner: None }]))
    }
}

impl<'a> PendingRequest<'a> {
    /// The device authorization request for a user code. A node that lacks the request asks its peers: the device may
    /// have sent it to one of them a moment ago.
    fn find(on: &Context<'a>, user_code: &str) -> Result<PendingRequest<'a>, EarlyExit<DeviceFault>> {
        let (view, unknown) = (on.state, DeviceFault::Unknown);
        let entry = UserCode::parse(user_code).ok_or(unknown)?.entry_id();
        let (Some(found), Some(expiry)) = (view.device_request(&entry), view.entries.expiry(&entry)) else {
            return Err(EarlyExit::Missing(view.newer_lookup(DataKey::Entry(entry)), unknown).into_failed_guess());
        };
        let request = match found {
            _ if view.has_expired(expiry, on.now.wall) => return Err(unknown.into()),
            DeviceRequest::Pending(request) => request,
            DeviceRequest::Allowed(..) | DeviceRequest::Denied => {
                return Err(DeviceFault::Answered.into());
            }
        };
        let params: DeviceParams = codec::from_cbor(request).map_err(|_| unknown)?;
        let Some(client) = view.get::<Client>(&params.client) else {
            return Err(EarlyExit::Missing(view.newer_lookup(DataKey::Client(params.client)), unknown));
        };
        Ok(PendingRequest { entry, expiry, request, params, client })
    }
}

impl Decision for FindDeviceRequest {
    type Value = PendingDeviceInfo;
    type Fault = DeviceFault;

    const NAME: &'static str = "find_device";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<PendingDeviceInfo, DeviceFault> {
        let PendingRequest { params, client, .. } = PendingRequest::find(on, &self.typed)?;
        let resources = if params.resources.is_empty() { client.audience.clone() } else { params.resources };
        let describe = |name: &str| {
            let scope = on.state.get::<Scope>(name);
            (name.to_owned(), scope.map(|scope| scope.description.clone()).unwrap_or_default())
        };
        Ok((
            PendingDeviceInfo {
                app: client.name.clone(),
                client: params.client,
                user_code: UserCode::parse(&self.typed).map(|code| code.to_string()).unwrap_or_default(),
                scopes: params.scope.split(' ').filter(|name| !name.is_empty()).map(describe).collect(),
                resources,
                asked: params.requested_at,
                address: params.address,
            },
            Vec::new(),
        ))
    }
}

impl Decision for DecideDeviceRequest {
    type Value = ();
    type Fault = DeviceFault;

    const NAME: &'static str = "answer_device";

    fn subject(&self) -> String {
        self.client.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), DeviceFault> {
        let pending = PendingRequest::find(on, &self.typed)?;
        // The decision applies only to the client that the user saw on the approval page.
        if pending.params.client != self.client {
            return Err(DeviceFault::Unknown.into());
        }
        if self.allows && self.session.may_use(on.state, &self.client).is_err() {
            let wanted = on.state.app_access_lookup(&self.session.user, &self.client);
            return Err(EarlyExit::Missing(wanted, DeviceFault::Barred));
        }
        let is_offline = pending.params.scope.split(' ').any(|name| name == OFFLINE_ACCESS);
        // Only `offline_access` lets the device's tokens outlive the session in which it was approved.
        let expires = if is_offline { on.now.wall.after(on.state.offline_ttl()) } else { self.session.expires };
        let sign_in = SignIn { expires, ..SignIn::new(on, &self.session, &self.client, String::new()) };
        let approval = DeviceApproval { grant: *on.crypto.bytes(), sign_in, redemption: *on.crypto.bytes() };
        let approval = codec::to_cbor(&approval);
        let answer = match self.allows {
            true => DeviceRequest::Allowed(pending.request, &approval),
            false => DeviceRequest::Denied,
        };
        let Some(value) = answer.write() else { return Err(DeviceFault::TooLong.into()) };
        let owner = Some(RevocationMark::User(&self.session.user).cell());
        let enter = Change::InsertEntry { entry: pending.entry, value, expiry: pending.expiry, owner };
        let logout_tracking = backchannel_logout::track_for_logout(on, &self.session, &self.client, pending.client);
        let logout_tracking = logout_tracking.into_iter().filter(|_| self.allows);
        Ok(((), [enter].into_iter().chain(logout_tracking).collect()))
    }
}

impl std::fmt::Debug for FindDeviceRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FindDeviceRequest")
    }
}

impl std::fmt::Debug for DecideDeviceRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DecideDeviceRequest").field("client", &self.client).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for DeviceAuthorization {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DeviceAuthorization")
    }
}
