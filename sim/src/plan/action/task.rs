//! The tasks that a scripted operation can run.

use serde::{Deserialize, Serialize};

/// Declares each task with its weight in generated plans and its title.
macro_rules! tasks {
    ($($(#[$attribute:meta])* $name:ident $weight:literal $title:literal,)*) => {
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
        }
    };
}

tasks! {
    Look 0 "the simulator checks which of the issued credentials are still accepted",
    SignIn 3 "PERSON signs in",
    SignInAgain 3 "PERSON signs in again in the same browser",
    SignOut 3 "PERSON signs out",
    SignOutDuringSignIn 1 "PERSON signs out and signs in again on two sides of a partition",
    SignOutAtApp 1 "APP signs PERSON out",
    SignInElsewhere 1 "a different user who is also named PERSON signs in through an upstream provider",
    SignInByDirectory 1 "a directory user signs in with a password",
    LeaveDirectory 1 "a signed-in user leaves the directory",
    SignInWithKerberos 1 "a directory user signs in with a Kerberos ticket",
    ChangeHbacRules 1 "the directory's access rules (HBAC) stop allowing two signed-in users",
    EndSessions 1 "an administrator ends all sessions of PERSON",
    EndEverything 1 "an administrator revokes all sessions and tokens in the cluster",
    ChangePassword 1 "PERSON changes their password",
    SetPassword 1 "an administrator sets PERSON's password",
    ChangeAddress 1 "an administrator changes PERSON's email address",
    ChangeOwnEmail 1 "PERSON changes their email address with a confirmation link",
    Rename 1 "an administrator renames PERSON and one of their groups",
    RenameConflict 1 "a rename conflicts with a change on another node",
    Disable 1 "an administrator disables PERSON",
    DeletePerson 2 "an administrator deletes PERSON",
    AddAuthenticator 2 "PERSON sets up an authenticator app",
    RenewRecoveryCodes 1 "PERSON generates new recovery codes",
    DropFactors 1 "PERSON's second factor is removed",
    Passkey 2 "PERSON uses a passkey",
    RequireTwoFactors 1 "a policy requires two factors while PERSON has tokens for APP",
    Enrol 1 "a new user sets up the second factor that a policy requires",
    MakeLink 2 "a reset link is created for PERSON",
    UseLink 1 "PERSON sets a password with a link",
    MailLink 2 "an administrator emails a reset link to PERSON",
    RestoreLinkCreator 1 "the creator of a link for PERSON loses and regains access",
    UseInvitation 1 "visitors create accounts with a reusable invitation",
    EndInvitation 1 "invitations must stop working when revoked, and when their creator is demoted, disabled and deleted",
    SplitInvitation 1 "both sides of a partition use one invitation",
    AccountConflict 2 "two nodes change PERSON's account concurrently",
    Membership 4 "an administrator changes PERSON's membership in a group",
    DeleteGroup 1 "an administrator deletes and re-creates a group",
    Restrict 2 "an administrator sets the access rule of APP",
    Deny 2 "an administrator changes PERSON's access to APP",
    #[serde(rename = "revoke-consent")]
    TakeBack 1 "PERSON revokes consent for APP",
    Authorize 3 "APP gets a code for PERSON",
    SignRequest 1 "an app sends a signed request for PERSON",
    Redeem 8 "APP gets tokens for PERSON",
    RedeemAgain 1 "APP redeems PERSON's code twice, which must revoke its tokens",
    Refresh 4 "APP refreshes PERSON's tokens",
    Revoke 2 "APP revokes one of PERSON's tokens",
    Device 2 "PERSON answers a device request from APP",
    PasswordLogin 1 "a program gets tokens with PERSON's password",
    Exchange 3 "a service exchanges a token issued to APP for PERSON",
    ServiceToken 2 "APP gets a token for itself",
    OutsideToken 1 "a program presents a token from another issuer",
    RotateSecret 1 "an administrator rotates the secret of APP",
    RotateKey 1 "an administrator rotates the key that signed PERSON's ID token for APP",
    DeleteApp 1 "an administrator deletes APP",
    RevokeApiToken 1 "an administrator revokes an API token while another node transfers it",
    RemoveTokenOwner 1 "an administrator disables and deletes the owner of API tokens",
    UseApiToken 1 "a script tests the limits of its API token",
    AddAppPassword 1 "PERSON creates an app password",
    EndAppPasswords 1 "a test user's app passwords are revoked in several ways",
    SamlSignIn 1 "PERSON signs in to SAML apps, and is denied access to one",
    SamlRollover 1 "an administrator replaces a SAML app's certificate while another node deletes it",
    Register 1 "an app registers itself and requests authorization from PERSON",
    UseMcp 1 "MCP clients get tokens for PERSON, and lose them",
    Race 3 "two nodes make conflicting changes",
    CutOff 1 "an isolated node gets a request that depends on changes at its peers",
    TryRoutes 10 "a caller with one role requests every route",
    FollowPages 5 "a browser follows the redirects from an app to the node and back",
    OpenProtectedSite 1 "PERSON opens sites that forward auth protects",
    EditOwnProfile 1 "a user changes their name and email address on the account page",
    FillInConsole 3 "an administrator submits forms in the console",
    Guess 3 "an attacker guesses credentials until rate limited",
    RequestLinkByMail 2 "a user gets a password link by email",
    UseLdap 1 "an LDAP app reads users and checks their passwords",
    SaveSettings 1 "an administrator saves and tests the mail settings",
    SettingsConflict 1 "two nodes change the same settings concurrently",
    RemoveProvider 1 "an administrator removes a provider while another node edits it",
    UpgradeImportedHash 1 "imported users sign in while their passwords change on another node",
    UseKeycloakUrls 1 "an app from Keycloak uses the URLs of its realm",
    ApplyConflict 1 "pipelines apply configurations on two sides of a partition",
    ApplyAfterDisabling 1 "a pipeline applies a configuration after an administrator's changes",
    ShareBrowser 3 "two users share a browser, each in their own tab",
    ImportIdentities 0 "an administrator imports users with their subjects and second factors",
    ImportSubjectConflict 0 "both sides of a partition import the same sub",
    RepeatImport 1 "an administrator repeats an import after changing and deleting its records",
    ImportRoles 1 "an administrator imports administrators with and without the option that allows it",
    ImportClosedRecords 1 "an administrator imports disabled users, lost second factors and lost access rules",
    UpgradeImportedSecret 1 "imported apps use their secrets while another node revokes them",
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
