//! Generates a series of an operator's commands. A fault follows each command closely, and one peer may miss it, so that
//! the effect must survive a crash, a lost database and the merge with a stale peer.
//!
//! `n1` and `n2` are permanent members. `n3` leaves or is expelled, `n4` joins, and `n5` presents invitations that have
//! ended.

use super::generate::{INTROSPECTING_CLIENT, one_of, random_clock_error, step};
use super::mixed::with_steps;
use super::sequences::pick;
use crate::environment::{FILE_PASSWORD, FILE_USER};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{ClockShift, InitialMembership, KeyedRng, LinkSetting, Plan, Span, Step};

const RNG_KEY: u64 = 212;

const PERMANENT: [u64; 2] = [0, 1];
const REMOVED: u64 = 2;
const NEWCOMER: u64 = 3;
const APPLICANT: u64 = 4;

const FIRST_COMMAND_MS: u64 = 3_000;
/// A request is answered within this time, including the administrator's sign-in.
const REQUEST_MS: u64 = 300;
/// The nodes usually recover from the fault after a command within this time.
const RECOVERY_MS: u64 = 2_800;
const DAY_MS: u64 = 24 * 3_600_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Command {
    RotateKey,
    WithdrawKey,
    SetWrappingKey,
    RevokeEverything,
    Reconfigure,
    ChangeAddress,
    RevokeFileUser,
    RevokeInvitation,
    Join,
    Remove,
    AcceptDatabase,
}

const COMMANDS: [Command; 11] = [
    Command::RotateKey,
    Command::WithdrawKey,
    Command::SetWrappingKey,
    Command::RevokeEverything,
    Command::Reconfigure,
    Command::ChangeAddress,
    Command::RevokeFileUser,
    Command::RevokeInvitation,
    Command::Join,
    Command::Remove,
    Command::AcceptDatabase,
];

pub(crate) fn generate_operator_commands(seed: u64, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let mut schedule = Schedule::new(base_plan(seed, rng.at(0), is_turmoil));

    let mut commands = COMMANDS;
    commands.sort_by_cached_key(|command| rng.at(1).at(*command as u64).to_u64());
    for command in commands {
        schedule.add_command(command, rng.at(2).at(command as u64));
    }

    if is_turmoil {
        schedule.add_link_secret_rotation(rng.at(3));
    }
    schedule.add_long_absence(rng.at(4));
    schedule.add_fast_clock(rng.at(5));

    let Schedule { mut plan, steps, at_ms, .. } = schedule;
    plan.until = Span::from_ms(at_ms);
    with_steps(plan, steps)
}

fn base_plan(seed: u64, rng: KeyedRng, is_turmoil: bool) -> Plan {
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        newcomers: [NEWCOMER, APPLICANT].map(default_node_name).into(),
        heals: [PERMANENT[0], PERMANENT[1], NEWCOMER, APPLICANT].map(default_node_name).into(),
        link: if is_turmoil { LinkSetting::Required } else { LinkSetting::None },
        ..Plan::with_nodes(APPLICANT as usize + 1)
    };

    plan.gossip.interval = Some(Span::from_ms(500));
    plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    plan.gossip.round_timeout = Some(Span::from_ms(500));
    plan.tokens.jwks_max_age = Some(Span::from_ms(one_of(rng.at(0), &[500, 2_000])));
    plan.faults.commit.max = Span::from_ms(one_of(rng.at(1), &[1, 5, 20]).max(plan.faults.commit.min.ms()));
    plan.faults.silent = one_of(rng.at(2), &[0, 1000]);

    // A node rejects frames that are dated before its start, so only a small skew lets it recover between commands.
    for node in 0..=APPLICANT {
        let mut error = random_clock_error(rng.at(3), node);
        error.offset.0 /= 10;
        if error != Default::default() {
            plan.clocks.insert(default_node_name(node), error);
        }
    }
    plan
}

