//! Deliberate bugs (mutants) in the SQLite store, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::ByTurmoilSeeds;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("sqlite-keeps-first-entry", Core(SqliteKeepsFirstEntry), ByTurmoilSeeds(283))
        .effect("SQLite does not store an update of a revocation.")
        .violates("guarantee: a node that has received a revocation never accepts that credential again"),
    mutant("audit-search-reads-only-subject", Core(AuditSearchReadsOnlySubject), ByTurmoilSeeds(1054))
        .effect("A search of the audit log by user finds only entries whose subject is the user's name.")
        .violates("manual: a search by user finds everything by or about that user"),
    mutant("row-damage-unrecognized", Core(RowDamageUnrecognized), ByTurmoilSeeds(283))
        .effect("A row of the wrong type stops the node instead of starting recovery.")
        .violates("manual: a damaged database is set aside"),
    mutant("row-checksum-ignored", Core(RowChecksumIgnored), ByTurmoilSeeds(70))
        .effect("A node starts although a row outside the digest is changed or missing.")
        .violates("manual: a damaged database is set aside"),
    mutant("audit-entry-not-sent", Core(AuditEntryNotSent), ByTurmoilSeeds(0))
        .effect("A change counts as replicated without its audit entry.")
        .violates("guarantee: every change can be traced to its author"),
    mutant("lost-audit-log-not-repaired", Core(LostAuditLogNotRepaired), ByTurmoilSeeds(148))
        .effect("A node that lost its database does not receive the earlier audit entries.")
        .violates("guarantee: every change can be traced to its author"),
];
