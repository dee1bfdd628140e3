//! Logos that administrators upload for apps.

use minicbor::{Decode, Encode};

use crate::config::MAX_VALUE_BYTES;
use crate::fault::Invalid;
use crate::state::{Client, Collection, CollectionValue, View};

/// The largest image. The rest of a value's size is left for the other fields.
pub const MAX_APP_LOGO_BYTES: usize = MAX_VALUE_BYTES - 1024;

const MEDIA_TYPES: [&str; 4] = ["image/png", "image/jpeg", "image/webp", "image/svg+xml"];

/// An app's logo, stored under its client ID.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppLogo {
    /// The media type of the image.
    #[n(0)]
    pub media_type: String,
    /// The image file.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub image: Vec<u8>,
    /// A prefix of the image's SHA-256 digest, which distinguishes versions in URLs.
    #[n(2)]
    pub version: u64,
    /// [`Client::creation`] of the app. A later app with the same ID has a different value.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub creation: Option<[u8; 16]>,
}

impl CollectionValue for AppLogo {
    const COLLECTION: Collection = Collection(34);
    const NAME: &'static str = "app_logos";

    fn check(&self) -> Result<(), Invalid> {
        if self.image.len() > MAX_APP_LOGO_BYTES {
            return Err(Invalid::new("logo", format!("the image must not exceed {} KiB", MAX_APP_LOGO_BYTES >> 10)));
        }
        match MEDIA_TYPES.contains(&self.media_type.as_str()) {
            true => Ok(()),
            false => Err(Invalid::new("logo", "the file must be a PNG, JPEG, WebP or SVG image")),
        }
    }
}

impl View {
    /// The uploaded logo of an existing app. A logo that was uploaded while another node deleted the app remains
    /// stored, but never applies to a new app with the same ID.
    pub fn app_logo(&self, id: &str) -> Option<&AppLogo> {
        let client = self.get::<Client>(id)?;
        self.latest_matching(id, |logo: &AppLogo| logo.creation == client.creation)
    }
}

impl std::fmt::Debug for AppLogo {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AppLogo").field("version", &self.version).finish_non_exhaustive()
    }
}
