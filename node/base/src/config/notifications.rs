//! The keys of the section `notifications`, and their validation.

use symbolon_core::fault::{Invalid, Message};
use symbolon_core::state::SectionSettings;

use super::fields::SectionField;
use super::integrations::field;
use super::options::{OptionKind, number};
use crate::formats::mail_message::is_email_address;

/// The maximum number of addresses that receive alarms.
const MAX_EMAILS: usize = 20;

pub(super) const FIELDS: &[SectionField] = &[
    field("emails", OptionKind::List, "", "The email addresses that receive alarms."),
    field("delay_seconds", number("seconds", 1, 3600), "120", "How long an alarm must last before it is sent."),
];

pub(super) fn check(settings: &SectionSettings) -> Result<(), Invalid> {
    let emails = settings.list("emails");
    let problem = match emails.iter().find(|address| !is_email_address(address)) {
        Some(address) => Message::new(
            "alarm_address_invalid",
            "{address:?} is not a valid email address: enter each address separately, such as ops@example.org",
            &[address],
        ),
        None if emails.len() > MAX_EMAILS => Message::new(
            "alarm_addresses_too_many",
            "can have at most {count} addresses: use a mailing list",
            &[&MAX_EMAILS],
        ),
        None => return Ok(()),
    };
    Err(Invalid::with_message("emails", problem))
}
