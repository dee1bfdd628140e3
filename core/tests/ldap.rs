//! The LDAP decisions that need a prepared view: the index, colliding names, stale nodes and expiring secrets.

use symbolon_core::admin::SignInObstacle;
use symbolon_core::apps::ldap::{
    BindFault, Dn, DnBuilder, Filter, LdapIndex, PageRequest, ResultCode, Scope, Search, SearchRequest, SearchStep,
    Tree, TreePosition,
};
use symbolon_core::config::{MAX_LDAP_DN_BYTES, Upstream};
use symbolon_core::state::{
    AppRule, Client, ClientSecret, Credential, FormerSubjects, Group, Membership, PreviousSecret, Profile, Sub,
    UpstreamIdentity,
};
use symbolon_core::time::Wall;

use crate::oauth_fixture::ldap::{Directory, SERVICE_DN, bind};
use crate::oauth_fixture::{NOW, SECRET};

const BASE: &str = "dc=mail,dc=symbolon";

fn equal<'a>(attribute: &'a str, value: &'a str) -> Filter<'a> {
    Filter::Equal(attribute.as_bytes(), value.as_bytes())
}

fn prefix<'a>(attribute: &'a str, first: &'a str) -> Filter<'a> {
    Filter::Substrings { attribute: attribute.as_bytes(), first: first.as_bytes(), middle: Vec::new(), last: b"" }
}

/// The first component of each matching DN, and the number of steps.
fn search(directory: &Directory, index: &LdapIndex, filter: Filter<'_>) -> Result<(Vec<String>, usize), ResultCode> {
    let Directory { world, service } = directory;
    assert!(index.is_current(&world.view));
    let tree = Tree::open(&world.view, index, Some(service), world.clock_reading()).map_err(|result| result.code)?;
    let (scope, attributes) = (Scope::Subtree, vec![&b"1.1"[..]]);
    let request =
        SearchRequest { base: BASE, scope, size_limit: 0, types_only: false, filter, attributes, page: None };
    let (mut search, mut found, mut steps) = (Search::start(&tree, &request).expect("the base exists"), vec![], 0);
    loop {
        steps += 1;
        match search.step() {
            SearchStep::Continue => {}
            SearchStep::Entry(entry) => found.extend(entry.dn.split(',').next().map(str::to_owned)),
            SearchStep::Done(..) => return Ok((found, steps)),
        }
    }
}

fn find(directory: &Directory, filter: Filter<'_>) -> Result<Vec<String>, ResultCode> {
    Ok(search(directory, &LdapIndex::default().updated(&directory.world.view), filter)?.0)
}

#[test]
fn equality_searches_read_few_entries_and_agree_with_a_scan_after_updates() {
    let mut directory = Directory::new();
    (0..200).for_each(|number| directory.add_user(&format!("user{number}"), "staff"));
    let index = LdapIndex::default().updated(&directory.world.view);
    directory.world.put("board", &Group::default());
    directory.add_user("zoe", "board");
    directory.world.put("jan", &Profile { name: Some("Jan Novák".into()), ..Profile::default() });
    let (sub, public) = (Sub::for_file_user("ldap", "jan"), Some("Legacy-42".to_owned()));
    directory.world.put("jan", &FormerSubjects { sub, public, by_app: [("other".into(), "private".into())].into() });
    assert!(!index.is_current(&directory.world.view));
    let (index, uuid) = (index.updated(&directory.world.view), Sub::for_file_user("ldap", "zoe").to_string());
    let staff = || equal("memberOf", "cn=staff,ou=groups,dc=mail,dc=symbolon");
    let person = || equal("objectClass", "inetOrgPerson");
    let cases = [
        (equal("uid", "ZOE"), "uid=zoe"),
        (equal("mail", "Zoe@Example.org"), "uid=zoe"),
        (equal("cn", "jan  NOVÁK"), "uid=jan"),
        (equal("cn", "Mx jan"), ""),
        (equal("cn", "board"), "cn=board"),
        (prefix("uid", "USER199"), "uid=user199"),
        (prefix("uid", "ser"), ""),
        (prefix("mail", "user63@"), "uid=user63"),
        (prefix("cn", "jan nová"), "uid=jan"),
        (prefix("cn", "mx j"), ""),
        (prefix("cn", "boa"), "cn=board"),
        (prefix("sn", "jan "), "uid=jan"),
        (Filter::And(vec![staff(), prefix("uid", "ev")]), "uid=eva"),
        (Filter::Or(vec![prefix("uid", "j"), prefix("mail", "z"), prefix("cn", "mx e")]), "uid=eva uid=jan uid=zoe"),
        (equal("entryUUID", &uuid), "uid=zoe"),
        (equal("uniqueIdentifier", &uuid), "uid=zoe"),
        (equal("uniqueIdentifier", "Legacy-42"), "uid=jan"),
        (equal("uniqueIdentifier", "private"), ""),
        (equal("entryUUID", "Legacy-42"), ""),
        (equal("memberOf", "CN=Board, ou=groups,dc=mail,dc=symbolon"), "uid=zoe"),
        (equal("uniqueMember", "uid=zoe,ou=people,dc=mail,dc=symbolon"), "cn=board"),
        (Filter::And(vec![person(), staff(), equal("uid", "eva")]), "uid=eva"),
        (Filter::Or(vec![equal("uid", "zoe"), equal("cn", "mx zoe"), equal("uid", "eva")]), "uid=eva uid=zoe"),
        (Filter::And(vec![person(), Filter::Or(vec![equal("uid", "jan"), equal("unknown", "jan")])]), "uid=jan"),
    ];
    for (filter, expected) in cases {
        let (found, steps) = search(&directory, &index, filter.clone()).expect("a result");
        assert_eq!(found.join(" "), expected, "{filter:?}");
        assert!(steps < 16, "{filter:?}: {steps}");
        let unindexed = Filter::Not(Box::new(Filter::Not(Box::new(filter))));
        let (scanned, steps) = search(&directory, &index, unindexed).expect("a result");
        assert_eq!((scanned, steps > 200), (found, true));
    }
}

