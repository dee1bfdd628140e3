"""Nodes on separate machines, which are network namespaces. The suite's own namespace routes between them.

Call `network.isolate` first, so that nothing changes on the host. Requires `ip`, `nft` and `nsenter`."""

import http.client
import os
import subprocess
from contextlib import ExitStack
from pathlib import Path

from .checks import until
from .nodes import Node
from .processes import run
from .web import REQUEST_S, trusting

PORT = 8443
# The router drops the packets, so the sender's kernel gets no error. The suite's own requests are not forwarded, and pass.
FIREWALL = """
table ip faults {
    set isolated { type ipv4_addr; }
    chain forward {
        type filter hook forward priority 0;
        ip saddr @isolated drop
        ip daddr @isolated drop
    }
}
"""


def start_router() -> None:
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
    run("nft", "-f", "-", typed=FIREWALL)


class Machine(Node):
    """A node with TLS in its own network namespace. `number` is unique and below 256. `cleanup` stops its processes."""

    def __init__(self, top: Path, number: int, cleanup: ExitStack) -> None:
        super().__init__(top, f"n{number}", tls=True, port=PORT)
        self.address = f"10.77.{number}.2"
        self.url = f"https://{self.address}:{PORT}"

        # The namespace exists as long as this process does, which ends with its standard input.
        owner = cleanup.enter_context(subprocess.Popen(["unshare", "-n", "cat"], stdin=subprocess.PIPE))
        cleanup.callback(self.kill)
        self.proc = Path(f"/proc/{owner.pid}")
        self.enter = ["nsenter", f"--net={self.proc}/ns/net"]
        until("the namespace exists", lambda: os.readlink(self.proc / "ns/net") != os.readlink("/proc/self/ns/net"))

        gateway = f"10.77.{number}.1"
        outside = [f"link add {self.name} type veth peer name eth0 netns {owner.pid}", f"address add {gateway}/24 dev {self.name}", f"link set {self.name} up"]
        inside = ["link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up", f"route add default via {gateway}"]
        run("ip", "-batch", "-", typed="\n".join(outside))
        run(*self.enter, "ip", "-batch", "-", typed="\n".join(inside))

    def spawn(self, *command: str | Path) -> None:
        super().spawn(*self.enter, *command)

    def execute(self, *command: str | Path, typed: str = "") -> str:
        return super().execute(*self.enter, *command, typed=typed)

    def connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(self.address, PORT, timeout=REQUEST_S, context=trusting(None))

    def is_ready(self) -> bool:
        assert self.process and self.process.poll() is None, f"{self.name} ended: {self.log.read_text()[-2000:]}"
        connection = self.connect()
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def isolate(self) -> None:
        """Silently drops all packets between this machine and the others."""
        run("nft", f"add element ip faults isolated {{ {self.address} }}")

    def reconnect(self) -> None:
        run("nft", f"delete element ip faults isolated {{ {self.address} }}")

    def bytes_sent(self) -> int:
        """The bytes that this machine has sent, including all headers."""
        counters = (self.proc / "net/dev").read_text().split("eth0:")[1].split()
        return int(counters[8])
