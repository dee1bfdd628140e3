"""Gives the same realms to a real Keycloak and to Symbolon, and compares ID tokens, access tokens and userinfo.

It fails if Symbolon adds a role, group or audience, or if the import's plan does not name another difference."""

# docs/migrate/keycloak-comparison.md has the results for 27 public realm files. They include JHipster, Tractus-X and
# OpenCloud. Some are handwritten, and the others were exported by Keycloak 3.3 to 26.3. Two more files were excluded,
# because Keycloak rejects them.
#
# Usage (requires Python, a JDK and Maven; SYMBOLON names the binary):
#
#     node/e2e/keycloak-claims                              # eight generated realms
#     node/e2e/keycloak-claims --seeds 20 21 --cache saved  # starts Keycloak only the first time
#     node/e2e/keycloak-claims export                       # your own realm
#
# Generated realms have composite roles, nested groups, scope mappings and random mappers. Realm files are compared only
# in a network namespace with no interface but loopback, so neither server can contact a host that they name. The plans
# and both servers' claims are written to target/keycloak-claims/results. That directory and the cache contain the
# realm's client secrets and user data: delete them afterwards.
#
# The node has no user `admin` or group `admins`, and imports with `--allow-weak short-secret,no-pkce`. It must accept
# the unmodified file with `--plan`. Both servers then import a copy with these changes:
#
# * Up to three users with different roles or groups get a known password. An added user has the realm's roles, groups
#   and mapped custom attributes.
# * Users without an ID get one. Clients get another redirect URI, and a secret if theirs is missing or masked.
# * Authentication flows, required actions, identity providers, user federation, keys and mail settings are removed.
#   Keycloak's copy also omits authorization policies.
#
# Each of these users signs in to each enabled client, except the built-in ones, and each service account requests a
# token. Every request is made without optional scopes, and with all of them except `offline_access` and `organization`.
# A client has the same claims only if all of its responses match:
#
# * Times, `jti`, `sid`, `session_state`, `at_hash`, `acr`, `clientHost` and `clientAddress` depend on the request, and
#   do not count. If one is missing, the plan must name it.
# * Symbolon may add `sub`, `client_id`, `amr` and its internal claims. If Keycloak sends one, it must be equal, except
#   for the `sub` of a service account that is not in the file.
# * The paths of `iss` must be equal.
# * All other values and their JSON types must be equal. Lists, `aud` and `scope` are compared as sets.
#
# Service accounts also request the scope `openid`, for which only Keycloak issues an ID token. The plan must name those
# differences, but they do not count. Refreshed tokens and introspection are not compared.

import argparse
import hashlib
import json
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from claims_comparison import Comparison, is_named
from claims_generator import Generator
from claims_input import Json, prepare, read_realm
from claims_keycloak import keycloak
from claims_requests import RealmClient, Refused
from harness import ROOT
from harness.checks import check, until
from harness.install import Home
from harness.network import isolate
from harness.nodes import cluster
from harness.web import Caller
from migration_realm import VERSION

HOME = ROOT / "target/keycloak-claims"
DEFAULT_SEEDS = range(1, 9)


@dataclass
class Case:
    name: str
    realm: Json
    # Whether Symbolon imports Keycloak's export of the realm, instead of the file that Keycloak imported.
    exported: bool = False
    original: Path | None = None

    def recording(self, cache: Path) -> Path:
        return cache / f"{self.name}-{hashlib.sha256(json.dumps([VERSION, self.realm]).encode()).hexdigest()[:12]}.json"


def generated(seed: int) -> Case:
    """Every fourth realm is imported as written, and so depends on the scopes and roles that Keycloak creates by default."""
    exported = seed % 4 != 0
    return Case(f"seed-{seed}", prepare(Generator(seed, custom_scopes=exported).realm(), add_user=False), exported)


def record(cases: list[Case], home: Home, cache: Path) -> None:
    cache.mkdir(parents=True, exist_ok=True)
    with keycloak(home) as server:
        for case in cases:
            try:
                case.recording(cache).write_text(json.dumps(server.record(case.realm), indent=1))
            except Refused as error:
                sys.exit(f"{case.name}: Keycloak rejected the realm ({error}); see {home.folder / 'log'}")


