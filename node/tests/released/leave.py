"""Creates the fixtures of a release: the directory of a node that uses every feature, and its public names in `names/`.

Run it with the binary of a commit that was released, and add that commit to RELEASES in mod.rs:

    python3 node/tests/released/leave.py target/release/symbolon $(git rev-parse --short HEAD)
"""
import base64
import functools
import hashlib
import hmac
import html
import http.cookiejar
import json
import os
import re
import secrets
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.append(os.path.join(HERE, "../../e2e"))

from harness.checks import until  # noqa: E402
from harness.receiver import Receiver  # noqa: E402
from harness.web import Handler, Server  # noqa: E402

BIN, COMMIT = os.path.abspath(sys.argv[1]), sys.argv[2]
OUT, NAMES = os.path.join(HERE, COMMIT), os.path.join(HERE, "names")
NEEDED = ["symbolon.toml", "users.toml", "identity.key", "identity.peers", "identity.cluster", "identity.imports", "tls/ca.pem", "data/symbolon.db"]


def run(*arguments, typed=""):
    return subprocess.run([BIN, *arguments], input=typed, stdout=subprocess.PIPE, text=True, check=True).stdout


class Stay(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_):
        return None


class Browser:
    """Keeps cookies, and goes nowhere by itself."""

    def __init__(self, url):
        self.url = url
        self.opener = urllib.request.build_opener(Stay, urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))

    def ask(self, path, form=None, headers={}):
        data = None if form is None else urllib.parse.urlencode(form).encode()
        request = urllib.request.Request(urllib.parse.urljoin(self.url, path), data, {"Origin": self.url, **headers})
        try:
            answer = self.opener.open(request, timeout=20)
        except urllib.error.HTTPError as refused:
            answer = refused
        return answer.read().decode(), answer.headers.get("location")

    def sign_in(self, request, name, password):
        return self.ask("/ui/sign-in", {"request": request, "username": name, "password": password})


class LogoutHandler(Handler):
    def do_POST(self):
        self.read_body()
        self.respond(200)


def is_ready(url):
    try:
        return json.loads(Browser(url).ask("/readyz")[0])["ready"]
    except OSError:
        return False


def value(page, name):
    return html.unescape(re.search(f'name="{name}" value="([^"]*)"', page)[1])


def authenticator_code(secret):
    key = base64.b32decode(secret + "=" * (-len(secret) % 8))
    digest = hmac.new(key, struct.pack(">Q", int(time.time()) // 30), hashlib.sha1).digest()
    return "%06d" % ((struct.unpack_from(">I", digest, digest[-1] & 15)[0] & 0x7FFFFFFF) % 1_000_000)


def fill(node, url):
    """Puts something of everything into the node, and says what."""
    def client(*fields):
        return dict(re.findall(r"(?m)^(client_id|client_secret)\s+(\S+)", node("client", "add", *fields)))

    left = {"issuer": url, "ada": {"password": "ada ada ada ada"}, "eva": {"password": "correct horse battery"}}
    for scope in ["orders.read", "orders.write", "gone"]:
        node("scope", "set", scope, f"description={scope}")
    node("scope", "delete", "gone")
    node("group", "set", "staff", 'claims={"floor":["2"]}')
    node("user", "add", "ada", "--group", "admins", typed=left["ada"]["password"] + "\n")
    node("user", "add", "eva", "email=eva@example.org", "email_verified=true", typed=left["eva"]["password"] + "\n")
    node("group", "add-member", "staff", "eva")
    node("user", "add", "tom", typed="tom tom tom tom\n")
    node("user", "disable", "tom")
    left["shop"] = client("shop", "scope=orders.read orders.write", 'audience=["https://orders.example"]')
    left["notes"] = client("notes", "token_endpoint_auth_method=none", 'redirect_uris=["https://app.example/cb"]',
                           'grant_types=["authorization_code","refresh_token"]', "scope=openid profile email offline_access")
    left["deleted"] = client("deleted")
    node("client", "delete", left["deleted"]["client_id"])
    node("exchange-rule", "set", left["shop"]["client_id"], 'audience=["https://stock.example"]', 'scopes=["orders.read"]')
    node("trusted-issuer", "set", "builds", "issuer=https://builds.example", "jwks_uri=https://builds.example/jwks",
         "subjects=" + json.dumps({"repo:shop:*": left["shop"]["client_id"]}))
    return left


def code_flow(url, client, user, password):
    """Signs a user in to a public client, and returns the token response."""
    browser, verifier, back = Browser(url), secrets.token_urlsafe(48), "https://app.example/cb"
    challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    query = {"client_id": client, "redirect_uri": back, "response_type": "code", "scope": "openid offline_access", "prompt": "consent",
             "code_challenge": challenge, "code_challenge_method": "S256"}
    page, to = browser.ask("/authorize?" + urllib.parse.urlencode(query))
    page, to = browser.ask(to) if to else (page, to)
    page, to = browser.sign_in(value(page, "request"), user, password)
    while not (to or "").startswith(back):
        on = re.search(r'http-equiv="refresh" content="0;url=([^"]+)"', page)
        if to or on:
            to = to or html.unescape(on[1])
            page, to = (page, to) if to.startswith(back) else browser.ask(to)
        else:
            page, to = browser.ask("/ui/consent", {"request": value(page, "request"), "answer": "allow"})
    code = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(to).query))["code"]
    form = {"grant_type": "authorization_code", "code": code, "redirect_uri": back, "code_verifier": verifier, "client_id": client}
    return json.loads(Browser(url).ask("/token", form)[0])


