//! Reports an unfinished replacement of the cluster key.

use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::state::View;

use crate::app::App;
use crate::node_name::name_or_id;

const CLUSTER_KEY_MISMATCH: Alarm = Alarm::cluster_wide("cluster_key_mismatch", || {
    Message::new("cluster_key_mismatch", "the members trust different cluster keys: see `symbolon status`", &[])
});

pub(super) fn causes(_: &App, view: &View) -> Vec<AlarmCause> {
    let describe = |node| {
        Message::new(
            "member_has_other_cluster_key",
            "{node} trusts another cluster key than {own}: run `symbolon node rotate-key --existing` on the host of \
             each member that still has the old key",
            &[&name_or_id(view, node), &view.identity.name],
        )
    };
    view.members_with_other_cluster_key().map(|node| CLUSTER_KEY_MISMATCH.cause(describe(node))).collect()
}
