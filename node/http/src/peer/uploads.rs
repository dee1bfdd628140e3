//! Receives frames and bounds the memory that they use. Uploads are unauthenticated, because the sender can be
//! verified only once the frame is complete. This module does not parse frames.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt;
use symbolon_base::callers::client_network;
use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_core::fault::Reject;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::app::component::Component;
use crate::limit::BucketHashKey;
use crate::middleware::error::ApiError;
use crate::middleware::read::BodyError;

/// The memory for all frames that are arriving or being answered.
const MAX_BUFFERED_BYTES: usize = 64 << 20;
/// An upload is aborted unless it completes or delivers this many bytes within every [`PROGRESS_PERIOD`].
const MIN_BYTES_PER_PERIOD: usize = 128 << 10;
/// See [`MIN_BYTES_PER_PERIOD`].
const PROGRESS_PERIOD: Duration = Duration::from_secs(3);

/// Tracks the memory of all uploads.
///
/// An upload is charged for the bytes received, not for its declared length. When the limit is reached, the oldest
/// unfinished upload of the address that uses the most memory is aborted. One address can therefore use all of the
/// memory, but only while no other needs it. Peers that share an attacker's address still get through, because their
/// uploads are brief and the stalled ones are older.
#[derive(Default)]
pub(crate) struct UploadTracker(Mutex<OpenUploads>);

impl Component for UploadTracker {
    fn new(_: BucketHashKey) -> UploadTracker {
        UploadTracker::default()
    }
}

#[derive(Default)]
struct OpenUploads {
    bytes: usize,
    last: u64,
    /// The uploads, numbered in the order in which they began.
    uploads: BTreeMap<u64, Upload>,
}

struct Upload {
    address: IpAddr,
    bytes: usize,
    /// Ends the upload. It is `None` once the frame is complete.
    abort: Option<Arc<Notify>>,
}

/// A complete frame. Its memory counts as used until this is dropped.
pub(crate) struct ReceivedFrame<'a> {
    pub(crate) frame: Vec<u8>,
    _guard: UploadGuard<'a>,
}

struct UploadGuard<'a> {
    uploads: &'a UploadTracker,
    number: u64,
}

impl UploadTracker {
    /// Reads a frame from a request of this address.
    pub(crate) async fn receive_frame(&self, address: IpAddr, mut body: Body) -> Result<ReceivedFrame<'_>, ApiError> {
        let abort = Arc::new(Notify::new());
        let guard = self.begin_upload(address, abort.clone());
        let mut frame = Vec::new();
        let (mut deadline, mut min_len) = (Instant::now() + PROGRESS_PERIOD, MIN_BYTES_PER_PERIOD);
        loop {
            let part = tokio::select! {
                biased;
                () = abort.notified() => return Err(busy_error()),
                part = tokio::time::timeout_at(deadline, body.frame()) => part.map_err(|_| BodyError::TooSlow)?,
            };
            let Some(part) = part else { break };
            let Ok(bytes) = part.map_err(|_| BodyError::ReadFailed)?.into_data() else {
                continue; // Trailers say nothing here.
            };
            if frame.len() + bytes.len() > MAX_FRAME_BYTES {
                return Err(Reject::Oversized.into());
            }
            if !self.with_lock(|open| open.reserve_bytes(guard.number, bytes.len())) {
                return Err(busy_error());
            }
            frame.extend_from_slice(&bytes);
            if frame.len() >= min_len {
                (deadline, min_len) = (Instant::now() + PROGRESS_PERIOD, frame.len() + MIN_BYTES_PER_PERIOD);
            }
        }
        self.with_lock(|open| open.uploads.get_mut(&guard.number).map(|upload| upload.abort = None));
        Ok(ReceivedFrame { frame, _guard: guard })
    }

    fn begin_upload(&self, address: IpAddr, abort: Arc<Notify>) -> UploadGuard<'_> {
        // One IPv6 host can use every address of its /64, so they count as one.
        let address = client_network(address);
        let number = self.with_lock(|open| {
            open.last += 1;
            open.uploads.insert(open.last, Upload { address, bytes: 0, abort: Some(abort) });
            open.last
        });
        UploadGuard { uploads: self, number }
    }

    fn with_lock<T>(&self, action: impl FnOnce(&mut OpenUploads) -> T) -> T {
        action(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl OpenUploads {
    /// Charges an upload for more bytes. Returns false if it was ended, or if there is no memory for it.
    fn reserve_bytes(&mut self, number: u64, bytes: usize) -> bool {
        while self.bytes + bytes > MAX_BUFFERED_BYTES {
            let Some(oldest) = self.eviction_candidate().filter(|oldest| *oldest != number) else {
                return false;
            };
            if let Some(abort) = self.release_upload(oldest) {
                abort.notify_one();
            }
        }
        let Some(upload) = self.uploads.get_mut(&number) else {
            return false;
        };
        upload.bytes += bytes;
        self.bytes += bytes;
        true
    }

    /// The oldest unfinished upload of the address that holds the most memory.
    fn eviction_candidate(&self) -> Option<u64> {
        let mut addresses: BTreeMap<IpAddr, (usize, Option<u64>)> = BTreeMap::new();
        for (number, upload) in &self.uploads {
            let (bytes, oldest) = addresses.entry(upload.address).or_default();
            *bytes += upload.bytes;
            if upload.abort.is_some() && upload.bytes > 0 {
                oldest.get_or_insert(*number);
            }
        }
        let unfinished = addresses.into_values().filter_map(|(bytes, oldest)| Some((bytes, oldest?)));
        unfinished.max_by_key(|(bytes, _)| *bytes).map(|(_, oldest)| oldest)
    }

    fn release_upload(&mut self, number: u64) -> Option<Arc<Notify>> {
        let upload = self.uploads.remove(&number)?;
        self.bytes -= upload.bytes;
        upload.abort
    }
}

impl Drop for UploadGuard<'_> {
    fn drop(&mut self) {
        self.uploads.with_lock(|open| open.release_upload(self.number));
    }
}

/// The error for a frame that the node has no capacity to handle.
pub(crate) fn busy_error() -> ApiError {
    ApiError::new(429, "busy", "too many frames are pending: try again later").retryable()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uploads_from_one_ipv6_network_are_charged_together() {
        let tracker = UploadTracker::default();
        let uploads = [("2001:db8:0:1::1", 3), ("2001:db8::1", 2), ("2001:db8::2", 2)].map(|(address, bytes)| {
            let guard = tracker.begin_upload(address.parse().unwrap(), Arc::default());
            assert!(tracker.with_lock(|open| open.reserve_bytes(guard.number, bytes)));
            guard
        });
        assert_eq!(tracker.with_lock(|open| open.eviction_candidate()), Some(uploads[1].number));
    }
}
