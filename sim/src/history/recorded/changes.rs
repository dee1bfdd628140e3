//! Maps the recorded kinds of change to scenario actions with placeholder names.
//!
//! A recording does not identify the object of a change. All edits of one kind of object therefore go to one shared
//! placeholder, which makes them conflict as much as possible. Each creation and deletion has a placeholder of its own.

/// The actions for one kind of change, as the contents of `do = { … }`. `%` stands for the number of the change.
pub(super) struct ChangeTemplate {
    /// The names under which nodes record the change.
    requests: &'static [&'static str],
    /// Creates the objects that existed before the recording began. Equal actions run once.
    pub setup: &'static [&'static str],
    /// Creates the short-lived credentials that the change uses, on the same node just before it.
    pub before: &'static [&'static str],
    /// Successive changes of this kind use these actions in turn.
    pub actions: &'static [&'static str],
}

const APP: &str = r#"create-client = "app", auth = "client_secret_post", app = true"#;
const USER: &str = r#"add-user = "user", password = "placeholder""#;
const ADD_NUMBERED_USER: &str = r#"add-user = "user-%", password = "placeholder""#;
const ADMIN: &str = r#"add-user = "admin", password = "placeholder", admin = true"#;
const ADMIN_LOGIN: &str = r#"login = "admin", password = "placeholder", as = "admin-%""#;
const NUMBERED_USER_LOGIN: &str = r#"login = "user-%", password = "placeholder", as = "session-%""#;
const RESET: &str = r#"reset = "link-%", user = "user-%", session = "admin-%""#;
const RULE: &str = r#"put = "exchange_rules/rule-%", fields = { audience = ["https://service.example"] }"#;
const ISSUER: &str = concat!(
    r#"put = "trusted_issuers/issuer-%", "#,
    r#"fields = { issuer = "https://issuer-%.example", jwks_uri = "https://issuer-%.example/jwks" }"#
);

const fn change_template(
    requests: &'static [&'static str],
    setup: &'static [&'static str],
    before: &'static [&'static str],
    actions: &'static [&'static str],
) -> ChangeTemplate {
    ChangeTemplate { requests, setup, before, actions }
}

const CHANGE_TEMPLATES: &[ChangeTemplate] = &[
    change_template(&["create_client", "register"], &[], &[], &[r#"create-client = "app-%""#]),
    change_template(&["edit_client"], &[APP], &[], &[r#"edit-client = "app", name = "Version %""#]),
    change_template(&["rotate_secret"], &[APP], &[], &[r#"rotate-secret = "app""#]),
    change_template(&["delete_client"], &[r#"create-client = "app-%""#], &[], &[r#"delete-client = "app-%""#]),
    change_template(&["set_scope", "put"], &[], &[], &[r#"define-scope = "scope", description = "Version %""#]),
    change_template(
        &["remove_scope", "remove"],
        &[r#"define-scope = "scope-%""#],
        &[],
        &[r#"remove-scope = "scope-%""#],
    ),
    change_template(&["set_exchange_rule"], &[], &[], &[RULE]),
    change_template(&["remove_exchange_rule"], &[RULE], &[], &[r#"remove = "exchange_rules/rule-%""#]),
    change_template(&["set_trusted_issuer"], &[], &[], &[ISSUER]),
    change_template(&["remove_trusted_issuer"], &[ISSUER], &[], &[r#"remove = "trusted_issuers/issuer-%""#]),
    change_template(&["add_user"], &[], &[], &[ADD_NUMBERED_USER]),
    change_template(
        &["edit_user", "change_password"],
        &[USER],
        &[],
        &[r#"set-password = "user", password = "secret-%""#],
    ),
    change_template(&["set_disabled"], &[USER], &[], &[r#"disable-user = "user""#, r#"enable-user = "user""#]),
    change_template(&["delete_user"], &[ADD_NUMBERED_USER], &[], &[r#"delete-user = "user-%""#]),
    change_template(
        &["set_denial"],
        &[APP, USER],
        &[],
        &[r#"deny-app = "app", user = "user""#, r#"allow-app = "app", user = "user""#],
    ),
    change_template(&["login", "passkey_login"], &[ADD_NUMBERED_USER], &[], &[NUMBERED_USER_LOGIN]),
    change_template(
        &["end_session", "sign_out"],
        &[ADD_NUMBERED_USER],
        &[NUMBERED_USER_LOGIN],
        &[r#"logout = "session-%""#],
    ),
    change_template(&["end_sessions"], &[USER], &[], &[r#"end-sessions = "user""#]),
    change_template(&["end_everything"], &[], &[], &["end-everything = true"]),
    change_template(&["make_link"], &[ADMIN, ADD_NUMBERED_USER], &[ADMIN_LOGIN], &[RESET]),
    change_template(
        &["use_link"],
        &[ADMIN, ADD_NUMBERED_USER],
        &[ADMIN_LOGIN, RESET],
        &[r#"use-link = "link-%", password = "a new password %""#],
    ),
    change_template(
        &["set_up_authenticator"],
        &[ADD_NUMBERED_USER],
        &[NUMBERED_USER_LOGIN],
        &[r#"add-factor = "session-%""#],
    ),
    change_template(
        &["take_back_access"],
        &[r#"create-client = "consent-app", app = true, asks = true"#, ADD_NUMBERED_USER],
        &[
            NUMBERED_USER_LOGIN,
            r#"authorize = "code-%", client = "consent-app", session = "session-%", allows = true"#,
        ],
        &[r#"revoke-consent = "consent-app", session = "session-%""#],
    ),
    change_template(
        &["allow_app"],
        &[r#"create-client = "consent-app", app = true, asks = true"#, ADD_NUMBERED_USER],
        &[NUMBERED_USER_LOGIN],
        &[r#"authorize = "code-%", client = "consent-app", session = "session-%", allows = true"#],
    ),
    change_template(
        &["revoke"],
        &[r#"create-client = "service", auth = "client_secret_post""#],
        &[r#"token = "token-%", client = "service""#],
        &[r#"revoke = "token-%""#],
    ),
    change_template(&["rotate_signing_key"], &[], &[], &["rotate-key = true"]),
    // `@` stands for the node.
    change_template(&["withdraw_signing_key"], &[], &[], &[r#"withdraw-key = "@""#]),
    change_template(&["set_wrapping_key"], &[], &[], &[r#"set-wrapping-key = "key-%""#]),
    change_template(&["accept_database"], &[], &[], &["accept-database = true"]),
];

/// The template for a recorded kind of change, if the scenario format has an action for it.
pub(super) fn template_for(request: &str) -> Option<&'static ChangeTemplate> {
    CHANGE_TEMPLATES.iter().find(|recipe| recipe.requests.contains(&request))
}
