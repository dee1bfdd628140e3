//! Every kind of credential, after every event, on a node in every condition. The expectations are those of the table
//! in docs/concepts/consistency.md#what-each-event-revokes.

use symbolon_core::request::Actor;
use symbolon_core::state::{CredentialKind, EntryKind, View};
use symbolon_core::testkit::USER;

use super::credentials::*;
use super::events::Event::*;
use super::events::{Event, NodeCondition};
use super::fixture::{Fixture, ViewProbe, eva};

const CLUSTER_EVENTS: &[Event] = &[EndAllSessions, AcceptBackup, AcceptClock];
const ACCOUNT_EVENTS: &[Event] = &[Disable, Delete];
const RECOVERY_EVENTS: &[Event] = &[SignOutEverywhere, ChangePassword, FactorReset, UseResetLink];
const SESSION_EVENTS: &[Event] =
    &[SignOutEverywhere, ChangePassword, FactorReset, UseResetLink, OwnSignOutEverywhere, OwnPasswordChange];
const APP_EVENTS: &[Event] = &[Deny, RevokeAccess, DeleteApp];
/// Lifetimes, in days. `SHORT_DAYS` stands for any that ends within 30 days.
const SHORT_DAYS: u64 = 30;
const UNLIMITED: u64 = u64::MAX;

struct Row {
    name: &'static str,
    lifetime_days: u64,
    revoked_by: Vec<Event>,
    present: CredentialPresenter,
}

fn row(name: &'static str, lifetime_days: u64, events: &[&[Event]], present: CredentialPresenter) -> Row {
    Row { name, lifetime_days, revoked_by: events.concat(), present }
}

/// API tokens, and the credentials that depend on eva only because she created the token that issued them.
fn api_token_rows(f: &mut Fixture) -> Vec<Row> {
    let owned: &[Event] = &[CLUSTER_EVENTS, ACCOUNT_EVENTS, &[RevokeTokens]].concat();
    let created: &[Event] = &[owned, RECOVERY_EVENTS].concat();
    let listed: &[Event] = &[created, &[RevokeInvitations]].concat();
    let reset_link = via_foreign_api_token(f, |f, script| link(f, "jan", script));
    vec![
        row("own API token", 366, &[created], api_token(f, "eva")),
        row("API token for another owner", 366, &[created], api_token(f, USER)),
        row("API token from a host", 366, &[owned], api_token_from_host(f)),
        row("link by another owner's script", SHORT_DAYS, &[created], reset_link),
        row("invitation by another owner's script", SHORT_DAYS, &[listed], via_foreign_api_token(f, user_invitation)),
        row(
            "node invitation by another owner's script",
            SHORT_DAYS,
            &[listed],
            via_foreign_api_token(f, node_invitation),
        ),
    ]
}

