"""A mock of a node that returns 503, for the suites that test proxy configurations."""

import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

# The slowest configuration needs three failed health checks, two seconds apart.
DETECTION_S = 8
# Longer than the time for which nginx skips a node that has failed.
OBSERVATION_S = 12
TIMEOUT_S = 30


class UnreadyNode(ThreadingHTTPServer):
    """Returns 503 for every request, except for /readyz while `reports_ready` is set."""

    def __init__(self, port: int, tls: Path, expects_proxy_header: bool) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.expects_proxy_header, self.reports_ready, self.refused = expects_proxy_header, True, 0
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(tls / "server.pem", tls / "server.key")

    def finish_request(self, request: Any, client_address: Any) -> None:
        # Health checks may close their connections with a reset.
        with suppress(OSError):
            if self.expects_proxy_header:
                header = request.recv(16, socket.MSG_WAITALL)
                request.recv(int.from_bytes(header[14:], "big"), socket.MSG_WAITALL)
            with self.context.wrap_socket(request, server_side=True) as secure:
                super().finish_request(secure, client_address)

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


class Handler(BaseHTTPRequestHandler):
    server: UnreadyNode

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers["content-length"] or 0))
        is_health_check = self.path == "/readyz"
        self.server.refused += not is_health_check
        self.send_response(200 if is_health_check and self.server.reports_ready else 503)
        self.send_header("Content-Length", "0")
        self.send_header("Connection", "close")
        self.end_headers()

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def unready_node(port: int, tls: Path, expects_proxy_header: bool = False) -> Iterator[UnreadyNode]:
    """Runs the mock with the certificate in a node's `tls` directory."""
    with UnreadyNode(port, tls, expects_proxy_header) as node:
        threading.Thread(target=node.serve_forever, daemon=True).start()
        try:
            yield node
        finally:
            node.shutdown()
