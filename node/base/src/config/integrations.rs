//! The keys of the sections `provisioning.APP`, `webhook.NAME` and `scim.NAME`, and their validation. Only the cluster's
//! settings have these sections, because any node may take over a delivery or receive a SCIM request.

use hyper::Uri;
use symbolon_core::fault::{Invalid, Message};
use symbolon_core::provisioning::Preset;
use symbolon_core::state::text::check_name;
use symbolon_core::state::{
    SectionName, SectionSettings, SettingValue, Webhook, WebhookOptions, check_event_pattern,
};
use symbolon_core::uri;
use symbolon_core::wire::audit::REDACTED;

use super::fields::{SectionField, UploadKind};
use super::options::OptionKind::{self, Choice, Flag, List, Text};
use super::upstreams::parse_group_mapping;

pub(super) const fn field(
    key: &'static str,
    kind: OptionKind,
    default: &'static str,
    description: &'static str,
) -> SectionField {
    SectionField { key, kind, default, is_secret: false, upload: None, types: &[], description }
}

const fn secret(key: &'static str, description: &'static str) -> SectionField {
    SectionField { is_secret: true, ..field(key, Text, "", description) }
}

const CA: SectionField = SectionField {
    upload: Some(UploadKind::Pem),
    ..field("ca", Text, "", "CA certificates used to verify the server, or its own certificate, in PEM format.")
};
const PLAIN: SectionField = field("plain", Flag, "false", "Allow an http:// URL that is not a loopback address.");
const PAUSED: SectionField = field("paused", Flag, "false", "Send nothing. Changes are sent when the pause ends.");

const TARGET_FIELDS: &[SectionField] = &[
    field("url", Text, "", "The app's SCIM base URL, such as `https://app.example/scim/v2`."),
    secret("token", "Bearer token that the app issued."),
    field("preset", Choice(&Preset::NAMES), "standard", "Adapts the requests to a known app, such as open-webui."),
    field("user_name", Choice(&["username", "email"]), "username", "What to send as `userName`: username or email."),
    field("send_groups", Flag, "true", "Send groups and their members."),
    field("groups", List, "", "The groups to send. Defaults to those in the app's access rule."),
    PAUSED,
    CA,
    PLAIN,
];
const WEBHOOK_FIELDS: &[SectionField] = &[
    field("url", Text, "", "The receiver's URL."),
    field("send", Choice(&["events", "alarms", "both"]), "events", "What to send: events, alarms or both."),
    field(
        "format",
        Choice(&["standard", "slack", "discord", "teams", "ntfy"]),
        "standard",
        "The format of messages: standard, slack, discord, teams or ntfy.",
    ),
    secret(WebhookOptions::HEADERS_KEY, "Headers for each request, such as `Authorization: Bearer …; X-Key: …`."),
    field("events", List, "", "The events to send, such as `user.disabled` or `group.*`. Defaults to all."),
    secret(
        Webhook::SECRET_KEY,
        "Signing secret, `whsec_…`. After a change, the previous one also signs for 24 hours.",
    ),
    PAUSED,
    CA,
    PLAIN,
];
const SOURCE_FIELDS: &[SectionField] = &[
    field("provider", Text, "", "Name of the upstream provider through which the source's users sign in."),
    field("link_claim", Text, "sub", "The provider's claim that equals a user's `externalId`; `oid` for Entra ID."),
    field("groups", List, "", "Mappings from the source's groups to Symbolon groups, such as `IT = admins`."),
    field("change_privileged_email", Flag, "false", "Let the source change the email address of a user with a role."),
    field("paused", Flag, "false", "Refuse the source's requests."),
];

/// The keys of an integration; `None` for other sections.
pub(super) fn fields(section: &SectionName) -> Option<&'static [SectionField]> {
    match section {
        SectionName::Provisioning(_) => Some(TARGET_FIELDS),
        SectionName::Webhook(_) => Some(WEBHOOK_FIELDS),
        SectionName::ScimSource(_) => Some(SOURCE_FIELDS),
        _ => None,
    }
}

