//! What a link depends on besides its user: the mailbox to which it was sent, and the account and role of its creator.
//! A link is invalid once any of these has changed, even if the change is undone later.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::{Letter, LinkFault, Maker};
use crate::ask::Stop;
use crate::mutants::{self, Mutant};
use crate::state::{DataKey, KnownCutoffs, Names, Permission, Subject, TokenStatus, View};
use crate::time::Wall;

/// The state of a link's dependencies when it was created.
#[derive(Clone, Encode, Decode)]
pub(super) struct Dependencies {
    /// The known cutoffs of the mailbox and of the creator. Each is empty if the link does not depend on it.
    #[n(0)]
    cutoffs: [ByteVec; 2],
    /// The writes that made the creator an administrator or a help desk member, in the encoding of [`Names`].
    #[n(1)]
    role: ByteVec,
    /// The ID of the API token with which the link was created.
    #[n(2)]
    api_token: Option<String>,
}

impl Dependencies {
    /// The current state of everything on which this link depends.
    pub fn of(view: &View, letter: &Letter) -> Dependencies {
        let known = |subject: Option<Subject<'_>>| {
            view.cutoffs(subject.as_slice()).0.first().map(Names::to_bytes).unwrap_or_default().into()
        };
        let mut role = Names::default();
        if let Maker::Person { user, .. } = &letter.maker {
            let group = if view.is_admin(user) { &view.config.admin_group } else { &view.config.helper_group };
            for dot in view.membership_writes(user, group) {
                role.0.raise(dot.replica, dot.seq);
            }
        }
        Dependencies { cutoffs: letter.subjects().map(known), role: role.to_bytes().into(), api_token: None }
    }
}

impl Letter {
    /// The mailbox and the creator, if the link depends on them.
    fn subjects(&self) -> [Option<Subject<'_>>; 2] {
        let is_mailed = self.mailed_to.is_some() || matches!(self.maker, Maker::Forgotten);
        let maker = match &self.maker {
            Maker::Person { user, .. } => Some(Subject::User(user)),
            Maker::Operator | Maker::Forgotten => None,
        };
        [is_mailed.then_some(Subject::Mailbox(&self.user)), maker]
    }

    /// Whether the subject at this index of [`Letter::subjects`] was cut off after the link was created.
    fn is_cut_off(&self, view: &View, index: usize) -> bool {
        let subject = self.subjects()[index];
        match &self.dependencies {
            Some(Dependencies { cutoffs, .. }) => {
                let known = Names::from_bytes(&cutoffs[index]).unwrap_or_default();
                view.voids(subject.as_slice(), &KnownCutoffs(vec![known]))
            }
            None => view.has_cutoff_after(subject.as_slice(), self.made),
        }
    }

    /// Checks that the link could still be mailed to the address to which it was sent.
    pub(super) fn check_mailbox(&self, view: &View) -> Result<(), Stop<LinkFault>> {
        let is_bound = !mutants::on(Mutant::LinkOutlivesAddress);
        if is_bound && self.is_cut_off(view, 0) {
            return Err(LinkFault::Void.into());
        }
        let Some(mailed_to) = &self.mailed_to else { return Ok(()) };
        if view.is_admin(&self.user) && !mutants::on(Mutant::MailedLinkOpensAdministrator) {
            return Err(LinkFault::Void.into());
        }
        // Older builds change an address without writing a cutoff, so the address itself is compared as well.
        let is_current = view.user(&self.user).is_some_and(|user| {
            let is_trusted = match self.maker {
                Maker::Forgotten => user.profile.email_verified == Some(true),
                Maker::Operator | Maker::Person { .. } => user.profile.email_verified != Some(false),
            };
            is_trusted && user.profile.email.as_ref() == Some(mailed_to)
        });
        if is_bound && !is_current {
            // The address may have been set on another node a moment ago.
            return Err(Stop::Missing(view.referenced(DataKey::User(self.user.clone())), LinkFault::Void));
        }
        Ok(())
    }

    /// Whether the creator's sessions were revoked after the link was created. The link may come from a stolen one.
    pub(super) fn is_maker_cut_off(&self, view: &View) -> bool {
        self.is_cut_off(view, 1) && !mutants::on(Mutant::LinkOutlivesMakerCutoff)
    }

    /// Makes the link depend on the API token with this ID.
    pub(super) fn with_api_token(mut self, id: Option<&str>) -> Letter {
        if let Some(dependencies) = &mut self.dependencies {
            dependencies.api_token = id.map(str::to_owned);
        }
        self
    }

    /// Checks that the API token that created the link is not revoked, and could still create it. The token's expiry does
    /// not end the link, so that a short-lived token can invite users.
    pub(super) fn check_api_token(&self, view: &View, now: Wall) -> Result<(), Stop<LinkFault>> {
        let id = self.dependencies.as_ref().and_then(|dependencies| dependencies.api_token.as_deref());
        let Some(id) = id.filter(|_| !mutants::on(Mutant::LinkOutlivesApiToken)) else { return Ok(()) };
        let Some(access) = view.token_access(id) else {
            return Err(Stop::Missing(view.referenced(DataKey::ApiToken(id.to_owned())), LinkFault::Void));
        };
        let is_revoked = view.token_status(id, now) == Some(TokenStatus::Revoked);
        if is_revoked || access.check_link_for(view, &self.user).is_err() {
            Err(LinkFault::Void.into())
        } else {
            Ok(())
        }
    }

    /// Whether the link was created with an API token that has only the help desk's rights.
    pub(super) fn is_from_help_desk_token(&self, view: &View) -> bool {
        let id = self.dependencies.as_ref().and_then(|dependencies| dependencies.api_token.as_deref());
        id.and_then(|id| view.token_access(id)).is_some_and(|access| access.check(Permission::Change).is_err())
    }

    /// Whether the creator has had their role without interruption since the link was created.
    pub(super) fn maker_kept_role(&self, view: &View, maker: &str) -> bool {
        let Some(Dependencies { role, .. }) = &self.dependencies else { return true };
        let role = Names::from_bytes(role).unwrap_or_default();
        let groups = [&view.config.admin_group, &view.config.helper_group];
        let mut writes = groups.into_iter().flat_map(|group| view.membership_writes(maker, group));
        writes.any(|dot| role.0.get(dot.replica) == dot.seq) || mutants::on(Mutant::LinkOutlivesRole)
    }
}
