//! The page that asks an administrator to confirm an action. It states the consequences, and whether they can be
//! undone. With JavaScript it opens within the current page.

use askama::Template;
use symbolon_core::request::SideEffect;
use symbolon_http::edit_form::FormBaseline;
use symbolon_http::i18n::sentence::SafeHtml;

use super::frame::Frame;

#[derive(Template)]
#[template(path = "console/confirmation.html")]
pub(crate) struct ConfirmActionPage<'a> {
    pub(super) frame: Frame,
    pub(super) headline: SafeHtml<'a>,
    pub(super) warning: Option<SafeHtml<'a>>,
    pub(super) points: Vec<SafeHtml<'a>>,
    /// The side effects of which the user must choose one, each with its label.
    pub(super) choices: Vec<(SideEffect, SafeHtml<'a>)>,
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

/// The headline, the consequences, the sentence on whether they can be undone, and the button's label.
pub(crate) type ConfirmationTexts<'a> = (SafeHtml<'a>, Vec<SafeHtml<'a>>, SafeHtml<'a>, SafeHtml<'a>);

impl<'a> ConfirmActionPage<'a> {
    /// The page for an irreversible action. Both paths are relative to the site's root.
    pub(crate) fn new(
        frame: Frame,
        (headline, points, last, button): ConfirmationTexts<'a>,
        action_path: &str,
        cancel_path: &str,
        problem: String,
    ) -> ConfirmActionPage<'a> {
        let (address, back, basis) =
            (frame.url_for(action_path), frame.url_for(cancel_path), FormBaseline::default());
        ConfirmActionPage {
            frame,
            headline,
            warning: None,
            points,
            choices: Vec::new(),
            last,
            button,
            is_final: true,
            address,
            back,
            problem,
            basis,
        }
    }
}
