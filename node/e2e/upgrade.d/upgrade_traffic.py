"""Clients that run in the background of a case: token requests, and `symbolon check loop`."""

import itertools
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from http.client import HTTPException
from typing import Any

from harness import PATIENCE_S
from harness.checks import until
from harness.nodes import Node
from upgrade_data import Apps
from upgrade_hosts import Cluster

PAUSE_S = 0.2
# A request fails if no node has answered it within this time.
DEADLINE_S = 5


class RetryingClient:
    """Sends each request to the next node, and tries another only after a connection error or 503, as a load balancer does."""

    def __init__(self, cluster: Cluster, apps: Apps) -> None:
        self.apps = apps
        self.hosts = cluster.hosts
        self.requests = 0
        self.retries = 0
        self.longest_s = 0.0

    def run(self, is_over: threading.Event) -> None:
        for turn in itertools.count():
            token = self.send(turn, self.apps.request_token)["access_token"]
            assert self.send(turn + 1, lambda node: self.apps.introspect(node, token))["active"], "a node rejected another's token"
            if is_over.wait(PAUSE_S):
                return

    def send(self, turn: int, request: Callable[[Node], tuple[int, Any]]) -> Any:
        self.requests += 1
        started = time.monotonic()
        while True:
            host = self.hosts[turn % len(self.hosts)]
            status, body = 503, None
            with suppress(OSError, HTTPException):
                status, body = request(host)

            elapsed_s = time.monotonic() - started
            self.longest_s = max(self.longest_s, elapsed_s)
            assert elapsed_s <= DEADLINE_S, f"no node answered a request within {DEADLINE_S} s; the last was {host.name}: {body}"
            if status != 503:
                assert status == 200, f"{host.name} answered with {status}: {body}"
                return body

            self.retries += 1
            turn += 1
            time.sleep(0.01)


@contextmanager
def token_traffic(cluster: Cluster, apps: Apps) -> Iterator[None]:
    """Requests tokens and introspects each on another node until the block ends. No request may fail."""
    client = RetryingClient(cluster, apps)
    is_over = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(client.run, is_over)
        try:
            yield
        finally:
            is_over.set()
        running.result()
    cluster.check(f"none of {client.requests} requests failed; {client.retries} retries, and the longest took {client.longest_s * 1000:.0f} ms")


@contextmanager
def check_loop(cluster: Cluster) -> Iterator[None]:
    """Runs the installed release's `check loop` until the block ends, and then interrupts it as Ctrl-C does."""
    host = cluster.hosts[0]
    report = cluster.directory / "check-loop"
    command = [str(host.binary), "--config", str(host.config), "check", "loop", "--for", "10m", "--expect-failover"]
    with report.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output, env=host.environment) as loop:
        try:
            for other in cluster.hosts:
                until(f"{other.name} has the check's app", lambda: "check-" in other.run(other.binary, "app", "list"))
            yield
            loop.send_signal(signal.SIGINT)
            status = loop.wait(PATIENCE_S)
        finally:
            loop.kill()
    cluster.check("`check loop` passes", status == 0, report.read_text())
