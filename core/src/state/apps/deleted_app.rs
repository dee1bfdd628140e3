//! What the cluster keeps of a deleted app for a limited time, so that the app still receives its logout tokens and
//! the removals of its provisioned accounts.

use std::fmt;
use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::config::MAX_ID_BYTES;
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{AppRule, Client, Collection, CollectionValue, ProvisioningTarget, SectionSettings, View};
use crate::time::Wall;

/// How long deliveries to a deleted app continue.
const RETENTION: Duration = Duration::from_secs(14 * 24 * 3600);

/// A deleted app that has deliveries. Apps that had the same client ID have separate values.
#[derive(Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct DeletedApp {
    /// The client ID.
    #[n(0)]
    pub(crate) app: String,
    /// When the app was deleted.
    #[n(1)]
    pub(crate) at: Wall,
    /// The fields that describe the app, and that determine its logout tokens.
    #[n(2)]
    pub client: Client,
    /// Present if the app's provisioning continues.
    #[n(3)]
    pub(crate) provisioning: Option<FinalProvisioning>,
}

/// A deleted app's provisioning, which only removes access.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub(crate) struct FinalProvisioning {
    /// The former section `provisioning.APP`, with its token.
    #[n(0)]
    pub settings: SectionSettings,
    /// The generation of the ledger.
    #[n(1)]
    pub generation: u64,
    #[n(2)]
    pub accounts: AccountDisposal,
    /// The access rules at the deletion. A new app with the client ID replaces the stored ones.
    #[n(3)]
    pub rules: Vec<AppRule>,
}

/// What happens to a deleted app's accounts whose users still had access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum AccountDisposal {
    /// They stay as they are.
    #[n(0)]
    Keep,
    /// They are deactivated.
    #[n(1)]
    Deactivate,
}

impl DeletedApp {
    pub(crate) fn new(app: &str, client: &Client, at: Wall, provisioning: Option<FinalProvisioning>) -> DeletedApp {
        // The whole profile may fill a value by itself.
        let client = client.clone();
        let client = Client {
            name: client.name,
            creation: client.creation,
            is_id_reused: client.is_id_reused,
            is_self_registered: client.is_self_registered,
            recipe: client.recipe,
            access_token_ttl_s: client.access_token_ttl_s,
            protect: client.protect,
            ldap: client.ldap,
            saml_entity_id: client.saml_entity_id,
            mcp_resource: client.mcp_resource,
            backchannel_logout_uri: client.backchannel_logout_uri,
            backchannel_logout_session_required: client.backchannel_logout_session_required,
            id_token_signed_response_alg: client.id_token_signed_response_alg,
            fapi2: client.fapi2,
            keycloak_realm: client.keycloak_realm,
            subject_type: client.subject_type,
            sector_identifier_uri: client.sector_identifier_uri,
            // Its host is the sector of pairwise subjects.
            redirect_uris: client.redirect_uris.into_iter().take(1).collect(),
            ..Client::default()
        };
        DeletedApp { app: app.to_owned(), at, client, provisioning }
    }

    /// The ID of the cell for an app and its [instance](Client::instance).
    pub(crate) fn id(app: &str, instance: Option<[u8; 16]>) -> String {
        let hash = blake3::Hasher::new().update(&instance.unwrap_or_default()).update(app.as_bytes()).finalize();
        hash.to_hex()[..32].to_owned()
    }

    pub(crate) fn has_expired(&self, now: Wall) -> bool {
        now.since(self.at) > RETENTION
    }

    fn target(&self) -> Option<ProvisioningTarget> {
        let provisioning = self.provisioning.as_ref()?;
        Some(ProvisioningTarget {
            generation: provisioning.generation,
            is_paused: false,
            deletion: Some(provisioning.accounts),
            ..ProvisioningTarget::from_settings(&self.app, &provisioning.settings)
        })
    }
}

impl fmt::Debug for DeletedApp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DeletedApp").field("app", &self.app).field("at", &self.at).finish_non_exhaustive()
    }
}

impl CollectionValue for DeletedApp {
    const COLLECTION: Collection = Collection(120);
    const NAME: &'static str = "deleted_apps";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        check_text("app", &self.app, MAX_ID_BYTES)
    }
}

impl View {
    pub(crate) fn deleted_apps(&self) -> impl Iterator<Item = &DeletedApp> {
        self.all::<DeletedApp>("").map(|(_, deleted)| deleted)
    }

    /// The deleted app with this client ID whose removals are still sent, unless a new app with the ID is provisioned.
    pub fn deleted_provisioned_app(&self, app: &str) -> Option<&DeletedApp> {
        let is_running = |deleted: &&DeletedApp| {
            deleted.app == app
                && deleted.provisioning.as_ref().is_some_and(|it| self.is_ledger_started(it.generation))
        };
        let latest = self.deleted_apps().filter(is_running).max_by_key(|deleted| deleted.at)?;
        self.provisioning_target(app).is_none().then_some(latest)
    }

    /// Like [`View::provisioning_target`], but also finds the target of a deleted app.
    pub fn scim_target(&self, app: &str) -> Option<ProvisioningTarget> {
        self.provisioning_target(app).or_else(|| self.deleted_provisioned_app(app)?.target())
    }

    /// Like [`View::provisioning_targets`], followed by the targets of deleted apps.
    pub fn scim_targets(&self) -> impl Iterator<Item = ProvisioningTarget> {
        let is_current = |deleted: &&DeletedApp| {
            deleted.provisioning.is_some() && self.deleted_provisioned_app(&deleted.app) == Some(*deleted)
        };
        self.provisioning_targets().chain(self.deleted_apps().filter(is_current).filter_map(DeletedApp::target))
    }
}
