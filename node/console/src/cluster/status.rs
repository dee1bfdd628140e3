//! A node's status on a page: a word with a color and an icon, so that color is never the only cue.

use askama::Template;
use symbolon_api::health::{Health, Severity};
use symbolon_core::admission::MembershipStatus;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;

/// Renders as a badge. The diagram uses the same word, class and icon.
#[derive(Template)]
#[template(path = "console/cluster/status.html")]
pub(super) struct StatusBadge {
    pub(super) health: Health,
    pub(super) word: SafeHtml<'static>,
}

impl StatusBadge {
    pub(super) fn new(texts: &Texts, health: Health) -> StatusBadge {
        let text = &texts.node_status;
        let word = match health {
            Health::Healthy => text.healthy(),
            Health::Syncing => text.syncing(),
            Health::NeedsAttention => text.needs_attention(),
            Health::NotReady => text.not_ready(),
            Health::Unreachable => text.unreachable(),
            Health::Left => text.left(),
            Health::Expelled => text.expelled(),
        };
        StatusBadge { health, word: word.into_owned() }
    }

    /// The CSS class that sets the color.
    pub(super) fn class(&self) -> &'static str {
        match self.health.severity() {
            Severity::Ok => "is-ok",
            Severity::Warning => "is-warning",
            Severity::Critical => "is-critical",
            Severity::Inactive => "is-inactive",
        }
    }

    /// The icon as an SVG path, in a square of 12 units around the origin.
    pub(super) fn icon(&self) -> &'static str {
        match self.health {
            Health::Healthy => "M-4,0l3,3,5-6",
            Health::Syncing => "M-4-2.5h8l-2-2M4,2.5h-8l2,2",
            Health::NeedsAttention | Health::NotReady => "M0-4.5v5.5M0,4.2v.1",
            Health::Unreachable => "M-3.5-3.5l7,7m0-7l-7,7",
            Health::Left | Health::Expelled => "M-4,0h8",
        }
    }
}

/// The status of a node that left or was expelled; `None` for any other node.
pub(super) fn for_former_member(membership_status: MembershipStatus) -> Option<Health> {
    match membership_status {
        MembershipStatus::Left => Some(Health::Left),
        MembershipStatus::PutOut => Some(Health::Expelled),
        MembershipStatus::Member | MembershipStatus::Stranger => None,
    }
}
