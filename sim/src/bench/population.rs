//! The users of the benchmarks. Each has a profile, a password hash and two or three groups.

use std::ops::Range;
use std::process::Stdio;

use anyhow::{Result, anyhow, ensure};
use argon2::password_hash::PasswordHasher;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use tokio::process::Command;

use crate::modes::live::Cluster;
use crate::modes::live::cluster::PASSWORD;

/// The first users share a hash of [`PASSWORD`]. Computing a real hash for every user would take too long.
pub(super) const SIGN_IN_USERS: u64 = 200;
/// The names of two groups: one contains all users, and the other 1% of them.
pub(super) const ALL_USERS_GROUP: &str = "everybody";
pub(super) const TEAM: &str = "team";
/// The size of the groups `project0`, `project1` and so on. Each user is in one of them.
pub(super) const PROJECT_SIZE: u64 = 20;
/// The first and last name of a single user, for benchmarking a selective search.
pub(super) const RARE_NAME: (&str, &str) = ("Augusta", "Lovelace");
const RARE_USER: u64 = 34;
const USERS_PER_IMPORT: u64 = 100_000;

const FIRST_NAMES: [&str; 10] = ["Ada", "Maria", "Jörg", "Christina", "Wei", "Olga", "Tom", "Zoë", "Samira", "Ken"];
const LAST_NAMES: [&str; 10] =
    ["Smith", "Müller", "García", "Nguyen", "Rossi", "Okafor", "Ivanova", "Dubois", "Tanaka", "Novák"];

/// Imports this many users and their groups at the first node.
pub(super) async fn add_users(cluster: &Cluster, count: u64) -> Result<()> {
    for first in (0..count).step_by(USERS_PER_IMPORT as usize) {
        let status = prepare_import(cluster, first..count.min(first + USERS_PER_IMPORT))?.status().await?;
        ensure!(status.success(), "symbolon import failed with {status}");
    }
    Ok(())
}

/// Writes the users with these numbers to a file, and returns the command that imports it at the first node.
pub(super) fn prepare_import(cluster: &Cluster, numbers: Range<u64>) -> Result<Command> {
    let real_hash = argon2::Argon2::default()
        .hash_password_with_salt(PASSWORD.as_bytes(), &[7; 16])
        .map_err(|error| anyhow!("cannot hash the password: {error}"))?;
    let mut csv = "username,name,given_name,family_name,email,email_verified,password_hash,groups\n".to_owned();
    for number in numbers {
        let (name, (first, last)) = (login_name(number), first_and_last_name(number));
        let hash = if number < SIGN_IN_USERS { real_hash.to_string() } else { generate_hash(number) };
        let team = if number.is_multiple_of(100) { format!("|{TEAM}") } else { String::new() };
        let groups = format!("{ALL_USERS_GROUP}|project{}{team}", number / PROJECT_SIZE);
        csv += &format!("{name},{first} {last},{first},{last},{name}@example.org,yes,\"{hash}\",{groups}\n");
    }
    let (file, mut command) = (cluster.dir().join("users.csv"), cluster.nodes()[0].command());
    std::fs::write(&file, csv)?;
    command.args(["import", "csv", "--yes"]).arg(file).stdout(Stdio::null());
    Ok(command)
}

pub(super) fn login_name(number: u64) -> String {
    let (first, last) = first_and_last_name(number);
    let plain = |name: &str| name.chars().filter(char::is_ascii).collect::<String>().to_lowercase();
    format!("{}.{}.{number}", plain(first), plain(last))
}

pub(super) fn first_and_last_name(number: u64) -> (&'static str, &'static str) {
    match number {
        RARE_USER => RARE_NAME,
        _ => (FIRST_NAMES[(number % 10) as usize], LAST_NAMES[(number / 10 % 10) as usize]),
    }
}

/// A hash that matches no known password. Like a real one, it cannot be compressed or shared with another user.
fn generate_hash(number: u64) -> String {
    let mut bytes = [0; 48];
    blake3::Hasher::new().update(&number.to_le_bytes()).finalize_xof().fill(&mut bytes);
    let [salt, output] = [&bytes[..16], &bytes[16..]].map(|part| STANDARD_NO_PAD.encode(part));
    format!("$argon2id$v=19$m=19456,t=2,p=1${salt}${output}")
}
