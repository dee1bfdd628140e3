//! People of a drawn plan who sign in at an app or approve or deny a device, the requests of the app and the device,
//! and a thief of codes and tokens.

use super::draw::{FIRST_MS, STORM_MS, step};
use super::verb::*;
use super::{KeyedRng, Step};

/// How often a public client refreshes its tokens.
const REFRESHES: u64 = 6;

fn login(session: &str) -> Verb {
    Login { user: "alice".into(), password: "alice123".into(), name: Some(session.to_owned()) }.into()
}

/// In a third of all plans, people sign in at an app. Some codes are redeemed on two nodes at the same time, as if they
/// were stolen. Some people sign out soon, or withdraw their consent.
pub(super) fn apps(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    if !chance.permille(333) {
        return Vec::new();
    }
    let auth = if chance.at(3).permille(300) { Auth::None } else { Auth::ClientSecretBasic };
    let (app, asks) = (auth != Auth::None, chance.at(4).permille(300));
    let hears = chance.at(5).permille(300);
    let create = CreateClient { client: "app".into(), auth, app, asks, hears, ..CreateClient::default() };
    let first = step(FIRST_MS, chance.at(1).below(nodes), create.into());
    let visits = (0..chance.at(2).between(1, 4)).flat_map(|n| visit(chance.at(100 + n), n, nodes, auth, asks));
    std::iter::once(first).chain(visits).chain(shut_out(chance.at(6), nodes)).collect()
}

/// In some plans with an app, an operator shuts alice or everybody out of the app. Sometimes this is undone on another
/// node.
fn shut_out(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    if !chance.permille(250) {
        return Vec::new();
    }
    let (client, user) = ("app".to_owned(), "alice".to_owned());
    let (shut, open) = match chance.at(1).permille(500) {
        true => {
            let deny = DenyApp { client: client.clone(), user: user.clone() };
            (deny.into(), AllowApp { client, user }.into())
        }
        false => {
            let nobody = RestrictApp { client: client.clone(), groups: Some(Vec::new()) };
            (nobody.into(), RestrictApp { client, groups: None }.into())
        }
    };
    let at_ms = chance.at(2).between(FIRST_MS + 500, STORM_MS - 1000);
    let reopened = chance.at(3).permille(250).then(|| step(at_ms + 800, chance.at(4).below(nodes), open));
    std::iter::once(step(at_ms, chance.at(5).below(nodes), shut)).chain(reopened).collect()
}

/// A person signs in and goes to the app. Perhaps they withdraw their consent later, or sign out.
fn visit(draw: KeyedRng, number: u64, nodes: u64, auth: Auth, asks: bool) -> Vec<Step> {
    let (session, code, client) = (format!("q{number}"), format!("k{number}"), "app".to_owned());
    let at_ms = draw.at(0).between(FIRST_MS + 500, STORM_MS - 1500);
    let redeem = |on: u64| step(at_ms + 1000, on % nodes, Redeem { code: code.clone() }.into());
    let on = draw.at(2).below(nodes);
    let authorize = Authorize {
        code: code.clone(),
        client: client.clone(),
        session: session.clone(),
        allows: asks && draw.at(20).permille(700),
        offline: draw.at(21).permille(300),
    };
    let mut steps = vec![
        step(at_ms, draw.at(1).below(nodes), login(&session)),
        step(at_ms + 500, on, authorize.into()),
        redeem(on),
    ];
    steps.extend(draw.at(3).permille(400).then(|| redeem(on + 1)));
    if auth == Auth::None {
        // Each refresh token of a public client works once. Some tokens are also used by a thief, and some answers get lost.
        let has_thief = draw.at(6).permille(500);
        steps.extend((0..REFRESHES).map(|n| {
            let stolen = has_thief && n % 2 == 1;
            let lost = !stolen && draw.at(30 + n).permille(200);
            let verb = Refresh { code: code.clone(), stolen, lost }.into();
            step(at_ms + 1200 + 150 * n, draw.at(10 + n).below(nodes), verb)
        }));
    }
    let take_back = TakeBack { client, session: session.clone() }.into();
    let takes_back = asks && draw.at(22).permille(300);
    steps.extend(takes_back.then(|| step(at_ms + 1400, draw.at(23).below(nodes), take_back)));
    let logout = Logout { session }.into();
    steps.extend(draw.at(4).permille(300).then(|| step(at_ms + 1500, draw.at(5).below(nodes), logout)));
    steps
}

/// In some plans a person answers a device's authorization request. Some refuse, and some answer on two nodes at a
/// time.
pub(super) fn devices(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    if !chance.permille(150) {
        return Vec::new();
    }
    let auth = if chance.at(1).permille(500) { Auth::None } else { Auth::ClientSecretBasic };
    let create = CreateClient { client: "tv".into(), auth, devices: true, ..CreateClient::default() };
    let first = step(FIRST_MS, chance.at(2).below(nodes), create.into());
    let one = |n: u64| {
        let draw = chance.at(100 + n);
        let (session, device) = (format!("e{n}"), format!("d{n}"));
        let at_ms = draw.at(0).between(FIRST_MS + 500, STORM_MS - 2000);
        let node = |at: u64| draw.at(at).below(nodes);
        let begin = Device { device: device.clone(), client: "tv".into() }.into();
        let answer = |refuses| {
            let (device, session) = (device.clone(), session.clone());
            AnswerDevice { device, session, refuses }.into()
        };
        let poll = || PollDevice { device: device.clone() }.into();
        let mut steps = vec![
            step(at_ms, node(1), login(&session)),
            step(at_ms, node(2), begin),
            step(at_ms + 500, node(3), answer(draw.at(4).permille(300))),
            step(at_ms + 900, node(5), poll()),
            step(at_ms + 1900, node(6), poll()),
        ];
        steps.extend(draw.at(7).permille(300).then(|| step(at_ms + 500, node(8), answer(false))));
        steps
    };
    std::iter::once(first).chain((0..chance.at(3).between(1, 2)).flat_map(one)).collect()
}
