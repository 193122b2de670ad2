# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Installs with the real apt, from a mirror and a snapshot archive on loopback."""
import contextlib
import functools
import hashlib
import http.server
import io
import os
import shutil
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

import findings_pins
from findings_archive import Unavailable, call

UNSIGNED = 'Acquire::AllowInsecureRepositories "true"; APT::Get::AllowUnauthenticated "true";'


class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        del self.headers["If-Modified-Since"]  # the index changes several times in a second
        self.server.requests.append((self.path, self.headers["User-Agent"]))
        super().do_GET()

    def log_message(self, *_):
        pass


class Pins(unittest.TestCase):
    def setUp(self):
        self.here = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root, self.snapshot = self.here / "roots/db", self.here / "snapshot/file"
        self.snapshot.mkdir(parents=True)
        server = self.enterContext(http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), functools.partial(Handler, directory=self.here)))
        self.requests = server.requests = []
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        url = f"http://127.0.0.1:{server.server_port}"
        (self.here / "apt.conf").write_text(
            f'Dir::Etc "{self.here}/none"; APT::Default-Release "other"; Acquire::Retries "0";'
            'Acquire::http { Proxy "DIRECT"; User-Agent "host"; Pipeline-Depth "0"; };')
        self.enterContext(mock.patch.dict(
            os.environ, MIRROR=f"{url}/mirror/", SNAPSHOT=f"{url}/snapshot", APT_OPTIONS=UNSIGNED,
            APT_CONFIG=str(self.here / "apt.conf")))
        self.enterContext(mock.patch("findings_pins.FOLDER", self.here))
        self.enterContext(mock.patch("findings_packages.TOOLS", ()))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.publish("1")

    def publish(self, version, expiry=""):
        """The mirror has only this version of db and its library. The archive keeps all."""
        mirror, index = self.here / "mirror", ""
        shutil.rmtree(mirror, ignore_errors=True)
        (mirror / "pool").mkdir(parents=True)
        for name, depends in (("db", "Depends: lib++\n"), ("lib++", "")):
            control = (f"Package: {name}\nVersion: 3:{version}+ds-1~x\nArchitecture: all\n"
                       f"{depends}Maintainer: none\nDescription: none\n")
            source, path = self.here / name, f"pool/{name}_{version}+ds-1~x_all.deb"
            (source / "DEBIAN").mkdir(parents=True, exist_ok=True)
            (source / "DEBIAN/control").write_text(control)
            (source / name).write_text(version)
            call("dpkg-deb", "-Znone", "--nocheck", "--build", source, mirror / path)
            data = (mirror / path).read_bytes()
            (self.snapshot / hashlib.sha1(data).hexdigest()).write_bytes(data)
            index += (f"{control}Filename: {path}\nSize: {len(data)}\n"
                      f"SHA256: {hashlib.sha256(data).hexdigest()}\n\n")
        path = f"main/binary-{call('dpkg', '--print-architecture').strip()}/Packages"
        (mirror / "dists/sid" / path).parent.mkdir(parents=True)
        (mirror / "dists/sid" / path).write_text(index)
        (mirror / "dists/sid/Release").write_text(
            f"Codename: sid\nDate: Sat, 01 Jan 2000 00:00:0{version} UTC\n{expiry}SHA256:\n"
            f" {hashlib.sha256(index.encode()).hexdigest()} {len(index)} {path}\n")

    def install(self, versions="pinned"):
        self.requests.clear()
        version = findings_pins.sid_version(["db"], self.root, versions)
        for name in ("db", "lib++"):
            self.assertEqual((self.root / name).read_text(), version)
        return version

    def pin_on_another_host(self):
        self.install("record")
        shutil.rmtree(self.root.parent)

    def asked(self):
        return {path.split("/")[1] for path, _ in self.requests}

    def test_pinned_packages_come_from_the_mirror_once_and_need_no_index(self):
        self.pin_on_another_host()
        self.assertEqual((self.install(), self.asked()), ("1", {"mirror"}))
        self.assertEqual(len(self.requests), 2)
        self.assertEqual((self.install(), self.asked()), ("1", set()))

    def test_the_snapshot_archive_serves_what_sid_has_replaced(self):
        self.pin_on_another_host()
        self.publish("2")
        self.assertEqual((self.install(), self.asked()), ("1", {"mirror", "snapshot"}))
        self.assertEqual(self.install("latest"), "2")
        self.assertEqual((self.install(), self.asked()), ("1", set()))
        self.assertNotIn("warning", self.output.getvalue())

    def test_a_wrong_checksum_is_refused_in_the_cache_on_the_mirror_and_in_the_archive(self):
        self.install("record")
        shutil.rmtree(self.root)
        for file in [*self.here.rglob("*.deb"), *self.snapshot.iterdir()]:
            file.write_bytes(file.read_bytes().replace(b"none", b"else"))
        with self.assertRaisesRegex(Unavailable, "Hash Sum mismatch"):
            self.install()
        self.assertEqual(self.asked(), {"mirror", "snapshot"})
        self.assertFalse(self.root.exists())
        self.publish("2")
        self.assertEqual(self.install(), "2")
        self.assertIn("not the pinned ones", self.output.getvalue())

    def test_a_failed_installation_keeps_the_root_and_the_pins(self):
        self.install("record")
        self.publish("2")
        next(self.here.glob("mirror/pool/lib*")).unlink()
        with self.assertRaisesRegex(Unavailable, "cannot download lib"):
            self.install("record")
        self.assertEqual((self.install(), self.asked()), ("1", set()))

    def test_recording_one_root_leaves_the_pins_of_another(self):
        findings_pins.sid_version(["lib++"], self.root.with_name("other"), "record")
        self.install("record")
        self.publish("2")
        self.install("record")
        pins = findings_pins.load(findings_pins.debian_file())
        self.assertEqual([(pin.name, pin.version, roots) for pin, roots in pins.items()], [
            ("db", "3:2+ds-1~x", {"db"}), ("lib++", "3:1+ds-1~x", {"other"}),
            ("lib++", "3:2+ds-1~x", {"db"})])

    def test_a_damaged_pin_is_an_error_with_its_line(self):
        findings_pins.debian_file().write_text("# comment\ndb\t1\tpool/db.deb\t\t\tdb\n")
        with self.assertRaisesRegex(Unavailable, r"\.tsv:2: "):
            self.install()

    def test_an_unsigned_or_expired_index_is_refused(self):
        with mock.patch.dict(os.environ, APT_OPTIONS=""), \
                self.assertRaisesRegex(Unavailable, "not signed"):
            self.install("latest")
        self.publish("2", "Valid-Until: Sun, 02 Jan 2000 00:00:00 UTC\n")
        with self.assertRaisesRegex(Unavailable, "Set MIRROR to a current mirror"):
            self.install("latest")

    def test_apt_gets_the_download_settings_of_the_host_and_then_those_of_the_user(self):
        for options, wanted in (("", "host"), ('Acquire::http::User-Agent "user";', "user")):
            os.environ["APT_OPTIONS"] += options
            self.pin_on_another_host()
            self.assertEqual({agent.split()[0] for _, agent in self.requests}, {wanted})


if __name__ == "__main__":
    if not shutil.which("apt-get"):
        print("unsupported: needs apt")
        sys.exit(77)
    unittest.main()
