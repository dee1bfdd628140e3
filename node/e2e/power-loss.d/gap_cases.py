"""The cases that measure gaps, and their limits.

  short                                   one power loss without time limits, for .ci/run
  calibration                             the measured gap matches an outage of known length
  floating-2, floating-3                  a floating address on two or three machines
  floating-2-traefik, floating-3-traefik  the same, with Traefik on each machine
  haproxy, haproxy-tcp, nginx, caddy, traefik  a load balancer on its own machine
  haproxy-interrupted                     HAProxy ends a request that a lost machine had acknowledged
  dns                                     a DNS record for each machine, without limits
"""

import os
import signal
import socket
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass
from math import inf
from statistics import median

from failover_clients import COMMANDS, PAUSE_S, Clients
from failover_setups import ISSUER_HOST, Balancer, Cluster, DnsRecords, FloatingAddress
from failover_trials import (
    FAULTS,
    SETTLE_S,
    Observation,
    Trial,
    observe,
    power_loss,
    run_restart,
    run_trial,
    settle,
)
from harness.checks import check
from harness.lan import Lan
from harness.web import trusting

TRIALS = int(os.environ.get("TRIALS", "5"))
RESTARTS = 4 * TRIALS


@dataclass
class Limits:
    """What each client may see during one kind of fault."""

    median_gap_s: float = inf
    gap_s: float = inf
    delay_s: float = inf
    failed_http_requests: float = inf
    must_recover: bool = True


FLOATING_LIMITS = {
    "active": Limits(median_gap_s=3, gap_s=5),
    "standby": Limits(median_gap_s=3, gap_s=5),
    "cable": Limits(median_gap_s=3, gap_s=5),
    "kill": Limits(),
    "frozen": Limits(gap_s=20),
    "hung-disk": Limits(gap_s=20),
    "unready": Limits(),
    "restarts": Limits(failed_http_requests=0),
}
BALANCER_LIMITS = {
    "active": Limits(delay_s=12),
    "kill": Limits(failed_http_requests=0),
    "hung-disk": Limits(),
    "unready": Limits(),
    "restarts": Limits(failed_http_requests=0),
}
DNS_LIMITS = dict.fromkeys(["active", "kill", "unready", "restarts"], Limits(must_recover=False))


def chosen(variable: str, known: Collection[str]) -> list[str]:
    names = os.environ[variable].split(",") if variable in os.environ else list(known)
    assert set(names) <= set(known), f"{variable} has an unknown name; choose from: {', '.join(known)}"
    return names


def run_trials(cluster: Cluster, clients: Clients, fault: str) -> list[Trial]:
    if fault == "restarts":
        return [run_restart(cluster, clients, cluster.members[turn % len(cluster.members)]) for turn in range(RESTARTS)]

    # A client that waits for an interrupted request sends no new ones, so it requires another trial.
    trials: list[Trial] = []
    while any(sum(not trial[name].interrupted for trial in trials) < TRIALS for name in clients.names):
        assert len(trials) < 3 * TRIALS + 3, "most trials interrupted a request; run the suite on a less busy machine"
        if isinstance(cluster, DnsRecords):
            # Otherwise they would stay connected to the survivor of the previous trial.
            clients.restart()
        trials.append(run_trial(cluster, clients, FAULTS[fault]))
    return trials


def report(fault: str, client: str, observations: list[Observation], limits: Limits) -> bool:
    """Prints a client's results, and returns whether they are within the limits."""
    gaps = [observation.gap_s for observation in observations if fault == "restarts" or not observation.interrupted]
    requests = [request for observation in observations for request in observation.new_requests]
    interrupted = [request for observation in observations for request in observation.interrupted]
    if fault == "restarts":
        # A planned restart must also complete the requests in progress.
        requests += interrupted

    failed = [request for request in requests if not request.succeeded]
    delay_s = max(request.duration_s for request in requests)
    outages = sum(not observation.recovered for observation in observations)
    too_many_failed = client != "ldapsearch" and len(failed) > limits.failed_http_requests
    too_slow = median(gaps) > limits.median_gap_s or max(gaps) > limits.gap_s or delay_s > limits.delay_s
    passed = not (too_many_failed or too_slow or (outages and limits.must_recover))

    print(
        f"{'ok  ' if passed else 'FAIL'} {fault:9} {client:10} gap: median {median(gaps):4.1f} s, maximum {max(gaps):4.1f} s in {len(gaps)} trials;"
        f" {len(failed)} of {len(requests)} requests failed, slowest {delay_s:.1f} s"
    )
    for request in interrupted:
        print(f"       interrupted: {request.result} after {request.duration_s:.1f} s")
    if outages:
        print(f"       not served until the repair in {outages} trials")
    if not passed:
        print(f"       {limits}; errors: {sorted({request.result for request in failed})[:5]}")
    return passed


