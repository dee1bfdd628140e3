//! A confirmation page: the consequences of an action, and whether it can be undone. With a script it opens in place.

use askama::Template;

use super::frame::Frame;
use crate::http::edit_form::FormBaseline;
use crate::i18n::SafeHtml;

#[derive(Template)]
#[template(path = "console/confirmation.html")]
pub(super) struct ConfirmActionPage<'a> {
    pub(super) frame: Frame,
    pub(super) headline: SafeHtml<'a>,
    pub(super) warning: Option<SafeHtml<'a>>,
    pub(super) points: Vec<SafeHtml<'a>>,
    /// Whether it can be undone.
    pub(super) last: SafeHtml<'a>,
    pub(super) button: SafeHtml<'a>,
    /// Whether the action is irreversible. The colour of the button shows this too.
    pub(super) is_final: bool,
    /// The URL to which the form is submitted.
    pub(super) address: String,
    /// The URL to return to on cancel.
    pub(super) back: String,
    pub(super) problem: String,
    pub(super) basis: FormBaseline,
}
