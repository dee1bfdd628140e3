//! Scripted operations (scripts): routine tasks of users, apps and administrators, run one at a time on a converged
//! cluster.
//!
//! Under faults a node may have stale state, so little can be asserted about a single response. Nodes converge
//! between scripts, so every response is predictable. The [`Ledger`] lists each issued credential and the events that
//! revoke it according to the manual. Each script presents the credentials again: valid ones must be accepted, and
//! revoked ones rejected. Each new credential is also misused as an attacker would.
//!
//! Scripts import none of the product's limit constants, but they are not black-box tests. They read a node's
//! published view to evaluate requests with the core, to look up IDs, to check that a rejected
//! request changed nothing, and in core mode to read what the admin API would list.
//!
//! The invariant `promises` requires that:
//!
//! * A valid credential is accepted and an invalidated one is rejected. This is checked after every later script, and
//!   just before and after the credential expires.
//! * A credential is rejected if it is altered, replayed, presented by another app, presented without its verifier or
//!   key, or used beyond its scope.
//! * Tokens and userinfo contain what the user granted, and `sub` always identifies the same user.
//! * Of two conflicting changes, the safer one wins.
//! * A partitioned node returns 503 instead of a false rejection.
//! * An import restores nothing that was changed or deleted after an earlier one, grants no role without the
//!   `administrators` option, and leaves closed what it cannot import. Upgrading an imported hash never revives a
//!   password or a client secret.
//!
//! In core mode, scripts call the core directly. In turmoil mode, they use the console, the account page or the API,
//! which must accept a request exactly when the core does. Cryptography, email and LDAP are simulated.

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
pub(crate) mod jobs;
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
pub(crate) mod shared_title;
mod title;
mod transport;

use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use symbolon_core::config::{Config, Registration};
use symbolon_core::testkit::ISSUER;
use tokio::sync::Mutex;

pub use http::{Browsers, check_route_table};
pub use ledger::Ledger;
pub use transport::Transport;

use self::caller::{Probe, ScriptRunner};
use self::ledger::{Credential, Dependency, Precondition};
use self::shared_title::SharedTitle;
use self::title::{NO_ACCESS, SINGLE_NODE, TaskResult};
use crate::client::CallResult;
pub(crate) use crate::environment::directory::DirectoryState;
pub use crate::environment::directory::directory_response;
use crate::plan::action::Errand;
pub use crate::plan::action::{App, ScriptUser, Task};

pub(crate) const MINUTE_S: u64 = 60;
pub(crate) const HOUR_S: u64 = 60 * MINUTE_S;
pub(crate) const DAY_S: u64 = 24 * HOUR_S;
const HELP_DESK_GROUP: &str = "helpers";

/// Maps each task to the method of [`ScriptRunner`] that implements it.
macro_rules! methods {
    ($($name:ident $method:ident,)*) => {
        impl Task {
            async fn run(self, caller: &mut ScriptRunner) -> Result<()> {
                match self { $(Task::$name => Box::pin(caller.$method()).await.map(|result| result.report(caller)),)* }
            }
        }
    };
}

