//! The known deviations of apps from SCIM, which a target selects with its `preset` setting.
//!
//! A preset changes only which requests are sent, and never the desired state. A member that does not know it
//! therefore agrees with the others about what is pending.

use super::attributes::Attribute::{self, DisplayName, Email, ExternalId, FamilyName, GivenName, UserName};
use crate::apps::saml::NameIdSource;
use crate::state::{Client, ProvisioningTarget, UserNameSource, View};

/// How one app deviates from the standard.
#[derive(Debug)]
pub struct Preset {
    name: &'static str,
    /// Whether the app names its accounts by email address, so that the target requires `user_name=email`.
    pub requires_email_names: bool,
    /// The attributes that the app can change after it has created an account.
    pub(super) updates: &'static [Attribute],
    /// Whether the app reads the full name from `name.formatted`.
    pub(super) uses_formatted_name: bool,
    /// Whether the app removes members by a list of values, and rejects or ignores the standard path.
    pub(super) removes_by_list: bool,
    /// Whether the app links an account to a person only if its `userName` equals the SAML `NameID`.
    links_by_name_id: bool,
}

const STANDARD: Preset = Preset {
    name: "standard",
    requires_email_names: false,
    updates: &Attribute::ALL,
    uses_formatted_name: false,
    removes_by_list: false,
    links_by_name_id: false,
};
const EMAIL_NAMES: Preset = Preset { requires_email_names: true, ..STANDARD };

const PRESETS: &[Preset] = &[
    STANDARD,
    Preset { name: "aws", removes_by_list: true, ..STANDARD },
    Preset { name: "bitwarden", updates: &[], ..EMAIL_NAMES },
    Preset {
        name: "django-scim2",
        updates: &[UserName, GivenName, FamilyName, Email],
        removes_by_list: true,
        ..STANDARD
    },
    Preset { name: "github", links_by_name_id: true, ..STANDARD },
    Preset { name: "gitlab", updates: &[], removes_by_list: true, ..STANDARD },
    Preset { name: "open-webui", updates: &[UserName, ExternalId, DisplayName], ..EMAIL_NAMES },
    Preset { name: "sentry", updates: &[], ..EMAIL_NAMES },
    Preset { name: "zulip", updates: &[UserName, DisplayName], uses_formatted_name: true, ..EMAIL_NAMES },
];

impl Preset {
    /// The values of the `preset` setting. The first is the default.
    pub const NAMES: [&'static str; PRESETS.len()] = {
        let (mut names, mut index) = ([""; PRESETS.len()], 0);
        while index < names.len() {
            names[index] = PRESETS[index].name;
            index += 1;
        }
        names
    };

    /// The preset with this name. One that this build does not know is treated as the standard.
    pub fn named(name: &str) -> &'static Preset {
        PRESETS.iter().find(|preset| preset.name == name).unwrap_or(&STANDARD)
    }

    pub(super) fn of(target: &ProvisioningTarget) -> &'static Preset {
        Preset::named(&target.preset)
    }
}

/// Whether to warn that a SAML app's `NameID` is not the `userName`. Only some apps require them to be equal, so the
/// warning ends with the first approval, unless the preset is for such an app.
pub fn warns_of_name_id(view: &View, target: &ProvisioningTarget) -> bool {
    let expected = match target.user_name {
        UserNameSource::Username => NameIdSource::Username,
        UserNameSource::Email => NameIdSource::Email,
    };
    let client = view.get::<Client>(&target.app).filter(|client| client.saml_entity_id.is_some());
    client.is_some_and(|client| NameIdSource::for_client(client) != Some(expected))
        && (Preset::of(target).links_by_name_id || super::TargetMark::Started.get(view, target).is_none())
}
