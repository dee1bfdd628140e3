//! Workload operations that grant and withdraw a mapped membership, and that create, merge and restrict the duplicates
//! of one person. They have their own users, provider and SCIM source, which no other operation changes.

use std::time::Duration;

use symbolon_core::admin::scim::*;
use symbolon_core::admin::*;
use symbolon_core::login::{ExternalIdentity, LogInFromUpstream, UnlinkUpstream, session};
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::{Group, Namespace, SectionName, SectionSettings, SettingValue, UpstreamIdentity};

use super::integrations::or_skip;
use super::*;
use crate::workload::configuration::PROVIDER;
use crate::workload::external_accounts::*;

const PARTNER: &str = "partner";
const PARTNER_ISSUER: &str = "https://partner.example";
const PARTNER_GROUP: &str = "flyers";

pub(super) const SETUP: &[Operation] =
    &[operation("connect-accounts", 0, "the operator connects a provider and a SCIM source", |cx| {
        Box::pin(connect(cx))
    })];

pub(super) const GRANT_OPERATIONS: &[Operation] = &[
    operation("list-upstream", 3, "mara signs in with the provider's group", |cx| Box::pin(sign_in(cx, true))),
    operation("unlist-upstream", 1, "mara signs in without the provider's group", |cx| Box::pin(sign_in(cx, false))),
    operation("list-at-source", 2, "the source adds mara to its group", |cx| Box::pin(list_at_source(cx, true))),
    operation("unlist-at-source", 1, "the source removes mara from its group", |cx| {
        Box::pin(list_at_source(cx, false))
    }),
    operation("toggle-mapping", 3, "the operator changes a mapping to crew", |cx| Box::pin(toggle_mapping(cx))),
    operation("toggle-member", 1, "the operator changes mara's membership in crew", |cx| Box::pin(toggle_member(cx))),
    operation("unlink-upstream", 1, "mara unlinks the provider's account", |cx| Box::pin(unlink(cx))),
];

pub(super) const MERGE_OPERATIONS: &[Operation] = &[
    operation("create-duplicate", 4, "rene gets a duplicate", |cx| Box::pin(create_duplicate(cx))),
    operation("merge-duplicate", 4, "the operator merges two of rene's users", |cx| Box::pin(merge(cx))),
    operation("restrict-duplicate", 3, "the operator restricts one of rene's users", |cx| Box::pin(restrict(cx))),
    operation("enable-duplicate", 1, "the operator enables one of rene's users", |cx| Box::pin(enable(cx))),
    operation("update-duplicate", 3, "the source changes rene", |cx| Box::pin(update_at_source(cx))),
];

/// Sends a request, and records its meaning.
async fn send<T, E: ToOperationError>(
    cx: &Client,
    changes: impl IntoIterator<Item = AccountChange>,
    question: impl Question<Answer = Result<T, E>>,
) -> Outcome {
    cx.request().changes_accounts(changes).needs_peers(true).send(cx.try_execute(question)).await.map(drop)
}

/// Creates what is missing.
async fn connect(cx: &Client) -> Outcome {
    let view = cx.snapshot().view;
    if view.get::<Group>(MAPPED_GROUP).is_none() {
        send(cx, [], EditGroup { name: MAPPED_GROUP.into(), fields: json!({}) }).await?;
    }
    if view.user(MERGED_USER).is_none() {
        send(cx, [], AddUser { name: MERGED_USER.into(), profile: json!({}), groups: [].into(), password: None })
            .await?;
    }
    if view.get::<symbolon_core::state::Client>(DENIED_APP).is_none() {
        let uris = ["https://roster.example/callback"];
        let mut profile = json!({ "client_id": DENIED_APP, "client_name": DENIED_APP, "redirect_uris": uris });
        let options = ClientOptions::take(&mut profile)?;
        send(cx, [], CreateClientWithOptions(new_client(&profile)?, options)).await?;
    }

    for grantor in [Grantor::Provider, Grantor::Source] {
        if view.section(&section_of(grantor)).is_none() {
            save_mapping(cx, grantor, true).await?;
        }
    }
    if find_resource(cx, Namespace::Groups, SOURCE_GROUP).is_err() {
        create_resource(cx, Namespace::Groups, SOURCE_GROUP, SOURCE_GROUP).await?;
    }
    if view.user(MAPPED_USER).is_none() {
        create_resource(cx, Namespace::Users, MAPPED_USER, MAPPED_USER).await?;
        // An account can be unlinked only if the user has another sign-in method.
        let password = Some(Password::Plain(cx.new_password().into()));
        send(cx, [], EditUser { name: MAPPED_USER.into(), profile: json!({}), password }).await?;
    }
    Ok(())
}

fn section_of(grantor: Grantor) -> SectionName {
    match grantor {
        Grantor::Provider => SectionName::Upstream(PARTNER.into()),
        _ => SectionName::ScimSource(SOURCE.into()),
    }
}

