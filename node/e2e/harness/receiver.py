"""A service on loopback that accepts a node's webhook messages and provisioning requests."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


class Receiver(ThreadingHTTPServer):
    """Stores each posted document in a list for its path, and serves the lists as SCIM does. Updates are ignored."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.documents: dict[str, list[dict[str, Any]]] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def has_received(self, path: str, text: str) -> bool:
        return json.dumps(text) in json.dumps(self.documents.get(path, []))


class Handler(BaseHTTPRequestHandler):
    server: Receiver

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        found = [] if "filter=" in query else self.server.documents.get(path, [])
        self.respond(200, {"totalResults": len(found), "Resources": found})

    def do_POST(self) -> None:
        documents = self.server.documents.setdefault(self.path, [])
        document = self.read_body()
        document.setdefault("id", document.get("externalId"))
        documents.append(document)
        self.respond(201, document)

    def do_PATCH(self) -> None:
        self.respond(200, self.read_body())

    def read_body(self) -> dict[str, Any]:
        return dict(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def respond(self, status: int, document: dict[str, Any]) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/scim+json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass
