"""One node grows to three and five while every interface is written, and survives what its health says."""
import base64
import json
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import harness
from access_kit import settings_in
from harness import PATIENCE_S, SANDSTORE, Process, clean_environment, run, wait_until
from setup_kit import SetupTest, output_of


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def content(name):
    return name * 20_000  # Too large to be stored inline.


# For each kind of data: how to write an item, and whether it reads back.
KINDS = {
    "file": (lambda host, key, name: host.ok("fs", "put", "-", f"/{name}", input=content(name)),
             lambda host, key, name: host.ok("fs", "cat", f"/{name}") == content(name)),
    "object": (lambda host, key, name: host.ok("s3", "cp", "-", f"s3://bucket/{name}", input=content(name)),
               lambda host, key, name: host.ok("s3", "cp", f"s3://bucket/{name}", "-") == content(name)),
    "row": (lambda host, key, name: host.ok("kv", "put", name, name),
            lambda host, key, name: host.ok("kv", "get", name).strip() == name),
    "etcd": (lambda host, key, name: host.https("etcd-api-listen", "POST", "/v3/kv/put", key, {"key": encoded(name)}),
             lambda host, key, name: "kvs" in host.https("etcd-api-listen", "POST", "/v3/kv/range", key,
                                                         {"key": encoded(name)})),
    "document": (lambda host, key, name: host.https("search-listen", "PUT", f"/books/_doc/{name}", key, {"a": name}),
                 lambda host, key, name: host.https("search-listen", "GET", f"/books/_doc/{name}", key)["found"]),
}


def status_of(host):
    return json.loads(host.ok("status", "--json"))


def await_voters(host, count):
    wait_until(f"{count} voters", lambda: len(status_of(host)["configuration"]["voters"]) == count, 2 * PATIENCE_S)


def await_tolerance(host):
    return host.ok("health", "--fault-tolerant", f"--wait={4 * PATIENCE_S}")


class Growing(SetupTest):
    def write_round(self, host):
        for kind, (write, _) in KINDS.items():
            name = f"{kind}-{len(self.written)}"
            write(host, self.key, name)
            self.written.append((kind, name))

    def under_load(self, host, change):
        """No write may fail during `change`."""
        done = threading.Event()

        def keep_writing():
            while not done.wait(0.2):
                self.write_round(host)

        before = len(self.written)
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(keep_writing)
            try:
                result = change()
            finally:
                done.set()
            writer.result()
        self.assertGreater(len(self.written), before)
        return result

    def assert_serves_everything(self, host):
        wait_until("the elections are over", lambda: status_of(host)["serves"]["yes"])
        self.write_round(host)
        self.assertEqual([name for kind, name in self.written if not KINDS[kind][1](host, self.key, name)], [])

    def test_from_one_to_three_to_five(self):
        first = self.founder()
        self.key, self.written, token = first.user("ops", "--role=admin"), [], first.token()
        first.ok("s3", "mb", "s3://bucket")
        self.write_round(first)
        self.assert_fails(first.ask("health", "--fault-tolerant"), "not fault tolerant")

        def to_three():
            second = self.joined("second", token)
            self.assertEqual(status_of(first)["configuration"]["voters"], ["first"])
            self.assertFalse(status_of(first)["fault_tolerant"]["yes"])
            third = self.joined("third", token)
            self.assertIn("survives the loss of any one node", await_tolerance(first))
            return second, third

        second, third = self.under_load(first, to_three)
        wait_until("the members are recorded", lambda: "third=" in (first.etc / "node/members").read_text())
        first.kill()
        shutil.rmtree(first.data)
        self.assert_serves_everything(second)
        self.assertFalse(status_of(second)["fault_tolerant"]["yes"])

        # The first node's --peers name only itself, but it must not create another cluster.
        self.assertIn("file-0", first.serve().ok("fs", "ls", "/", f"--servers={first.address()}"))

        def to_five():
            self.joined("fourth", token)
            fifth = self.joined("fifth", token)
            await_voters(second, 5)
            await_tolerance(second)
            return fifth

        fifth = self.under_load(second, to_five)
        first.kill()
        await_tolerance(first.serve())
        third.kill()
        self.assert_serves_everything(fifth)

    def test_the_second_node_may_fail_and_can_take_over(self):
        first = self.founder()
        self.key, self.written = first.user("ops", "--role=admin"), []
        first.ok("s3", "mb", "s3://bucket")
        second = self.joined("second", first.token())
        self.write_round(second)
        self.assertIn("the standby second has no vote", first.ok("status"))
        wait_until("it may be stopped", lambda: second.ask("health", "--maintenance").returncode == 0)
        second.kill()
        first.kill()
        self.assert_serves_everything(first.serve())

        second.serve().ok("cluster", "remove", "first", "--shrink")
        first.kill()
        self.assert_serves_everything(second)

    def test_a_third_node_waits_for_the_second(self):
        first = self.founder()
        second = self.joined("second", first.token())
        second.kill()
        first.kill()
        third = self.host("third")
        self.assertEqual(third.set_up("join", "--token-file=-", input=first.serve().token()).returncode, 0)
        third.start()
        wait_until("it is refused", lambda: "the standby second is not responding" in third.log())
        first.ok("kv", "put", "key", "value")
        second.start()
        await_voters(first, 3)

    def test_from_sandstore_server(self):
        first = self.host("node-1")
        minio = {"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "a password of some length"}
        root = {"SANDSTORE_ACCESS_KEY": "admin", "SANDSTORE_SECRET_KEY": minio["MINIO_ROOT_PASSWORD"]}
        native = f"127.0.0.1:{harness.free_port()}"
        server = Process("server", [SANDSTORE, "server", first.data, f"--address={first.address('s3-listen')}"],
                         self.folder / "server.log", clean_environment(SANDSTORE_LISTEN=native, **minio)).start()
        self.addCleanup(server.kill)

        def on_server(*words, input=""):
            return output_of(run([SANDSTORE, *words, f"--servers={native}"], env=clean_environment(**root), text=True,
                                 input=input))

        on_server("health", f"--wait={PATIENCE_S}")
        on_server("s3", "mb", "s3://bucket")
        on_server("s3", "cp", "-", "s3://bucket/old", input=content("old"))
        on_server("user", "add", "ops", "--role=admin")
        ops = settings_in(on_server("key", "add", "ops"))
        self.assert_fails(first.set_up("init", **minio), "--adopt")
        self.assert_fails(first.set_up("init", "--adopt", **minio), "stop the node first")
        server.terminate(PATIENCE_S)
        self.assert_fails(first.set_up("init", "--adopt"), "MINIO_ROOT_PASSWORD")
        first.settings.write_text("SANDSTORE_REPAIR_INTERVAL=500ms\n")
        output_of(first.set_up("init", "--adopt", **minio))
        self.assertIn("Nothing was changed", output_of(first.set_up("init", "--adopt")))
        self.assertRefused(server.start(), "belongs to a cluster")

        token = first.serve().token()
        self.joined("second", token)
        third = self.joined("third", token)
        await_tolerance(third)
        first.kill()
        wait_until("the elections are over", lambda: status_of(third)["serves"]["yes"])
        for key in root, ops:
            self.assertEqual(third.ok("s3", "cp", "s3://bucket/old", "-", **key), content("old"))


if __name__ == "__main__":
    harness.main(private_network=True)
