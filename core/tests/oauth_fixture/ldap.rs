//! The LDAP app `mail`, with the users eva and jan in the group staff.

use symbolon_core::apps::ldap::{Bind, BindFault, Binding, ConfirmBind, Dn};
use symbolon_core::state::{Client, ClientAuthMethod, Group, Membership, Profile, Sub};

use super::{SECRET, World, client};

pub const SERVICE_DN: &str = "cn=service,dc=mail,dc=symbolon";

pub struct Directory {
    pub world: World,
    /// The binding of the bind account.
    pub service: Binding,
}

impl Directory {
    pub fn new() -> Directory {
        let mut world = World::new();
        let grants = Default::default();
        world.register("mail", Client { ldap: Some(true), grants, ..client(ClientAuthMethod::SecretBasic, &[]) });
        world.put("staff", &Group::default());
        let service = bind(&world, SERVICE_DN, SECRET).expect("the secret is correct");
        let mut directory = Directory { world, service };
        for user in ["eva", "jan"] {
            directory.add_user(user, "staff");
        }
        directory
    }

    /// Adds a user whose full name is `Mx USER`, and whose verified address is `USER@example.org`.
    pub fn add_user(&mut self, user: &str, group: &str) {
        let (name, email) = (Some(format!("Mx {user}")), Some(format!("{user}@example.org")));
        self.world.put(user, &Profile { name, email, email_verified: Some(true), ..Profile::default() });
        self.world.put(user, &Sub::for_file_user("ldap", user));
        self.world.put(&Membership::id(user, group), &Membership::default());
    }
}

/// A bind that needs no password hash.
pub fn bind(world: &World, dn: &str, password: &str) -> Result<Binding, BindFault> {
    let bind = Bind { dn: Dn::parse(dn).expect("a valid DN"), password: password.to_owned().into() };
    world.answer(&ConfirmBind(world.answer(&bind)?))
}
