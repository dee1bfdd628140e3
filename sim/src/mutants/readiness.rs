//! Deliberate bugs (mutants) that break the availability guarantee of a node.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{BySeeds, ByTurmoilSeeds};
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry("absence-ignored", Core(AbsenceIgnored), BySeeds(37))
        .with_description("A member serves without its peers after a long absence.")
        .violates("manual: a member waits for its peers after a long absence"),
    mutant_entry("restored-members-trusted", Core(RestoredMembersTrusted), BySeeds(1601))
        .with_description("An expelled node confirms a database from before its expulsion.")
        .violates("manual: a node that is restored on a new machine waits for every member"),
    mutant_entry("slow-transfer-counts-as-done", Core(SlowTransferCountsAsDone), BySeeds(541))
        .with_description("A node serves while its first transfer is still in progress.")
        .violates("manual: a node that is catching up validates nothing"),
    mutant_entry("compressed-cells-dropped", Core(CompressedCellsDropped), BySeeds(1))
        .with_description("A node that catches up loses the cells that were sent in compressed form.")
        .violates("protocol: deltas"),
    mutant_entry("short-stop-waits", Core(ShortStopWaits), BySeeds(431))
        .with_description("A node waits for unreachable peers after every restart.")
        .violates("manual: a node serves without its peers after a short stop"),
    mutant_entry("one-vote-outvotes", Core(OneVoteOutvotes), BySeeds(61))
        .with_description("One wrong clock stops both nodes of a pair.")
        .violates("manual: in a tie, only a clock that has just booted or jumped yields"),
    mutant_entry("clock-votes-never-expire", Core(ClockVotesNeverExpire), BySeeds(111))
        .with_description("A node stays outvoted by peers that are switched off.")
        .violates("manual: clock votes expire"),
    mutant_entry("stable-clock-distrusted", Core(StableClockDistrusted), BySeeds(31))
        .with_description("A node without peers never trusts a corrected clock.")
        .violates("manual: a node trusts a clock that has been stable for a minute"),
    mutant_entry("purge-mark-unchecked", Core(PurgeMarkUnchecked), BySeeds(21))
        .with_description("A node is ready although its purge mark is in the future.")
        .violates("manual: a node recovers from a clock that was up to a day fast"),
    mutant_entry("replay-floor-stays-ahead", Core(ReplayFloorStaysAhead), BySeeds(641))
        .with_description("Nodes that shared a fast clock reject each other after the correction.")
        .violates("manual: nodes recover from wrong clocks without a restart"),
    mutant_entry("silent-address-blocks-host", Core(SilentAddressBlocksHost), ByTurmoilSeeds(311))
        .with_description("One unresponsive address blocks all addresses of a host.")
        .violates("RFC 8305, section 5"),
];
