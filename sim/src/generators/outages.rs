//! Generates sign-outs and losses of access while an app that needs to be notified is down.

use symbolon_core::testkit::{PASSWORD, USER};

use super::generate::{FIRST_STEP_MS, step};
use crate::plan::action::*;
use crate::plan::{KeyedRng, Span, Step};

const SHARE_PERMILLE: u64 = 80;
/// The share of the remaining plans in which the user loses access to the app, but keeps the session.
const LOST_ACCESS_PERMILLE: u64 = 120;
const APP: &str = "portal";
const SESSION: &str = "w0";
const CODE: &str = "g0";

/// In some plans a user signs in to an app, the app goes down, and the session or the access ends. Most outages
/// outlast the first retry. The app may reject logouts instead, have no recorded session, or be deleted, and the user
/// may regain access before the retry.
pub(super) fn app_outage_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    let ends_session = rng.permille(SHARE_PERMILLE);
    if !ends_session && !rng.at(6).permille(LOST_ACCESS_PERMILLE) {
        return Vec::new();
    }
    let (on, at_ms) = (rng.at(0).below(nodes), rng.at(1).between(FIRST_STEP_MS + 500, 4_000));
    let (client, session, code) = (APP.to_owned(), SESSION.to_owned(), CODE.to_owned());
    let auth = Auth::ClientSecretBasic;
    let create = CreateClient { client: client.clone(), auth, app: true, hears: true, ..CreateClient::default() };
    let login = Login { user: USER.into(), password: PASSWORD.into(), name: Some(session.clone()) };
    let lasts = Span::from_ms(rng.at(2).between(1_000, 16_000));
    let down = AppDown { client: client.clone(), lasts, rejects: rng.at(7).permille(400) };
    let end = match (ends_session, rng.at(3).permille(750)) {
        (true, true) => Logout { session: session.clone() }.into(),
        (true, false) => EndSessions { user: USER.into() }.into(),
        (false, true) => RestrictApp { client: client.clone(), groups: Some(Vec::new()) }.into(),
        (false, false) => DenyApp { client: client.clone(), user: USER.into() }.into(),
    };
    let end_ms = at_ms + rng.at(4).between(1_500, 4_000);

    let mut steps = vec![step(at_ms, on, create.into()), step(at_ms, on, login.into())];
    if ends_session || rng.at(8).permille(800) {
        let authorize =
            Authorize { code: code.clone(), client: client.clone(), session, allows: false, offline: false };
        steps.push(step(at_ms + 500, on, authorize.into()));
        steps.push(step(at_ms + 1_000, on, Redeem::new(code).into()));
    }
    steps.push(step(at_ms + 1_200, on, down.into()));

    let (sequel_on, sequel) = (rng.at(9).below(nodes), rng.at(10).below(10));
    // Without this step, the deletion alone ends the access.
    if sequel > 0 {
        steps.push(step(end_ms, rng.at(5).below(nodes), end));
    }
    if sequel < 3 {
        steps.push(step(end_ms + rng.at(11).below(2_000), sequel_on, DeleteClient { client }.into()));
    } else if sequel < 5 && !ends_session {
        let regained_ms = end_ms + rng.at(11).between(500, 12_000);
        steps.push(step(regained_ms, sequel_on, RestrictApp { client: client.clone(), groups: None }.into()));
        steps.push(step(regained_ms, sequel_on, AllowApp { client, user: USER.into() }.into()));
    }
    steps
}
