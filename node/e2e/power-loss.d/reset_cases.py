"""The case for a running machine that loses the floating address.

  floating-reset  clients that reconnect while the machine resets its connections reach the survivor
"""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from failover_clients import SOURCES
from failover_setups import FLOATING_ADDRESS, FloatingAddress
from failover_trials import SETTLE_S, freeze, standby
from harness.checks import check, until
from harness.lan import Host, Lan


def reconnect_during_reset(cluster: FloatingAddress, remote: Host) -> None:
    victim = cluster.active()
    hosts = {"with a stale ARP entry": remote, "on the failed machine": victim.host, "on the survivor": standby(cluster).host}

    # Such an entry arises when two machines take the address at once, and the one that yields announces it last.
    entry = [FLOATING_ADDRESS, "dev", "eth0"]
    remote.run("ip", "neighbor", "replace", *entry, "lladdr", victim.host.mac_address)

    with freeze(victim), ThreadPoolExecutor() as pool:
        results = {name: pool.submit(host.run, "/usr/bin/python3", SOURCES / "reconnect.py", FLOATING_ADDRESS) for name, host in hosts.items()}
        until("the address moves", lambda: cluster.active() is not victim)
        time.sleep(1)
        remote.run("ip", "neighbor", "delete", *entry)

    outcomes = {name: result.result().strip() for name, result in results.items()}
    check("all clients reach the survivor", set(outcomes.values()) == {"ok"}, outcomes)
    check("the reset leaves no firewall rule", victim.host.run("nft", "list", "ruleset").strip() == "")


def floating_reset(lan: Lan) -> None:
    cluster = FloatingAddress(lan, 2)
    remote = Host(lan, "client", 100)

    for _ in range(4):
        cluster.wait_until_healthy()
        time.sleep(SETTLE_S)
        reconnect_during_reset(cluster, remote)


CASES: dict[str, Callable[[Lan], None]] = {"floating-reset": floating_reset}