methods! {
    Look verify_ledger,
    SignIn sign_in,
    SignInAgain sign_in_again,
    SignOut sign_out,
    SignOutDuringSignIn sign_out_during_sign_in,
    SignOutAtApp sign_out_at_app,
    SignInElsewhere sign_in_by_provider,
    SignInByDirectory sign_in_by_directory,
    LeaveDirectory leave_directory,
    SignInWithKerberos sign_in_with_kerberos,
    ChangeHbacRules change_hbac_rules,
    EndSessions end_sessions,
    EndEverything end_everything,
    ChangePassword change_password,
    SetPassword set_password,
    ChangeAddress change_email,
    ChangeOwnEmail change_own_email,
    Rename rename,
    RenameConflict rename_conflict,
    Disable disable_user,
    DeletePerson delete_user,
    AddAuthenticator add_authenticator,
    RenewRecoveryCodes renew_recovery_codes,
    DropFactors drop_factors,
    Passkey passkey,
    RequireTwoFactors require_two_factors,
    Enrol enrol,
    MakeLink make_link,
    UseLink use_link,
    MailLink mail_link,
    RestoreLinkCreator restore_link_creator,
    UseInvitation use_invitation,
    EndInvitation end_invitation,
    SplitInvitation split_invitation,
    AccountConflict account_conflict,
    Membership toggle_membership,
    DeleteGroup delete_group,
    Restrict restrict_app,
    Deny toggle_denial,
    TakeBack revoke_consent,
    Authorize authorize,
    SignRequest send_signed_request,
    Redeem redeem,
    RedeemAgain replay_code,
    Refresh refresh_grant,
    Revoke revoke,
    Device run_device_flow,
    PasswordLogin password_login,
    Exchange exchange,
    ServiceToken service_token,
    OutsideToken external_token,
    RotateSecret rotate_secret,
    RotateKey rotate_key,
    DeleteApp delete_app,
    RevokeApiToken revoke_api_token,
    RemoveTokenOwner remove_token_owner,
    UseApiToken use_api_token,
    AddAppPassword add_app_password,
    EndAppPasswords end_app_passwords,
    SamlSignIn saml_sign_in,
    SamlRollover saml_rollover,
    Register register,
    UseMcp use_mcp,
    Race race,
    CutOff query_isolated_node,
    TryRoutes try_routes,
    FollowPages run_browser_flow,
    OpenProtectedSite open_protected_site,
    EditOwnProfile edit_own_profile,
    FillInConsole exercise_console_forms,
    Guess guess_until_limited,
    RequestLinkByMail request_link_by_mail,
    UseLdap use_ldap,
    SaveSettings save_settings,
    SettingsConflict settings_conflict,
    RemoveProvider remove_provider,
    UpgradeImportedHash upgrade_imported_hash,
    UseKeycloakUrls use_keycloak_urls,
    ApplyConflict apply_concurrently,
    ApplyAfterDisabling apply_after_disabling,
    ShareBrowser share_browser,
    ImportIdentities import_identities,
    ImportSubjectConflict import_subject_conflict,
    RepeatImport repeat_import,
    ImportRoles import_roles,
    ImportClosedRecords import_closed_records,
    UpgradeImportedSecret upgrade_imported_secret,
}

/// Enables the options that scripts require.
pub fn configure(config: &mut Config) {
    config.helper_group = HELP_DESK_GROUP.into();
    config.certificates_at = Some("https://certificates.issuer.example".into());
    config.registration = Registration::Token;
    config.tokens.password_login = App::Wiki.to_string();
    config.upstreams = vec![providers::upstream_settings(providers::PROVIDER)];
    config.directory = Some(kerberos::directory_settings());
}

/// Waits for convergence, then runs one script against the run's ledger.
pub async fn run(transport: Transport, script: Errand, shared: Arc<Mutex<Ledger>>) -> Result<CallResult> {
    let mut ledger = shared.try_lock().context("another model-checked operation is in progress")?;
    transport.await_agreement().await;
    // A failed script loses its ledger, but its title must remain.
    let title = SharedTitle::from(script.title());
    let mut taken = std::mem::take(&mut *ledger);
    (ledger.title, taken.title) = (title.clone(), title);
    let outcome = run_script(transport.clone(), script, taken).await;
    let outcome = transport.http().map_or(Ok(()), http::HttpNode::check_violations).and(outcome);
    Ok(CallResult::Errand(outcome.map(|next| *ledger = next).map_err(|violation| format!("{violation:#}"))))
}

/// Runs a script and returns the updated ledger. An error describes a violated guarantee.
async fn run_script(transport: Transport, script: Errand, ledger: Ledger) -> Result<Ledger> {
    let mut caller = ScriptRunner::new(transport, &script, ledger);
    caller.verify_ledger().await?;
    caller.prepare_apps().await?;
    caller.prepare_user().await?;
    if let Some(node) = caller.replica.http() {
        node.keep_long_lived_sessions().await?;
    }
    script.task.run(&mut caller).await?;
    // This node has acknowledged the changes, so it has to obey them at once.
    caller.ledger.present_just_revoked(&caller.probe())?;
    if let Some(node) = caller.replica.http() {
        // The node writes some things after its response, and a crash in the following pause would lose them.
        node.await_agreement().await;
    }
    Ok(caller.ledger)
}
