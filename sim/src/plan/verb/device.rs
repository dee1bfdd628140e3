//! Devices without a browser (RFC 8628): a device displays a short code, a person approves or denies it in a browser,
//! and the device asks for its tokens.

use serde::{Deserialize, Serialize};
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, AuthorizeDevice, FindDevice};

use super::{Action, Describe};
use crate::worlds::client::api::Client;
use crate::worlds::{Ask, Call, Heard, Names, present};

/// A device requests a user code to display (RFC 8628).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Device {
    #[serde(rename = "device")]
    pub device: String,
    /// The client that runs on the device. It must have `devices`.
    pub client: String,
}

/// A person types the code of a device, and decides whether the device gets tokens.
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
pub fn polling(code: &str) -> Vec<(&'static str, &str)> {
    vec![("grant_type", "urn:ietf:params:oauth:grant-type:device_code"), ("device_code", code)]
}

impl Describe for Device {
    fn action(&self) -> Action<'_> {
        Action::new(format!("start authorization of device {} for client {}", self.device, self.client))
            .needs("client", &self.client)
            .makes("device", &self.device)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let client = names.client(&self.client)?.clone();
        let ask = Ask::new(
            client.clone(),
            |replica, client| async move {
                let presentation = present(&client, vec![("scope", "openid")]);
                let begun = replica.ask(AuthorizeDevice { presentation, address: ADDRESS.into() }).await?;
                let (device_code, user_code) = (begun.device_code, begun.user_code);
                Ok(Heard::Device(DeviceCodes { device_code, user_code, expires_in_s: begun.expires_in }))
            },
            |api, client| async move { api.begin_device(&client).await.map(Heard::Device) },
        );
        let (device, id) = (self.device.clone(), client.id.clone());
        let call = Call::Device(DeviceCall::Begin { device: device.clone(), client });
        Some(ask.seen_as(call).learning(move |names, heard| {
            if let Heard::Device(shown) = heard {
                names.devices.insert(device, (id, shown.clone()));
            }
        }))
    }
}

impl Describe for AnswerDevice {
    fn action(&self) -> Action<'_> {
        let answer = if self.refuses { "deny" } else { "approve" };
        Action::new(format!("{answer} device {} as session {}", self.device, self.session))
            .needs("device", &self.device)
            .needs("session", &self.session)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (client, shown) = names.devices.get(&self.device)?;
        let session = names.sessions.get(&self.session)?;
        let (device, allows) = (self.device.clone(), !self.refuses);
        let ask = Ask::new(
            (client.clone(), shown.user_code.clone(), session.clone(), allows),
            |replica, (client, typed, session, allows)| async move {
                replica.ask(FindDevice { typed: typed.clone() }).await?;
                let session = replica.ask(OpenSession { cookie: session.secret() }).await?;
                replica.ask(oauth::AnswerDevice { typed, client, session, allows }).await?;
                Ok(Heard::Done)
            },
            |api, (client, typed, session, allows)| async move {
                api.answer_device(&session, &client, &typed, allows).await.map(|()| Heard::Done)
            },
        );
        Some(ask.seen_as(Call::Device(DeviceCall::Answer { device, allows })))
    }
}

impl Describe for PollDevice {
    fn action(&self) -> Action<'_> {
        Action::new(format!("poll for tokens as device {}", self.device)).needs("device", &self.device)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (client, shown) = names.devices.get(&self.device)?;
        let call = DeviceCall::Poll { device: self.device.clone() };
        Some(Ask::tokens(names.clients.get(client)?, polling(&shown.device_code)).seen_as(Call::Device(call)))
    }
}
