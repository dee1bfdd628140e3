//! Describes data that a request needs and that peers may have. This module does not contact peers.

use crate::crdt::Hlc;
use crate::state::{
    ApiToken, AppCertificates, AppDenial, AppPassword, AppRule, Authenticator, Client, ClientSecret, Collection,
    CollectionValue as _, Consent, Credential, EmailChange, Enrolments, EntryId, ExchangeRule, FactorResets,
    ImportedPassword, ImportedSecret, Membership, Passkey, Profile, RecoveryCodes, SharedSecrets, Sub,
    UpstreamIdentity, UserInvitation, View, WrappingKeyId, status,
};

/// Something that is missing here, or for which a peer may have a newer value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MissingData {
    /// The data to look up.
    pub thing: DataKey,
    /// The timestamp of the latest value known here; [`Hlc`] zero if there is none.
    pub seen: Hlc,
    /// Whether all peers must confirm that they have nothing newer, including those that are unreachable.
    pub of_all: bool,
    /// Otherwise, which peers must confirm it.
    pub quorum: LookupQuorum,
}

/// The peers that must answer a lookup before a request is refused. Without them, the caller receives 503.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LookupQuorum {
    /// No peer. A wrong guess counts toward a lockout, so the caller must never be asked to repeat it.
    None,
    /// The peers that are not known to be unreachable, if there are any.
    Reachable,
    /// The same, but at least one: a credential refers to the data, so that it probably exists elsewhere.
    AtLeastOne,
}

impl MissingData {
    /// The same lookup with another quorum.
    pub(crate) fn with_quorum(self, quorum: LookupQuorum) -> MissingData {
        MissingData { quorum, ..self }
    }
}

/// The kinds of data for which peers can be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DataKey {
    /// A client with its secret and its rule, by id.
    Client(String),
    /// A user with their password and factors, by login name.
    User(String),
    /// A passkey, by [`Passkey::lookup_id`].
    Passkey(String),
    /// Everything that determines whether a user may use an app: their groups, factors and app passwords, the app's
    /// rule, and denials.
    Use {
        /// The login name.
        user: String,
        /// The id of the app.
        client: String,
    },
    /// What a user allowed a client, by the id of the consent.
    Consent(String),
    /// A reusable invitation, by ID.
    Invitation(String),
    /// The owner of an account at an external provider, by the account's id.
    Identity(String),
    /// An API token, by ID.
    ApiToken(String),
    /// An app password, by the ID of its cell.
    AppPassword(String),
    /// A token signing key, by kid.
    TokenKey(String),
    /// A wrapping key. Its id comes from an encrypted value, so callers cannot invent ids to cause lookups.
    WrappingKey(WrappingKeyId),
    /// An expiring entry.
    Entry(EntryId),
}

impl DataKey {
    /// The collections that hold it.
    fn collections(&self) -> &'static [Collection] {
        match self {
            DataKey::Client(_) => &[
                Client::COLLECTION,
                ClientSecret::COLLECTION,
                ImportedSecret::COLLECTION,
                SharedSecrets::COLLECTION,
                ExchangeRule::COLLECTION,
                AppCertificates::COLLECTION,
                status::CLIENTS,
            ],
            DataKey::User(_) => &[
                Profile::COLLECTION,
                Sub::COLLECTION,
                Credential::COLLECTION,
                ImportedPassword::COLLECTION,
                EmailChange::COLLECTION,
                status::USERS,
                Authenticator::COLLECTION,
                RecoveryCodes::COLLECTION,
                FactorResets::COLLECTION,
                Enrolments::COLLECTION,
            ],
            DataKey::Passkey(_) => &[Passkey::COLLECTION],
            DataKey::ApiToken(_) => &[ApiToken::COLLECTION],
            DataKey::AppPassword(_) => &[AppPassword::COLLECTION],
            DataKey::Consent(_) => &[Consent::COLLECTION],
            DataKey::Invitation(_) => &[UserInvitation::COLLECTION],
            DataKey::Identity(_) => &[UpstreamIdentity::COLLECTION],
            DataKey::Use { .. } | DataKey::TokenKey(_) | DataKey::WrappingKey(_) | DataKey::Entry(_) => &[],
        }
    }
}

