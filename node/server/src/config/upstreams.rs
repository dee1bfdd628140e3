//! Upstream providers: each `[[upstream]]` of the configuration is one OpenID provider at which people may sign in.

use std::collections::BTreeSet;

use symbolon_core::config::Upstream;
use zeroize::Zeroizing;

use super::options::{Given, OptionKind, filled};

/// The name of the tables.
pub const SECTION: &str = "upstream";

/// The introduction that precedes the list of fields in the generated documentation.
pub const HEAD: &str = "
## [[upstream]]

Each of these tables defines an upstream OpenID provider that users can sign in with. See
[the manual](../admin/upstream-providers.md) for an example. To override a field of a provider defined in the file,
set `SYMBOLON_UPSTREAM__NAME__FIELD`, such as `SYMBOLON_UPSTREAM__WORK__CLIENT_SECRET`. Replace each `-` in the
provider's name with `_`.

| Key | Type | Default | Description |
|---|---|---|---|
";

/// A field of an upstream provider.
pub struct UpstreamField {
    pub key: &'static str,
    pub kind: OptionKind,
    /// `None`: it must be given.
    pub default: Option<&'static str>,
    /// For people, a sentence.
    pub meaning: &'static str,
    /// Stores a checked value in the provider's settings, or returns why the value is invalid.
    pub set: fn(&mut Upstream, Given) -> Result<(), String>,
}

/// All fields, in the order of the documentation.
pub const FIELDS: &[UpstreamField] = &[
    UpstreamField {
        key: "name",
        kind: OptionKind::Text,
        default: None,
        meaning: "Short name used in URLs, consisting of lowercase letters, digits and `-`. The redirect URI to \
                  register with the provider is `{cluster.issuer}/ui/upstream/{name}/back`.",
        set: |upstream, given| name(given.text()).map(|name| upstream.name = name),
    },
    UpstreamField {
        key: "title",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Label of the button on the sign-in page, such as `Example Workspace account`. Defaults to `name`.",
        set: |upstream, given| {
            upstream.title = given.text();
            Ok(())
        },
    },
    UpstreamField {
        key: "issuer",
        kind: OptionKind::Text,
        default: None,
        meaning: "The provider's issuer URL, exactly as it appears in the provider's metadata. It is used to \
                  discover the provider's endpoints.",
        set: |upstream, given| issuer(given.text().trim().to_owned()).map(|issuer| upstream.issuer = issuer),
    },
    UpstreamField {
        key: "client_id",
        kind: OptionKind::Text,
        default: None,
        meaning: "Client ID that the provider assigned to this server.",
        set: |upstream, given| filled(plain(&given.text())).map(|id| upstream.client_id = id),
    },
    UpstreamField {
        key: "client_secret",
        kind: OptionKind::Text,
        default: None,
        meaning: "Client secret, sent using `client_secret_basic`.",
        set: |upstream, given| {
            let secret = filled(plain(&Zeroizing::new(given.text())))?;
            upstream.client_secret = Zeroizing::new(secret);
            Ok(())
        },
    },
    UpstreamField {
        key: "new_users",
        kind: OptionKind::Flag,
        default: Some("true"),
        meaning: "Whether to create an account when an unknown user signs in. Disable this if the provider allows \
                  public sign-up.",
        set: |upstream, given| {
            upstream.adds_users = given.flag();
            Ok(())
        },
    },
    UpstreamField {
        key: "trust_email",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether email addresses that this provider marks as verified are reported to apps as verified.",
        set: |upstream, given| {
            upstream.trusts_email = given.flag();
            Ok(())
        },
    },
    UpstreamField {
        key: "groups_claim",
        kind: OptionKind::Text,
        default: Some("groups"),
        meaning: "Claim that lists the user's groups at the provider.",
        set: |upstream, given| filled(given.text()).map(|claim| upstream.groups_claim = claim),
    },
    UpstreamField {
        key: "groups",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Mappings from the provider's groups to Symbolon groups. With `\"it-admins = admins\"`, each \
                  sign-in adds the user to `admins` or removes them from it, depending on their membership in \
                  `it-admins`. Other groups are not affected.",
        set: |upstream, given| {
            let groups = given.list().iter().map(|text| group(text)).collect::<Result<Vec<_>, String>>()?;
            upstream.groups = groups;
            Ok(())
        },
    },
];

pub(super) fn find(key: &str) -> Result<&'static UpstreamField, String> {
    let names = || FIELDS.iter().map(|field| field.key).collect::<Vec<_>>().join(", ");
    FIELDS.iter().find(|field| field.key == key).ok_or_else(|| format!("unknown key; valid keys are {}", names()))
}

/// A provider with the defaults of all fields.
pub(super) fn blank() -> Upstream {
    let mut upstream = Upstream::default();
    for field in FIELDS {
        let Some(default) = field.default else { continue };
        let set = field.kind.parse(default).and_then(|given| (field.set)(&mut upstream, given));
        set.expect("the default of a field is right");
    }
    upstream
}

/// The problems of these providers, each with the provider's index in the list and a message that says how to fix it.
pub(super) fn flaws(upstreams: &[Upstream]) -> Vec<(usize, String)> {
    let mut names = BTreeSet::new();
    let mut flaws = Vec::new();
    for (at, upstream) in upstreams.iter().enumerate() {
        let Upstream { name, issuer, client_id, client_secret, .. } = upstream;
        let needed = [("name", name), ("issuer", issuer), ("client_id", client_id), ("client_secret", client_secret)];
        let missing = needed.into_iter().filter(|(_, value)| value.is_empty());
        flaws.extend(missing.map(|(key, _)| (at, format!("{key} is required"))));
        if !name.is_empty() && !names.insert(name) {
            flaws.push((at, format!("the name {name:?} is used by more than one provider")));
        }
    }
    flaws
}

/// An id or secret without the blanks around it that come along when it is copied from a page. No provider uses ids or secrets with such blanks.
fn plain(text: &str) -> String {
    text.trim_matches(|char: char| char.is_whitespace() || char == '\u{feff}').to_owned()
}

fn name(name: String) -> Result<String, String> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    match !name.is_empty() && name.len() <= 32 && name.bytes().all(is_plain) {
        true => Ok(name),
        false => Err(format!("{name:?} is not a valid name; use 1 to 32 lowercase letters, digits or hyphens")),
    }
}

fn issuer(issuer: String) -> Result<String, String> {
    let uri: Option<hyper::Uri> = issuer.parse().ok();
    let is_issuer = uri.is_some_and(|uri| {
        matches!(uri.scheme_str(), Some("https" | "http")) && uri.authority().is_some() && uri.query().is_none()
    });
    if is_issuer {
        Ok(issuer)
    } else {
        Err(format!("{issuer:?} is not a valid issuer URL; expected a value such as https://accounts.example.com"))
    }
}

pub(super) fn group(text: &str) -> Result<(String, String), String> {
    let parts = text.rsplit_once('=').map(|(value, group)| (value.trim().to_owned(), group.trim().to_owned()));
    parts
        .filter(|(value, group)| !value.is_empty() && symbolon_core::state::text::check_name("group", group).is_ok())
        .ok_or_else(|| {
            format!("{text:?} is not a valid group mapping; expected a value such as \"their-group = our-group\"")
        })
}
