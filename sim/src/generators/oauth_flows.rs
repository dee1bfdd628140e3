//! Generates authorization code and device flows, including an attacker who steals codes and tokens.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, step};
use crate::plan::action::*;
use crate::plan::{KeyedRng, Step};

/// How often a public client refreshes its tokens.
const REFRESHES: u64 = 6;

fn login(session: &str) -> StepAction {
    Login { user: "alice".into(), password: "alice123".into(), name: Some(session.to_owned()) }.into()
}

/// In a third of all plans, users sign in to an app. Some codes are redeemed on two nodes concurrently, as if stolen.
/// Some users soon sign out or revoke their consent.
pub(super) fn generate_code_flows(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(333) {
        return Vec::new();
    }
    let auth = if rng.at(3).permille(300) { Auth::None } else { Auth::ClientSecretBasic };
    let (app, asks) = (auth != Auth::None, rng.at(4).permille(300));
    let hears = rng.at(5).permille(300);
    let create = CreateClient { client: "app".into(), auth, app, asks, hears, ..CreateClient::default() };
    let first = step(FIRST_STEP_MS, rng.at(1).below(nodes), create.into());
    let visits = (0..rng.at(2).between(1, 4)).flat_map(|n| code_flow(rng.at(100 + n), n, nodes, auth, asks));
    std::iter::once(first).chain(visits).chain(access_denial_steps(rng.at(6), nodes)).collect()
}

/// In some plans with an app, an operator blocks alice or all users from it. Sometimes access is restored later, on a
/// random node.
fn access_denial_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(250) {
        return Vec::new();
    }
    let (client, user) = ("app".to_owned(), "alice".to_owned());
    let (block, unblock) = match rng.at(1).permille(500) {
        true => {
            let deny = DenyApp { client: client.clone(), user: user.clone() };
            (deny.into(), AllowApp { client, user }.into())
        }
        false => {
            let nobody = RestrictApp { client: client.clone(), groups: Some(Vec::new()) };
            (nobody.into(), RestrictApp { client, groups: None }.into())
        }
    };
    let at_ms = rng.at(2).between(FIRST_STEP_MS + 500, FAULT_PHASE_MS - 1000);
    let reopened = rng.at(3).permille(250).then(|| step(at_ms + 800, rng.at(4).below(nodes), unblock));
    std::iter::once(step(at_ms, rng.at(5).below(nodes), block)).chain(reopened).collect()
}

/// A user signs in and authorizes the app, and may later revoke consent or sign out.
fn code_flow(rng: KeyedRng, number: u64, nodes: u64, auth: Auth, asks: bool) -> Vec<Step> {
    let (session, code, client) = (format!("q{number}"), format!("k{number}"), "app".to_owned());
    let at_ms = rng.at(0).between(FIRST_STEP_MS + 500, FAULT_PHASE_MS - 1500);
    let redeem = |on: u64| step(at_ms + 1000, on % nodes, Redeem::new(code.clone()).into());
    let on = rng.at(2).below(nodes);
    let authorize = Authorize {
        code: code.clone(),
        client: client.clone(),
        session: session.clone(),
        allows: asks && rng.at(20).permille(700),
        offline: rng.at(21).permille(300),
    };
    let mut steps = vec![
        step(at_ms, rng.at(1).below(nodes), login(&session)),
        step(at_ms + 500, on, authorize.into()),
        redeem(on),
    ];
    steps.extend(rng.at(3).permille(400).then(|| redeem(on + 1)));
    if auth == Auth::None {
        // Each refresh token of a public client works once. Some tokens are also used by a thief, and some answers get lost.
        let has_thief = rng.at(6).permille(500);
        steps.extend((0..REFRESHES).map(|n| {
            let stolen = has_thief && n % 2 == 1;
            let lost = !stolen && rng.at(30 + n).permille(200);
            let action = Refresh { code: code.clone(), stolen, lost, token: None }.into();
            step(at_ms + 1200 + 150 * n, rng.at(10 + n).below(nodes), action)
        }));
    }
    let revoke = TakeBack { client, session: session.clone() }.into();
    let revokes = asks && rng.at(22).permille(300);
    steps.extend(revokes.then(|| step(at_ms + 1400, rng.at(23).below(nodes), revoke)));
    let logout = Logout { session }.into();
    steps.extend(rng.at(4).permille(300).then(|| step(at_ms + 1500, rng.at(5).below(nodes), logout)));
    steps
}

/// In some plans, a user approves or denies a device authorization request, sometimes on two nodes concurrently.
pub(super) fn generate_device_flows(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(150) {
        return Vec::new();
    }
    let auth = if rng.at(1).permille(500) { Auth::None } else { Auth::ClientSecretBasic };
    let create = CreateClient { client: "tv".into(), auth, devices: true, ..CreateClient::default() };
    let first = step(FIRST_STEP_MS, rng.at(2).below(nodes), create.into());
    let one = |n: u64| {
        let draw = rng.at(100 + n);
        let (session, device) = (format!("e{n}"), format!("d{n}"));
        let at_ms = draw.at(0).between(FIRST_STEP_MS + 500, FAULT_PHASE_MS - 2000);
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
    std::iter::once(first).chain((0..rng.at(3).between(1, 2)).flat_map(one)).collect()
}
