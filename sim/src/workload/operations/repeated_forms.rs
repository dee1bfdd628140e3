//! Workload operations in which a browser sends one form twice, to any two nodes. See
//! `docs/admin/sessions.md#submitting-a-form-twice`.

use std::time::Duration;

use symbolon_core::state::ApiToken;
use symbolon_core::testkit::ISSUER;

use super::*;
use crate::workload::client::TIMEOUT;

pub(super) const OPERATIONS: &[Operation] =
    &[operation("submit-twice", 1, "root submits one form twice", |cx| Box::pin(submit_twice(cx))).over_http()];

/// Only written plans use them, because they allow for no fault other than a slow disk.
pub(super) const STRICT_OPERATIONS: &[Operation] = &[
    operation("double-click", 0, "root repeats a form that is still being committed", |cx| {
        Box::pin(double_click(cx))
    })
    .over_http(),
    operation("resend-forms", 0, "root repeats an old and a new form on every node", |cx| Box::pin(resend_forms(cx)))
        .over_http(),
];

const PATH: &str = "/ui/settings/tokens/new";
/// The first request of a double click reaches its node in this time, and is then aborted.
const CLICK_INTERVAL: Duration = Duration::from_millis(40);
/// More forms than a node keeps responses to for one user.
const MANY_FORMS: usize = 70;

async fn submit_twice(cx: &Client) -> Outcome {
    let (session, gateway) = (cx.session_of(ROOT).await?, cx.gateway());
    let other = cx.random_below(gateway.node_count());
    let name = format!("twice{}", cx.next_serial());
    let could_agree = can_agree(cx, other);

    let submit = async {
        let page = cx.browse(&session, get(PATH)).await?;
        let form = page.form(PATH).map_err(|_| OperationError::Refused(page.redacted_summary()))?;
        let request = form.submit(PATH, &[("name", &name), ("role", "admin"), ("days", "1")]);
        Ok((cx.browse(&session, request.clone()).await?, request))
    };
    let (first, mut request) = cx.request_with(&session).needs(has_role(ROOT, ADMINS)).send(submit).await?;

    request.cookie = Some(format!("symbolon_session={}", session.secret));
    request.headers.push(("origin", ISSUER.to_owned()));
    let reply = gateway.send_within(other, request.clone(), TIMEOUT).await.map_err(|_| OperationError::Unanswered)?;
    let second = Page::new(&request, reply);
    cx.retitle(format!("root submits one form twice, and the repeat gets {}", second.status));
    if !(could_agree && can_agree(cx, other)) {
        return Err(OperationError::Inconclusive("the nodes differ in their wrapping keys or clocks".into()));
    }

    let token = |page: &Page| page.text_between("id=\"token\">", "<");
    verify(second.status != 200 || token(&first)? == token(&second)?, "a repeated form shows another secret")?;
    for view in [cx.node, other].into_iter().filter_map(|node| gateway.view(node)) {
        let created = view.all::<ApiToken>("").filter(|(_, token)| token.name == name);
        verify(created.count() <= 1, "a repeated form creates a second object")?;
    }
    Ok(())
}

/// Whether the manual promises one secret: both nodes have the same wrapping keys, and their clocks are close.
fn can_agree(cx: &Client, other: usize) -> bool {
    let gateway = cx.gateway();
    let [own_keys, other_keys] = [cx.node, other]
        .map(|node| Some(gateway.view(node)?.wrapping.keys.iter().map(|key| key.id).collect::<Vec<_>>()));
    own_keys == other_keys && cx.now().wall.0.abs_diff(gateway.now(other).wall.0) < HOUR_S * 1000
}

/// A form that creates an API token, ready to be sent to any node.
struct FilledForm<'a> {
    cx: &'a Client,
    name: String,
    request: HttpRequest,
}

impl<'a> FilledForm<'a> {
    async fn load(cx: &'a Client, session: &Credential) -> Outcome<FilledForm<'a>> {
        let name = format!("twice{}", cx.next_serial());
        let form = cx.browse(session, get(PATH)).await?.form(PATH)?;

        let mut request = form.submit(PATH, &[("name", &name), ("role", "admin"), ("days", "1")]);
        request.cookie = Some(format!("symbolon_session={}", session.secret));
        request.headers.push(("origin", ISSUER.to_owned()));
        Ok(FilledForm { cx, name, request })
    }

    async fn send(&self, node: usize) -> Outcome<Page> {
        Ok(Page::new(&self.request, self.cx.gateway().send_within(node, self.request.clone(), TIMEOUT).await?))
    }

    /// Sends the form to the operation's node, and returns the secret in the response.
    async fn require_secret(&self) -> Outcome<String> {
        let page = self.send(self.cx.node).await?;
        verify(page.status == 200, &format!("a form gets {} instead of its secret", page.redacted_summary()))?;
        Ok(page.text_between("id=\"token\">", "<")?)
    }

    async fn require_notice(&self, node: usize) -> Outcome {
        let status = self.send(node).await?.status;
        verify(status == 409, &format!("a form that was already applied gets {status} instead of the notice"))
    }

    /// Waits for replication, and requires that every node has the form's token once.
    async fn require_one_object(&self) -> Outcome {
        let gateway = self.cx.gateway();
        gateway.await_agreement().await;

        for view in gateway.running_nodes().into_iter().filter_map(|node| gateway.view(node)) {
            let count = view.all::<ApiToken>("").filter(|(_, token)| token.name == self.name).count();
            verify(count == 1, &format!("a repeated form has created {count} objects"))?;
        }
        Ok(())
    }
}

/// The first request must survive the loss of its connection, because only its response has the secret.
async fn double_click(cx: &Client) -> Outcome {
    let form = FilledForm::load(cx, &*cx.session_of(ROOT).await?).await?;
    let first = cx.gateway().send_within(cx.node, form.request.clone(), CLICK_INTERVAL).await;
    if first.is_ok() {
        return Err(OperationError::Inconclusive("the first request has ended before the second click".into()));
    }

    let secret = form.require_secret().await?;
    verify(form.require_secret().await? == secret, "a repeated form shows another secret")?;
    form.require_one_object().await
}

/// Once a response has been displaced, only the replicated record of its form prevents a second effect.
async fn resend_forms(cx: &Client) -> Outcome {
    let session = cx.session_of(ROOT).await?;
    let oldest = FilledForm::load(cx, &session).await?;
    oldest.require_secret().await?;
    for _ in 0..MANY_FORMS {
        FilledForm::load(cx, &session).await?.require_secret().await?;
    }

    let latest = FilledForm::load(cx, &session).await?;
    let secret = latest.require_secret().await?;
    verify(latest.require_secret().await? == secret, "a repeated form shows another secret")?;
    latest.require_one_object().await?;

    for node in cx.gateway().running_nodes() {
        oldest.require_notice(node).await?;
        if node != cx.node {
            latest.require_notice(node).await?;
        }
    }
    oldest.require_one_object().await
}
