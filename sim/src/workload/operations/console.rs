//! Users follow links through the account page and the console, in every language.

use super::*;

pub(super) const OPERATIONS: &[Operation] =
    &[operation("browse", 3, "USER browses the console", |cx| Box::pin(browse(cx)))
        .users(&[ROOT, ROOT, DESK, "jan"])
        .over_http()];

const START: [&str; 9] =
    ["overview", "people", "groups", "apps", "apps/new", "audit", "nodes", "settings", "advanced"];

async fn browse(cx: &Client) -> Outcome {
    let (session, language) = (cx.session_of(cx.user).await?, cx.one_of(&["en", "de", "fr"]));
    let mut path = format!("/ui/{}", cx.one_of(&START));
    for _ in 0..5 {
        let role = is_member(cx.user, ADMINS) | is_member(cx.user, HELPERS) & path.starts_with("/ui/people").into();
        let request = HttpRequest { headers: vec![("accept-language", language.into())], ..get(&path) };
        let send = async {
            cx.browse(&session, request)
                .await
                .and_then(|page| refuse_unless(page.status == 200, page.outline()).map(|()| page))
        };
        let page = cx.with(&session).needs(role).send(send).await?;
        let is_console = |link: &String| {
            START.iter().any(|start| link.strip_prefix("/ui/").is_some_and(|rest| rest.starts_with(start)))
        };
        let links: Vec<String> = page.links().filter(is_console).collect();
        if links.is_empty() {
            break;
        }
        path = cx.one_of(&links);
    }
    Ok(())
}