#[test]
fn names_that_differ_only_in_case_never_share_a_dn() {
    let mut directory = Directory::new();
    for group in ["Staff", "Ops", "OPS", "Sales"] {
        directory.world.put(group, &Group::default());
    }
    directory.add_user("Eva", "staff");
    directory.add_user("Mallory", "Staff");
    let names = |filter| find(&directory, filter).expect("a result").join(" ");
    assert_eq!(names(equal("objectClass", "groupOfNames")), "cn=Sales cn=staff");
    assert_eq!(names(equal("objectClass", "person")), "uid=Mallory uid=eva uid=jan");
    assert_eq!(names(equal("memberOf", "cn=Staff,ou=groups,dc=mail,dc=symbolon")), "uid=eva uid=jan");
    assert_eq!(names(Filter::Present(b"memberOf")), "uid=eva uid=jan");
    let view = &directory.world.view;
    let obstacle = |user| SignInObstacle::of_protocol(view, ("mail", view.get("mail").expect("the app")), Some(user));
    assert_eq!(["Eva", "eva", "Mallory"].map(obstacle), [Some(SignInObstacle::AmbiguousName), None, None]);
}

#[test]
fn hidden_groups_and_shared_addresses_match_no_filter() {
    let mut directory = Directory::new();
    directory.world.put("board", &Group::default());
    directory.world.put(&Membership::id("eva", "board"), &Membership::default());
    let client = directory.world.view.get::<Client>("mail").expect("the app").clone();
    directory.world.put("mail", &Client { token_groups: Some(vec!["st*".into()]), ..client });
    let email = Some("eva@example.org".to_owned());
    directory.world.put("jan", &Profile { email, email_verified: Some(true), ..Profile::default() });
    let board = "cn=board,ou=groups,dc=mail,dc=symbolon";
    for filter in [equal("cn", "board"), equal("memberOf", board), equal("mail", "eva@example.org")] {
        assert_eq!(find(&directory, filter), Ok(vec![]));
    }
    let groups = find(&directory, equal("member", "uid=eva,ou=people,dc=mail,dc=symbolon"));
    assert_eq!(groups, Ok(vec!["cn=staff".to_owned()]));
}

#[test]
fn stale_node_and_disabled_app_return_errors_instead_of_empty_results() {
    let stale: [fn(&mut Directory); 3] = [
        |directory| directory.world.view.is_caught_up = false,
        |directory| directory.world.view.readiness.reasons.push(("unconfirmed", String::new())),
        |directory| directory.world.view.readiness.reasons.push(("not_a_member", String::new())),
    ];
    for change in stale {
        let mut directory = Directory::new();
        change(&mut directory);
        assert_eq!(find(&directory, equal("uid", "eva")), Err(ResultCode::Unavailable));
        assert_eq!(bind(&directory.world, SERVICE_DN, SECRET).err(), Some(BindFault::Unavailable));
    }
    let mut directory = Directory::new();
    directory.world.put("mail", &AppRule { groups: Some([].into()), ..AppRule::default() });
    assert_eq!(find(&directory, equal("uid", "eva")), Err(ResultCode::UnwillingToPerform));
}

#[test]
fn app_whose_groups_are_all_deleted_returns_an_error_until_one_exists() {
    let mut directory = Directory::new();
    directory
        .world
        .put("mail", &AppRule { groups: Some(["staff".into(), "board".into()].into()), ..AppRule::default() });
    assert_eq!(find(&directory, equal("uid", "eva")), Ok(vec!["uid=eva".to_owned()]));
    directory.world.remove::<Group>("staff");
    assert_eq!(find(&directory, equal("uid", "eva")), Err(ResultCode::UnwillingToPerform));
    directory.world.put("board", &Group::default());
    assert_eq!(find(&directory, equal("uid", "eva")), Ok(vec![]));
}