def use(url, left):
    """Tokens, good and revoked, and a second factor."""
    app, shop, notes = Browser(url), left["shop"], left["notes"]["client_id"]
    login = base64.b64encode(f"{shop['client_id']}:{shop['client_secret']}".encode()).decode()
    login = {"Authorization": f"Basic {login}"}
    for name in ["good_token", "revoked_token"]:
        left[name] = json.loads(app.ask("/token", {"grant_type": "client_credentials"}, login)[0])["access_token"]
    app.ask("/revoke", {"token": left["revoked_token"]}, login)

    left["ada"]["refresh_token"] = code_flow(url, notes, "ada", left["ada"]["password"])["refresh_token"]

    eva = Browser(url)
    eva.sign_in("to=/ui/account", "eva", left["eva"]["password"])
    page, _ = eva.ask("/ui/account/authenticator", {})
    secret = re.search(r"secret=([A-Z2-7]+)", page)[1]
    page, _ = eva.ask("/ui/account/authenticator/confirm", {"hidden": value(page, "hidden"), "code": authenticator_code(secret)})
    codes = re.search(r'<pre id="codes">([^<]*)', page)[1].split()
    left["eva"] |= {"authenticator": secret, "recovery_code": codes[0]}


def fill_more(node, url, left, top):
    """Adds the objects that exist since e7f74b7, and returns their paths in the admin API."""
    node("app", "add", "wiki", "https://wiki.example", "protect=true", "public_paths=/health")
    node("app", "add", "mail", "ldap=true", "for=staff", "second_factor=required")
    node("app", "add", "crm", "saml_entity_id=https://crm.example", "saml_acs_urls=https://crm.example/acs")
    node("app", "add", "tools", "mcp_resource=https://tools.example/mcp", "scope=orders.read")
    node("app", "deny", "crm", "eva")
    node("settings", "set", "pages", "name=Example Org", "accent=#0b6a5c")
    node("settings", "set", "policies", "min_password_length=14")
    node("settings", "set", "upstream.work", "title=Work", "issuer=https://work.example", "client_id=c", "new_users=yes", "client_secret=-", typed="secret\n")
    node("invitation", "create", "open", "--uses", "5", "--group", "staff")
    node("invitation", "revoke", json.loads(node("--json", "invitation", "create", "revoked"))["id"])

    password = "quiet harbor lantern"
    with open(os.path.join(top, "users.csv"), "w") as out:
        out.write('username,groups,password_hash\nivy,imported,"%s"\n' % run("user", "hash", typed=password + "\n").strip())
    node("import", "csv", out.name, "--yes")
    os.mkdir(os.path.join(top, "files"))
    with open(os.path.join(top, "files", "main.toml"), "w") as out:
        out.write('name = "main"\n[groups.applied]\n[users.max]\ngroups = ["applied"]\n')
    node("apply", os.path.dirname(out.name), "--yes")
    for name in ["ben", "kim"]:
        node("user", "add", name, "--group", "admins", typed=password + "\n")

    def api_token(name, owner):
        return json.loads(node("--json", "token", "create", name, "--role", "admin", "--owner", owner))["token"]

    def app_password(user):
        browser = Browser(url)
        browser.sign_in("to=/ui/account", user, password)
        page, _ = browser.ask("/ui/account/app-passwords", {"app": "wiki", "name": "script", "days": ""})
        return user + ":" + re.search(r'id="app-password">([^<]+)', page)[1]

    left["api_tokens"] = {"valid": [api_token("valid", "ben")], "revoked": [api_token("revoked", "ben"), api_token("disabled-owner", "kim")]}
    left["app_passwords"] = {"valid": [app_password("ben")], "revoked": [app_password("kim"), app_password("ivy")]}
    node("token", "revoke", "revoked")
    node("user", "disable", "kim")
    node("user", "enable", "kim")
    node("session", "end", "wiki", "--app-of", "ivy")
    node("user", "rename", "ben", "benjamin")
    left["passwords"] = {name: password for name in ["ben", "benjamin", "ivy", "kim"]}
    return ["clients/wiki", "clients/mail", "clients/crm", "clients/tools", "users/benjamin", "users/ivy", "users/max", "invitations",
            "settings/pages", "settings/policies", "settings/upstream.work", "saml-certificates"]