/// Issues the credentials of one kind. The match is exhaustive, so a new kind does not compile without a row.
fn rows(kind: CredentialKind, f: &mut Fixture) -> Vec<Row> {
    let owned: &[Event] = &[CLUSTER_EVENTS, ACCOUNT_EVENTS].concat();
    let user: &[Event] = &[owned, SESSION_EVENTS, &[FirstFactor]].concat();
    let created: &[Event] = &[owned, SESSION_EVENTS, &[LoseRole]].concat();
    let (listed, token): (&[Event], &[Event]) = (&[RevokeInvitations], &[RevokeTokens]);
    match kind {
        CredentialKind::Session => vec![row("session", SHORT_DAYS, &[user, &[SignOut]], session(f))],
        CredentialKind::SignInTicket => vec![row("ticket", SHORT_DAYS, &[user], ticket(f))],
        CredentialKind::TrustedBrowser => vec![row("trusted browser", SHORT_DAYS, &[user], trusted_browser(f))],
        CredentialKind::KnownBrowser => vec![row("known browser", UNLIMITED, &[user], known_browser(f))],
        CredentialKind::SiteCookie => {
            vec![row("site cookie", SHORT_DAYS, &[user, APP_EVENTS, &[SignOut]], site_cookie(f))]
        }
        CredentialKind::Grant => vec![
            row("refresh token", SHORT_DAYS, &[user, APP_EVENTS, &[SignOut]], refresh_token(f, "web", "openid")),
            row("offline token", SHORT_DAYS, &[user, APP_EVENTS], refresh_token(f, "web", "openid+offline_access")),
            row("MCP refresh token", SHORT_DAYS, &[user, APP_EVENTS, &[SignOut]], refresh_token(f, "agent", "read")),
        ],
        CredentialKind::AccessToken => vec![
            row("access token", SHORT_DAYS, &[user, APP_EVENTS], access_token(f, "web", "openid")),
            row("MCP access token", SHORT_DAYS, &[user, APP_EVENTS], access_token(f, "agent", "read")),
        ],
        CredentialKind::Consent => vec![
            row("consent", UNLIMITED, &[user, APP_EVENTS], consent(f)),
            row("MCP consent", UNLIMITED, &[user, APP_EVENTS], mcp_consent(f)),
        ],
        CredentialKind::AppPassword => {
            vec![row("app password", UNLIMITED, &[user, APP_EVENTS, &[RevokePasswords]], app_password(f))]
        }
        CredentialKind::LdapBinding => vec![row("LDAP binding", UNLIMITED, &[user, APP_EVENTS], ldap_binding(f))],
        CredentialKind::ApiToken => api_token_rows(f),
        CredentialKind::Link => vec![
            row("link for eva", SHORT_DAYS, &[user], link(f, "eva", Actor::Operator)),
            row("link by eva", SHORT_DAYS, &[created], link(f, "jan", eva())),
            row(
                "link by a script",
                SHORT_DAYS,
                &[created, token],
                via_api_token(f, |f, script| link(f, "jan", script)),
            ),
        ],
        CredentialKind::EmailLink => vec![row("email link", SHORT_DAYS, &[user, &[ChangeEmail]], email_link(f))],
        CredentialKind::UserInvitation => vec![
            row("invitation by eva", SHORT_DAYS, &[created, listed], user_invitation(f, eva())),
            row("invitation by a script", SHORT_DAYS, &[created, listed, token], via_api_token(f, user_invitation)),
            row("invitation from a host", SHORT_DAYS, &[CLUSTER_EVENTS, listed], user_invitation(f, Actor::Operator)),
        ],
        CredentialKind::NodeInvitation => {
            // The fast clock expires it.
            let recovery = &[AcceptBackup, AcceptClock];
            let (by_eva, by_script) = (node_invitation(f, eva()), via_api_token(f, node_invitation));
            let from_host = node_invitation(f, Actor::Operator);
            vec![
                row("node invitation by eva", SHORT_DAYS, &[owned, RECOVERY_EVENTS, listed], by_eva),
                row("node invitation by a script", SHORT_DAYS, &[owned, RECOVERY_EVENTS, listed, token], by_script),
                row("node invitation from a host", SHORT_DAYS, &[recovery, listed], from_host),
            ]
        }
    }
}

fn issue_all(fixture: &mut Fixture) -> Vec<Row> {
    let all = CredentialKind::ALL.iter().flat_map(|kind| rows(*kind, fixture)).collect();
    fixture.world.settle();
    all
}

/// Brings a real replica into a condition, checks its responses to valid credentials, and returns its view.
fn view_in_condition(condition: NodeCondition) -> View {
    let mut fixture = Fixture::new(3);
    let rows = issue_all(&mut fixture);
    condition.induce(&mut fixture);
    let node = fixture.probe(NodeCondition::NODE);
    let expected = if condition.can_serve() { Response::Accepted } else { Response::Unavailable };
    for row in rows {
        assert_eq!((row.present)(&node), expected, "{} on a node that is {condition:?}", row.name);
    }
    node.view
}

/// A node with the data of `healthy` and the condition of another view. Most conditions are irreversible, so real
/// replicas would need a new cluster for each combination.
fn probe_in_condition(healthy: ViewProbe, condition: &View) -> ViewProbe {
    let View { read, cells, aliases, settings, merges, entries, token_keys, signer, wrapping, .. } = healthy.view;
    let view =
        View { read, cells, aliases, settings, merges, entries, token_keys, signer, wrapping, ..condition.clone() };
    ViewProbe { view, ..healthy }
}

