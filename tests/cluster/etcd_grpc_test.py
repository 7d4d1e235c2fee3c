"""etcd's gRPC API with the etcdctl on the PATH: its commands, client certificates, key prefixes and the quota.

tests/etcd/clients_test.py runs this again with the current etcdctl."""
import json
import signal
import subprocess
import threading

import harness
from access_kit import AccessTest
from etcd_kit import Gateway, b64, serve_etcd_api
from harness import wait_until

KEYS = "arn:aws:kv:::etcd.keyspace"


class EtcdctlTest(AccessTest):
    program = "etcdctl"
    scheme = "http"

    def command(self, *words):
        return [self.program, f"--endpoints={self.scheme}://127.0.0.1:{self.nodes.nodes[0].etcd_port}",
                f"--command-timeout={harness.PATIENCE_S}s", f"--dial-timeout={harness.PATIENCE_S}s", *words]

    def ctl(self, *words, stdin="", error=None):
        done = harness.run(self.command(*words), input=stdin.encode(), env=harness.clean_environment())
        self.assertEqual(done.returncode != 0, error is not None, (words, done.stderr))
        self.assertIn(error or "", done.stderr.decode())
        return done.stdout.decode().split()

    def begin(self, *words):
        child = self.enterContext(harness.spawn(self.command(*words), stdout=subprocess.PIPE, text=True,
                                                env=harness.clean_environment()))
        watchdog = threading.Timer(4 * harness.PATIENCE_S, child.kill)
        watchdog.start()
        self.addCleanup(watchdog.cancel)
        self.addCleanup(child.kill)
        return child

    def gateway(self, node=None):
        gateway = Gateway((node or self.nodes.nodes[0]).etcd_port)
        self.addCleanup(gateway.close)
        return gateway.await_healthy()

    def start_with_tls(self, size, *statements):
        """Starts a cluster whose user `app` has this policy, and a certificate in self.certificates."""
        self.prepare(size=size)
        self.scheme = "https"
        folder = self.certificates = f"{self.nodes.folder}/certificates"
        self.ok({}, "cert", "ca", f"--dir={folder}")
        self.ok({}, "cert", "client", f"--dir={folder}", "--name=app")
        for node in serve_etcd_api(self.nodes).nodes:
            self.ok({}, "cert", "node", f"--dir={folder}", f"--node-id={node.node_id}", "--hosts=127.0.0.1")
            node.flags.update({"tls": "optional", "tls-ca": f"{folder}/ca.crt", "cluster-key-file": self.key_file,
                               "tls-cert": f"{folder}/{node.node_id}.crt", "tls-key": f"{folder}/{node.node_id}.key",
                               "audit-file": f"{node.data_dir}.audit"})
        self.nodes.start()
        self.await_ready()
        policy = {"Version": "2012-10-17",
                  "Statement": [{"Effect": effect, "Action": ["kv:Read", "kv:Write"], "Resource": resource}
                                for effect, resource in statements]}
        self.ok(self.root, "policy", "add", "app", "-", input=json.dumps(policy).encode())
        return self.user("app", "--policies=app")


