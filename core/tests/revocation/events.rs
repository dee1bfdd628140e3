//! The events that may revoke eva's credentials, and the conditions in which a node can be.

use data_encoding::BASE32_NOPAD;
use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::login::{
    self, ConfirmAuthenticator, LinkPurpose, MakeLink, RevokeAppPasswords, SetPasswordByLink, SetUpAuthenticator,
    totp,
};
use symbolon_core::oauth::RevokeConsent;
use symbolon_core::replica::{self, Table};
use symbolon_core::request::Actor;
use symbolon_core::state::UserInvitation;
use symbolon_core::testkit::{self, ADMINS};

use self::Event::*;
use self::NodeCondition::*;
use super::credentials::secret_of;
use super::fixture::*;
use crate::common::cluster::{Cluster, scope};

const NEW_PASSWORD: &str = "amber meadow lantern 73";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The control: it revokes nothing.
    EditProfile,
    SignOut,
    SignOutEverywhere,
    ChangePassword,
    FactorReset,
    UseResetLink,
    OwnSignOutEverywhere,
    OwnPasswordChange,
    FirstFactor,
    Disable,
    Delete,
    LoseRole,
    ChangeEmail,
    Deny,
    RevokeAccess,
    DeleteApp,
    RevokePasswords,
    RevokeTokens,
    RevokeInvitations,
    EndAllSessions,
    AcceptBackup,
    AcceptClock,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeCondition {
    Healthy,
    Partitioned,
    StoreFailed,
    Expelled,
    Left,
    Unconfirmed,
    CatchingUp,
    ClockOutvoted,
    LongAbsent,
}

impl Event {
    pub const ALL: &[Event] = &[
        EditProfile,
        SignOut,
        SignOutEverywhere,
        ChangePassword,
        FactorReset,
        UseResetLink,
        OwnSignOutEverywhere,
        OwnPasswordChange,
        FirstFactor,
        Disable,
        Delete,
        LoseRole,
        ChangeEmail,
        Deny,
        RevokeAccess,
        DeleteApp,
        RevokePasswords,
        RevokeTokens,
        RevokeInvitations,
        EndAllSessions,
        AcceptBackup,
        AcceptClock,
    ];

    pub fn apply(self, fixture: &mut Fixture) {
        let (name, node) = (|| "eva".to_owned(), fixture.probe(fixture.node));
        match self {
            EditProfile => {
                fixture.expect_ok(EditUser { name: name(), profile: json!({ "name": "Eva" }), password: None })
            }
            SignOut => fixture
                .sessions
                .clone()
                .into_iter()
                .for_each(|sid| fixture.expect_ok(EndSession { sid, expires: None })),
            SignOutEverywhere => fixture.expect_ok(EndSessions { user: name() }),
            ChangePassword => set_password(fixture, "another password"),
            FactorReset => fixture.expect_ok(ResetFactors { name: name() }),
            UseResetLink => use_reset_link(fixture),
            OwnSignOutEverywhere => fixture.expect_ok(EndOwnSessions { user: name() }),
            OwnPasswordChange => change_own_password(fixture),
            FirstFactor => add_authenticator(fixture),
            Disable => fixture.expect_ok(SetDisabled { name: name(), disabled: true }),
            Delete => fixture.expect_ok(DeleteUser { name: name() }),
            LoseRole => {
                set_role(fixture, false);
                // For its first minute, a link whose creator has no role gets 503.
                fixture.cluster().run_ms(60_000);
            }
            ChangeEmail => set_email(fixture, "other@example.org"),
            Deny => set_denials(fixture, true),
            RevokeAccess => {
                APPS.into_iter().for_each(|app| fixture.ask(RevokeConsent { user: name(), client: app.into() }))
            }
            DeleteApp => APPS.into_iter().for_each(|app| fixture.expect_ok(DeleteClient { id: app.into() })),
            RevokePasswords => fixture.expect_ok(RevokeAppPasswords { user: name(), id: None }),
            RevokeTokens => node
                .view
                .active_tokens(node.now.wall)
                .for_each(|(id, _)| fixture.expect_ok(RevokeApiToken { id: id.into() })),
            RevokeInvitations => {
                for (id, _) in node.view.all::<UserInvitation>("") {
                    fixture.expect_ok(RevokeInvitation { id: id.to_string() });
                }
                for invitation in node_invitations(&node.view, node.now.wall, &node.crypto) {
                    fixture.expect_ok(RevokeNodeInvitation { id: invitation.id });
                }
            }
            EndAllSessions => _ = fixture.expect_ok(RevokeEverything),
            AcceptBackup => {
                fixture.restart(|cluster| (0..cluster.nodes.len()).for_each(|index| restore(cluster, index)));
                fixture.cluster().run_ms(20_000);
                fixture.expect_ok(AcceptDatabase);
                fixture.cluster().run_ms(40_000);
            }
            AcceptClock => accept_clock(fixture),
        }
        fixture.world.settle();
    }

