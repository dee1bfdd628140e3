//! Outgoing mail requires TLS except on loopback, is retried, and escapes user input.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use symbolon_core::time::Wall;
use symbolon_server::config::parse;
use symbolon_server::mail::message::Message;
use symbolon_server::mail::{self, MAX_QUEUED, Mailer, SmtpRelay};
use symbolon_server::runtime::ports::DeliveryError;
use symbolon_server::telemetry::Metrics;

use crate::common::smtp::{ACCOUNT, PLAIN, ReceivedMail, Smtp, SmtpBehavior, Tls};
use crate::common::solo::SingleNode;
use crate::common::wait::wait_until;
use crate::common::{TestNode, init_node_dir, path_in, settings, symbolon, write_secret};

const WITH_PASSWORD: SmtpBehavior = SmtpBehavior { tls: Tls::FromTheStart, asks_password: true, ..PLAIN };

pub fn message(to: &str) -> Message {
    let [place, subject, text, html] = ["Example", "A word", "Hello", "<p>Hello</p>"].map(str::to_owned);
    Message {
        to: to.to_owned(),
        place,
        subject,
        text,
        html,
        date: Wall(1_798_000_000_000),
        id: [7; 16],
        needs_trusted_mail: false,
    }
}

/// A mailer that sends through this server, whose certificate it may or may not trust.
pub fn mailer(node: &Path, server: &Smtp, more: &[(&str, &str)]) -> (Mailer, Arc<Metrics>) {
    let (url, meters) = (server.url(), Arc::new(Metrics::default()));
    let environment = [&[("SYMBOLON_MAIL__SERVER", &*url), ("SYMBOLON_MAIL__FROM", ACCOUNT.0)], more].concat();
    let server = SmtpRelay::from_settings(&settings(node, &environment)).expect("its files can be used");
    (Mailer::new(Arc::new(mail::Smtp::new(server)), meters.clone()), meters)
}

#[tokio::test]
async fn mail_requires_tls_except_on_loopback() {
    let dir = init_node_dir();
    let (tls, ca) = (dir.path().join("node/tls"), path_in(dir.path(), "node/tls/ca.pem"));
    let known = [("SYMBOLON_MAIL__CA", &*ca)];
    for (how, more) in [(Tls::FromTheStart, &known[..]), (Tls::OnRequest, &known[..]), (Tls::Never, &[])] {
        let mut server = Smtp::start(&tls, SmtpBehavior { tls: how, ..PLAIN }).await;
        let (mailer, _) = mailer(dir.path(), &server, more);
        let answer = mailer.try_once(message("eva@example.org")).await.expect("it is taken");
        assert_eq!(answer, "250 2.0.0 Ok: queued as 4F2A");
        let ReceivedMail { from, to, over_tls, text } = server.next_mail().await;
        assert_eq!((&*from, &*to), ("FROM:<login@example.org>", "TO:<eva@example.org>"));
        assert_eq!(over_tls, how != Tls::Never);
        assert!(text.contains("\r\nAuto-Submitted: auto-generated\r\n"), "{text}");
    }
    // Configuring a CA requires TLS, even on loopback.
    let mut server = Smtp::start(&tls, PLAIN).await;
    let (mailer, _) = mailer(dir.path(), &server, &known);
    let DeliveryError { problem, is_final, .. } =
        mailer.try_once(message("eva@example.org")).await.expect_err("no TLS");
    assert!(is_final && problem.contains("does not offer STARTTLS"), "{problem}");
    assert!(server.is_empty());
}

#[tokio::test]
async fn untrusted_certificate_prevents_delivery() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), WITH_PASSWORD).await;
    let (mailer, _) = mailer(dir.path(), &server, &[]);
    let unsent = mailer.try_once(message("eva@example.org")).await.expect_err("nobody knows this certificate");
    assert!(unsent.problem.contains("set mail.ca to"), "{unsent}");
    assert!(server.is_empty());
}

#[tokio::test]
async fn rejected_password_is_reported_with_the_server_response() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), WITH_PASSWORD).await;
    let ca = path_in(dir.path(), "node/tls/ca.pem");
    let as_user = |password| {
        [("SYMBOLON_MAIL__CA", &*ca), ("SYMBOLON_MAIL__USER", ACCOUNT.0), ("SYMBOLON_MAIL__PASSWORD", password)]
    };
    let as_saved = format!("{}\r\n", ACCOUNT.1);
    let (right, _) = mailer(dir.path(), &server, &as_user(&as_saved));
    right.try_once(message("eva@example.org")).await.expect("a line end is no part of a password");
    server.next_mail().await;
    let (wrong, _) = mailer(dir.path(), &server, &as_user("hunter2"));
    let DeliveryError { problem, is_final, .. } =
        wrong.try_once(message("eva@example.org")).await.expect_err("another one");
    assert!(
        problem.contains("rejected the credentials of mail.user: 535 5.7.8 Bad user name or password"),
        "{problem}"
    );
    assert!(is_final && !problem.contains("hunter2"), "{problem}");
}

