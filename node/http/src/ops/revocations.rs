//! Reports revocations that were announced to this node, but whose changes have not arrived. The node is ready, but
//! returns 503 for the affected credentials.

use std::collections::BTreeSet;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::state::{EntryId, EntryKind, NOTICE_TTL, RevocationNotice, View};
use symbolon_core::time::Wall;

use crate::app::App;

/// Most transfers end within this time.
const GRACE_PERIOD: Duration = Duration::from_secs(60);
/// Bounds the cost of a readiness probe after a mass revocation. The IDs are hashes, so these are a random sample.
const MAX_EXAMINED_NOTICES: usize = 2_000;

const REVOCATION_PENDING: Alarm = Alarm::per_node("revocation_pending", || {
    Message::new("revocation_pending", "an announced revocation has not arrived: see `symbolon status`", &[])
});

pub(super) fn causes(app: &App, view: &View) -> Vec<AlarmCause> {
    let describe = |node: NodeId| {
        let name = view.nodes.get(&node).map_or_else(|| node.to_string(), |record| record.name.to_string());
        REVOCATION_PENDING.cause(Message::new(
            "revocation_pending_from",
            "a revocation from {node} has not arrived, so the affected credentials get 503 for up to an hour: check \
             the connection, or repeat the revocation if that node was lost",
            &[&name],
        ))
    };
    overdue_authors(view, app.now()).into_iter().map(describe).collect()
}

fn overdue_authors(view: &View, now: Wall) -> BTreeSet<NodeId> {
    let [first, last] = [0, u8::MAX].map(|byte| EntryId::new(EntryKind::REVOCATION_NOTICE, [byte; 16]));
    let entries = view.entries.range(first..=last).take(MAX_EXAMINED_NOTICES);
    let overdue = entries.filter(|(_, expiry)| now < *expiry && *expiry <= now.after(NOTICE_TTL - GRACE_PERIOD));

    let notices = overdue.filter_map(|(id, _)| RevocationNotice::read(view.entries.get(id)?));
    notices.filter(|notice| !view.cells.vector().knows(notice.dot)).map(|notice| notice.dot.replica.node).collect()
}
