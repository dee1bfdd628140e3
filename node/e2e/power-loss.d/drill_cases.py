"""Runs `symbolon check failover` against setups that survive a power loss, and setups that only appear to.

  drill            a floating address: one drill on each member, the first with an operator who cuts the power
  drill-firewall   a floating address, with host firewalls that drop VRRP or clients
  drill-remote     a load balancer: one scripted drill from another machine, with an API token
  drill-failures   an unresolvable issuer, a lone proxy on a member, a port forward, and outages that prove nothing
  drill-dns        DNS records, with healthy, unready and dead nodes"""

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any

from failover_setups import FLOATING_ADDRESS, ISSUER, ISSUER_HOST, Balancer, Cluster, DnsRecords, FloatingAddress, enable_proxy
from harness.checks import check, until
from harness.lan import Host, Lan, Member

VERIFIED, FAILED, INCOMPLETE = 0, 1, 4
SET_LINK = f'nsenter --net --target={os.getpid()} ip link set dev "$NODE_NAME"'
SCRIPTED = ["--unplug-command", f"{SET_LINK} down", "--reconnect-command", f"{SET_LINK} up"]


class Drill:
    """A running drill. `program` is the command up to `check`."""

    def __init__(self, host: Host, program: list[str], *flags: str) -> None:
        command = [*host.enter, *program, "--json", "check", "failover", "--for", "3s", *flags]
        self.log = host.directory / "drill.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, env={"PATH": os.environ["PATH"]})
        host.lan.cleanup.callback(self.process.kill)

    def wait_for(self, text: str) -> None:
        until(f"the drill prints {text!r}", lambda: self.process.poll() is not None or text in self.log.read_text(), 120)
        assert text in self.log.read_text(), self.log.read_text()

    def expect(self, what: str, code: int, problem: str = "") -> Any:
        report = json.loads(self.process.communicate(timeout=300)[0])
        check(what, self.process.returncode == code and problem in (report["problem"] or ""), self.log.read_text())
        return report


def drill_on(member: Member, *flags: str) -> Drill:
    return Drill(member.host, [str(member.binary), "--config", str(member.config)], *flags)


def floating_address(lan: Lan) -> None:
    cluster = FloatingAddress(lan, 2)
    active = cluster.active()
    (standby,) = (member for member in cluster.members if member is not active)

    drill = drill_on(standby)
    drill.wait_for(f"Unplug {active.name}")
    # Requests that the machine has acknowledged, but will never answer, must not fail the drill.
    active.send_signal(signal.SIGSTOP)
    time.sleep(0.3)
    active.host.power_off()
    drill.wait_for(f"Reconnect {active.name}")
    active.host.power_on()
    report = drill.expect("a member tests the other machine", INCOMPLETE)
    check("its own machine remains", report["remaining"] == [standby.name], report)
    check("the gap includes the address's move", report["machines"][0]["gap_ms"] > 300, report)

    drill_on(active, *SCRIPTED).expect("a drill on the other member verifies failover", VERIFIED)

    owner = cluster.active()
    report = drill_on(owner, *SCRIPTED).expect("a repeated drill without a takeover confirms nothing", INCOMPLETE)
    check("the active machine remains", report["remaining"] == [owner.name], report)

    Member(Host(lan, "m3", 13), 443).create("--join", owner.invitation())
    report = drill_on(owner, *SCRIPTED).expect("the same applies after a join", INCOMPLETE)
    check("the active machine still remains", report["remaining"] == [owner.name], report)


def firewall(lan: Lan) -> None:
    cluster = FloatingAddress(lan, 2)
    hosts = [member.host for member in cluster.members]
    active = cluster.active()
    (standby,) = (member for member in cluster.members if member is not active)

    def drop(packets: str) -> None:
        chain = f"chain incoming {{ type filter hook input priority 0; iif eth0 {packets} drop; }}"
        for host in hosts:
            host.run("nft", f"add table inet firewall; delete table inet firewall; table inet firewall {{ {chain}; }}")

    drop(f"ip saddr != {{ {active.host.address}, {standby.host.address} }} tcp dport 443")
    drill_on(standby, *SCRIPTED).expect("a firewall that admits only members fails", FAILED, "from the floating address")

    drop("ip protocol 112")
    until("both machines have the address", lambda: all(host.has_address(FLOATING_ADDRESS) for host in hosts))
    report = drill_on(active, *SCRIPTED).expect("a firewall that drops VRRP fails", FAILED, "from the floating address")
    check("no machine was unplugged", "machines" not in report, report)

    # Like a container, this hides from the drill that its machine has the issuer's address.
    alias = lan.address(20)
    lan.set_names({ISSUER_HOST: alias})
    translation = f"type nat hook output priority -100; ip daddr {alias} dnat to {FLOATING_ADDRESS}"
    for member in cluster.members:
        member.host.run("nft", f"table ip container {{ chain outgoing {{ {translation}; }}; }}")
        until(f"{member.name} has the address", lambda: member.host.has_address(FLOATING_ADDRESS))
        report = drill_on(member, *SCRIPTED).expect(f"a drill on {member.name} without a takeover verifies nothing", INCOMPLETE)
    check("both machines have passed", report["remaining"] == [], report)


