//! Attributes of users, groups and service accounts. Unlike a custom claim, an attribute reaches only the apps that
//! map it.

use crate::fault::Invalid;
use crate::state::text::{MAX_URI_BYTES, check_text_list};
use crate::state::{Claims, Client, Group, Profile, View};

/// The most attributes of one user, group or service account.
pub const MAX_ATTRIBUTES: usize = 128;
/// The most values of one attribute.
pub(crate) const MAX_ATTRIBUTE_VALUES: usize = 1024;
const MAX_NAME_BYTES: usize = 128;

/// The attribute that lists realm roles.
pub(crate) const REALM_ROLES: &str = "realm_roles";
/// The attribute that lists client roles, each as `CLIENT:ROLE`.
pub(crate) const CLIENT_ROLES: &str = "client_roles";
/// The attribute with a group's full path.
pub(crate) const GROUP_PATH: &str = "path";
/// The attribute with a group's name without its path.
pub(crate) const GROUP_NAME: &str = "name";
/// The attribute that lists those of a user's groups that mappings omit.
pub(crate) const INHERITED_GROUPS: &str = "inherited_groups";
/// The attribute that lists a service account's groups.
pub(crate) const SERVICE_GROUPS: &str = "groups";

/// The attributes of one owner, followed by its custom claims.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Attributes<'a>([Option<&'a Claims>; 2]);

impl<'a> Attributes<'a> {
    pub fn of_user(profile: &'a Profile) -> Self {
        Attributes([profile.attributes.as_ref(), profile.claims.as_ref()])
    }

    pub(crate) fn for_group(group: &'a Group) -> Self {
        Attributes([group.attributes.as_ref(), group.claims.as_ref()])
    }

    pub fn for_service(app: &'a Client) -> Self {
        Attributes([app.service_attributes.as_ref(), None])
    }

    /// The values of the attribute, or else of the custom claim.
    pub fn get(self, name: &str) -> &'a [String] {
        self.0.into_iter().find_map(|all| all?.get(name).filter(|it| !it.is_empty())).map_or(&[], Vec::as_slice)
    }

    /// The values of the attribute, and those of the custom claim.
    pub(crate) fn values_by_source(self, name: &str) -> [Option<&'a Vec<String>>; 2] {
        self.0.map(|all| all?.get(name).filter(|it| !it.is_empty()))
    }

    /// The values of both the attribute and the custom claim.
    pub fn all_values(self, name: &str) -> impl Iterator<Item = &'a String> + use<'a> {
        self.0.map(|all| all?.get(name)).into_iter().flatten().flatten()
    }
}

impl View {
    /// The attributes of a user, followed by those of each of their groups.
    pub(crate) fn attributes_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = Attributes<'a>> + use<'a> {
        let own = self.user(user).map(|user| Attributes::of_user(user.profile));
        own.into_iter()
            .chain(self.effective_groups(user).filter_map(|group| self.get(group).map(Attributes::for_group)))
    }
}

pub(in crate::state) fn validate_attributes(field: &'static str, attributes: Option<&Claims>) -> Result<(), Invalid> {
    let Some(attributes) = attributes else { return Ok(()) };
    if attributes.contains_key("") {
        return Err(Invalid::new(field, "a claim name must not be empty"));
    }
    check_text_list(field, attributes.keys(), MAX_ATTRIBUTES, MAX_NAME_BYTES)?;
    attributes
        .values()
        .try_for_each(|values| check_text_list(field, values.iter(), MAX_ATTRIBUTE_VALUES, MAX_URI_BYTES))
}
