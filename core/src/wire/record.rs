//! Encodes and decodes node records. A record is a map with integer keys, signed as a whole by the node that it
//! describes.

use std::collections::BTreeMap;
use std::sync::Arc;

use minicbor::Decoder;

use crate::codec::{
    EncodeResult, VecEncoder, WireFault, decode_with, encode_into, expect_array_len, read_byte_array, read_fields,
    read_list, read_text,
};
use crate::compact::CollectTree;
use crate::config::{MAX_ADDRESS_BYTES, MAX_ID_BYTES, MAX_LOCAL_SECTIONS, MAX_TOKEN_KEYS, MAX_WRAPPING_KEYS};
use crate::crdt::{Incarnation, NodeId};
use crate::crypto::{JwsAlgorithm, JwsPublicKey, Signature, SigningKey, VerifyingKey};
use crate::state::{KeyStage, NodeRecord, PublishedKey, RecoveryMark, RoleGroups, WrappingKeyId};
use crate::time::Wall;

const SIGNATURE_CONTEXT: &[u8] = b"symbolon/record/v1\0";
/// The initial size of the buffer. Most records fit into it.
const INITIAL_CAPACITY: usize = 2048;
/// The largest record that is read. It exceeds the size of a record whose fields are all at their limits.
pub const MAX_RECORD_BYTES: usize = 24 << 10;
/// The most signing keys of algorithms other than ES256 that are accepted. It leaves room for algorithms of newer builds.
const MAX_READ_KEYS: usize = 64;

/// Signs a record: fills in its bytes and its signature.
pub fn sign(mut record: NodeRecord, key: &dyn SigningKey, cluster: &[u8; 16]) -> NodeRecord {
    record.raw = encode_into(Vec::with_capacity(INITIAL_CAPACITY), |e| write(e, &record)).into();
    record.signature = key.sign(&signed_bytes(cluster, &record.raw));
    record
}

/// Returns true if this key signed the record for this cluster.
pub fn verify(record: &NodeRecord, key: &dyn VerifyingKey, cluster: &[u8; 16]) -> bool {
    key.verify(&signed_bytes(cluster, &record.raw), &record.signature)
}

/// Decodes a record. Its signature is not verified yet.
///
/// # Errors
/// If the bytes are not a record.
pub fn decode(raw: &Arc<[u8]>, signature: Signature) -> Result<NodeRecord, WireFault> {
    if raw.len() > MAX_RECORD_BYTES {
        return Err(WireFault("a node record is too long"));
    }
    let mut record = decode_with(raw, read)?;
    // The signature covers the original bytes, including any fields that this build cannot read.
    record.raw = raw.clone();
    record.signature = signature;
    Ok(record)
}

/// The node that a record describes, read from its first field alone. `None` if the record begins with another field.
pub(crate) fn peek_node_id(raw: &[u8]) -> Option<NodeId> {
    let mut head = Decoder::new(raw);
    head.map().ok()?;
    (head.u8().ok()? == 0).then(|| read_byte_array(&mut head).ok().map(NodeId))?
}

fn signed_bytes(cluster: &[u8; 16], raw: &[u8]) -> Vec<u8> {
    [SIGNATURE_CONTEXT, cluster, raw].concat()
}

fn write(e: &mut VecEncoder<'_>, record: &NodeRecord) -> EncodeResult {
    let NodeRecord {
        node,
        version,
        name,
        incarnation,
        supersedes,
        address,
        link,
        ldap_url,
        gossip_key,
        kem_key,
        token_keys,
        wrapping,
        wrapping_used,
        local_sections,
        role_groups,
        issuer_fingerprint,
        cluster_key_fingerprint,
        unconfirmed,
        signed,
        raw: _,
        signature: _,
    } = record;
    let has_timestamp = signed.0 > 0;
    let (es256, other_keys): (Vec<_>, Vec<_>) =
        token_keys.iter().partition(|key| key.algorithm() == JwsAlgorithm::Es256);
    let optional = [
        has_timestamp,
        !other_keys.is_empty(),
        !link.is_empty(),
        unconfirmed.is_some(),
        supersedes.is_some(),
        !wrapping_used.is_empty(),
        !local_sections.is_empty(),
        role_groups.is_some(),
        !ldap_url.is_empty(),
        issuer_fingerprint.is_some(),
        cluster_key_fingerprint.is_some(),
    ];
    e.map(9 + optional.into_iter().filter(|is_present| *is_present).count() as u64)?;
    e.u8(0)?.bytes(&node.0)?;
    e.u8(1)?.u64(*version)?;
    e.u8(2)?.str(name)?;
    e.u8(3)?.u64(incarnation.0)?;
    e.u8(4)?.str(address)?;
    e.u8(5)?.bytes(gossip_key)?;
    e.u8(6)?.bytes(&kem_key[..])?;
    e.u8(7)?.array(es256.len() as u64)?;
    es256.into_iter().try_for_each(|key| write_es256_key(e, key))?;
    e.u8(8)?.array(wrapping.len() as u64)?;
    wrapping.iter().try_for_each(|id| e.bytes(&id.0)?.ok())?;
    if has_timestamp {
        e.u8(9)?.u64(signed.0)?;
    }
    if !other_keys.is_empty() {
        e.u8(10)?.array(other_keys.len() as u64)?;
        other_keys.into_iter().try_for_each(|key| write_tagged_key(e, key))?;
    }
    write_text(e, 11, link)?;
    unconfirmed.iter().try_for_each(|mark| e.u8(14)?.u8(recovery_mark_code(*mark))?.ok())?;
    supersedes.iter().try_for_each(|other| e.u8(15)?.u64(other.0)?.ok())?;
    if !wrapping_used.is_empty() {
        e.u8(16)?.array(wrapping_used.len() as u64)?;
        wrapping_used.iter().try_for_each(|(id, at)| e.array(2)?.bytes(&id.0)?.u64(at.0)?.ok())?;
    }
    write_local_sections(e, local_sections)?;
    role_groups.iter().try_for_each(|groups| write_role_groups(e, groups))?;
    write_text(e, 78, ldap_url)?;
    issuer_fingerprint.iter().try_for_each(|fingerprint| e.u8(79)?.u32(*fingerprint)?.ok())?;
    cluster_key_fingerprint.iter().try_for_each(|fingerprint| e.u8(80)?.u32(*fingerprint)?.ok())
}

