//! Maps the recorded kinds of change to scenario actions with placeholder names.
//!
//! A recording does not identify the object of a change. All edits of one kind of object therefore go to one shared
//! placeholder, which makes them conflict as much as possible. Each creation and deletion has a placeholder of its own.

/// The actions for one kind of change, as the contents of `do = { … }`. `%` stands for the number of the change.
pub(super) struct ChangeRecipe {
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
const OWN_USER: &str = r#"add-user = "user-%", password = "placeholder""#;
const ADMIN: &str = r#"add-user = "admin", password = "placeholder", admin = true"#;
const ADMIN_LOGIN: &str = r#"login = "admin", password = "placeholder", as = "admin-%""#;
const OWN_LOGIN: &str = r#"login = "user-%", password = "placeholder", as = "session-%""#;
const RESET: &str = r#"reset = "link-%", user = "user-%", session = "admin-%""#;
const RULE: &str = r#"put = "exchange_rules/rule-%", fields = { audience = ["https://service.example"] }"#;
const ISSUER: &str = concat!(
    r#"put = "trusted_issuers/issuer-%", "#,
    r#"fields = { issuer = "https://issuer-%.example", jwks_uri = "https://issuer-%.example/jwks" }"#
);

const fn recipe(
    requests: &'static [&'static str],
    setup: &'static [&'static str],
    before: &'static [&'static str],
    actions: &'static [&'static str],
) -> ChangeRecipe {
    ChangeRecipe { requests, setup, before, actions }
}

const RECIPES: &[ChangeRecipe] = &[
    recipe(&["create_client", "register"], &[], &[], &[r#"create-client = "app-%""#]),
    recipe(&["edit_client"], &[APP], &[], &[r#"edit-client = "app", name = "Version %""#]),
    recipe(&["rotate_secret"], &[APP], &[], &[r#"rotate-secret = "app""#]),
    recipe(&["delete_client"], &[r#"create-client = "app-%""#], &[], &[r#"delete-client = "app-%""#]),
    recipe(&["set_scope", "put"], &[], &[], &[r#"define-scope = "scope", description = "Version %""#]),
    recipe(&["remove_scope", "remove"], &[r#"define-scope = "scope-%""#], &[], &[r#"remove-scope = "scope-%""#]),
    recipe(&["set_exchange_rule"], &[], &[], &[RULE]),
    recipe(&["remove_exchange_rule"], &[RULE], &[], &[r#"remove = "exchange_rules/rule-%""#]),
    recipe(&["set_trusted_issuer"], &[], &[], &[ISSUER]),
    recipe(&["remove_trusted_issuer"], &[ISSUER], &[], &[r#"remove = "trusted_issuers/issuer-%""#]),
    recipe(&["add_user"], &[], &[], &[OWN_USER]),
    recipe(&["edit_user", "change_password"], &[USER], &[], &[r#"set-password = "user", password = "secret-%""#]),
    recipe(&["set_disabled"], &[USER], &[], &[r#"disable-user = "user""#, r#"enable-user = "user""#]),
    recipe(&["delete_user"], &[OWN_USER], &[], &[r#"delete-user = "user-%""#]),
    recipe(
        &["set_denial"],
        &[APP, USER],
        &[],
        &[r#"deny-app = "app", user = "user""#, r#"allow-app = "app", user = "user""#],
    ),
    recipe(&["login", "passkey_login"], &[OWN_USER], &[], &[OWN_LOGIN]),
    recipe(&["end_session", "sign_out"], &[OWN_USER], &[OWN_LOGIN], &[r#"logout = "session-%""#]),
    recipe(&["end_sessions"], &[USER], &[], &[r#"end-sessions = "user""#]),
    recipe(&["end_everything"], &[], &[], &["end-everything = true"]),
    recipe(&["make_link"], &[ADMIN, OWN_USER], &[ADMIN_LOGIN], &[RESET]),
    recipe(
        &["use_link"],
        &[ADMIN, OWN_USER],
        &[ADMIN_LOGIN, RESET],
        &[r#"use-link = "link-%", password = "a new password %""#],
    ),
    recipe(&["set_up_authenticator"], &[OWN_USER], &[OWN_LOGIN], &[r#"add-factor = "session-%""#]),
    recipe(
        &["take_back_access"],
        &[r#"create-client = "consent-app", app = true, asks = true"#, OWN_USER],
        &[OWN_LOGIN, r#"authorize = "code-%", client = "consent-app", session = "session-%", allows = true"#],
        &[r#"revoke-consent = "consent-app", session = "session-%""#],
    ),
    recipe(
        &["allow_app"],
        &[r#"create-client = "consent-app", app = true, asks = true"#, OWN_USER],
        &[OWN_LOGIN],
        &[r#"authorize = "code-%", client = "consent-app", session = "session-%", allows = true"#],
    ),
    recipe(
        &["revoke"],
        &[r#"create-client = "service", auth = "client_secret_post""#],
        &[r#"token = "token-%", client = "service""#],
        &[r#"revoke = "token-%""#],
    ),
    recipe(&["rotate_signing_key"], &[], &[], &["rotate-key = true"]),
    // `@` stands for the node.
    recipe(&["withdraw_signing_key"], &[], &[], &[r#"withdraw-key = "@""#]),
    recipe(&["set_wrapping_key"], &[], &[], &[r#"set-wrapping-key = "key-%""#]),
    recipe(&["accept_database"], &[], &[], &["accept-database = true"]),
];

/// The recipe for a recorded kind of change, if the scenario format has an action for it.
pub(super) fn recipe_for(request: &str) -> Option<&'static ChangeRecipe> {
    RECIPES.iter().find(|recipe| recipe.requests.contains(&request))
}
