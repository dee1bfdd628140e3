//! Values of cells. A value keeps the bytes that its author wrote, and is decoded when it is first read. So fields of newer builds
//! are kept unchanged.

use std::fmt;
use std::sync::OnceLock;

use super::oversized::check_size;
use super::value_storage::{ValueStorage, pack_into_blocks};
use crate::codec;
use crate::config::MAX_VALUE_BYTES;
use crate::crdt::{Cell, Fingerprint};
use crate::fault::Invalid;
use crate::state::{CellId, CollectionValue};

/// One value of a cell.
#[derive(Clone)]
pub struct Value {
    storage: ValueStorage,
}

/// A decoded value, and the variant of it that [`Value::read_restricted`] derives.
struct Decoded<T> {
    value: T,
    restricted: OnceLock<Box<T>>,
}

impl Value {
    /// Encodes a value.
    ///
    /// # Errors
    /// If the value is beyond its bounds, or too long.
    pub fn of<T: CollectionValue>(value: &T) -> Result<Value, Invalid> {
        value.check()?;
        Value::bounded(T::NAME, codec::to_cbor(value))
    }

    /// Encodes an edited value. Fields of the former value that this build does not know are kept.
    ///
    /// # Errors
    /// As [`Value::of`].
    pub fn edit<T: CollectionValue>(value: &T, former: &Value) -> Result<Value, Invalid> {
        value.check()?;
        let known = former.read::<T>().map(codec::to_cbor).unwrap_or_default();
        Value::bounded(T::NAME, codec::with_unknown_fields(codec::to_cbor(value), former.raw(), &known))
    }

    fn bounded(name: &'static str, raw: Vec<u8>) -> Result<Value, Invalid> {
        check_size(name, &raw, MAX_VALUE_BYTES).map(|()| Value::from_bytes(&raw))
    }

    /// A value as its author wrote it.
    pub fn from_bytes(raw: &[u8]) -> Value {
        Value { storage: ValueStorage::new(raw) }
    }

    /// Moves the values of these cells into shared blocks, which need less memory. Their contents do not change.
    pub(crate) fn pack_cells(cells: &mut [(CellId, Cell<Value>)]) {
        pack_into_blocks(cells.iter_mut().flat_map(|(_, cell)| cell.values_mut()).map(|value| &mut value.storage));
    }

    /// The author's bytes.
    pub fn raw(&self) -> &[u8] {
        self.storage.bytes()
    }

    /// The decoded value; `None` if this build cannot read it, or if it is beyond its bounds.
    pub fn read<T: CollectionValue>(&self) -> Option<&T> {
        Some(&self.decoded::<T>()?.value)
    }

    /// The decoded value after `restrict` has removed what a concurrent value contradicts. The result is cached, so
    /// all callers must pass the same function for one type.
    pub(super) fn read_restricted<T: CollectionValue>(&self, restrict: fn(&T) -> T) -> Option<&T> {
        let Decoded { value, restricted } = self.decoded::<T>()?;
        Some(restricted.get_or_init(|| Box::new(restrict(value))))
    }

    fn decoded<T: CollectionValue>(&self) -> Option<&Decoded<T>> {
        let read = self.storage.cache().get_or_init(|| {
            let value: T = codec::from_cbor(self.raw()).ok()?;
            value.check().is_ok().then(|| Box::new(Decoded { value, restricted: OnceLock::new() }) as _)
        });
        read.as_ref()?.downcast_ref()
    }
}

/// Prints only the length: a value may be a secret.
impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Value({} bytes)", self.raw().len())
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        self.raw() == other.raw()
    }
}

impl Eq for Value {}

impl Fingerprint for Value {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&(self.raw().len() as u64).to_le_bytes());
        sink(self.raw());
    }
}
