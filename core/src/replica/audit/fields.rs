//! Declares which fields of each kind of replicated object the audit log records. A value that is not listed here as
//! public is redacted.

use serde_json::{Value as Json, json};

use super::values::AuditFields;
use crate::compact::CollectTree;
use crate::state::{
    Alias, AliasOwner, ApiToken, AppCertificates, AppDenial, AppHost, AppLogo, AppOrigin, AppPassword, AppRule,
    AppliedMark, Authenticator, CellId, Client, ClientSecret, ClusterPolicies, Collection, CollectionInfo,
    CollectionValue, Consent, Credential, EmailChange, Enrolments, Exposure, FactorResets, FailoverRecord,
    FormerSubjects, GeneralSection, Group, Guard, ImportMarker, ImportedPassword, ImportedSecret, InvitationUse,
    McpServerMark, Membership, Namespace, ObjectKind, OffboardingRecord, OffboardingSchedule, Ownership, Passkey,
    PasskeyHandle, Profile, RecoveryCodes, RevocationMark, RoleGroups, SamlCertificate, ScimMark, ScimRecord, Scope,
    SectionName, SentInvitation, SettingValue, SharedSecrets, SiteLogo, StoredSection, Sub, SubjectOwner,
    SubjectSalt, TotpKey, UpstreamIdentity, UserInvitation, UserMerge, UsersFileMarker, Value, View, status,
};

/// The fields for the current name of a user and of a group.
pub(super) const NAME_FIELDS: [&str; 2] = ["username", "group_name"];

/// Separates the parts of a cell's ID.
const CELL_ID_SEPARATOR: char = '\u{1f}';

/// Indexes, status records, revocation marks, and parts of credentials whose main cell changes with them.
const INTERNAL_COLLECTIONS: &[Collection] = &[
    AliasOwner::COLLECTION,
    AppHost::COLLECTION,
    AppOrigin::COLLECTION,
    AppliedMark::COLLECTION,
    Enrolments::COLLECTION,
    Exposure::COLLECTION,
    FactorResets::COLLECTION,
    FailoverRecord::COLLECTION,
    ImportMarker::COLLECTION,
    ImportedPassword::COLLECTION,
    ImportedSecret::COLLECTION,
    InvitationUse::COLLECTION,
    McpServerMark::COLLECTION,
    OffboardingRecord::COLLECTION,
    UserMerge::COLLECTION,
    UsersFileMarker::COLLECTION,
    PasskeyHandle::COLLECTION,
    ScimMark::COLLECTION,
    SentInvitation::COLLECTION,
    SharedSecrets::COLLECTION,
    SubjectOwner::COLLECTION,
    SubjectSalt::COLLECTION,
    TotpKey::COLLECTION,
    RevocationMark::COLLECTION,
    status::APP_PASSWORDS,
    status::CLIENTS,
];

/// The original name of the user to whom a cell belongs.
pub(super) fn owning_user<'a>(view: &'a View, cell: &'a CellId) -> Option<&'a str> {
    let (id, value) = (&*cell.id, || view.value(cell.collection, &cell.id));
    let first_part = id.split(CELL_ID_SEPARATOR).next()?;
    Some(match cell.collection {
        Profile::COLLECTION | OffboardingSchedule::COLLECTION | status::USERS => id,
        Membership::COLLECTION | Consent::COLLECTION | AppPassword::COLLECTION => first_part,
        // These also have cells for former names and for the mail settings.
        Exposure::COLLECTION | status::APP_PASSWORDS => view.get::<Sub>(first_part).map(|_| first_part)?,
        RevocationMark::COLLECTION => {
            RevocationMark::from_cell(cell)?.user().filter(|it| view.get::<Sub>(it).is_some())?
        }
        Alias::COLLECTION | ScimRecord::COLLECTION => Namespace::Users.split_id(id)?.0,
        Ownership::COLLECTION => Ownership::parse(id).filter(|(kind, ..)| *kind == ObjectKind::User)?.1,
        Passkey::COLLECTION => value()?.read::<Passkey>()?.owner.as_str(),
        AppDenial::COLLECTION => value()?.read::<AppDenial>()?.user.as_str(),
        UpstreamIdentity::COLLECTION => value()?.read::<UpstreamIdentity>()?.user.as_str(),
        ApiToken::COLLECTION | status::API_TOKENS => view.get::<ApiToken>(id)?.owner.user.as_str(),
        other => matches!(CollectionInfo::lookup(other)?.guard, Guard::Account).then_some(id)?,
    })
}

