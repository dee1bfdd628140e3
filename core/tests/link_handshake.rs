//! Tests of the handshake of the replica link, between two honest nodes and against attackers.

use std::marker::PhantomData;
use std::time::Duration;

use data_encoding::HEXLOWER;
use symbolon_core::crdt::{Incarnation, NodeId};
use symbolon_core::link::{
    AuthenticatedPeer, FRAME_BYTES, HEADER_BYTES, HandshakeFrame, HandshakeParty, HandshakeStatus, InvalidSecret,
    MAX_BACKOFF, MIN_SECRET_BYTES, RequestTarget, Secret, SecretMode, Secrets, reconnect_delay,
};

const OLD_SECRET: &[u8] = b"the secret that all of them have now";
const NEW_SECRET: &[u8] = b"the secret that they shall have soon";
/// Where most requests go.
const SYNC: RequestTarget = RequestTarget { to: [5; 16], path: "/api/gossip/sync" };
/// The offset of the MAC in a handshake frame.
const MAC_OFFSET: usize = 96;

/// Two nodes with a TLS session between them.
#[derive(Clone, Copy)]
struct Session {
    exporter: u8,
}

const SESSION: Session = Session { exporter: 7 };

impl Session {
    /// The end of the node `own`, in a session whose other end is the node `peer`.
    fn party(self, secrets: &Secrets, own: u8, peer: u8) -> HandshakeParty<'_> {
        HandshakeParty {
            secrets,
            cluster: [1; 16],
            own: NodeId([own; 16]),
            incarnation: Incarnation(u64::from(own) * 100),
            peer: NodeId([peer; 16]),
            exporter: [self.exporter; 32],
        }
    }

    /// Runs a whole handshake, and returns the results of the caller and of the called node.
    fn run_handshake(
        self,
        caller: &Secrets,
        called: &Secrets,
    ) -> (Result<AuthenticatedPeer, HandshakeStatus>, Result<AuthenticatedPeer, HandshakeStatus>) {
        let (hello, waiting) = self.party(caller, 2, 5).hello();
        let (answer, met) = self.party(called, 5, 2).respond_to_hello(&hello);
        (waiting.verify_reply(&answer), met)
    }
}

fn secret(text: &[u8]) -> Option<Secret> {
    Some(Secret::new(text).expect("it is long enough"))
}

fn required(current: &[u8]) -> Secrets {
    Secrets::new(SecretMode::Required, secret(current), None).expect("a secret")
}

fn permissive(current: &[u8]) -> Secrets {
    Secrets::new(SecretMode::Permissive, secret(current), None).expect("a secret")
}

fn rotating(current: &[u8], previous: &[u8]) -> Secrets {
    Secrets::new(SecretMode::Required, secret(current), secret(previous)).expect("two secrets")
}

/// The answer of a node that requires the secret.
fn response_status(party: HandshakeParty<'_>, hello: &HandshakeFrame) -> HandshakeStatus {
    let (answer, met) = party.respond_to_hello(hello);
    let status = met.expect_err("it is refused");
    assert!(answer[MAC_OFFSET..].iter().all(|byte| *byte == 0), "a refusal shows nothing that a secret made");
    status
}

#[track_caller]
fn assert_refused(
    outcome: (Result<AuthenticatedPeer, HandshakeStatus>, Result<AuthenticatedPeer, HandshakeStatus>),
    status: HandshakeStatus,
) {
    assert_eq!(outcome, (Err(status), Err(status)), "both sides know the same reason");
}

#[test]
fn handshake_succeeds_with_a_shared_secret() {
    let (caller, called) = SESSION.run_handshake(&required(OLD_SECRET), &required(OLD_SECRET));
    let (called, caller) = (called.expect("the caller knows it"), caller.expect("the other side knows it"));
    assert_eq!((called.incarnation, caller.incarnation), (Incarnation(200), Incarnation(500)));
    assert!(called.proof.is_by_secret() && caller.proof == called.proof);
}

