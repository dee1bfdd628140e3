//! Actions of the device flow (RFC 8628): a device displays a code, a user approves or denies it, and the device
//! polls for tokens.

use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, AuthorizeDevice, FindDeviceRequest};

use super::{Action, ActionDefinition};
use crate::client::{Call, CallResult, DeviceCall, DeviceCodes, client_request, poll_form};
use crate::plan::action::{AnswerDevice, Device, PollDevice};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

/// The network address of every device.
const DEVICE_ADDRESS: &str = "198.51.100.24";

impl ActionDefinition for Device {
    fn action(&self) -> Action<'_> {
        Action::new(format!("start authorization of device {} for client {}", self.device, self.client))
            .needs_object("client", &self.client)
            .creates_object("device", &self.device)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let client = names.client(&self.client)?.clone();
        let ask = StepRequest::new(
            client.clone(),
            |replica, client| async move {
                let presentation = client_request(&client, vec![("scope", "openid")]);
                let started =
                    replica.try_request(AuthorizeDevice { presentation, address: DEVICE_ADDRESS.into() }).await?;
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
            .needs_object("device", &self.device)
            .needs_object("session", &self.session)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, codes) = names.devices.get(&self.device)?;
        let session = names.sessions.get(&self.session)?;
        let (device, allows) = (self.device.clone(), !self.refuses);
        let ask = StepRequest::new(
            (client.clone(), codes.user_code.clone(), session.clone(), allows),
            |replica, (client, typed, session, allows)| async move {
                replica.try_request(FindDeviceRequest { typed: typed.clone() }).await?;
                let session = replica.try_request(OpenSession { cookie: session.secret() }).await?;
                replica.try_request(oauth::DecideDeviceRequest { typed, client, session, allows }).await?;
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
        Action::new(format!("poll for tokens as device {}", self.device)).needs_object("device", &self.device)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, codes) = names.devices.get(&self.device)?;
        let call = DeviceCall::Poll { device: self.device.clone() };
        Some(
            StepRequest::token_request(names.clients.get(client)?, poll_form(&codes.device_code))
                .observed_as(Call::Device(call)),
        )
    }
}