def measure(cluster: Cluster, limits: dict[str, Limits]) -> None:
    names = chosen("CLIENTS", COMMANDS)
    if isinstance(cluster, Balancer):
        # The generated balancers forward only HTTPS.
        names = [name for name in names if name != "ldapsearch"]
    clients = Clients(cluster.lan, cluster.members[0], names)
    settle(cluster, clients)

    exceeded = []
    for fault in chosen("FAULTS", [*FAULTS, "restarts"]):
        if fault in limits:
            trials = run_trials(cluster, clients, fault)
            exceeded += [f"{fault} ({name})" for name in names if not report(fault, name, [trial[name] for trial in trials], limits[fault])]
            print(f"     load average: {os.getloadavg()[0]:.1f}", flush=True)
    check("every client is within the limits", not exceeded, ", ".join(exceeded))


def short(lan: Lan) -> None:
    cluster = FloatingAddress(lan, 2)
    clients = Clients(lan, cluster.members[0], ["curl", "python"])
    victim = cluster.active()

    with power_loss(victim) as start:
        clients.wait_until_served()
        check("the floating address moves to the survivor", cluster.active() is not victim)
    for name in clients.names:
        print(f"ok   {name} is served again after {observe(clients, name, start).gap_s:.1f} s")

    cluster.wait_until_healthy()
    clients.wait_until_served()
    print("ok   the machine rejoins the cluster")


def calibration(lan: Lan) -> None:
    """Suspends a lone node. Its kernel still acknowledges packets, so no retransmission timer prolongs the outage."""
    (member,) = Cluster(lan, 1).members
    lan.set_names({ISSUER_HOST: member.host.address})
    clients = Clients(lan, member, list(COMMANDS))

    for outage_s in (0, 2, 6):
        start = time.time()
        member.send_signal(signal.SIGSTOP)
        time.sleep(outage_s)
        member.send_signal(signal.SIGCONT)
        clients.wait_until_served()

        for name in clients.names:
            gap_s = observe(clients, name, start).gap_s
            check(f"{name} measures {gap_s:.2f} s for an outage of {outage_s} s", outage_s - 0.1 <= gap_s <= outage_s + PAUSE_S + 0.5)


def interrupted_request(lan: Lan) -> None:
    """Each node acknowledges a request and waits for its body, so the balancer has nothing to retransmit."""
    cluster = Balancer(lan, "haproxy")
    time.sleep(SETTLE_S)
    head = f"POST /token HTTP/1.1\r\nHost: {ISSUER_HOST}\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 9\r\n\r\n"
    connections = []
    for _ in cluster.members:
        plain = socket.create_connection((cluster.host.address, 443), timeout=60)
        connections.append(lan.cleanup.enter_context(trusting(cluster.ca_file).wrap_socket(plain, server_hostname=ISSUER_HOST)))
        connections[-1].sendall(head.encode())
    time.sleep(1)

    with power_loss(cluster.members[0]) as start:
        # Both machines fail, so the balancer's choice does not matter.
        cluster.members[1].host.unplug()
        statuses = [connection.recv(12).decode()[-3:] for connection in connections]
        # HAProxy closes the connection or returns 502. Its timeout would return 504.
        check(f"the requests end after {time.time() - start:.1f} s, and not by a timeout", set(statuses) <= {"", "502"}, statuses)


CASES: dict[str, Callable[[Lan], None]] = {
    "short": short,
    "calibration": calibration,
    "floating-2": lambda lan: measure(FloatingAddress(lan, 2), FLOATING_LIMITS),
    "floating-3": lambda lan: measure(FloatingAddress(lan, 3), FLOATING_LIMITS),
    "floating-2-traefik": lambda lan: measure(FloatingAddress(lan, 2, "traefik"), FLOATING_LIMITS),
    "floating-3-traefik": lambda lan: measure(FloatingAddress(lan, 3, "traefik"), FLOATING_LIMITS),
    "haproxy": lambda lan: measure(Balancer(lan, "haproxy"), BALANCER_LIMITS),
    "haproxy-tcp": lambda lan: measure(Balancer(lan, "haproxy", "--passthrough"), BALANCER_LIMITS),
    "haproxy-interrupted": interrupted_request,
    "nginx": lambda lan: measure(Balancer(lan, "nginx"), BALANCER_LIMITS),
    "caddy": lambda lan: measure(Balancer(lan, "caddy"), BALANCER_LIMITS),
    "traefik": lambda lan: measure(Balancer(lan, "traefik"), BALANCER_LIMITS),
    "dns": lambda lan: measure(DnsRecords(lan), DNS_LIMITS),
}