/// `UPDATE_GOLDEN=1` rewrites the golden file. Do that only for a new version.
#[test]
fn handshake_frames_match_golden_file() {
    let secrets = required(OLD_SECRET);
    let (hello, _) = SESSION.party(&secrets, 2, 5).hello();
    let (answer, _) = SESSION.party(&secrets, 5, 2).respond_to_hello(&hello);
    let header = *secrets.sign_request(SYNC, b"frame").expect("it has a secret").header();
    let written = [&hello[..], &answer, &header].map(|bytes| HEXLOWER.encode(bytes) + "\n").concat();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/golden/link-v1.hex");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(path, &written).expect("the golden file is written");
    }
    assert_eq!(written, std::fs::read_to_string(path).expect("the golden file is there"));
}

#[test]
fn another_secret_is_refused_on_both_sides() {
    assert_refused(SESSION.run_handshake(&required(OLD_SECRET), &required(NEW_SECRET)), HandshakeStatus::MacMismatch);
    assert_refused(
        SESSION.run_handshake(&permissive(OLD_SECRET), &permissive(NEW_SECRET)),
        HandshakeStatus::MacMismatch,
    );
}

#[test]
fn a_node_without_the_secret_is_refused_where_it_is_required() {
    let off = Secrets::default();
    assert_refused(SESSION.run_handshake(&off, &required(OLD_SECRET)), HandshakeStatus::AuthRequired);
    // The called node requires no secret, so it learns of the failure only when the connection closes.
    let (caller, called) = SESSION.run_handshake(&required(OLD_SECRET), &off);
    assert_eq!(caller, Err(HandshakeStatus::AuthRequired));
    assert!(!called.expect("it asks for none").proof.is_by_secret());
}

#[test]
fn frame_is_valid_only_in_its_tls_session() {
    let secrets = required(OLD_SECRET);
    let (hello, _) = SESSION.party(&secrets, 2, 5).hello();
    let another = Session { exporter: 8 };
    assert_eq!(response_status(another.party(&secrets, 5, 2), &hello), HandshakeStatus::MacMismatch);

    let (answer, _) = SESSION.party(&secrets, 5, 2).respond_to_hello(&hello);
    let (_, waiting) = another.party(&secrets, 2, 5).hello();
    assert_eq!(waiting.verify_reply(&answer), Err(HandshakeStatus::MacMismatch));
}

/// An attacker with a stolen identity relays frames between the TLS sessions of two honest nodes.
#[test]
fn frames_relayed_between_sessions_are_rejected() {
    let (secrets, thief) = (required(OLD_SECRET), Secrets::default());
    let (to_thief, from_thief) = (Session { exporter: 1 }, Session { exporter: 2 });
    // The attacker has node 2's identity, so TLS accepts both sessions.
    let (hello, waiting) = to_thief.party(&secrets, 2, 5).hello();
    assert_eq!(response_status(from_thief.party(&secrets, 5, 2), &hello), HandshakeStatus::MacMismatch);
    let (answer, _) = to_thief.party(&thief, 5, 2).respond_to_hello(&hello);
    assert_eq!(waiting.verify_reply(&answer), Err(HandshakeStatus::AuthRequired));
}

#[test]
fn reflected_frame_is_rejected() {
    let secrets = required(OLD_SECRET);
    let (hello, waiting) = SESSION.party(&secrets, 2, 5).hello();
    let mut reflected = hello;
    reflected[1] = 1; // "ok", as far as one can write it without the secret.
    assert_eq!(waiting.verify_reply(&reflected), Err(HandshakeStatus::MacMismatch));
    // An answer is not valid as a hello: its MAC is for the other direction.
    let (answer, _) = SESSION.party(&secrets, 5, 2).respond_to_hello(&hello);
    assert_eq!(response_status(SESSION.party(&secrets, 5, 2), &answer), HandshakeStatus::ClusterMismatch);
    assert_ne!(answer[MAC_OFFSET..], hello[MAC_OFFSET..]);
}

