//! Fuzz targets for the LDAP server's parsers: requests, with the searches that they start, and distinguished names.

use std::sync::LazyLock;

use symbolon_core::apps::ldap::{Dn, DnBuilder, LdapIndex, Search, SearchStep, Tree};
use symbolon_server::ldap::request::{Operation, decode, message_len};

use super::provider::oauth_fixture::ldap::Directory;

static DIRECTORY: LazyLock<(Directory, LdapIndex)> = LazyLock::new(|| {
    let directory = Directory::new();
    let index = LdapIndex::default().updated(&directory.world.view);
    (directory, index)
});

/// A message is incomplete without its last byte, and every search ends within its size limit.
pub fn fuzz_request(bytes: &[u8]) -> bool {
    let Ok(Some(len)) = message_len(bytes) else { return false };
    assert_eq!(message_len(&bytes[..len - 1]), Ok(None));
    let Ok(operation) = decode(&bytes[..len]).and_then(|request| request.operation) else { return false };
    let (directory, index) = &*DIRECTORY;
    let (world, binding) = (&directory.world, Some(&directory.service));
    let tree = Tree::open(&world.view, index, binding, world.clock_reading()).expect("the binding is valid");
    match operation {
        Operation::Search { request, .. } => {
            let Ok(mut search) = Search::start(&tree, &request) else { return false };
            let mut count = 0;
            loop {
                match search.step() {
                    SearchStep::Continue => {}
                    SearchStep::Entry(_) => count += 1,
                    SearchStep::Done(..) => break,
                }
            }
            assert!(request.size_limit == 0 || count <= request.size_limit);
        }
        Operation::Compare { dn, attribute, value } => {
            tree.compare(dn, attribute, value);
        }
        _ => {}
    }
    true
}

fn ber_element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let contents = parts.concat();
    let len = u16::try_from(contents.len()).expect("a short example");
    [&[tag, 0x82][..], &len.to_be_bytes(), &contents].concat()
}

pub fn request_seeds() -> Vec<Vec<u8>> {
    let text = |text: &str| ber_element(4, &[text.as_bytes()]);
    let eva = text("uid=eva,ou=people,dc=mail,dc=symbolon");
    let page = ber_element(4, &[&ber_element(0x30, &[&[2, 1, 1], &text("\u{1}\0\0\0\u{1}a")])]);
    let controls = ber_element(0xa0, &[&ber_element(0x30, &[&text("1.2.840.113556.1.4.319"), &page])]);
    let filters = [
        ber_element(0xa3, &[&text("member"), &eva]),
        ber_element(0xa2, &[&ber_element(0x87, &[b"mail"])]),
        ber_element(
            0xa4,
            &[&text("cn"), &ber_element(0x30, &[&[0x80, 1, b'e'], &[0x81, 1, b'v'], &[0x82, 1, b'a']])],
        ),
        ber_element(
            0xa0,
            &[&ber_element(0xa9, &[&ber_element(0x82, &[b"ou"]), &ber_element(0x83, &[b"people"]), &[0x84, 1, 1]])],
        ),
    ];
    let options = [10, 1, 2, 10, 1, 0, 2, 1, 5, 2, 1, 0, 1, 1, 0];
    let (filter, attributes) =
        (ber_element(0xa1, &[&filters.concat()]), ber_element(0x30, &[&text("*"), &text("+")]));
    let search = ber_element(0x63, &[&text("dc=mail,dc=symbolon"), &options, &filter, &attributes]);
    let operations = [
        [&search[..], &controls].concat(),
        search,
        ber_element(0x60, &[&[2, 1, 3], &eva, &ber_element(0x80, &[b"password"])]),
        ber_element(0x6e, &[&eva, &ber_element(0x30, &[&text("uid"), &text("eva")])]),
        ber_element(0x77, &[&ber_element(0x80, &[b"1.3.6.1.4.1.4203.1.11.3"])]),
        vec![0x50, 1, 1],
    ];
    operations.iter().map(|operation| ber_element(0x30, &[&[2, 1, 7], operation])).collect()
}

/// Writing a DN and parsing it again gives the same DN.
pub fn fuzz_dn(bytes: &[u8]) -> bool {
    let Some(dn) = str::from_utf8(bytes).ok().and_then(Dn::parse) else { return false };
    if let Dn::InApp(app, place) = &dn {
        let written = DnBuilder::for_app(app).dn(place);
        let is_too_long = written.len() > symbolon_core::config::MAX_LDAP_DN_BYTES;
        assert!(is_too_long || Dn::parse(&written).as_ref() == Some(&dn), "{written}");
    }
    true
}

pub fn dn_seeds() -> Vec<Vec<u8>> {
    let all = [
        "UID=Eva, OU=People, DC=mail, DC=symbolon",
        r"cn=R\26D\, Z\C3\BCrich,ou=groups,dc=mail,dc=symbolon",
        "cn=service,dc=mail,dc=symbolon",
        "o=example",
    ];
    all.map(Vec::from).into()
}
