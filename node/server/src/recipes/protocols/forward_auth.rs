//! The profile and the settings of forward auth apps.

use serde_json::{Map, Value};

use super::{Connection, Format, NewApp, ProtocolSetup};
use crate::recipes::FilledSetting;

pub(super) struct Setup;

impl ProtocolSetup for Setup {
    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String> {
        let mut profile = app.fields;
        if !app.addresses.is_empty() {
            profile.insert("origins".into(), app.addresses.into());
        }
        Ok(profile)
    }

    fn formats(&self) -> &'static [Format] {
        &[Format { name: "generic", title: "Generic" }]
    }

    fn settings(&self, _connection: &Connection<'_>, _format: &str) -> Result<Vec<FilledSetting>, String> {
        Ok(Vec::new())
    }
}
