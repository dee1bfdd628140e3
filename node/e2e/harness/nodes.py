"""Real nodes on loopback with plain HTTP."""

import json
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from . import PATIENCE_S, SYMBOLON
from .checks import until
from .network import free_port
from .web import Caller


class Node:
    """One node, whichever build it runs."""

    def __init__(self, top: Path, name: str) -> None:
        self.name, self.home, self.port = name, top / name, free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None
        inherited = {key: value for key, value in os.environ.items() if not key.startswith("SYMBOLON_")}
        self.environment = inherited | {"SYMBOLON_HTTP__PLAIN": "true"}

    def launch(self, binary: Path, *more: str) -> None:
        with (self.home / "log").open("ab") as log:
            self.process = subprocess.Popen([binary, "serve", "--config", self.home / "symbolon.toml", *more], stderr=log, env=self.environment)

    def start(self, binary: Path, *more: str) -> None:
        self.launch(binary, *more)
        until(f"{self.name} is ready", self.is_ready)

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait(PATIENCE_S)
            self.process = None

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def is_ready(self) -> bool:
        assert self.process and self.process.poll() is None, f"{self.name} ended: {(self.home / 'log').read_text()[-2000:]}"
        try:
            return Caller().ask(f"{self.url}/readyz")[0] == 200
        except OSError:
            return False

    def run(self, binary: Path, *arguments: str, typed: str = "") -> str:
        """A command of the operator on the machine of this node."""
        command: list[str | Path] = [binary, "--config", self.home / "symbolon.toml", *arguments]
        done = subprocess.run(command, check=False, input=typed, capture_output=True, text=True, timeout=4 * PATIENCE_S, env=self.environment)
        assert done.returncode == 0, f"{' '.join(arguments)} on {self.name}: {done.stdout[-2000:]}{done.stderr[-2000:]}"
        return done.stdout

    def command(self, *arguments: str, typed: str = "") -> Any:
        """Runs a command of the binary under test with `--json`, and returns the parsed output."""
        return json.loads(self.run(SYMBOLON, "--json", *arguments, typed=typed).strip() or "null")


def fake_clock(file: Path) -> dict[str, str]:
    """The environment of a process whose wall clock `shift_clock` controls through this file. Requires faketime."""
    shift_clock(file, 0)
    library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True).strip()
    flags = dict.fromkeys(["FAKETIME_NO_CACHE", "FAKETIME_DONT_FAKE_MONOTONIC", "NO_FAKE_STAT"], "1")
    return {"LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": str(file)} | flags


def shift_clock(file: Path, offset_s: int) -> None:
    draft = file.with_suffix(".next")
    draft.write_text(f"{offset_s:+d}\n")
    draft.replace(file)


def form_cluster(nodes: list[Node], binary: Path, issuer: str = "") -> None:
    """Creates and starts the nodes. The issuer URL defaults to the first node's address."""
    first, *others = nodes
    for node in nodes:
        listen = ["--listen", f"127.0.0.1:{node.port}", "--issuer", issuer or first.url]
        subprocess.run([binary, "init", node.home, *listen], check=True, capture_output=True, env=node.environment)
    first.start(binary)
    for node in others:
        invitation = re.search(r"(?:http://)?127\.0\.0\.1:\d+/\S+", first.run(binary, "cluster", "invite"))
        assert invitation, "no invitation was printed"
        node.start(binary, "--join", invitation[0])


@contextmanager
def cluster(size: int = 1, env: dict[str, str] | None = None, issuer: str = "") -> Iterator[list[Node]]:
    """Runs a cluster of the binary under test in a temporary directory. `env` sets options on every node."""
    with tempfile.TemporaryDirectory(prefix="symbolon-e2e-") as top, ExitStack() as running:
        nodes = [Node(Path(top), f"n{number + 1}") for number in range(size)]
        for node in nodes:
            node.environment |= env or {}
            running.callback(node.stop)
        form_cluster(nodes, SYMBOLON, issuer)
        yield nodes