#[test]
fn ids_and_direction_are_those_of_the_session() {
    let secrets = required(OLD_SECRET);
    // The higher id calls.
    let (hello, _) = SESSION.party(&secrets, 5, 2).hello();
    assert_eq!(response_status(SESSION.party(&secrets, 2, 5), &hello), HandshakeStatus::DirectionalRule);
    // A member sends a hello in another node's name, and one to the wrong node.
    let (hello, _) = SESSION.party(&secrets, 2, 5).hello();
    assert_eq!(response_status(SESSION.party(&secrets, 5, 3), &hello), HandshakeStatus::DirectionalRule);
    assert_eq!(response_status(SESSION.party(&secrets, 6, 2), &hello), HandshakeStatus::DirectionalRule);
    // The node ids are swapped in transit.
    let mut swapped = hello;
    swapped[24..40].copy_from_slice(&hello[40..56]);
    swapped[40..56].copy_from_slice(&hello[24..40]);
    assert_eq!(response_status(SESSION.party(&secrets, 5, 2), &swapped), HandshakeStatus::DirectionalRule);
}

#[test]
fn another_cluster_is_refused() {
    let secrets = required(OLD_SECRET);
    let (hello, _) = HandshakeParty { cluster: [9; 16], ..SESSION.party(&secrets, 2, 5) }.hello();
    assert_eq!(response_status(SESSION.party(&secrets, 5, 2), &hello), HandshakeStatus::ClusterMismatch);
}

#[test]
fn garbage_and_other_versions_are_refused() {
    let secrets = required(OLD_SECRET);
    let called = || SESSION.party(&secrets, 5, 2);
    for garbage in
        [[0; FRAME_BYTES], [0xff; FRAME_BYTES], *b"GET / HTTP/1.1\r\n".repeat(8).first_chunk().expect("128")]
    {
        assert_eq!(response_status(called(), &garbage), HandshakeStatus::UnknownCommand);
    }
    let (hello, _) = SESSION.party(&secrets, 2, 5).hello();
    let (answer, _) = called().respond_to_hello(&hello);
    let take = |answer: &HandshakeFrame| SESSION.party(&secrets, 2, 5).hello().1.verify_reply(answer);
    assert!(take(&answer).is_ok());
    // A later build answers in its own version, or with a status that is not known here.
    for (at, byte) in [(0, 2), (1, 0), (1, 7), (1, 255)] {
        let mut later = answer;
        later[at] = byte;
        assert_eq!(take(&later), Err(HandshakeStatus::UnknownCommand), "byte {at} is {byte}");
    }
}

#[test]
fn any_flipped_bit_is_rejected() {
    let secrets = required(OLD_SECRET);
    let (hello, _) = SESSION.party(&secrets, 2, 5).hello();
    for at in 0..FRAME_BYTES * 8 {
        let mut changed = hello;
        changed[at / 8] ^= 1 << (at % 8);
        response_status(SESSION.party(&secrets, 5, 2), &changed);
    }
}

#[test]
fn secret_can_be_enabled_without_downtime() {
    let (off, permissive, required) = (Secrets::default(), permissive(OLD_SECRET), required(OLD_SECRET));
    for pair in [[&off, &permissive], [&permissive, &required]] {
        for (caller, called) in pair.iter().flat_map(|caller| pair.iter().map(move |called| (caller, called))) {
            let (caller, called) = SESSION.run_handshake(caller, called);
            assert!(caller.is_ok() && called.is_ok());
        }
    }
}

