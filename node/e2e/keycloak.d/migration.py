"""Moves a realm from a real Keycloak to Symbolon, without restarting or reconfiguring its apps.

Users enroll an authenticator app and passkeys on Keycloak's pages, and sign in to two apps. The suite exports the realm,
stops Keycloak, starts Symbolon at the same origin, imports the export, and repeats the sign-ins.

    node/e2e/keycloak                both halves
    node/e2e/keycloak --export-only  only the Keycloak half
    node/e2e/keycloak --reuse        only the Symbolon half, with the last export and newly started apps

The binary is target/debug/symbolon, or SYMBOLON. Keycloak and the Python packages are installed below target/keycloak.
Everything runs on loopback, and ends with this script."""

import shutil
import signal
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parents[1]
HOME = HERE.parents[1] / "target/keycloak"
PACKAGES = ["playwright>=1.50", "flask>=3", "authlib>=1.6", "requests>=2.32", "pyjwt[crypto]>=2.10"]


def main() -> None:
    from harness import SYMBOLON
    from harness.install import Home

    export_only = "--export-only" in sys.argv
    if not export_only and not SYMBOLON.exists():
        sys.exit(f"keycloak: {SYMBOLON} not found; build it with `cargo build -p symbolon-node`")
    chromium = next(filter(None, map(shutil.which, ["chromium", "chromium-browser", "google-chrome"])), None)
    if not chromium:
        sys.exit("keycloak: Chromium not found; install it with `sudo apt-get install chromium`")
    Home(HOME / "driver").enter(*PACKAGES)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    from migration_steps import run_suite

    run_suite(None if export_only else SYMBOLON, chromium, HOME, reuse="--reuse" in sys.argv)
    print("keycloak: passed")


if __name__ == "__main__":
    if sys.argv[1:] not in ([], ["--reuse"], ["--export-only"]):
        sys.exit(__doc__)
    sys.dont_write_bytecode = True
    sys.path.append(str(HERE))
    main()