/// The responses after an event that differ from the table. The event happens on another node than the one that is asked.
fn deviations(event: Event, conditions: &[(NodeCondition, View)]) -> Vec<String> {
    let (mut fixture, mut found) = (Fixture::new(3), Vec::new());
    let rows = issue_all(&mut fixture);
    let mut check = |fixture: &Fixture, when: &str, day: u64| {
        let healthy = || fixture.probe(NodeCondition::NODE);
        let others = conditions.iter().map(|(condition, view)| (*condition, probe_in_condition(healthy(), view)));
        for (condition, node) in others.chain([(NodeCondition::Healthy, healthy())]) {
            for row in &rows {
                let expected = match row.revoked_by.contains(&event) || day > row.lifetime_days {
                    _ if !condition.can_serve() => Response::Unavailable,
                    true => Response::Rejected,
                    false => Response::Accepted,
                };
                let response = (row.present)(&node);
                // A request for an unknown app is refused before its credential is read.
                let lacks_app = event == DeleteApp && when == "immediately" && row.name.ends_with("consent");
                if response != expected && !(lacks_app && response == Response::Rejected) {
                    found.push(format!("{}: {response:?} after {event:?}, {when}, {condition:?}", row.name));
                }
            }
        }
    };
    event.apply(&mut fixture);
    check(&fixture, "immediately", 0);
    event.undo(&mut fixture);
    check(&fixture, "undone", 0);
    fixture.advance_days(35);
    assert_eq!(fixture.probe(NodeCondition::NODE).view.entries.count(EntryKind::REVOCATION_NOTICE.0), 0, "{event:?}");
    check(&fixture, "day 35", 35);
    fixture.advance_days(365);
    check(&fixture, "day 400", 400);
    found
}

#[test]
fn every_credential_follows_the_table_after_every_event_in_every_condition() {
    let conditions: Vec<_> =
        NodeCondition::ALL.iter().map(|condition| (*condition, view_in_condition(*condition))).collect();
    let found: Vec<String> = Event::ALL.iter().flat_map(|event| deviations(*event, &conditions)).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// A node issues credentials while it is isolated from an event, and returns after `days`.
fn deviations_after_isolation(event: Event, days: u64) -> Vec<String> {
    let mut fixture = Fixture::new(3);
    NodeCondition::Partitioned.induce(&mut fixture);
    event.apply(&mut fixture);
    event.undo(&mut fixture);
    fixture.node = NodeCondition::NODE;
    // An isolated node redeems no codes.
    let kinds = CredentialKind::ALL
        .iter()
        .filter(|kind| !matches!(kind, CredentialKind::Grant | CredentialKind::AccessToken));
    let rows: Vec<Row> = kinds.flat_map(|kind| rows(*kind, &mut fixture)).collect();
    fixture.advance_days(days);
    fixture.cluster().cut.clear();
    fixture.cluster().run_ms(61_000);
    let nodes = [0, NodeCondition::NODE].map(|index| fixture.probe(index));
    let deviates = |row: &&Row| {
        let is_valid = !row.revoked_by.contains(&event) && days <= row.lifetime_days;
        nodes.iter().any(|node| (row.present)(node) != if is_valid { Response::Accepted } else { Response::Rejected })
    };
    rows.iter().filter(deviates).map(|row| format!("{}: {event:?}, {days} days", row.name)).collect()
}

#[test]
fn revocation_covers_credentials_from_a_node_that_returns_later() {
    let events =
        [ACCOUNT_EVENTS, APP_EVENTS, RECOVERY_EVENTS, &[OwnPasswordChange, RevokePasswords, EndAllSessions]].concat();
    // After 90 days, short-lived credentials have expired, which only an immediate return tests.
    let cases = events.into_iter().flat_map(|event| [(event, 0), (event, 90)]);
    let found: Vec<String> = cases.flat_map(|(event, days)| deviations_after_isolation(event, days)).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}
