# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
""".ci/setup with the real apt and dpkg, on a repository and a package database of its own."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

LOCKS = ("var/lib/dpkg/lock-frontend", "var/lib/dpkg/lock", "var/lib/apt/lists/lock",
         "var/cache/apt/archives/lock")


class Setup(unittest.TestCase):
    def setUp(self):
        root = self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="promtact-")))
        for folder in ("var/lib/dpkg", "var/lib/apt/lists/partial", "var/log/apt", "repository",
                       "var/cache/apt/archives/partial", "etc/apt/apt.conf.d", "package/DEBIAN",
                       "etc/apt/preferences.d"):
            (root / folder).mkdir(parents=True)
        (root / "package/DEBIAN").chmod(0o755)
        (root / "var/lib/dpkg/status").touch()
        (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{root}/repository ./\n")
        (root / "apt.conf").write_text(f"""Dir "{root}/";
            Dir::State::status "{root}/var/lib/dpkg/status";
            APT::Sandbox::User "root";
            DPkg::Options {{ "--root={root}"; "--log=/dev/null";
                             "--force-script-chrootless"; }};\n""")
        self.env = {**os.environ, "APT_CONFIG": f"{root}/apt.conf",
                    "DPKG_ADMINDIR": f"{root}/var/lib/dpkg"}
        (root / "repository/Packages").write_text(
            self.package("promtact-old", "3:1.0") + self.package("promtact-new", "2.0"))

    def package(self, name, version, relations=""):
        control = (f"Package: {name}\nVersion: {version}\nArchitecture: all\n{relations}"
                   "Maintainer: Promtact\nDescription: empty\n")
        (self.root / "package/DEBIAN/control").write_text(control)
        path = self.root / f"repository/{name}.deb"
        subprocess.run(["dpkg-deb", "-Znone", "--build", self.root / "package", path], check=True,
                       stdout=subprocess.DEVNULL)
        return (f"{control}Filename: ./{path.name}\nSize: {path.stat().st_size}\n"
                f"SHA256: {hashlib.sha256(path.read_bytes()).hexdigest()}\n\n")

    def start(self, rows, *flags, optional=()):
        (self.root / "list").write_text(
            "".join(f"{row} build required a test\n" for row in rows)
            + "".join(f"{row} build optional a test\n" for row in optional))
        return self.enterContext(subprocess.Popen(
            [".ci/setup", "--list", self.root / "list", *flags], env=self.env, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))

    def finish(self, process, code, installed):
        output = process.stdout.read()
        self.assertEqual(process.wait(), code, output)
        self.assertNotIn("as root", output)
        found = subprocess.run(["dpkg-query", "-W", "-f", "${Package} "], env=self.env, text=True,
                               capture_output=True)
        self.assertEqual(found.stdout.split(), installed, output)
        return output

    def lock(self, name):
        file = self.enterContext(open(self.root / name, "w"))
        fcntl.lockf(file, fcntl.LOCK_EX)
        return file

    def test_waits_for_each_lock_and_then_installs(self):
        locks = [self.lock(name) for name in LOCKS]
        process = self.start(["promtact-new 2"], "--wait", "120")
        for lock in locks:
            line = next(line for line in process.stdout if "waiting" in line)
            self.assertIn(f"process {os.getpid()} ", line)
            self.assertIn(f"{lock.name};", line)
            lock.close()
        self.finish(process, 0, ["promtact-new"])

    def test_names_the_holder_when_the_wait_ends(self):
        self.lock(LOCKS[0])
        output = self.finish(self.start(["promtact-new 2"], "--wait", "0"), 1, [])
        self.assertIn(f"after 0 s, process {os.getpid()} ", output)

    def test_installs_nothing_on_an_old_distribution(self):
        for flags in ([], ["--check"]):
            output = self.finish(self.start(["promtact-new 2", "promtact-old 2"], *flags), 1, [])
            self.assertRegex(output, r"(?s)promtact-old 2 or later.*offers 1\.0.*too old.*portable")

    def test_takes_the_alternative_that_is_new_enough(self):
        self.finish(self.start(["promtact-old|promtact-new 2"]), 0, ["promtact-new"])

    def install_what_conflicts_with_promtact_rival(self):
        with open(self.root / "repository/Packages", "a") as index:
            index.write(self.package("users-library", "1")
                        + self.package("users-tool", "1", "Depends: users-library\n")
                        + self.package("other-library", "1", "Conflicts: users-library\n")
                        + self.package("promtact-rival", "1", "Depends: other-library\n"))
        installed = ["users-library", "users-tool"]
        self.finish(self.start(["users-tool 1"]), 0, installed)
        return installed

    def test_names_a_conflict_and_changes_nothing(self):
        installed = self.install_what_conflicts_with_promtact_rival()
        for flags in ([], ["--check"]):
            process = self.start(["promtact-new 2", "promtact-rival 1"], *flags)
            output = self.finish(process, 1, installed)
            self.assertIn("promtact-rival would remove users-tool users-library\n", output)
            self.assertNotIn("promtact-new would", output)

    def test_leaves_out_only_the_optional_package_that_conflicts(self):
        installed = self.install_what_conflicts_with_promtact_rival()
        process = self.start(["promtact-new 2"], optional=["promtact-rival 1", "promtact-old 1"])
        output = self.finish(process, 0, ["promtact-new", "promtact-old", *installed])
        self.assertIn("promtact-rival would remove", output)

    def test_keeps_unused_packages_that_apt_is_set_to_remove(self):
        self.finish(self.start(["promtact-old 1"]), 0, ["promtact-old"])
        subprocess.run(["apt-mark", "-qq", "auto", "promtact-old"], env=self.env, check=True)
        with open(self.root / "apt.conf", "a") as settings:
            settings.write('APT::Get::AutomaticRemove "true";\n')
        self.finish(self.start(["promtact-new 2"]), 0, ["promtact-new", "promtact-old"])

    def offer_an_upgrade_under_needrestart(self):
        """Returns the file in which apt's hook notes what needrestart's hook would be told."""
        self.finish(self.start(["promtact-old 1"]), 0, ["promtact-old"])
        (self.root / "repository/Packages").write_text(
            self.package("promtact-old", "3:1.1")
            + self.package("promtact-new", "2.0", "Depends: promtact-old (= 3:1.1)\n"))
        self.env.pop("NEEDRESTART_SUSPEND", None)
        with open(self.root / "apt.conf", "a") as settings:
            settings.write(f'DPkg::Post-Invoke {{"echo $NEEDRESTART_SUSPEND >{self.root}/hook";}};')
        return self.root / "hook"

    def test_names_an_upgrade_first_and_suspends_needrestart(self):
        hook = self.offer_an_upgrade_under_needrestart()
        output = self.finish(self.start(["promtact-new 2"]), 0, ["promtact-new", "promtact-old"])
        self.assertRegex(output, "missing packages: promtact-new\n.*upgrade these installed "
                                 "packages: promtact-old\n.*all required packages are installed\n$")
        self.assertEqual(hook.read_text(), "1\n")

    def test_the_printed_command_suspends_needrestart_too(self):
        hook = self.offer_an_upgrade_under_needrestart()
        subprocess.run(["apt-get", "-qq", "update"], env=self.env, check=True)
        output = self.start(["promtact-new 2"], "--check").stdout.read()
        self.assertIn("upgrade these installed packages: promtact-old\n", output)
        subprocess.run(output.splitlines()[-1] + " -y", shell=True, env=self.env, check=True,
                       capture_output=True)
        self.assertEqual(hook.read_text(), "1\n")

    def offer_a_package_with_the_script(self, script):
        path = self.root / "package/DEBIAN/postinst"
        path.write_text(f"#!/bin/sh -e\n{script}\n")
        path.chmod(0o755)
        with open(self.root / "repository/Packages", "a") as index:
            index.write(self.package("promtact-scripted", "1"))

    def test_the_script_of_a_package_can_print(self):
        self.offer_a_package_with_the_script("echo configured\necho warning >&2")
        output = self.finish(self.start(["promtact-scripted 1"]), 0, ["promtact-scripted"])
        self.assertNotIn("configured", output)

    def test_after_a_failed_script_only_its_package_is_missing(self):
        self.offer_a_package_with_the_script("echo the reason\nexit 1")
        process = self.start(["promtact-new 2", "promtact-scripted 1"])
        output = self.finish(process, 1, ["promtact-new", "promtact-scripted"])
        self.assertRegex(output, "(?s)\nthe reason\n.*missing: promtact-scripted")
        self.assertNotIn("missing: promtact-new", output)

    def test_shows_root_the_error_of_apt(self):
        output = self.finish(self.start(["promtact-absent 1"]), 1, [])
        self.assertRegex(output, "(?s)Get:1 .*Unable to locate package.*apt could not install")


if os.geteuid() != 0 or not shutil.which("apt-get"):
    print("needs root and apt")
    sys.exit(77)
unittest.main()
