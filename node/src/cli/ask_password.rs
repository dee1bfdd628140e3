//! Reads a password: from a terminal without echoing it, or otherwise as a line of standard input.

use std::borrow::Cow;
use std::io::{self, BufRead, IsTerminal, Write};

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use symbolon_core::characters::SuspiciousChar;
use symbolon_core::text;
use zeroize::Zeroizing;

use super::Failure;

/// Reads one line of standard input. The prompt is shown at a terminal only.
pub(super) fn prompt_for_password(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    let failed = |e: io::Error| Failure::Failed(format!("standard input: {e}"));
    let stdin = io::stdin();
    let echo_guard = if stdin.is_terminal() { Some(EchoGuard::disable_echo().map_err(failed)?) } else { None };
    if echo_guard.is_some() {
        // If standard error is closed, the prompt is lost, but the password can still be entered.
        write!(io::stderr(), "{prompt}: ").unwrap_or_default();
    }
    let mut line = Zeroizing::new(Vec::new());
    stdin.lock().read_until(b'\n', &mut line).map_err(failed)?;
    // In UTF-16, the byte that ended the line may be half of another character, so only borrowed UTF-8 is complete.
    let Ok(Cow::Borrowed(line)) = text::decode(&line) else {
        return Err(Failure::Failed(
            "standard input is UTF-16 or another unsupported encoding: convert it to UTF-8".into(),
        ));
    };
    if line.starts_with('\u{feff}') {
        return Err(Failure::Failed("standard input starts with two byte order marks: remove them".into()));
    }
    Ok(Zeroizing::new(line.trim_end_matches(['\r', '\n']).to_owned()))
}

/// Reads a new password. At a terminal it must be entered twice, so that a typo does not lock the user out.
pub(super) fn prompt_for_new_password(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    let first = prompt_for_password(prompt)?;
    if first.is_empty() {
        return Err(Failure::Failed(
            "the password is empty: type one, or pipe it to standard input; nothing was changed".into(),
        ));
    }
    // Other kinds of spaces count as ordinary ones when a password is hashed.
    let form = symbolon_core::state::name::normalize_password(&first);
    if let Some(suspect) = SuspiciousChar::find_invisible(&form, &form) {
        eprintln!("symbolon: warning: the password contains {suspect}");
    }
    if io::stdin().is_terminal() && first != prompt_for_password("Repeat password")? {
        return Err(Failure::Usage("the passwords do not match; nothing was changed".into()));
    }
    Ok(first)
}

/// Turns off terminal echo until this guard is dropped. If a signal ends the command before that, the shell restores
/// the terminal.
struct EchoGuard {
    saved_termios: Termios,
}

impl EchoGuard {
    fn disable_echo() -> io::Result<EchoGuard> {
        let before = tcgetattr(io::stdin())?;
        let mut no_echo = before.clone();
        no_echo.local_modes.remove(LocalModes::ECHO);
        no_echo.local_modes.insert(LocalModes::ECHONL);
        tcsetattr(io::stdin(), OptionalActions::Flush, &no_echo)?;
        Ok(EchoGuard { saved_termios: before })
    }
}

impl Drop for EchoGuard {
    fn drop(&mut self) {
        // The terminal may be gone by now.
        tcsetattr(io::stdin(), OptionalActions::Now, &self.saved_termios).unwrap_or_default();
    }
}
