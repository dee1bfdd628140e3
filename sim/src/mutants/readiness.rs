//! Deliberate bugs (mutants) that break the availability guarantee of a node.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{BySeeds, ByTurmoilSeeds};
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("absence-ignored", Core(AbsenceIgnored), BySeeds(37))
        .effect("A member serves without its peers after a long absence.")
        .violates("manual: a member waits for its peers after a long absence"),
    mutant("restored-members-trusted", Core(RestoredMembersTrusted), BySeeds(1601))
        .effect("An expelled node confirms a database from before its expulsion.")
        .violates("manual: a node that is restored on a new machine waits for every member"),
    mutant("slow-transfer-counts-as-done", Core(SlowTransferCountsAsDone), BySeeds(541))
        .effect("A node serves while its first transfer is still in progress.")
        .violates("manual: a node that is catching up validates nothing"),
    mutant("compressed-cells-dropped", Core(CompressedCellsDropped), BySeeds(14))
        .effect("A node that catches up loses the cells that were sent in compressed form.")
        .violates("protocol: deltas"),
    mutant("short-stop-waits", Core(ShortStopWaits), BySeeds(431))
        .effect("A node waits for unreachable peers after every restart.")
        .violates("manual: a node serves without its peers after a short stop"),
    mutant("one-vote-outvotes", Core(OneVoteOutvotes), BySeeds(61))
        .effect("One wrong clock stops both nodes of a pair.")
        .violates("manual: in a tie, only a clock that has just booted or jumped yields"),
    mutant("clock-votes-never-expire", Core(ClockVotesNeverExpire), BySeeds(111))
        .effect("A node stays outvoted by peers that are switched off.")
        .violates("manual: clock votes expire"),
    mutant("stable-clock-distrusted", Core(StableClockDistrusted), BySeeds(31))
        .effect("A node without peers never trusts a corrected clock.")
        .violates("manual: a node trusts a clock that has been stable for a minute"),
    mutant("purge-mark-unchecked", Core(PurgeMarkUnchecked), BySeeds(21))
        .effect("A node is ready although its purge mark is in the future.")
        .violates("manual: a node recovers from a clock that was up to a day fast"),
    mutant("replay-floor-stays-ahead", Core(ReplayFloorStaysAhead), BySeeds(641))
        .effect("Nodes that shared a fast clock reject each other after the correction.")
        .violates("manual: nodes recover from wrong clocks without a restart"),
    mutant("silent-address-blocks-host", Core(SilentAddressBlocksHost), ByTurmoilSeeds(311))
        .effect("One unresponsive address blocks all addresses of a host.")
        .violates("RFC 8305, section 5"),
];
