//! Generates sign-outs while an app that needs to be notified is down.

use symbolon_core::testkit::{PASSWORD, USER};

use super::generate::{FIRST_STEP_MS, step};
use crate::plan::action::*;
use crate::plan::{KeyedRng, Span, Step};

const SHARE_PERMILLE: u64 = 80;
const APP: &str = "portal";
const SESSION: &str = "w0";
const CODE: &str = "g0";

/// In some plans a user signs in to an app, the app goes down, and the session ends. Most outages outlast the first
/// retry.
pub(super) fn app_outage_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if !rng.permille(SHARE_PERMILLE) {
        return Vec::new();
    }
    let (on, at_ms) = (rng.at(0).below(nodes), rng.at(1).between(FIRST_STEP_MS + 500, 4_000));
    let (client, session, code) = (APP.to_owned(), SESSION.to_owned(), CODE.to_owned());
    let auth = Auth::ClientSecretBasic;
    let create = CreateClient { client: client.clone(), auth, app: true, hears: true, ..CreateClient::default() };
    let login = Login { user: USER.into(), password: PASSWORD.into(), name: Some(session.clone()) };
    let down = AppDown { client: client.clone(), lasts: Span::from_ms(rng.at(2).between(1_000, 16_000)) };
    let end = match rng.at(3).permille(750) {
        true => Logout { session: session.clone() }.into(),
        false => EndSessions { user: USER.into() }.into(),
    };
    vec![
        step(at_ms, on, create.into()),
        step(at_ms, on, login.into()),
        step(
            at_ms + 500,
            on,
            Authorize { code: code.clone(), client, session, allows: false, offline: false }.into(),
        ),
        step(at_ms + 1_000, on, Redeem { code }.into()),
        step(at_ms + 1_200, on, down.into()),
        step(at_ms + rng.at(4).between(1_500, 4_000), rng.at(5).below(nodes), end),
    ]
}
