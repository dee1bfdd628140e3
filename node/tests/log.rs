//! Tests that a flood of rejected peer messages produces only a few log lines.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_server::telemetry::{EventLogger, Metrics};

#[test]
fn refused_frames_do_not_fill_the_log() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let mut log = file.reopen().expect("our file");
    let mut lines = || {
        let mut fresh = String::new();
        log.read_to_string(&mut fresh).expect("text");
        fresh
    };
    let writer = Arc::new(file.reopen().expect("our file"));
    let subscriber = tracing_subscriber::fmt().with_writer(writer).with_ansi(false).finish();
    let facts = EventLogger::new(&Metrics::default());
    let peer = NodeId([7; 16]);
    let now = tokio::time::Instant::now();
    tracing::subscriber::with_default(subscriber, || {
        for _ in 0..1_000 {
            facts.log_event(&Fact::Rejected { from: Some(peer), reason: Reject::Replayed });
            facts.log_event(&Fact::Rejected { from: None, reason: Reject::BadSignature });
        }
        let first = lines();
        assert_eq!(first.lines().count(), 1, "{first}");
        assert!(first.contains("WARN") && first.contains(&peer.to_string()), "{first}");
        facts.flush_suppressed(now);
        assert_eq!(lines(), "");
        facts.flush_suppressed(now + Duration::from_secs(61));
        let later = lines();
        assert!(later.lines().count() == 1 && later.contains("left_out=999"), "{later}");
        facts.flush_suppressed(now + Duration::from_secs(122));
        assert_eq!(lines(), "", "there was nothing more to tell");
    });
}
