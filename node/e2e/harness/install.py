"""Installs third-party software."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from importlib.metadata import Distribution
from pathlib import Path

from .processes import run


def package_name(requirement: str) -> str:
    return re.split(r"[^\w.-]", requirement)[0]


class Home:
    """The folder of one app. Each way of installing does nothing the second time."""

    def __init__(self, folder: Path):
        self.folder = folder
        self.bin = folder / "bin"

    def conda(self, *packages: str) -> None:
        """Packages of conda-forge."""
        self.once("conda", packages, ["micromamba", "create", "-y", "-q", "-p", self.folder, "-c", "conda-forge", *packages])

    def pip(self, *packages: str) -> None:
        """Packages of PyPI, in an environment of their own."""
        if not (self.bin / "pip").exists():
            run("python3", "-m", "venv", self.folder)
        self.once("pip", packages, [self.bin / "pip", "install", "-q", "--disable-pip-version-check", *packages])

    def enter(self, *packages: str) -> None:
        """Installs PyPI packages and restarts the script in their environment, unless it already runs there."""
        if Path(sys.prefix).resolve() != self.folder.resolve():
            self.pip(*packages)
            sys.stdout.flush()
            os.execv(self.bin / "python3", [str(self.bin / "python3"), *sys.argv])

    def pip_without(self, package: str, *omitted: str) -> None:
        """A package of PyPI with its direct dependencies, except the omitted ones."""
        self.pip_selecting(package, lambda name: name not in omitted)

    def pip_selecting(self, requirement: str, is_wanted: Callable[[str], bool], *indirect: str) -> None:
        """A package of PyPI with some of its direct dependencies, selected by name, and the indirect ones that those lack."""
        if not (self.bin / "pip").exists():
            run("python3", "-m", "venv", self.folder)
        install: list[str | Path] = [self.bin / "pip", "install", "-q", "--disable-pip-version-check", "--no-compile"]
        self.once("pip-alone", (requirement,), [*install, "--no-deps", requirement])
        installed = next(iter(Distribution.discover(name=package_name(requirement), path=[str(self.site_packages())])))
        required = [line for line in installed.requires or [] if "extra ==" not in line]
        wanted = tuple(line for line in required if is_wanted(package_name(line))) + indirect
        self.once("pip", wanted, [*install, *wanted])

    def site_packages(self) -> Path:
        return next(self.folder.glob("lib/python3*/site-packages"))

    def maven(self, group: str, artifact: str, version: str) -> None:
        """A distribution from Maven Central, unpacked without its top directory."""
        self.folder.mkdir(parents=True, exist_ok=True)
        name = f"{group}:{artifact}:{version}:tar.gz"
        script = 'cd "$1" && mvn -q dependency:copy -Dartifact="$2" -DoutputDirectory=. && tar xf "$3" --strip-components=1 && rm "$3"'
        self.once("maven", (name,), ["sh", "-c", script, "sh", self.folder, name, f"{artifact}-{version}.tar.gz"])

    def npm(self, *packages: str) -> None:
        """Packages of npm."""
        self.folder.mkdir(parents=True, exist_ok=True)
        install: list[str | Path] = ["npm", "install", "--silent", "--no-fund", "--no-audit", "--prefix", self.folder, *packages]
        self.once("npm", packages, install)

    def go(self, module: str) -> None:
        """A program made of a Go module."""
        env = {"GOBIN": str(self.bin), "GOFLAGS": "-modcacherw", "CGO_ENABLED": "0"}
        self.once("go", (module,), ["go", "install", module], env)

    def debian(self, *packages: str) -> None:
        """Packages of Debian, for the whole machine. No service is started."""
        known = subprocess.run(["dpkg-query", "-W", "-f=${Status}\n", *packages], capture_output=True, text=True).stdout
        if known.count(" installed") == len(packages):
            return
        assert os.getuid() == 0, f"missing: sudo apt-get install {' '.join(packages)}"
        policy = Path("/usr/sbin/policy-rc.d")
        is_ours = not policy.exists()
        if is_ours:
            policy.write_text("#!/bin/sh\nexit 101\n")
            policy.chmod(0o755)
        try:
            wait = ["-o", "DPkg::Lock::Timeout=300"]
            env = {"DEBIAN_FRONTEND": "noninteractive"}
            run("apt-get", *wait, "update", "-qq")
            run("apt-get", *wait, "install", "-y", "-qq", "--no-install-recommends", *packages, env=env)
        finally:
            if is_ours:
                policy.unlink()

    def version(self, package: str) -> str:
        """Which version of a package is installed."""
        for file in self.folder.glob(f"conda-meta/{package}-*.json"):
            told = json.loads(file.read_text())
            if told["name"] == package:
                return str(told["version"])
        named = package.replace("-", "_")
        for folder in self.folder.glob(f"lib/python3*/site-packages/{named}-*.dist-info"):
            return folder.name.removeprefix(f"{named}-").removesuffix(".dist-info")
        return str(json.loads((self.folder / "node_modules" / package / "package.json").read_text())["version"])

    def once(self, way: str, packages: tuple[str, ...], install: list[str | Path], env: dict[str, str] | None = None) -> None:
        note = self.folder / f".installed-{way}"
        wanted = "\n".join(packages)
        if note.exists() and note.read_text() == wanted:
            return
        if way == "conda":
            shutil.rmtree(self.folder, ignore_errors=True)
        run("nice", *install, env=env)
        note.write_text(wanted)
