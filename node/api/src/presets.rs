//! Presets: initial values of a settings section for well-known providers and directories.
//!
//! The console and the CLI expand a preset into ordinary values, so a saved section does not depend on it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Initial values for one kind of provider or directory.
#[derive(Clone, Copy, Debug)]
pub struct Preset {
    /// The name on the command line. For a provider, it is also the suggested name of the provider.
    pub name: &'static str,
    /// The product's name.
    pub title: &'static str,
    /// `upstream` or `directory`.
    pub section: &'static str,
    /// The input from which values are derived.
    pub parameter: Option<PresetParameter>,
    /// The keys that the administrator still has to provide.
    pub required_keys: &'static [&'static str],
    /// The steps to take at the provider or directory. Each is a message of the message catalog.
    pub hints: &'static [&'static str],
    values: fn(&str) -> Value,
}

/// The input of a preset.
#[derive(Clone, Copy, Debug)]
pub struct PresetParameter {
    /// `tenant`, `organization` or `domain`.
    pub name: &'static str,
    /// A valid value.
    pub example: &'static str,
    /// Whether the preset cannot be used without it.
    pub is_required: bool,
    is_valid: fn(&str) -> bool,
    /// The error message for an invalid value.
    pub problem: &'static str,
}

const DOMAIN: PresetParameter = PresetParameter {
    name: "domain",
    example: "example.org",
    is_required: true,
    is_valid: is_domain,
    problem: "must be the DNS domain of the directory, such as example.org",
};

/// All presets.
pub const PRESETS: &[Preset] = &[
    Preset {
        name: "google",
        title: "Google",
        section: "upstream",
        parameter: None,
        required_keys: &["client_id", "client_secret"],
        hints: &[
            "In the Google Cloud console, open Google Auth Platform > Clients, and create a client of the type Web \
             application with the redirect URI.",
            "Allow new users only if the app's audience is Internal. With the audience External, any Google account \
             can sign in.",
        ],
        values: |_| {
            json!({
                "title": "Google",
                "issuer": "https://accounts.google.com",
                "new_users": false,
                "trust_email": true,
            })
        },
    },
    Preset {
        name: "entra",
        title: "Microsoft Entra ID",
        section: "upstream",
        parameter: Some(PresetParameter {
            name: "tenant",
            example: "00000000-0000-0000-0000-000000000000",
            is_required: true,
            is_valid: is_guid,
            problem: "must be the Directory (tenant) ID from the app's Overview page, not a domain name or common",
        }),
        required_keys: &["client_id", "client_secret"],
        hints: &[
            "In the Microsoft Entra admin center, open App registrations, and register a single-tenant app with the \
             redirect URI for the platform Web.",
            "Under Certificates & secrets, create a client secret. Copy its Value, not its Secret ID, and replace it \
             before it expires.",
            "Under Token configuration, add the optional claims auth_time, email and xms_edov to the ID token. An \
             email address counts as verified only with xms_edov and the setting trust_email.",
            "To map groups, add a groups claim under Token configuration, limited to the groups assigned to the \
             application. Groups are identified by their object IDs.",
        ],
        values: |tenant| {
            json!({
                "title": "Microsoft",
                "issuer": format!("https://login.microsoftonline.com/{tenant}/v2.0"),
                "claims": ["email_verified=xms_edov"],
            })
        },
    },
    Preset {
        name: "github",
        title: "GitHub",
        section: "upstream",
        parameter: Some(PresetParameter {
            name: "organization",
            example: "acme",
            is_required: false,
            is_valid: is_dns_label,
            problem: "must be the name of a GitHub organization as it appears in its URL, such as acme",
        }),
        required_keys: &["client_id", "client_secret"],
        hints: &[
            "On GitHub, open Settings > Developer settings > OAuth apps, and register an OAuth app (not a GitHub \
             App) with the redirect URI as its authorization callback URL.",
            "Members of the organization can sign in once an owner has approved the app. Without an organization, \
             only existing users who link their GitHub account can sign in.",
        ],
        values: |organization| {
            json!({
                "title": "GitHub",
                "type": "github",
                "allowed_groups": (!organization.is_empty()).then_some([organization]),
                "new_users": !organization.is_empty(),
                "trust_email": true,
            })
        },
    },
    Preset {
        name: "active-directory",
        title: "Active Directory",
        section: "directory",
        parameter: Some(DOMAIN),
        required_keys: &["password"],
        hints: &[
            "Create an ordinary domain account named symbolon whose password does not expire. It needs only read \
             access.",
            "If the certificates of the domain controllers do not contain the domain's own name, list the domain \
             controllers as the servers.",
            "If the domain controllers use a private CA, provide its certificate in PEM format.",
        ],
        values: |domain| {
            json!({
                "urls": [format!("ldaps://{domain}")],
                "bind_dn": format!("symbolon@{domain}"),
                "people": base_dn("DC", domain),
            })
        },
    },
    Preset {
        name: "freeipa",
        title: "FreeIPA",
        section: "directory",
        parameter: Some(DOMAIN),
        required_keys: &["password"],
        hints: &[
            "Create a system account named symbolon under cn=sysaccounts,cn=etc. It needs only read access.",
            "Replace the suggested server with the host names of your FreeIPA servers.",
            "Provide the FreeIPA CA certificate, which is /etc/ipa/ca.crt on every enrolled host.",
        ],
        values: |domain| {
            let base = base_dn("dc", domain);
            json!({
                "urls": [format!("ldaps://ipa.{domain}")],
                "bind_dn": format!("uid=symbolon,cn=sysaccounts,cn=etc,{base}"),
                "people": format!("cn=users,cn=accounts,{base}"),
                "id": "ipaUniqueID",
                "groups": [format!("cn=groups,cn=accounts,{base}")],
            })
        },
    },
];