impl View {
    /// Describes a lookup for a newer value of `key` than this view has.
    pub fn newer_lookup(&self, key: DataKey) -> MissingData {
        let quorum = match key {
            DataKey::TokenKey(_) | DataKey::WrappingKey(_) => LookupQuorum::AtLeastOne,
            DataKey::Consent(_) => LookupQuorum::None, // The user can be asked again.
            _ => LookupQuorum::Reachable,
        };
        MissingData { seen: self.last_modified(&key), thing: key, of_all: false, quorum }
    }

    /// Asks for something that an authentic credential refers to. If this node has never received it, a peer must
    /// answer.
    pub(crate) fn reference_lookup(&self, key: DataKey) -> MissingData {
        let lookup = self.newer_lookup(key);
        if lookup.seen == Hlc::default() { lookup.with_quorum(LookupQuorum::AtLeastOne) } else { lookup }
    }

    /// Describes a lookup for newer data on a user's access to an app, so that a user who has just joined a group is
    /// not rejected.
    pub(crate) fn app_access_lookup(&self, user: &str, client: &str) -> MissingData {
        self.newer_lookup(DataKey::Use { user: user.to_owned(), client: client.to_owned() })
    }

    /// Returns true if this view has a newer value than the one that was known when peers were asked.
    pub fn has_newer(&self, lookup: &MissingData) -> bool {
        match &lookup.thing {
            DataKey::Client(_)
            | DataKey::User(_)
            | DataKey::Passkey(_)
            | DataKey::ApiToken(_)
            | DataKey::AppPassword(_)
            | DataKey::Use { .. }
            | DataKey::Consent(_)
            | DataKey::Invitation(_)
            | DataKey::Identity(_) => self.last_modified(&lookup.thing) > lookup.seen,
            DataKey::TokenKey(kid) => self.token_keys.contains_key(kid.as_str()),
            DataKey::WrappingKey(id) => self.wrapping.get(*id).is_some(),
            DataKey::Entry(id) => self.entries.contains(id),
        }
    }

    fn last_modified(&self, key: &DataKey) -> Hlc {
        let modified_at = |collection, id: &str| Some(self.cell(collection, id)?.last_modified());
        let latest = match key {
            DataKey::Client(id)
            | DataKey::User(id)
            | DataKey::Passkey(id)
            | DataKey::ApiToken(id)
            | DataKey::AppPassword(id)
            | DataKey::Consent(id)
            | DataKey::Invitation(id)
            | DataKey::Identity(id) => key.collections().iter().filter_map(|one| modified_at(*one, id)).max(),
            DataKey::Use { user, client } => {
                let groups = Membership::id_prefix(user);
                let groups = self.ids(Membership::COLLECTION, &groups).take_while(|id| id.starts_with(&groups));
                let denial = self.user(user).map(|user| AppDenial::id(user.sub, client));
                let rules = [
                    Some(self.last_modified(&DataKey::User(user.clone()))),
                    denial.and_then(|id| modified_at(AppDenial::COLLECTION, &id)),
                    modified_at(AppRule::COLLECTION, client),
                ];
                let passwords = AppPassword::cell_id(user, "");
                let passwords =
                    self.ids(AppPassword::COLLECTION, &passwords).take_while(|id| id.starts_with(&passwords));
                let passwords = passwords.map(|id| modified_at(AppPassword::COLLECTION, id));
                groups.map(|id| modified_at(Membership::COLLECTION, id)).chain(passwords).chain(rules).flatten().max()
            }
            DataKey::TokenKey(_) | DataKey::WrappingKey(_) | DataKey::Entry(_) => None,
        };
        latest.unwrap_or_default()
    }
}
