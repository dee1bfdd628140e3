//! Stores the state of individual features by type, so that `App` does not depend on their modules.

use std::any::{Any, TypeId};
use std::sync::OnceLock;

use crate::limit::BucketHashKey;

/// State that one feature keeps for as long as the node runs, such as a rate limiter or a cache.
pub trait Component: Any + Send + Sync {
    /// Creates the state at its first use. It must not call `App::component`, which would deadlock.
    fn new(key: BucketHashKey) -> Self;
}

/// One value of each component type, in an append-only list that readers traverse without a lock.
#[derive(Default)]
pub(super) struct ComponentMap(OnceLock<Box<ComponentEntry>>);

struct ComponentEntry {
    type_id: TypeId,
    value: Box<dyn Any + Send + Sync>,
    rest: ComponentMap,
}

impl ComponentMap {
    pub(super) fn get_or_create<T: Component>(&self, key: BucketHashKey) -> &T {
        let (type_id, mut list) = (TypeId::of::<T>(), self);
        loop {
            // Another thread may append a different type first. The search then continues after that entry.
            let create =
                || Box::new(ComponentEntry { type_id, value: Box::new(T::new(key)), rest: ComponentMap::default() });
            let entry = list.0.get_or_init(create);
            if entry.type_id == type_id {
                return entry.value.downcast_ref().expect("an entry has the type ID of its value");
            }
            list = &entry.rest;
        }
    }
}
