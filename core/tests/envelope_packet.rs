//! Tests of the packet encoding: any input decodes or is refused without a panic, lengths are limited, and only
//! version 1 is accepted.

use proptest::prelude::*;
use symbolon_core::envelope::{Packet, Purpose};
use symbolon_core::fault::Reject;
use symbolon_core::time::Wall;
use symbolon_core::wire::packet::{decode, encode};

fn packet() -> Packet {
    Packet {
        purpose: Purpose::SyncReply,
        cluster: [1; 16],
        sender: [2; 16],
        receiver: [3; 16],
        incarnation: u64::MAX,
        sent: Wall(1_800_000_000_000),
        nonce: [4; 16],
        body: b"body".to_vec(),
    }
}

/// The expected encoding in version 1.
fn bytes() -> Vec<u8> {
    let id = |byte| [[0x50].as_slice(), &[byte; 16]].concat();
    [
        vec![0x89, 0x01, 0x02],
        id(1),
        id(2),
        id(3),
        vec![0x1b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
        vec![0x1b, 0x00, 0x00, 0x01, 0xa3, 0x18, 0x5c, 0x50, 0x00],
        id(4),
        vec![0x44],
        b"body".to_vec(),
    ]
    .concat()
}

#[test]
fn the_encoding_of_version_1_does_not_change() {
    assert_eq!(*encode(&packet()), bytes());
    assert_eq!(decode(&bytes()), Ok(packet()));
}

#[test]
fn each_purpose_has_a_number_of_its_own() {
    let known: Vec<_> = (0..=u8::MAX).filter_map(Purpose::from_code).collect();
    let all = [Purpose::Sync, Purpose::SyncReply, Purpose::WrappingKey, Purpose::Query, Purpose::QueryAnswer];
    assert_eq!(known, [&all[..], &[Purpose::Claim, Purpose::ClaimAnswer]].concat());
    assert!(known.iter().all(|purpose| Purpose::from_code(purpose.code()) == Some(*purpose)));
}

#[test]
fn other_versions_and_shapes_are_refused() {
    let with = |at: usize, byte: u8| {
        let mut bytes = bytes();
        bytes[at] = byte;
        decode(&bytes)
    };
    assert_eq!(with(1, 2), Err(Reject::Version));
    assert_eq!(with(0, 0x88), Err(Reject::Malformed), "a missing field");
    assert_eq!(with(0, 0x9f), Err(Reject::Malformed), "an array of indefinite length");
    assert_eq!(with(2, 8), Err(Reject::Malformed), "an unknown purpose");
    assert_eq!(with(3, 0x4f), Err(Reject::Malformed), "an identifier of 15 bytes");
    let last = bytes().len();
    for length in 0..last {
        assert_eq!(decode(&bytes()[..length]), Err(Reject::Malformed), "{length} bytes");
    }
    assert_eq!(decode(&[bytes(), vec![0]].concat()), Err(Reject::Malformed), "an additional byte");
    assert_eq!(with(last - 5, 0x5b), Err(Reject::Malformed), "a body that claims to be huge");
}

proptest! {
    #[test]
    fn any_bytes_are_read_without_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decode(&bytes);
    }

    #[test]
    fn any_single_change_is_read_without_a_panic(at in 0..94_usize, byte in any::<u8>()) {
        let mut bytes = bytes();
        bytes[at] = byte;
        if let Ok(packet) = decode(&bytes) {
            prop_assert_eq!(decode(&encode(&packet)), Ok(packet));
        }
    }
}
