//! `true`, the value of a verb that needs none.

use serde::{Deserialize, Deserializer, Serialize, de::Error};

/// The value of a verb that takes no argument. A plan must write it as `true`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "bool")]
pub struct Yes;

impl From<Yes> for bool {
    fn from(Yes: Yes) -> bool {
        true
    }
}

impl<'de> Deserialize<'de> for Yes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Yes, D::Error> {
        match bool::deserialize(deserializer)? {
            true => Ok(Yes),
            false => Err(D::Error::custom("this action only accepts `true`; to disable the step, remove it")),
        }
    }
}