class Etcdctl(EtcdctlTest):
    def test_commands(self):
        self.nodes = serve_etcd_api(self.cluster(size=1, **{"etcd-api-quota": "2560KiB"})).start()
        gateway = self.gateway()
        self.ctl("endpoint", "health")
        self.assertIn("node-1,", self.ctl("member", "list"))
        self.assertNotIn("gRPC stream refused", self.nodes.nodes[0].log())
        self.ctl("user", "list", error="Unimplemented")
        watch = self.begin("watch", "--prefix", "--rev=1", "k/")
        lease = self.ctl("lease", "grant", "600")[1]
        self.ctl("put", "k/a", "1", f"--lease={lease}")
        self.assertEqual(self.ctl("txn", stdin='value("k/a") = "1"\n\nput k/b 2\n\n\n'), ["SUCCESS", "OK"])
        self.assertEqual(self.ctl("get", "--prefix", "k/"), ["k/a", "1", "k/b", "2"])
        self.assertIn("keys([k/a])", self.ctl("lease", "timetolive", "--keys", lease))
        self.assertIn(lease, self.ctl("lease", "list"))
        self.assertIn("TTL(600)", self.ctl("lease", "keep-alive", "--once", lease))
        index = int(gateway.ok("maintenance/status", {})["raftIndex"])
        for _ in range(50):
            gateway.ok("lease/keepalive", {"ID": int(lease, 16)})
        self.assertLess(int(gateway.ok("maintenance/status", {})["raftIndex"]), index + 5)
        self.ctl("lease", "revoke", lease)
        self.assertEqual(self.ctl("del", "--prefix", "k/"), ["1"])
        self.assertEqual(" ".join(watch.stdout.readline().strip() for _ in range(11)),
                         "PUT k/a 1 PUT k/b 2 DELETE k/a  DELETE k/b")
        self.assertEqual(self.ctl("lock", "mutex", "/bin/echo", "held"), ["held"])
        leader = self.begin("elect", "vote", "first")
        leader.stdout.readline()
        rival = self.begin("elect", "vote", "second")
        leader.send_signal(signal.SIGINT)
        self.assertEqual([rival.stdout.readline() for _ in range(2)][1], "second\n")
        self.check_quota(gateway)

    def check_quota(self, gateway):
        for _ in range(30):  # History alone never fills the quota.
            gateway.put("busy", "v" * 100_000)
        value = "0123456789" * 150_000
        for key in ("full/1", "full/2"):
            self.ctl("put", key, stdin=value)
        self.assertTrue(self.ctl("get", "full/1") == ["full/1", value])
        self.ctl("put", "more", "v", error="database space exceeded")
        self.assertIn("alarm:NOSPACE", self.ctl("alarm", "list"))
        for path in "/health", "/health?serializable=true", "/health?exclude=CORRUPT":
            self.assertEqual(gateway.request("GET", path), (503, {"health": "false", "reason": "ALARM NOSPACE"}))
        for path in "/health?exclude=NOSPACE", "/health?exclude=CORRUPT&exclude=NOSPACE&serializable=true", "/readyz":
            self.assertEqual(gateway.request("GET", path), (200, {"health": "true"}))
        self.ctl("del", "--prefix", "full/")
        wait_until("the alarm ends", lambda: not self.ctl("alarm", "list"))
        self.assertEqual(gateway.request("GET", "/health")[0], 200)
        self.ctl("put", "more", "v")

    def test_a_user_is_confined_to_a_prefix(self):
        key = self.start_with_tls(1, ("Allow", KEYS + "//${aws:username}/*"), ("Deny", f"{KEYS}//app/b/secret*"))
        self.gateway()
        folder, denied = self.certificates, "permission denied"

        def holder_of(name):
            return f"--cacert={folder}/ca.crt", f"--cert={folder}/{name}.crt", f"--key={folder}/{name}.key"
        app = holder_of("app")
        root = app[0], f"--user={self.root['SANDSTORE_ACCESS_KEY']}:{self.root['SANDSTORE_SECRET_KEY']}"
        self.ok({}, "cert", "ca", f"--dir={folder}/foreign")
        self.ok({}, "cert", "client", f"--dir={folder}/foreign", "--name=app")
        for stranger in (app[:1], holder_of("node-1"), holder_of("foreign/app")):
            self.ctl(*stranger, "get", "/app/a/1", error="user name is empty")
        own, shared = (self.ctl(*app, "lease", "grant", "600")[1] for _ in range(2))
        self.ctl(*root, "put", "/other", "x", f"--lease={shared}")
        self.ctl(*app, "put", "/app/a/1", "v", f"--lease={own}")
        self.await_audit(user="app", operation="etcd:Put", subject="put /app/a/1", result="OK")
        self.assertEqual(self.ctl(*app, "get", "--prefix", "/app/a/"), ["/app/a/1", "v"])
        for words in ("get /other", "put /app0 v", "get /app/b/secret", "get --prefix /app/", "del /app/a /b",
                      "get --from-key /app/c", "watch /other", "compact 2", f"lease revoke {shared}",
                      f"lease timetolive --keys {shared}"):
            self.ctl(*app, *words.split(), error=denied)
        self.ctl(*app, "txn", stdin='value("/other") = "x"\n\nput /app/a/2 v\n\n\n', error=denied)
        self.ctl(*app, "lease", "revoke", own)
        self.check_kv_and_console(key)
        self.assertEqual(self.ctl(*root, "get", "--prefix", "/"), ["/app/a/kv", "2", "/other", "x"])

    def check_kv_and_console(self, key):
        table = "--table=etcd:keys"
        self.ok(key, "kv", "put", table, "--if-absent", "/app/a/kv", "1")
        self.refused("compare-and-swap failed", key, "kv", "put", table, "--if=0", "/app/a/kv", "2")
        self.assertEqual(self.ok(key, "kv", "list", table, "--prefix", "/app/a/"), b"/app/a/kv\n1\n")
        self.await_audit(user="app", subject="put /app/a/kv", result="OK")
        for words in (("get", table, "/other"), ("put", table, "/other", "y"), ("list", "--table=etcd.keyspace")):
            self.refused("denied", key, "kv", *words)
        console = Gateway(self.nodes.nodes[0].http_port,
                          Authorization=f"Bearer {key['SANDSTORE_ACCESS_KEY']}:{key['SANDSTORE_SECRET_KEY']}")
        self.addCleanup(console.close)

        def call(method, path, body=None):
            return console.request(method, f"/api/tables/etcd%3Akeys/{path}", body)
        self.assertEqual([each["name"] for each in console.request("GET", "/api/tables")[1]["tables"]], ["etcd:keys"])
        [row] = call("GET", "rows?prefix=/app/a/")[1]["rows"]
        cursor = call("GET", "watch?prefix=/app/a/")[1]["cursor"]
        for status in (200, 409):
            self.assertEqual(call("PUT", f"row?key=/app/a/kv&version={row['version']}", "2")[0], status)
        self.assertEqual(call("GET", f"watch?prefix=/app/a/&cursor={cursor}")[1]["changes"][0]["value"], b64("2"))
        for request in ("GET rows", "GET watch", "GET row?key=/other", "DELETE row?key=/other"):
            self.assertEqual(call(*request.split())[0], 403, request)
        self.assertEqual(call("PUT", "row?key=/app/c/1", "v")[0], 200)
        self.ok(key, "kv", "del", table, "--prefix", "/app/c/")


if __name__ == "__main__":
    harness.main()
