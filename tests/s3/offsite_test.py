"""Backups at another S3 service: a second cluster, or the minio, garage or weed in SANDSTORE_TEST_VAULT."""
import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import tempfile
import threading

import vaults
from cloud_kit import HANG_UP, Server
from feed_kit import Site
from s3_kit import KEY, S3, SECRET, start_with_s3
from tools_kit import ToolsTest

# isort: split
from harness import SANDSTORE, main, spawn, wait_until

VAULT = "s3://vault/site a"


def reads(bucket, **more):
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*", **more}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()


class OffSite(ToolsTest):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-offsite-")))
        if program := os.environ.get("SANDSTORE_TEST_VAULT"):
            port, key, secret = vaults.start(program, self.folder, self.begin), vaults.KEY, vaults.SECRET
        else:
            port, key, secret = start_with_s3(self.cluster(size=1)).nodes[0].s3_port, KEY, SECRET
        self.vault, self.vault_port = S3(port, key, secret), port
        self.vault.put("vault")
        self.aws = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}", "AWS_ACCESS_KEY_ID": key,
                    "AWS_SECRET_ACCESS_KEY": secret, "AWS_EC2_METADATA_DISABLED": "true", "HOME": str(self.folder)}
        self.start_node()

    def begin(self, command, environment):
        process = spawn(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def environment(self, who):
        return super().environment({**self.aws, **who})

    def stored(self, folder):
        return self.vault.ok("GET", "vault", {"prefix": f"site a/{folder}/"}).all("Contents/Key")

    def create(self, *flags):
        return json.loads(self.do("backup", "create", VAULT, "--json", *flags))

    def test_a_killed_backup_resumes_and_later_ones_are_incremental(self):
        files = {"large": os.urandom(9 << 20), **{f"small-{number}": os.urandom(100) for number in range(200)}}
        (self.folder / "in").mkdir()
        for name, content in files.items():
            (self.folder / "in" / name).write_bytes(content)
        self.do("sync", f"{self.folder}/in", ":/d")
        self.do("kv", "put", "colour", "green")

        stalled, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def relay_until_the_index(request):
            if request.command == "PUT" and request.path.endswith(".index"):
                stalled.set()
                released.wait()
                return HANG_UP
            with contextlib.closing(http.client.HTTPConnection(self.aws["AWS_ENDPOINT_URL"][7:])) as connection:
                connection.request(request.command, request.path, request.body, dict(request.headers))
                response = connection.getresponse()
                headers = {name: value for name, value in response.getheaders() if name.lower() == "content-range"}
                return response.status, headers, response.read()
        relay = self.enterContext(Server(relay_until_the_index))
        killed = self.begin([SANDSTORE, "backup", "create", VAULT, f"--endpoint-url={relay.url}"],
                            self.environment(self.root))
        wait_until("the chunks are stored", stalled.is_set)
        self.refused("locked by another backup command", self.root, "backup", "prune", VAULT)
        killed.kill()
        killed.wait()
        self.assertEqual(json.loads(self.do("backup", "list", VAULT, "--json")), [])
        first = self.create()
        self.assertEqual(first["new_chunks"], 0)

        files["small-0"] = b"changed"
        self.do("cp", "-", ":/d/small-0", input=files["small-0"])
        second = self.create()
        self.assertEqual(second["new_chunks"], 1)
        self.assertEqual(self.do("backup", "prune", VAULT, "--keep=1").decode().split(), [first["backup"]])
        self.assertEqual((len(self.stored("chunks")), self.stored("locks")), (2, []))
        self.do("backup", "verify", VAULT)

        self.start_node()
        self.do("backup", "restore", VAULT)
        self.do("sync", ":/d", f"{self.folder}/out")
        self.assertTrue({path.name: path.read_bytes() for path in (self.folder / "out").iterdir()} == files)
        self.assertEqual(self.do("kv", "get", "colour").strip(), b"green")
        self.vault.put("vault/" + self.stored("chunks")[0], b"")
        self.refused("truncated", self.root, "backup", "verify", VAULT)
        self.do("backup", "delete", VAULT, second["backup"])
        self.assertEqual(self.stored("chunks") + self.stored("packs"), [])

    def test_a_bucket_beyond_its_quota_can_be_pruned(self):
        if "SANDSTORE_TEST_VAULT" in os.environ:
            self.skipTest("sets the quota with Sandstore's command")
        self.do("cp", "-", ":/large", input=os.urandom(1 << 20))
        self.create()
        self.do("rm", ":/large")
        self.create()
        Site(self.vault_port).do("quota", "s3://vault", "512KiB")
        self.refused("quota exceeded", self.root, "backup", "create", VAULT)
        self.do("backup", "prune", VAULT, "--keep=1")
        self.create()

    def test_unsuitable_destinations_are_refused(self):
        own = self.s3_of(self.root)
        own.put("vault")
        itself = {**self.root, "AWS_ENDPOINT_URL": f"http://localhost:{self.s3_port}", "AWS_ACCESS_KEY_ID": own.key,
                  "AWS_SECRET_ACCESS_KEY": own.secret}
        self.refused("belongs to the cluster that is being backed up", itself, "backup", "create", VAULT)
        self.assertEqual(own.keys("vault"), [])
        self.create()
        self.refused("not empty and not a backup directory", self.root, "backup", "create", "s3://vault")
        self.refused("NoSuchBucket", self.root, "backup", "create", "s3://absent")
        for why, name, value in [("no S3 endpoint", "AWS_ENDPOINT_URL", ""),
                                 ("no credentials", "AWS_ACCESS_KEY_ID", ""),
                                 ("ignature", "AWS_SECRET_ACCESS_KEY", "mistyped")]:
            self.refused(why, {**self.root, name: value}, "backup", "create", VAULT)

    def test_a_cluster_with_a_new_cluster_key_serves_the_old_clients(self):
        s3 = self.s3_of(self.root)
        s3.put("photos")
        s3.put("photos/a", b"confidential")
        self.do("policy", "add", "viewers", "-", input=reads("photos"))
        self.do("group", "add", "staff", "--policies=viewers")
        ada = self.with_home("ada", 1000, "--groups=staff")
        self.do("user", "add", "bob")
        s3.ok("PUT", "photos", "policy", reads("photos", Principal={"AWS": "arn:aws:iam:::user/bob"}))
        self.do("user", "remove", "bob")
        later_bob = self.user("bob")

        (self.folder / "key").write_text(os.urandom(16).hex())
        key = f"--encryption-key-file={self.folder}/key"
        self.refused("--encryption-key-file", self.root, "backup", "create", VAULT, "--identities")
        self.refused("--cluster-key-file", self.root, "backup", "create", VAULT, "--identities", key)
        self.create("--identities", key, f"--cluster-key-file={self.key_file}")
        self.do("sync", VAULT, f"{self.folder}/copy")
        self.assertNowhere(self.folder / "copy", b"confidential", b"viewers", ada["SANDSTORE_SECRET_KEY"].encode())
        self.do("backup", "verify", f"{self.folder}/copy", key)

        self.start_node()
        self.refused("are encrypted", self.root, "backup", "restore", VAULT)
        self.refused("only root", self.user("admin", "--role=admin"), "backup", "restore", VAULT, key)
        self.do("group", "add", "staff")
        self.refused("groups/staff: already exists", self.root, "backup", "restore", VAULT, key)
        self.assertEqual(self.do("ls"), b"")
        self.do("group", "remove", "staff")
        self.do("backup", "restore", VAULT, key)
        self.do("backup", "restore", VAULT, key, "--only=identities")
        self.assertEqual(self.s3_of(ada).ok("GET", "photos/a").body, b"confidential")
        self.ok(ada, "cp", "-", ":/users/ada/note", input=b"back")
        self.assertEqual(self.s3_of(later_bob).ask("GET", "photos/a").outcome(), "403 AccessDenied")
        self.assertNowhere(self.nodes.folder, ada["SANDSTORE_SECRET_KEY"].encode())


if __name__ == "__main__":
    main()
