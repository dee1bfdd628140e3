//! Actions of the device flow (RFC 8628): a device displays a code, a user approves or denies it, and the device
//! polls for tokens.

use serde::{Deserialize, Serialize};
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, AuthorizeDevice, FindDevice};

use super::{Action, ActionDefinition};
use crate::modes::client::api::Client;
use crate::modes::{Call, CallResult, NameBindings, StepRequest, client_request};

/// A device requests a user code to display (RFC 8628).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Device {
    #[serde(rename = "device")]
    pub device: String,
    /// The client that runs on the device. It must have `devices`.
    pub client: String,
}

/// A user enters a device's user code, and approves or denies the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnswerDevice {
    #[serde(rename = "answer-device")]
    pub device: String,
    pub session: String,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub refuses: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PollDevice {
    #[serde(rename = "poll-device")]
    pub device: String,
}

/// A call about a device, as checks see it.
#[derive(Clone, Debug)]
pub enum DeviceCall {
    Begin { device: String, client: Client },
    Answer { device: String, allows: bool },
    Poll { device: String },
}

#[derive(Clone, Debug)]
pub struct DeviceCodes {
    /// The code with which the device asks for its tokens.
    pub device_code: String,
    /// The code that the device shows to its user.
    pub user_code: String,
    /// The lifetime of both codes.
    pub expires_in_s: u64,
}

/// The network address of every device.
const ADDRESS: &str = "198.51.100.24";

/// The form with which a device asks for its tokens.
pub fn poll_form(code: &str) -> Vec<(&'static str, &str)> {
    vec![("grant_type", "urn:ietf:params:oauth:grant-type:device_code"), ("device_code", code)]
}

impl ActionDefinition for Device {
    fn action(&self) -> Action<'_> {
        Action::new(format!("start authorization of device {} for client {}", self.device, self.client))
            .needs("client", &self.client)
            .creates("device", &self.device)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let client = names.client(&self.client)?.clone();
        let ask = StepRequest::new(
            client.clone(),
            |replica, client| async move {
                let presentation = client_request(&client, vec![("scope", "openid")]);
                let started = replica.ask(AuthorizeDevice { presentation, address: ADDRESS.into() }).await?;
                let (device_code, user_code) = (started.device_code, started.user_code);
                Ok(CallResult::Device(DeviceCodes { device_code, user_code, expires_in_s: started.expires_in }))
            },
            |api, client| async move { api.begin_device(&client).await.map(CallResult::Device) },
        );
        let (device, id) = (self.device.clone(), client.id.clone());
        let call = Call::Device(DeviceCall::Begin { device: device.clone(), client });
        Some(ask.observed_as(call).on_success(move |names, result| {
            if let CallResult::Device(codes) = result {
                names.devices.insert(device, (id, codes.clone()));
            }
        }))
    }
}

impl ActionDefinition for AnswerDevice {
    fn action(&self) -> Action<'_> {
        let answer = if self.refuses { "deny" } else { "approve" };
        Action::new(format!("{answer} device {} as session {}", self.device, self.session))
            .needs("device", &self.device)
            .needs("session", &self.session)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, codes) = names.devices.get(&self.device)?;
        let session = names.sessions.get(&self.session)?;
        let (device, allows) = (self.device.clone(), !self.refuses);
        let ask = StepRequest::new(
            (client.clone(), codes.user_code.clone(), session.clone(), allows),
            |replica, (client, typed, session, allows)| async move {
                replica.ask(FindDevice { typed: typed.clone() }).await?;
                let session = replica.ask(OpenSession { cookie: session.secret() }).await?;
                replica.ask(oauth::AnswerDevice { typed, client, session, allows }).await?;
                Ok(CallResult::Done)
            },
            |api, (client, typed, session, allows)| async move {
                api.answer_device(&session, &client, &typed, allows).await.map(|()| CallResult::Done)
            },
        );
        Some(ask.observed_as(Call::Device(DeviceCall::Answer { device, allows })))
    }
}

impl ActionDefinition for PollDevice {
    fn action(&self) -> Action<'_> {
        Action::new(format!("poll for tokens as device {}", self.device)).needs("device", &self.device)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, codes) = names.devices.get(&self.device)?;
        let call = DeviceCall::Poll { device: self.device.clone() };
        Some(
            StepRequest::tokens(names.clients.get(client)?, poll_form(&codes.device_code))
                .observed_as(Call::Device(call)),
        )
    }
}