/// Gives equivalent values one form.
pub(super) fn normalize(section: &SectionName, settings: &mut SectionSettings) -> Result<(), Invalid> {
    // A secret from a file usually ends with a newline.
    settings.secrets.values_mut().for_each(|secret| *secret = secret.trim().to_owned());
    if let Some(headers) = settings.secrets.get_mut(WebhookOptions::HEADERS_KEY) {
        *headers = Vec::from_iter(headers.lines()).join("; ");
    }
    for (key, value) in &mut settings.values {
        match (section, key.as_str(), value) {
            (SectionName::Provisioning(_), "url", SettingValue::Text(url)) => {
                url.truncate(url.trim_end_matches('/').len())
            }
            (SectionName::Webhook(_), "events", SettingValue::List(items)) => {
                // A blank item stays, and is refused: an empty list would select all events.
                *items = items.iter().flat_map(|item| item.split(',')).map(|event| event.trim().to_owned()).collect();
            }
            (SectionName::ScimSource(_), "groups", SettingValue::List(items)) => {
                for item in items {
                    let (theirs, ours) =
                        parse_group_mapping(item).map_err(|problem| Invalid::new("groups", problem))?;
                    *item = format!("{theirs} = {ours}");
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks normalized settings. Errors never quote a secret.
pub(super) fn check(section: &SectionName, settings: &SectionSettings) -> Result<(), Invalid> {
    match section {
        SectionName::Provisioning(_) => check_target(settings),
        SectionName::Webhook(_) => check_webhook(settings),
        _ => ["provider", "link_claim"]
            .into_iter()
            .filter(|key| settings.values.contains_key(*key))
            .try_for_each(|key| check_name(key, settings.text(key))),
    }
}

fn check_target(settings: &SectionSettings) -> Result<(), Invalid> {
    let url = parse_url(settings)?;
    if url.query().is_some() || url.path().ends_with("/Users") {
        let problem =
            Message::new("scim_base_url_required", "must be the SCIM base URL, without /Users or a query", &[]);
        return Err(Invalid::with_message("url", problem));
    }
    let token = settings.secrets.get("token").filter(|token| !token.is_empty());
    if !token.ok_or_else(|| Invalid::new("token", "is required"))?.bytes().all(|byte| byte.is_ascii_graphic()) {
        let problem = Message::new(
            "bearer_token_malformed",
            "must be the token alone, in ASCII, without spaces or the word Bearer",
            &[],
        );
        return Err(Invalid::with_message("token", problem));
    }
    if Preset::named(settings.text("preset")).requires_email_names && settings.text("user_name") != "email" {
        let problem = Message::new(
            "preset_requires_email",
            "must be email, because the preset's app names its accounts by email address",
            &[],
        );
        return Err(Invalid::with_message("user_name", problem));
    }
    if settings.flag("send_groups") == Some(false) && !settings.list("groups").is_empty() {
        let problem = Message::new("provisioned_groups_unused", "must be empty while send_groups is off", &[]);
        return Err(Invalid::with_message("groups", problem));
    }
    settings.list("groups").iter().try_for_each(|group| check_name("groups", group))
}

fn check_webhook(settings: &SectionSettings) -> Result<(), Invalid> {
    if settings.text("url").ends_with(REDACTED) {
        let problem =
            Message::new("webhook_url_redacted", "was hidden when it was exported: enter the whole URL", &[]);
        return Err(Invalid::with_message("url", problem));
    }
    parse_url(settings)?;
    if settings.secrets.get(WebhookOptions::HEADERS_KEY).is_some_and(|it| WebhookOptions::parse_headers(it).is_none())
    {
        let problem = Message::new(
            "webhook_headers_malformed",
            "must be up to 8 ASCII headers such as `X-Key: abc`, separated by semicolons, and none that the node sets itself",
            &[],
        );
        return Err(Invalid::with_message(WebhookOptions::HEADERS_KEY, problem));
    }
    if settings.secrets.get(Webhook::SECRET_KEY).is_some_and(|secret| Webhook::decode_secret(secret).is_none()) {
        let problem = Message::new(
            "signing_secret_malformed",
            "must be whsec_ followed by 24 to 64 random bytes in base64",
            &[],
        );
        return Err(Invalid::with_message(Webhook::SECRET_KEY, problem));
    }
    settings.list("events").iter().try_for_each(|pattern| check_event_pattern(pattern))
}

fn parse_url(settings: &SectionSettings) -> Result<Uri, Invalid> {
    let text = settings.text("url");
    if text.is_empty() {
        return Err(Invalid::new("url", "is required"));
    }
    let is_plain = text.starts_with("http://");
    // `Uri` alone accepts an empty host and a port that is out of range.
    let is_valid = (is_plain || text.starts_with("https://"))
        && url::Url::parse(text).is_ok_and(|url| url.fragment().is_none())
        && !uri::authority(text).contains('@');
    let Some(url) = text.parse::<Uri>().ok().filter(|_| is_valid) else {
        let problem = Message::new(
            "integration_url_malformed",
            "must be a valid https:// URL without credentials or a fragment",
            &[],
        );
        return Err(Invalid::with_message("url", problem));
    };
    if is_plain && settings.flag("plain") != Some(true) && !uri::is_loopback_or_private_scheme(text) {
        let problem = Message::new(
            "integration_url_unencrypted",
            "is not encrypted: use https, or on a private network set plain to allow connections without TLS",
            &[],
        );
        return Err(Invalid::with_message("url", problem));
    }
    if is_plain && !settings.text("ca").is_empty() {
        let problem = Message::new(
            "integration_ca_unused",
            "applies only to an https:// URL: change the URL, or remove the certificate",
            &[],
        );
        return Err(Invalid::with_message("ca", problem));
    }
    Ok(url)
}
