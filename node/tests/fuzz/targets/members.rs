//! Fuzz targets for the stored values of collections, such as clients and users, and for membership: statements, and
//! the answer to a new node.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};
use symbolon_core::admin::{Invitation, fingerprint, welcome_message};
use symbolon_core::config::MAX_VALUE_BYTES;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::crypto::{Crypto, JwsPublicKey, SigningKey, spki_der_ml_kem, spki_der_p256};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::*;
use symbolon_core::time::Wall;
use symbolon_server::cluster::join::{self, JoinResponse};
use symbolon_server::config::{self, Settings};
use symbolon_server::crypto::provider::production;

/// Fields that a value lacks may be written with their defaults.
const MAX_GROWTH_BYTES: usize = 1024;

/// A check for each typed collection. The first byte of the input selects one.
pub const COLLECTION_CHECKS: &[fn(&[u8]) -> bool] = &[
    round_trips::<Client>,
    round_trips::<ClientSecret>,
    round_trips::<Scope>,
    round_trips::<WrappingKeyMeta>,
    round_trips::<Profile>,
    round_trips::<Sub>,
    round_trips::<Credential>,
    round_trips::<Authenticator>,
    round_trips::<Passkey>,
    round_trips::<RecoveryCodes>,
    round_trips::<Membership>,
    round_trips::<Group>,
    round_trips::<UsersFileMarker>,
    round_trips::<Consent>,
    round_trips::<McpServerMark>,
    round_trips::<ExchangeRule>,
    round_trips::<SubjectSalt>,
    round_trips::<UpstreamIdentity>,
    round_trips::<TrustedIssuer>,
    round_trips::<SharedSecrets>,
    round_trips::<AppRule>,
    round_trips::<AppDenial>,
    round_trips::<FactorResets>,
    round_trips::<StoredSection>,
    round_trips::<SiteLogo>,
    round_trips::<Ownership>,
    round_trips::<AppliedMark>,
    round_trips::<OffboardingSchedule>,
    round_trips::<OffboardingRecord>,
    round_trips::<Exposure>,
    round_trips::<RoleGroups>,
    round_trips::<AppLogo>,
    round_trips::<ApiToken>,
    round_trips::<UserInvitation>,
    round_trips::<SentInvitation>,
    round_trips::<InvitationUse>,
    round_trips::<ClusterPolicies>,
    round_trips::<FilePolicyStart>,
    round_trips::<Enrolments>,
    round_trips::<Alias>,
    round_trips::<AliasOwner>,
    round_trips::<AppOrigin>,
    round_trips::<EmailChange>,
    round_trips::<AppPassword>,
    round_trips::<SamlCertificate>,
    round_trips::<AppCertificates>,
    round_trips::<ImportedPassword>,
    round_trips::<ImportedSecret>,
    round_trips::<FormerSubjects>,
    round_trips::<SubjectOwner>,
    round_trips::<TotpKey>,
    round_trips::<PasskeyHandle>,
    round_trips::<symbolon_core::state::ImportMarker>,
    round_trips::<DeliveryRecord>,
    round_trips::<WebhookProgress>,
    round_trips::<WebhookLog>,
    round_trips::<ScimRecord>,
    round_trips::<ScimMark>,
    round_trips::<ProvisionedUser>,
    round_trips::<ProvisionedGroup>,
    round_trips::<ProvisioningMark>,
    round_trips::<symbolon_core::state::PendingReview>,
    round_trips::<symbolon_core::state::ConvertedCutoffs>,
    round_trips::<symbolon_core::state::FailoverRecord>,
    round_trips::<symbolon_core::state::OpenRemoval>,
    round_trips::<symbolon_core::state::UnmanagedAccount>,
    round_trips::<symbolon_core::state::AppHost>,
    round_trips::<symbolon_core::state::DeletedApp>,
    round_trips::<symbolon_core::state::MailQueueRecord>,
    round_trips::<symbolon_core::state::UserMerge>,
];

pub fn fuzz_stored_value(data: &[u8]) -> bool {
    let Some((kind, bytes)) = data.split_first() else { return false };
    COLLECTION_CHECKS.get(usize::from(*kind)).is_some_and(|same| same(bytes))
}

/// A decoded value is within its bounds and survives re-encoding, both alone and on top of its original bytes.
fn round_trips<T: CollectionValue>(bytes: &[u8]) -> bool {
    let former = Value::from_bytes(bytes);
    let Some(read) = former.read::<T>().filter(|_| bytes.len() + MAX_GROWTH_BYTES < MAX_VALUE_BYTES) else {
        return false;
    };
    for written in [Value::of(read), Value::edit(read, &former)] {
        let written = written.expect("what was read can be written");
        assert!(written.read::<T>() == Some(read), "{}: it changed", T::NAME);
    }
    true
}