/// A plan under construction. Each part begins at `at_ms` and advances it.
struct Schedule {
    plan: Plan,
    steps: Vec<Step>,
    at_ms: u64,
    /// The nodes that are members at `at_ms`, if all commands so far have succeeded.
    members: Vec<u64>,
    /// The invitations that the applicant presents after each command, each with its node.
    ended_invitations: Vec<(u64, String)>,
}

/// The nodes and the backup of one command.
struct Roles {
    actor: u64,
    peer: u64,
    /// Every member has a backup with this name, from just before the command.
    backup: String,
    is_peer_stale: bool,
}

impl Schedule {
    fn new(plan: Plan) -> Schedule {
        let client = CreateClient {
            client: INTROSPECTING_CLIENT.into(),
            auth: Auth::ClientSecretPost,
            audits: true,
            ..CreateClient::default()
        };
        Schedule {
            plan,
            steps: vec![step(FIRST_COMMAND_MS - 1_000, PERMANENT[0], client.into())],
            at_ms: FIRST_COMMAND_MS,
            members: vec![PERMANENT[0], PERMANENT[1], REMOVED],
            ended_invitations: Vec::new(),
        }
    }

    fn add(&mut self, node: u64, action: impl Into<StepAction>) {
        self.steps.push(step(self.at_ms, node, action.into()));
    }

    fn add_on_members(&mut self, action: impl Into<StepAction>) {
        let action = action.into();
        self.members.clone().into_iter().for_each(|node| self.add(node, action.clone()));
    }

    fn request(&mut self, node: u64, action: impl Into<StepAction>) {
        self.add(node, action);
        self.at_ms += REQUEST_MS;
    }

    fn invite(&mut self, node: u64, name: &str) -> String {
        self.request(node, InviteNode { invitation: name.into() });
        name.into()
    }

    fn add_command(&mut self, command: Command, rng: KeyedRng) {
        let actor = pick(rng.at(0), &PERMANENT);
        let roles = Roles {
            actor,
            peer: PERMANENT[0] + PERMANENT[1] - actor,
            backup: format!("b{}", command as u64),
            is_peer_stale: rng.at(1).permille(500),
        };

        // The token shows whether the command revokes what it should, and nothing else.
        let token = format!("t{}", command as u64);
        self.add(roles.peer, Token { token: token.clone(), client: INTROSPECTING_CLIENT.into(), scope: None });
        if matches!(command, Command::Remove | Command::AcceptDatabase) {
            let invitation = self.invite(actor, &format!("open{}", command as u64));
            self.ended_invitations.push((actor, invitation));
        }
        self.add_on_members(Backup { backup: roles.backup.clone() });

        if roles.is_peer_stale {
            self.add_absence(rng.at(2), roles.peer);
        }
        self.at_ms += 100;
        self.add_requests(command, rng.at(3), &roles);
        self.add_aftermath(rng.at(4), &roles);

        self.at_ms += RECOVERY_MS;
        self.add_on_members(Introspect { token, by: None });
        for (inviter, invitation) in self.ended_invitations.clone() {
            self.add(inviter, Join { node: default_node_name(APPLICANT), invitation });
        }
        self.at_ms += REQUEST_MS;
    }

    /// The peer misses the command, and returns at about the time of the fault that follows it.
    fn add_absence(&mut self, rng: KeyedRng, peer: u64) {
        let lasts = Some(Span::from_ms(rng.at(0).between(500, 1_800)));
        let others = (0..=APPLICANT).filter(|node| *node != peer).map(default_node_name).collect();

        match rng.at(1).below(3) {
            0 => self.add(peer, Kill { yes: TrueFlag, lasts }),
            _ => self.add(peer, Partition { groups: vec![vec![default_node_name(peer)], others], lasts }),
        }
    }