def create_scim_user(url, left, name):
    user = {"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": name, "externalId": f"{name}-1"}
    headers = {"Authorization": "Bearer " + left["scim_token"], "Content-Type": "application/scim+json"}
    return json.load(urllib.request.urlopen(urllib.request.Request(url + "/scim/v2/Users", json.dumps(user).encode(), headers)))


def fill_integrations(node, url, left):
    """Adds the objects that exist since bd046471, and returns their paths in the admin API."""
    receiver = Receiver()
    node("webhook", "add", "hr", f"url={receiver.url}/hooks", "events+=user.created")
    node("settings", "set", "scim.work", "provider=work")
    left["scim_token"] = json.loads(node("--json", "scim", "token", "work", "--owner", "ada"))["token"]
    left["scim_user"] = create_scim_user(url, left, "sam")

    node("app", "add", "desk", "https://desk.example/cb", "for=staff", "claim_mappings.cost.source=attribute",
         "claim_mappings.cost.from=cost_center", "claim_mappings.cost.claim=org.cost")
    node("user", "set", "eva", "attributes.cost_center=4711")
    node("settings", "set", "provisioning.desk", f"url={receiver.url}/scim", "token=-", typed="secret\n")
    node("provisioning", "approve", "desk", "--yes")
    until("the app is provisioned", lambda: '"in_sync"' in node("--json", "provisioning", "status", "desk"))
    until("the message is delivered", lambda: '"delivered"' in node("--json", "webhook", "deliveries", "hr"))
    # The tests must send nothing to the receiver's port, which may then belong to another program.
    node("webhook", "pause", "hr")
    node("settings", "set", "provisioning.desk", "paused=true")

    node("group", "add", "helpdesk")
    node("group", "roles", "--helper-group", "helpdesk")
    node("settings", "set", "audit", "retention_days=730")
    for name in ["ina", "leo", "zoe"]:
        node("user", "invite", name)
    node("user", "offboard", "leo")
    node("user", "offboard", "zoe", "--at", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 30 * 86400)))
    return ["clients/desk", "clients/desk/provisioning", "settings/provisioning.desk", "webhooks", "webhooks/hr/deliveries", "scim-sources",
            "role-groups", "settings/audit", "users/sam", "users/ina", "users/leo/offboarding", "users/zoe/offboarding",
            "audit?subject=leo"]


