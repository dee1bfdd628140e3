"""What lies between nodes, and between people and nodes: plain TCP on loopback, which can be cut."""

import contextlib
import re
import socket
import socketserver
import threading
from urllib.parse import urlsplit

# Each request between nodes names the one that sends it.
SENDER = re.compile(rb"\r\nx-symbolon-node-id: *(\w+)", re.IGNORECASE)


class Wire(socketserver.ThreadingTCPServer):
    """An address that leads to one node at a time."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Call)
        self.origin, self.port = f"http://localhost:{self.server_address[1]}", None
        self.is_cut, self.unheard, self.open = False, set(), set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def lead_to(self, origin):
        self.port = urlsplit(origin).port
        self.hang_up()

    def hang_up(self):
        """Ends all calls that are under way; new ones may follow."""
        for line in list(self.open):
            with contextlib.suppress(OSError):
                line.shutdown(socket.SHUT_RDWR)

    def handle_error(self, *_):
        """Calls that were cut end with an error."""


class Call(socketserver.BaseRequestHandler):
    """One connection, which belongs to whoever sent its first request."""

    def handle(self):
        wire, caller = self.server, self.request
        first = caller.recv(65536)
        while b"\r\n\r\n" not in first and (more := caller.recv(65536)):
            first += more
        sender = SENDER.search(first)
        if wire.is_cut or sender and sender[1].decode() in wire.unheard:
            return
        with socket.create_connection(("127.0.0.1", wire.port)) as node:
            wire.open |= {caller, node}
            node.sendall(first)
            threading.Thread(target=carry, args=(node, caller), daemon=True).start()
            carry(caller, node)
            wire.open -= {caller, node}


def carry(source, target):
    """Passes on what comes, until one side hangs up."""
    with contextlib.suppress(OSError):
        while part := source.recv(65536):
            target.sendall(part)
    for line in (source, target):
        with contextlib.suppress(OSError):
            line.shutdown(socket.SHUT_RDWR)


def part(node, others):
    """From now on this node cannot hear the others, nor they it. Each has its `wire` and its `id`."""
    node.wire.is_cut = True
    for other in others:
        other.wire.unheard.add(node.id)
    for one in (node, *others):
        one.wire.hang_up()


def heal(nodes):
    """All of them hear each other again."""
    for node in nodes:
        node.wire.is_cut = False
        node.wire.unheard.clear()
