//! Audit log searches return the same entries as a full scan, even while the log grows.

use std::sync::Arc;

use symbolon_core::replica::{Row, Table};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::{self, AuditEntry};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{AuditSearch, OriginFilter, Storage, Store};
use symbolon_server::storage::store::{Database, SqliteStorage};
use tokio::sync::mpsc;

/// Names that are rare in the audit log: short ones, and some that JSON escapes.
const RARE_NAMES: [&str; 6] = ["e", "al", "eva", "jörg müller", r#"a "quoted" \name"#, "tom.rossi.6@example.org"];

/// A line with its time.
type TimedEntry = (i64, AuditEntry);

fn sample_entry(number: usize) -> TimedEntry {
    let name = |step: usize| match number % step {
        0 => RARE_NAMES[number / step % RARE_NAMES.len()].to_owned(),
        _ => format!("p{number}"),
    };
    let mut line = AuditEntry { actor: format!("user {}", name(211)), subject: name(193), ..AuditEntry::default() };
    if number.is_multiple_of(2 * 193) {
        (line.actor, line.session) = ("anonymous 192.0.2.1".into(), Some("5f".into()));
    }
    if (700..1100).contains(&number) {
        (line.node, line.written_ms) = (Some("n2".into()), Some(number as u64));
    }
    // The clock was set back once.
    (10 * (number % 1700) as i64, line)
}

fn matches(search: &AuditSearch, id: i64, (at_ms, line): &TimedEntry) -> bool {
    let is_proven = line.session.is_some() && search.proven.as_ref() == Some(&line.subject);
    let (is_of_authors, made_ms) = match search.authors {
        OriginFilter::All => (true, *at_ms),
        OriginFilter::This => (line.node.is_none(), *at_ms),
        OriginFilter::Others(_) => (line.node.is_some(), line.written_ms.map_or(*at_ms, |ms| ms as i64)),
    };
    is_of_authors
        && search.before.is_none_or(|before| id < before)
        && *at_ms >= search.since_ms
        && search.until_ms.is_none_or(|until| made_ms <= until)
        && search.actor.as_ref().is_none_or(|actor| *actor == line.actor || is_proven)
        && (search.subject.is_none()
            || search.subject.iter().chain(&search.also).any(|text| line.subject.contains(text))
            || search.acting.as_ref() == Some(&line.actor))
}

fn searches() -> Vec<AuditSearch> {
    let all = AuditSearch { limit: 200, ..AuditSearch::default() };
    let mut searches = vec![all.clone(), AuditSearch { limit: 0, ..all.clone() }];
    for text in RARE_NAMES.into_iter().chain(["p1234", "p127", "p128", "rossi", "ör", "nobody"]) {
        let (text, actor) = (Some(text.to_owned()), Some(format!("user {text}")));
        searches.extend([
            AuditSearch { subject: text.clone(), ..all.clone() },
            AuditSearch { subject: Some("nothing".into()), also: text.clone(), ..all.clone() },
            AuditSearch { subject: text.clone(), acting: actor.clone(), ..all.clone() },
            AuditSearch { actor: actor.clone(), ..all.clone() },
            AuditSearch { actor, proven: text, ..all.clone() },
        ]);
    }
    for authors in [OriginFilter::All, OriginFilter::This, OriginFilter::Others(Vec::new())] {
        let of = AuditSearch { authors, ..all.clone() };
        searches.extend([-1, 1, 128, 129, 900].map(|before| AuditSearch { before: Some(before), ..of.clone() }));
        searches.extend([2550, 16_980].map(|since_ms| AuditSearch { since_ms, ..of.clone() }));
        searches.extend([0, 800, 1280].map(|until| AuditSearch { until_ms: Some(until), ..of.clone() }));
    }
    searches
}

async fn add_entries(store: &dyn Store, written: &mut Vec<TimedEntry>, numbers: impl Iterator<Item = usize>) {
    for (at_ms, line) in numbers.map(sample_entry) {
        store.note(Row { table: Table::Audit, key: audit::key(Wall(at_ms as u64), 0), value: Some(line.to_bytes()) });
        written.push((at_ms, line));
    }
    store.noted().await;
}

fn assert_found(storage: &SqliteStorage, written: &[TimedEntry]) {
    for search in searches() {
        let ids = (1..=written.len() as i64).rev().filter(|id| matches(&search, *id, &written[*id as usize - 1]));
        let found: Vec<i64> = storage.past(&search).expect("it is open").into_iter().map(|(id, ..)| id).collect();
        assert_eq!(found, ids.take(search.limit).collect::<Vec<_>>(), "{search:?} among {} lines", written.len());
    }
}

#[tokio::test]
async fn searches_stay_complete_as_the_log_grows_and_after_database_replacement() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, peers) = (dir.path().join("symbolon.db"), dir.path().join("identity.peers"));
    let storage = SqliteStorage::new(path, peers, Arc::new(SystemClock::default()));
    let open = || storage.open(mpsc::unbounded_channel().0).expect("a fresh store").0;
    let (store, mut written) = (open(), Vec::new());
    for count in [0, 126, 127, 128, 1000, 2500] {
        let numbers = written.len() + 1..=count;
        add_entries(&*store, &mut written, numbers).await;
        assert_found(&storage, &written);
    }

    store.close().await;
    storage.set_aside().expect("it is closed");
    let (store, mut written) = (open(), Vec::new());
    add_entries(&*store, &mut written, 900..1500).await;
    assert_found(&storage, &written);
}