#[test]
fn secret_rotates_in_three_steps_without_downtime() {
    let stages = [
        required(OLD_SECRET),
        rotating(OLD_SECRET, NEW_SECRET),
        rotating(NEW_SECRET, OLD_SECRET),
        required(NEW_SECRET),
    ];
    for roll in stages.windows(2) {
        for (caller, called) in roll.iter().flat_map(|caller| roll.iter().map(move |called| (caller, called))) {
            let (caller, called) = SESSION.run_handshake(caller, called);
            assert!(caller.is_ok() && called.is_ok(), "half of the nodes have the next stage");
        }
    }
    assert_refused(SESSION.run_handshake(&stages[0], &stages[2..][1]), HandshakeStatus::MacMismatch);
}

#[test]
fn a_link_ends_with_the_secret_that_opened_it() {
    let met = |secrets: &Secrets| SESSION.run_handshake(secrets, secrets).1.expect("they have one secret").proof;
    let (by_old, by_none) = (met(&required(OLD_SECRET)), met(&Secrets::default()));
    assert!(required(OLD_SECRET).still_accepts(by_old) && rotating(NEW_SECRET, OLD_SECRET).still_accepts(by_old));
    assert!(!required(NEW_SECRET).still_accepts(by_old) && !permissive(NEW_SECRET).still_accepts(by_old));
    assert!(permissive(OLD_SECRET).still_accepts(by_none) && !required(OLD_SECRET).still_accepts(by_none));
}

#[test]
fn weak_secrets_are_rejected() {
    assert_eq!(Secret::new(&[b'x'; MIN_SECRET_BYTES - 1]).err(), Some(InvalidSecret::Short));
    assert!(Secret::new(&[b'x'; MIN_SECRET_BYTES]).is_ok());
    let build = |mode, current: Option<&[u8]>, previous: Option<&[u8]>| {
        Secrets::new(mode, current.and_then(secret), previous.and_then(secret)).err()
    };
    assert_eq!(build(SecretMode::Required, Some(OLD_SECRET), Some(OLD_SECRET)), Some(InvalidSecret::Same));
    assert_eq!(build(SecretMode::Off, Some(OLD_SECRET), Some(OLD_SECRET)), Some(InvalidSecret::Same));
    assert_eq!(build(SecretMode::Required, None, None), Some(InvalidSecret::Missing));
    assert_eq!(build(SecretMode::Permissive, None, Some(OLD_SECRET)), Some(InvalidSecret::Missing));
    assert_eq!(build(SecretMode::Off, None, None), None);
}

/// Detects whether a type implements `Serialize`.
struct SerializeProbe<T>(PhantomData<T>);

impl<T: serde::Serialize> SerializeProbe<T> {
    const IS: bool = true;
}

trait NotSerializable {
    const IS: bool = false;
}

impl<T> NotSerializable for SerializeProbe<T> {}

#[test]
#[allow(clippy::assertions_on_constants, reason = "the compiler decides them, and says so here")]
fn a_secret_is_never_written_anywhere() {
    assert!(SerializeProbe::<String>::IS && !SerializeProbe::<Secret>::IS && !SerializeProbe::<Secrets>::IS);
    let secrets = rotating(OLD_SECRET, NEW_SECRET);
    let shown = format!("{secrets:?} {:?} {:?}", secret(OLD_SECRET), SESSION.run_handshake(&secrets, &secrets));
    assert!(!shown.contains("shall") && !shown.contains("have now"), "{shown}");
    assert!(shown.len() < 400, "there is no room for the bytes of a key: {shown}");
    let (hello, _) = SESSION.party(&secrets, 2, 5).hello();
    let (answer, _) = SESSION.party(&secrets, 5, 2).respond_to_hello(&hello);
    assert!(
        [hello, answer]
            .iter()
            .all(|frame| !frame.windows(8).any(|bytes| OLD_SECRET.windows(8).any(|part| part == bytes)))
    );
}

