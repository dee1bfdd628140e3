//! Generates disasters: a user of the users file is revoked, and then nodes lose their databases or are restored from
//! older backups, often while the peers that know of the revocation are down.

use super::draw::{FIRST_MS, step};
use super::verb::*;
use super::{KeyedRng, Span, Step};
use crate::worlds::simulated::{FILE_PASSWORD, FILE_USER};

/// The label of this generator's random draws.
const DISASTERS: u64 = 70;
/// The share of plans with a disaster.
const PERMILLE: u64 = 150;
const BACKUP: &str = "nightly";

/// The steps of at most one disaster.
pub(super) fn disasters(seed: u64, nodes: u64) -> Vec<Step> {
    let chance = KeyedRng::of(seed, DISASTERS);
    if !chance.permille(PERMILLE) {
        return Vec::new();
    }
    let victim = chance.at(1).below(nodes);
    let backup_ms = chance.at(2).between(FIRST_MS + 1000, 2500);
    let revoked_ms = backup_ms + chance.at(3).between(100, 1000);
    let disaster_ms = revoked_ms + chance.at(4).between(300, 3000);
    let (user, password) = (FILE_USER.to_owned(), FILE_PASSWORD.to_owned());
    let login = Login { user: user.clone(), password, name: Some("file-session".into()) };
    let revocation = match chance.at(5).below(4) {
        0 | 1 => DeleteUser { user }.into(),
        2 => SetPassword { user, password: "changed password".into() }.into(),
        _ => DisableUser { user }.into(),
    };
    let mut steps = vec![
        step(backup_ms - 200, victim, login.clone().into()),
        step(revoked_ms, chance.at(6).below(nodes), revocation),
        step(disaster_ms + chance.at(7).between(600, 3000), victim, login.into()),
    ];
    // What happens to the peers: all are down, all lose their data too, or each has a fate of its own.
    let extent = chance.at(8).below(4);
    for node in 0..nodes {
        let draw = chance.at(100 + node);
        let fate = if extent < 2 { extent } else { draw.at(0).below(3) };
        if node == victim || fate == 1 {
            steps.extend(data_loss(draw, node, backup_ms, disaster_ms));
        } else if fate == 0 {
            let lasts = Some(Span::of_ms(draw.at(1).between(1500, 5000)));
            steps.push(step(disaster_ms - 1, node, Kill { yes: Yes, lasts }.into()));
        }
    }
    if chance.at(9).permille(400) {
        let accept_ms = disaster_ms + chance.at(10).between(800, 3000);
        steps.push(step(accept_ms, victim, AcceptDatabase { yes: Yes }.into()));
    }
    steps
}

/// The database of a node is lost, damaged or restored.
fn data_loss(draw: KeyedRng, node: u64, backup_ms: u64, at_ms: u64) -> Vec<Step> {
    let lasts = Some(Span::of_ms(draw.at(2).between(0, 500)));
    match draw.at(3).below(4) {
        0 => vec![step(at_ms, node, LoseDisk { yes: Yes, lasts }.into())],
        1 => vec![step(at_ms, node, TearDisk { yes: Yes, lasts }.into())],
        _ => vec![
            step(backup_ms, node, Backup { backup: BACKUP.into() }.into()),
            step(at_ms, node, Restore { backup: BACKUP.into(), lasts }.into()),
        ],
    }
}
