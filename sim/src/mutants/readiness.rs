//! Mutants that break the availability guarantee of a node.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{BySeeds, ByTurmoilSeeds};
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("absence-ignored", Core(AbsenceIgnored), BySeeds(37))
        .does("A member serves without its peers after a long absence.")
        .breaks("manual: a member waits for its peers after a long absence"),
    bug("restored-members-trusted", Core(RestoredMembersTrusted), BySeeds(1601))
        .does("An expelled node confirms a database from before its expulsion.")
        .breaks("manual: a node that is restored on a new machine waits for every member"),
    bug("slow-transfer-counts-as-done", Core(SlowTransferCountsAsDone), BySeeds(541))
        .does("A node serves while its first transfer is still in progress.")
        .breaks("manual: a node that is catching up validates nothing"),
    bug("compressed-cells-dropped", Core(CompressedCellsDropped), BySeeds(1))
        .does("A node that catches up loses the cells that were sent in compressed form.")
        .breaks("protocol: deltas"),
    bug("short-stop-waits", Core(ShortStopWaits), BySeeds(431))
        .does("A node waits for unreachable peers after every restart.")
        .breaks("manual: a node serves without its peers after a short stop"),
    bug("one-vote-outvotes", Core(OneVoteOutvotes), BySeeds(61))
        .does("One wrong clock stops both nodes of a pair.")
        .breaks("manual: in a tie, only a clock that has just booted or jumped yields"),
    bug("clock-votes-never-expire", Core(ClockVotesNeverExpire), BySeeds(111))
        .does("A node stays outvoted by peers that are switched off.")
        .breaks("manual: clock votes expire"),
    bug("stable-clock-distrusted", Core(StableClockDistrusted), BySeeds(31))
        .does("A node without peers never trusts a corrected clock.")
        .breaks("manual: a node trusts a clock that has been stable for a minute"),
    bug("purge-mark-unchecked", Core(PurgeMarkUnchecked), BySeeds(21))
        .does("A node is ready although its purge mark is in the future.")
        .breaks("manual: a node recovers from a clock that was up to a day fast"),
    bug("replay-floor-stays-ahead", Core(ReplayFloorStaysAhead), BySeeds(641))
        .does("Nodes that shared a fast clock reject each other after the correction.")
        .breaks("manual: nodes recover from wrong clocks without a restart"),
    bug("silent-address-blocks-host", Core(SilentAddressBlocksHost), ByTurmoilSeeds(311))
        .does("One unresponsive address blocks all addresses of a host.")
        .breaks("RFC 8305, section 5"),
];
