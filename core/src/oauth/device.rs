//! The device authorization grant (RFC 8628). A device without a browser asks here, and shows a short user code. A person types that code on a page
//! of this server, and decides whether the device gets tokens. The device polls for them at the token endpoint.

use serde::Serialize;

use super::authorize::{MAX_SCOPE_BYTES, UNKNOWN_SCOPES, dropped, granted_with_defaults};
use super::claims::OFFLINE_ACCESS;
use super::client::authenticate;
use super::grants::{
    SignIn, allowed,
    device_code::{Allowed, DeviceCode, DeviceParams, GRANT},
    targets,
};
use super::sealed::{self, SealedKind};
use super::token::signer;
use super::{OAuthError, Presentation, backchannel_logout};
use crate::ask::{Change, Context, Decided, Decision, Stop};
use crate::codec;
use crate::config::MAX_USER_CODES;
use crate::login::Session;
use crate::mutants::{self, Mutant};
use crate::state::{Client, DataKey, DeviceRequest, EntryId, EntryKind, MAX_ENTRY_BYTES, Scope, Subject, UserCode};
use crate::time::Wall;

/// The device code and the user code expire after this time.
const TTL_S: u64 = 600;
/// The minimum interval between two polls of a device, in seconds.
pub const POLL_INTERVAL_S: u64 = 5;
/// The most bytes of a device's request: half of what an entry may hold, so that there is room for the person's answer.
const MAX_ASKED_BYTES: usize = MAX_ENTRY_BYTES / 2;
/// The most attempts to draw a user code that is free. Of 25 billion codes, few are taken.
const MAX_DRAWS: usize = 8;

/// `POST /device_authorization`.
#[derive(Debug)]
pub struct AuthorizeDevice {
    /// What the client presents.
    pub presentation: Presentation,
    /// The network address of the device, which the person sees before they decide.
    pub address: String,
}

/// The device authorization response (RFC 8628, section 3.2). It leaves out `verification_uri_complete`, so that nobody can be tricked into
/// approving a device with one click.
#[derive(Serialize)]
pub struct DeviceAuthorization {
    /// The code with which the device polls for its tokens.
    pub device_code: String,
    /// The code that the device shows.
    pub user_code: String,
    /// The page where a person types the user code.
    pub verification_uri: String,
    /// For how many seconds the device code and the user code are valid.
    pub expires_in: u64,
    /// The seconds between two polls.
    pub interval: u64,
}

/// Finds the device that shows a code.
pub struct FindDevice {
    /// The user code as somebody typed it.
    pub typed: String,
}

/// A device that waits for a person to approve or refuse its request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingDevice {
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
    /// When it asked.
    pub asked: Wall,
    /// From which network address.
    pub address: String,
}

/// Allows or refuses what a device asked for.
pub struct AnswerDevice {
    /// The user code as somebody typed it.
    pub typed: String,
    /// The client that the approval page showed.
    pub client: String,
    /// The session of the person who answers.
    pub session: Session,
    /// Whether the device may have what it asked for.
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
    /// The person may not use the app.
    #[error("you do not have access to this app")]
    Barred,
    /// The request and the person's sign-in do not fit into one entry together.
    #[error("the app requested too many scopes or resources")]
    TooLong,
}

/// A device authorization request that nobody has answered.
struct PendingRequest<'a> {
    entry: EntryId,
    expiry: Wall,
    request: &'a [u8],
    asked: DeviceParams,
    client: &'a Client,
}

impl Decision for AuthorizeDevice {
    type Value = DeviceAuthorization;
    type Fault = OAuthError;

    const NAME: &'static str = "authorize_device";

