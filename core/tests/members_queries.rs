//! Tests that queries between members are encrypted, signed and single-use, and that expelled nodes get no response.

use std::time::Duration;

use symbolon_core::config::FRAME_WINDOW;
use symbolon_core::envelope::{Purpose, ReplayWindow};
use symbolon_core::fault::Reject;
use symbolon_core::query::{MAX_ANSWER_BYTES, MAX_QUERY_BYTES, Query, QueryParty};
use symbolon_core::time::Wall;
use symbolon_core::wire::message::Nonce;

use crate::members_common::World;

const SECRET: &[u8] = b"what nobody on the way may read";

/// Acts as a node, with the clock advanced by `later`.
fn as_node<T>(world: &World, index: usize, later: Duration, act: impl FnOnce(&QueryParty<'_>) -> T) -> T {
    let node = &world.cluster.nodes[index];
    let (opener, now) = (node.keys.shared_decapsulation_key(), world.cluster.now(index).wall.after(later));
    let (signer, opener) = (node.keys.signer(), &*opener);
    act(&QueryParty { view: &node.view, crypto: &node.crypto, signer, opener, now })
}

fn encode_query(world: &World, from: usize, to: usize) -> Result<(Vec<u8>, Nonce), Reject> {
    as_node(world, from, Duration::ZERO, |party| party.encode_request(world.id(to), "weather", SECRET))
}

fn read_query(world: &World, index: usize, frame: &[u8], window: &mut ReplayWindow) -> Result<Query, Reject> {
    as_node(world, index, Duration::ZERO, |party| party.read(frame, window))
}

fn replay_window() -> ReplayWindow {
    ReplayWindow::new(FRAME_WINDOW, Wall(0))
}

fn contains(frame: &[u8], text: &[u8]) -> bool {
    frame.windows(text.len()).any(|some| some == text)
}

#[test]
fn query_and_response_round_trip_encrypted() {
    let world = World::of(3);
    let (question, nonce) = encode_query(&world, 0, 1).expect("both are members");
    let query = read_query(&world, 1, &question, &mut replay_window()).expect("it is good");
    assert_eq!((query.from, &*query.kind, &*query.question), (world.id(0), "weather", SECRET));
    for said in [Ok(SECRET), Err("it rains")] {
        let answer = as_node(&world, 1, Duration::ZERO, |party| party.encode_response(&query, said))
            .expect("the asker is a member");
        let read_response = |index: usize, member: usize, nonce: Nonce, frame: &[u8]| {
            as_node(&world, index, FRAME_WINDOW * 9, |party| party.read_response(world.id(member), nonce, frame))
        };
        let expected = said.map(<[u8]>::to_vec).map_err(str::to_owned);
        assert_eq!(read_response(0, 1, nonce, &answer), Ok(expected), "whatever its clock says");
        assert_eq!(read_response(0, 2, nonce, &answer), Err(Reject::Mismatched), "another member was asked");
        assert_eq!(read_response(0, 1, [0; 16], &answer), Err(Reject::Mismatched), "something else was asked");
        assert_eq!(read_response(2, 1, nonce, &answer), Err(Reject::NotForUs));
        assert_eq!(read_response(0, 1, nonce, &question), Err(Reject::UnknownSender), "a question is no answer");
        assert!(!contains(&answer, SECRET) && !contains(&question, SECRET) && !contains(&question, b"weather"));
    }
}

#[test]
fn query_is_accepted_once_while_fresh_by_its_recipient() {
    let world = World::of(3);
    let (frame, _) = encode_query(&world, 0, 1).expect("both are members");
    let mut window = replay_window();
    assert!(read_query(&world, 1, &frame, &mut window).is_ok());
    assert_eq!(read_query(&world, 1, &frame, &mut window), Err(Reject::Replayed));
    assert_eq!(read_query(&world, 2, &frame, &mut window), Err(Reject::NotForUs));
    let late = as_node(&world, 1, FRAME_WINDOW * 2, |party| party.read(&frame, &mut self::replay_window()));
    assert_eq!(late, Err(Reject::Stale));
    for at in [frame.len() / 3, frame.len() - 1] {
        let mut changed = frame.clone();
        changed[at] ^= 1;
        assert!(read_query(&world, 1, &changed, &mut self::replay_window()).is_err(), "byte {at}");
    }
    // A gossip frame is not accepted as a query, and a query has no effect on the replica.
    let round = world.cluster.frames.iter().rev().find(|(from, to, _)| (*from, *to) == (0, 1)).expect("they gossip");
    assert_eq!(read_query(&world, 1, &round.2, &mut self::replay_window()), Err(Reject::Mismatched));
    assert!(Purpose::from_code(Purpose::Query.code()) == Some(Purpose::Query));
}

#[test]
fn expelled_node_can_neither_query_nor_be_queried() {
    let mut world = World::of(3);
    let (before, _) = encode_query(&world, 2, 1).expect("it is a member");
    world.expel(0, 2);
    world.settle();
    assert_eq!(
        read_query(&world, 1, &before, &mut replay_window()),
        Err(Reject::UnknownSender),
        "it is nobody's peer any more"
    );
    assert_eq!(encode_query(&world, 0, 2), Err(Reject::NotAdmitted));
    let stranger = world.add_unjoined();
    assert_eq!(encode_query(&world, 0, stranger), Err(Reject::NotAdmitted));
}

#[test]
fn questions_and_answers_are_bounded() {
    let world = World::of(2);
    let ask = |bytes: usize| {
        as_node(&world, 0, Duration::ZERO, |party| party.encode_request(world.id(1), "weather", &vec![7; bytes]))
    };
    let (frame, _) = ask(MAX_QUERY_BYTES).expect("it has the greatest length");
    assert_eq!(ask(MAX_QUERY_BYTES + 1), Err(Reject::Oversized));
    let query = read_query(&world, 1, &frame, &mut replay_window()).expect("it is good");
    let answer =
        |bytes: usize| as_node(&world, 1, Duration::ZERO, |party| party.encode_response(&query, Ok(&vec![7; bytes])));
    assert!(answer(MAX_ANSWER_BYTES).is_ok());
    assert_eq!(answer(MAX_ANSWER_BYTES + 1), Err(Reject::Oversized));
}
