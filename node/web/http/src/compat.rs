//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use symbolon_api::settings::SettingsSection;
use symbolon_core::crypto::Crypto;
use symbolon_core::state::SectionName;
use symbolon_core::time::Wall;
use symbolon_server_base::config::Settings;
use symbolon_server_base::net::listeners::Listeners;
use symbolon_server_base::pki::authority::Authority;

use crate::i18n::Messages;
use crate::recipes::quote::{Syntax, Within};
use crate::recipes::wanted::WantedApp;
use crate::recipes::{Addresses, Recipe};
use crate::settings::LiveSettings;
use crate::setup::branding::Logo;
use crate::setup::first_start::link::{SetupLinkKey, SetupLock};
use crate::setup::first_start::{PendingSetup, SetupServer};
use crate::setup::new_node::{Basics, Pems};
use crate::setup::own_command::{Deployment, Installed};

#[doc(hidden)]
#[rustfmt::skip]
impl Recipe {
    pub fn ways(&self) -> Vec<&str> { self.config_methods() }
    pub fn usual_way(&self) -> Option<&str> { self.default_method() }
    pub fn check_way(&self, way: Option<&str>) -> Result<(), String> { self.check_method(way) }
    pub fn start_at(&self, address: &str, values: &BTreeMap<String, String>) -> Option<String> { self.sign_in_url(address, values) }
    pub fn usual(&self) -> BTreeMap<String, String> { self.default_values() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Messages {
    pub fn say<'a>(&self, english: &'a str) -> Cow<'a, str> { self.localize_text(english) }
    pub fn say_recorded<'a>(&self, record: &serde_json::Value, english: &'a str) -> Cow<'a, str> { self.localize_recorded(record, english) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Addresses {
    pub fn takes(self, count: usize) -> bool { self.allows_count(count) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Syntax {
    pub fn comment(self) -> (&'static str, &'static str) { self.comment_delimiters() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Within {
    pub fn after(line: &str) -> Within { Self::at_end_of(line) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl WantedApp<'_> {
    pub fn groups(&self) -> impl Iterator<Item = (&String, serde_json::Value)> { self.role_groups() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl LiveSettings {
    pub fn describe(&self, name: &SectionName) -> Option<SettingsSection> { self.describe_section(name) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Logo {
    pub fn of(bytes: Vec<u8>) -> Result<Logo, std::io::Error> { Self::from_bytes(bytes) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl PendingSetup {
    pub fn join(&self, cluster: &str, issuer: &str, invitation: &str) -> Result<(), String> { self.create_joining_node(cluster, issuer, invitation) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SetupServer {
    pub async fn made(self) -> Listeners { self.wait_for_setup().await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SetupLinkKey {
    pub fn link(&self, now: Wall) -> zeroize::Zeroizing<String> { self.create_link(now) }
    pub fn admits(&self, token: &str, now: Wall) -> bool { self.is_valid_token(token, now) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SetupLock {
    pub fn begin(dir: &Path, origin: String, crypto: &Crypto) -> Result<SetupLock, String> { Self::acquire(dir, origin, crypto) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Basics<'_> {
    pub fn text(&self) -> String { self.to_toml() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Pems {
    pub fn make(ca: &Authority, name: &str, settings: &Settings) -> Result<Pems, rcgen::Error> { Self::generate(ca, name, settings) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Deployment {
    pub fn of(config: &Path) -> Deployment { Self::detect(config) }
    pub fn others(&self) -> [Installed; 3] { self.install_methods() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Installed {
    pub fn join(self, invitation: &str) -> String { self.join_commands(invitation) }
}
