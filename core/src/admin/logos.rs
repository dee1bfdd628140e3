//! Uploading and removing the logos of apps.

use sha2::{Digest as _, Sha256};

use crate::request::{Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{AppLogo, Client, CollectionValue, View};

/// Sets an app's logo. The caller has verified that the image is of its media type.
pub struct SetAppLogo {
    /// The client ID.
    pub id: String,
    /// The media type of the image.
    pub media_type: &'static str,
    /// The image file.
    pub image: Vec<u8>,
}

/// Removes an app's uploaded logo, if it has one.
#[derive(Debug)]
pub struct RemoveAppLogo {
    /// The client ID.
    pub id: String,
}

impl Decision for SetAppLogo {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_app_logo";

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let client = on.state.get::<Client>(&self.id).ok_or_else(|| Refusal::not_found("client", &self.id))?;
        let version = Sha256::digest(&self.image)[..8].iter().fold(0, |all, byte| (all << 8) | u64::from(*byte));
        let (media_type, image) = (self.media_type.to_owned(), self.image.clone());
        let logo = AppLogo { media_type, image, version, creation: client.creation };
        if on.state.app_logo(&self.id) == Some(&logo) {
            return Ok(((), Vec::new()));
        }
        Ok(((), vec![Change::put(self.id.as_str(), &logo)?]))
    }
}

impl Decision for RemoveAppLogo {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "remove_app_logo";

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        on.state.get::<Client>(&self.id).ok_or_else(|| Refusal::not_found("client", &self.id))?;
        Ok(((), logo_removal(on.state, &self.id).into_iter().collect()))
    }
}

/// The change that removes the logo stored under a client ID.
pub(super) fn logo_removal(state: &View, id: &str) -> Option<Change> {
    state.value(AppLogo::COLLECTION, id).map(|_| Change::remove::<AppLogo>(id))
}

impl std::fmt::Debug for SetAppLogo {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SetAppLogo").field("id", &self.id).finish_non_exhaustive()
    }
}
