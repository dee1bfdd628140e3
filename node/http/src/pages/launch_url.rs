//! Finds the URL at which users open an app in a browser.

use symbolon_base::formats::urls;
use symbolon_base::net::dial::Target;
use symbolon_core::state::{AppProtocol, Client};
use symbolon_core::uri;

use symbolon_recipes::built_in_recipe;

/// The page of an app where a sign-in begins, or else its home page. `None` if a browser cannot open the app.
pub fn start_url(id: &str, client: &Client, issuer: &str) -> Option<String> {
    if client.protocol() != AppProtocol::OpenId {
        return client.launch_url(id, issuer);
    }
    if let Some(login_uri) = client.initiate_login_uri.as_deref().filter(|login_uri| is_http_url(login_uri)) {
        // The app needs the issuer to start the sign-in (OpenID Connect Core, section 4).
        let issuer = serde_urlencoded::to_string([("iss", issuer)]).ok()?;
        return Some(uri::with_query(login_uri, &issuer));
    }
    if let Some(home) = client.client_uri.as_deref().filter(|home| is_http_url(home)) {
        return Some(home.to_owned());
    }
    let address = url_from_recipe(client).or_else(|| redirect_origin(client))?;
    // `localhost` leads each person to their own machine, so use it only if the issuer is on loopback too.
    (is_loopback(issuer) || !is_loopback(&address)).then_some(address)
}

/// The address entered when the app was connected, with the sign-in path from its recipe.
fn url_from_recipe(client: &Client) -> Option<String> {
    let chosen = client.recipe.as_ref()?;
    let address = chosen.get("address")?.split_whitespace().next().filter(|address| is_http_url(address))?;
    let start = chosen.get("recipe").and_then(|name| built_in_recipe(name)?.sign_in_url(address, chosen));
    Some(start.unwrap_or_else(|| address.to_owned()))
}

/// The origin of the app's first redirect URI.
fn redirect_origin(client: &Client) -> Option<String> {
    let redirect_uri = client.redirect_uris.iter().find(|redirect_uri| is_http_url(redirect_uri))?;
    Some(urls::origin_as_written(redirect_uri)? + "/")
}

fn is_http_url(address: &str) -> bool {
    address.starts_with("https://") || address.starts_with("http://")
}

pub fn is_loopback(address: &str) -> bool {
    Target::parse(address).is_ok_and(|target| target.is_loopback())
}
