"""Installs and configures proxies, for the suites `proxies` and `forward-auth`."""

from pathlib import Path

from harness import ROOT
from harness.install import Home

CONDA = Home(ROOT / "target/proxies")


def conda_program(name: str) -> str:
    """The path of Traefik or Caddy, which Debian lacks or has in an old version."""
    if not (CONDA.bin / name).exists():
        CONDA.conda("traefik", "caddy")
    return str(CONDA.bin / name)


def confined_to(directory: Path) -> dict[str, str]:
    """The environment of a proxy that stores its state in this directory."""
    return dict.fromkeys(["HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"], str(directory))


def nginx_command(directory: Path, http: str, modules: str = "") -> list[str]:
    """Writes a main configuration with these directives in its `http` block, and returns the command that runs it."""
    paths = "".join(f"{kind}_temp_path {directory}/{kind}; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    main = directory / "nginx.conf"
    main.write_text(f"{modules}pid {directory}/pid; error_log stderr; events {{}}\nhttp {{ access_log off; {paths}\n{http}\n}}\n")
    return ["nginx", "-c", str(main), "-g", "daemon off; master_process off;", "-e", "stderr"]
