"""A service on loopback that accepts a node's webhook messages and provisioning requests."""

import json
from typing import Any

from .web import Handler, Server


class Receiver(Server):
    """Stores each posted document in a list for its path, and serves the lists as SCIM does. Updates are ignored."""

    def __init__(self) -> None:
        self.documents: dict[str, list[dict[str, Any]]] = {}
        super().__init__(DocumentHandler)

    def has_received(self, path: str, text: str) -> bool:
        return json.dumps(text) in json.dumps(self.documents.get(path, []))


class DocumentHandler(Handler):
    server: Receiver

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        found = [] if "filter=" in query else self.server.documents.get(path, [])
        self.send_document(200, {"totalResults": len(found), "Resources": found})

    def do_POST(self) -> None:
        document = json.loads(self.read_body())
        document.setdefault("id", document.get("externalId"))
        self.server.documents.setdefault(self.path, []).append(document)
        self.send_document(201, document)

    def do_PATCH(self) -> None:
        self.send_document(200, json.loads(self.read_body()))

    def send_document(self, status: int, document: dict[str, Any]) -> None:
        self.respond(status, [("Content-Type", "application/scim+json")], json.dumps(document).encode())
