//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::collections::BTreeMap;

use crate::recipes::Recipe;

#[doc(hidden)]
impl Recipe {
    pub fn usual(&self) -> BTreeMap<String, String> {
        self.default_values()
    }
}