#[test]
fn header_proof_is_bound_to_body_and_target() {
    let header = |body: &[u8]| *required(OLD_SECRET).sign_request(SYNC, body).expect("it has a secret").header();
    let digest = |secrets: &Secrets, place, header: Option<&[u8]>| {
        secrets.verify_request(place, header).map(|admitted| admitted.map(|admitted| admitted.digest().to_vec()))
    };
    let (header, other) = (header(b"frame"), header(b"another"));
    let admitted = Ok(Some(header[..32].to_vec()));
    assert_eq!(digest(&required(OLD_SECRET), SYNC, Some(&header)), admitted);
    assert_eq!(
        digest(&rotating(NEW_SECRET, OLD_SECRET), SYNC, Some(&header)),
        admitted,
        "also in the middle of a change"
    );
    let spliced = [&other[..32], &header[32..]].concat();
    for wrong in [&spliced[..], &header[..HEADER_BYTES - 1], &[0; HEADER_BYTES], &[]] {
        assert_eq!(digest(&required(OLD_SECRET), SYNC, Some(wrong)), Err(HandshakeStatus::MacMismatch));
    }
    for elsewhere in [RequestTarget { to: [6; 16], ..SYNC }, RequestTarget { path: "/api/gossip/join", ..SYNC }] {
        assert_eq!(
            digest(&required(OLD_SECRET), elsewhere, Some(&header)),
            Err(HandshakeStatus::MacMismatch),
            "{elsewhere:?}"
        );
    }
    assert_eq!(digest(&required(NEW_SECRET), SYNC, Some(&header)), Err(HandshakeStatus::MacMismatch));
    assert_eq!(digest(&required(OLD_SECRET), SYNC, None), Err(HandshakeStatus::AuthRequired));
    assert_eq!(digest(&permissive(NEW_SECRET), SYNC, Some(&header)), Ok(None));
    assert_eq!(digest(&Secrets::default(), SYNC, None), Ok(None));
    assert!(Secrets::default().sign_request(SYNC, b"frame").is_none());
}

#[test]
fn an_answer_proves_the_secret_for_one_request() {
    let sign = |secrets: &Secrets, body: &[u8]| secrets.sign_request(SYNC, body).expect("it has a secret");
    let (first, second) = (sign(&required(OLD_SECRET), b"first"), sign(&required(OLD_SECRET), b"second"));
    for answering in [required(OLD_SECRET), permissive(OLD_SECRET), rotating(NEW_SECRET, OLD_SECRET)] {
        let admitted =
            answering.verify_request(SYNC, Some(first.header())).expect("it is the secret").expect("it is shown");
        let proof = admitted.sign_response(b"answer");
        assert_eq!(first.verify_response(Some(&proof), b"answer"), Ok(()));
        assert_eq!(first.verify_response(Some(&proof), b"another"), Err(HandshakeStatus::MacMismatch));
        assert_eq!(
            second.verify_response(Some(&proof), b"answer"),
            Err(HandshakeStatus::MacMismatch),
            "it answers another request"
        );
    }
    // These are the proofs that an attacker with a stolen identity but no secret can offer.
    assert_eq!(first.verify_response(None, b"answer"), Err(HandshakeStatus::AuthRequired));
    for made_up in [&first.header()[32..], first.header(), &[0; 32], &[]] {
        assert_eq!(first.verify_response(Some(made_up), b"answer"), Err(HandshakeStatus::MacMismatch));
    }
    assert_eq!(
        sign(&permissive(OLD_SECRET), b"first").verify_response(None, b"answer"),
        Ok(()),
        "not everybody has it yet"
    );
}

#[test]
fn backoff_grows_and_has_jitter() {
    let seconds = |failures| reconnect_delay(failures, u8::MAX).as_secs();
    assert_eq!([1, 2, 3, 6, 7, 100].map(seconds), [1, 2, 4, 32, 60, 60]);
    assert_eq!(reconnect_delay(100, u8::MAX), MAX_BACKOFF);
    assert_eq!(reconnect_delay(1, 0), Duration::from_millis(500));
}
