//! Revocation marks: the permanent records by which all credentials of a user, an app or the cluster are revoked.
//!
//! A mark is a replicated cell, and each revocation writes it again. It is part of the same delta as the change that
//! causes it, such as a new password, so no node has one without the other. A credential records the mark's writes in
//! its [stamp](super::stamp).

use crate::state::{CellId, Collection, Value, View, is_mcp_client_key, status};

/// The number of marks for MCP clients without a stored profile that one user may have. Any user can invent such
/// clients, so their marks would otherwise accumulate without limit.
const MAX_MCP_CLIENT_MARKS: usize = 256;

/// Separates the parts of a mark's ID. No name contains a control character.
const SEPARATOR: &str = "\u{1f}";

/// A mark, by the credentials that each of its writes revokes. Users are named by their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevocationMark<'a> {
    /// The credentials of all users and clients.
    Cluster,
    /// The open node invitations, when an operator accepts an unconfirmed database.
    Acceptance,
    /// A user's sessions, tokens, consents, app passwords and links.
    User(&'a str),
    /// The links and reusable invitations that a user created for others.
    Creator(&'a str),
    /// The API tokens and node invitations that a user created, when the account is recovered from a possible theft.
    Recovery(&'a str),
    /// A user's app passwords.
    AppPasswords(&'a str),
    /// The credentials that all MCP clients without a stored profile have for a user. It counts as part of the
    /// [`RevocationMark::Access`] of each, and replaces those when they become too many.
    McpClients(&'a str),
    /// The links that were mailed to a user.
    Mailbox(&'a str),
    /// A group's use in reusable invitations, which ends when the group is deleted.
    Group(&'a str),
    /// Everything that was issued under an app's ID, or for the URL of an MCP server.
    App(&'a str),
    /// The credentials that one app has for one user.
    Access {
        /// The user.
        user: &'a str,
        /// The app, as in [`RevocationMark::App`].
        client: &'a str,
    },
}

impl<'a> RevocationMark<'a> {
    /// The collection of all marks.
    pub const COLLECTION: Collection = Collection(52);

    /// The marks that revoke a user's credentials, in the order in which a stamp records them.
    pub fn of_user(user: &'a str) -> [RevocationMark<'a>; 2] {
        [RevocationMark::Cluster, RevocationMark::User(user)]
    }

    /// Like [`RevocationMark::of_user`], for a user's credentials for one app.
    pub fn of_access(user: &'a str, client: &'a str) -> [RevocationMark<'a>; 4] {
        [
            RevocationMark::Cluster,
            RevocationMark::App(client),
            RevocationMark::User(user),
            RevocationMark::Access { user, client },
        ]
    }

    /// The marks that each further app adds to a user's credential.
    pub(crate) fn of_app(user: &'a str, client: &'a str) -> [RevocationMark<'a>; 2] {
        [RevocationMark::App(client), RevocationMark::Access { user, client }]
    }

    /// The ID of the mark's cell.
    pub(super) fn id(self) -> String {
        match self {
            RevocationMark::Cluster => "cluster".to_owned(),
            RevocationMark::Acceptance => "acceptance".to_owned(),
            RevocationMark::User(user) => ["user", user].join(SEPARATOR),
            RevocationMark::Creator(user) => ["creator", user].join(SEPARATOR),
            RevocationMark::Recovery(user) => ["recovery", user].join(SEPARATOR),
            RevocationMark::AppPasswords(user) => ["app_passwords", user].join(SEPARATOR),
            RevocationMark::McpClients(user) => ["mcp_clients", user].join(SEPARATOR),
            RevocationMark::Mailbox(user) => ["mailbox", user].join(SEPARATOR),
            RevocationMark::Group(group) => ["group", group].join(SEPARATOR),
            RevocationMark::App(client) => ["app", client].join(SEPARATOR),
            RevocationMark::Access { user, client } => ["access", user, client].join(SEPARATOR),
        }
    }

    /// The mark with the given parts of an ID.
    pub fn from_parts(parts: &[&'a str]) -> Option<RevocationMark<'a>> {
        Some(match *parts {
            ["cluster"] => RevocationMark::Cluster,
            ["acceptance"] => RevocationMark::Acceptance,
            ["user", user] => RevocationMark::User(user),
            ["creator", user] => RevocationMark::Creator(user),
            ["recovery", user] => RevocationMark::Recovery(user),
            ["app_passwords", user] => RevocationMark::AppPasswords(user),
            ["mcp_clients", user] => RevocationMark::McpClients(user),
            ["mailbox", user] => RevocationMark::Mailbox(user),
            ["group", group] => RevocationMark::Group(group),
            ["app", client] => RevocationMark::App(client),
            ["access", user, client] => RevocationMark::Access { user, client },
            _ => return None,
        })
    }

    pub(in crate::state) fn from_id(id: &'a str) -> Option<RevocationMark<'a>> {
        RevocationMark::from_parts(&Vec::from_iter(id.split(SEPARATOR)))
    }

    /// The mark that is stored in this cell, if any.
    pub fn from_cell(cell: &'a CellId) -> Option<RevocationMark<'a>> {
        (cell.collection == RevocationMark::COLLECTION).then(|| RevocationMark::from_id(&cell.id))?
    }

    /// The mark's cell.
    pub fn cell(self) -> CellId {
        CellId::new(RevocationMark::COLLECTION, self.id())
    }

    /// The value of every write. Only the write's author and timestamp matter.
    pub fn value() -> Value {
        status::denied_value()
    }

    /// The mark that can replace this one, and whose writes count as part of it.
    pub(super) fn substitute(self) -> Option<RevocationMark<'a>> {
        match self {
            RevocationMark::Access { user, client } if is_mcp_client_key(client) => {
                Some(RevocationMark::McpClients(user))
            }
            _ => None,
        }
    }

    /// The user whom the mark concerns.
    pub fn user(self) -> Option<&'a str> {
        match self {
            RevocationMark::User(user)
            | RevocationMark::Creator(user)
            | RevocationMark::Recovery(user)
            | RevocationMark::AppPasswords(user)
            | RevocationMark::McpClients(user)
            | RevocationMark::Mailbox(user)
            | RevocationMark::Access { user, .. } => Some(user),
            RevocationMark::Cluster
            | RevocationMark::Acceptance
            | RevocationMark::Group(_)
            | RevocationMark::App(_) => None,
        }
    }
}

impl View {
    /// If this mark would give its user too many for MCP clients without a profile, returns the cell to write instead,
    /// and the cells that it replaces.
    pub(crate) fn substitute_for_mark(&self, mark: RevocationMark<'_>) -> Option<(CellId, Vec<CellId>)> {
        let substitute = mark.substitute()?;
        let RevocationMark::Access { user, client } = mark else { return None };

        let prefix = RevocationMark::Access { user, client: "" }.id();
        let clients = self.ids(RevocationMark::COLLECTION, &prefix).map_while(|id| id.strip_prefix(&prefix));
        let others = clients.filter(|other| is_mcp_client_key(other) && *other != client);
        let cells = Vec::from_iter(others.map(|client| RevocationMark::Access { user, client }.cell()));
        (cells.len() >= MAX_MCP_CLIENT_MARKS).then(|| (substitute.cell(), cells))
    }
}
