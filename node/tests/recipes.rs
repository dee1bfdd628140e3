//! Tests the built-in recipes, which describe how to connect particular apps. Each must parse, render its settings,
//! and register its app from the command line.

use std::collections::BTreeMap;

use serde_json::json;
use symbolon_server::recipes::quote::{QuoteContext, Syntax};
use symbolon_server::recipes::{Recipe, RenderContext, SettingCondition, all, connect, docs, read, registrations};

use crate::common::solo::SingleNode;
use crate::common::{self, WITH_RSA};

/// Values for everything that a recipe may name.
fn values(recipe: &Recipe) -> BTreeMap<String, String> {
    let names = [
        "address",
        "address.scheme",
        "address.is_https",
        "host",
        "place",
        "issuer",
        "issuer_host",
        "random",
        "discovery",
        "id",
        "secret",
        "ca",
        "authorization_endpoint",
        "token_endpoint",
        "userinfo_endpoint",
        "end_session_endpoint",
        "jwks_uri",
        "introspection_endpoint",
        "revocation_endpoint",
        "device_authorization_endpoint",
    ];
    let clients =
        recipe.client.iter().flat_map(|client| ["id", "secret"].map(|of| format!("{}.{of}", client.suffix)));
    let chosen = recipe.role.iter().map(|role| role.name.clone()).chain(recipe.ask.keys().cloned());
    let names = names.into_iter().map(str::to_owned).chain(clients).chain(chosen);
    names.map(|name| (name.clone(), format!("value-of-{name}"))).collect()
}

#[test]
fn each_recipe_is_without_mistakes_and_can_be_filled_in() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("recipes/data");
    let mut count = 0;
    for file in std::fs::read_dir(folder).expect("the folder is there") {
        let path = file.expect("a file").path();
        if path.is_dir() {
            continue;
        }
        let text = std::fs::read_to_string(&path).expect("text");
        if let Err(mistakes) = read(&text) {
            let lines: Vec<String> = mistakes.iter().map(|mistake| format!("{}:{mistake}", path.display())).collect();
            panic!("{}", lines.join("\n"));
        }
        count += 1;
    }
    assert_eq!(all().count(), count, "all of them are in the program");
    for (name, recipe) in all() {
        let values = values(&recipe);
        let methods = recipe.config_methods().into_iter().map(|method| Some(method.to_owned())).chain([None]);
        for method in methods {
            let filling = RenderContext {
                values: values.clone(),
                way: method,
                has_private_ca: true,
                ..RenderContext::default()
            };
            let filled = recipe.settings(&filling).unwrap_or_else(|problem| panic!("{name}: {problem}"));
            let is_whole = filled.iter().all(|filled| !filled.text.contains("<<") && !filled.place.contains("<<"));
            assert!(is_whole && !filled.is_empty(), "{name}: {filled:?}");
        }
        assert!(recipe.notes(&values).iter().all(|note| !note.contains("<<")), "{name}");
        let registered = registrations(&recipe, &["https://app.example".into()], &values);
        assert!(!registered.expect("all values have names").is_empty(), "{name}");
    }
}

#[test]
fn private_ca_instructions_appear_in_every_format_before_they_are_needed() {
    for (name, recipe) in all() {
        let values = values(&recipe);
        let filled = |method: Option<&str>, has_private_ca| {
            let method = method.map(str::to_owned);
            let filling =
                RenderContext { values: values.clone(), way: method, has_private_ca, ..RenderContext::default() };
            recipe.settings(&filling).expect("each value has a name")
        };
        if !recipe.setting.iter().any(|setting| setting.when == SettingCondition::PrivateCa) {
            continue;
        }
        for method in recipe.config_methods().into_iter().map(Some).chain([None]) {
            let (public, private) = (filled(method, false), filled(method, true));
            assert!(private.len() > public.len(), "{name} as {method:?} leaves the authority out");
            let is_late = |at: usize| {
                let is_of_authority = !public.contains(&private[at]) && !private[at].text.contains("value-of-ca");
                is_of_authority && private[..at].iter().any(|one| one.syntax == Syntax::Sh && public.contains(one))
            };
            // Arguments and files of a server are read when it starts again.
            let late = (0..private.len()).filter(|at| matches!(private[*at].syntax, Syntax::Sh | Syntax::Env));
            assert!(
                !late.into_iter().any(is_late),
                "{name} as {method:?}: a command runs before it knows the authority"
            );
            let all: String = private.iter().map(|one| format!("{}\n", one.text)).collect();
            assert!(
                all.matches("environment:\n").count() <= 1,
                "{name} as {method:?}: a service has one environment"
            );
            let replaces = ["REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"].iter().any(|variable| all.contains(variable));
            let is_whole = all.contains("cat /etc/ssl/certs/ca-certificates.crt ca.pem");
            assert!(!replaces || is_whole, "{name}: the public authorities are lost");
        }
    }
}

