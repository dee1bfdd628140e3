//! CBOR helpers shared by the wire and disk formats. They are independent of message and collection types.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;

use minicbor::{Decoder, Encoder, decode, encode};

use crate::time::Wall;

/// An encoder into memory, which cannot fail.
pub(crate) type VecEncoder<'a> = Encoder<&'a mut Vec<u8>>;
/// The outcome of one encoding step.
pub(crate) type EncodeResult = Result<(), encode::Error<Infallible>>;

/// The initial capacity of an encoding buffer, in bytes. Most rows and values fit.
const INITIAL_CAPACITY: usize = 128;

impl<C> minicbor::Encode<C> for Wall {
    fn encode<W: encode::Write>(&self, e: &mut Encoder<W>, _: &mut C) -> Result<(), encode::Error<W::Error>> {
        e.u64(self.0)?.ok()
    }
}

impl<'b, C> minicbor::Decode<'b, C> for Wall {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Wall, decode::Error> {
        d.u64().map(Wall)
    }
}

/// Encodes a value as CBOR.
pub(crate) fn to_cbor(value: &impl minicbor::Encode<()>) -> Vec<u8> {
    encode_with(|e| e.encode(value)?.ok())
}

/// Decodes a value, and rejects trailing bytes.
pub(crate) fn from_cbor<T: for<'b> minicbor::Decode<'b, ()>>(bytes: &[u8]) -> Result<T, WireFault> {
    decode_with(bytes, |d| Ok(d.decode()?))
}

/// Copies the fields of `old` that this build does not know into `new`, so that an edit preserves what a newer build
/// wrote. `known` is `old` as re-encoded by this build. A value that is not a map is returned unchanged.
pub(crate) fn with_unknown_fields(new: Vec<u8>, old: &[u8], known: &[u8]) -> Vec<u8> {
    let (Some(mut fields), Some(old), Some(known)) = (split_map(&new), split_map(old), split_map(known)) else {
        return new;
    };
    let before = fields.len();
    fields.extend(old.into_iter().filter(|(key, _)| !known.contains_key(key)));
    if fields.len() == before {
        return new;
    }
    encode_map(fields)
}

/// The encoded value of one field of a map.
pub(crate) fn find_field(map: &[u8], key: u32) -> Option<&[u8]> {
    split_map(map)?.remove(&key)
}

/// A copy of a map in which one field has this encoded value.
pub(crate) fn with_field(map: &[u8], key: u32, value: &[u8]) -> Option<Vec<u8>> {
    let mut fields = split_map(map)?;
    fields.insert(key, value);
    Some(encode_map(fields))
}

/// A copy of a map without one field. `None` if it is not a map with that field.
pub(crate) fn without_field(map: &[u8], key: u32) -> Option<Vec<u8>> {
    let mut fields = split_map(map)?;
    fields.remove(&key)?;
    Some(encode_map(fields))
}

fn encode_map(fields: BTreeMap<u32, &[u8]>) -> Vec<u8> {
    let mut out = Vec::with_capacity(INITIAL_CAPACITY);
    let head = Encoder::new(&mut out).map(fields.len() as u64).map(drop);
    head.expect("writing into memory does not fail");
    for (key, value) in fields {
        Encoder::new(&mut out).u32(key).map(drop).expect("writing into memory does not fail");
        out.extend_from_slice(value);
    }
    out
}

/// Splits a map with integer keys into its fields, without decoding their values.
fn split_map(bytes: &[u8]) -> Option<BTreeMap<u32, &[u8]>> {
    let mut d = Decoder::new(bytes);
    let len = read_map_len(&mut d).ok()?;
    let mut entries = BTreeMap::new();
    for _ in 0..len {
        let key = d.u32().ok()?;
        let start = d.position();
        d.skip().ok()?;
        entries.insert(key, &bytes[start..d.position()]);
    }
    Some(entries)
}

/// A decoding error. The message never includes the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WireFault(pub &'static str);

impl fmt::Display for WireFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl std::error::Error for WireFault {}

impl From<decode::Error> for WireFault {
    fn from(_: decode::Error) -> WireFault {
        WireFault("malformed or unexpected CBOR")
    }
}

