"""Nodes that run the commands of docs/operate/upgrade.md, as a host with the Debian package does."""

import re
import shlex
import subprocess
import time
from pathlib import Path

from harness import PATIENCE_S, ROOT, SYMBOLON
from harness.checks import check, eventually, until
from harness.guides import Step, matches, parse_blocks
from harness.nodes import Node, form_cluster

PAGE = ROOT / "docs/operate/upgrade.md"
# How long a node may need from its start until it is ready.
READY_S = 10
# Replacing the files takes time, during which `check loop` notices that the node is down.
INSTALL_S = 1


def steps(heading: str) -> list[list[Step]]:
    """The commands in each numbered step of a section."""
    section = PAGE.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [[command for block in parse_blocks(text) for command in block] for text in re.split(r"(?m)^\d+\. ", section)[1:]]


class Host(Node):
    """A node whose `binary` is that of the installed package."""

    def __init__(self, top: Path, name: str, released: Path) -> None:
        super().__init__(top, name, binary=released)
        self.released = released
        self.backup = top / f"{name}.tar"
        self.key_file = top / f"{name}.key"
        self.key_file.touch(0o600)
        self.key_file.write_text("the passphrase of the backup\n")
        self.launched_at = 0.0
        self.is_retired = False

    def launch(self, binary: Path | None = None, *more: str) -> None:
        assert not self.is_retired, "the suite was interrupted"
        self.launched_at = time.monotonic()
        super().launch(binary, *more)

    def follow(self, commands: list[Step]) -> str:
        """Runs the commands of a step, and returns the output of the last."""
        assert commands, "the step has no commands"
        output = ""
        for command, expected in commands:
            output = self.emulate(shlex.split(command))
            assert matches(expected, output), f"`{command}` on {self.name} printed:\n{output}"
        return output

    def emulate(self, command: list[str]) -> str:
        match command:
            case ["sudo", "apt", "install", "--allow-downgrades", _]:
                self.install(self.released)
                self.expect_refused_database()
            case ["sudo", "apt", "install", _]:
                self.install(SYMBOLON)
            case ["sudo", "systemctl", "stop", "symbolon"]:
                self.stop()
            case ["sudo", "systemctl", "start", "symbolon"]:
                self.launch()
            case ["tar", "-xf", _]:
                pass
            case ["sudo", unpacked, *arguments] if unpacked.endswith("/symbolon"):
                return self.run(SYMBOLON, *arguments)
            case ["sudo", "symbolon", *arguments]:
                return self.run_installed(arguments)
            case _:
                raise AssertionError(f"{PAGE.name} has a command that this suite cannot run: {shlex.join(command)}")
        return ""

    def run_installed(self, arguments: list[str]) -> str:
        """Waits where the page says to wait, and passes as flags what a terminal would prompt for."""
        match arguments:
            case ["status"]:
                self.wait_until_all_are_healthy()
            case ["status", "--check"]:
                until(f"{self.name} is ready", self.is_ready)
            case ["backup", _]:
                return self.run(self.binary, "backup", self.backup, "--key-file", self.key_file, "--force")
            case ["restore", _]:
                return self.run(self.binary, "restore", self.backup, "--key-file", self.key_file, "--force")
        return self.run(self.binary, *arguments)

    def refusal(self, binary: Path, *arguments: str) -> str:
        """Runs a command that must fail, and returns its error."""
        command: list[str | Path] = [binary, "--config", self.config, *arguments]
        done = subprocess.run(command, check=False, capture_output=True, text=True, timeout=PATIENCE_S, env=self.environment)
        assert done.returncode, f"`{shlex.join(arguments)}` succeeded on {self.name}: {done.stdout}"
        return done.stderr

    def install(self, binary: Path) -> None:
        self.stop()
        time.sleep(INSTALL_S)
        self.binary = binary
        self.launch()

    def expect_refused_database(self) -> None:
        assert self.process
        status = self.process.wait(PATIENCE_S)
        last_lines = "\n".join(self.log.read_text().splitlines()[-3:])
        assert status == 1 and "schema version" in last_lines, f"the old build exited with {status} on {self.name}: {last_lines}"
        assert not list(self.home.glob("data/*.unsound-*")), f"the old build moved the database of {self.name} aside"

    def wait_until_all_are_healthy(self) -> None:
        try:
            until("every node is Healthy", lambda: all(row["health"] == "healthy" for row in self.command("status")))
        except AssertionError as problem:
            raise AssertionError(f"{problem}\n{self.run(self.binary, 'status')}") from None

    def seconds_until_ready(self) -> float:
        """Waits until the node is ready, and returns the time since its start, which must be within the limit."""
        until(f"{self.name} is ready", self.is_ready)
        elapsed_s = time.monotonic() - self.launched_at
        assert elapsed_s <= READY_S, f"{self.name} was ready only after {elapsed_s:.1f} s"
        return elapsed_s


class Cluster:
    """The hosts of one case, which begin with the last release."""

    def __init__(self, directory: Path, size: int, released: Path) -> None:
        directory.mkdir()
        self.directory = directory
        self.released = released
        self.hosts = [Host(directory, f"n{number + 1}", released) for number in range(size)]

    def form(self) -> None:
        form_cluster(list(self.hosts), self.released)

    def stop(self) -> None:
        for host in self.hosts:
            host.is_retired = True
            host.stop()

    def check(self, what: str, passed: object = True, detail: object = "") -> None:
        check(f"{self.directory.name}: {what}", passed, detail)

    def prepare(self) -> None:
        status, backup, config_check = steps("Prepare each node")
        for host in self.hosts:
            host.follow(status + backup)
            copies = set(host.home.glob("data/*.version-*"))
            note = host.follow(config_check)
            assert "converts" in note and "downgrade needs the backups" in note, f"`config check` gives no warning: {note}"
            assert set(host.home.glob("data/*.version-*")) == copies, "`config check` converted the database"
        self.check("every node is backed up, and `config check` announces the conversion")

    def upgrade(self, host: Host) -> None:
        install, wait, _ = steps("Install the package")
        copies = set(host.home.glob("data/symbolon.db.version-2*"))
        host.follow(install)
        elapsed_s = host.seconds_until_ready()
        host.follow(wait)
        assert set(host.home.glob("data/symbolon.db.version-2*")) > copies, f"{host.name} kept no copy of its database"
        self.check(f"{host.name} is upgraded, and ready after {elapsed_s:.1f} s")

    def verify(self) -> None:
        status, sign_in, _ = steps("Verify the upgrade")
        for host in self.hosts:
            host.follow(status)
        self.hosts[0].follow(sign_in)
        self.check("every node is Healthy, and `check sign-in` passes")

    def cancel_upgrade(self, host: Host) -> None:
        restore, wait = steps("Cancel an unfinished upgrade")
        host.follow(restore + wait)
        self.check(f"the old build refuses the converted database of {host.name}, and is ready with its backup")

    def downgrade(self) -> None:
        """The last host has the newest backup."""
        install, restore, restrict, accept, _, status = steps("Downgrade")
        for step in (install, restore):
            for host in self.hosts:
                host.follow(step)

        newest = self.hosts[-1]
        if len(self.hosts) == 1:
            until(f"{newest.name} has accepted its database", newest.is_ready)
            newest.follow(restrict)
        else:
            for host in self.hosts:
                eventually(f"{host.name} waits for a confirmation", lambda: "unconfirmed" in host.reported("reasons"))
            newest.follow(restrict + accept)

        for host in self.hosts:
            host.follow(status)
        self.check("the old build refuses the converted databases, and every node is Healthy with the backups")