/// The fields of a cell in this state. `None` if it has none.
pub(super) fn describe_cell(view: &View, cell: &CellId) -> Option<AuditFields> {
    let id = &*cell.id;
    let flag =
        |object, name| AuditFields::new(object, id).with_public(name, json!(view.is_denied(cell.collection, id)));
    // These have a value even without a cell, or take it from several concurrent ones.
    Some(match cell.collection {
        internal if INTERNAL_COLLECTIONS.contains(&internal) || internal.is_progress() => return None,
        status::USERS => view.user(id).map(|_| flag(Profile::NAME, "disabled"))?,
        status::API_TOKENS => view.get::<ApiToken>(id).map(|_| flag(ApiToken::NAME, "revoked"))?,
        status::INVITATIONS => flag(UserInvitation::NAME, "revoked"),
        status::KEYS => flag("signing_keys", "revoked"),
        status::SAML_CERTIFICATES => flag(SamlCertificate::NAME, "compromised"),
        ClusterPolicies::COLLECTION => {
            AuditFields::new(ClusterPolicies::NAME, "").with_all_public(json!(view.cluster_policies()))
        }
        RoleGroups::COLLECTION => AuditFields::new(RoleGroups::NAME, "")
            .with_all_public(json!({ "admin_group": view.admin_group(), "helper_group": view.helper_group() })),
        StoredSection::COLLECTION if id == GeneralSection::Audit.name() => AuditFields::new(StoredSection::NAME, id)
            .with_public("retention_days", json!(view.audit_retention().as_secs() / 86_400)),
        Profile::COLLECTION => AuditFields::new(Profile::NAME, id).with_all_public(json!(view.user(id)?.profile)),
        Sub::COLLECTION => {
            AuditFields::new(Profile::NAME, id).with_public("sub", json!(view.get::<Sub>(id)?.to_string()))
        }
        OffboardingSchedule::COLLECTION => AuditFields::new(Profile::NAME, id)
            .with_public("offboarding", json!(view.offboarding_schedule(id)?.at.seconds())),
        Alias::COLLECTION => current_name_field(view, id)?,
        ScimRecord::COLLECTION => provisioned_fields(view, id)?,
        collection => {
            let value = view.value(collection, id)?;
            let listed = user_fields(view, cell, value)
                .or_else(|| app_fields(cell, value))
                .or_else(|| cluster_fields(cell, value));
            // A collection that is not listed is redacted, so that a new one cannot leak secrets into the log.
            listed.unwrap_or_else(|| AuditFields::new(collection.name(), id).with_secret("value", value.raw()))
        }
    })
}

/// The attributes that take effect also change the profile or the name, which have their own fields.
fn provisioned_fields(view: &View, id: &str) -> Option<AuditFields> {
    let record = view.get::<ScimRecord>(id)?;
    let object = match Namespace::Users.split_id(id) {
        Some((user, _)) => AuditFields::new(Profile::NAME, user),
        None => AuditFields::new(Group::NAME, Namespace::Groups.split_id(id)?.0),
    };
    Some(object.with_all_public(json!({ "scim_source": record.source, "external_id": record.external_id() })))
}

fn current_name_field(view: &View, alias: &str) -> Option<AuditFields> {
    if let Some((key, _)) = Namespace::Users.split_id(alias) {
        return view
            .user(key)
            .map(|_| AuditFields::new(Profile::NAME, key).with_public(NAME_FIELDS[0], json!(view.user_name(key))));
    }
    let (key, _) = Namespace::Groups.split_id(alias)?;
    view.get::<Group>(key)
        .map(|_| AuditFields::new(Group::NAME, key).with_public(NAME_FIELDS[1], json!(view.group_name(key))))
}

/// Whether a cell records that the directory or a provider no longer admits a user's account.
pub(super) fn is_account_revocation(cell: &CellId) -> bool {
    cell.collection == UpstreamIdentity::COLLECTION && cell.id.starts_with(&UpstreamIdentity::revocation_cell_id(""))
}

fn user_fields(view: &View, cell: &CellId, value: &Value) -> Option<AuditFields> {
    let name = owning_user(view, cell)?;
    let user = AuditFields::new(Profile::NAME, name);
    let second_part = cell.id.split_once(CELL_ID_SEPARATOR).map(|(_, part)| part);
    Some(match cell.collection {
        Credential::COLLECTION if value.read::<Credential>()?.is_in_directory() => user,
        Credential::COLLECTION => user.with_secret("password", value.raw()),
        Authenticator::COLLECTION => user.with_secret("authenticator", value.raw()),
        RecoveryCodes::COLLECTION => user.with_secret("recovery_codes", value.raw()),
        // A write that was concurrent with a user's deletion leaves a value that does not apply to a new user.
        Membership::COLLECTION if !view.has_membership(name, second_part?) => user,
        Consent::COLLECTION if view.of_user::<Consent>(name, &cell.id).is_none() => user,
        EmailChange::COLLECTION if view.of_user::<EmailChange>(name, &cell.id).is_none() => user,
        Membership::COLLECTION => user.with_public("group", json!(second_part)),
        Consent::COLLECTION => user.with_public("consent", json!(second_part)),
        AppDenial::COLLECTION => user.with_public("blocked_app", json!(second_part)),
        AppPassword::COLLECTION => user.with_public("app_password", json!(value.read::<AppPassword>()?.name)),
        EmailChange::COLLECTION => user.with_public("pending_email", json!(value.read::<EmailChange>()?.address)),
        _ if is_account_revocation(cell) => match value.read::<UpstreamIdentity>()?.is_in_directory() {
            true => user.with_public("inactive_in_directory", json!(true)),
            false => user.with_public("refused_by_provider", json!(true)),
        },
        // Passkeys and linked accounts have several cells. Only the one that lists them for their user is recorded.
        Passkey::COLLECTION | UpstreamIdentity::COLLECTION
            if cell.id.find(CELL_ID_SEPARATOR).is_none_or(|at| at == 0) =>
        {
            user
        }
        Passkey::COLLECTION => user.with_public("passkey", json!(value.read::<Passkey>()?.name)),
        UpstreamIdentity::COLLECTION => {
            let account = value.read::<UpstreamIdentity>()?;
            user.with_public("linked_account", json!(format!("{} ({})", account.name, account.issuer).trim_start()))
        }
        FormerSubjects::COLLECTION => {
            let former = value.read::<FormerSubjects>()?;
            user.with_all_public(json!({ "former_sub": former.public, "former_subs": former.by_app }))
        }
        _ => return None,
    })
}

