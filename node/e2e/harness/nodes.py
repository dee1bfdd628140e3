"""Real nodes on loopback, and faults of their clocks and disks."""

import errno
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.client import HTTPException
from pathlib import Path
from typing import Any

from . import PATIENCE_S, SYMBOLON
from .checks import until
from .network import free_port
from .web import Endpoint, Reply, trusting


class Node:
    """One node, with plain HTTP unless `tls` is set. Methods that accept another binary than the node's own serve upgrades."""

    def __init__(self, top: Path, name: str, tls: bool = False, binary: Path = SYMBOLON, port: int = 0) -> None:
        self.name, self.home, self.port, self.binary = name, top / name, port or free_port(), binary
        self.config, self.log = self.home / "symbolon.toml", self.home / "log"
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.http = Endpoint(self.port, trusting(None) if tls else None)
        self.process: subprocess.Popen[bytes] | None = None
        inherited = {key: value for key, value in os.environ.items() if not key.startswith("SYMBOLON_")}
        self.environment = inherited | ({} if tls else {"SYMBOLON_HTTP__PLAIN": "true"})

    def init(self, *flags: str | Path, toml: str = "") -> Any:
        """Creates the node's directory, and appends `toml` to its configuration. Returns the output, such as the admin's `password`."""
        created = self.execute(self.binary, "--json", "init", self.home, "--listen", f"127.0.0.1:{self.port}", *flags)
        with self.config.open("a") as config:
            config.write(toml)
        return json.loads(created)

    def spawn(self, *command: str | Path) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment)

    def launch(self, binary: Path | None = None, *more: str) -> None:
        self.spawn(binary or self.binary, "serve", "--config", self.config, *more)

    def start(self, binary: Path | None = None, *more: str) -> None:
        self.launch(binary, *more)
        until(f"{self.name} is ready", self.is_ready)

    def send_signal(self, number: signal.Signals) -> None:
        assert self.process, f"{self.name} is not running"
        self.process.send_signal(number)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Fails if the process outlasts the signal by a minute, but does not leave it running."""
        if process := self.process:
            self.process = None
            process.send_signal(how)
            try:
                process.wait(PATIENCE_S)
            finally:
                process.kill()

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def is_ready(self) -> bool:
        assert self.process and self.process.poll() is None, f"{self.name} ended: {self.log.read_text()[-2000:]}"
        try:
            return self.http.request("/readyz").status == 200
        except (OSError, HTTPException):
            return False

    def reported(self, kind: str) -> list[str]:
        """The names of the `reasons` or `alarms` in /readyz."""
        return [entry["name"] for entry in self.http.request("/readyz").json()[kind]]

    def log_in(self, user: str, password: str) -> Reply:
        return self.http.request("/api/auth/login", {"username": user, "password": password})

    def execute(self, *command: str | Path, typed: str = "") -> str:
        """Runs a program in this node's environment, and returns its output."""
        done = subprocess.run(command, check=False, input=typed, capture_output=True, text=True, timeout=4 * PATIENCE_S, env=self.environment)
        assert done.returncode == 0, f"{' '.join(map(str, command[1:]))} on {self.name}: {done.stdout[-2000:]}{done.stderr[-2000:]}"
        return done.stdout

    def run(self, binary: Path, *arguments: str | Path, typed: str = "") -> str:
        """A command of the operator on the machine of this node."""
        return self.execute(binary, "--config", self.config, *arguments, typed=typed)

    def command(self, *arguments: str | Path, typed: str = "") -> Any:
        """Runs a command of the node's binary with `--json`, and returns the parsed output."""
        return json.loads(self.execute(self.binary, "--config", self.config, "--json", *arguments, typed=typed).strip() or "null")

    def change(self, *arguments: str, typed: str = "") -> Any:
        """Runs a command, and waits until its change is replicated to all nodes."""
        return self.command(*arguments, "--wait", "all", "--timeout", "60", typed=typed)

    def invitation(self) -> str:
        return str(self.command("node", "invite")["invitation"])


def fake_clock(file: Path, offset_s: int = 0) -> dict[str, str]:
    """The environment of a process whose wall clock `shift_clock` controls through this file. Requires faketime."""
    shift_clock(file, offset_s)
    library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True).strip()
    flags = dict.fromkeys(["FAKETIME_NO_CACHE", "FAKETIME_DONT_FAKE_MONOTONIC", "NO_FAKE_STAT"], "1")
    return {"LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": str(file)} | flags


def shift_clock(file: Path, offset_s: int) -> None:
    draft = file.with_suffix(".next")
    draft.write_text(f"{offset_s:+d}\n")
    draft.replace(file)


@contextmanager
def small_disk(directory: Path, size_mb: int) -> Iterator[None]:
    """Mounts an empty file system at this directory. Requires root, or a mount namespace."""
    directory.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size_mb}m,mode=700", "tmpfs", directory], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True)


def fill_disk(disk: Path) -> Path:
    """Uses up the free space of a small disk, and returns the file that occupies it."""
    assert disk.is_mount(), f"{disk} is not a file system of its own"
    filler = disk / "filler"
    try:
        filler.write_bytes(bytes(shutil.disk_usage(disk).total))
    except OSError as error:
        assert error.errno == errno.ENOSPC, error
    return filler


def form_cluster(nodes: list[Node], binary: Path, issuer: str = "") -> None:
    """Creates and starts the nodes. The issuer URL defaults to the first node's address."""
    first, *others = nodes
    for node in nodes:
        listen = ["--listen", f"127.0.0.1:{node.port}", "--issuer", issuer or first.url]
        subprocess.run([binary, "init", node.home, *listen], check=True, capture_output=True, env=node.environment)
    first.start(binary)
    for node in others:
        invitation = re.search(r"(?:http://)?127\.0\.0\.1:\d+/\S+", first.run(binary, "node", "invite"))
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