def remote(lan: Lan) -> None:
    cluster = Balancer(lan, "haproxy")
    first = cluster.members[0]
    token = first.change("token", "create", "drill", "--role", "admin", "--owner", "admin")["token"]
    program = [f"SYMBOLON_TOKEN={token}", f"SYMBOLON_CA={cluster.ca_file}", str(first.binary), "--url", ISSUER]
    laptop = Host(lan, "laptop", 100)

    report = Drill(laptop, program, *SCRIPTED).expect("one drill from another machine verifies failover", VERIFIED)
    check("it tests both machines", len(report["machines"]) == 2, report)

    drill = Drill(laptop, program, "--longest-gap", "3s")
    drill.wait_for("Unplug")
    laptop.unplug()
    drill.expect("the drill's own outage proves nothing", FAILED, "lost its connection")


def failures(lan: Lan) -> None:
    cluster = Cluster(lan, 2, 8443)
    first, second = cluster.members
    drill_on(first).expect("an unresolvable issuer fails", FAILED, "cannot resolve")

    enable_proxy(first.host, first, "haproxy")
    cluster.wait_for_issuer(first.host.address)
    lan.set_names({ISSUER_HOST: first.host.address})
    for member in cluster.members:
        drill_on(member).expect(f"a lone proxy on m1 fails from {member.name}", FAILED, "depends on m1")
    lan.set_names({ISSUER_HOST: "127.0.0.1"})
    drill_on(first).expect("a local shortcut to the proxy fails", FAILED, "127.0.0.1")

    router = Host(lan, "router", 2)
    forward = router.directory / "forward.conf"
    forward.write_text(f"listen forward\n  mode tcp\n  bind :443\n  server m1 {first.host.address}:443\n")
    router.start("forward", "haproxy", "-db", "-f", forward)
    cluster.wait_for_issuer(router.address)
    lan.set_names({ISSUER_HOST: router.address})
    drill_on(first, *SCRIPTED).expect("a port forward to m1 is not verified from m1", INCOMPLETE)
    drill_on(second, *SCRIPTED, "--longest-gap", "5s").expect("it fails from m2", FAILED, "depends on m1")

    inconclusive_outages(cluster)


def inconclusive_outages(cluster: Cluster) -> None:
    first, second = cluster.members
    for command, problem in [("true", "did not go down"), ("false", "`false` failed")]:
        flags = ["--unplug-command", command, "--reconnect-command", "true", "--timeout", "5s"]
        drill_on(first, *flags).expect(f"the unplug command `{command}` proves nothing", FAILED, problem)

    drill = drill_on(first, *SCRIPTED)
    drill.wait_for("m2 is down")
    drill.process.send_signal(signal.SIGINT)
    drill.expect("Ctrl-C ends the drill", FAILED, "interrupted")
    until("the interrupted drill has reconnected m2", second.is_ready)

    drill = drill_on(first)
    drill.wait_for("Unplug m2")
    second.kill()
    drill.expect("a stopped process is not a power loss", FAILED, "refuses connections")

    drill = drill_on(first, *SCRIPTED, "--timeout", "2s")
    drill.expect("nothing is unplugged while a node is down", FAILED, "ready and in sync")


def dns_records(lan: Lan) -> None:
    cluster = DnsRecords(lan)
    first, second = cluster.members
    drill_on(second).expect("DNS records fail with healthy nodes", FAILED, "own address")

    cluster.disks[first].full_file.touch()
    second.command("group", "add", "staff")
    until("m1 is unready after a failed write", lambda: not first.is_ready())
    drill_on(second).expect("they fail with an unready node", FAILED, "own address")

    first.host.power_off()
    drill_on(second).expect("they fail with a dead node", FAILED, "own address")


CASES: dict[str, Callable[[Lan], None]] = {
    "drill": floating_address,
    "drill-firewall": firewall,
    "drill-remote": remote,
    "drill-failures": failures,
    "drill-dns": dns_records,
}