fn write_text(e: &mut VecEncoder<'_>, key: u8, text: &str) -> EncodeResult {
    if text.is_empty() { Ok(()) } else { e.u8(key)?.str(text)?.ok() }
}

fn write_role_groups(e: &mut VecEncoder<'_>, groups: &RoleGroups) -> EncodeResult {
    e.u8(73)?.array(3)?.str(&groups.admin_group)?.str(&groups.helper_group)?;
    e.bool(groups.is_helper_from_option)?.ok()
}

fn read_role_groups(d: &mut Decoder<'_>) -> Result<RoleGroups, WireFault> {
    expect_array_len(d, 3)?;
    let admin_group = read_text(d, MAX_ID_BYTES)?.to_owned();
    let helper_group = read_text(d, MAX_ID_BYTES)?.to_owned();
    Ok(RoleGroups { admin_group, helper_group, revisions: None, is_helper_from_option: d.bool()? })
}

fn read_wrapping_used(d: &mut Decoder<'_>) -> Result<(WrappingKeyId, Wall), WireFault> {
    expect_array_len(d, 2)?;
    Ok((WrappingKeyId(read_byte_array(d)?), Wall(d.u64()?)))
}

fn write_local_sections(e: &mut VecEncoder<'_>, sections: &BTreeMap<String, u32>) -> EncodeResult {
    if !sections.is_empty() {
        e.u8(60)?.array(sections.len() as u64)?;
    }
    sections.iter().try_for_each(|(name, fingerprint)| e.array(2)?.str(name)?.u32(*fingerprint)?.ok())
}

fn read_local_section(d: &mut Decoder<'_>) -> Result<(String, u32), WireFault> {
    expect_array_len(d, 2)?;
    Ok((read_text(d, MAX_ID_BYTES)?.to_owned(), d.u32()?))
}

/// The number that stands for a mark in records. It never changes.
fn recovery_mark_code(mark: RecoveryMark) -> u8 {
    match mark {
        RecoveryMark::Lost => 0,
        RecoveryMark::Restored => 1,
        RecoveryMark::Joining => 2,
    }
}

/// Reads a mark. One that only a newer build knows counts as a lost database, so that the check fails closed.
fn read_recovery_mark(d: &mut Decoder<'_>) -> Result<RecoveryMark, WireFault> {
    let number = d.u8()?;
    let known =
        [RecoveryMark::Restored, RecoveryMark::Joining].into_iter().find(|mark| recovery_mark_code(*mark) == number);
    Ok(known.unwrap_or(RecoveryMark::Lost))
}

fn write_es256_key(e: &mut VecEncoder<'_>, key: &PublishedKey) -> EncodeResult {
    e.array(5)?;
    write_key(e, key)
}

/// Writes a key with its algorithm in front. Builds that know only ES256 skip the whole field.
fn write_tagged_key(e: &mut VecEncoder<'_>, key: &PublishedKey) -> EncodeResult {
    e.array(6)?.u8(algorithm_code(key.algorithm()))?;
    write_key(e, key)
}

fn write_key(e: &mut VecEncoder<'_>, key: &PublishedKey) -> EncodeResult {
    let (stage, until) = match key.stage {
        KeyStage::Upcoming => (0, 0),
        KeyStage::Active => (1, 0),
        KeyStage::Retiring(until) => (2, until.0),
    };
    e.str(&key.kid)?.bytes(key.public.bytes())?.u64(key.published.0)?.u8(stage)?.u64(until)?.ok()
}

/// The number that stands for an algorithm in records. It never changes.
fn algorithm_code(algorithm: JwsAlgorithm) -> u8 {
    match algorithm {
        JwsAlgorithm::Es256 => 0,
        JwsAlgorithm::Rs256 => 1,
        JwsAlgorithm::EdDsa => 2,
        JwsAlgorithm::MlDsa44 => 3,
    }
}