/// The bytes that `write` produces.
pub(crate) fn encode_with(write: impl FnOnce(&mut VecEncoder<'_>) -> EncodeResult) -> Vec<u8> {
    encode_into(Vec::with_capacity(INITIAL_CAPACITY), write)
}

/// Appends the bytes that `write` produces to `out`, whose capacity the caller may have reserved.
pub(crate) fn encode_into(mut out: Vec<u8>, write: impl FnOnce(&mut VecEncoder<'_>) -> EncodeResult) -> Vec<u8> {
    write(&mut Encoder::new(&mut out))
        .expect("writing into memory does not fail, and no field has an encoder that does");
    out
}

/// Decodes all of `bytes` with `read`.
pub(crate) fn decode_with<'b, T>(
    bytes: &'b [u8],
    read: impl FnOnce(&mut Decoder<'b>) -> Result<T, WireFault>,
) -> Result<T, WireFault> {
    let mut decoder = Decoder::new(bytes);
    let value = read(&mut decoder)?;
    if decoder.position() != bytes.len() {
        return Err(WireFault("unexpected trailing bytes"));
    }
    Ok(value)
}

/// The length of a definite array of at most `max` items.
pub(crate) fn read_array_len(d: &mut Decoder<'_>, max: usize) -> Result<usize, WireFault> {
    check_len(d.array()?, max)
}

/// An array of exactly `len` items.
pub(crate) fn expect_array_len(d: &mut Decoder<'_>, len: usize) -> Result<(), WireFault> {
    match read_array_len(d, len)? {
        found if found == len => Ok(()),
        _ => Err(WireFault("an array has the wrong length")),
    }
}

/// The length of a definite map of at most 256 entries.
pub(crate) fn read_map_len(d: &mut Decoder<'_>) -> Result<usize, WireFault> {
    check_len(d.map()?, 256)
}

/// Decodes a definite-length array of at most `max` items. The declared length is untrusted, so preallocation is
/// capped.
pub(crate) fn read_list<'b, T>(
    d: &mut Decoder<'b>,
    max: usize,
    mut item: impl FnMut(&mut Decoder<'b>) -> Result<T, WireFault>,
) -> Result<Vec<T>, WireFault> {
    let len = read_array_len(d, max)?;
    let mut items = Vec::with_capacity(len.min(256));
    for _ in 0..len {
        items.push(item(d)?);
    }
    Ok(items)
}

/// A byte string of exactly `N` bytes.
pub(crate) fn read_byte_array<const N: usize>(d: &mut Decoder<'_>) -> Result<[u8; N], WireFault> {
    d.bytes()?.try_into().map_err(|_| WireFault("a byte string has the wrong length"))
}

/// Decodes an optional value that is or contains an `index_only` enum, and rejects an unknown variant. A derived
/// decoder would instead skip the item after the index, and treat the field as absent.
pub(crate) fn read_optional_variant<'b, C, T: minicbor::Decode<'b, C>>(
    d: &mut Decoder<'b>,
    context: &mut C,
) -> Result<Option<T>, decode::Error> {
    d.decode_with(context).map_err(|_| decode::Error::message("invalid enum variant"))
}

/// Reads a string of at most `max` bytes.
pub(crate) fn read_text<'b>(d: &mut Decoder<'b>, max: usize) -> Result<&'b str, WireFault> {
    let text = d.str()?;
    if text.len() > max { Err(WireFault("a string is too long")) } else { Ok(text) }
}

/// Reads a map with integer keys; `field` reads the keys that it knows and returns false for the others, which are
/// skipped.
pub(crate) fn read_fields<'b>(
    d: &mut Decoder<'b>,
    mut field: impl FnMut(u32, &mut Decoder<'b>) -> Result<bool, WireFault>,
) -> Result<(), WireFault> {
    for _ in 0..read_map_len(d)? {
        let key = d.u32()?;
        if !field(key, d)? {
            d.skip()?;
        }
    }
    Ok(())
}

fn check_len(len: Option<u64>, max: usize) -> Result<usize, WireFault> {
    let len = len.ok_or(WireFault("indefinite lengths are not allowed"))?;
    usize::try_from(len).ok().filter(|len| *len <= max).ok_or(WireFault("too many items"))
}
