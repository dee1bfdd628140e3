//! Setting up SAML apps with commands: requested attributes, configuration files and recipes.

use serde_json::json;
use symbolon_server::config::claim;
use symbolon_server::recipes::protocols::saml_recipes;

use crate::common::path_in;
use crate::common::solo::SingleNode;
use crate::saml_documents::metadata;

const MAIL_OID: &str = "urn:oid:0.9.2342.19200300.100.1.3";
const PRINCIPAL_NAME_OID: &str = "urn:oid:1.3.6.1.4.1.5923.1.1.1.6";
const CLAIMS_NAME: &str = "http://schemas.xmlsoap.org/ws/2005/05/identity/claims/name";

fn metadata_requesting(attributes: &[String]) -> String {
    let attributes: String = attributes.iter().map(|it| format!("<RequestedAttribute {it}/>")).collect();
    let content = format!(
        "<NameIDFormat>urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress</NameIDFormat>\
         <AttributeConsumingService>{attributes}</AttributeConsumingService></SPSSO"
    );
    metadata(&[("POST", "acs", "index='0'")]).replace("</SPSSO", &content)
}

#[test]
fn metadata_maps_well_known_attributes_and_lists_the_others() {
    let node = SingleNode::with_usable_issuer();
    let run = |line: &str| node.run_json(&Vec::from_iter(line.split(' ')), "");
    let dir = tempfile::tempdir().expect("a directory");
    let write = |name: &str, text: &str| std::fs::write(path_in(dir.path(), name), text).expect("our directory");
    let saml1 = "Name='urn:mace:dir:attribute-def:mail' NameFormat='urn:mace:shibboleth:1.0:attributeNamespace:uri'";
    let requested = [
        format!("Name='{MAIL_OID}' FriendlyName='mail'"),
        format!("{saml1} FriendlyName='mail' isRequired='true'"),
        format!("Name='{PRINCIPAL_NAME_OID}' FriendlyName='email' isRequired='1'"),
        format!("Name='{CLAIMS_NAME}'"),
    ];
    write("sp.xml", &metadata_requesting(&requested));
    write("apps.toml", "name = 'main'\n[apps.wiki]\nfor = 'everyone'\nsaml_metadata = 'sp.xml'\n");
    let (import, apply) =
        (format!("saml_metadata={}", path_in(dir.path(), "sp.xml")), format!("apply --yes {}", dir.path().display()));
    let notes = run(&format!("app add crm {import} saml_name_id=claim:id"))["notes"].to_string();
    assert!(notes.contains("eduPersonPrincipalName") && !notes.contains(MAIL_OID), "{notes}");
    run(&apply);
    let (mail, name) = (format!("{MAIL_OID}=email"), format!("{CLAIMS_NAME}=username"));
    let mapping = json!(["username=username", "name=name", "email=email", "groups=groups", mail, name]);
    for app in ["app show crm", "app show wiki"].map(run) {
        assert_eq!(
            (&app["saml_attributes"], &app["saml_required_attributes"]),
            (&mapping, &json!([MAIL_OID, PRINCIPAL_NAME_OID]))
        );
    }

    // A later import keeps the administrator's choices, whereas the files follow the metadata.
    write("sp.xml", &metadata_requesting(&[]));
    let app = run(&format!("app set crm {import}"));
    assert_eq!((&app["saml_attributes"], &app["saml_name_id"]), (&mapping, &json!("claim:id")));
    assert!(app["saml_required_attributes"].is_null());
    run(&apply);
    assert!(!run("app show wiki").to_string().contains(MAIL_OID));
}

#[test]
fn recipes_register_their_providers_and_are_marked_as_untested() {
    let node = SingleNode::with_usable_issuer();
    let run = |line: &str| node.run_json(&Vec::from_iter(line.split(' ')), "");
    for (name, recipe) in saml_recipes() {
        let added = run(&format!("app add {name}{}", recipe.required()));
        assert!(added["settings"].to_string().contains(&format!("/saml/{name}/sso")), "{added}");
        assert!(added["notes"].to_string().contains("not tested"), "{added}");
        run(&format!("app delete {name}"));
    }
    assert!(node.run_failing(&["app", "add", "github-enterprise"]).contains("client_uri"));
    run("app add github-enterprise https://git.example/orgs/sales/");
    let app = run("app show github-enterprise");
    assert_eq!(app["saml_entity_id"], "https://git.example/orgs/sales");
    assert_eq!(app["saml_acs_urls"], json!(["https://git.example/orgs/sales/saml/consume"]));
}

#[test]
fn aws_role_and_provider_stay_one_claim_value() {
    let (role, provider) = ("arn:aws:iam::1:role/Dev", "arn:aws:iam::1:saml-provider/Idp");
    let (pair, reversed) = (format!("{role},{provider}"), format!("{provider},{role}"));
    assert_eq!(claim::parse_value(&pair), json!(pair));
    assert_eq!(claim::parse_value(&format!("{pair}, {reversed}")), json!([pair, reversed]));
    assert_eq!(claim::parse_value(&format!("{role},{role}")), json!([role, role]));
}
