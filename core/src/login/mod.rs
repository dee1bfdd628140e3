//! User authentication, sessions and self-service credential changes. Sessions are stored in encrypted cookies, so
//! every node can accept them immediately. Each node validates them against the user's current state.

mod account;
mod app_password;
mod audit_names;
mod browser;
mod confirmation;
mod directory;
pub(crate) mod encrypted;
mod enrolment;
pub(crate) mod exposure;
pub mod foreign_hash;
mod form_secret;
pub(crate) mod former_origins;
pub(crate) mod group_grants;
pub mod hbac;
pub mod imported;
mod interrupted_form;
mod kerberos;
mod link;
pub(crate) mod mapped_changes;
mod notification;
pub mod operator;
mod own_profile;
mod passkey;
mod password;
mod password_rules;
mod provisioned;
mod renewal;
mod second_factor;
pub mod session;
mod session_list;
pub(crate) mod sign_out;
mod site_session;
pub mod totp;
mod totp_setup;
mod upstream;
pub mod webauthn;

pub(crate) use account::unlink_changes;
pub use account::{
    AccountFault, AddPasskey, BeginPasskeyRegistration, ChangePassword, ConfirmAuthenticator, ContinueSession,
    DisableSecondFactor, MIN_PASSWORD_CHARS, NewRecoveryCodes, PlainRecoveryCodes, ReissueSession, RemovePasskey,
    SetUpAuthenticator, UnlinkUpstream,
};
pub use app_password::{
    AppPasswordDenial, AppPasswordStatus, CreateAppPassword, CreatedAppPassword, MAX_APP_PASSWORD_LIFETIME,
    RevokeAppPasswords, is_app_password,
};
pub use audit_names::{audit_client_id, audit_user_name};
pub use browser::IssueBrowserSession;
pub use directory::{
    DirectoryAccount, DirectoryBatch, DirectoryUser, IsDirectoryAccountInactive, Recheck, RecheckOutcome,
    RecheckPlan, RecheckUser,
};
pub(crate) use directory::{DirectoryStatus, NewUserStatus, directory_status, new_user_status};
pub use enrolment::{
    BeginAuthenticatorEnrolment, BeginPasskeyEnrolment, DemandSecondFactor, ENROLMENT_TTL_MS, Enrol, EnrolmentProof,
    EnrolmentResult, EnrolmentStatus, FactorToEnrol, ReadEnrolment, ResumeEnrolment,
};
pub use interrupted_form::InterruptedForm;
pub use kerberos::{KerberosFault, LogInWithKerberos, MayAutoStartKerberos, NegotiateToken, TokenFault};
pub use link::enrolment::{MakeEnrolmentLink, ReadEnrolmentLink};
pub use link::owner::ReadLinkOwner;
pub use link::pending::{InvitationOutcome, InviteIfNeeded, PendingInvitation, RecordDelivery, RecordInvitation};
pub use link::{
    AddPasskeyByLink, ForgotPassword, ForgotPasswordForApp, ForgotPasswordMail, Link, LinkFault, LinkInfo,
    LinkPurpose, MakeLink, MakeMailedLink, NewPasskeyByLink, ReadLink, RequestedResetLink, SetPasswordByLink,
};
pub use notification::{CredentialEvent, CredentialNotice};
pub use own_profile::{
    CancelEmailChange, ConfirmEmailChange, EmailConfirmation, EmailLink, EmailLinkFault, ReadEmailLink,
    RequestEmailChange, SetDisplayName,
};
pub use passkey::{BeginPasskeyLogin, LogInWithPasskey};
pub use password::{IssuedSession, LogIn, LoginFault};
pub use password_rules::{PasswordWeakness, check_password};
pub use renewal::{RenewSession, RenewedSession};
pub use second_factor::{
    FactorProof, FirstFactorResult, ReadTicket, SecondFactorOptions, TRUSTED_BROWSER_TTL_MS, Ticket, TrustBrowser,
    VerifySecondFactor,
};
pub use session::{OpenLinkSession, OpenSession, Session, SessionFault};
pub use session_list::AddToSessionList;
pub(crate) use site_session::{SiteBinding, SiteSession, SiteSessionFault};
pub use totp_setup::AuthenticatorSetup;
pub use upstream::{ExternalIdentity, LinkUpstream, LogInFromUpstream, MAX_LINKED_ACCOUNTS, UpstreamFault};
