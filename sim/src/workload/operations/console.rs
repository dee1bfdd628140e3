//! A workload operation in which users follow links through the account page and the console, in every language.

use super::*;

pub(super) const OPERATIONS: &[Operation] =
    &[operation("browse", 3, "USER browses the console", |cx| Box::pin(browse(cx)))
        .for_users(&[ROOT, ROOT, HELP_DESK, "jan"])
        .over_http()];

const START_PAGES: [&str; 9] =
    ["overview", "people", "groups", "apps", "apps/new", "audit", "nodes", "settings", "advanced"];

async fn browse(cx: &Client) -> Outcome {
    let (session, language) = (cx.session_of(cx.user).await?, cx.choose(&["en", "de", "fr"]));
    let mut path = format!("/ui/{}", cx.choose(&START_PAGES));
    for _ in 0..5 {
        let role = is_member(cx.user, ADMINS) | is_member(cx.user, HELPERS) & path.starts_with("/ui/people").into();
        let request = HttpRequest { headers: vec![("accept-language", language.into())], ..get(&path) };
        let send = async {
            cx.browse(&session, request)
                .await
                .and_then(|page| refuse_unless(page.status == 200, page.redacted_summary()).map(|()| page))
        };
        let page = cx.request_with(&session).needs(role).send(send).await?;
        let is_console = |link: &String| {
            START_PAGES.iter().any(|start| link.strip_prefix("/ui/").is_some_and(|rest| rest.starts_with(start)))
        };
        let links: Vec<String> = page.links().filter(is_console).collect();
        if links.is_empty() {
            break;
        }
        path = cx.choose(&links);
    }
    Ok(())
}