fn app_fields(cell: &CellId, value: &Value) -> Option<AuditFields> {
    let app = AuditFields::new(Client::NAME, &cell.id);
    Some(match cell.collection {
        Client::COLLECTION => app.with_all_public(json!(value.read::<Client>()?)),
        AppRule::COLLECTION => app.with_all_public(json!(value.read::<AppRule>()?)),
        ClientSecret::COLLECTION => app.with_secret("client_secret", value.raw()),
        AppLogo::COLLECTION => app.with_secret("logo", value.raw()),
        AppCertificates::COLLECTION => {
            let ids = value.read::<AppCertificates>()?;
            app.with_all_public(json!({ "signing_certificate": ids.signing, "published_certificate": ids.published }))
        }
        _ => return None,
    })
}

fn cluster_fields(cell: &CellId, value: &Value) -> Option<AuditFields> {
    let object = AuditFields::new(cell.collection.name(), &cell.id);
    Some(match cell.collection {
        // A group without fields would otherwise leave no trace in the entry of an import.
        Group::COLLECTION => {
            object.with_public("name", json!(&*cell.id)).with_all_public(json!(value.read::<Group>()?))
        }
        ApiToken::COLLECTION => {
            let ApiToken { name, role, grants, owner, expires, .. } = value.read::<ApiToken>()?;
            let grants = Vec::from_iter(grants.iter().map(|grant| grant.name()));
            let object = object
                .with_all_public(json!({ "name": name, "role": role.name(), "grants": grants, "owner": owner.user }));
            object.with_public("expires", json!(expires.seconds()))
        }
        UserInvitation::COLLECTION => {
            let UserInvitation { description, groups, max_uses, expires, .. } = value.read::<UserInvitation>()?;
            let groups = Vec::from_iter(groups.keys());
            let object =
                object.with_all_public(json!({ "description": description, "groups": groups, "max_uses": max_uses }));
            object.with_public("expires", json!(expires.seconds()))
        }
        SamlCertificate::COLLECTION => {
            object.with_public("expires", json!(value.read::<SamlCertificate>()?.expires.seconds()))
        }
        StoredSection::COLLECTION => section_fields(object, &cell.id, value.read()?),
        SiteLogo::COLLECTION => {
            let field = SiteLogo::CELLS.iter().find(|(_, id)| *id == &*cell.id).map_or("logo", |(key, _)| key);
            AuditFields::new(StoredSection::NAME, SiteLogo::ID).with_secret(field, value.raw())
        }
        Ownership::COLLECTION => {
            let (kind, key, configuration) = Ownership::parse(&cell.id)?;
            AuditFields::new(collection_name(kind), key).with_public("managed_by", json!(configuration))
        }
        // The admin API returns the members of a plain collection in full.
        other => object
            .with_all_public((CollectionInfo::lookup(other).filter(|kind| !kind.is_secret)?.plain?.render)(value)),
    })
}

fn collection_name(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::Scope => Scope::NAME,
        ObjectKind::Group => Group::NAME,
        ObjectKind::Settings => StoredSection::NAME,
        ObjectKind::User => Profile::NAME,
        ObjectKind::App => Client::NAME,
    }
}

fn section_fields(object: AuditFields, name: &str, section: &StoredSection) -> AuditFields {
    if section.is_removed {
        return object;
    }
    let values = section.settings.values.iter().map(|(key, value)| match value {
        SettingValue::Text(text) => (key.clone(), json!(text)),
        SettingValue::Flag(flag) => (key.clone(), json!(flag)),
        SettingValue::Number(number) => (key.clone(), json!(number)),
        SettingValue::List(items) => (key.clone(), json!(items)),
    });
    let mut object = object.with_all_public(Json::Object(values.collect_tree()));
    if let Some(SectionName::Webhook(_)) = SectionName::parse(name) {
        // Many receivers have a token in their URL, and this entry is sent to the other webhooks.
        let url = section.settings.text("url");
        object = object.with_secret("url", url.as_bytes()).with_public("host", json!(crate::uri::authority(url)));
    }
    section.settings.secrets.iter().fold(object, |object, (key, secret)| object.with_secret(key, secret.as_bytes()))
}