#[test]
fn connection_bound_with_a_former_secret_ends_with_that_secret() {
    let mut directory = Directory::new();
    let secret = directory.world.view.client_secret("mail").expect("a secret").clone();
    let former = Some(PreviousSecret { hash: secret.current, until: Wall(NOW.0 + 1000) });
    directory.world.put("mail", &ClientSecret { current: [1; 32], former, ..secret });
    assert!(find(&directory, equal("uid", "eva")).is_ok());
    directory.world.now = Wall(NOW.0 + 1000);
    assert_eq!(find(&directory, equal("uid", "eva")), Err(ResultCode::InsufficientAccessRights));
    assert_eq!(bind(&directory.world, SERVICE_DN, SECRET).err(), Some(BindFault::WrongSecret));
}

#[test]
fn secret_of_an_openid_connect_app_does_not_bind() {
    let fault = bind(&Directory::new().world, "cn=service,dc=app,dc=symbolon", SECRET).err();
    assert_eq!(fault, Some(BindFault::UnknownName));
}

#[test]
fn dns_are_escaped_and_invalid_ones_are_rejected() {
    let name = r#"#a,cn=admins+"ü"\;<>"#;
    let dn = DnBuilder::for_app("mail").group(name);
    assert_eq!(dn.split(',').count(), 4);
    assert_eq!(Dn::parse(&dn), Some(Dn::InApp("mail".into(), TreePosition::Group(name.into()))));
    assert_eq!(
        Dn::parse(r"UID = \45va\, X ,ou=People,DC=Mail,dc=symbolon"),
        Dn::parse(&DnBuilder::for_app("mail").user("eva, x"))
    );
    let longest = format!("o={}", "x".repeat(MAX_LDAP_DN_BYTES - 2));
    assert_eq!(Dn::parse(&longest), Some(Dn::Foreign));
    for invalid in ["eva", "=a", "o=a,", r"o=a\", r"o=\4", r"o=\ff", "o=a+ou=b", "o=#04", "o=a\0", &(longest + "x")] {
        assert_eq!(Dn::parse(invalid), None, "{invalid}");
    }
}

#[test]
fn user_whose_directory_account_has_ended_is_not_listed() {
    let mut directory = Directory::new();
    let upstream = Upstream { name: "directory".into(), issuer: "directory".into(), ..Upstream::default() };
    std::sync::Arc::make_mut(&mut directory.world.view.config).directory = Some(upstream);
    for user in ["eva", "jan"] {
        directory.world.put(user, &Credential::in_directory(user, Sub::for_file_user("ldap", user), NOW));
    }
    let found = |directory: &Directory| {
        let filters =
            [equal("uid", "eva"), equal("member", "uid=eva,ou=people,dc=mail,dc=symbolon"), equal("uid", "jan")];
        filters.map(|filter| find(directory, filter).expect("a valid search").len())
    };
    let id = UpstreamIdentity::revocation_cell_id(&UpstreamIdentity::id("directory", "eva"));
    let record = UpstreamIdentity {
        user: "eva".into(),
        sub: Sub::for_file_user("ldap", "eva"),
        issuer: "directory".into(),
        name: String::new(),
        added: NOW,
        is_removed: false,
        changes: 0,
        groups: None,
        is_email_verified: None,
    };
    directory.world.put(&id, &record);
    assert_eq!(found(&directory), [0, 0, 1]);
    directory.world.remove::<UpstreamIdentity>(&id);
    assert_eq!(found(&directory), [1, 1, 1]);
}

/// Reads a page with one user. Returns its DN and the cookie for the next page.
fn read_page(directory: &Directory, cookie: &[u8]) -> (String, Vec<u8>) {
    let Directory { world, service } = directory;
    let index = LdapIndex::default().updated(&world.view);
    let tree = Tree::open(&world.view, &index, Some(service), world.clock_reading()).expect("a valid binding");
    let request = SearchRequest {
        base: BASE,
        scope: Scope::Subtree,
        size_limit: 0,
        types_only: false,
        filter: equal("objectClass", "inetOrgPerson"),
        attributes: Vec::new(),
        page: Some(PageRequest { size: 1, cookie }),
    };

    let mut search = Search::start(&tree, &request).expect("a valid cookie");
    let mut dns = Vec::new();
    loop {
        match search.step() {
            SearchStep::Continue => {}
            SearchStep::Entry(entry) => dns.push(entry.dn),
            SearchStep::Done(_, next) => return (dns.join(" "), next),
        }
    }
}

#[test]
fn paged_listing_continues_on_another_node_that_has_a_further_user() {
    let (first, cookie) = read_page(&Directory::new(), b"");
    assert_eq!(first, format!("uid=eva,ou=people,{BASE}"));

    // This user sorts before the first page, so a cookie that counted entries would repeat eva.
    let mut peer = Directory::new();
    peer.add_user("ada", "staff");
    assert_eq!(read_page(&peer, &cookie), (format!("uid=jan,ou=people,{BASE}"), Vec::new()));
}
