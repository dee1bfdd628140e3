//! Encodes whether a node's rounds with a peer get responses.

/// The status of one node's rounds with a peer whose own requests arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LinkStatus {
    /// Nothing indicates a one-way link.
    #[default]
    Normal = 0,
    /// The latest round got no response, which an ordinary outage may explain.
    Suspect = 1,
    /// The rounds keep getting no response.
    OneWay = 2,
}

impl LinkStatus {
    /// A newer build's code is ignored, like an unknown field.
    pub(super) fn from_code(code: u8) -> LinkStatus {
        match code {
            1 => LinkStatus::Suspect,
            2 => LinkStatus::OneWay,
            _ => LinkStatus::Normal,
        }
    }
}