#[tokio::test]
async fn deferred_mail_is_retried() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), SmtpBehavior { puts_off: 2, ..PLAIN }).await;
    let (mailer, meters) = mailer(dir.path(), &server, &[]);
    let mailer = mailer.with_retry_delays(&[Duration::from_millis(1); 2]);
    mailer.send_in_background(message("eva@example.org"));
    assert_eq!(server.next_mail().await.to, "TO:<eva@example.org>");
    wait_until("it is counted", async || {
        meters.render_recorded().contains("symbolon_mails_total{outcome=\"sent\"} 1")
    })
    .await;
}

/// The clock is paused and skips idle time, so the test does not really wait for the server.
#[tokio::test(start_paused = true)]
async fn queue_stays_bounded_while_the_server_hangs() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), SmtpBehavior { is_silent: true, ..PLAIN }).await;
    let (mailer, meters) = mailer(dir.path(), &server, &[]);
    let unsent = mailer.try_once(message("eva@example.org")).await.expect_err("it says nothing");
    assert!(!unsent.is_final, "{unsent}");
    let taken = (0..=MAX_QUEUED).filter(|_| mailer.send_in_background(message("eva@example.org"))).count();
    assert_eq!(taken, MAX_QUEUED);
    assert!(
        meters.render_recorded().contains("symbolon_mails_total{outcome=\"dropped\"} 1"),
        "{}",
        meters.render_recorded()
    );
    assert!(server.is_empty());
}

#[tokio::test(start_paused = true)]
async fn deferred_notifications_wait_and_leave_room_for_other_mail() {
    let dir = init_node_dir();
    let server = Smtp::start(&dir.path().join("node/tls"), SmtpBehavior { is_silent: true, ..PLAIN }).await;
    let (mailer, meters) = mailer(dir.path(), &server, &[]);
    let mailer = mailer.with_retry_delays(&[Duration::from_secs(86_400)]);
    for _ in 0..mail::MAX_NOTIFICATIONS {
        mailer.queue_notification(message("eva@example.org")).await;
    }
    let mut next = std::pin::pin!(mailer.queue_notification(message("tom@example.org")));
    assert!(tokio::time::timeout(Duration::from_secs(10), &mut next).await.is_err());
    assert!(mailer.send_in_background(message("ivo@example.org")));
    next.await;
    assert!(!meters.render_recorded().contains("symbolon_mails_total{outcome=\"dropped\"} 1"));
}

#[tokio::test]
async fn user_input_cannot_inject_headers() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let (mailer, _) = mailer(dir.path(), &server, &[]);
    let odd = "Ex\"ample\" <b>\r\nBcc: all@example.org\r\n\r\n.\r\nMAIL FROM:<x@example.org> ünd";
    let message =
        Message { place: odd.into(), subject: odd.into(), text: format!("{odd}\n.\n"), ..message("eva@example.org") };
    mailer.try_once(message.clone()).await.expect("it is taken");
    let arrived = server.next_mail().await;
    assert!(arrived.header("Bcc").is_empty() && arrived.header("Subject").starts_with("=?utf-8?"), "{arrived:?}");
    assert!(arrived.header("From").ends_with("<login@example.org>"), "{arrived:?}");
    assert!(arrived.parts()[0].contains("MAIL FROM:<x@example.org> ünd\n.\n"), "{arrived:?}");
    for wrong in
        ["eva", "eva@example.org>\r\nDATA", "eva@example.org, all@example.org", "\"a b\"@example.org", "a@b@c"]
    {
        let unsent = mailer.try_once(Message { to: wrong.into(), ..message.clone() }).await.expect_err(wrong);
        assert!(unsent.is_final && unsent.problem.contains("not a valid email address"), "{unsent}");
    }
    assert!(server.is_empty());
}