def fill_defaults(node, top):
    """Adds the default scopes and the background image, which exist since 5d571e724, and returns new paths in the admin API."""
    node("app", "add", "till", "https://till.example/cb", "scope=openid orders.read orders.write", "default_scopes=orders.read")
    with open(os.path.join(top, "background.svg"), "w") as out:
        out.write('<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 4 3"><rect width="4" height="3"/></svg>')
    node("settings", "set", "pages", f"background=@{out.name}")
    return ["clients/till"]


def fill_sites(node, url, left):
    """Adds the bypass entries, retired hosts, scope mappings and merged users that exist since 73f66e8a8, and returns their paths."""
    node("app", "add", "home", "https://*.home.example", "protect=true", "trust_own_origins=true", "bypass+=GET /feeds/")
    node("app", "add", "nas", "https://nas.home.example", "protect=true", "for=staff")
    node("app", "delete", "nas", "--yes")
    node("scope", "set", "accounting", "description=Accounting", "claim_mappings.cost.source=attribute",
         "claim_mappings.cost.from=cost_center", "claim_mappings.cost.claim=cost_center")
    create_scim_user(url, left, "sam-2")
    node("user", "invite", "samuel")
    node("user", "merge", "samuel", "sam-2", "--yes")
    return ["clients/home", "retired-hosts", "scopes/accounting", "users/samuel"]


def fill_app_sessions(node, url):
    """Adds a recorded app session with a confirmed logout, which exist since 73f66e8a8, and returns its path."""
    receiver = Server(LogoutHandler)
    node("app", "add", "chat", "https://app.example/cb", "token_endpoint_auth_method=none", f"backchannel_logout_uri={receiver.url}/logout")
    password = "amber meadow compass"
    node("user", "add", "uma", typed=password + "\n")
    code_flow(url, "chat", "uma", password)
    node("user", "offboard", "uma")
    until("the logout is confirmed", lambda: re.search(r'"confirmed": ?1', node("--json", "user", "offboard", "uma", "--status")))
    return ["users/uma/offboarding"]


def record_objects(url, left, paths):
    # The tests read them in an administrator's session too. An API token gets redacted webhook URLs.
    ada = Browser(url)
    ada.sign_in("to=/ui/account", "ada", left["ada"]["password"])
    left["objects"] = {path: json.loads(ada.ask("/api/admin/" + path)[0]) for path in paths}
    assert not any("error" in shown for shown in left["objects"].values()), left["objects"]


def earlier_commands():
    """The options of each command in the list that this run replaces."""
    with open(os.path.join(NAMES, "commands.txt")) as earlier:
        lines = [re.split(" (?=-)", line) for line in earlier.read().splitlines()]
    return {tuple(name.split()): flags for name, *flags in lines}


def attempt(*arguments):
    return subprocess.run([BIN, *arguments, "--help"], capture_output=True, text=True, check=False)


def commands(earlier, path=()):
    """Each command with its options, and each alias. The help omits some names, so those of the earlier list are tried too."""
    text = run(*path, "--help")
    listed = re.search(r"(?ms)^Commands:\n(.*?)(\n\n|\Z)", text)
    options = {name for pair in re.findall(r"(?m)^\s+(?:(-\w), )?(--[a-z][a-z-]*)", text) for name in pair if name}
    options |= {name for name in set(earlier.get(path, [])) - options if "unexpected argument" not in attempt(*path, f"{name}=1").stderr}
    if not listed or not path or path in earlier:
        yield " ".join([*(path or ["symbolon"]), *sorted(options - {"--help", "--version", "-h", "-V"})])
    if not listed:
        return

    shown = set(re.findall(r"(?m)^  ([a-z][a-z-]*)(?:\s|$)", listed[1])) - {"help"}
    aliases = {name for names in re.findall(r"\[alias(?:es)?:\s+([^]]+)\]", listed[1]) for name in re.split(r",\s+", names)}
    known = {command[len(path)] for command in earlier if command[:len(path)] == path != command}
    hidden = {name for name in known - shown - aliases if attempt(*path, name).returncode == 0}
    yield from (" ".join([*path, alias]) for alias in aliases)
    for name in shown | hidden:
        yield from commands(earlier, (*path, name))


