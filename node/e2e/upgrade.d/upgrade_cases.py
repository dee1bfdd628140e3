"""The cases of the upgrade suite."""

import itertools
import os
import time
from collections.abc import Callable
from typing import NamedTuple

from harness.checks import until
from harness.flows import BACK, PASSWORD
from harness.receiver import Receiver
from upgrade_data import Apps, Integrations, user_names
from upgrade_hosts import Cluster, Host
from upgrade_traffic import check_loop, token_traffic

HOLD_S = int(os.environ.get("HOLD_S", "180"))
# An upgraded node must name the nodes that are left behind within this time.
NAMED_S = 60


def rolling(cluster: Cluster) -> None:
    first = cluster.hosts[0]
    apps = Apps(first)
    ada = apps.add_user(first, "ada")
    tom = apps.add_user(first, "tom")
    apps.revoke(first, tom)

    with Receiver() as receiver:
        integrations = Integrations(first, receiver, "ada")
        cluster.prepare()
        with token_traffic(cluster, apps), check_loop(cluster):
            for upgraded in cluster.hosts:
                cluster.upgrade(upgraded)
                integrations.create_users(cluster.hosts)
                for host in cluster.hosts:
                    apps.expect(host, ada, is_valid=True)
                    apps.expect(host, tom, is_valid=False)
            cluster.verify()
        cluster.check("valid credentials worked on every node throughout, and revoked ones never")

        integrations.wait_for_deliveries()
        cluster.check("users from SCIM on both sides reach the provisioned app and the webhook")


def mixed(cluster: Cluster) -> None:
    hosts = cluster.hosts
    apps = Apps(hosts[0])
    ada = apps.add_user(hosts[0], "ada")
    # In each mixed state, each side revokes one user's credentials.
    revoked = {(count, side): apps.add_user(hosts[0], f"{side}-{count}") for count in range(1, len(hosts)) for side in ("new", "old")}
    tokens: list[str] = []
    cluster.prepare()

    with token_traffic(cluster, apps):
        for count in range(1, len(hosts)):
            new, old = hosts[:count], hosts[count:]
            cluster.upgrade(new[-1])
            expect_named(cluster, new, old)

            for name, side in (("new", new), ("old", old)):
                restart(cluster, side[-1])
                apps.revoke(side[-1], revoked[count, name])
                side[-1].command("user", "invite", f"added-{name}-{count}")
                side[-1].command("app", "set", "notes", f"redirect_uris+={BACK}/{name}-{count}")
            tokens += code_flows(cluster, apps, new, old)

            hold(cluster)
            tokens += code_flows(cluster, apps, new, old)
            for name, side, others in (("new", new, old), ("old", old, new)):
                restart(cluster, side[0])
                for host in side:
                    apps.expect(host, ada, is_valid=True)
                    apps.expect(host, revoked[count, name], is_valid=False)
                assert all(f"added-{name}-{count}" not in user_names(host) for host in others), "a change replicated to another version"
            cluster.check("each side applies its own revocations, and receives no changes from the other")
            expect_named(cluster, new, old)

        cluster.upgrade(hosts[-1])
        cluster.verify()

    for host in hosts:
        apps.expect(host, ada, is_valid=True)
        assert all(apps.is_active(host, token) for token in tokens), f"{host.name} counts a retry after a 503 as the reuse of a code"
        users = user_names(host)
        redirect_uris = host.command("app", "show", "notes")["redirect_uris"]
        for (count, name), credentials in revoked.items():
            apps.expect(host, credentials, is_valid=False)
            assert f"added-{name}-{count}" in users, f"{host.name} lacks a user from the {name} side: {users}"
            assert f"{BACK}/{name}-{count}" in redirect_uris, f"{host.name} lacks an edit from the {name} side: {redirect_uris}"
    cluster.check("the revocations, users and edits of both sides apply on every node")


def restart(cluster: Cluster, host: Host) -> None:
    host.stop()
    host.launch()
    build = "old" if host.binary == cluster.released else "new"
    cluster.check(f"{host.name}, with the {build} build, is ready {host.seconds_until_ready():.1f} s after a restart")


def hold(cluster: Cluster) -> None:
    end = time.monotonic() + HOLD_S
    while time.monotonic() < end:
        for host in cluster.hosts:
            reasons = host.reported("reasons")
            assert not reasons, f"{host.name} is no longer ready: {reasons}"
        time.sleep(0.5)
    cluster.check(f"every node stays ready for {HOLD_S} s")


