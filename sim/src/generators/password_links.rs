//! Generates steps in which an administrator creates password links, a user sets a password with them, and an
//! attacker uses stolen copies.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, partition_groups, step};
use crate::plan::action::*;
use crate::plan::{KeyedRng, Span, Step};

const OWNER: &str = "mia";
const ADMIN: &str = "ben";
/// The plan's name for the session of the administrator who makes the links.
const ADMIN_SESSION: &str = "b";
/// When a link is created that stays unused. Most other links have been used by then.
const UNUSED_LINK_AT_MS: u64 = 9_300;

/// In a fifth of all plans, a user sets passwords through links. In some of them, the links' creator is disabled or
/// deleted meanwhile, or the user is disabled.
pub(super) fn password_link_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(200) {
        return Vec::new();
    }
    let add = |user: &str, password: Option<&str>, admin| {
        AddUser { user: user.into(), password: password.map(Into::into), admin }.into()
    };
    let (password, name) = ("ben's password".to_owned(), Some(ADMIN_SESSION.to_owned()));
    let mut steps = vec![
        step(FIRST_STEP_MS, rng.at(1).below(nodes), add(OWNER, None, false)),
        step(FIRST_STEP_MS, rng.at(2).below(nodes), add(ADMIN, Some(&password), true)),
        step(FIRST_STEP_MS + 600, rng.at(3).below(nodes), Login { user: ADMIN.into(), password, name }.into()),
    ];
    steps.extend((0..rng.at(4).between(1, 4)).flat_map(|n| link_steps(rng.at(100 + n), n, nodes)));
    if rng.at(13).permille(600) {
        let last = Reset { link: "last".into(), user: OWNER.into(), session: ADMIN_SESSION.into() };
        steps.push(step(UNUSED_LINK_AT_MS, rng.at(14).below(nodes), last.into()));
    }
    let at_ms = |at: u64| rng.at(at).between(FIRST_STEP_MS + 2000, FAULT_PHASE_MS);
    let maker = || ADMIN.to_owned();
    let admin_removal = match rng.at(5).below(10) {
        0 | 1 => Some(DisableUser { user: maker() }.into()),
        2 => Some(DeleteUser { user: maker() }.into()),
        _ => None,
    };
    steps.extend(admin_removal.map(|action| step(at_ms(6), rng.at(7).below(nodes), action)));
    if rng.at(8).permille(200) {
        let (disable, enable) = (DisableUser { user: OWNER.into() }, EnableUser { user: OWNER.into() });
        let on = rng.at(9).below(nodes);
        steps.push(step(at_ms(10), on, disable.into()));
        steps.extend(rng.at(11).permille(500).then(|| step(at_ms(12), on, enable.into())));
    }
    steps
}

/// Creates, opens and uses a link. Some links are used concurrently on two nodes, and some are used again later.
fn link_steps(rng: KeyedRng, number: u64, nodes: u64) -> Vec<Step> {
    let (link, user, session) = (format!("l{number}"), OWNER.to_owned(), ADMIN_SESSION.to_owned());
    let at_ms = rng.at(0).between(FIRST_STEP_MS + 1000, FAULT_PHASE_MS - 2000);
    let on = |at: u64| rng.at(at).below(nodes);
    let create = match rng.at(1).permille(400) {
        true => Invite { link: link.clone(), user, session }.into(),
        false => Reset { link: link.clone(), user, session }.into(),
    };
    let open = || OpenLink { link: link.clone() }.into();
    let mut steps = vec![step(at_ms, on(2), create)];
    steps.extend((0..rng.at(3).below(3)).map(|n| step(at_ms + 300, on(10 + n), open())));
    if rng.at(4).permille(300) {
        return steps;
    }
    let user_session = format!("m{number}");
    let use_link = |password: &str, name: Option<&String>, factor| {
        let (link, password, name) = (link.clone(), format!("{password} {number}"), name.cloned());
        UseLink { link, password, name, factor }.into()
    };
    let first = on(5);
    steps.push(step(at_ms + 800, first, use_link("mia's password", Some(&user_session), rng.at(6).permille(500))));
    if rng.at(7).permille(350) {
        let split = Partition { groups: partition_groups(rng.at(8), nodes), lasts: Some(Span::from_ms(1000)) };
        steps.extend(rng.at(9).permille(600).then(|| step(at_ms + 600, 0, split.into())));
        let other = (first + 1 + rng.at(20).below(nodes - 1)) % nodes;
        steps.push(step(at_ms + 800, other, use_link("attacker's password", None, false)));
    }
    steps
        .extend(rng.at(21).permille(300).then(|| step(at_ms + 1900, on(22), use_link("late password", None, false))));
    let (code, client) = (format!("h{number}"), "app".to_owned());
    if rng.at(23).permille(300) {
        let authorize =
            Authorize { code: code.clone(), client, session: user_session.clone(), allows: true, offline: true };
        steps.push(step(at_ms + 1100, on(24), authorize.into()));
        steps.push(step(at_ms + 1300, on(25), Redeem::new(code).into()));
    }
    let factor = AddFactor { session: user_session };
    steps.extend(rng.at(26).permille(300).then(|| step(at_ms + 1500, on(27), factor.into())));
    steps
}