impl Preset {
    /// The preset with this name.
    pub fn find(name: &str) -> Option<&'static Preset> {
        PRESETS.iter().find(|preset| preset.name == name)
    }

    /// The section's values for this parameter, which is empty if there is none.
    ///
    /// # Errors
    /// The parameter is missing or invalid. The message begins with its name.
    pub fn values(&self, parameter: &str) -> Result<BTreeMap<String, Value>, String> {
        let given = parameter.trim().trim_end_matches('.').to_ascii_lowercase();
        if let Some(PresetParameter { name, is_required, is_valid, problem, .. }) = self.parameter
            && (is_required || !given.is_empty())
            && !is_valid(&given)
        {
            return Err(format!("{name}: {problem}"));
        }
        serde_json::from_value((self.values)(&given)).map_err(|problem| problem.to_string())
    }
}

fn base_dn(attribute: &str, domain: &str) -> String {
    domain.split('.').map(|label| format!("{attribute}={label}")).collect::<Vec<_>>().join(",")
}

/// Whether the text is a DNS label. Such a text needs no escaping in a URL or a DN.
fn is_dns_label(text: &str) -> bool {
    let has_plain_bytes = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    (1..=63).contains(&text.len()) && has_plain_bytes && !text.starts_with('-')
}

fn is_domain(text: &str) -> bool {
    text.len() <= 253 && text.split('.').all(is_dns_label)
}

/// Entra ID's metadata names the tenant by its GUID, and the issuer must match it exactly.
fn is_guid(text: &str) -> bool {
    let has_hex_digits = text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    has_hex_digits && text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(preset: &str, parameter: &str) -> Result<BTreeMap<String, Value>, String> {
        Preset::find(preset).expect("a preset").values(parameter)
    }

    #[test]
    fn values_derive_from_the_normalized_parameter() {
        let tenant = "AAAABBBB-0000-CCCC-1111-DDDD2222EEEE";
        let issuer = "https://login.microsoftonline.com/aaaabbbb-0000-cccc-1111-dddd2222eeee/v2.0";
        for (preset, parameter, key, expected) in [
            ("entra", tenant, "issuer", json!(issuer)),
            ("entra", tenant, "claims", json!(["email_verified=xms_edov"])),
            ("google", "", "new_users", json!(false)),
            ("github", "", "new_users", json!(false)),
            ("github", "", "allowed_groups", Value::Null),
            ("github", "Acme", "allowed_groups", json!(["acme"])),
            ("active-directory", " Corp.Example.org. ", "people", json!("DC=corp,DC=example,DC=org")),
            ("active-directory", "example.org", "urls", json!(["ldaps://example.org"])),
            ("freeipa", "example.org", "people", json!("cn=users,cn=accounts,dc=example,dc=org")),
        ] {
            assert_eq!(values(preset, parameter).unwrap()[key], expected, "{preset}");
        }
    }

    #[test]
    fn invalid_parameters_are_rejected_by_name() {
        for (preset, parameter, name) in [
            ("entra", "", "tenant"),
            ("entra", "common", "tenant"),
            ("entra", "contoso.onmicrosoft.com", "tenant"),
            ("github", "acme/team", "organization"),
            ("freeipa", "", "domain"),
            ("freeipa", "example..org", "domain"),
            ("active-directory", "dc=example,dc=org", "domain"),
        ] {
            assert!(values(preset, parameter).unwrap_err().starts_with(name), "{preset} {parameter}");
        }
    }
}
