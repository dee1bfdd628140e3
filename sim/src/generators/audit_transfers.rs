//! Generates the transfer of an audit log between two nodes, in which several queries or their replies are lost, or
//! the recipient cannot store their entries.
//!
//! The sender repairs a peer that has lost its disk, or hands over its log before it leaves. It is the only source of
//! the entries, and no later restart begins a full comparison, so an entry that a retry skips stays missing.

use std::num::NonZeroU64;

use super::generate::{one_of, step};
use super::mixed::with_steps;
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{Anchor, AnchorEvent, InitialMembership, KeyedRng, NodeSelector, Plan, Span, Step};

const RNG_KEY: u64 = 1243;
const TRANSFER_MS: u64 = 8_000;
/// Each of the sender's first queries may fail.
const QUERIES: u64 = 8;
const FAULT_MS: u64 = 20;
/// Long enough for a query to arrive on a new connection.
const FULL_DISK_MS: u64 = 40;
/// The times of the requests to leave, of which each continues the handover. The first ones follow each other closely,
/// because the periodic repair would otherwise send what the handover has skipped.
const LEAVE_DELAYS_MS: [u64; 9] = [0, 250, 500, 750, 1_000, 1_250, 6_500, 12_000, 17_500];
const END_MS: u64 = TRANSFER_MS + 23_000;

pub(crate) fn runs_audit_transfer(seed: u64, is_turmoil: bool) -> bool {
    is_turmoil && matches!(seed % 100, 50 | 70)
}

pub(crate) fn generate_audit_transfer(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let sender = rng.at(0).below(2);
    let recipient = 1 - sender;

    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        cluster_key: true,
        until: Span::from_ms(END_MS),
        ..Plan::with_nodes(2)
    };
    plan.gossip.interval = Some(Span::from_ms(500));
    plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    plan.gossip.round_timeout = Some(Span::from_ms(1_000));
    plan.faults.silent = one_of(rng.at(1), &[0, 0, 0, 500]);

    // A sign-in has an entry that only a handover transfers.
    let populate = Perform { name: "populate".to_owned(), ..Perform::default() };
    let sign_in = Perform { name: "sign-in".to_owned(), user: "jan".to_owned(), ..Perform::default() };
    let mut steps = vec![step(700, sender, populate.into()), step(3_000, sender, sign_in.into())];

    let failing = (1..=QUERIES).filter(|number| rng.at(2).at(*number).permille(400));
    steps.extend(failing.map(|number| lose_query(rng.at(3).at(number), number, sender, recipient)));

    if seed % 100 == 50 {
        let lose = LoseDisk { yes: TrueFlag, lasts: Some(Span::from_ms(100)) };
        steps.push(step(TRANSFER_MS - 100, recipient, lose.into()));
    } else {
        plan.heals = vec![default_node_name(recipient)];
        let times = LEAVE_DELAYS_MS.map(|delay_ms| TRANSFER_MS + delay_ms);
        steps.extend(times.map(|at_ms| step(at_ms, sender, Leave { yes: TrueFlag }.into())));
    }
    with_steps(plan, steps)
}

/// Loses the sender's query with this number, its entries or its reply. A lost reply costs a timeout, so it is rarer.
fn lose_query(rng: KeyedRng, number: u64, sender: u64, recipient: u64) -> Step {
    let lasts = Some(Span::from_ms(FAULT_MS));
    let fault = if rng.at(0).permille(300) {
        FillDisk { yes: TrueFlag, lasts: Some(Span::from_ms(FULL_DISK_MS)) }.into()
    } else if rng.permille(850) {
        BlockInbound { yes: TrueFlag, lasts }.into()
    } else {
        Cut { to: default_node_name(sender), lasts }.into()
    };
    let on = Some(NodeSelector::One(default_node_name(sender)));
    let when = Some(Anchor { on, nth: NonZeroU64::new(number), ..Anchor::new(AnchorEvent::Query) });
    Step { when, ..step(TRANSFER_MS, recipient, fault) }
}
