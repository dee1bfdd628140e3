"""Commands and background processes."""

import os
import signal
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Self

from . import PATIENCE_S
from .checks import eventually
from .network import is_listening
from .web import trusting

# Long enough to install an app.
COMMAND_S = 1800
# An app may set itself up at its first start.
START_S = 300


class Program:
    """A background process with a log file. `end`, or leaving a `with` block, stops its process group."""

    stdin = subprocess.DEVNULL
    has_own_session = True

    def __init__(self, log: Path, command: Sequence[str | Path], env: dict[str, str] | None = None, user: str | None = None, cwd: Path | None = None):
        self.log, self.command = log, str(command[0])
        with log.open("ab") as out:
            self.process = subprocess.Popen(
                [str(part) for part in command],
                env=os.environ | (env or {}),
                cwd=cwd,
                user=user,
                stdin=self.stdin,
                stdout=out,
                stderr=out,
                start_new_session=self.has_own_session,
                process_group=None if self.has_own_session else 0,
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def end(self) -> None:
        for how, patience in ((signal.SIGTERM, 10), (signal.SIGKILL, 5)):
            try:
                os.killpg(self.process.pid, how)
                self.process.wait(patience)
            except ProcessLookupError:
                return
            except subprocess.TimeoutExpired:
                continue

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def wait_until(self, what: str, probe: Callable[[], object], timeout_s: float = PATIENCE_S) -> None:
        """Like `eventually`, but fails at once if the process exits, and adds its output to the error."""
        try:
            eventually(what, lambda: self.process.poll() is not None or probe(), timeout_s)
            assert self.process.poll() is None, f"{self.command} exited before {what}"
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.said()}") from None

    def listens(self, port: int, timeout_s: float = PATIENCE_S) -> None:
        self.wait_until(f"port {port} is open", lambda: is_listening(port), timeout_s)

    def answers(self, url: str, patience_s: int = START_S) -> None:
        """Waits until the URL returns a success status, 401 or 403."""
        trust = trusting(None)
        end = time.monotonic() + patience_s
        while time.monotonic() < end:
            try:
                urllib.request.urlopen(url, timeout=10, context=trust).close()
                return
            except urllib.error.HTTPError as error:
                if error.code in (401, 403):
                    return
            except OSError:
                pass
            assert self.process.poll() is None, f"{self.command} ended: {self.said()}"
            time.sleep(0.3)
        raise AssertionError(f"nothing answers at {url}: {self.said()}")

    def said(self, characters: int = 1500) -> str:
        return self.log.read_text(errors="replace")[-characters:]


def attempt(
    *command: str | Path, env: dict[str, str] | None = None, user: str | None = None, cwd: Path | None = None, typed: str = ""
) -> subprocess.CompletedProcess[str]:
    """Runs a command that may fail. `typed` is its standard input."""
    parts, environment = [str(part) for part in command], os.environ | (env or {})
    stdin = None if typed else subprocess.DEVNULL
    return subprocess.run(parts, env=environment, user=user, cwd=cwd, timeout=COMMAND_S, capture_output=True, text=True, input=typed or None, stdin=stdin)


def run(*command: str | Path, env: dict[str, str] | None = None, user: str | None = None, cwd: Path | None = None, typed: str = "") -> str:
    """Returns the command's standard output. A failure raises an error that contains the output."""
    done = attempt(*command, env=env, user=user, cwd=cwd, typed=typed)
    if done.returncode:
        said = (done.stderr + done.stdout).strip()[-1500:]
        raise RuntimeError(f"{' '.join(done.args)[:200]} ended with {done.returncode}: {said}")
    return done.stdout
