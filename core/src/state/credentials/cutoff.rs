//! Bulk revocation. A *cutoff* revokes all sessions, grants and access tokens of a subject, such as a user or an app.
//! Its *name* is its replica's ID and a number rather than a time, so clock skew has no effect. Every credential
//! records the cutoffs that its issuing node knew, and a node that knows any further cutoff for one of its subjects
//! rejects it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::early_cutoff::awaited_mark_key;
use crate::crdt::{Hlc, NodeId, ReplicaId};
use crate::state::{CutoffVector, EntryId, EntryKind, View};
use crate::time::Wall;

/// The node ID in the name of a cutoff that the setup of a first factor causes. Every build enforces such a cutoff, but
/// it never replaces an ordinary one of the same replica, so links can ignore it without missing a revocation.
pub(crate) const FIRST_FACTOR_AUTHOR: NodeId = NodeId([0; 16]);

/// The scope of a cutoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutoffSubject<'a> {
    /// The credentials of all users and clients.
    Everybody,
    /// The node invitations that were open when an operator accepted an unconfirmed database.
    Acceptance,
    /// The sessions and tokens of a user, by login name.
    User(&'a str),
    /// The links that were mailed to a user, by login name.
    Mailbox(&'a str),
    /// A group's use in reusable invitations, which ends when the group is deleted.
    Group(&'a str),
    /// The grants and tokens of a client, by id.
    Client(&'a str),
    /// The grants and tokens that one client holds for one user.
    Access {
        /// The login name.
        user: &'a str,
        /// The client's id.
        client: &'a str,
    },
}

impl<'a> CutoffSubject<'a> {
    /// The subjects whose cutoffs revoke a user's credentials, in the order in which these record them.
    pub(crate) fn of_user(user: &'a str) -> [CutoffSubject<'a>; 2] {
        [CutoffSubject::Everybody, CutoffSubject::User(user)]
    }

    /// Like [`CutoffSubject::of_user`], for a user's credentials for one app.
    pub(crate) fn of_access(user: &'a str, client: &'a str) -> [CutoffSubject<'a>; 4] {
        [
            CutoffSubject::Everybody,
            CutoffSubject::Client(client),
            CutoffSubject::User(user),
            CutoffSubject::Access { user, client },
        ]
    }

    /// The subjects that each further app adds to a user's credential.
    pub(crate) fn of_app(user: &'a str, client: &'a str) -> [CutoffSubject<'a>; 2] {
        [CutoffSubject::Client(client), CutoffSubject::Access { user, client }]
    }

    /// The entry that holds the subject's cutoffs.
    pub fn entry(self) -> EntryId {
        let (tag, name, suffix) = match self {
            CutoffSubject::Everybody => (0, "", ""),
            CutoffSubject::User(name) => (1, name, ""),
            CutoffSubject::Client(id) => (2, id, ""),
            CutoffSubject::Access { user, client } => (3, user, client),
            CutoffSubject::Mailbox(name) => (4, name, ""),
            CutoffSubject::Acceptance => (16, "", ""),
            CutoffSubject::Group(name) => (44, name, ""),
        };
        let mut hash = blake3::Hasher::new();
        // The tag keeps a user and a client with the same name apart.
        hash.update(&[tag]).update(name.as_bytes());
        if !suffix.is_empty() {
            hash.update(&[0x1f]).update(suffix.as_bytes());
        }
        let hash = hash.finalize();
        EntryId::new(EntryKind::CUTOFF, std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

/// The cutoffs that were known when something was issued, for each of its subjects in this order: everybody, the client, the user, and the
/// client's access to the user's data. A token from a token exchange (RFC 8693) also has those of the original client, and of that client's
/// access to the user's data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownCutoffs(pub Vec<CutoffVector>);

impl KnownCutoffs {
    /// Returns true if no cutoff was known, which is the normal case.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|names| names.0.is_empty())
    }

    /// For an exchanged token: the cutoffs of the original client, and of that client's access to the user's data.
    pub(crate) fn for_original_client(&self) -> KnownCutoffs {
        // The first four positions belong to the token's own client and user, as in `CutoffSubject::of_access`.
        KnownCutoffs(self.0.iter().skip(4).cloned().collect())
    }

    /// The names as text: base64url for each subject, with dots between.
    pub fn to_text(&self) -> String {
        let texts: Vec<String> = self.0.iter().map(|names| URL_SAFE_NO_PAD.encode(names.to_bytes())).collect();
        texts.join(".")
    }

    /// Reads [`KnownCutoffs::to_text`].
    pub fn parse(text: &str) -> Option<KnownCutoffs> {
        let names = |text: &str| CutoffVector::from_bytes(&URL_SAFE_NO_PAD.decode(text).ok()?);
        text.split('.').map(names).collect::<Option<_>>().map(KnownCutoffs)
    }

    /// The cutoffs that a credential records as text. Unreadable text counts as none, so that any cutoff revokes it.
    pub(crate) fn from_text(text: &str) -> KnownCutoffs {
        KnownCutoffs::parse(text).unwrap_or_default()
    }

    /// Like [`KnownCutoffs::from_text`], for one subject in the encoding of [`CutoffVector`].
    pub(crate) fn from_bytes(bytes: &[u8]) -> KnownCutoffs {
        KnownCutoffs(vec![CutoffVector::from_bytes(bytes).unwrap_or_default()])
    }
}

impl View {
    /// The known cutoffs of these subjects, for something that is issued now.
    pub fn cutoffs(&self, subjects: &[CutoffSubject<'_>]) -> KnownCutoffs {
        let names = |subject: &CutoffSubject<'_>| self.with_awaited_marks(*subject, self.cutoff_names(*subject));
        KnownCutoffs(subjects.iter().map(names).collect())
    }

    /// The cutoffs of one subject.
    pub fn cutoff_names(&self, subject: CutoffSubject<'_>) -> CutoffVector {
        self.stored_cutoffs(subject).unwrap_or_default()
    }

    /// Returns true if one of the subjects has a cutoff that was not `known` when the credential was issued.
    pub fn is_revoked_by_cutoff(&self, subjects: &[CutoffSubject<'_>], known: &KnownCutoffs) -> bool {
        subjects.iter().enumerate().any(|(index, subject)| {
            let names = self.stored_cutoffs(*subject);
            // A credential that records nothing for this subject knew none of its cutoffs.
            let Some(known) = known.0.get(index) else { return names.is_some() };
            // An awaited mark also counts after its cutoff has expired.
            names.is_some_and(|names| !known.0.covers(&names.0))
                || known.0.iter().any(|(author, _)| self.awaited_mark_arrived(*subject, known, author))
        })
    }

    /// Returns true if a cutoff of these subjects was written after `issued`, according to the clock of its author. This is the fallback
    /// for values from older builds, which do not record the cutoffs that were known.
    pub(crate) fn has_cutoff_after(&self, subjects: &[CutoffSubject<'_>], issued: Wall) -> bool {
        let mut all = subjects.iter().filter_map(|subject| self.stored_cutoffs(*subject));
        all.any(|names| names.0.iter().any(|(_, number)| Hlc(number).wall() > issued))
    }

    /// Like [`View::knowing_own_cutoff`], without the cutoffs whose numbers are greater than `last`.
    pub(crate) fn with_own_cutoffs(&self, user: &str, known: &KnownCutoffs, last: u64) -> KnownCutoffs {
        let own = ReplicaId { node: self.identity.node, incarnation: self.identity.incarnation };
        let [everybody, of_user] = [0, 1].map(|index| known.0.get(index).cloned().unwrap_or_default());
        let mut of_user = of_user;
        let names = self.stored_cutoffs(CutoffSubject::User(user)).unwrap_or_default();
        let authors = [own, ReplicaId { node: FIRST_FACTOR_AUTHOR, ..own }];
        // The mark of this cutoff must not count as an awaited one.
        of_user.0 = of_user.0.iter().filter(|(name, _)| !authors.map(awaited_mark_key).contains(name)).collect();
        for (author, number) in names.0.iter().filter(|(author, _)| last > 0 && authors.contains(author)) {
            of_user.0.raise(author, number.min(last));
        }
        KnownCutoffs(vec![everybody, of_user])
    }

    fn stored_cutoffs(&self, subject: CutoffSubject<'_>) -> Option<CutoffVector> {
        CutoffVector::read(self.entries.get(&subject.entry())?)
    }
}
