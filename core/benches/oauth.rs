//! Benchmarks of issuing and introspecting tokens without the cost of cryptography: signing and verifying do nothing
//! here.

#[path = "../tests/oauth_fixture/mod.rs"]
mod oauth_fixture;

use std::hint::black_box;
use std::sync::Arc;

use criterion::{Criterion, criterion_group, criterion_main};
use oauth_fixture::{SECRET, World, basic, client, soft_crypto};
use symbolon_core::crypto::{Crypto, Ecdsa, PublicPoint, Random, Signature, SigningKey, VerifyingKey};
use symbolon_core::oauth::{ClientRequest, Form, Introspect, IssueToken};
use symbolon_core::request::try_from_view;
use symbolon_core::state::ClientAuthMethod;

struct NoopCrypto;

impl Ecdsa for NoopCrypto {
    fn signing_key(&self, _: &[u8; 32]) -> Option<Arc<dyn SigningKey>> {
        Some(Arc::new(NoopCrypto))
    }

    fn verifying_key(&self, _: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        Some(Arc::new(NoopCrypto))
    }
}

impl SigningKey for NoopCrypto {
    fn sign(&self, _: &[u8]) -> Signature {
        [7; 64]
    }

    fn public(&self) -> PublicPoint {
        [4; 65]
    }
}

impl VerifyingKey for NoopCrypto {
    fn verify(&self, _: &[u8], _: &Signature) -> bool {
        true
    }

    fn public(&self) -> PublicPoint {
        [4; 65]
    }
}

impl Random for NoopCrypto {
    fn fill(&self, out: &mut [u8]) {
        out.fill(9);
    }
}

/// Builds a fixture with 10,000 additional clients.
fn large_fixture() -> World {
    let crypto = Crypto { ecdsa: Arc::new(NoopCrypto), random: Arc::new(NoopCrypto), ..soft_crypto(1) };
    let mut world = World::with_crypto(crypto);
    for i in 0..10_000 {
        world.register(&format!("client-{i}"), client(ClientAuthMethod::SecretPost, &["read"]));
    }
    world
}

fn bench_tokens(criterion: &mut Criterion) {
    let world = large_fixture();
    let header = basic("app", SECRET);
    let authorization = Some(header.as_str());
    let token_body = b"grant_type=client_credentials&scope=read+write";
    criterion.bench_function("form", |bencher| bencher.iter(|| Form::parse(black_box(token_body))));
    criterion.bench_function("token, signature free", |bencher| {
        bencher.iter(|| {
            let form = Form::parse(black_box(token_body)).expect("a form");
            let question = IssueToken(ClientRequest::new(authorization, form));
            let issued =
                try_from_view(&question, &world.view, world.clock_reading(), &world.crypto).expect("an answer");
            issued.expect("a token").sign()
        });
    });
    let introspection_body = format!("token={}", world.issue_token("").access_token);
    criterion.bench_function("introspect, verification free", |bencher| {
        bencher.iter(|| {
            let form = Form::parse(black_box(introspection_body.as_bytes())).expect("a form");
            let question = Introspect::new(ClientRequest::new(authorization, form));
            try_from_view(&question, &world.view, world.clock_reading(), &world.crypto).expect("an answer")
        });
    });
}

criterion_group!(benches, bench_tokens);
criterion_main!(benches);