fn passkey(sub: Sub, created: Wall) -> Passkey {
    Passkey {
        owner: "eva".into(),
        sub,
        credential: vec![1; 40],
        key: JwsPublicKey::Es256([4; 65]),
        name: "phone".into(),
        added: created,
        is_synced: true,
        resets: None,
        rp_id: Some("id.example".into()),
        transports: Some(vec!["usb".into()]),
    }
}

fn client() -> Client {
    Client {
        name: "shop".into(),
        auth_method: ClientAuthMethod::SecretBasic,
        grants: ["authorization_code".to_owned()].into(),
        redirect_uris: vec!["https://shop.example/back".into()],
        jwks: Some(r#"{"keys":[]}"#.into()),
        access_token_ttl_s: Some(300),
        ..Client::default()
    }
}

pub fn stored_value_seeds() -> Vec<Vec<u8>> {
    let former = Some(PreviousSecret { hash: [2; 32], until: Wall(9) });
    let claims = Some([("team".to_owned(), vec!["red".to_owned()])].into());
    let (sub, created, delivery) = (Sub([8; 16]), Wall(7), InvitationDelivery::Failed);
    let crew = Some(["crew".to_owned()].into());
    let values = [
        encode_value(&client()),
        encode_value(&ClientSecret { current: [1; 32], former, registration: None, creation: None, replaced: None }),
        encode_value(&Scope { description: "read".into(), ..Scope::default() }),
        encode_value(&WrappingKeyMeta { created }),
        encode_value(&Profile { email: Some("eva@example.org".into()), claims, ..Profile::default() }),
        encode_value(&sub),
        encode_value(&Credential { password: "hash".into(), changed: created, sub: None, by_link: None }),
        encode_value(&Authenticator { sub, secret: [5; AUTHENTICATOR_SECRET_BYTES], added: created, resets: None }),
        encode_value(&passkey(sub, created)),
        encode_value(&RecoveryCodes { sub, hashes: vec![[3; 16].into()], resets: None }),
        encode_value(&Membership::default()),
        encode_value(&Group { description: Some("All".into()), ..Group::default() }),
        encode_value(&UsersFileMarker {}),
        encode_value(&consent()),
        encode_value(&McpServerMark {}),
        encode_value(&ExchangeRule::sample(1)),
        encode_value(&SubjectSalt { salt: [6; 32] }),
        encode_value(&upstream_identity(sub)),
        encode_value(&TrustedIssuer::sample(1)),
        encode_value(&SharedSecrets { texts: vec!["secret".into()] }),
        encode_value(&AppRule {
            groups: crew.clone(),
            second_factor: Some(SecondFactor::Required),
            former_groups: crew,
        }),
        encode_value(&AppDenial { user: "eva".into(), by: "user ada".into() }),
        encode_value(&FactorResets {
            sub,
            resets: minicbor::decode(&[0x40]).expect("an empty byte string"),
            requires_enrolment: None,
            is_password_only: None,
        }),
        encode_value(&stored_section()),
        encode_value(&SiteLogo { bytes: vec![7; 16] }),
        encode_value(&Ownership { identity: "1".into(), granted: ["crew".into()].into(), ..Ownership::default() }),
        encode_value(&AppliedMark {}),
        encode_value(&OffboardingSchedule { sub: Sub([7; 16]), at: Wall(1), by: "operator".into(), author: None }),
        encode_value(&offboarding_record()),
        encode_value(&Exposure::default()),
        encode_value(&RoleGroups {
            admin_group: "admins".into(),
            helper_group: "crew".into(),
            revisions: Some([1, 0]),
            is_helper_from_option: false,
        }),
        encode_value(&AppLogo {
            media_type: "image/png".into(),
            image: vec![7; 16],
            version: 1,
            creation: Some([8; 16]),
        }),
        encode_value(&api_token(sub)),
        encode_value(&invitation(sub)),
        encode_value(&SentInvitation { sub, content: vec![0].into(), delivery, problem: "550".into() }),
        encode_value(&InvitationUse { user: "eva".into(), sub, at: Wall(1) }),
    ];
    let values =
        values.into_iter().chain(policy_seeds()).chain(name_seeds()).chain([app_password()]).chain(saml_seeds());
    let values = values.chain(imported_hashes()).chain(imported_identity());
    let marker = ImportMarker { key: Some("eva".into()), sub: Some(sub), email_hash: Some(7), deletions: None };
    let values = values.chain([encode_value(&marker)]).chain(integration_seeds());
    values.zip(0_u8..).map(|(value, kind)| [&[kind], &value[..]].concat()).collect()
}

fn integration_seeds() -> Vec<Vec<u8>> {
    vec![
        encode_value(&DeliveryRecord { failure: Some(DeliveryFailure::default()), active_ms: 1 }),
        encode_value(&WebhookProgress::default()),
        encode_value(&WebhookLog::default()),
        encode_value(&ScimRecord { attributes: [("title".into(), "1".into())].into(), ..ScimRecord::default() }),
        encode_value(&ScimMark {}),
        encode_value(&ProvisionedUser::default()),
        encode_value(&ProvisionedGroup::default()),
        encode_value(&ProvisioningMark::default()),
        encode_value(&symbolon_core::state::PendingReview::default()),
        // One converted cutoff.
        [&[0x58, 32][..], &[1; 32]].concat(),
        encode_value(&symbolon_core::state::FailoverRecord::default()),
        encode_value(&symbolon_core::state::OpenRemoval::default()),
        // An unmanaged account with the ID "1" and the name "a".
        vec![0xa2, 0, 0x61, b'1', 1, 0x61, b'a'],
        encode_value(&symbolon_core::state::AppHost::default()),
        encode_value(&symbolon_core::state::DeletedApp::default()),
        encode_value(&symbolon_core::state::MailQueueRecord::default()),
        encode_value(&symbolon_core::state::UserMerge::new(Sub([8; 16]), "eva-2", Sub([2; 16]))),
    ]
}

fn upstream_identity(sub: Sub) -> UpstreamIdentity {
    UpstreamIdentity {
        user: "eva".into(),
        sub,
        issuer: "https://accounts.example".into(),
        name: "eva@example.com".into(),
        added: Wall(1),
        is_removed: true,
        changes: 3,
        groups: Some(["it".into()].into()),
        is_email_verified: Some(true),
    }
}

fn invitation(sub: Sub) -> UserInvitation {
    UserInvitation {
        hash: [7; 32],
        description: "class".into(),
        created: Wall(1),
        expires: Wall(2),
        max_uses: 3,
        groups: [("crew".into(), Vec::new().into())].into(),
        stamp: Vec::new().into(),
        creator: Some(InvitationCreator {
            api_token: None,
            user: "ada".into(),
            sub,
            stamp: Vec::new().into(),
            role: vec![1; 32].into(),
        }),
    }
}

/// The values of the collections for policies, in the order of [`COLLECTION_CHECKS`].
fn policy_seeds() -> [Vec<u8>; 3] {
    let (since, resets) = (Wall(7), minicbor::decode(&[0x40]).expect("an empty byte string"));
    let policies =
        ClusterPolicies { policies: Default::default(), since: [("everyone".into(), since)].into(), author: None };
    let enrolments =
        Enrolments(FactorResets { sub: Sub([8; 16]), resets, requires_enrolment: None, is_password_only: None });
    [Value::of(&policies), Value::of(&FilePolicyStart { since }), Value::of(&enrolments)]
        .map(|value| value.expect("it is within its bounds").raw().to_vec())
}

/// The values of the collections for renames, origins and email changes, in the order of [`COLLECTION_CHECKS`].
fn name_seeds() -> [Vec<u8>; 4] {
    let (sub, at) = (Sub([8; 16]), Wall(7));
    let alias = Alias { name: "anna".into(), sub: Some(sub), number: 1, renamed: at };
    let address = "anna@example.org".into();
    let change = EmailChange { sub, address, former: None, id: [4; 16], expires: at, known: String::new() };
    [Value::of(&alias), Value::of(&AliasOwner {}), Value::of(&AppOrigin {}), Value::of(&change)]
        .map(|value| value.expect("it is within its bounds").raw().to_vec())
}

/// The values of the collections for imported hashes, in the order of [`COLLECTION_CHECKS`].
fn imported_hashes() -> [Vec<u8>; 2] {
    let password = ImportedPassword { reference: "imported 01".into(), hash: "hash".into(), is_upgraded: false };
    let secret = ImportedSecret { reference: [1; 32], foreign: Some("hash".into()), upgraded: None };
    [Value::of(&password), Value::of(&secret)].map(|value| value.expect("it is within its bounds").raw().to_vec())
}

/// The values of the collections for imported subjects and factors, in the order of [`COLLECTION_CHECKS`].
fn imported_identity() -> [Vec<u8>; 4] {
    let sub = Sub([8; 16]);
    let former = FormerSubjects { sub, public: Some("f:1:eva".into()), by_app: [("wiki".into(), "7".into())].into() };
    let owner = SubjectOwner { sub, user: None, former: Some(former.clone()) };
    let handle = PasskeyHandle { sub, handle: vec![1; 64] };
    [Value::of(&former), Value::of(&owner), Value::of(&TotpKey::native(&[5; 32])), Value::of(&handle)]
        .map(|value| value.expect("it is within its bounds").raw().to_vec())
}

fn app_password() -> Vec<u8> {
    let password = AppPassword {
        name: "phone".into(),
        hash: [9; 32],
        sub: Sub([8; 16]),
        client: "mail".into(),
        created: Wall(7),
        expires: Some(Wall(8)),
        is_mfa: true,
        marks: RevocationMarks::default(),
    };
    Value::of(&password).expect("it is within its bounds").raw().to_vec()
}

/// The values of the collections for SAML, in the order of [`COLLECTION_CHECKS`].
fn saml_seeds() -> [Vec<u8>; 2] {
    let certificate =
        SamlCertificate { private_key: vec![1; 8], der: vec![2; 8], created: Wall(1), expires: Wall(2) };
    let assigned = AppCertificates { signing: certificate.id(), published: None, creation: Some([8; 16]) };
    [Value::of(&certificate), Value::of(&assigned)]
        .map(|value| value.expect("it is within its bounds").raw().to_vec())
}

fn consent() -> Consent {
    Consent {
        scopes: ["read".to_owned()].into(),
        claims: Default::default(),
        resources: Default::default(),
        addresses: ["https://shop.example/back".to_owned()].into(),
        known: String::new(),
        given: Wall(7),
        client_name: None,
        marks: Some(vec![KnownWrites::default()]),
        sub: Some(Sub([8; 16])),
    }
}

fn stored_section() -> StoredSection {
    let values = [
        ("issuer", SettingValue::Text("https://accounts.example".into())),
        ("pkce", SettingValue::Flag(false)),
        ("timeout_ms", SettingValue::Number(100)),
        ("groups", SettingValue::List(vec!["it = admins".into()])),
    ];
    let values = values.map(|(key, value)| (key.to_owned(), value)).into();
    let settings = SectionSettings { values, secrets: [("client_secret".into(), "secret".into())].into() };
    StoredSection {
        settings,
        removals: 1,
        original_issuer: Some("https://old.example".into()),
        ..StoredSection::default()
    }
}

fn api_token(sub: Sub) -> ApiToken {
    let owner = TokenOwner { user: "eva".into(), sub, status: KnownWrites::default() };
    ApiToken {
        name: "deploy".into(),
        hash: [9; 32],
        role: TokenRole::Admin,
        grants: TokenGrant::ALL.into(),
        created: Wall(7),
        expires: Wall(9),
        former_owners: vec![owner.clone()],
        creator: Some(owner.clone()),
        recovery_stamp: None,
        source: None,
        outlives_owner: None,
        owner,
        resets: KnownWrites::default(),
        stamp: String::new(),
    }
}

/// A member of a plain collection, as administrators send it: the first byte chooses the collection, the rest is JSON.
/// An accepted value survives a round trip through JSON.
pub fn fuzz_crud_value(data: &[u8]) -> bool {
    let Some((kind, text)) = data.split_first() else { return false };
    let Some((_, kind)) = CollectionInfo::crud_collections().nth(usize::from(*kind)) else { return false };
    let Some(value) = serde_json::from_slice(text).ok().and_then(|json| (kind.parse)(json).ok()) else {
        return false;
    };
    let shown = (kind.render)(&value);
    assert_ne!(shown, Json::Null, "what was taken can be read");
    assert_eq!((kind.parse)(shown), Ok(value));
    true
}

pub fn crud_value_seeds() -> Vec<Vec<u8>> {
    let samples = CollectionInfo::crud_collections().map(|(_, kind)| (kind.sample)(1).to_string());
    samples.zip(0_u8..).map(|(sample, kind)| [&[kind], sample.as_bytes()].concat()).collect()
}

/// A cluster that consists of Alice's node and a node that it invited.
struct Cluster {
    crypto: Crypto,
    settings: Settings,
    key: Arc<dyn SigningKey>,
    alice: IdentityKeys,
    newcomer: IdentityKeys,
    invitation: Invitation,
}

static CLUSTER: LazyLock<Cluster> = LazyLock::new(|| {
    let crypto = soft::crypto(Arc::new(SeededRandom::new([3; 32])));
    let (_, key) = crypto.generate_signing_key();
    let (alice, newcomer) = (IdentityKeys::generate(&crypto), IdentityKeys::generate(&crypto));
    let invitation =
        Invitation { fingerprint: fingerprint(&key.public(), &alice.gossip_key()), seed: crypto.bytes() };
    let text = "[cluster]\nname = \"test\"\nissuer = \"https://id.example\"\n[node]\nname = \"n1\"\n";
    let settings = config::parse(Path::new("symbolon.toml"), text, []).expect("a small configuration");
    Cluster { crypto, settings, key, alice, newcomer, invitation }
});

impl Cluster {
    fn statements(&self) -> Vec<Statement> {
        let said = |author: &dyn SigningKey, node: NodeId, invitation| {
            Statement::sign(author, &self.key.public(), (StatementKind::Admit, node), invitation, Wall(5))
        };
        let first = said(&*self.key, self.alice.node(), None);
        vec![first, said(self.alice.signer(), self.newcomer.node(), Some([4; 16]))]
    }
}

/// A statement has one encoding. Unsigned statements change nothing, and both crypto providers verify alike.
pub fn fuzz_statement(data: &[u8]) -> bool {
    let cluster = &*CLUSTER;
    let Some(read) = Statement::from_bytes(data) else { return false };
    let written = read.to_bytes();
    assert_eq!(Statement::from_bytes(&written).as_ref(), Some(&read));
    let (id, value) = read.entry();
    assert_eq!(Statement::from_entry(id.id, &value).as_ref(), Some(&read));
    let key = cluster.key.public();
    let is_signed = read.is_signed(&cluster.crypto, &key);
    assert_eq!(is_signed, read.is_signed(&production(), &key), "both providers judge alike");
    let own = cluster.statements();
    assert_eq!(is_signed, own.contains(&read), "nobody else has a key");
    let all = own.iter().chain([&read]).cloned().collect::<Vec<_>>();
    let members =
        |said: &[Statement]| Roster::from_statements(key, said, &cluster.crypto).members().collect::<Vec<_>>();
    assert_eq!(members(&own), members(&all), "what nobody signed makes no member, and puts nobody out");
    is_signed
}

pub fn statement_seeds() -> Vec<Vec<u8>> {
    CLUSTER.statements().iter().map(Statement::to_bytes).collect()
}

/// An invitation, or the answer to one. Even if the member that invited signs whatever it likes, the newcomer accepts
/// only nodes that a chain of statements admits.
pub fn fuzz_join_response(data: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(data) else { return false };
    if let Some((origin, _)) = join::parse_invitation(text) {
        assert!(origin.contains("://"));
        return true;
    }
    let Cluster { crypto, settings, alice, newcomer, invitation, .. } = &*CLUSTER;
    let signature = alice.signer().sign(&welcome_message(newcomer.node(), text));
    let answer = json!({ "welcome": text, "signature": URL_SAFE_NO_PAD.encode(signature) });
    let Ok(JoinResponse { file, peers, .. }) = JoinResponse::open(&answer, settings, invitation, newcomer) else {
        return false;
    };
    let roster = Roster::from_statements(file.key, &file.statements, crypto);
    assert!(roster.is_member(newcomer.node()) && peers.iter().all(|peer| roster.is_member(peer.node)));
    true
}

pub fn join_response_seeds() -> Vec<Vec<u8>> {
    let Cluster { settings, key, alice, invitation, .. } = &*CLUSTER;
    let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let peer = json!({
        "gossip_signing_pub_key_der": encode(&spki_der_p256(&alice.gossip_key())),
        "kem_public_key_der": encode(&spki_der_ml_kem(alice.kem_key())),
        "address": "https://n1.example",
    });
    let told = json!({
        "cluster": settings.cluster_name,
        "issuer": settings.issuer,
        "cluster_key": encode(&key.public()),
        "statements": CLUSTER.statements().iter().map(|said| encode(&said.to_bytes())).collect::<Vec<_>>(),
        "peers": [peer],
    });
    let code = encode(&[&invitation.fingerprint[..], &invitation.seed[..]].concat());
    vec![told.to_string().into_bytes(), format!("n1.example/{code}").into_bytes()]
}

fn encode_value<T: CollectionValue>(value: &T) -> Vec<u8> {
    Value::of(value).expect("within its bounds").raw().to_vec()
}

fn offboarding_record() -> OffboardingRecord {
    let (sub, by, apps) = (Sub([7; 16]), "operator".into(), [("wiki".into(), true)].into());
    OffboardingRecord { sub, at: Wall(1), by, sessions: 1, authorizations: 1, app_passwords: 0, api_tokens: 0, apps }
}
