//! Scripted operations (scripts): routine tasks of users, apps and administrators, run one at a time on a converged
//! cluster.
//!
//! Under faults a node may have stale state, so little can be asserted about a single response. Nodes converge
//! between scripts, so every response is predictable. The [`Ledger`] lists each issued credential and the events that
//! revoke it according to the manual. Each script presents the credentials again: valid ones must be accepted, and
//! revoked ones rejected. Each new credential is also misused as an attacker would.
//!
//! Scripts observe only responses. They never read the replicated state, and import none of the product's limit
//! constants.

mod access;
mod account_conflicts;
mod accounts;
mod api_tokens;
mod app_passwords;
pub(crate) mod apps;
mod authorization;
pub(crate) mod caller;
mod codes;
mod devices;
mod factors;
mod grants;
mod hints;
pub(crate) mod http;
mod invitations;
mod isolation;
mod kerberos;
pub(crate) mod keys;
mod ledger;
mod links;
mod mailed_links;
mod mcp;
mod names;
mod own_email;
pub(crate) mod passkeys;
mod policies;
pub(crate) mod providers;
mod races;
mod rechecks;
mod registration;
mod renewals;
mod request;
mod services;
mod sessions;
mod transport;

use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::config::{Config, Registration};
use symbolon_core::testkit::ISSUER;
use tokio::sync::Mutex;

pub use apps::App;
pub use http::{Browsers, check_route_table};
pub use kerberos::ticket_owner;
pub use ledger::{Ledger, ScriptUser};
pub use mcp::client_document;
pub use providers::directory;
pub use rechecks::DirectoryState;
pub use transport::Transport;

use self::caller::{Probe, ScriptRunner};
use self::ledger::{Credential, Dependency, Precondition};
use crate::modes::CallResult;
use crate::plan::action::Errand;

pub(crate) const MINUTE_S: u64 = 60;
pub(crate) const HOUR_S: u64 = 60 * MINUTE_S;
pub(crate) const DAY_S: u64 = 24 * HOUR_S;
const HELPERS: &str = "helpers";

