"""HTTP clients and servers on loopback."""

import base64
import http.client
import http.cookiejar
import json
import socket
import ssl
import sys
import threading
import urllib.error
import urllib.request
from collections.abc import Iterable, Mapping
from contextlib import closing
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

from . import PATIENCE_S

# A request that stalls for longer fails, also during a failover.
REQUEST_S = 30


def trusting(ca: Path | None) -> ssl.SSLContext:
    """A client's TLS settings. Without a CA, certificates are not verified."""
    if ca:
        return ssl.create_default_context(cafile=ca)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        return json.loads(self.body)


@dataclass
class Endpoint:
    """A port at `address`, which uses TLS if `trust` is set. `host` is only sent, and never resolved."""

    port: int
    trust: ssl.SSLContext | None = None
    host: str = "127.0.0.1"
    source: str = "127.0.0.1"
    address: str = "127.0.0.1"

    def connect(self) -> Any:
        connection = socket.create_connection((self.address, self.port), REQUEST_S, None if self.source == "127.0.0.1" else (self.source, 0))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.trust.wrap_socket(connection, server_hostname=self.host) if self.trust else connection

    def request(self, path: str, body: bytes | Mapping[str, object] | None = None, headers: dict[str, str] | None = None, method: str = "") -> Reply:
        """Sends the path unchanged, and a mapping as JSON. The method defaults to POST if there is a body."""
        if isinstance(body, Mapping):
            body, headers = json.dumps(body).encode(), {"Content-Type": "application/json"} | (headers or {})
        with closing(http.client.HTTPConnection(self.host, self.port)) as connection:
            connection.sock = self.connect()
            connection.request(method or ("GET" if body is None else "POST"), path, body, headers or {})
            response = connection.getresponse()
            return Reply(response.status, response.headers, response.read())


class Stay(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_: object) -> None:
        return None


class Caller:
    """Stores cookies, and does not follow redirects."""

    def __init__(self, trust: ssl.SSLContext | None = None) -> None:
        # The servers are on loopback, where browsers also send Secure cookies over HTTP.
        policy = http.cookiejar.DefaultCookiePolicy(secure_protocols=("http", "https"))
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar(policy))
        self.opener = urllib.request.build_opener(Stay, cookies, urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust))

    def ask(self, address: str, form: dict[str, str] | None = None, headers: dict[str, str] | None = None, origin: bool = True) -> tuple[int, str, str]:
        """Returns the status, the body and the Location header. `origin` sends the Origin header, as a browser does."""
        parts = urlsplit(address)
        data = None if form is None else urlencode(form).encode()
        defaults = {"Origin": f"{parts.scheme}://{parts.netloc}"} if origin else {}
        request = urllib.request.Request(address, data, defaults | (headers or {}))
        try:
            answer = self.opener.open(request, timeout=PATIENCE_S)
        except urllib.error.HTTPError as refused:
            answer = refused
        with answer:
            return answer.status, answer.read().decode(), answer.headers.get("location") or ""


def basic(name: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()}


class Handler(BaseHTTPRequestHandler):
    """A request handler that logs nothing."""

    def read_body(self) -> bytes:
        return self.rfile.read(int(self.headers["content-length"] or 0))

    def respond(self, status: int, headers: Iterable[tuple[str, str]] = (), body: bytes = b"") -> None:
        self.send_response_only(status)
        for name, value in [*headers, ("Content-Length", str(len(body)))]:
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    """Serves in the background from its creation until a `with` block ends. `tls` is a node's certificate directory."""

    def __init__(self, handler: type[Handler], port: int = 0, tls: Path | None = None) -> None:
        super().__init__(("127.0.0.1", port), handler)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.context: ssl.SSLContext | None = None
        if tls:
            self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.context.load_cert_chain(tls / "server.pem", tls / "server.key")
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, client_address: Any) -> None:
        # The handshake runs in the connection's own thread, so that it blocks no other.
        if self.context:
            with self.context.wrap_socket(request, server_side=True) as secure:
                super().finish_request(secure, client_address)
        else:
            super().finish_request(request, client_address)

    def handle_error(self, request: Any, client_address: Any) -> None:
        # Proxies reset idle connections, and the suites kill clients.
        if not isinstance(sys.exception(), OSError):
            super().handle_error(request, client_address)
