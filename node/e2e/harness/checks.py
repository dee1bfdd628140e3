"""Polling, and reporting results."""

import shutil
import signal
import sys
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path
from typing import TypeVar

from . import PATIENCE_S, SYMBOLON

T = TypeVar("T")


def until(what: str, probe: Callable[[], T | None], timeout_s: float = PATIENCE_S) -> T:
    """Polls until the probe returns a true value, and returns that value."""
    end = time.monotonic() + timeout_s
    while not (found := probe()):
        assert time.monotonic() < end, f"not within {timeout_s} s: {what}"
        time.sleep(0.2)
    return found


def eventually(what: str, probe: Callable[[], T | None], timeout_s: float = PATIENCE_S) -> T:
    """Like `until`, but also retries after a connection error."""

    def attempt() -> T | None:
        with suppress(OSError, HTTPException):
            return probe()
        return None

    return until(what, attempt, timeout_s)


def check(what: str, passed: object, detail: object = "") -> None:
    """Prints a line for a check that passed, or fails the suite."""
    assert passed, f"{what}: {detail}" if detail else what
    print(f"ok   {what}", flush=True)


def selected(cases: Collection[str]) -> list[str]:
    """The cases that the command line names, or else all of them."""
    if unknown := [name for name in sys.argv[1:] if name not in cases]:
        sys.exit(f"unknown case {unknown[0]}; choose from: {', '.join(cases)}")
    return sys.argv[1:] or list(cases)


def require_programs(*names: str) -> None:
    """Exits unless these programs are on the PATH. Each name must also be that of the Debian package."""
    if missing := " ".join(name for name in names if not shutil.which(name)):
        sys.exit(f"not found: {missing}; install with: sudo apt-get install -y {missing}")


def run_suite(name: str, main: Callable[[], int | None], binary: Path = SYMBOLON) -> None:
    """Runs a suite, which raises an error or returns its number of failures. SIGTERM exits, so that `with` blocks stop their processes."""
    if not binary.exists():
        sys.exit(f"{name}: {binary} not found; run `make e2e SUITE={name}`, or set SYMBOLON")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: sys.exit(129))
    if failures := main():
        sys.exit(f"{name}: {failures} failed")
    print(f"{name}: passed")
