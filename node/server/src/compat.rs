//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use symbolon_core::time::Wall;
use symbolon_server_base::ports::StoreError;

use crate::join::{Newcomer, Welcome};
use crate::node::{Node, NodeError, Reloader};
use crate::storage::store::Stopped;
use crate::systemd::Manager;
use symbolon_server_base::config::Settings;
use symbolon_server_base::net::listeners::Listeners;
use symbolon_server_base::pki::tls::TlsError;
use symbolon_server_base::ports::Ports;
use symbolon_server_base::runtime::handle::Handle;

#[doc(hidden)]
#[rustfmt::skip]
impl Stopped {
    pub fn take(path: &Path) -> Result<Stopped, symbolon_server_base::ports::StoreError> { Self::acquire(path) }
    pub fn put_back(&self, copy: &Path, made: Wall) -> Result<Option<PathBuf>, StoreError> { self.restore(copy, made) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Node {
    pub async fn start_at(listeners: Option<Listeners>, settings: &Settings, ports: Ports) -> Result<Node, NodeError> { Self::start_with_sockets(listeners, settings, ports).await }
    pub fn stopper(&self) -> tokio::sync::watch::Sender<bool> { self.stop_sender() }
    pub async fn ended(self) -> Result<(), NodeError> { self.wait_until_stopped().await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Reloader {
    pub async fn renewed(&mut self, every: Duration) -> Result<(), TlsError> { self.reload_on_renewal(every).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Manager {
    pub fn at(address: Option<&str>) -> std::io::Result<Manager> { Self::from_address(address) }
    pub fn waiting(&self) { self.notify_awaiting_setup() }
    pub fn ready(&self) { self.notify_ready() }
    pub fn reloading(&self) { self.notify_reloading() }
    pub fn stopping(&self, within: Duration) { self.notify_stopping(within) }
    pub async fn follow(self, handle: Handle) { self.report_status_changes(handle).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> Newcomer<'a> {
    pub async fn show_invitation(&self, string: &str) -> Result<Welcome, String> { self.present_invitation(string).await }
}
