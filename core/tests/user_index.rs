//! Tests that a search with the user index finds the same users as a full scan, and reads few profiles.

use symbolon_core::state::{Group, Membership, Profile, Sub, UserIndex, UserRange};

use crate::oauth_fixture::*;

const FIRST_NAMES: [&str; 8] = ["Ada", "Zoë", "Jörg", "Maria", "Anna-Lena", "Christina", "Wei", "Olga Maria"];
const LAST_NAMES: [&str; 8] = ["Smith", "Müller", "García", "de la Cruz", "Nguyen", "Łukasz", "Christie", "Ivanov"];
const GROUPS: [&str; 3] = ["board", "staff", "Ärzte"];
const SEARCHES: [(&str, &str); 14] = [
    ("", ""),
    ("a", ""),
    ("zoë", ""),
    ("CHRIST", ""),
    ("la cr", ""),
    ("müller 1", ""),
    ("nobody", ""),
    ("person-0000012", ""),
    ("ada.12@exam", ""),
    ("1234567890 1234567890 1234567890", ""),
    ("", "board"),
    ("", "Ärzte"),
    ("ol", "staff"),
    ("", "nobody"),
];

struct Fixture {
    world: World,
    rng_state: u64,
}

impl Fixture {
    fn new() -> Fixture {
        let mut world = World::new();
        GROUPS.iter().for_each(|group| world.put(group, &Group::default()));
        Fixture { world, rng_state: 1 }
    }

    fn random_below(&mut self, below: usize) -> usize {
        self.rng_state =
            self.rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.rng_state >> 33) as usize % below
    }

    /// Adds a user, or renames an existing one.
    fn put(&mut self, number: usize) {
        let login_name =
            if number.is_multiple_of(7) { format!("Person {number}") } else { format!("person-{number:07}") };
        let (first, last) =
            (FIRST_NAMES[self.random_below(FIRST_NAMES.len())], LAST_NAMES[self.random_below(LAST_NAMES.len())]);
        let name = Some(format!("{first} {last} {}", number % 100));
        let email = Some(format!("{}.{number}@example.org", first.to_lowercase().replace(' ', ".")));
        self.world.put(&login_name, &Profile { name, email, ..Profile::default() });
        if self.world.view.get::<Sub>(&login_name).is_none() {
            self.world.put(&login_name, &Sub::random([number as u8; 16]));
        }
        // The board is small.
        let group = GROUPS[if number.is_multiple_of(200) { 0 } else { 1 + self.random_below(2) }];
        self.world.put(&Membership::id(&login_name, group), &Membership::default());
    }

    fn delete(&mut self, number: usize) {
        let login_name = format!("person-{number:07}");
        if self.world.view.get::<Sub>(&login_name).is_none() {
            return;
        }
        self.world.remove::<Profile>(&login_name);
        self.world.remove::<Sub>(&login_name);
        for group in GROUPS {
            let id = Membership::id(&login_name, group);
            if self.world.view.get::<Membership>(&id).is_some() {
                self.world.remove::<Membership>(&id);
            }
        }
    }

    /// The users that a search finds in these ranges.
    fn find(&self, (typed, group): (&str, &str), parts: &[UserRange]) -> Vec<&str> {
        let view = &self.world.view;
        let in_part = |part: &UserRange| -> Vec<&str> {
            match group {
                "" => view.users_matching(typed, part).collect(),
                group => view.members_of(group, part).filter(|user| view.user_matches(user, typed)).collect(),
            }
        };
        parts.iter().flat_map(in_part).collect()
    }

    fn assert_matches(&self, index: &mut UserIndex) {
        index.update(&self.world.view);
        for (typed, group) in SEARCHES {
            for after in ["", "Person 70", "person-0000300", "zz"] {
                let parts = index.candidate_ranges(typed, group, after);
                let found = self.find((typed, group), &parts);
                assert_eq!(
                    found,
                    self.find((typed, group), &[UserRange::after(after)]),
                    "{typed:?} {group:?} {after:?}"
                );
            }
        }
    }
}

#[test]
fn indexed_search_matches_full_scan_after_changes() {
    let mut fixture = Fixture::new();
    let mut index = UserIndex::from_view(&fixture.world.view);
    fixture.assert_matches(&mut index);
    for round in 0..12 {
        for _ in 0..100 {
            let number = fixture.random_below(1200);
            if fixture.random_below(3) == 0 { fixture.delete(number) } else { fixture.put(number) }
        }
        if round % 3 == 2 {
            let all = fixture.world.view.cells.vector().clone();
            assert!(!fixture.world.view.cells.drop_empty(&[&all]).is_empty(), "who was deleted is forgotten");
        }
        fixture.assert_matches(&mut index);
        fixture.assert_matches(&mut UserIndex::from_view(&fixture.world.view));
    }
}

#[test]
fn search_for_a_rare_name_reads_few_profiles() {
    let mut fixture = Fixture::new();
    (1..3000).for_each(|number| fixture.put(number));
    let mut index = UserIndex::from_view(&fixture.world.view);
    let name = Some("Ada Lovelace".to_owned());
    fixture.world.put("person-0001234", &Profile { name, ..Profile::default() });
    index.update(&fixture.world.view);
    for (search, found) in [(("lovel", ""), 1), (("nobody at all", ""), 0), (("", "board"), 14)] {
        let parts = index.candidate_ranges(search.0, search.1, "");
        assert_eq!(fixture.find(search, &parts).len(), found, "{search:?}");
        let read = fixture.find(("", ""), &parts).len();
        assert!(read <= 40 * (found + 2), "{search:?}: {read} of 3000 profiles");
    }
}
