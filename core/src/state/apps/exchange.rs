//! Rules for exchanging tokens (RFC 8693): what a client may get in place of a token that it received.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::config::MAX_ID_BYTES;
use crate::fault::Invalid;
use crate::state::text::{MAX_URI_BYTES, check_scope_token, check_text, check_text_list};
use crate::state::{Collection, CollectionValue, CrudCollection};

/// The maximum length of each list in a rule.
const MAX_ENTRIES: usize = 128;

/// A token exchange rule for one client. The rule's name is the client ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct ExchangeRule {
    /// The audiences for which exchanged tokens may be issued.
    #[n(0)]
    pub audience: BTreeSet<String>,
    /// The scopes that exchanged tokens may have.
    #[n(1)]
    pub scopes: BTreeSet<String>,
}

impl CollectionValue for ExchangeRule {
    const COLLECTION: Collection = Collection(21);
    const NAME: &'static str = "exchange_rules";

    fn check(&self) -> Result<(), Invalid> {
        check_text_list("audience", self.audience.iter(), MAX_ENTRIES, MAX_URI_BYTES)?;
        if self.audience.is_empty() || self.audience.iter().any(|audience| audience.trim().is_empty()) {
            return Err(Invalid::new("audience", "must list at least one service for which tokens may be issued"));
        }
        check_text_list("scopes", self.scopes.iter(), MAX_ENTRIES, MAX_ID_BYTES)?;
        self.scopes.iter().try_for_each(|scope| check_scope_token("scopes", scope))
    }
}

impl CrudCollection for ExchangeRule {
    const NOUN: &'static str = "exchange-rule";

    fn check_id(id: &str) -> Result<(), Invalid> {
        check_text("exchange-rule", id, MAX_ID_BYTES)?;
        if id.is_empty() { Err(Invalid::new("exchange-rule", "the name must be a client ID")) } else { Ok(()) }
    }

    fn sample(number: u64) -> ExchangeRule {
        let audience = format!("https://service-{number}.example");
        ExchangeRule { audience: [audience].into(), scopes: ["read".to_owned()].into() }
    }
}
