//! The report of an import from another server: counts, errors and notices for one batch of records.

use crate::fault::Message;

/// What an import would do, or what it did.
#[derive(Debug, Default)]
pub struct Report {
    /// The number of users, by outcome.
    pub users: Counts,
    /// The number of groups, by outcome.
    pub groups: Counts,
    /// The number of apps, by outcome.
    pub apps: Counts,
    /// The number of scopes, by outcome.
    pub scopes: Counts,
    /// Whether the batch writes anything.
    pub has_changes: bool,
    /// The errors. If there is any, nothing is written.
    pub errors: Vec<RecordError>,
    /// What is not imported or stays closed.
    pub notices: Vec<Notice>,
    /// The groups that are refused only because their names exist.
    pub joinable_groups: Vec<String>,
    /// The positions of the users whose plain passwords must be hashed before the write.
    pub unhashed: Vec<usize>,
}

/// The number of records of one kind, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Records that are created.
    pub created: usize,
    /// Groups that are mapped to existing groups, and scopes and directory users that exist.
    pub existing: usize,
    /// Records that an earlier import from this source wrote.
    pub already_imported: usize,
    /// Records that the options skip, and users who are not in the directory.
    pub skipped: usize,
}

/// An error that prevents the import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// Where the record is in its file, or the option that is wrong.
    pub location: String,
    /// The cause and the remedy.
    pub message: String,
    /// The message with its ID and field, if it has either.
    pub reason: Option<Box<Message>>,
}

impl RecordError {
    pub(super) fn new(location: String, reason: Message) -> RecordError {
        let (message, is_identified) = (reason.text.clone(), reason.id.is_some() || reason.field.is_some());
        RecordError { location, message, reason: is_identified.then(|| Box::new(reason)) }
    }
}

/// A consequence of importing a record that the administrator must know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The record's name here.
    pub name: String,
    /// Where the record is in its file.
    pub location: String,
    /// What happens.
    pub consequence: Consequence,
}

/// The content of a [`Notice`]. Its message does not name the record, so that equal ones can be grouped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the message of each variant describes it")]
pub enum Consequence {
    #[error(
        "cannot sign in until an administrator sends a link with `symbolon user invite NAME`, and the email address is \
         unverified until then; reason: {0}"
    )]
    NeedsLink(String),
    // `user invite` refuses a user who has a passkey.
    #[error("imported without a password, so send a link with `symbolon user reset NAME`; reason: {0}")]
    PasswordLost(String),
    #[error("has no password or passkey: send a link with `symbolon user invite NAME`")]
    NoPassword,
    #[error("the authenticator app is not imported; reason: {0}")]
    AuthenticatorLost(String),
    #[error("a passkey is not imported; reason: {0}")]
    PasskeyLost(String),
    #[error("disabled in the source, and stays disabled")]
    Disabled,
    #[error("disabled in the source, but already imported and enabled here: run `symbolon user disable NAME`")]
    StillEnabled,
    #[error("becomes an administrator")]
    Administrator,
    #[error("becomes a help desk member")]
    HelpDesk,
    #[error("receives no administrative role, because that requires --administrators")]
    RoleWithheld,
    #[error("has the same email address as another user; if both have verified it, neither can use it to sign in")]
    SharedEmail,
    #[error("the group {0:?} is left out, because it was deleted after an earlier import")]
    GroupDeleted(String),
    #[error("the administrative group {0:?} is left out of the access rule, because that requires --administrators")]
    RoleNotAdmitted(String),
    #[error("the existing group keeps its description and claims")]
    GroupFieldsIgnored,
    #[error("its members get access to the existing app {0:?}, whose access rule names this group")]
    GroupOpensApp(String),
    #[error("already imported, and receives its denials and subject identifiers for the new apps")]
    NewAppsAdded,
    #[error("admits no one until you run `symbolon app set ID for=GROUP`")]
    AppAdmitsNobody,
    #[error("needs a new client secret from `symbolon app secret ID`; reason: {0}")]
    SecretLost(String),
    #[error("shares the NameID claim {0:?} with another user, so neither can sign in to SAML apps that use it")]
    SharedNameId(String),
    #[error("{}", host_closed_message().text)]
    HostClosed,
    #[error("{}", .0.text)]
    HostShared(Message),
    #[error("{}", scope_claims_ignored_message().text)]
    ScopeClaimsIgnored,
    /// Concerns a user of the connected directory. The code is the ID of the message without `import_`.
    #[error("{}", .0.text)]
    Directory(Message),
}

impl Consequence {
    /// The stable identifier in responses.
    pub fn code(&self) -> &'static str {
        match self {
            Consequence::NeedsLink(_) => "needs_link",
            Consequence::PasswordLost(_) => "password_lost",
            Consequence::NoPassword => "no_password",
            Consequence::AuthenticatorLost(_) => "authenticator_lost",
            Consequence::PasskeyLost(_) => "passkey_lost",
            Consequence::Disabled => "disabled",
            Consequence::StillEnabled => "still_enabled",
            Consequence::Administrator => "administrator",
            Consequence::HelpDesk => "help_desk",
            Consequence::RoleWithheld => "role_withheld",
            Consequence::SharedEmail => "shared_email",
            Consequence::GroupDeleted(_) => "group_deleted",
            Consequence::RoleNotAdmitted(_) => "role_not_admitted",
            Consequence::GroupFieldsIgnored => "group_fields_ignored",
            Consequence::GroupOpensApp(_) => "group_opens_app",
            Consequence::NewAppsAdded => "new_apps_added",
            Consequence::AppAdmitsNobody => "app_admits_nobody",
            Consequence::SecretLost(_) => "secret_lost",
            Consequence::SharedNameId(_) => "shared_name_id",
            Consequence::HostClosed => "host_closed",
            Consequence::HostShared(_) => "host_shared",
            Consequence::ScopeClaimsIgnored => "scope_claims_ignored",
            Consequence::Directory(message) => message.id.unwrap_or_default().trim_start_matches("import_"),
        }
    }
}

fn host_closed_message() -> Message {
    Message::new(
        "import_host_closed",
        "admits no one, and keeps a wildcard app from covering the host of a skipped or deleted app",
        &[],
    )
}

fn scope_claims_ignored_message() -> Message {
    Message::new(
        "import_scope_claims_ignored",
        "the existing scope keeps its claims, which differ from the imported ones: change them with \
         `symbolon scope set`",
        &[],
    )
}
