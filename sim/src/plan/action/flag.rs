//! The placeholder value for actions without an argument.

use serde::{Deserialize, Deserializer, Serialize, de::Error};

/// The value of an action without an argument. A plan must write it as `true`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "bool")]
pub struct TrueFlag;

impl From<TrueFlag> for bool {
    fn from(TrueFlag: TrueFlag) -> bool {
        true
    }
}

impl<'de> Deserialize<'de> for TrueFlag {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TrueFlag, D::Error> {
        match bool::deserialize(deserializer)? {
            true => Ok(TrueFlag),
            false => Err(D::Error::custom("this action only accepts `true`; to disable the step, remove it")),
        }
    }
}
