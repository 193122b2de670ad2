# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`promtact compose`, on real output of Compose and on generated projects. It needs no privileges.

usage: [SEED=N] compose_test.py PROMTACT
"""

import copy
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

PROMTACT = os.path.abspath(sys.argv.pop(1))
HERE = pathlib.Path(__file__).resolve().parent
SHOP = HERE / "corpus/compose_fuzz/shop.json"
PATRONI = HERE.parents[2] / "examples/patroni"
SEED = int(os.environ.get("SEED", "1"))


def places(value, path=""):
    """Yields each value's container, its key there, and its name in the converter's messages."""
    if isinstance(value, (dict, list)):
        for key in list(value) if isinstance(value, dict) else range(len(value)):
            name = f"{path}[{key}]" if isinstance(value, list) else f"{path}.{key}".lstrip(".")
            yield value, key, name
            yield from places(value[key], name)


def project(**services):
    return {"name": "p", "services": {name: {"image": "i", **fields}
                                      for name, fields in services.items()}}


class Compose(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = pathlib.Path(scratch.name).resolve()
        self.random = random.Random(SEED)
        for name in ("scripts", "state"):
            (self.home / name).mkdir()
        (self.home / "web.conf").touch()
        self.shop = json.loads(SHOP.read_text().replace('"/project', f'"{self.home}'))

    def call(self, document, *flags):
        text = document if isinstance(document, str) else json.dumps(document, indent=1)
        return subprocess.run([PROMTACT, "compose", "-", *flags], input=text, cwd=self.home,
                              text=True, capture_output=True)

    def cluster(self, document, *flags):
        done = self.call(document, *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["cluster"]

    def not_honoured(self, document):
        done = self.call(document)
        self.assertEqual(done.returncode, 0, done.stderr)
        return set(re.findall(r"^    (.*)", done.stderr.partition("not honoured:")[2], re.M))

    @staticmethod
    def names(done, path):
        return any(re.match(re.escape(named) + r"($|[.\[])", path)
                   for named in re.findall(r"^    (.*)", done.stderr, re.M))

    @unittest.skipUnless(shutil.which("docker-compose"), "needs docker-compose")
    def test_the_recorded_outputs_convert_like_those_of_compose(self):
        for source, recorded in ((HERE / "testdata/shop.yaml", SHOP),
                                 (PATRONI / "compose.yaml", PATRONI / "compose.json")):
            words = ["docker-compose", "-f", source, "--project-directory", "/project", "config"]
            if b"--format" not in subprocess.check_output([*words, "--help"]):
                self.skipTest("needs Compose 2 or later")
            fresh = subprocess.check_output([*words, "--format", "json"], text=True)
            self.assertEqual(self.cluster(fresh), self.cluster(recorded.read_text()))

    def test_restart_policies_are_converted_or_refused(self):
        def project(**fields):
            return {"services": {"a": {"image": "a", "command": ["a"], **fields}}}

        for fields, expected in (
                ({"restart": "no"}, (None, None)),
                ({"restart": "unless-stopped"}, ("always", None)),
                ({"restart": "on-failure:3"}, ("on-failure", 3)),
                ({"deploy": {"restart_policy": {"max_attempts": 2}}}, ("always", 2))):
            container = self.cluster(project(**fields), "--strict")["overrides"][0]["container"]
            self.assertEqual((container.get("restart"), container.get("maxRestarts")), expected)
        for text in ("often", "on-failure:", "on-failure:-1", "always:2"):
            self.assertIn("must be no, always", self.call(project(restart=text)).stderr)

    def test_both_restart_settings_take_every_condition_of_compose(self):
        def both(name):
            return (project(a={"restart": name}),
                    project(a={"deploy": {"restart_policy": {"condition": name}}}))

        for name, expected in (("no", None), ("none", None), ("on-failure", "on-failure"),
                               ("any", "always"), ("always", "always"),
                               ("unless-stopped", "always")):
            for document in both(name):
                container = self.cluster(document, "--strict")["overrides"][0]["container"]
                self.assertEqual(container.get("restart"), expected, document)
        for document in both("often") + both("no:0"):
            self.assertEqual(self.call(document).returncode, 2)

    def test_names_exactly_what_differs(self):
        self.assertEqual(self.not_honoured(self.shop), {"services." + name for name in (
            "db.deploy.resources", "db.environment.SHOP_NEVER_SET", "db.volumes[1].read_only",
            "web_app.privileged", "web_app.volumes[0]", "web_app.volumes[3]")})
        self.assertEqual(self.call(self.shop, "--strict", "--out", "s.json").returncode, 1)
        self.assertFalse((self.home / "s.json").exists())
        roles = self.cluster((PATRONI / "compose.json").read_text(), "--strict")["roles"]
        self.assertEqual({name: role["nodes"] for name, role in roles.items()},
                         {"etcd": [1, 2, 3], "haproxy": [4], "patroni": [5, 6, 7]})

    def test_shared_volumes_and_separate_networks_are_named(self):
        shared = {"volumes": [{"type": "volume", "source": "v", "target": "/v"}]}
        for document, expected in (
                (project(a=shared), set()),
                (project(a={**shared, "scale": 2}), {"services.a.volumes[0]"}),
                (project(a=shared, b=shared), {"services.a.volumes[0]", "services.b.volumes[0]"}),
                (project(a={"hostname": "h", "scale": 2}), {"services.a.hostname"}),
                (project(a={"user": "${UID}"}), {"services.a.user"}),
                (project(a={"networks": {"x": None}}, b={"networks": {"y": None}}), {"networks"})):
            self.assertEqual(self.not_honoured(document), expected)

    def test_every_changed_value_shows_in_the_scenario_or_is_named(self):
        before = self.call(self.shop).stdout
        for parent, key, path in places(self.shop):
            old = parent[key]
            if isinstance(old, (dict, list)) or path.endswith(".name"):  # the engine's own names
                continue
            parent[key] = not old if isinstance(old, bool) else 3 if old == 2 else f"{old}1"
            done = self.call(self.shop)
            parent[key] = old
            self.assertIn(done.returncode, (0, 2), path)
            self.assertTrue(done.stdout != before or self.names(done, path), path)

    def test_an_unknown_key_is_named_wherever_it_is(self):
        for parent, key, path in places(self.shop):
            if isinstance(parent[key], dict) and key != "environment":
                parent[key]["novel"] = self.random.choice([1, "a", [2], False])
                done = self.call(self.shop)
                del parent[key]["novel"]
                self.assertTrue(path + ".novel" in done.stderr or self.names(done, path), path)

    def test_damaged_input_is_converted_or_refused_with_its_place(self):
        values = [None, "", "/", "..", "{id}", "\0", -1, 2**64, 1.5, True, [], {}, [[]], "db"]
        for _ in range(150):
            document = copy.deepcopy(self.shop)
            for parent, key, _ in self.random.sample(list(places(document)), 2):
                parent[key] = self.random.choice(values)
            done = self.call(document)
            self.assertIn(done.returncode, (0, 2), document)
            self.assertRegex(done.stdout or done.stderr, r'"cluster"|stdin:\d+:\d+: ')

    def test_a_service_waits_for_what_its_dependencies_wait_for(self):
        for _ in range(30):
            services, awaited = {}, {}
            for name in "abcdef":
                conditions = {other: self.random.choice(["service_started", "service_healthy"])
                              for other in services if self.random.random() < 0.4}
                awaited[name] = {ord(other) - 96 for other in conditions
                                 if conditions[other] == "service_healthy"}
                awaited[name].update(*[awaited[other] for other in conditions])
                services[name] = {"healthcheck": {"test": ["CMD", "true"]}, "depends_on": {
                    other: {"condition": conditions[other]} for other in conditions}}
            overrides = self.cluster(project(**services))["overrides"]
            self.assertEqual([set(one.get("after", [])) for one in overrides], [*awaited.values()])

    def test_images_and_roles(self):
        document = project(a={"image": "host:5000/a"}, b={"image": "b:1@sha256:00"},
                           c={"image": None, "build": {"context": "."}}, d={}, leader={})
        document["x-promtact"] = {"roles": {"pair": ["a", "d"]}}
        cluster = self.cluster(document, "--image", "i:latest=x.tar", "--image", "d=/")
        self.assertEqual([one["root"] for one in cluster["overrides"]], [
            "images.tar:host:5000/a:latest", "images.tar:b:1", "images.tar:p-c:latest", "/",
            "x.tar"])
        self.assertEqual(list(cluster["roles"]), ["pair", "b", "c", "leader-service"])
        self.assertEqual([name for name, role in cluster["roles"].items() if "guessed" not in role],
                         ["pair"])
        document["x-promtact"]["scenario"] = {"cluster": {"directory": "state"}}
        document["services"] = dict(reversed(document["services"].items()))
        self.assertEqual(self.cluster(document)["overrides"][1]["root"],
                         f"{self.home}/images.tar:b:1")
        self.assertIn("docker save -o images.tar b:1 host:5000/a:latest i:latest p-c:latest",
                      self.call(document).stderr)

    def test_a_named_client_finds_its_servers_ports_and_credentials(self):
        def shell(script):
            return {"command": ["sh", "-c", script], "environment": {"P": "from env"}}
        for name, server, expected in (
                ("redis", {"image": "x/redis:7", "command": ["--requirepass a", "--port", "1"]},
                 {"password": "a", "ports": {"2": 1}}),
                ("redis", shell('exec redis-server --requirepass "$${P}"'),
                 {"password": "from env"}),
                ("nats", {"command": ["/nats-server", "--user", "nats", "--pass=a 'b"]},
                 {"user": "nats", "password": "a 'b"}),
                ("postgres", shell("mkdir -p 7 && postgres -p 8"), {"ports": {"2": 8}}),
                ("etcd", {"command": ["etcd", "--listen-client-urls=http://0.0.0.0:4"]},
                 {"ports": {"2": 4}})):
            document = project(a={"image": name + "-exporter", "command": ["wait", name]}, b=server)
            client = self.cluster(document, "--client", name)["client"]
            self.assertEqual(client["groups"][0]["nodes"], [2])
            self.assertEqual({key: client[key] for key in ("user", "password", "ports")
                              if key in client}, expected)
            document["x-promtact"] = {"scenario": {"cluster": {"client": {"name": name}}}}
            self.assertEqual(self.cluster(document)["client"], client)

    def test_sentinels_get_no_clients(self):
        document = project(a={"image": "redis"}, b={"image": "x/redis-sentinel"},
                           c={"command": ["redis-server", "--sentinel", "--port", "5"]},
                           sentinel={"build": {"context": "."}})
        client = self.cluster(document, "--client", "redis", "--client-port", "7",
                              "--client-user", "u")["client"]
        self.assertEqual([client[key] for key in ("groups", "sentinels", "ports", "port", "user")],
                         [[{"nodes": [1], "count": 3}], [2, 3, 4], {"3": 5}, 7, "u"])

    def test_a_bad_client_or_network_is_refused(self):
        for cluster, cause in (
                ({"client": {"name": "mysql"}}, "etcd, nats, postgres or redis"),
                ({"client": {"name": "etcd"}}, "--client-service"),
                ({"client": {"name": "redis", "command": ["x"]}}, 'excludes "command"'),
                ({"client": {"name": "redis", "password": 987654}}, "must be a string"),
                ({"client": {"name": "redis", "database": "d"}}, "database"),
                ({"client": {"name": "redis", "ports": {"3": 1}}}, "node id"),
                ({"client": {"name": "redis"}}, 'no workload "queue"'),
                *(({"network": {"subnet": subnet}}, "must be a network") for subnet in (
                    "172.32.0.0/16", "10.0.0.0/7", "127.0.0.0/8", "fd00::/64", "10.0.0.0")),
                ({"network": {"subnet": "10.0.0.0/30"}}, "too small"),
                *(({"network": {"addresses": {"1": address}}}, "in the subnet") for address in (
                    "172.18.0.0", "172.18.255.255", "172.19.0.2", "::1", 5)),
                ({"network": {"addresses": dict.fromkeys("12", "172.18.0.9")}}, "two nodes")):
            done = self.call({**project(a={"image": "redis", "scale": 2}), "x-promtact": {
                "scenario": {"workload": {"type": "queue"}, "cluster": cluster}}})
            self.assertEqual((done.returncode, done.stdout), (2, ""), cause)
            self.assertIn(cause, done.stderr)
            self.assertNotIn("987654", done.stderr)

    def test_bad_input_names_its_cause(self):
        for document, flags, cause in (
                ("services:\n  a: {}\n", [], "config --format json"), ("", [], "stdin:1:1"),
                ({}, [], 'no "services"'), (project(a={"scale": 65}), [], "1 to 64"),
                (project(a={"command": "a b"}), [], "stdin:6:15: services.a.command is a string"),
                (project(a={"stop_signal": "SIGNONE"}), [], "stdin:6:"),
                (project(a={"depends_on": {"a": {}}}), [], "cycle"),
                ({**project(a={}), "x-promtact": {"scenario": {"stpes": 1}}}, [], "stpes"),
                (project(a={}), ["--job", "b"], "no service is named b"),
                (project(a={}), ["--image", "b=c"], 'no service or image is named "b"'),
                (project(a={}), ["--image", "a"], "NAME=PATH")):
            done = self.call(document, *flags)
            self.assertEqual((done.returncode, done.stdout), (2, ""), cause)
            self.assertIn(cause, done.stderr)
            self.assertNotIn("/stdin", done.stderr)

    def test_a_scenario_is_private_and_an_edited_one_is_kept(self):
        file = self.home / "s.json"
        self.call(self.shop, "--out", "s.json")
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        edited = file.read_text().replace("300", "301")
        file.write_text(edited)
        self.assertEqual(self.call(self.shop, "--out", "s.json").returncode, 2)
        self.assertEqual(file.read_text(), edited)


if __name__ == "__main__":
    print("seed", SEED)
    unittest.main()