def replay(case: Case, realm: Json, requests: list[Json]) -> Json:
    """Imports the realm into a new node, and repeats the requests."""
    # Many realms have a user `admin` or a group `admins`, so the node starts without these names.
    with cluster(env={"SYMBOLON_USERS__FILE": "", "SYMBOLON_USERS__ADMIN_GROUP": "suite-operators"}) as (node,):
        command = ["import", "keycloak", "--allow-weak=short-secret,no-pkce"]
        original_plan = node.command(*command, str(case.original), "--plan") if case.original else None
        (node.home / "realm.json").write_text(json.dumps(realm))
        plan = node.command(*command, str(node.home / "realm.json"), "--yes")
        app = RealmClient(node.url, realm)
        until("the node has an RSA key", lambda: "RS256" in Caller().ask(f"{app.base}/certs")[1])
        return {"original_plan": original_plan, "plan": plan, "requests": [request | {"symbolon": app.claims(request)} for request in requests]}


def compare(case: Case, options: argparse.Namespace) -> Counter[str]:
    recording = json.loads(case.recording(options.cache).read_text())
    realm = recording["export"] if case.exported else case.realm
    requests = [request for request in recording["requests"] if "refused" not in request["keycloak"]]
    clients = {request["client"] for request in requests}
    totals = Counter({"clients": len(clients), "requests": len(requests), "refused by Keycloak": len(recording["requests"]) - len(requests)})
    try:
        result = replay(case, realm, requests)
    except AssertionError as error:
        print(f"FAILED {case.name}: {error}")
        return totals + Counter(["FAILED"])
    (options.results / f"{case.name}.json").write_text(json.dumps(result | {"realm": realm}, indent=1))
    comparison, reported = Comparison(realm, recording["export"]), set()
    for request in result["requests"]:
        for difference in comparison.differences(request, request["symbolon"]):
            if difference.counts:
                clients.discard(request["client"])
            status = "ADDED" if difference.adds_authority else "named" if is_named(difference, request, result["plan"]) else "UNNAMED"
            key = (status, request["client"], difference.claim)
            if key not in reported and (status != "named" or difference.counts):
                reported.add(key)
                totals[status] += 1
                subject = f"{case.name} {request['client']} ({request['user'] or 'service account'}; {request['scope']})"
                print(f"{status} {subject} {difference.token} {difference.claim}: {difference.detail[:300]}")
    totals["clients with the same claims"] = len(clients)
    print(f"{case.name}: {len(clients)} of {totals['clients']} clients have the same claims", flush=True)
    return totals


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("realms", nargs="*", type=Path, metavar="REALM", help="a realm file, or a directory with one export")
    parser.add_argument("--seeds", nargs="+", type=int, metavar="SEED", help="generate these realms (default without REALM: 1 to 8)")
    parser.add_argument("--cache", type=Path, help="store Keycloak's responses in this directory, and reuse them")
    parser.add_argument("--results", type=Path, default=HOME / "results", help="directory for the plans and both servers' claims")
    options = parser.parse_args()
    cases = [generated(seed) for seed in options.seeds or ([] if options.realms else DEFAULT_SEEDS)]
    cases += [Case(path.stem, prepare(read_realm(path), add_user=True), original=path) for path in options.realms]
    missing = [case for case in cases if not options.cache or not case.recording(options.cache).exists()]
    options.cache = options.cache or options.results / "keycloak"
    home = Home(HOME / "server")
    if missing:
        home.maven("org.keycloak", "keycloak-quarkus-dist", VERSION)
    if not isolate() and options.realms:
        sys.exit("keycloak-claims: realm files can name other hosts, so they require a network namespace; run as root, or allow `unshare -rn`")
    if missing:
        record(missing, home, options.cache)
    options.results.mkdir(parents=True, exist_ok=True)
    totals: Counter[str] = sum((compare(case, options) for case in cases), Counter())
    print(", ".join(f"{name}: {count}" for name, count in totals.items()))
    check("Keycloak issues tokens", totals["requests"] and (options.realms or not totals["refused by Keycloak"]))
    check("every realm is imported", not totals["FAILED"])
    check("Symbolon adds no role, group or audience", not totals["ADDED"])
    check("the plan names every other difference", not totals["UNNAMED"])