    fn add_requests(&mut self, command: Command, rng: KeyedRng, roles: &Roles) {
        let Roles { actor, peer, .. } = *roles;
        match command {
            Command::RotateKey => self.request(actor, RotateKey { yes: TrueFlag }),
            Command::WithdrawKey => self.request(actor, WithdrawKey { of: default_node_name(pick(rng, &PERMANENT)) }),
            Command::SetWrappingKey => self.request(actor, SetClusterKey { key: "next".into() }),
            Command::RevokeEverything => self.request(actor, EndEverything { yes: TrueFlag }),
            Command::Reconfigure => {
                let option = pick(rng, &[ReloadableOption::AccessTtl, ReloadableOption::RemoveHorizon]);
                self.request(actor, Reconfigure { option, to: Span::from_ms(900_000) });
            }
            Command::ChangeAddress => {
                self.request(actor, ChangeAddress { yes: TrueFlag, lasts: Some(Span::from_ms(50)) });
            }
            Command::RevokeFileUser => {
                self.add(actor, Login { user: FILE_USER.into(), password: FILE_PASSWORD.into(), name: None });
                self.request(actor, DeleteUser { user: FILE_USER.into() });
            }
            Command::RevokeInvitation => {
                let invitation = self.invite(actor, "revoked");
                let on = if roles.is_peer_stale { actor } else { peer };
                self.request(on, RevokeNodeInvitation { invitation: invitation.clone() });
                self.ended_invitations.push((actor, invitation));
            }
            Command::Join => {
                let invitation = self.invite(actor, "used");
                self.request(actor, Join { node: default_node_name(NEWCOMER), invitation: invitation.clone() });
                self.ended_invitations.push((actor, invitation));
                self.members.push(NEWCOMER);
            }
            Command::Remove => self.add_removal(rng, actor),
            Command::AcceptDatabase => self.add_acceptance(rng, roles),
        }
    }

    /// The removed node keeps running, and tries to write. After a compromise, the operator also revokes everything.
    fn add_removal(&mut self, rng: KeyedRng, actor: u64) {
        self.members.retain(|node| *node != REMOVED);

        if rng.at(0).permille(300) {
            // The first request may only hand over the audit log.
            self.request(REMOVED, Leave { yes: TrueFlag });
            self.request(REMOVED, Leave { yes: TrueFlag });
            self.ended_invitations.pop();
        } else {
            self.request(actor, Expel { node: default_node_name(REMOVED) });
            if rng.at(1).permille(500) {
                self.request(actor, EndEverything { yes: TrueFlag });
            }
        }

        let late_ms = self.at_ms + rng.at(2).below(RECOVERY_MS);
        let scope = DefineScope { scope: "late".into(), description: String::new(), claims: [].into() };
        let restart = Kill { yes: TrueFlag, lasts: Some(Span::from_ms(50)) };
        self.steps.push(step(late_ms, REMOVED, scope.into()));
        self.steps.push(step(late_ms + REQUEST_MS, REMOVED, restart.into()));
    }

    /// Every member is restored. The peer's backup has keys that the accepted one lacks.
    fn add_acceptance(&mut self, rng: KeyedRng, roles: &Roles) {
        self.request(roles.peer, RotateKey { yes: TrueFlag });
        self.request(roles.peer, SetClusterKey { key: "lost".into() });
        self.add(roles.peer, Backup { backup: roles.backup.clone() });

        // Unconfirmed nodes replicate, so the peer starts after the acceptance.
        for node in self.members.clone() {
            let down_ms = if node == roles.peer { rng.at(0).between(1_400, 2_000) } else { 50 };
            let lasts = Some(Span::from_ms(down_ms));
            self.add(node, Restore { backup: roles.backup.clone(), new_machine: false, lasts });
        }
        self.at_ms += 1_000;
        self.request(roles.actor, AcceptDatabase { yes: TrueFlag });
    }

