//! App passwords as they are stored, and the conditions under which one is revoked.
//!
//! A record is never edited, so removing it is final. Revoking several passwords at once must also affect those that
//! another node creates concurrently, so it writes a revocation mark.

use minicbor::{Decode, Encode};

use crate::compact::CompactSort;
use crate::config::MAX_ID_BYTES;
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{
    AppProtocol, Client, Collection, CollectionValue, CredentialRejection, KnownWrites, Requirements, Revocable,
    RevocationMark, RevocationStamp, StatusMark, Sub, Validity, View,
};
use crate::time::Wall;

/// The longest name of an app password. The account page's limit of 40 characters fits in any script.
pub const MAX_APP_PASSWORD_NAME_BYTES: usize = 160;
/// Separates the login name from the rest of a cell's ID.
const SEPARATOR: char = '\u{1f}';

/// A password with which one user signs in to one LDAP or forward-auth app. It is stored under
/// [`AppPassword::cell_id`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppPassword {
    /// The name that the user chose, usually that of a device.
    #[n(0)]
    pub name: String,
    /// The SHA-256 hash of the owner's subject identifier and the password.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// The owner, because another user may get the login name later.
    #[n(2)]
    pub sub: Sub,
    /// The app's ID.
    #[n(3)]
    pub client: String,
    /// When the password was created.
    #[n(4)]
    pub created: Wall,
    /// When the password expires, if ever.
    #[n(5)]
    pub expires: Option<Wall>,
    /// Whether the sign-in that created the password counted as two factors.
    #[n(6)]
    pub is_mfa: bool,
    /// The revocations that were known at creation.
    #[n(7)]
    pub marks: RevocationMarks,
}

/// The revocations that concern one user and one app, as a node knew them at some moment. All fields but the stamp
/// are the known writes of status cells.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RevocationMarks {
    /// The revocations of everything, including the acceptance of a backup.
    #[n(0)]
    cluster: KnownWrites,
    /// The writes that ended all sessions of the user.
    #[n(1)]
    user: KnownWrites,
    /// The writes that denied the user access to the app.
    #[n(2)]
    access: KnownWrites,
    /// The writes that disabled or enabled the user.
    #[n(3)]
    user_status: KnownWrites,
    /// The writes that deleted the app or reused its ID.
    #[n(4)]
    app_status: KnownWrites,
    /// The stamp for [`AppPassword::revocation_marks`], as text.
    #[n(5)]
    stamp: String,
}

impl CollectionValue for AppPassword {
    const COLLECTION: Collection = Collection(49);
    const NAME: &'static str = "app_passwords";

    fn check(&self) -> Result<(), Invalid> {
        check_text("name", &self.name, MAX_APP_PASSWORD_NAME_BYTES)?;
        check_text("app", &self.client, MAX_ID_BYTES)
    }
}

impl AppPassword {
    /// The ID of the cell of a user's password. `id` is the password's public ID.
    pub fn cell_id(user: &str, id: &str) -> String {
        format!("{user}{SEPARATOR}{id}")
    }

    /// The login name in the ID of a password's cell.
    pub(crate) fn user_of(cell_id: &str) -> &str {
        cell_id.split_once(SEPARATOR).map_or(cell_id, |(user, _)| user)
    }

    fn revocation_marks<'a>(user: &'a str, client: &'a str) -> [RevocationMark<'a>; 5] {
        let [cluster, app, of_user, access] = RevocationMark::of_access(user, client);
        [cluster, app, of_user, access, RevocationMark::AppPasswords(user)]
    }
}

impl Client {
    /// Whether users can sign in to this app with an app password.
    pub(crate) fn accepts_app_passwords(&self) -> bool {
        matches!(self.protocol(), AppProtocol::ForwardAuth | AppProtocol::Ldap)
    }
}

/// A password with its user's key.
impl Revocable for (&str, &AppPassword) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (user, AppPassword { sub, client, marks, created, expires, .. }) = *self;
        let recorded = [
            (StatusMark::Cluster, &marks.cluster),
            (StatusMark::AppPasswords(user), &marks.user),
            (StatusMark::Access { user, client }, &marks.access),
            (StatusMark::UserStatus(user), &marks.user_status),
            (StatusMark::App(client), &marks.app_status),
        ];
        recorded.into_iter().try_for_each(|(mark, known)| require.unchanged_status(mark, known))?;
        let stamp = RevocationStamp::from_text(&marks.stamp);
        require.unrevoked_since_stored(&AppPassword::revocation_marks(user, client), &stamp, *created)?;
        require.enabled_user(user, *sub)?;
        expires.map_or(Ok(()), |expires| require.unexpired(expires))
    }
}

impl View {
    /// The revocations that a new password of this user for this app records.
    pub(crate) fn revocation_marks(&self, user: &str, client: &str) -> RevocationMarks {
        RevocationMarks {
            cluster: self.status_writes(StatusMark::Cluster),
            user: self.status_writes(StatusMark::AppPasswords(user)),
            access: self.status_writes(StatusMark::Access { user, client }),
            user_status: self.status_writes(StatusMark::UserStatus(user)),
            app_status: self.status_writes(StatusMark::App(client)),
            stamp: self.stamp(&AppPassword::revocation_marks(user, client)).to_text(),
        }
    }

    /// All records under a login name with their public IDs, including revoked ones.
    pub fn stored_app_passwords(&self, user: &str) -> impl Iterator<Item = (&str, &AppPassword)> + use<'_> {
        let prefix = AppPassword::cell_id(user, "");
        let all = self.all::<AppPassword>(&prefix);
        all.map_while(move |(id, password)| Some((id.strip_prefix(prefix.as_str())?, password)))
    }

    /// A user's passwords that are not revoked, with their public IDs, oldest first. Some may have expired.
    pub fn app_passwords(&self, user: &str) -> Vec<(&str, &AppPassword)> {
        let stored = self.stored_app_passwords(user);
        let mut all: Vec<_> = stored.filter(|(_, one)| !self.is_app_password_revoked(user, one)).collect();
        all.compact_sort_by_key(|(_, password)| password.created);
        all
    }

    /// Whether a password has reached its expiry time.
    pub(crate) fn has_app_password_expired(&self, password: &AppPassword, now: Wall) -> bool {
        password.expires.is_some_and(|expires| self.has_expired(expires, now))
    }

    /// Whether a password under this login name is revoked.
    pub(crate) fn is_app_password_revoked(&self, user: &str, password: &AppPassword) -> bool {
        !matches!(
            self.recorded_validity(&(user, password), self.read.wall),
            Ok(()) | Err(CredentialRejection::Expired)
        )
    }
}