def metrics(served):
    """The metrics that the node serves, and those of the release's manual, some of which appear only after an event."""
    manual = subprocess.check_output(["git", "show", f"{COMMIT}:docs/reference/metrics.md"], cwd=HERE, text=True)
    yield from re.findall(r"(?m)^# TYPE (\S+)", served)
    for names in re.findall(r"(?m)^\| (`[^|]+)\|", manual):
        yield from (name.replace("…", "symbolon_peer") for name in re.findall("`([^`]+)`", names))


def sorted_lines(lines):
    return "\n".join(sorted(set(lines)))


def options():
    section = ""
    for line in run("config", "docs").splitlines():
        if header := re.match(r"## \[+([a-z]+)\]+", line):
            section = header[1]
        if row := re.match(r"\| `([a-z_0-9]+)` \|", line):
            yield f"{section}.{row[1]}"


def names(value, are_names=False):
    """A description without its texts."""
    texts = ["description", "summary", "example", "examples", "title", "tags", "operationId", "security", "pattern"]
    if isinstance(value, dict):
        kept = {name: inner for name, inner in value.items() if are_names or name not in texts}
        return {name: names(inner, name in ["properties", "paths", "schemas"]) for name, inner in kept.items()}
    return [names(inner) for inner in value] if isinstance(value, list) else value


def main():
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    url, top = f"http://127.0.0.1:{port}", tempfile.mkdtemp()
    home = os.path.join(top, "n1")
    run("init", home, "--listen", f"127.0.0.1:{port}")
    os.environ |= {"SYMBOLON_HTTP__PLAIN": "true"}
    config = os.path.join(home, "symbolon.toml")
    serving = subprocess.Popen([BIN, "serve", "--config", config], stderr=subprocess.DEVNULL)
    try:
        while not is_ready(url):
            time.sleep(0.1)
        node = functools.partial(run, "--config", config)
        left = fill(node, url)
        use(url, left)
        paths = fill_more(node, url, left, top) + fill_integrations(node, url, left) + fill_defaults(node, top)
        paths += fill_sites(node, url, left) + fill_app_sessions(node, url)
        record_objects(url, left, paths)
        people = json.loads(run("--config", config, "user", "list", "--json"))
        left["eva"]["sub"] = next(user["sub"] for user in people if user["username"] == "eva")
        interface = names(json.loads(Browser(url).ask("/api/openapi.json")[0]))
        served_metrics = Browser(url).ask("/metrics")[0]
    finally:
        serving.terminate()
        serving.wait(20)
    shutil.rmtree(OUT, ignore_errors=True)
    for file in NEEDED:
        os.makedirs(os.path.dirname(os.path.join(OUT, "n1", file)), exist_ok=True)
        shutil.copyfile(os.path.join(home, file), os.path.join(OUT, "n1", file))
    shutil.rmtree(top)
    texts = {
        f"{OUT}/expected.json": json.dumps(left, indent=1),
        f"{NAMES}/openapi.json": json.dumps({part: interface[part] for part in ["openapi", "paths", "components"]}, separators=(",", ":"), sort_keys=True),
        f"{NAMES}/commands.txt": sorted_lines(commands(earlier_commands())),
        f"{NAMES}/options.txt": sorted_lines(options()),
        f"{NAMES}/metrics.txt": sorted_lines(metrics(served_metrics)),
    }
    for file, text in texts.items():
        with open(file, "w") as out:
            out.write(text + "\n")


main()
