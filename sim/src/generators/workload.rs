//! Generates the requests of clients and administrators in a plan with random faults.
//!
//! A step that creates an object has a concrete name. Other steps use [`patterns`](crate::plan::patterns), so they act on an
//! object that exists when they run.

use symbolon_core::state::CollectionInfo;
use symbolon_core::testkit::{PASSWORD, USER};

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, INTROSPECTING_CLIENT, step};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{KeyedRng, Step};

/// The number of names for tokens and sessions. A later one may reuse the name of an earlier one.
const TOKEN_NAME_COUNT: u64 = 12;
const SESSION_NAME_COUNT: u64 = 4;
/// The interval between the first steps, which create the targets of the later ones.
const SETUP_MS: u64 = 300;
/// Random requests begin at this time, after the first objects have been created.
const REQUESTS_FROM_MS: u64 = FIRST_STEP_MS + 2 * SETUP_MS;

fn create_client(client: String, audits: bool) -> StepAction {
    CreateClient { client, auth: Auth::ClientSecretPost, audits, ..CreateClient::default() }.into()
}

/// A request at a random time, on a random node.
fn random_step(rng: KeyedRng, nodes: u64, action: StepAction) -> Step {
    step(rng.at(7).between(REQUESTS_FROM_MS, FAULT_PHASE_MS), rng.at(8).below(nodes), action)
}

/// Requests that involve clients, scopes, tokens, sessions and keys.
pub(super) fn client_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    let (clients, scopes) = (rng.at(1).between(2, 8), rng.at(2).between(1, 4));
    // The setup runs twice, on different nodes, because the first node may be down or not ready yet.
    let setup = (0..2).flat_map(|n| {
        let (at_ms, on) = (FIRST_STEP_MS + n * SETUP_MS, (rng.at(3).below(nodes) + n) % nodes);
        let token = Token { token: format!("t{n}"), client: "c*".into(), scope: None };
        [
            step(at_ms, on, create_client(format!("{INTROSPECTING_CLIENT}{n}"), true)),
            step(at_ms, on, create_client(format!("c{n}"), false)),
            step(at_ms + SETUP_MS, on, token.into()),
        ]
    });
    let request = |n: u64| {
        let draw = rng.at(1000 + n);
        let (client, token) = ("c*".to_owned(), "t*".to_owned());
        let numbered = |prefix: &str, count: u64| format!("{prefix}{}", draw.at(1).below(count));
        let action = match draw.at(5).below(100) {
            0..=9 => create_client(numbered("c", clients), false),
            10..=13 => EditClient { client, name: Some(format!("version {n}")), scope: None }.into(),
            14..=17 => DeleteClient { client }.into(),
            18..=20 => RotateSecret { client }.into(),
            21..=25 => {
                DefineScope { scope: numbered("s", scopes), description: format!("version {n}"), claims: [].into() }
                    .into()
            }
            26..=28 => RemoveScope { scope: "s*".into() }.into(),
            29..=31 => {
                Login { user: USER.into(), password: PASSWORD.into(), name: Some(numbered("u", SESSION_NAME_COUNT)) }
                    .into()
            }
            32..=33 => Logout { session: "u*".into() }.into(),
            34 if draw.at(10).below(4) == 0 => EndEverything { yes: TrueFlag }.into(),
            34 => EndSessions { user: USER.into() }.into(),
            35..=58 => Token { token: numbered("t", TOKEN_NAME_COUNT), client, scope: None }.into(),
            59..=63 => Revoke { token }.into(),
            64 => SetClusterKey { key: format!("k{n}") }.into(),
            65 => RotateKey { yes: TrueFlag }.into(),
            66 => WithdrawKey { of: default_node_name(draw.at(6).below(nodes)) }.into(),
            _ => {
                let by = match draw.at(9).below(4) {
                    0 | 1 => Some(format!("{INTROSPECTING_CLIENT}*")),
                    2 => Some(client),
                    _ => None,
                };
                Introspect { token, by }.into()
            }
        };
        random_step(draw, nodes, action)
    };
    setup.chain((0..rng.at(0).between(54, 60)).map(request)).collect()
}

/// In a third of all plans, administrators add, change, disable and delete users, who sign in meanwhile.
pub(super) fn user_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(333) {
        return Vec::new();
    }
    let add = |user: &str, password: String| AddUser { user: user.into(), password: Some(password), admin: false };
    let request = |n: u64| {
        let draw = rng.at(100 + n);
        // Alice is in the users file, so she exists from the beginning.
        let is_alice = draw.at(0).below(3) == 0;
        let user = if is_alice { USER } else { "eva|ivo" }.to_owned();
        let password = format!("password {}", u64::from(draw.at(1).permille(250)));
        let name = Some(format!("p{}", draw.at(2).below(3)));
        let action = match draw.at(3).below(10) {
            0 | 1 => add([USER, "eva", "ivo"][draw.at(0).below(3) as usize], password).into(),
            2 => SetPassword { user, password }.into(),
            3 | 4 => DisableUser { user }.into(),
            5 => EnableUser { user }.into(),
            6 => DeleteUser { user }.into(),
            _ => Login { user, password: if is_alice { PASSWORD.into() } else { password }, name }.into(),
        };
        random_step(draw, nodes, action)
    };
    let first = step(FIRST_STEP_MS + SETUP_MS, rng.at(2).below(nodes), add("eva", "password 0".into()).into());
    std::iter::once(first).chain((0..rng.at(1).between(7, 15)).map(request)).collect()
}

/// In a third of all plans, puts and removes objects of any plain collection. A new collection is therefore tested
/// without steps of its own.
pub(super) fn collection_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(333) {
        return Vec::new();
    }
    let any =
        CollectionInfo::crud_collections().map(|(kind, _)| format!("{}/m*", kind.name)).collect::<Vec<_>>().join("|");
    let request = |n: u64| {
        let draw = rng.at(100 + n);
        let (kind, plain) = CollectionInfo::crud_collections()
            .nth(draw.at(0).below(CollectionInfo::crud_collections().count() as u64) as usize)?;
        let action = match draw.at(2).below(3) {
            0 => Remove { member: any.clone() }.into(),
            _ => Put { member: format!("{}/m{}", kind.name, draw.at(1).below(2)), fields: (plain.sample)(n) }.into(),
        };
        Some(random_step(draw, nodes, action))
    };
    (0..rng.at(1).between(4, 10)).filter_map(request).collect()
}