async fn save_mapping(cx: &Client, grantor: Grantor, is_mapped: bool) -> Outcome {
    let text = |text: &str| SettingValue::Text(text.to_owned());
    let (mut values, group) = match grantor {
        Grantor::Provider => {
            let client = [("issuer", text(PARTNER_ISSUER)), ("client_id", text("symbolon"))];
            ([&client[..], &[("new_users", SettingValue::Flag(false))]].concat(), PARTNER_GROUP)
        }
        _ => (vec![("provider", text(PARTNER))], SOURCE_GROUP),
    };
    values.extend(is_mapped.then(|| ("groups", SettingValue::List(vec![format!("{group} = {MAPPED_GROUP}")]))));

    let values = values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
    let settings = SectionSettings { values, ..SectionSettings::default() };
    let save = SaveSettings::section(&cx.snapshot().view, section_of(grantor), settings);
    send(cx, [AccountChange::Mapping(grantor, is_mapped)], save).await
}

async fn toggle_mapping(cx: &Client) -> Outcome {
    let grantor = cx.choose(&[Grantor::Provider, Grantor::Source]);
    let section = or_skip(cx.snapshot().view.section(&section_of(grantor)).cloned(), "section")?;
    let is_mapped = section.settings.list("groups").is_empty();

    let verb = if is_mapped { "adds" } else { "removes" };
    cx.retitle(format!("the operator {verb} the {}'s mapping to crew", variant_in_words(grantor)));
    save_mapping(cx, grantor, is_mapped).await
}

async fn toggle_member(cx: &Client) -> Outcome {
    let belongs = !cx.snapshot().view.is_member(MAPPED_USER, MAPPED_GROUP);
    cx.retitle(if belongs { "the operator adds mara to crew" } else { "the operator removes mara from crew" });

    let request = SetMembership { user: MAPPED_USER.into(), group: MAPPED_GROUP.into(), belongs };
    send(cx, [AccountChange::Listing(Grantor::Administrator, belongs)], request).await
}

fn upstream_sign_in(cx: &Client, provider: &str, subject: &str, mut claims: Value) -> LogInFromUpstream {
    claims["sub"] = json!(subject);
    LogInFromUpstream(ExternalIdentity {
        upstream: provider.into(),
        subject: subject.into(),
        claims: claims.as_object().cloned().unwrap_or_default(),
        authenticated: Some(cx.now().wall),
    })
}

async fn sign_in(cx: &Client, is_listed: bool) -> Outcome {
    let claims = json!({ "groups": Vec::from_iter(is_listed.then_some(PARTNER_GROUP)) });
    let request = upstream_sign_in(cx, PARTNER, MAPPED_USER, claims);
    send(cx, [AccountChange::Listing(Grantor::Provider, is_listed)], request).await
}

async fn unlink(cx: &Client) -> Outcome {
    let node = cx.snapshot();
    let account = UpstreamIdentity::id(PARTNER_ISSUER, MAPPED_USER);
    let sub = or_skip(node.view.upstream_identity(&account), "linked account")?.sub;

    let issued = node.call_core(|on| session::issue_session(on, MAPPED_USER, sub, &["pwd"]));
    let (_, session) = or_skip(issued, "wrapping key")?;
    send(cx, [AccountChange::Unlinking], UnlinkUpstream { session, account }).await
}

fn find_resource(cx: &Client, kind: Namespace, external_id: &str) -> Outcome<ScimResource> {
    let found = cx.snapshot().view.scim_find(SOURCE, kind, ScimLookup::ExternalId, external_id);
    or_skip(found.into_iter().next(), "SCIM resource")
}

async fn create_resource(cx: &Client, kind: Namespace, external_id: &str, name: &str) -> Outcome {
    let attribute = if kind == Namespace::Users { "userName" } else { "displayName" };
    let attributes = [("externalId", external_id), (attribute, name)].map(|(key, it)| (key.to_owned(), json!(it)));
    let input = ScimInput { attributes: attributes.into_iter().collect(), ..ScimInput::default() };
    send(cx, [], CreateScimResource { source: SOURCE.into(), kind, input }).await
}

fn update(kind: Namespace, id: String, active: Option<bool>, members: MemberEdit) -> UpdateScimResource {
    let edit: ScimEdit = Box::new(move |_, current| {
        Ok(ScimInput { attributes: current.attributes.clone(), active, members: members.clone() })
    });
    UpdateScimResource { source: SOURCE.into(), kind, id, edit }
}

fn edit_source_group(cx: &Client, user: &ScimResource, belongs: bool) -> Outcome<UpdateScimResource> {
    let mut members = MemberEdit::default();
    if belongs { &mut members.add } else { &mut members.remove }.insert(user.id.clone());
    Ok(update(Namespace::Groups, find_resource(cx, Namespace::Groups, SOURCE_GROUP)?.id, None, members))
}