/// Stores 6,000 rows as an older build does. Of each ten, one is replicated with an earlier time, one is an
/// unreplicated change, and the others are failures.
fn unindexed_database(dir: &std::path::Path) -> (SqliteStorage, Database) {
    let storage = SqliteStorage::new(dir.join("db"), dir.join("peers"), Arc::new(SystemClock::default()));
    let (database, _) = storage.open_database(|_| ()).expect("a new database");
    let insert = r#"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 6000)
        INSERT INTO audit (at_ms, line) SELECT iif(i % 10, 10000 + i, i * 37 % 6007), CAST(CASE i % 10
            WHEN 0 THEN printf('{"users":["eva"],"entry_id":"%032x"}', i)
            WHEN 1 THEN '{"actor":"user ada","entries":["memberships/tom in admins"]}'
            ELSE '{"action":"login","subject":"bob","refused":"no"}' END AS BLOB) FROM n"#;
    database.connection().execute_batch(insert).expect("rows");
    (storage, database)
}

fn user_query(user: &str, limit: usize) -> AuditSearch {
    AuditSearch { users: vec![user.to_owned()], by_time: true, limit, ..AuditSearch::default() }
}

#[test]
fn failures_evict_only_the_oldest_failures() {
    let dir = tempfile::tempdir().expect("a directory");
    let (storage, database) = unindexed_database(dir.path());
    for _ in 0..6 {
        database.maintain_audit_log(700).expect("maintenance");
    }
    let [eva, tom, bob] = ["eva", "tom", "bob"].map(|user| storage.past(&user_query(user, 6000)).expect("a search"));
    assert_eq!((eva.len(), tom.len()), (600, 600));
    assert!((700..1200).contains(&bob.len()) && bob.iter().all(|(id, ..)| *id > 4500), "{}", bob.len());
    let blocks = database.connection().query_row("SELECT count(block_header) FROM audit", [], |row| row.get(0));
    assert!(blocks.is_ok_and(|blocks: i64| blocks < 14), "the remaining rows share blocks");
}

#[test]
fn search_by_time_is_correct_with_late_rows_and_deleted_summaries() {
    let dir = tempfile::tempdir().expect("a directory");
    let (storage, database) = unindexed_database(dir.path());
    let connection = database.connection();
    for deleted in ["0", "id % 512 = 0", "id BETWEEN 900 AND 3000", "id % 7 > 0", "id > 5000", "0"] {
        connection.execute_batch(&format!("DELETE FROM audit WHERE {deleted}")).expect("a deletion");
        let select = "SELECT id FROM audit WHERE at_ms <= 5000 ORDER BY at_ms DESC LIMIT 30";
        let mut select = connection.prepare(select).expect("a statement");
        let expected: Vec<i64> = select.query_map([], |row| row.get(0)).expect("rows").flatten().collect();
        for _ in 0..3 {
            let found =
                storage.past(&AuditSearch { until_ms: Some(5000), ..user_query("eva", 30) }).expect("a search");
            assert_eq!(found.iter().map(|(id, ..)| *id).collect::<Vec<_>>(), expected, "{deleted}");
            database.maintain_audit_log(6000).expect("maintenance");
        }
    }
}
