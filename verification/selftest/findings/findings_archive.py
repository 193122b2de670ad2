# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Downloads Debian packages with apt, without using or changing the host's package state."""

import functools
import hashlib
import os
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple, Sequence
from urllib.parse import unquote

SNAPSHOT = "https://snapshot.debian.org"
DOWNLOADS_MAX = 4
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
HOST_SETTINGS = [f"Acquire::{name}" for name in (
    "http", "https", "Retries", "ForceIPv4", "ForceIPv6", "Check-Valid-Until", "Check-Date")]
EXPIRED = ("\nThe mirror's index has expired. Set "
           "MIRROR to a current mirror or, if you trust this one although it is old, set\n"
           "  APT_OPTIONS='Acquire::Check-Valid-Until false;'")


class Unavailable(Exception):
    """This host cannot run the scenario."""


class Package(NamedTuple):
    name: str
    version: str
    path: str  # on a mirror
    sha256: str
    sha1: str  # only the file's name in the snapshot archive


def call(*command: str | Path, **environment: str) -> str:
    if not shutil.which(command[0]):
        raise Unavailable(f"{command[0]} is missing")
    ran = subprocess.run(command, capture_output=True, text=True,
                         env=os.environ | {"LC_ALL": "C"} | environment)
    if ran.returncode != 0:
        raise Unavailable(f"{command[0]} failed:\n{(ran.stdout + ran.stderr).strip()}")
    return ran.stdout


@functools.cache  # apt may have to read all of its indexes
def host_mirror() -> str:
    known = call("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
    if not known:
        raise Unavailable("apt knows no Debian mirror: run apt-get update, or set MIRROR")
    return known[0]


class Archive:
    """Keeps indexes and packages in `cache`."""

    def __init__(self, cache: Path) -> None:
        self.cache = cache.resolve()
        self.cache.mkdir(parents=True, exist_ok=True)
        self.mirror = (os.environ.get("MIRROR", "").strip() or host_mirror()).rstrip("/")
        self.snapshot = (os.environ.get("SNAPSHOT") or SNAPSHOT).rstrip("/")
        self.settings = (call("apt-config", "dump", "--no-empty", *HOST_SETTINGS) +
                         os.environ.get("APT_OPTIONS", ""))

    def apt(self, state: Path, *command: str | Path) -> str:
        # The settings may hold a proxy's password, so they are not left in the cache.
        with tempfile.NamedTemporaryFile("w") as settings:
            print(f'Dir "{state}"; Dir::State::status "/dev/null"; APT::Sandbox::User "root";',
                  'Acquire::Languages "none"; Acquire::ForceHash "SHA256";', self.settings,
                  sep="\n", file=settings, flush=True)
            (state / "etc/apt/apt.conf.d").mkdir(parents=True, exist_ok=True)
            return call(*command, APT_CONFIG=settings.name)

    def current(self, names: Sequence[str], suite: str) -> list[Package]:
        """Downloads what the suite's signed index lists for `names` and their dependencies."""
        state = self.cache / suite
        for folder in ("etc/apt/preferences.d", "var/lib/apt/lists", "var/cache/apt/archives"):
            (state / folder).mkdir(parents=True, exist_ok=True)
        source = f"deb [signed-by={KEYRING}] {self.mirror} {suite} main\n"
        (state / "etc/apt/sources.list").write_text(source)
        try:
            self.apt(state, "apt-get", "update", "-qq", "--error-on=any")
        except Unavailable as error:
            raise Unavailable(f"{error}{EXPIRED * ('is expired' in str(error))}") from error
        listed = self.apt(state, "apt-get", "install", "-qq", "--print-uris",
                          "--no-install-recommends", *names)
        packages = []
        for url, file, _, digest in (line.split() for line in listed.splitlines()
                                     if line.startswith("'")):
            name, version, _ = unquote(file).split("_")
            packages.append(Package(name, version, unquote(url[url.rindex("/pool/") + 1:-1]),
                                    digest.removeprefix("SHA256:"), ""))
        return sorted(package._replace(sha1=hashlib.sha1(file.read_bytes()).hexdigest())
                      for package, file in zip(packages, self.fetch_all(packages)))

    def fetch_all(self, packages: Sequence[Package]) -> list[Path]:
        with ThreadPoolExecutor(DOWNLOADS_MAX) as pool:
            return list(pool.map(self.fetch, packages))

    def fetch(self, package: Package) -> Path:
        """A file with the package's SHA-256: from the cache, the mirror or the snapshot archive."""
        file = self.cache / f"{package.sha256}.deb"
        if file.exists() and hashlib.sha256(file.read_bytes()).hexdigest() == package.sha256:
            return file
        urls, errors = [f"{self.mirror}/{package.path}"], []
        if package.sha1:
            urls.append(f"{self.snapshot}/file/{package.sha1}")
        for url in urls:
            with tempfile.TemporaryDirectory(dir=self.cache) as folder:
                try:
                    self.apt(Path(folder), "/usr/lib/apt/apt-helper", "-qq", "download-file", url,
                             Path(folder, "deb"), f"SHA256:{package.sha256}")
                    return Path(folder, "deb").replace(file)
                except Unavailable as error:
                    errors.append(str(error))
        raise Unavailable("\n".join([f"cannot download {package.name} {package.version}", *errors]))