#[test]
fn documented_app_commands_are_complete() {
    let page = docs::render_markdown();
    assert!(!page.contains("<<") && !page.contains("=…\n"), "a value is missing");
    assert!(page.contains("symbolon app add tailscale email=you@example.org\n"));
}

#[test]
fn apps_page_matches_the_recipes() {
    let page = include_str!("../../docs/integrate/apps.md");
    assert!(
        page == docs::render_markdown(),
        "run: cargo run -p symbolon-node -- recipe docs > docs/integrate/apps.md"
    );
}

#[test]
fn recipe_errors_name_their_line() {
    let good = "title = \"A\"\nabout = \"a\"\nguide = []\nread = 2026-12-23\n\n[[client]]\nredirect_uris = [\"/\"]\n\n\
                [[setting]]\nwhere = \"a\"\ntext = \"<<id>>\"\n";
    assert!(read(good).is_ok(), "{:?}", read(good).err());
    let cases = [
        ("guide = []", "guides = []", 3, "unknown field"),
        ("redirect_uris = [\"/\"]", "redirect_uri = [\"/\"]", 7, "unknown field"),
        ("<<id>>", "<<clientid>>", 11, "unknown placeholder <<clientid>>"),
        ("text = \"<<id>>\"", "syntax = \"basic\"", 11, "unknown variant"),
        ("text = \"<<id>>\"", "syntax = \"env\"", 10, "either text or fields"),
        ("[[client]]", "[[role]]\nname = \"scope\"\ngroup = \"a\"\nabout = \"a\"\n[[client]]", 7, "reserved name"),
    ];
    for (from, to, line, problem) in cases {
        let mistakes = read(&good.replace(from, to)).expect_err(to);
        let found = mistakes.iter().any(|mistake| mistake.line == line && mistake.problem.contains(problem));
        assert!(found, "{to}: {mistakes:?}");
    }
}

