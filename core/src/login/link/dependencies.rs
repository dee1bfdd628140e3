//! Invalidates an invitation or reset link when its recipient's mailbox, or its creator's account or role, changes.
//! The link stays invalid even if the change is undone later.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::{LinkCreator, LinkFault, LinkPayload};
use crate::login::exposure::CredentialChannel;
use crate::request::EarlyExit;
use crate::state::{
    CredentialRejection, DataKey, Permission, Requirements, Revocable, RevocationMark, RevocationStamp, Validity,
    View, WriteVector,
};

/// The state of a link's dependencies when it was created.
#[derive(Clone, Encode, Decode)]
pub(super) struct LinkDependencies {
    /// The stamp for [`LinkPayload::revocation_marks`]. Each part is empty if the link does not depend on it.
    #[n(0)]
    stamp: [ByteVec; 2],
    /// The writes that made the creator an administrator or a help desk member, in the encoding of [`WriteVector`].
    #[n(1)]
    creator_role_writes: ByteVec,
    /// The ID of the API token with which the link was created.
    #[n(2)]
    api_token: Option<String>,
    /// Set if the link is sent with mail settings that a lesser role has changed.
    #[n(3)]
    sent_by_untrusted_mail: Option<bool>,
}

impl LinkDependencies {
    /// The current state of everything on which this link depends.
    pub(crate) fn for_payload(view: &View, payload: &LinkPayload) -> LinkDependencies {
        let known =
            |mark: Option<RevocationMark<'_>>| mark.map_or_else(|| Vec::new().into(), |it| view.encoded_stamp(it));
        let mut role = WriteVector::default();
        if let LinkCreator::User { user, .. } = &payload.creator {
            let group = if view.is_admin(user) { view.admin_group() } else { view.helper_group() };
            for dot in view.membership_writes(user, group) {
                role.0.raise(dot.replica, dot.seq);
            }
        }
        let by_exposed_mail = (payload.mailed_to.is_some() && view.lesser_role_may_read_mail()).then_some(true);
        LinkDependencies {
            stamp: payload.revocation_marks().map(known),
            creator_role_writes: role.to_bytes().into(),
            api_token: None,
            sent_by_untrusted_mail: by_exposed_mail,
        }
    }
}

impl Revocable for LinkPayload {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        require.unexpired(self.expires_at())?;
        require.unrevoked(&RevocationMark::of_user(&self.user), &self.stamp())?;
        require.enabled_user(&self.user, self.sub)?;
        let recorded = self.dependencies.as_ref();
        // The link may have been sent to a former address, or come from a stolen session.
        for (index, mark) in self.revocation_marks().into_iter().enumerate() {
            match recorded {
                Some(it) => require.unrevoked(mark.as_slice(), &RevocationStamp::from_bytes(&it.stamp[index]))?,
                // Links from older builds have no stamp for these marks, so their creation time is compared instead.
                None => require.no_revocation_since(mark.as_slice(), self.created)?,
            }
        }
        if let Some(id) = self.api_token() {
            require.creator_token_not_revoked(id)?;
        }
        let LinkCreator::User { user, sub } = &self.creator else { return Ok(()) };
        require.enabled_user(user, *sub).map_err(|_| CredentialRejection::CreatorChanged)?;
        recorded.map_or(Ok(()), |recorded| require.creator_keeps_role(user, &recorded.creator_role_writes))
    }
}

impl LinkPayload {
    /// The mailbox and the creator, if the link depends on them.
    fn revocation_marks(&self) -> [Option<RevocationMark<'_>>; 2] {
        let is_mailed = self.mailed_to.is_some() || matches!(self.creator, LinkCreator::SelfService);
        let creator = match &self.creator {
            LinkCreator::User { user, .. } => Some(RevocationMark::Creator(user)),
            LinkCreator::Operator | LinkCreator::SelfService => None,
        };
        [is_mailed.then_some(RevocationMark::Mailbox(&self.user)), creator]
    }

    /// The ID of the API token with which the link was created.
    pub(super) fn api_token(&self) -> Option<&str> {
        self.dependencies.as_ref()?.api_token.as_deref()
    }

    /// Checks that the link could still be mailed to the address to which it was sent.
    pub(super) fn check_mailbox(&self, view: &View) -> Result<(), EarlyExit<LinkFault>> {
        let Some(mailed_to) = &self.mailed_to else { return Ok(()) };
        if !view.may_email_links(&self.user) {
            return Err(LinkFault::Void.into());
        }
        // Older builds change an address without a revocation, so the address itself is compared as well.
        let is_current = view.user(&self.user).is_some_and(|user| {
            let is_trusted = match self.creator {
                LinkCreator::SelfService => user.profile.email_verified == Some(true),
                LinkCreator::Operator | LinkCreator::User { .. } => user.profile.email_verified != Some(false),
            };
            is_trusted && user.profile.email.as_ref() == Some(mailed_to)
        });
        if !is_current {
            // The address may have been set on another node a moment ago.
            return Err(EarlyExit::Missing(view.reference_lookup(DataKey::User(self.user.clone())), LinkFault::Void));
        }
        Ok(())
    }

    /// Whether a less privileged role controlled the mail settings when the link was created.
    pub(super) fn was_sent_by_untrusted_mail(&self) -> bool {
        self.dependencies.as_ref().is_some_and(|recorded| recorded.sent_by_untrusted_mail == Some(true))
    }

    /// Who could have used the link.
    pub(super) fn credential_channel(&self, view: &View) -> CredentialChannel {
        let is_exposed = |address: &str| view.exposure(&self.user).is_some_and(|record| record.has_address(address));
        match (&self.mailed_to, self.api_token(), &self.creator) {
            // The current settings count too, because an older build records nothing in its links.
            (Some(_), ..) if self.was_sent_by_untrusted_mail() || view.lesser_role_may_read_mail() => {
                CredentialChannel::LessPrivileged
            }
            (Some(address), ..) if is_exposed(address) => CredentialChannel::ExposedMailbox,
            (Some(_), ..) | (None, None, LinkCreator::Operator) => CredentialChannel::Trusted,
            (None, Some(id), _) => CredentialChannel::for_token(view, id),
            (None, None, LinkCreator::User { user, .. }) if view.is_admin(user) => CredentialChannel::Trusted,
            (None, None, _) => CredentialChannel::LessPrivileged,
        }
    }

    /// Makes the link depend on the API token with this ID.
    pub(super) fn with_api_token(mut self, id: Option<&str>) -> LinkPayload {
        if let Some(dependencies) = &mut self.dependencies {
            dependencies.api_token = id.map(str::to_owned);
        }
        self
    }

    /// Checks that the API token that created the link still has the rights to create it.
    pub(super) fn check_api_token(&self, view: &View) -> Result<(), EarlyExit<LinkFault>> {
        let Some(id) = self.api_token() else { return Ok(()) };
        let is_permitted =
            view.token_access(id).is_some_and(|access| access.check_may_create_link(view, &self.user).is_ok());
        if is_permitted { Ok(()) } else { Err(LinkFault::Void.into()) }
    }

    /// Whether the link was created with an API token that has only the help desk's rights.
    pub(super) fn is_from_help_desk_token(&self, view: &View) -> bool {
        let id = self.api_token();
        id.and_then(|id| view.token_access(id)).is_some_and(|access| access.check(Permission::Change).is_err())
    }
}