    /// Restores the earlier state as far as an administrator can.
    pub fn undo(self, fixture: &mut Fixture) {
        match self {
            ChangePassword => set_password(fixture, PASSWORD),
            Disable => fixture.expect_ok(SetDisabled { name: "eva".into(), disabled: false }),
            Delete => fixture.add_user("eva", &[ADMINS]),
            LoseRole => set_role(fixture, true),
            ChangeEmail => set_email(fixture, "eva@example.org"),
            Deny => set_denials(fixture, false),
            DeleteApp => APPS.into_iter().for_each(|app| fixture.add_app(app)),
            _ => {}
        }
        fixture.world.settle();
    }
}

fn set_password(fixture: &mut Fixture, password: &str) {
    fixture.expect_ok(EditUser {
        name: "eva".into(),
        profile: json!({}),
        password: Some(Password::Hash(password.into())),
    });
}

fn use_reset_link(fixture: &mut Fixture) {
    let link =
        fixture.expect_ok(MakeLink { user: "eva".into(), purpose: LinkPurpose::Reset, maker: Actor::Operator });
    let link = secret_of(&link.expect("a wrapping key").address);
    let password = NEW_PASSWORD.to_owned().into();
    fixture.expect_ok(SetPasswordByLink { link, user: "eva".into(), session: None, password });
}

fn change_own_password(fixture: &mut Fixture) {
    let session = fixture.sign_in().session;
    fixture.expect_ok(login::ChangePassword { session, password: NEW_PASSWORD.to_owned().into() });
}

fn set_email(fixture: &mut Fixture, address: &str) {
    fixture.expect_ok(EditUser { name: "eva".into(), profile: json!({ "email": address }), password: None });
}

fn set_role(fixture: &mut Fixture, belongs: bool) {
    fixture.expect_ok(SetMembership { user: "eva".into(), group: ADMINS.into(), belongs });
}

fn set_denials(fixture: &mut Fixture, denied: bool) {
    for app in APPS {
        fixture.expect_ok(SetDenial { user: "eva".into(), client: app.into(), denied, by: "operator".into() });
    }
}

pub fn add_authenticator(fixture: &mut Fixture) {
    let mut session = fixture.sign_in().session;
    session.amr.push("mfa".into());
    let started = fixture.expect_ok(SetUpAuthenticator { session: session.clone() });
    let secret = BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");
    let code = totp::code(&secret, fixture.cluster().now(0).wall);
    fixture.expect_ok(ConfirmAuthenticator { session, hidden: started.hidden, code });
}

/// Marks a stopped node's database as restored from a backup.
fn restore(cluster: &mut Cluster, index: usize) {
    let meta =
        testkit::disk_rows(&cluster.nodes[index].disk).find(|row| row.table == Table::Meta).expect("it has booted");
    let restored = meta.mark_restored(cluster.now(index).wall).expect("a meta row");
    testkit::write(&mut cluster.nodes[index].disk, vec![restored]);
}

/// All clocks run three days fast, so that revocations are purged early, and the operator accepts their correction.
fn accept_clock(fixture: &mut Fixture) {
    fixture.restart(|cluster| cluster.nodes.iter_mut().for_each(|node| node.skew_ms = 3 * DAY_MS as i64));
    let cluster = fixture.cluster();
    cluster.run_ms(20_000);
    (0..cluster.nodes.len()).for_each(|index| cluster.kill(index));
    for index in 0..cluster.nodes.len() {
        cluster.nodes[index].skew_ms = 0;
        cluster.boot(index).expect("an intact disk");
        cluster.handle(index, replica::Event::AcceptClock);
    }
    cluster.run_ms(40_000);
}

impl NodeCondition {
    pub const ALL: &[NodeCondition] =
        &[Healthy, Partitioned, StoreFailed, Expelled, Left, Unconfirmed, CatchingUp, ClockOutvoted, LongAbsent];
    /// The node, of three, that is in the condition.
    pub const NODE: usize = 2;

    pub fn can_serve(self) -> bool {
        matches!(self, Healthy | Partitioned)
    }

    pub fn induce(self, fixture: &mut Fixture) {
        const NODE: usize = NodeCondition::NODE;
        let cluster = fixture.cluster();
        match self {
            Healthy => {}
            Partitioned => (0..NODE).for_each(|peer| cluster.set_partitioned(peer, NODE, true)),
            StoreFailed => {
                cluster.nodes[NODE].disk_blocked = true;
                cluster.begin_request(NODE, scope("unwritten"), None);
                cluster.handle(NODE, replica::Event::WriteFailed { reason: "the disk is full".into() });
            }
            LongAbsent => {
                (0..NODE).for_each(|peer| cluster.set_partitioned(peer, NODE, true));
                fixture.advance_days(8);
            }
            Expelled => fixture.world.expel(0, NODE),
            Left => assert!(fixture.world.leave(NODE)),
            Unconfirmed | CatchingUp | ClockOutvoted => {
                cluster.kill(NODE);
                match self {
                    ClockOutvoted => cluster.nodes[NODE].skew_ms = 60_000,
                    _ => cluster.silent.extend((0..NODE).map(|peer| (peer, NODE))),
                }
                if self == Unconfirmed {
                    restore(cluster, NODE);
                }
                cluster.boot(NODE).expect("an intact disk");
            }
        }
        // A node waits only briefly for peers that do not respond.
        fixture.cluster().run_ms(if self == CatchingUp { 10 } else { 20_000 });
    }
}