/// Declares each task with its method, its weight in generated plans, and its title.
macro_rules! tasks {
    ($($(#[$attribute:meta])* $name:ident $method:ident $weight:literal $title:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Task { $($(#[$attribute])* $name,)* }

        impl Task {
            /// All tasks, each with its weight in generated plans.
            pub const ALL: &[(Task, usize)] = &[$((Task::$name, $weight),)*];

            /// The title, in which `PERSON` and `APP` stand for the names.
            pub fn title(self) -> &'static str {
                match self { $(Task::$name => $title,)* }
            }

            async fn run(self, caller: &mut ScriptRunner) -> Result<()> {
                match self { $(Task::$name => Box::pin(caller.$method()).await.map(drop),)* }
            }
        }
    };
}

tasks! {
    Look verify_ledger 0 "verify all issued credentials",
    SignIn sign_in 3 "PERSON signs in",
    SignInAgain sign_in_again 3 "PERSON signs in where a session already exists",
    SignOut sign_out 3 "PERSON signs out",
    SignOutDuringSignIn sign_out_during_sign_in 1 "PERSON signs out and signs in again on two sides of a partition",
    SignOutAtApp sign_out_at_app 1 "APP signs PERSON out",
    SignInElsewhere sign_in_by_provider 1 "a user with the same name as PERSON signs in through an upstream provider",
    SignInByDirectory sign_in_by_directory 1 "a directory user signs in with a password",
    LeaveDirectory leave_directory 1 "a signed-in user is removed from the directory or locked there",
    SignInWithKerberos sign_in_with_kerberos 1 "a directory user signs in with a Kerberos ticket",
    ChangeHbacRules change_hbac_rules 1 "the HBAC rules stop allowing two signed-in users",
    EndSessions end_sessions 1 "end all sessions of PERSON",
    EndEverything end_everything 1 "revoke all sessions and tokens in the cluster",
    ChangePassword change_password 1 "PERSON changes their password",
    SetPassword set_password 1 "set a new password for PERSON",
    ChangeAddress change_address 1 "change the email address of PERSON",
    ChangeOwnEmail change_own_email 1 "PERSON changes their email address with a confirmation link",
    Rename rename 1 "rename PERSON and one of their groups",
    RenameConflict rename_conflict 1 "a rename conflicts with a change on another node",
    Disable disable 1 "disable PERSON",
    DeletePerson delete_user 2 "delete PERSON",
    AddAuthenticator add_authenticator 2 "PERSON sets up an authenticator app",
    RenewRecoveryCodes renew_recovery_codes 1 "PERSON generates new recovery codes",
    DropFactors drop_factors 1 "turn off two-factor authentication for PERSON",
    Passkey passkey 2 "PERSON adds, uses or removes a passkey",
    RequireTwoFactors require_two_factors 1 "a policy requires two factors while PERSON has tokens for APP",
    Enrol enrol 1 "a new user sets up the second factor that a policy requires",
    MakeLink make_link 2 "create a password link for PERSON",
    UseLink use_link 1 "PERSON sets a password with a link",
    MailLink mail_link 2 "email a link to PERSON",
    RestoreLinkCreator restore_link_creator 1 "the creator of a link for PERSON loses and regains access",
    UseInvitation use_invitation 1 "visitors create accounts with a reusable invitation",
    EndInvitation end_invitation 1 "an invitation is revoked, or its creator loses and regains their role",
    SplitInvitation split_invitation 1 "both sides of a partition use one invitation",
    AccountConflict account_conflict 2 "two nodes change PERSON's account concurrently",
    Membership membership 4 "PERSON joins or leaves a group",
    DeleteGroup delete_group 1 "delete and recreate a group",
    Restrict restrict 2 "set the access rule of APP",
    Deny deny 2 "deny or restore PERSON's access to APP",
    #[serde(rename = "revoke-consent", alias = "take-back")]
    TakeBack revoke_consent 1 "PERSON revokes consent for APP",
    Authorize authorize 3 "APP gets a code for PERSON",
    SignRequest sign_request 1 "an app sends a signed request for PERSON",
    Redeem redeem 8 "APP gets tokens for PERSON",
    RedeemAgain redeem_again 1 "APP redeems PERSON's code again",
    Refresh refresh 4 "APP refreshes PERSON's tokens",
    Revoke revoke 2 "APP revokes one of PERSON's tokens",
    Device device 2 "PERSON approves or denies a device request from APP",
    PasswordLogin password_login 1 "a program gets tokens with PERSON's password",
    Exchange exchange 3 "a service exchanges a token issued to APP for PERSON",
    ServiceToken service_token 2 "APP gets a token for itself",
    OutsideToken external_token 1 "a program presents a token from another issuer",
    RotateSecret rotate_secret 1 "rotate the secret of APP",
    RotateKey rotate_key 1 "rotate the key that signed PERSON's ID token for APP",
    DeleteApp delete_app 1 "delete APP",
    RevokeApiToken revoke_api_token 1 "revoke an API token while another node transfers it",
    RemoveTokenOwner remove_token_owner 1 "disable and delete the owner of API tokens",
    UseApiToken use_api_token 1 "a script tests the limits of its API token",
    AddAppPassword add_app_password 1 "PERSON creates an app password",
    EndAppPasswords end_app_passwords 1 "revoke a user's app passwords in several ways",
    SamlSignIn saml_sign_in 1 "PERSON signs in to SAML apps, and is denied access to one",
    SamlRollover saml_rollover 1 "replace a SAML app's certificate while another node deletes it",
    Register register 1 "an app registers itself and requests authorization from PERSON",
    UseMcp use_mcp 1 "MCP clients get tokens for PERSON, and lose them",
    Race race 3 "two nodes change PERSON or APP concurrently",
    CutOff query_isolated_node 1 "a new user or app sends a request to an isolated node",
    TryRoutes try_routes 10 "a caller with one role requests every route",
    FollowPages follow_pages 5 "a browser follows the redirects from an app to the node and back",
    OpenProtectedSite open_protected_site 1 "PERSON opens sites that forward auth protects",
    EditOwnProfile edit_own_profile 1 "a user changes their name and email address on the account page",
    FillInConsole fill_in_console 3 "an administrator submits forms in the console",
    Guess guess 3 "an attacker guesses credentials until rate limited",
    RequestLinkByMail request_link_by_mail 2 "a user gets a password link by email",
    UseLdap use_ldap 1 "an LDAP app reads users and checks their passwords",
    SaveSettings save_settings 1 "an administrator saves and tests the mail settings",
    SettingsConflict settings_conflict 1 "two nodes change the same settings concurrently",
    RemoveProvider remove_provider 1 "an administrator removes a provider while another node edits it",
    UpgradeImportedHash upgrade_imported_hash 1 "imported users sign in while their passwords change on another node",
    UseKeycloakUrls use_keycloak_urls 1 "an app from Keycloak uses the URLs of its realm",
    ApplyConflict apply_conflict 1 "pipelines apply configurations on two sides of a partition",
    ApplyAfterDisabling apply_after_disabling 1 "a pipeline applies a configuration after an administrator's changes",
    ShareBrowser share_browser 3 "two users share a browser, each in their own tab",
    ImportIdentities import_identities 0 "import users with their subjects and second factors",
    ImportSubjectConflict import_subject_conflict 0 "both sides of a partition import the same sub",
    RepeatImport repeat_import 1 "repeat an import after its records were changed or deleted",
    ImportRoles import_roles 1 "import administrators with and without the option that allows it",
    ImportClosedRecords import_closed_records 1 "import disabled users, lost second factors and lost access rules",
    UpgradeImportedSecret upgrade_imported_secret 1 "imported apps use their secrets while another node revokes them",
}

impl Task {
    /// Whether the task tests the HTTP interface itself, and so runs only in turmoil mode.
    pub fn needs_http(self) -> bool {
        use Task::*;
        matches!(self, OpenProtectedSite)
            || matches!(self, TryRoutes | FollowPages | FillInConsole | Guess | RequestLinkByMail | ShareBrowser)
            || matches!(self, SignInWithKerberos | UseLdap | UpgradeImportedHash | UseKeycloakUrls)
            || matches!(self, ImportIdentities | ImportSubjectConflict)
            || matches!(self, RepeatImport | ImportRoles | ImportClosedRecords | UpgradeImportedSecret)
            || matches!(self, ApplyConflict | ApplyAfterDisabling)
            || matches!(self, SamlSignIn | SamlRollover)
            || matches!(self, SaveSettings | SettingsConflict | RemoveProvider | UseApiToken | EditOwnProfile)
    }
}

/// Enables the options that scripts require.
pub fn configure(config: &mut Config) {
    config.helper_group = HELPERS.into();
    config.certificates_at = Some("https://certificates.issuer.example".into());
    config.registration = Registration::Token;
    config.tokens.password_login = App::Wiki.to_string();
    config.upstreams = vec![providers::settings(providers::PROVIDER)];
    config.directory = Some(kerberos::directory_settings());
}

/// Waits for convergence, then runs one script against the run's ledger.
pub async fn run(transport: Transport, script: Errand, shared: Arc<Mutex<Ledger>>) -> Result<CallResult> {
    let mut ledger = shared.try_lock().context("another model-checked operation is in progress")?;
    transport.await_agreement().await;
    let outcome = perform(transport.clone(), script, std::mem::take(&mut ledger)).await;
    let outcome = transport.http().map_or(Ok(()), http::HttpNode::verdict).and(outcome);
    Ok(CallResult::Errand(outcome.map(|next| *ledger = next).map_err(|violation| format!("{violation:#}"))))
}

/// Runs a script and returns the updated ledger. An error describes a violated guarantee.
async fn perform(transport: Transport, script: Errand, ledger: Ledger) -> Result<Ledger> {
    let mut caller = ScriptRunner::new(transport, &script, ledger);
    caller.verify_ledger().await?;
    caller.prepare_apps().await?;
    caller.prepare_user().await?;
    if let Some(node) = caller.replica.http() {
        node.keep_long_lived_sessions().await?;
    }
    script.task.run(&mut caller).await?;
    // This node has acknowledged the changes, so it has to obey them at once.
    caller.ledger.present_just_ended(&caller.probe())?;
    if let Some(node) = caller.replica.http() {
        // The node writes some things after its response, and a crash in the following pause would lose them.
        node.await_agreement().await;
    }
    Ok(caller.ledger)
}

// Released names.
#[doc(hidden)]
pub use self::ScriptUser as Who;
