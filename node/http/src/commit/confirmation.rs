//! Reads the side effects that a caller confirms: from a header in the admin API, and from checkboxes in a form.

use std::sync::{Arc, OnceLock};

use hyper::HeaderMap;
use hyper::header::HeaderName;
use symbolon_api::error::CONFIRM_HEADER;
use symbolon_base::formats::headers::split_header;
use symbolon_core::request::{Confirmations, MissingConfirmation, SideEffect};

use crate::middleware::error::ApiError;
use crate::middleware::read::FormFields;

/// The name of a form's checkboxes that confirm side effects. Each has the effect's name as its value.
pub const CONFIRM_FIELD: &str = "confirm_effect";

/// The confirmations of one HTTP request, and the first one that it turned out to lack.
#[derive(Clone, Default)]
pub struct RequestConfirmations {
    pub(super) given: Confirmations,
    missing: Arc<OnceLock<MissingConfirmation>>,
}

impl RequestConfirmations {
    pub(super) fn from_headers(headers: &HeaderMap) -> Result<RequestConfirmations, ApiError> {
        let parse = |name: &str| {
            SideEffect::parse(name).ok_or_else(|| {
                let known = Vec::from_iter(SideEffect::ALL.iter().map(|effect| effect.name())).join(", ");
                ApiError::new(
                    400,
                    "invalid",
                    format!("Symbolon-Confirm: unknown value {name:?}; use one of: {known}"),
                )
            })
        };
        let names = split_header(headers, HeaderName::from_static(CONFIRM_HEADER), b',');
        let given = names.filter(|name| !name.is_empty()).map(parse).collect::<Result<_, _>>()?;
        Ok(RequestConfirmations { given, missing: Arc::default() })
    }

    pub fn from_form(form: &FormFields) -> RequestConfirmations {
        let given = form.all(CONFIRM_FIELD).filter_map(SideEffect::parse).collect();
        RequestConfirmations { given, missing: Arc::default() }
    }

    pub(super) fn record_missing(&self, missing: &MissingConfirmation) {
        self.missing.get_or_init(|| missing.clone());
    }

    /// The confirmation for lack of which a change was refused.
    pub fn missing(&self) -> Option<&MissingConfirmation> {
        self.missing.get()
    }
}
