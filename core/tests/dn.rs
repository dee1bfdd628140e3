//! The spellings of distinguished names that each syntax accepts.

use symbolon_core::dn::{DnSyntax, Rdn};

#[test]
fn each_dn_syntax_accepts_only_its_own_spellings() {
    const INVALID: &str = "invalid";
    let cases = [
        (r" CN =Z\C3\bcrich\, 1,o=x", ["cn:Zürich, 1/o:x"; 3]),
        ("cn=a+sn=b;o=x", [INVALID, "cn:a&sn:b/o:x", "cn:a&sn:b/o:x"]),
        (r"cn=#\ü<", [INVALID, "cn:#ü<", "cn:#ü<"]),
        (r#"cn="a,o=x""#, [INVALID, r#"cn:"a/o:x""#, "cn:a,o=x"]),
        (r#"cn="a"#, [INVALID, r#"cn:"a"#, INVALID]),
        (r"cn=\ff", [INVALID, "cn:\u{fffd}", INVALID]),
        ("user_id=a", [INVALID, INVALID, "user_id:a"]),
        ("cn=a,", [INVALID, INVALID, "cn:a"]),
        ("", [INVALID, INVALID, ""]),
        ("cn=a+", [INVALID; 3]),
        (r"cn=a\", [INVALID; 3]),
        ("=a", [INVALID; 3]),
    ];
    let show = |rdn: &Rdn| rdn.iter().map(|(name, value)| format!("{name}:{value}")).collect::<Vec<_>>().join("&");
    for (text, expected) in cases {
        let parsed = [DnSyntax::Strict, DnSyntax::Directory, DnSyntax::Ldif].map(|syntax| {
            syntax.parse(text).map_or(INVALID.to_owned(), |rdns| rdns.iter().map(show).collect::<Vec<_>>().join("/"))
        });
        assert_eq!(parsed, expected, "{text}");
    }
}
