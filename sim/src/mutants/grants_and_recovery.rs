//! Mutants that leave a grant valid after its revocation, or confirm an incomplete database.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::BySeeds;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("withdrawn-key-refreshes", Core(WithdrawnKeyRefreshes), BySeeds(258))
        .does("A refresh token stays valid after the key that signed it is withdrawn.")
        .breaks("manual: withdrawing a key invalidates all tokens that it signed"),
    bug("spent-code-not-revoked", Core(SpentCodeNotRevoked), BySeeds(153))
        .does("A code that its issuing node reports as spent is rejected, but its tokens are not revoked.")
        .breaks("manual: a second redemption revokes the grant"),
    bug("confirmed-without-revocations", Core(ConfirmedWithoutRevocations), BySeeds(48))
        .does("A peer confirms a lost or restored database that still lacks the peer's revocations.")
        .breaks("manual: a database is confirmed only with all of a peer's data"),
];
