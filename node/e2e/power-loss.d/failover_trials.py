"""Injects faults, and computes what each client saw."""

import random
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from failover_clients import Clients, Request
from failover_setups import Cluster
from harness.checks import until
from harness.lan import Member

# A fault lasts until every client is served again, but within these bounds.
MIN_FAULT_S = 5
MAX_FAULT_S = 65
# Time for health checks to notice that a node is ready again.
SETTLE_S = 3
# A request that is in progress at a fault counts as interrupted if it fails, or takes longer than this.
DELAYED_S = 1

# Entering injects the fault, and returns its time. Leaving repairs it.
Fault = Callable[[Cluster], AbstractContextManager[float]]


@contextmanager
def power_loss(member: Member) -> Iterator[float]:
    member.host.unplug()
    start = time.time()
    member.host.power_off()
    yield start
    member.host.power_on()


@contextmanager
def pulled_cable(member: Member) -> Iterator[float]:
    """Unlike after a power loss, the machine returns with its old connections."""
    member.host.unplug()
    yield time.time()
    member.host.reconnect()


@contextmanager
def crash(member: Member) -> Iterator[float]:
    member.kill()
    yield time.time()
    member.launch()


@contextmanager
def freeze(member: Member) -> Iterator[float]:
    """The machine still acknowledges requests, so clients have nothing to retransmit."""
    member.send_signal(signal.SIGSTOP)
    yield time.time()
    member.send_signal(signal.SIGCONT)


@contextmanager
def disk_fault(member: Member, switch: Path) -> Iterator[float]:
    switch.touch()
    start = time.time()
    until(f"{member.name} is unready", lambda: not member.is_ready())
    yield start
    switch.unlink()


def standby(cluster: Cluster) -> Member:
    active = cluster.active()
    return random.choice([member for member in cluster.members if member is not active])


FAULTS: dict[str, Fault] = {
    "active": lambda cluster: power_loss(cluster.active()),
    "standby": lambda cluster: power_loss(standby(cluster)),
    "cable": lambda cluster: pulled_cable(cluster.active()),
    "kill": lambda cluster: crash(cluster.active()),
    "frozen": lambda cluster: freeze(cluster.active()),
    "hung-disk": lambda cluster: disk_fault(member := cluster.active(), cluster.disks[member].stall_file),
    "unready": lambda cluster: disk_fault(member := cluster.active(), cluster.disks[member].full_file),
}


@dataclass
class Observation:
    """One client's requests, from its last success before a fault until after the repair."""

    requests: list[Request]
    fault_time: float
    # Whether the client was served again before the repair.
    recovered: bool

    @property
    def gap_s(self) -> float:
        """The longest time between two successful responses, including the client's pauses."""
        return max(later - earlier for earlier, later in pairwise(request.end for request in self.requests if request.succeeded))

    @property
    def new_requests(self) -> list[Request]:
        return [request for request in self.requests if request.start >= self.fault_time]

    @property
    def interrupted(self) -> list[Request]:
        earlier = [request for request in self.requests[1:] if request.start < self.fault_time]
        return [request for request in earlier if not request.succeeded or request.duration_s > DELAYED_S]


Trial = dict[str, Observation]


def observe(clients: Clients, name: str, fault_time: float, recovered: bool = True) -> Observation:
    requests = clients.requests(name)
    first = max(index for index, request in enumerate(requests) if request.succeeded and request.end < fault_time)
    return Observation(requests[first:], fault_time, recovered)


def settle(cluster: Cluster, clients: Clients) -> None:
    cluster.wait_until_healthy()
    time.sleep(SETTLE_S)
    clients.wait_until_served()


def run_trial(cluster: Cluster, clients: Clients, fault: Fault) -> Trial:
    # The fault must not be in step with the requests or the health checks.
    time.sleep(random.random())

    with fault(cluster) as start:
        time.sleep(MIN_FAULT_S)
        since = time.time()
        waiting = list(clients.names)
        while waiting and time.time() < start + MAX_FAULT_S:
            time.sleep(0.5)
            waiting = [name for name in waiting if not clients.is_served(name, since)]

    # The repair is part of the trial, because a returning machine can cause a second gap.
    settle(cluster, clients)
    return {name: observe(clients, name, start, name not in waiting) for name in clients.names}


def run_restart(cluster: Cluster, clients: Clients, member: Member) -> Trial:
    start = time.time()
    member.stop()
    member.launch()

    settle(cluster, clients)
    return {name: observe(clients, name, start) for name in clients.names}
