"""A mock of a node that returns 503, for the suites that test proxy configurations."""

import socket
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness.web import Handler, Server

# The slowest configuration checks every five seconds.
DETECTION_S = 8
# Longer than the time for which nginx skips a node that has failed.
OBSERVATION_S = 12
TIMEOUT_S = 30


class UnreadyNode(Server):
    """Returns 503 for every request, except for /readyz while `reports_ready` is set. `tls` is a node's certificate directory."""

    def __init__(self, port: int, tls: Path, expects_proxy_header: bool = False) -> None:
        self.expects_proxy_header, self.reports_ready, self.refused = expects_proxy_header, True, 0
        super().__init__(Refusal, port, tls)

    def finish_request(self, request: Any, client_address: Any) -> None:
        if self.expects_proxy_header:
            header = request.recv(16, socket.MSG_WAITALL)
            request.recv(int.from_bytes(header[14:], "big"), socket.MSG_WAITALL)
        super().finish_request(request, client_address)

    def assert_avoided(self, is_served: Callable[[], bool]) -> None:
        """Waits until the proxy uses this node, fails its health check, and then requires that every request succeeds."""
        deadline = time.monotonic() + TIMEOUT_S
        while not self.refused:
            assert time.monotonic() < deadline, "the proxy never used the mock node"
            is_served()
            time.sleep(0.1)
        self.reports_ready = False
        time.sleep(DETECTION_S)
        outcomes, deadline = [], time.monotonic() + OBSERVATION_S
        while time.monotonic() < deadline:
            outcomes.append(is_served())
            time.sleep(0.25)
        assert all(outcomes), f"{outcomes.count(False)} of {len(outcomes)} requests failed while one node returned 503"


class Refusal(Handler):
    server: UnreadyNode

    def do_GET(self) -> None:
        self.read_body()
        is_health_check = self.path.partition("?")[0] == "/readyz"
        self.server.refused += not is_health_check
        self.respond(200 if is_health_check and self.server.reports_ready else 503, [("Connection", "close")])

    do_POST = do_GET
