//! Receives frames, and bounds the memory that they hold. Anyone can upload a frame, because its sender is known only
//! once all of it is here. This module does not look into frames.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt;
use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_core::fault::Reject;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::http::ApiError;
use crate::http::middleware::read::Unread;

/// The memory for all frames that are arriving or being answered.
const MAX_HELD_BYTES: usize = 64 << 20;
/// An upload must deliver this many bytes, or its rest, within every [`PERIOD`]. Otherwise it is ended.
const LEAST_BYTES: usize = 128 << 10;
/// See [`LEAST_BYTES`].
const PERIOD: Duration = Duration::from_secs(3);

/// All uploads that hold memory.
///
/// An upload is charged for the bytes that have arrived, and not for its announced length. When the memory is full,
/// the address that holds the most of it gives way: its oldest unfinished upload is ended. So one address can use all
/// of the memory, but only while nobody else needs it. Peers behind the address of an attacker get through as well,
/// because their uploads are short and the stalled ones are older.
#[derive(Default)]
pub(in crate::http) struct Uploads(Mutex<OpenUploads>);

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
    end: Option<Arc<Notify>>,
}

/// A complete frame. Its memory counts as used until this is dropped.
pub(in crate::http) struct Received<'a> {
    pub(in crate::http) frame: Vec<u8>,
    _place: UploadGuard<'a>,
}

struct UploadGuard<'a> {
    uploads: &'a Uploads,
    number: u64,
}

impl Uploads {
    /// Reads a frame from a request of this address.
    pub(in crate::http) async fn receive(&self, address: IpAddr, mut body: Body) -> Result<Received<'_>, ApiError> {
        let end = Arc::new(Notify::new());
        let place = self.begin(address, end.clone());
        let mut frame = Vec::new();
        let (mut due, mut wanted) = (Instant::now() + PERIOD, LEAST_BYTES);
        loop {
            let part = tokio::select! {
                biased;
                () = end.notified() => return Err(busy()),
                part = tokio::time::timeout_at(due, body.frame()) => part.map_err(|_| Unread::TooSlow)?,
            };
            let Some(part) = part else { break };
            let Ok(bytes) = part.map_err(|_| Unread::Broken)?.into_data() else {
                continue; // Trailers say nothing here.
            };
            if frame.len() + bytes.len() > MAX_FRAME_BYTES {
                return Err(Reject::Oversized.into());
            }
            if !self.with(|held| held.charge(place.number, bytes.len())) {
                return Err(busy());
            }
            frame.extend_from_slice(&bytes);
            if frame.len() >= wanted {
                (due, wanted) = (Instant::now() + PERIOD, frame.len() + LEAST_BYTES);
            }
        }
        self.with(|held| held.uploads.get_mut(&place.number).map(|upload| upload.end = None));
        Ok(Received { frame, _place: place })
    }

    fn begin(&self, address: IpAddr, end: Arc<Notify>) -> UploadGuard<'_> {
        let number = self.with(|held| {
            held.last += 1;
            held.uploads.insert(held.last, Upload { address, bytes: 0, end: Some(end) });
            held.last
        });
        UploadGuard { uploads: self, number }
    }

    fn with<T>(&self, act: impl FnOnce(&mut OpenUploads) -> T) -> T {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl OpenUploads {
    /// Charges an upload for more bytes. Returns false if it was ended, or if there is no memory for it.
    fn charge(&mut self, number: u64, bytes: usize) -> bool {
        while self.bytes + bytes > MAX_HELD_BYTES {
            let Some(first) = self.first_of_heaviest().filter(|first| *first != number) else {
                return false;
            };
            if let Some(end) = self.release(first) {
                end.notify_one();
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
    fn first_of_heaviest(&self) -> Option<u64> {
        let mut addresses: BTreeMap<IpAddr, (usize, Option<u64>)> = BTreeMap::new();
        for (number, upload) in &self.uploads {
            let (bytes, first) = addresses.entry(upload.address).or_default();
            *bytes += upload.bytes;
            if upload.end.is_some() && upload.bytes > 0 {
                first.get_or_insert(*number);
            }
        }
        let unfinished = addresses.into_values().filter_map(|(bytes, first)| Some((bytes, first?)));
        unfinished.max_by_key(|(bytes, _)| *bytes).map(|(_, first)| first)
    }

    fn release(&mut self, number: u64) -> Option<Arc<Notify>> {
        let upload = self.uploads.remove(&number)?;
        self.bytes -= upload.bytes;
        upload.end
    }
}

impl Drop for UploadGuard<'_> {
    fn drop(&mut self) {
        self.uploads.with(|held| held.release(self.number));
    }
}

/// The answer to a frame for which there is no room.
pub(in crate::http) fn busy() -> ApiError {
    ApiError::new(429, "busy", "too many frames are pending: try again later").retry()
}