async fn list_at_source(cx: &Client, is_listed: bool) -> Outcome {
    let request = edit_source_group(cx, &find_resource(cx, Namespace::Users, MAPPED_USER)?, is_listed)?;
    send(cx, [AccountChange::Listing(Grantor::Source, is_listed)], request).await
}

/// Separated nodes may choose different names for one account.
async fn create_duplicate(cx: &Client) -> Outcome {
    let account = cx.choose(&["home", "work", "source", "source"]);
    let name = format!("{MERGED_USER}-{account}{}", cx.choose(&["", "2"]));
    if account == "source" {
        cx.retitle(format!("the source creates {name}"));
        return create_resource(cx, Namespace::Users, MERGED_USER, &name).await;
    }

    cx.retitle(format!("the {account} account of rene signs in as {name}"));
    let subject = format!("{MERGED_USER}-{account}");
    let request = upstream_sign_in(cx, PROVIDER, &subject, json!({ "preferred_username": name }));
    // The refusal of a deleted user's account creates a user who awaits approval.
    cx.request().applies_if_refused().needs_peers(true).send(cx.try_execute(request)).await.map(drop)
}

/// Prefers the duplicates to the local user.
fn choose_person(cx: &Client) -> Outcome<Person> {
    let mut all = Person::all(&cx.snapshot().view);
    if all.len() > 1 && !cx.one_in(6) {
        all.retain(|person| person.key != MERGED_USER);
    }
    or_skip(all.get(cx.random_below(all.len())).cloned(), "user")
}

async fn merge(cx: &Client) -> Outcome {
    let duplicate = choose_person(cx)?;
    let mut others = Person::all(&cx.snapshot().view);
    others.retain(|other| *other != duplicate);
    let survivor = or_skip(others.get(cx.random_below(others.len())).cloned(), "second user")?;

    cx.retitle(format!("the operator merges {} into {}", duplicate.key, survivor.key));
    let request = MergeUsers { user: survivor.key.clone(), duplicate: duplicate.key.clone() };
    send(cx, [AccountChange::Merge { survivor, duplicate }], request).await
}

async fn restrict(cx: &Client) -> Outcome {
    use Restriction::*;
    let person = choose_person(cx)?;
    let name = person.key.clone();
    let kind = cx.choose(&[Disabling, Deletion, Denial, Offboarding]);
    cx.retitle(format!("the operator restricts {name} ({})", variant_in_words(kind)));

    let change = [AccountChange::Restriction(kind, person)];
    match kind {
        Deletion => send(cx, change, DeleteUser { name }).await,
        Denial => {
            let request = SetDenial { user: name, client: DENIED_APP.into(), denied: true, by: "operator".into() };
            send(cx, change, request).await
        }
        Offboarding => {
            let at = cx.now().wall.after(Duration::from_secs(300 * DAY_S));
            send(cx, change, ScheduleOffboarding { name, at, by: Actor::Operator }).await
        }
        Disabling | GroupRemoval => send(cx, change, SetDisabled { name, disabled: true }).await,
    }
}

async fn enable(cx: &Client) -> Outcome {
    let person = choose_person(cx)?;
    cx.retitle(format!("the operator enables {}", person.key));

    let request = SetDisabled { name: person.key.clone(), disabled: false };
    send(cx, [AccountChange::Enabling(person)], request).await
}

async fn update_at_source(cx: &Client) -> Outcome {
    let resource = find_resource(cx, Namespace::Users, MERGED_USER)?;
    let sub = or_skip(cx.snapshot().view.user(&resource.key), "user")?.sub;
    let person = Person { key: resource.key.clone(), sub };
    let restriction = |kind| [AccountChange::Restriction(kind, person.clone()), AccountChange::BySource];

    match cx.random_below(9) {
        choice @ (0 | 8) => {
            cx.retitle("the source deletes rene");
            let request = DeleteScimResource { source: SOURCE.into(), kind: Namespace::Users, id: resource.id };
            send(cx, restriction(Restriction::Deletion), request).await?;
            if choice == 0 {
                return Ok(());
            }

            let name = format!("{MERGED_USER}-source{}", cx.choose(&["", "3"]));
            cx.retitle(format!("the source creates rene again as {name}"));
            create_resource(cx, Namespace::Users, MERGED_USER, &name).await
        }
        1 => {
            cx.retitle("the source deactivates rene");
            let request = update(Namespace::Users, resource.id, Some(false), MemberEdit::default());
            send(cx, restriction(Restriction::Disabling), request).await
        }
        2..=4 => {
            cx.retitle("the source adds rene to its group");
            send(cx, [AccountChange::GroupAddition], edit_source_group(cx, &resource, true)?).await
        }
        _ => {
            cx.retitle("the source removes rene from its group");
            send(cx, restriction(Restriction::GroupRemoval), edit_source_group(cx, &resource, false)?).await
        }
    }
}