fn read(d: &mut Decoder<'_>) -> Result<NodeRecord, WireFault> {
    let (mut node, mut version, mut incarnation, mut gossip_key, mut kem_key) = (None, None, None, None, None);
    let [mut name, mut address, mut link, mut ldap_url] = [(); 4].map(|()| Arc::<str>::from(""));
    let (mut token_keys, mut other_keys, mut wrapping, mut signed) = (Vec::new(), Vec::new(), Vec::new(), Wall(0));
    let mut unconfirmed = None;
    let mut cluster_key_fingerprint = None;
    let mut wrapping_used = Vec::new();
    let (mut local_sections, mut role_groups, mut supersedes, mut issuer_fingerprint) =
        (Vec::new(), None, None, None);
    read_fields(d, |key, d| {
        match key {
            0 => node = Some(NodeId(read_byte_array(d)?)),
            1 => version = Some(d.u64()?),
            2 => name = read_text(d, MAX_ID_BYTES)?.into(),
            3 => incarnation = Some(Incarnation(d.u64()?)),
            4 => address = read_text(d, MAX_ADDRESS_BYTES)?.into(),
            5 => gossip_key = Some(read_byte_array(d)?),
            6 => kem_key = Some(Box::new(read_byte_array(d)?)),
            7 => token_keys = read_list(d, MAX_TOKEN_KEYS, read_es256_key)?,
            8 => wrapping = read_list(d, MAX_WRAPPING_KEYS, |d| Ok(WrappingKeyId(read_byte_array(d)?)))?,
            9 => signed = Wall(d.u64()?),
            10 => other_keys = read_list(d, MAX_READ_KEYS, read_tagged_key)?,
            11 => link = read_text(d, MAX_ADDRESS_BYTES)?.into(),
            // Keys 12 and 13 are retired. Stored records may contain them, so they must not be reused.
            14 => unconfirmed = Some(read_recovery_mark(d)?),
            15 => supersedes = Some(Incarnation(d.u64()?)),
            16 => wrapping_used = read_list(d, MAX_WRAPPING_KEYS, read_wrapping_used)?,
            60 => local_sections = read_list(d, MAX_LOCAL_SECTIONS, read_local_section)?,
            73 => role_groups = Some(read_role_groups(d)?),
            78 => ldap_url = read_text(d, MAX_ID_BYTES)?.into(),
            79 => issuer_fingerprint = Some(d.u32()?),
            80 => cluster_key_fingerprint = Some(d.u32()?),
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    let missing = WireFault("a node record is missing a required field");
    token_keys.extend(other_keys);
    Ok(NodeRecord {
        node: node.ok_or(missing)?,
        version: version.ok_or(missing)?,
        name,
        incarnation: incarnation.ok_or(missing)?,
        supersedes,
        address,
        link,
        ldap_url,
        gossip_key: gossip_key.ok_or(missing)?,
        kem_key: kem_key.ok_or(missing)?,
        token_keys: token_keys.into_iter().flatten().collect(),
        wrapping,
        wrapping_used,
        local_sections: local_sections.into_iter().collect_tree(),
        role_groups,
        issuer_fingerprint,
        cluster_key_fingerprint,
        unconfirmed,
        signed,
        raw: [].into(),
        signature: [0; 64],
    })
}

/// Reads an ES256 key. Returns `None` if this build does not know its stage: it then ignores the key, and passes the record on
/// unchanged.
fn read_es256_key(d: &mut Decoder<'_>) -> Result<Option<PublishedKey>, WireFault> {
    expect_array_len(d, 5)?;
    let kid = read_text(d, 64)?.into();
    let public = JwsPublicKey::Es256(read_byte_array(d)?);
    read_key(d, kid, Some(public))
}

/// Reads a key of another algorithm. Returns `None` if this build does not know its algorithm or its stage.
fn read_tagged_key(d: &mut Decoder<'_>) -> Result<Option<PublishedKey>, WireFault> {
    expect_array_len(d, 6)?;
    let algorithm = d.u8()?;
    let algorithm = JwsAlgorithm::ALL.into_iter().find(|known| algorithm_code(*known) == algorithm);
    let (kid, public) = (read_text(d, 64)?.into(), d.bytes()?);
    let public = algorithm
        .filter(|known| *known != JwsAlgorithm::Es256)
        .and_then(|known| JwsPublicKey::from_bytes(known, public));
    read_key(d, kid, public)
}

/// Reads the publication time and stage that follow a public key.
fn read_key(
    d: &mut Decoder<'_>,
    kid: Arc<str>,
    public: Option<JwsPublicKey>,
) -> Result<Option<PublishedKey>, WireFault> {
    let published = Wall(d.u64()?);
    let stage = match (d.u8()?, Wall(d.u64()?)) {
        (0, _) => KeyStage::Upcoming,
        (1, _) => KeyStage::Active,
        (2, until) => KeyStage::Retiring(until),
        _ => return Ok(None),
    };
    Ok(public.map(|public| PublishedKey { kid, public, published, stage }))
}
