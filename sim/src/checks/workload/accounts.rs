//! The invariants `grants` and `restrictions`. They compare a node's decisions with the requests that callers made, and
//! that the node has received.

use symbolon_core::state::{Namespace, ScimLookup, View};

use crate::checks::{Evidence, Invariant, Violation};
use crate::workload::external_accounts::AccountChange::{self, *};
use crate::workload::external_accounts::{
    DENIED_APP, Grantor, MAPPED_GROUP, MAPPED_USER, MERGED_USER, Person, Restriction as Kind, SOURCE, SOURCE_GROUP,
};
use crate::workload::model::{Model, NodeKnowledge};

pub(crate) static GRANTS: Invariant = Invariant {
    name: "grants",
    statement: "Every membership has a manual addition, or a grant that no received change has withdrawn.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

pub(crate) static RESTRICTIONS: Invariant = Invariant {
    name: "restrictions",
    statement: "A restriction binds its user, their twins and successors, and every survivor of a concurrent merge, \
                until it is lifted.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

/// The requests that one node may have received.
struct History<'a> {
    model: &'a Model,
    at: &'a NodeKnowledge,
}

pub(super) fn check(model: &Model, at: &NodeKnowledge, view: &View) -> Result<(), Violation> {
    let history = History { model, at };
    history.check_grants(view).map_err(|what| GRANTS.violation(what).on(at.node))?;
    history.check_restrictions(view).map_err(|what| RESTRICTIONS.violation(what).on(at.node))
}

impl History<'_> {
    fn possible(&self) -> impl Iterator<Item = (usize, &AccountChange)> {
        let all = self.model.account_changes.iter().map(|(event, change)| (*event, change));
        all.filter(|(event, _)| self.model.is_possible(*event, self.at))
    }

    fn certain(&self) -> impl Iterator<Item = (usize, &AccountChange)> {
        self.possible().filter(|(event, _)| self.model.is_certain(*event, self.at))
    }

    /// Whether a matching request may have been made with knowledge of this one.
    fn may_be_followed_by(&self, earlier: usize, matches: impl Fn(&AccountChange) -> bool) -> bool {
        self.possible().any(|(event, change)| matches(change) && self.model.may_have_seen(event, earlier))
    }

    fn title(&self, event: usize) -> &str {
        &self.model.events[event].title
    }

    fn check_grants(&self, view: &View) -> Result<(), String> {
        if !self.possible().any(|(_, change)| concerns_membership(change)) {
            return Ok(());
        }
        self.model.tally.add_verdicts(GRANTS.name, 1);

        if !view.is_member(MAPPED_USER, MAPPED_GROUP) {
            let missing = |event| format!("{MAPPED_USER} is not in {MAPPED_GROUP} after \"{}\"", self.title(event));
            return self.final_grant(|_| true).map(missing).map_or(Ok(()), Err);
        }
        if let Some(removal) = self.lasting_removal() {
            return Err(format!("a mapping has added {MAPPED_USER} again after \"{}\"", self.title(removal)));
        }
        let is_valid_grant = |(event, change): (usize, &AccountChange)| matches!(change, Listing(grantor, true) if !self.is_withdrawn(event, *grantor));
        if !self.possible().any(is_valid_grant) {
            return Err(format!("{MAPPED_USER} is in {MAPPED_GROUP}, although every grant was withdrawn"));
        }
        Ok(())
    }

    /// An administrator's removal of a membership that a mapping had granted, if no administrator ever added the user.
    fn lasting_removal(&self) -> Option<usize> {
        if self.possible().any(|(_, change)| *change == Listing(Grantor::Administrator, true)) {
            return None;
        }
        let removals = self.certain().filter(|(_, change)| **change == Listing(Grantor::Administrator, false));
        removals.map(|(removal, _)| removal).find(|removal| {
            let grant = self.final_grant(|event| event != *removal && self.model.may_have_seen(*removal, event));
            grant.is_some_and(|grant| self.model.has_seen(*removal, grant))
        })
    }

    /// The latest of the selected requests, if it must have added the user.
    fn final_grant(&self, is_selected: impl Fn(usize) -> bool) -> Option<usize> {
        let is_selected = &is_selected;
        let earlier = |than: usize| {
            self.possible()
                .filter(move |(event, change)| *event != than && is_selected(*event) && concerns_membership(change))
        };
        let (event, _) = self.certain().filter(|(event, _)| is_selected(*event)).find(|(event, change)| {
            let Listing(grantor, true) = change else { return false };
            let is_obstacle = |change: &AccountChange| {
                [Listing(Grantor::Administrator, false), Mapping(*grantor, false)].contains(change)
            };
            earlier(*event).all(|(other, change)| self.model.has_seen(*event, other) && !is_obstacle(change))
        })?;
        Some(event)
    }

    fn is_withdrawn(&self, grant: usize, grantor: Grantor) -> bool {
        self.certain().any(|(event, change)| {
            // A source's grant follows from its group, so it returns with the mapping.
            let ends_earlier_grant = self.model.has_seen(event, grant) && grantor != Grantor::Source;
            // A removal also wins over a concurrent grant.
            let is_final = |undoes: &dyn Fn(&AccountChange) -> bool| !self.may_be_followed_by(event, undoes);

            match change {
                Listing(Grantor::Administrator, false) => ends_earlier_grant || is_final(&concerns_membership),
                Listing(Grantor::Source, false) if grantor == Grantor::Source => {
                    is_final(&|later| *later == Listing(grantor, true))
                }
                Listing(by, false) if *by == grantor => ends_earlier_grant,
                Mapping(of, false) if *of == grantor => {
                    ends_earlier_grant || is_final(&|later| *later == Mapping(grantor, true))
                }
                Unlinking if grantor == Grantor::Provider => {
                    ends_earlier_grant || is_final(&|later| matches!(later, Listing(Grantor::Provider, _)))
                }
                _ => false,
            }
        })
    }

    fn check_restrictions(&self, view: &View) -> Result<(), String> {
        for (event, change) in self.certain() {
            let Restriction(kind, person) = change else { continue };
            let bound = self.bound_users(event, person, view);
            if self.may_be_lifted(event, *kind, &bound) {
                continue;
            }
            self.model.tally.add_verdicts(RESTRICTIONS.name, bound.len() as u64);

            if let Some(user) = bound.iter().find(|user| escapes(view, user, *kind)) {
                return Err(format!("{} is active, and escapes \"{}\"", user.key, self.title(event)));
            }
        }
        Ok(())
    }

    fn may_be_lifted(&self, restriction: usize, kind: Kind, bound: &[Person]) -> bool {
        let enables =
            |change: &AccountChange| matches!(change, Enabling(user) if bound.iter().any(|it| it.key == user.key));
        let may_rejoin = |(event, change): (usize, &AccountChange)| {
            *change == GroupAddition && !self.model.has_seen(restriction, event)
        };
        self.may_be_followed_by(restriction, enables) || kind == Kind::GroupRemoval && self.possible().any(may_rejoin)
    }

    /// The users to whom a restriction of this person applies.
    fn bound_users(&self, restriction: usize, person: &Person, view: &View) -> Vec<Person> {
        let may_have_known = |event: usize| self.model.may_have_seen(restriction, event);
        // After a merge, a restriction of the duplicate is meant only for the duplicate.
        let is_merged = self.possible().any(|(event, change)| {
            matches!(change, Merge { duplicate, .. } if duplicate.sub == person.sub) && may_have_known(event)
        });
        if is_merged || self.may_name_another_user(restriction, person) {
            return Vec::new();
        }

        let is_decided = self.possible().any(|(event, change)| match change {
            Merge { .. } => may_have_known(event),
            Enabling(user) => user.sub == person.sub,
            _ => false,
        });
        let twins = Person::all(view).into_iter().filter(|it| it.sub == person.sub && it != person && !is_decided);

        // Each user is listed with the merge through which the restriction reached them.
        let mut bound = Vec::from_iter(twins.chain([person.clone()]).map(|user| (user, None)));
        for (event, change) in self.certain() {
            let Merge { survivor, duplicate } = change else { continue };
            let follows = |(user, through): &(Person, Option<usize>)| {
                user == duplicate && through.is_none_or(|earlier| self.model.has_seen(event, earlier))
            };
            let is_ambiguous = [survivor, duplicate].iter().any(|user| self.may_name_another_user(event, user));
            if bound.iter().any(follows) && !may_have_known(event) && !is_ambiguous {
                bound.push((survivor.clone(), Some(event)));
            }
        }
        bound.into_iter().map(|(user, _)| user).chain(self.successor(restriction, person, view)).collect()
    }

    /// The user whom the source has created in place of a person whom an administrator restricted.
    fn successor(&self, restriction: usize, person: &Person, view: &View) -> Option<Person> {
        let is_by_source = |request: usize| self.possible().any(|entry| entry == (request, &BySource));
        let is_deleted = self.certain().any(|(_, change)| *change == Restriction(Kind::Deletion, person.clone()));
        // These requests may have lifted the restriction, or given the source's resource to another user.
        let is_unclear = self.possible().any(|(event, change)| match change {
            Merge { .. } | Enabling(_) => true,
            Restriction(Kind::Deletion, deleted) => {
                !is_by_source(event) || deleted.sub == person.sub && deleted != person
            }
            _ => false,
        });
        if is_by_source(restriction) || !is_deleted || is_unclear {
            return None;
        }

        let key = view.scim_find(SOURCE, Namespace::Users, ScimLookup::ExternalId, MERGED_USER).pop()?.key;
        Some(Person { sub: view.user(&key)?.sub, key })
    }

    /// Requests name users by their keys, which another user may have received after a deletion.
    fn may_name_another_user(&self, request: usize, person: &Person) -> bool {
        self.possible().any(|(event, change)| {
            matches!(change, Restriction(Kind::Deletion, deleted) if deleted.sub == person.sub)
                && self.model.may_have_seen(request, event)
        })
    }
}

fn concerns_membership(change: &AccountChange) -> bool {
    matches!(change, Listing(..) | Mapping(..) | Unlinking)
}

fn escapes(view: &View, Person { key, sub }: &Person, kind: Kind) -> bool {
    view.user(key).is_some_and(|user| user.sub == *sub && !user.is_disabled)
        && match kind {
            Kind::Disabling | Kind::Deletion => true,
            Kind::Denial => view.may_use(key, DENIED_APP).is_ok(),
            Kind::Offboarding => view.offboarding_schedule(key).is_none(),
            Kind::GroupRemoval => view.is_member(key, SOURCE_GROUP),
        }
}
