"""Two nodes behind a TCP load balancer, for apps that are tested with either node killed."""

import itertools
import shutil
import socket
import socketserver
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Self

from bench import PATIENCE_S, Program, Server, free_port, until
from harness.network import relay
from harness.nodes import fake_clock
from harness.processes import run

NAMES = ("n1", "n2")


class Balancer(socketserver.ThreadingTCPServer):
    """Passes each connection to the next node that accepts it."""

    daemon_threads = True

    def __init__(self, ports: list[int]):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.orders = itertools.cycle([ports, ports[::-1]])
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: object, client_address: object) -> None:
        assert isinstance(request, socket.socket)
        for port in next(self.orders):
            try:
                node = socket.create_connection(("127.0.0.1", port))
            except ConnectionRefusedError:
                continue
            with node, suppress(OSError):
                relay(request, node)
            return


class Pair(Server):
    """A cluster of two whose issuer URL is the load balancer's address."""

    def __enter__(self) -> Self:
        self.home.mkdir(parents=True, exist_ok=True)
        self.folder = Path(tempfile.mkdtemp(prefix="pair-", dir=self.home))
        self.ports = {name: free_port() for name in NAMES}
        self.programs: dict[str, Program] = {}
        self.clock_file = self.folder / "clock"
        self.skipped_days = 0
        self.balancer = Balancer(list(self.ports.values()))
        self.issuer = f"https://127.0.0.1:{self.balancer.server_address[1]}"
        self.node, self.ca = self.folder / "n1", self.folder / "n1/tls/ca.pem"
        try:
            self.init("n1", "--issuer", self.issuer)
            self.init("n2", "--join", self.command("node", "invite")["invitation"])
            self.add_person()
            # A node makes its RSA key in the background, and some apps accept no other signature.
            until(lambda: self.active_rsa_keys() == len(NAMES), self.programs["n2"].said)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for program in self.programs.values():
            program.end()
        self.balancer.shutdown()
        self.balancer.server_close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def init(self, name: str, *arguments: str) -> None:
        run(self.symbolon, "init", self.folder / name, "--name", name, "--listen", f"127.0.0.1:{self.ports[name]}", *arguments)
        self.serve(name)

    def serve(self, *names: str) -> None:
        for name in names:
            serve: list[str | Path] = [self.symbolon, "serve", "--config", self.folder / name / "symbolon.toml"]
            self.programs[name] = Program(self.folder / f"{name}.log", serve, self.clock)
        for name in names:
            self.programs[name].answers(f"https://127.0.0.1:{self.ports[name]}/readyz", PATIENCE_S)

    def skip_days(self, days: int) -> None:
        """Restarts both nodes this much later. An app can read the offset from `clock_file`."""
        for program in self.programs.values():
            program.end()
        self.skipped_days += days
        self.clock = fake_clock(self.clock_file, self.skipped_days * 24 * 3600)
        self.serve(*NAMES)
        until(lambda: self.active_rsa_keys() == len(NAMES), self.programs["n2"].said)

    def active_rsa_keys(self) -> int:
        return sum(key["alg"] == "RS256" and key["stage"] == "active" for key in self.command("key", "list"))

    @contextmanager
    def killed(self, name: str) -> Iterator[None]:
        """Kills a node with SIGKILL, and restarts it afterwards. Commands go to the other node."""
        self.node = self.folder / next(other for other in NAMES if other != name)
        self.programs[name].process.kill()
        self.programs[name].process.wait()
        try:
            yield
        except Exception as error:
            raise AssertionError(f"with {name} killed: {error}") from error
        self.serve(name)
