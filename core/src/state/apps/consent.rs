//! Stores the consents that users have given to clients, in one cell per user and client.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::fault::Invalid;
use crate::state::text::{MAX_URI_BYTES, check_text, check_text_list};
use crate::state::{
    Collection, CollectionValue, KnownWrites, Requirements, Revocable, RevocationMark, RevocationStamp, StatusMark,
    Sub, Validity, View,
};
use crate::time::Wall;

/// Separates user and client in the id of a consent. No login name contains this character.
const SEPARATOR: char = '\u{1f}';
/// The most entries in each set. Beyond it, the user is asked again each time.
const MAX_ENTRIES: usize = 256;

/// Everything that a user allowed a client, as the consent pages showed it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Consent {
    /// Scopes.
    #[n(0)]
    pub scopes: BTreeSet<String>,
    /// Claims that were asked for by name.
    #[n(1)]
    pub claims: BTreeSet<String>,
    /// Resources.
    #[n(2)]
    pub resources: BTreeSet<String>,
    /// The redirect targets that the user approved.
    #[n(3)]
    pub addresses: BTreeSet<String>,
    /// The stamp for [`RevocationMark::of_access`], as text.
    #[n(4)]
    pub known: String,
    /// When it was given last.
    #[n(5)]
    pub given: Wall,
    /// The user who gave the consent.
    #[n(6)]
    pub sub: Option<Sub>,
    /// The known writes of the status cells for the same subjects as `known`. Older builds omit them.
    #[n(7)]
    pub marks: Option<Vec<KnownWrites>>,
    /// The name to list for an MCP client, which has no stored profile.
    #[n(90)]
    pub client_name: Option<String>,
}

impl Consent {
    /// The id of the cell of this user and this client.
    pub fn id(user: &str, client: &str) -> String {
        format!("{user}{SEPARATOR}{client}")
    }

    /// The common prefix of a user's consent IDs.
    pub(crate) fn id_prefix(user: &str) -> String {
        format!("{user}{SEPARATOR}")
    }

    /// Splits a cell ID into the user and the client.
    pub fn parse(id: &str) -> Option<(&str, &str)> {
        id.split_once(SEPARATOR)
    }

    /// Returns true if everything that this request asks for was allowed before.
    pub fn covers(&self, requested: &Consent) -> bool {
        let sets = |consent: &Consent| {
            let Consent { scopes, claims, resources, addresses, .. } = consent.clone();
            [scopes, claims, resources, addresses]
        };
        sets(requested).iter().zip(&sets(self)).all(|(requested, allowed)| requested.is_subset(allowed))
    }

    /// This consent, combined with what the user allowed before.
    pub(crate) fn merged_with(mut self, before: Option<&Consent>) -> Consent {
        let Some(before) = before else { return self };
        self.scopes.extend(before.scopes.iter().cloned());
        self.claims.extend(before.claims.iter().cloned());
        self.resources.extend(before.resources.iter().cloned());
        self.addresses.extend(before.addresses.iter().cloned());
        self
    }
}

/// A consent with its user's key and its client.
impl Revocable for (&str, &str, &Consent) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (user, client, consent) = *self;
        let marks = StatusMark::of_access(user, client);
        match &consent.marks {
            Some(known) => require.unchanged_statuses(&marks, known)?,
            // An older build recorded no marks, so only timestamps can order its consent and a revocation.
            None => require.no_status_change_since(&marks, consent.given)?,
        }
        let stamp = RevocationStamp::from_text(&consent.known);
        require.unrevoked_since_stored(&RevocationMark::of_access(user, client), &stamp, consent.given)?;
        // The app's status records its deletion. Timestamps would reject a consent from a node with a slower clock.
        match consent.marks.as_ref() {
            Some(_) => Ok(()),
            None => require.app_older_than(client, consent.given),
        }
    }
}

impl View {
    /// What a user allowed a client, unless the consent has ended.
    pub fn consent(&self, user: &str, client: &str) -> Option<&Consent> {
        let consent = self.of_user::<Consent>(user, &Consent::id(user, client))?;
        self.recorded_validity(&(user, client, consent), self.read.wall).ok().map(|()| consent)
    }

    /// All consents of a user by client, including those that have ended.
    pub fn consents<'a>(&'a self, user: &'a str) -> impl Iterator<Item = (&'a str, &'a Consent)> + use<'a> {
        let prefix = Consent::id_prefix(user);
        let own = self.ids(Consent::COLLECTION, &prefix).take_while(move |id| id.starts_with(&prefix));
        own.filter_map(|id| Some((Consent::parse(id)?.1, self.of_user::<Consent>(user, id)?)))
    }
}

impl CollectionValue for Consent {
    const COLLECTION: Collection = Collection(18);
    const NAME: &'static str = "consents";

    fn person(&self) -> Option<Sub> {
        self.sub
    }

    fn check(&self) -> Result<(), Invalid> {
        let Consent { scopes, claims, resources, addresses, known, .. } = self;
        for (field, texts) in
            [("scopes", scopes), ("claims", claims), ("resources", resources), ("addresses", addresses)]
        {
            check_text_list(field, texts.iter(), MAX_ENTRIES, MAX_URI_BYTES)?;
        }
        check_text("client_name", self.client_name.as_deref().unwrap_or_default(), 2 * MAX_URI_BYTES)?;
        check_text("known", known, 16 << 10)
    }
}