#[test]
fn mail_server_option_accepts_common_spellings() {
    let read = |server: &str, more: &str| {
        let text = format!("[mail]\nserver = {server:?}\n{more}\n");
        let settings = parse(Path::new("s.toml"), &text, []);
        settings
            .map(|settings| settings.mail.server.expect("it is set").to_string())
            .map_err(|all| all[0].to_string())
    };
    let from = "from = \"Example <login@example.org>\"";
    let right = [
        ("smtps://mail.example.org", "smtps://mail.example.org:465"),
        (" SMTP://mail.example.org/ ", "smtp://mail.example.org:587"),
        ("smtp://127.0.0.1:25", "smtp://127.0.0.1:25"),
        ("smtp://[::1]:2525", "smtp://[::1]:2525"),
    ];
    right.into_iter().for_each(|(text, expected)| assert_eq!(read(text, from).as_deref(), Ok(expected)));
    for wrong in ["mail.example.org", "https://mail.example.org", "smtp://", "smtp://host:x", "smtp://host:70000"] {
        let message = read(wrong, from).expect_err(wrong);
        assert!(
            message.starts_with("s.toml:2: mail.server: ") && message.contains("smtps://mail.example.org"),
            "{message}"
        );
    }
    let message = |server: &str, more: &str| read(server, more).expect_err("something is wrong");
    assert!(message("smtp://mail.example.org:465", from).ends_with("use smtps://mail.example.org"));
    assert!(message("smtps://mail.example.org:587", from).ends_with("use smtp://mail.example.org"));
    let with_password = message("smtps://eva:hunter2@mail.example.org", from);
    assert!(with_password.contains("mail.password_file") && !with_password.contains("hunter2"), "{with_password}");
    assert!(message("smtps://mail.example.org", "").contains("mail.from: is required when mail.server is set"));
    assert!(message("smtps://mail.example.org", "from = \"Example\"").contains("\"Example\" is not a valid sender"));
    assert!(message("smtps://mail.example.org", &format!("{from}\nuser = \"login\"")).contains("mail.password_file"));
}

#[test]
fn the_check_of_the_configuration_reads_the_password_too() {
    let dir = init_node_dir();
    let config = path_in(dir.path(), "node/symbolon.toml");
    let text = std::fs::read_to_string(&config).expect("init wrote it");
    let mail = "[mail]\nserver = \"smtps://mail.example.org\"\nfrom = \"login@example.org\"\nuser = \"login\"\npassword_file = \"mail.password\"";
    std::fs::write(&config, format!("{text}\n{mail}\n")).expect("our file");
    let message =
        || String::from_utf8_lossy(&symbolon(&["config", "check", "--config", &config]).stderr).into_owned();
    assert!(message().contains("mail.password_file: ") && message().contains("No such file"), "{}", message());
    write_secret(dir.path().join("node/mail.password"), "\n");
    assert!(message().contains("is empty"), "{}", message());
}

#[tokio::test(flavor = "multi_thread")]
async fn command_tests_the_mail_server() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let lines = format!("[mail]\nserver = {:?}\nfrom = {:?}\n[pages]\nname = \"Example\"", server.url(), ACCOUNT.0);
    let solo = SingleNode::start(&lines);
    let message = solo.run(&["mail", "test", "eva@example.org"], "");
    let message = String::from_utf8_lossy(&message.stdout).into_owned();
    assert_eq!(message, "the mail server accepted a test email for eva@example.org: 250 2.0.0 Ok: queued as 4F2A\n");
    let arrived = server.next_mail().await;
    assert_eq!(arrived.header("Subject"), "Test email from Example");
    assert_eq!(arrived.header("From"), "\"Example\" <login@example.org>");
    assert!(arrived.parts()[0].starts_with("Hello,\n\nThis test confirms"), "{arrived:?}");
    assert!(
        solo.run_failing(&["mail", "test", "eva"])
            .contains("\"eva\" is not a valid email address; use an address such as eva@example.org")
    );
}

#[tokio::test]
async fn reload_switches_the_mail_server() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let world = TestNode::start_in(dir, &[("SYMBOLON_HTTP__PLAIN", "true")]).await;
    world.login("alice", "alice123").await.expect(200);
    let test = async || world.json("POST", "/api/admin/mail/test", Some(json!({ "to": "eva@example.org" }))).await;
    test().await.expect_error(404, "no_mail_server");
    let url = server.url();
    let new = settings(
        world.dir.path(),
        &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_MAIL__SERVER", &url), ("SYMBOLON_MAIL__FROM", ACCOUNT.0)],
    );
    let mut reloader = world.node.reloader(world.settings.clone());
    assert!(reloader.reload(&new).await.expect("it can be used").is_empty());
    test().await.expect(200);
    server.next_mail().await;
}
