//! A command at a terminal asks for a password without showing it.

use std::fs::File;
use std::io::{Read, Write};
use std::process::{Command, Stdio};

use crate::common::{ChildGuard, open_pty};

#[test]
fn a_password_is_not_shown() {
    let (keyboard, screen) = open_pty();
    let (mut keyboard, mut screen) = (File::from(keyboard), File::from(screen));

    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["user", "hash"]).stdin(screen.try_clone().expect("a descriptor"));
    let mut asks =
        ChildGuard(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs"));
    let mut prompts = asks.0.stderr.take().expect("it is piped");
    // A new password is entered twice, so that a typo cannot lock the user out.
    for expected in ["Password: ", "Repeat password: "] {
        let mut prompt = vec![0; expected.len()];
        prompts.read_exact(&mut prompt).expect("it asks");
        assert_eq!(String::from_utf8_lossy(&prompt), expected);
        keyboard.write_all(b"correct horse\n").expect("it reads");
    }
    let mut hash = String::new();
    asks.0.stdout.take().expect("it is piped").read_to_string(&mut hash).expect("text");
    assert!(hash.starts_with("$argon2id$"), "{hash}");

    // This marker appears on the terminal after any input that was echoed while the command ran.
    screen.write_all(b"the end").expect("it is open");
    let mut shown = Vec::new();
    while !shown.ends_with(b"the end") {
        let mut byte = [0];
        keyboard.read_exact(&mut byte).expect("the end comes");
        shown.extend(byte);
    }
    let shown = String::from_utf8_lossy(&shown);
    assert!(!shown.contains("horse"), "{shown:?}");

    // Afterwards the terminal echoes input again.
    keyboard.write_all(b"visible\n").expect("it reads");
    let mut echo = [0; 7];
    keyboard.read_exact(&mut echo).expect("an echo");
    assert_eq!(&echo, b"visible");
}
