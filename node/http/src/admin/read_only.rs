//! The read-only fields of a resource, which an update may repeat, so that PUT accepts what GET returns.

use serde_json::{Map, Value};

use crate::middleware::error::ApiError;

/// The read-only fields of one kind of resource.
pub(super) struct ReadOnlyFields {
    /// Fields that must have their current value, each with the route that changes it, if any.
    pub(super) fixed: &'static [(&'static str, Option<&'static str>)],
    /// Fields that change without an administrator's request, or as a side effect of the update. They must have their
    /// current value too, except in a copy of a response, which may be outdated through no fault of the caller.
    pub(super) status: &'static [&'static str],
    /// The field that identifies a copy of a response: only the server assigns it, so callers have no reason to write it.
    pub(super) copy_marker: Option<&'static str>,
}

impl ReadOnlyFields {
    /// Whether an update is a copy of a response, possibly edited.
    pub(super) fn is_response_copy(&self, update: &Map<String, Value>) -> bool {
        self.copy_marker.is_some_and(|marker| update.contains_key(marker))
    }

    /// Removes the read-only fields from an update, and returns a warning if a copy has outdated status fields.
    /// `current` is what GET returns, or `None` if the resource does not exist, which the core then reports.
    ///
    /// # Errors
    /// The first field that the update would change.
    pub(super) fn strip_from(
        &self,
        update: &mut Map<String, Value>,
        current: Option<&Map<String, Value>>,
    ) -> Result<Option<String>, ApiError> {
        let is_copy = self.is_response_copy(update);
        let mut differs = |name: &str| {
            let sent = update.remove(name);
            sent.zip(current).is_some_and(|(sent, current)| !matches_current(&sent, current.get(name)))
        };
        if let Some((name, route)) = self.fixed.iter().find(|(name, _)| differs(name)) {
            return Err(read_only_error(name, *route));
        }
        let outdated: Vec<&str> = self.status.iter().copied().filter(|name| differs(name)).collect();
        match outdated.first() {
            None => Ok(None),
            Some(name) if !is_copy => Err(read_only_error(name, None)),
            Some(_) => Ok(Some(format!(
                "these read-only fields differ from their current values and were not applied: {}",
                outdated.join(", ")
            ))),
        }
    }
}

/// The error for an update that would change a read-only field.
pub(super) fn read_only_error(name: &str, route: Option<&str>) -> ApiError {
    let message = match route {
        Some(route) => format!("{name}: this field is read-only here; to change it, use {route}"),
        None => format!("{name}: this field is read-only; omit it, or send its current value"),
    };
    ApiError::new(400, "invalid", message)
}

/// Compares a field with its current value. Responses omit empty lists, and the order of a list has no meaning.
fn matches_current(sent: &Value, current: Option<&Value>) -> bool {
    let sorted = |items: &[Value]| {
        let mut items: Vec<String> = items.iter().map(Value::to_string).collect();
        items.sort_unstable();
        items
    };
    match (sent, current) {
        (Value::Array(sent), Some(Value::Array(current))) => sorted(sent) == sorted(current),
        (Value::Array(sent), None) => sent.is_empty(),
        (sent, current) => sent == current.unwrap_or(&Value::Null),
    }
}
