//! Mutants of the SQLite store.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::ByTurmoilSeeds;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("sqlite-keeps-first-entry", Core(SqliteKeepsFirstEntry), ByTurmoilSeeds(283))
        .does("SQLite does not store an update of a revocation.")
        .breaks("guarantee: a node that has received a revocation never accepts that credential again"),
    bug("audit-search-reads-only-subject", Core(AuditSearchReadsOnlySubject), ByTurmoilSeeds(1054))
        .does("A search of the audit log by user finds only entries whose subject is the user's name.")
        .breaks("manual: a search by user finds everything by or about that user"),
    bug("row-damage-unrecognized", Core(RowDamageUnrecognized), ByTurmoilSeeds(283))
        .does("A row of the wrong type stops the node instead of starting recovery.")
        .breaks("manual: a damaged database is set aside"),
    bug("row-checksum-ignored", Core(RowChecksumIgnored), ByTurmoilSeeds(70))
        .does("A node starts although a row outside the digest is changed or missing.")
        .breaks("manual: a damaged database is set aside"),
    bug("audit-entry-not-sent", Core(AuditEntryNotSent), ByTurmoilSeeds(0))
        .does("A change counts as replicated without its audit entry.")
        .breaks("guarantee: every change can be traced to its author"),
    bug("lost-audit-log-not-repaired", Core(LostAuditLogNotRepaired), ByTurmoilSeeds(148))
        .does("A node that lost its database does not receive the earlier audit entries.")
        .breaks("guarantee: every change can be traced to its author"),
];