    fn subject(&self) -> String {
        self.presentation.names()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<DeviceAuthorization, OAuthError> {
        let signer = signer(on.state, on.now)?;
        let caller = authenticate(on, &self.presentation)?;
        if !caller.client.grants.contains(GRANT.name) {
            return Err(OAuthError::unauthorized_client(
                "this client is not allowed to use the device authorization grant",
            )
            .into());
        }
        if on.state.entries.count(EntryKind::USER_CODE.0) >= MAX_USER_CODES {
            return Err(OAuthError::temporarily_unavailable(
                "too many device authorization requests are pending: try again later",
            )
            .into());
        }
        let form = &self.presentation.form;
        let scope = granted_with_defaults(on, caller.client, form.get("scope"));
        if scope.is_empty() && form.get("scope").is_some() {
            return Err(OAuthError::invalid_scope(UNKNOWN_SCOPES).into());
        }
        if scope.len() > MAX_SCOPE_BYTES {
            return Err(OAuthError::invalid_scope("the requested scopes must not exceed 1024 bytes in total").into());
        }
        let dropped_scope = dropped(form.get("scope"), &scope);
        let device = *on.crypto.bytes();
        let asked = DeviceParams {
            device,
            client: caller.id.to_string(),
            scope,
            resources: targets(allowed(on.state, caller.client), form)?.into_iter().map(str::to_owned).collect(),
            at: on.now.wall,
            address: self.address.clone(),
        };
        let asked = codec::bytes_of(&asked);
        let value = DeviceRequest::Pending(&asked).write().filter(|_| asked.len() <= MAX_ASKED_BYTES);
        let value = value.ok_or_else(|| OAuthError::invalid_target("the list of requested resources is too long"))?;
        let unavailable =
            || OAuthError::temporarily_unavailable("this node cannot issue a device code right now: try again later");
        let drawn = std::iter::repeat_with(|| UserCode::random(*on.crypto.bytes())).take(MAX_DRAWS);
        let user_code = drawn.into_iter().find(|code| !on.state.entries.contains(&code.entry()));
        let user_code = user_code.ok_or_else(unavailable)?;
        let (entry, expires) = (user_code.entry(), Wall(on.now.wall.0.saturating_add(TTL_S * 1000)));
        let code = DeviceCode { device, client: caller.id.to_string(), user_code: entry.id, expires, dropped_scope };
        let answer = DeviceAuthorization {
            device_code: sealed::seal(on, SealedKind::Device, signer, &code).ok_or_else(unavailable)?,
            user_code: user_code.to_string(),
            verification_uri: format!("{}/ui/device", on.state.config.issuer.trim_end_matches('/')),
            expires_in: TTL_S,
            interval: POLL_INTERVAL_S,
        };
        Ok((answer, vec![Change::Enter { entry, value, expiry: expires, owner: None }]))
    }
}

impl<'a> PendingRequest<'a> {
    /// The device authorization request for a user code. A node that lacks the request asks its peers: the device may
    /// have sent it to one of them a moment ago.
    fn find(on: &Context<'a>, typed: &str) -> Result<PendingRequest<'a>, Stop<DeviceFault>> {
        let (view, unknown) = (on.state, DeviceFault::Unknown);
        let entry = UserCode::parse(typed).ok_or(unknown)?.entry();
        let (Some(found), Some(expiry)) = (view.device_request(&entry), view.entries.expiry(&entry)) else {
            return Err(Stop::Missing(view.newer(DataKey::Entry(entry)), unknown).of_guess());
        };
        let request = match found {
            _ if view.has_expired(expiry, on.now.wall) => return Err(unknown.into()),
            DeviceRequest::Pending(request) => request,
            DeviceRequest::Allowed(..) | DeviceRequest::Denied => {
                return Err(DeviceFault::Answered.into());
            }
        };
        let asked: DeviceParams = codec::value_of(request).map_err(|_| unknown)?;
        let Some(client) = view.get::<Client>(&asked.client) else {
            return Err(Stop::Missing(view.newer(DataKey::Client(asked.client)), unknown));
        };
        Ok(PendingRequest { entry, expiry, request, asked, client })
    }
}

impl Decision for FindDevice {
    type Value = WaitingDevice;
    type Fault = DeviceFault;

    const NAME: &'static str = "find_device";

    fn judge(&self, on: &Context<'_>) -> Decided<WaitingDevice, DeviceFault> {
        let PendingRequest { asked, client, .. } = PendingRequest::find(on, &self.typed)?;
        let resources = if asked.resources.is_empty() { client.audience.clone() } else { asked.resources };
        let described = |name: &str| {
            let scope = on.state.get::<Scope>(name);
            (name.to_owned(), scope.map(|scope| scope.description.clone()).unwrap_or_default())
        };
        Ok((
            WaitingDevice {
                app: client.name.clone(),
                client: asked.client,
                user_code: UserCode::parse(&self.typed).map(|code| code.to_string()).unwrap_or_default(),
                scopes: asked.scope.split(' ').filter(|name| !name.is_empty()).map(described).collect(),
                resources,
                asked: asked.at,
                address: asked.address,
            },
            Vec::new(),
        ))
    }
}

impl Decision for AnswerDevice {
    type Value = ();
    type Fault = DeviceFault;

    const NAME: &'static str = "answer_device";

    fn subject(&self) -> String {
        self.client.clone()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<(), DeviceFault> {
        let pending = PendingRequest::find(on, &self.typed)?;
        if pending.asked.client != self.client {
            return Err(DeviceFault::Unknown.into());
        }
        if self.allows && self.session.may_use(on.state, &self.client).is_err() {
            let wanted = on.state.newer_use(&self.session.user, &self.client);
            return Err(Stop::Missing(wanted, DeviceFault::Barred));
        }
        let stays_connected = pending.asked.scope.split(' ').any(|name| name == OFFLINE_ACCESS);
        let ends = if stays_connected { on.now.wall.after(on.state.offline_ttl()) } else { self.session.expires };
        let sign_in = SignIn { ends, ..SignIn::new(on, &self.session, &self.client, String::new()) };
        let allowed = Allowed { grant: *on.crypto.bytes(), sign_in, redemption: *on.crypto.bytes() };
        let allowed = codec::bytes_of(&allowed);
        let answer = match self.allows || mutants::on(Mutant::RefusedDeviceServed) {
            true => DeviceRequest::Allowed(pending.request, &allowed),
            false => DeviceRequest::Denied,
        };
        let Some(value) = answer.write() else { return Err(DeviceFault::TooLong.into()) };
        let owner = Some(Subject::User(&self.session.user).entry());
        let enter = Change::Enter { entry: pending.entry, value, expiry: pending.expiry, owner };
        let visit = backchannel_logout::remember_client(on.state, &self.session, &self.client, pending.client);
        let visit = visit.into_iter().filter(|_| self.allows);
        Ok(((), [enter].into_iter().chain(visit).collect()))
    }
}

impl std::fmt::Debug for FindDevice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FindDevice")
    }
}

impl std::fmt::Debug for AnswerDevice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AnswerDevice").field("client", &self.client).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for DeviceAuthorization {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DeviceAuthorization")
    }
}
