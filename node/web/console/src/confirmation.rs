//! The page that asks an administrator to confirm an action. It states the consequences, and whether they can be
//! undone. With JavaScript it opens within the current page.

use askama::Template;
use symbolon_server_http::edit_form::FormBaseline;
use symbolon_server_http::i18n::sentence::SafeHtml;

use super::frame::Frame;

#[derive(Template)]
#[template(path = "console/confirmation.html")]
pub(crate) struct ConfirmActionPage<'a> {
    pub(super) frame: Frame,
    pub(super) headline: SafeHtml<'a>,
    pub(super) warning: Option<SafeHtml<'a>>,
    pub(super) points: Vec<SafeHtml<'a>>,
    /// The closing sentence, which states whether the action can be undone.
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