    /// A fault on the node that ran the command or, less often, on its peer.
    fn add_aftermath(&mut self, rng: KeyedRng, roles: &Roles) {
        let node = if rng.at(0).permille(750) { roles.actor } else { roles.peer };
        let lasts = Some(Span::from_ms(rng.at(1).between(20, 300)));
        let backup = roles.backup.clone();

        match rng.at(2).below(10) {
            0..=2 => self.add(node, Kill { yes: TrueFlag, lasts }),
            3 => self.add(node, Stop { yes: TrueFlag, lasts }),
            4 => {
                // The node reloads its database after the write that fails.
                let scope = DefineScope { scope: backup, description: String::new(), claims: [].into() };
                self.add(node, FillDisk { yes: TrueFlag, lasts: Some(Span::from_ms(2 * REQUEST_MS)) });
                self.add(node, scope);
            }
            5 | 6 => self.add(node, LoseDisk { yes: TrueFlag, lasts }),
            7 => self.add(node, RestoreBackup { backup, database_only: rng.at(3).permille(500), lasts }),
            _ => self
                .add(node, Restore { backup, new_machine: !roles.is_peer_stale && rng.at(3).permille(500), lasts }),
        }
    }

    /// All members rotate the link secret, one of them so late that the others have dropped the secret that it has.
    fn add_link_secret_rotation(&mut self, rng: KeyedRng) {
        const ROTATION_STEPS: u64 = 3;
        let late = pick(rng.at(0), &PERMANENT);
        let punctual = Vec::from_iter((0..APPLICANT).filter(|node| *node != late));

        for _ in 0..ROTATION_STEPS {
            punctual.iter().for_each(|node| self.add(*node, RollSecret { yes: TrueFlag }));
            self.at_ms += 200;
        }
        self.add(punctual[0], Intrude { to: default_node_name(late), swapped: false });

        self.at_ms += 3_000;
        (0..ROTATION_STEPS).for_each(|_| self.add(late, RollSecret { yes: TrueFlag }));
        self.at_ms += 1_500;
    }

    /// One member returns alone after eight days. The operator resumes it, and it restarts before the others return.
    fn add_long_absence(&mut self, rng: KeyedRng) {
        let actor = pick(rng.at(0), &PERMANENT);
        let invitation = self.invite(actor, "expired");

        self.add(REMOVED, Kill { yes: TrueFlag, lasts: None });
        for node in self.members.clone().into_iter().filter(|node| *node != actor) {
            self.add(node, Kill { yes: TrueFlag, lasts: Some(Span::from_ms(4_000)) });
        }
        self.add(actor, SkipTime { span: Span::from_ms(8 * DAY_MS), running: false });

        self.at_ms += 1_000;
        self.request(actor, ResumeNode { yes: TrueFlag, from: None });
        self.add(actor, Kill { yes: TrueFlag, lasts: Some(Span::from_ms(rng.at(1).between(900, 1_500))) });

        self.at_ms += 2_700 + RECOVERY_MS;
        self.request(actor, Join { node: default_node_name(APPLICANT), invitation });
    }

    /// All clocks are so fast that the nodes purge a revocation. Beyond a day, the operator must accept a clock.
    fn add_fast_clock(&mut self, rng: KeyedRng) {
        let actor = pick(rng.at(0), &PERMANENT);
        let token = "purged".to_owned();
        self.request(actor, Token { token: token.clone(), client: INTROSPECTING_CLIENT.into(), scope: None });
        self.request(actor, Revoke { token: token.clone() });

        let error_ms = one_of(rng.at(1), &[DAY_MS / 2, 3 * DAY_MS, 3 * DAY_MS]);
        let time = BootTime::Shifted(ClockShift(error_ms as i64));
        self.add_on_members(BootClock { time, lasts: Some(Span::from_ms(3_000)) });
        self.at_ms += 4_000;

        if error_ms > DAY_MS {
            self.request(actor, AcceptClock { yes: TrueFlag });
        }
        self.add(actor, Kill { yes: TrueFlag, lasts: Some(Span::from_ms(100)) });
        self.at_ms += RECOVERY_MS;
        self.add_on_members(Introspect { token, by: None });
        self.at_ms += REQUEST_MS;
    }
}
