//! People of a drawn plan who set their passwords by links, the administrator who makes these links, and a thief who
//! has copies of them.

use super::draw::{FIRST_MS, STORM_MS, groups, step};
use super::verb::*;
use super::{KeyedRng, Span, Step};

const OWNER: &str = "mia";
const MAKER: &str = "ben";
/// The plan's name for the session of the administrator who makes the links.
const MAKERS: &str = "b";
/// The time at which a link is made that nobody uses. Most other links were used by then.
const UNUSED_MS: u64 = 9_300;

/// In a fifth of all plans, people set passwords by links. Meanwhile, some of the administrators who made the links are
/// disabled or deleted, and some of the invited people are disabled.
pub(super) fn invited(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    if !chance.permille(200) {
        return Vec::new();
    }
    let add = |user: &str, password: Option<&str>, admin| {
        AddUser { user: user.into(), password: password.map(Into::into), admin }.into()
    };
    let (password, name) = ("ben's password".to_owned(), Some(MAKERS.to_owned()));
    let mut steps = vec![
        step(FIRST_MS, chance.at(1).below(nodes), add(OWNER, None, false)),
        step(FIRST_MS, chance.at(2).below(nodes), add(MAKER, Some(&password), true)),
        step(FIRST_MS + 600, chance.at(3).below(nodes), Login { user: MAKER.into(), password, name }.into()),
    ];
    steps.extend((0..chance.at(4).between(1, 4)).flat_map(|n| link(chance.at(100 + n), n, nodes)));
    if chance.at(13).permille(600) {
        let last = Reset { link: "last".into(), user: OWNER.into(), session: MAKERS.into() };
        steps.push(step(UNUSED_MS, chance.at(14).below(nodes), last.into()));
    }
    let at_ms = |at: u64| chance.at(at).between(FIRST_MS + 2000, STORM_MS);
    let maker = || MAKER.to_owned();
    let falls = match chance.at(5).below(10) {
        0 | 1 => Some(DisableUser { user: maker() }.into()),
        2 => Some(DeleteUser { user: maker() }.into()),
        _ => None,
    };
    steps.extend(falls.map(|verb| step(at_ms(6), chance.at(7).below(nodes), verb)));
    if chance.at(8).permille(200) {
        let (disable, enable) = (DisableUser { user: OWNER.into() }, EnableUser { user: OWNER.into() });
        let on = chance.at(9).below(nodes);
        steps.push(step(at_ms(10), on, disable.into()));
        steps.extend(chance.at(11).permille(500).then(|| step(at_ms(12), on, enable.into())));
    }
    steps
}

/// Makes a link, opens it and uses it. Some links are used by two people at the same time, on nodes that have not
/// learned of each other's use, and some are used again later.
fn link(draw: KeyedRng, number: u64, nodes: u64) -> Vec<Step> {
    let (link, user, session) = (format!("l{number}"), OWNER.to_owned(), MAKERS.to_owned());
    let at_ms = draw.at(0).between(FIRST_MS + 1000, STORM_MS - 2000);
    let on = |at: u64| draw.at(at).below(nodes);
    let made = match draw.at(1).permille(400) {
        true => Invite { link: link.clone(), user, session }.into(),
        false => Reset { link: link.clone(), user, session }.into(),
    };
    let open = || OpenLink { link: link.clone() }.into();
    let mut steps = vec![step(at_ms, on(2), made)];
    steps.extend((0..draw.at(3).below(3)).map(|n| step(at_ms + 300, on(10 + n), open())));
    if draw.at(4).permille(300) {
        return steps;
    }
    let own = format!("m{number}");
    let by = |password: &str, name: Option<&String>, factor| {
        let (link, password, name) = (link.clone(), format!("{password} {number}"), name.cloned());
        UseLink { link, password, name, factor }.into()
    };
    let first = on(5);
    steps.push(step(at_ms + 800, first, by("mia's password", Some(&own), draw.at(6).permille(500))));
    if draw.at(7).permille(350) {
        let split = Partition { groups: groups(draw.at(8), nodes), lasts: Some(Span::of_ms(1000)) };
        steps.extend(draw.at(9).permille(600).then(|| step(at_ms + 600, 0, split.into())));
        let other = (first + 1 + draw.at(20).below(nodes - 1)) % nodes;
        steps.push(step(at_ms + 800, other, by("attacker's password", None, false)));
    }
    steps.extend(draw.at(21).permille(300).then(|| step(at_ms + 1900, on(22), by("late password", None, false))));
    let (code, client) = (format!("h{number}"), "app".to_owned());
    if draw.at(23).permille(300) {
        let authorize = Authorize { code: code.clone(), client, session: own.clone(), allows: true, offline: true };
        steps.push(step(at_ms + 1100, on(24), authorize.into()));
        steps.push(step(at_ms + 1300, on(25), Redeem { code }.into()));
    }
    let factor = AddFactor { session: own };
    steps.extend(draw.at(26).permille(300).then(|| step(at_ms + 1500, on(27), factor.into())));
    steps
}
