//! Deliberate bugs (mutants) that leave a grant valid after its revocation, or confirm an incomplete database.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::BySeeds;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("withdrawn-key-refreshes", Core(WithdrawnKeyRefreshes), BySeeds(258))
        .effect("A refresh token stays valid after the key that signed it is withdrawn.")
        .violates("manual: withdrawing a key invalidates all tokens that it signed"),
    mutant("spent-code-not-revoked", Core(SpentCodeNotRevoked), BySeeds(153))
        .effect("A code that its issuing node reports as spent is rejected, but its tokens are not revoked.")
        .violates("manual: a second redemption revokes the grant"),
    mutant("confirmed-without-revocations", Core(ConfirmedWithoutRevocations), BySeeds(48))
        .effect("A peer confirms a lost or restored database that still lacks the peer's revocations.")
        .violates("manual: a database is confirmed only with all of a peer's data"),
];
