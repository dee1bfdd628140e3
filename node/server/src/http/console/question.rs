//! A confirmation page: the consequences of an action, and whether it can be undone. With a script it opens in place.

use askama::Template;

use super::frame::Frame;
use crate::http::edit_form::Basis;
use crate::i18n::Words;

#[derive(Template)]
#[template(path = "console/question.html")]
pub(super) struct QuestionPage<'a> {
    pub(super) frame: Frame,
    pub(super) headline: Words<'a>,
    pub(super) warning: Option<Words<'a>>,
    pub(super) points: Vec<Words<'a>>,
    /// Whether it can be undone.
    pub(super) last: Words<'a>,
    pub(super) button: Words<'a>,
    /// Whether the action is irreversible. The colour of the button shows this too.
    pub(super) is_final: bool,
    /// Where the answer goes.
    pub(super) address: String,
    /// The URL to return to on cancel.
    pub(super) back: String,
    pub(super) problem: String,
    pub(super) basis: Basis,
}
