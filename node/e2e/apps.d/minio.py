"""MinIO, at its console."""

from bench import Bench, Seen, free_port
from home import Home


def install(home: Home) -> None:
    home.conda("minio-server")


def connect(bench: Bench) -> Seen:
    bench.add()
    env = {"HOME": str(bench.scratch)} | bench.environment() | {"MINIO_UPDATE": "off", "MINIO_ROOT_USER": "root", "MINIO_ROOT_PASSWORD": "long-enough-1"}
    bench.shell("a shell", env)
    options = ["--address", f"127.0.0.1:{free_port()}", "--console-address", bench.at]
    bench.start("minio", bench.home.bin / "minio", "server", bench.scratch / "data", *options, env=env).answers(f"{bench.address}/login")

    page = bench.page
    page.goto(f"{bench.address}/login")
    page.get_by_text("127.0.0.1").first.click()
    bench.sign_in()
    page.wait_for_url(lambda url: "oauth_callback" not in url and "login" not in url)
    session = bench.ask("/api/v1/session")
    assert "admin:*" in str(session["permissions"]), session
    return Seen(bench.home.version("minio-server"), "eva", "", "policy consoleAdmin")
