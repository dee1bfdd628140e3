"""OAuth2 Proxy, in front of a page that shows which headers it got."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from bench import Bench, Seen
from home import Home


class Page(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        names = ("Preferred-Username", "Email", "Groups")
        told = "\n".join(self.headers[f"X-Forwarded-{name}"] or "" for name in names)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(told.encode())

    def log_message(self, *_: object) -> None:
        pass


def install(home: Home) -> None:
    home.conda("oauth2-proxy")


def connect(bench: Bench) -> Seen:
    behind = ThreadingHTTPServer(("127.0.0.1", 0), Page)
    threading.Thread(target=behind.serve_forever, daemon=True).start()
    proxy = bench.home.bin / "oauth2-proxy"
    bench.add(f"upstream=http://127.0.0.1:{behind.server_port}/")
    # There is no TLS in front of it here.
    env = bench.environment() | {"OAUTH2_PROXY_COOKIE_SECURE": "false"}
    bench.start("proxy", proxy, f"--http-address={bench.at}", env=env).answers(f"{bench.address}/ping")

    bench.page.goto(f"{bench.address}/oauth2/start?rd=/")
    bench.sign_in()
    bench.page.wait_for_url(f"{bench.address}/")
    name, email, groups = bench.page.inner_text("body").split("\n")
    behind.shutdown()
    assert "oauth2-proxy-users" in groups, groups
    return Seen(bench.home.version("oauth2-proxy"), name, email, f"in {groups}")