#[test]
fn values_are_quoted_for_their_syntax() {
    let cases = [
        (Syntax::Sh, "x --name ", "it's $HOME", r"'it'\''s $HOME'"),
        (Syntax::Sh, "x --name '", "it's", r"it'\''s"),
        (Syntax::Sh, "x --name \"", "a\"$b`", r#"a\"\$b\`"#),
        (Syntax::Yaml, "name: ", "Home Office", "Home Office"),
        (Syntax::Yaml, "name: ", "no", "\"no\""),
        (Syntax::Yaml, "name: ", "a: b # c", "\"a: b # c\""),
        (Syntax::Yaml, "name: ", "https://a.example/b", "https://a.example/b"),
        (Syntax::Yaml, "name: '", "it's", "it''s"),
        (Syntax::Json, "{\"name\": \"", "a\"b\\c", r#"a\"b\\c"#),
        (Syntax::Toml, "name = ", "a\"b", r#""a\"b""#),
        (Syntax::Ini, "name = ", "Home Office", "Home Office"),
        (Syntax::Ini, "name = ", "a; b", "`a; b`"),
        (Syntax::Ini, "path = contains(groups[*], '", "it's", r"it\'s"),
        (Syntax::Env, "NAME=", "Home Office", "Home Office"),
        (Syntax::Env, "NAME=", "a #b $c", "'a #b $c'"),
        (Syntax::Env, "NAME=", "it's $(a) `b`", r#""it's \$(a) \`b\`""#),
        (Syntax::Env, "NAME={\"a\": \"", "$(a) `b`", r"\u0024(a) \u0060b\u0060"),
        (Syntax::Ruby, "name: \"", "a #{b} \"c\"", r#"a \#{b} \"c\""#),
        (Syntax::Html, "<b>", "<i>&", "&lt;i&gt;&amp;"),
        (Syntax::Text, "name: ", "a\"'b", "a\"'b"),
    ];
    for (syntax, line, value, expected) in cases {
        assert_eq!(syntax.quote(value, QuoteContext::at_end_of(line)), expected, "{syntax:?} {line}{value}");
    }
}

#[test]
fn an_app_is_connected_by_one_command() {
    let node = SingleNode::start(WITH_RSA);
    let message = node.run_failing(&["app", "add", "grafana"]);
    assert!(message.contains("symbolon app add grafana https://"), "{message}");
    let added = node.run_json(&["app", "add", "grafana", "grafana.example.org/", "admin=it"], "");
    let secret = added["client_secret"].as_str().expect("it is shown this once");
    assert_eq!(added["start"], "https://grafana.example.org/login/generic_oauth");
    let text = added["settings"][0]["text"].as_str().expect("lines");
    for line in [
        "client_id = grafana",
        &format!("client_secret = {secret}"),
        "root_url = https://grafana.example.org/",
        "contains(groups[*], 'it') && 'Admin'",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert!(text.len() > 100 && added["settings"][1]["text"].is_string(), "the authority of init is a private one");
    let profile = node.run_json(&["app", "show", "grafana"], "");
    assert_eq!(profile["redirect_uris"], json!(["https://grafana.example.org/login/generic_oauth"]));
    assert_eq!(
        (&profile["id_token_claims"], &profile["token_groups"]),
        (&json!(true), &json!(["it", "grafana-editors"]))
    );
    assert_eq!(node.run_json(&["group", "show", "it"], "")["name"], "it", "it was made");

    let again = node.run_json(&["app", "settings", "grafana", "--as", "compose"], "");
    let text = again["settings"][0]["text"].as_str().expect("lines");
    assert!(text.contains("GF_AUTH_GENERIC_OAUTH_CLIENT_SECRET: \"THE_SECRET\"") && !text.contains(secret), "{text}");
    assert!(node.run_failing(&["app", "settings", "grafana", "--as", "fax"]).contains("file, env, compose"));
    assert!(node.run_failing(&["app", "add", "grafana", "https://b.example"]).contains("recipe=grafana"));

    assert!(node.run_failing(&["app", "add", "wiki", "https://wiki.example.org"]).contains("no recipe"));
    let wiki = node.run(&["app", "add", "wiki", "https://wiki.example.org/callback"], "");
    let message = String::from_utf8_lossy(&wiki.stdout);
    assert!(wiki.status.success() && message.contains("/.well-known/openid-configuration"), "{message}");
    let profile = node.run_json(&["app", "show", "wiki"], "");
    assert_eq!(
        (&profile["id_token_signed_response_alg"], &profile["pkce_optional"]),
        (&json!("RS256"), &json!(true))
    );
}

#[test]
fn settings_of_an_app_without_a_recipe_are_those_that_it_can_use() {
    let node = SingleNode::start("");
    let labels = |output: &serde_json::Value| {
        let fields = output["settings"][0]["fields"].as_array().cloned().unwrap_or_default();
        fields.into_iter().map(|field| (field[0].clone(), field[1].clone())).collect::<Vec<_>>()
    };
    let (login, scopes) = (json!("Authorization"), json!("Scopes"));
    node.run_json(&["scope", "set", "orders.read"], "");
    node.run_json(&["app", "add", "shop", "grant_types=client_credentials", "scope=orders.read"], "");
    let shop = labels(&node.run_json(&["app", "settings", "shop"], ""));
    assert!(shop.contains(&(scopes.clone(), json!("orders.read"))), "{shop:?}");
    assert!(shop.iter().all(|(label, _)| *label != login), "nobody signs in for it: {shop:?}");
    let wiki = labels(&node.run_json(&["app", "add", "wiki", "https://wiki.example.org/callback"], ""));
    assert!(wiki.contains(&(scopes, json!("openid profile email groups"))), "{wiki:?}");
    assert!(wiki.iter().any(|(label, _)| *label == login), "{wiki:?}");
}

#[test]
fn an_app_with_the_code_grant_keeps_its_redirect_uri() {
    let (node, back) = (SingleNode::start(""), "https://wiki.example.org/callback");
    for (id, grants, is_kept) in
        [("web", "authorization_code,refresh_token", true), ("job", "client_credentials", false)]
    {
        node.run_json(&["app", "add", id, back, &format!("grant_types={grants}")], "");
        assert_eq!(node.run_json(&["app", "show", id], "")["redirect_uris"] == json!([back]), is_kept, "{grants}");
    }
}

#[test]
fn settings_match_the_location_of_the_server() {
    let node = SingleNode::start(WITH_RSA);
    let warning = "cannot reach the issuer URL https://127.0.0.1";
    for (name, address, is_elsewhere) in [
        ("miniflux", "https://Reader.Example.org/News/", true),
        ("gatus", "http://localhost:8080", false),
        ("memos", "127.0.0.1:5230", false),
    ] {
        let added = node.run(&["app", "add", name, address], "");
        let message = String::from_utf8_lossy(&added.stderr);
        assert!(added.status.success() && message.contains(warning) == is_elsewhere, "{address}: {message}");
    }
    let back = json!(["https://reader.example.org/News/oauth2/oidc/callback"]);
    assert_eq!(node.run_json(&["app", "show", "miniflux"], "")["redirect_uris"], back);

    let key = |output: &serde_json::Value| {
        let texts =
            output["settings"].as_array().into_iter().flatten().filter_map(|setting| setting["text"].as_str());
        let mut keys = texts.filter_map(|text| text.trim().strip_prefix("JUPYTERHUB_CRYPT_KEY="));
        keys.next().expect("it has a key").to_owned()
    };
    let generated = key(&node.run_json(&["app", "add", "jupyterhub", "https://hub.example.org"], ""));
    assert!(generated.len() == 64 && generated[..32] != generated[32..], "{generated}");
    assert_eq!(key(&node.run_json(&["app", "settings", "jupyterhub"], "")), "THE_RANDOM_KEY");

    node.run_json(&["client", "add", "The shop", "redirect_uris=https://shop.example/cb"], "");
    assert_eq!(node.run_json(&["app", "show", "the shop"], "")["client_name"], "The shop");
    node.run_json(&["client", "add", "The shop", "redirect_uris=https://shop.example/cb"], "");
    assert!(node.run_failing(&["app", "show", "The shop"]).contains("use the client ID"));
    assert!(node.run_failing(&["app", "show", "The ship"]).contains("The ship"));
}

#[test]
fn ca_counts_as_private_only_if_apps_see_its_certificates() {
    let node = SingleNode::start(WITH_RSA);
    node.run_json(&["app", "add", "miniflux", "https://reader.example.org"], "");
    let knows = |config: &str| {
        let output = common::symbolon(&["--config", config, "--json", "app", "settings", "miniflux"]);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).contains("SSL_CERT_DIR")
    };
    assert!(knows(&node.config()), "init made it");

    let text = std::fs::read_to_string(node.config()).expect("init wrote it");
    let behind = common::path_in(node.dir.path(), "solo/behind.toml");
    let proxied = text.replace("[http]\n", "[http]\nproxies = [\"127.0.0.2\"]\n");
    std::fs::write(&behind, proxied).expect("it can be written");
    assert!(!knows(&behind), "apps see the certificate of the proxy");

    let other = common::path_in(node.dir.path(), "other");
    assert!(common::symbolon(&["init", &other]).status.success());
    let ca = common::path_in(node.dir.path(), "solo/tls/ca.pem");
    std::fs::copy(common::path_in(node.dir.path(), "other/tls/ca.pem"), ca).expect("both are there");
    assert!(!knows(&node.config()), "another authority signed the certificate");
}

#[test]
fn local_host_is_matched_by_its_full_name() {
    let hosts = [
        ("localhost:3000", true),
        ("wiki.localhost", true),
        ("127.0.0.1:3000", true),
        ("[::1]:3000", true),
        ("localhost.example.org", false),
        ("127.example.org", false),
    ];
    for (host, is_here) in hosts {
        assert_eq!(
            connect::normalize_origin(host),
            Ok(format!("{}://{host}", if is_here { "http" } else { "https" }))
        );
    }
}
