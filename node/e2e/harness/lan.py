"""Machines on one Ethernet segment, which can lose power. Each is a set of namespaces on a bridge without a route out.

Call `network.isolate` first, so that nothing changes on the host. Requires root, `ip` and `nsenter`."""

import os
import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from .nodes import Node
from .processes import Program, run
from .web import Endpoint, trusting


class Service(Program):
    """A program on a host. It stays in the suite's session, because Linux assigns CPU priority by session."""

    has_own_session = False


class Lan:
    """The bridge, on which the suite has address number 1. `cleanup` powers off the hosts."""

    def __init__(self, top: Path, cleanup: ExitStack) -> None:
        self.top = top
        self.cleanup = cleanup

        self.set_names({})
        (top / "resolv.conf").write_text(f"nameserver {self.address(1)}\n")
        # Without a name server, lookups must fail at once. The default rate limit on ICMP errors makes them time out.
        Path("/proc/sys/net/ipv4/icmp_ratemask").write_text("0")

        # Without its own MAC address, a bridge changes it when a port disappears.
        commands = ["link add lan address 02:00:00:00:00:01 type bridge", f"address add {self.address(1)}/24 dev lan", "link set lan up"]
        run("ip", "-batch", "-", typed="\n".join(commands))

    @staticmethod
    def address(number: int) -> str:
        return f"192.0.2.{number}"

    def set_names(self, addresses: dict[str, str]) -> None:
        """Replaces /etc/hosts on every host. The suite's own process does not see these names."""
        lines = [f"{address} {name}\n" for name, address in addresses.items()]
        (self.top / "hosts").write_text("".join(["127.0.0.1 localhost\n", *lines]))


class Host:
    """A machine with the interface eth0. Its port on the bridge has the machine's name. All hosts share the file system."""

    def __init__(self, lan: Lan, name: str, number: int) -> None:
        self.lan = lan
        self.name = name
        self.address = lan.address(number)
        self.mac_address = f"02:00:00:00:00:{number:02x}"
        self.directory = lan.top / name
        self.directory.mkdir()

        self.on_boot: list[Callable[[], object]] = []
        self.services: list[Service] = []
        self.owner: subprocess.Popen[bytes] | None = None
        lan.cleanup.callback(self.power_off)
        self.power_on()

    @property
    def enter(self) -> list[str]:
        """The prefix of a command that runs on this machine. It changes with each boot."""
        assert self.owner, f"{self.name} is powered off"
        return ["nsenter", "--net", "--mount", "--uts", f"--target={self.owner.pid}", "env", f"--chdir={self.directory}"]

    def power_on(self) -> None:
        """Boots with a new network stack and an empty /run, and starts the enabled services."""
        # The namespaces exist as long as this process does, which ends with its standard input.
        script = """
            hostname "$1"
            mount --bind "$2/hosts" /etc/hosts
            mount -t tmpfs -o mode=755 tmpfs /run
            # With systemd-resolved, this file is a link into /run.
            [ -e /etc/resolv.conf ] || install -D /dev/null "$(readlink -m /etc/resolv.conf)"
            mount --bind "$2/resolv.conf" /etc/resolv.conf
            echo booted
            exec cat
        """
        command = ["unshare", "--net", "--mount", "--uts", "sh", "-ec", script, "sh", self.name, str(self.lan.top)]
        self.owner = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.owner.stdout and self.owner.stdout.readline(), f"cannot create the namespaces of {self.name}"

        run("ip", "link", "add", "name", self.name, "up", "master", "lan", "type", "veth", "peer", "eth0", "netns", str(self.owner.pid))
        # A link-local IPv6 address would appear seconds later, and Chromium drops its connections when addresses change.
        interface = f"link set eth0 address {self.mac_address} addrgenmode none"
        self.run("ip", "-batch", "-", typed="\n".join(["link set lo up", interface, f"address add {self.address}/24 dev eth0", "link set eth0 up"]))

        for start in self.on_boot:
            start()

    def power_off(self) -> None:
        """Unplugs the machine before it kills the processes, so that no reset or other packet announces the failure."""
        if not self.owner:
            return

        self.unplug()
        while self.services:
            self.services.pop().kill()

        run("ip", "link", "delete", "dev", self.name)
        self.owner.communicate()
        self.owner = None

    def unplug(self) -> None:
        run("ip", "link", "set", "dev", self.name, "down")

    def reconnect(self) -> None:
        run("ip", "link", "set", "dev", self.name, "up")

    def run(self, *command: str | Path, env: dict[str, str] | None = None, typed: str = "") -> str:
        return run(*self.enter, *command, env=env, typed=typed)

    def start(self, name: str, *command: str | Path, env: dict[str, str] | None = None) -> Service:
        """Runs a program until the power fails. Its output goes to NAME.log in the machine's directory."""
        self.services.append(Service(self.directory / f"{name}.log", [*self.enter, *command], env))
        return self.services[-1]

    def enable(self, name: str, *command: str | Path, env: dict[str, str] | None = None) -> None:
        """Starts a program now, and after each boot."""
        self.on_boot.append(lambda: self.start(name, *command, env=env))
        self.on_boot[-1]()

    def has_address(self, address: str) -> bool:
        return self.owner is not None and f" {address}/" in self.run("ip", "-brief", "address")


class Member(Node):
    """A node with TLS on a host. It starts again after each boot, and drains as in the packages."""

    def __init__(self, host: Host, port: int) -> None:
        super().__init__(host.directory, host.name, tls=True, port=port)
        self.host = host
        self.url = f"https://{host.address}" + ("" if port == 443 else f":{port}")
        self.http = Endpoint(port, trusting(None), address=host.address)
        self.log = host.directory / "symbolon.log"
        self.environment["SYMBOLON_HTTP__DRAIN_S"] = "5"
        host.on_boot.append(self.launch)

    def create(self, *flags: str) -> None:
        """Initializes and starts the node. The flags include `--issuer` or `--join`."""
        self.execute(self.binary, "init", self.home, "--listen", f"0.0.0.0:{self.port}", "--address", self.url, *flags)
        self.start()

    def spawn(self, *command: str | Path) -> None:
        # A service inherits the suite's environment, but the node must not take variables of the test run for options.
        unset = [f"--unset={name}" for name in os.environ if name not in self.environment]
        self.process = self.host.start("symbolon", *unset, *command, env=self.environment).process

    def execute(self, *command: str | Path, typed: str = "") -> str:
        return super().execute(*self.host.enter, *command, typed=typed)
