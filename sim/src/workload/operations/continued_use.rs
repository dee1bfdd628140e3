//! A workload operation that presents credentials to one node just before and just after their revocation arrives.
//! Probes reach only the core, so they would miss a response that a handler or a connection has cached.

use super::*;
use crate::workload::model::Verdict;

pub(super) const OPERATIONS: &[Operation] =
    &[operation("keep-using", 1, "USER keeps using their credentials", |cx| Box::pin(keep_using(cx)))
        .for_users(USERS)
        .over_http()];

const POLL_MS: u64 = 40;
const POLLS: usize = 25;
/// Most credentials can be presented at several endpoints, of which each request chooses one.
const REQUESTS_PER_CREDENTIAL: usize = 2;

async fn keep_using(cx: &Client) -> Outcome {
    let mut valid = latest_valid_credentials(cx);
    for credential in &valid {
        present_repeatedly(cx, credential).await?;
    }

    for _ in 0..POLLS {
        let is_invalid = |it: &mut Arc<Credential>| matches!(expected_verdict(cx, it), Verdict::MustReject(_));
        for credential in Vec::from_iter(valid.extract_if(.., is_invalid)) {
            present_repeatedly(cx, &credential).await?;
        }
        if valid.is_empty() {
            break;
        }
        cx.gateway().sleep(POLL_MS).await;
    }
    Ok(())
}

/// The latest valid credential of each type, among the user's and those of no user.
fn latest_valid_credentials(cx: &Client) -> Vec<Arc<Credential>> {
    let mut all = cx.workload.model().credentials.clone();
    all.retain(|it| [cx.user, ""].contains(&it.user) && !it.of.is_probe_only);
    all.retain(|it| expected_verdict(cx, it) == Verdict::MustAccept);
    BTreeMap::from_iter(all.into_iter().map(|it| (it.of.name, it))).into_values().collect()
}

fn expected_verdict(cx: &Client, credential: &Credential) -> Verdict {
    let now = cx.now();
    let model = cx.workload.model();
    model.expected_verdict(credential, &model.knowledge_at(cx.node, now))
}

async fn present_repeatedly(cx: &Client, credential: &Arc<Credential>) -> Outcome {
    for _ in 0..REQUESTS_PER_CREDENTIAL {
        ignore_refusal(cx.present(credential).await)?;
    }
    Ok(())
}