def expect_named(cluster: Cluster, new: list[Host], old: list[Host]) -> None:
    """Each upgraded node names exactly the others, in its alarm and in `symbolon status`."""
    left_behind = {host.name for host in old}

    def names_them(host: Host) -> bool:
        alarms = host.http.request("/readyz").json()["alarms"]
        alarm = "".join(alarm["detail"] for alarm in alarms if alarm["name"] == "version_mismatch")
        rows = host.run(host.binary, "status").splitlines()
        in_status = {row.split()[0] for row in rows if "runs another version" in row}
        return in_status == left_behind == {other.name for other in cluster.hosts if other.name in alarm}

    started = time.monotonic()
    until(f"the upgraded nodes name {left_behind}", lambda: all(map(names_them, new)), NAMED_S)
    cluster.check(f"`status` and the alarm name {', '.join(sorted(left_behind))} after {time.monotonic() - started:.0f} s")


def code_flows(cluster: Cluster, apps: Apps, new: list[Host], old: list[Host]) -> list[str]:
    """Redeems each node's codes without PKCE on every other node. Returns the access tokens that must outlast the upgrade."""
    tokens = []
    for issuer, redeemer in itertools.permutations(cluster.hosts, 2):
        # Old nodes that are a majority choose a quorum as the arbiter, which a node of another version cannot reach.
        if len(old) > len(new) and issuer in old and redeemer in new:
            tokens.append(apps.retried_code_flow(issuer, redeemer, "ada"))
        else:
            apps.expect_code_flow(issuer, redeemer, "ada")
    cluster.check("each node's codes without PKCE work on the other nodes" + (", or after a 503 on the old majority" if tokens else ""))
    return tokens


def members(cluster: Cluster) -> None:
    new, old = cluster.hosts
    cluster.prepare()
    cluster.upgrade(new)
    expect_named(cluster, [new], [old])

    for inviter, binary in ((new, old.binary), (old, new.binary)):
        newcomer = Host(cluster.directory, f"invited-by-{inviter.name}", cluster.released)
        newcomer.execute(binary, "init", newcomer.home, "--listen", f"127.0.0.1:{newcomer.port}", "--issuer", new.url)
        assert "signatures do not match" in newcomer.refusal(binary, "serve", "--join", inviter.invitation())
        assert len(inviter.command("node", "list")) == len(cluster.hosts), f"{inviter.name} admitted a node of another version"
    cluster.check("a node of another version is not admitted")

    assert "finish the upgrade" in new.refusal(new.binary, "node", "leave", "--yes")
    assert "keep it running" in old.run(old.binary, "node", "leave", "--yes")
    cluster.check("no node is told to delete changes that only it has")


def canceled_upgrade(cluster: Cluster, apps: Apps) -> None:
    *upgraded, left_behind = cluster.hosts
    ida = apps.add_user(left_behind, "ida")
    cluster.prepare()

    with token_traffic(cluster, apps):
        for host in upgraded:
            cluster.upgrade(host)
        upgraded[0].command("user", "invite", "lost")
        left_behind.command("user", "invite", "kept")
        for host in upgraded:
            cluster.cancel_upgrade(host)

    for host in cluster.hosts:
        host.wait_until_all_are_healthy()
        apps.expect(host, ida, is_valid=True)
        assert user_names(host) & {"lost", "kept"} == {"kept"}, f"{host.name} has the users {user_names(host)}"
    cluster.check("after a canceled upgrade, credentials still work, and only the upgraded nodes' changes are lost")


def downgrade(cluster: Cluster) -> None:
    first = cluster.hosts[0]
    apps = Apps(first)
    ada = apps.add_user(first, "ada")
    # The page's example disables this user again after the restore.
    first.change("user", "add", "eva", typed=PASSWORD + "\n")
    if len(cluster.hosts) > 1:
        canceled_upgrade(cluster, apps)

    upgrade_all(cluster)
    first.change("user", "disable", "eva")
    first.change("user", "invite", "later")
    cluster.downgrade()

    for host in cluster.hosts:
        assert "later" not in user_names(host), f"{host.name} kept a change that was made after its backup"
        assert (host.log_in("ada", PASSWORD).status, host.log_in("eva", PASSWORD).status) == (200, 401), f"sign-ins on {host.name}"
        apps.expect(host, ada, is_valid=False)
    first.run(first.binary, "check", "sign-in")
    cluster.check("after the downgrade, passwords work, and earlier sessions and tokens are revoked")

    ben = apps.add_user(first, "ben")
    upgrade_all(cluster)
    for host in cluster.hosts:
        apps.expect(host, ada, is_valid=False)
        apps.expect(host, ben, is_valid=True)
    cluster.check("the downgraded nodes can be upgraded again")


def upgrade_all(cluster: Cluster) -> None:
    cluster.prepare()
    for host in cluster.hosts:
        cluster.upgrade(host)
    cluster.verify()


class Case(NamedTuple):
    nodes: int
    run: Callable[[Cluster], None]


CASES = {
    "rolling": Case(3, rolling),
    "mixed-2": Case(2, mixed),
    "mixed-3": Case(3, mixed),
    "members": Case(2, members),
    "downgrade": Case(3, downgrade),
    "single": Case(1, downgrade),
}
