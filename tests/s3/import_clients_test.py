"""`sandstore migrate --from-server` from a real MinIO, and real clients afterwards.

SANDSTORE_TEST_MINIO is the directory of `minio` and `mc`. SANDSTORE_TEST_MOVED_CLIENTS is the one that
clients/fetch-moved has filled. rclone, restic and git are the system's."""
import contextlib
import http.client
import json
import os
import pathlib
import random
import signal
import subprocess
import threading
import time

from import_kit import PARTS, ImportTest, Site, configure, fill, put, put_parts, snapshot, tagging, versions_of
from s3_kit import KEY, S3, SECRET, b64

# isort: split
import harness
from harness import PATIENCE_S, SANDSTORE, spawn

MINIO = pathlib.Path(os.environ["SANDSTORE_TEST_MINIO"])
CLIENTS = pathlib.Path(os.environ["SANDSTORE_TEST_MOVED_CLIENTS"])
KMS = {"MINIO_KMS_SECRET_KEY": "key:" + b64(bytes(32))}
COMPRESSION = {"MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_EXTENSIONS": ".txt",
               "MINIO_COMPRESSION_MIME_TYPES": "none/none"}


class FromMinio(ImportTest):
    def minio(self, **variables: str) -> Site:
        return self.server(str(MINIO / "minio"), **variables)

    def mc(self, site: Site, *words: object) -> str:
        return self.command(site, MINIO / "mc", f"--config-dir={self.home}/mc", *words, MC_UPDATE="off",
                            MC_HOST_old=f"http://{KEY}:{SECRET}@127.0.0.1:{site.port}")

    def test_history_settings_and_identities_arrive(self) -> None:
        old, new = self.minio(**COMPRESSION), self.server()
        fill(old.s3)
        put_parts(old.s3, "mixed/compressed.txt")
        put_parts(old.s3, "mixed/full", x_amz_checksum_algorithm="CRC32", x_amz_checksum_type="FULL_OBJECT")
        for key in "plain/p", "plain/p/q", "plain/p/z/y", "mixed/p/listed-at-first":
            put(old.s3, key, key.encode())
        self.mc(old, "admin", "user", "add", "old", "ada", SECRET)
        self.mc(old, "admin", "group", "add", "old", "readers", "ada")
        self.mc(old, "admin", "policy", "attach", "old", "readonly", "--group=readers")
        self.mc(old, "admin", "user", "svcacct", "add", "old", "ada", "--access-key=ada-app", f"--secret-key={SECRET}")
        self.mc(old, "quota", "set", "old/plain", "--size=1GiB")
        self.assertIn("were not sought", self.migrate(old, new))
        self.assertIn("not accepted: unlisted.", self.migrate(old, new, "--switch", status=1))

        put(old.s3, "mixed/p")  # This hides a key that has been copied.
        # As MinIO's replication does, this inserts a version before those that have been copied.
        old.s3.ok("PUT", "mixed/a b+ü", {"versionId": "11111111-1111-4111-8111-111111111111"}, b"inserted",
                  x_minio_source_mtime="2020-02-03T04:05:06.789Z", x_minio_source_replication_request="true")
        drive = f"--from-drive={old.data}"
        self.assertIn("not accepted: hidden.", self.migrate(old, new, "--switch", drive, status=1))
        self.assertIn(": 0 differences", self.migrate(old, new, "--switch", "--read-back", drive, "--accept=hidden"))
        hidden = {"p/q", "p/z/y", "p/listed-at-first"}
        for bucket in "vault", "mixed", "plain":
            self.assertEqual([each for each in snapshot(new.s3, bucket) if each["Key"] not in hidden],
                             snapshot(old.s3, bucket))
        for key in "plain/p/q", "plain/p/z/y", "mixed/p/listed-at-first":
            self.assertEqual(new.s3.get(key).body, key.encode())
        for key in "ada", "ada-app":
            self.expect("200", S3(new.port, key).ask("GET", "vault/ledger"))
            self.expect("403 AccessDenied", S3(new.port, key).ask("PUT", "vault/new"))
        self.assertEqual(new.s3.get("plain", "quota").one("MaxBytes"), str(1 << 30))

        put(old.s3, "plain/p/late")
        self.assertIn("plain/p/late: is hidden", self.migrate(old, new, "--compare", drive, status=1))

    def test_encrypted_objects_need_encryption_at_rest_or_consent(self) -> None:
        old, plain = self.minio(**KMS), self.server()
        old.s3.put("secrets")
        put(old.s3, "secrets/sse", x_amz_server_side_encryption="AES256")
        put(old.s3, "secrets/kms", x_amz_server_side_encryption="aws:kms")
        put_parts(old.s3, "secrets/parts", x_amz_server_side_encryption="AES256")
        put_parts(old.s3, "secrets/kms-parts", x_amz_server_side_encryption="aws:kms")
        self.assertIn("loss encryption: 4 ", self.migrate(old, plain, status=1))
        self.migrate(old, plain, "--switch", "--accept=unlisted", status=1)
        self.assertEqual(plain.s3.keys("secrets"), [])
        self.migrate(old, plain, "--switch", "--accept=encryption,etags,unlisted")

        self.command(plain, SANDSTORE, "key", "master", self.home / "master.key")
        new = self.server(SANDSTORE_ENCRYPTION_KEY_FILE=str(self.home / "master.key"))
        self.assertIn("not accepted: etags,kms,unlisted.", self.migrate(old, new, "--switch", status=1))
        self.migrate(old, new, "--switch", "--accept=etags,kms,unlisted")
        for before, after in zip(snapshot(old.s3, "secrets"), snapshot(new.s3, "secrets"), strict=True):
            self.assertEqual(after, before | ({"etag": after["etag"]} if "kms" in before["Key"] else {}))

    def test_a_key_that_cannot_read_locks_or_tags_fails_the_plan(self) -> None:
        old, new = self.minio(), self.server()
        old.s3.put("vault", x_amz_bucket_object_lock_enabled="true")
        put(old.s3, "vault/held", x_amz_object_lock_legal_hold="ON", x_amz_tagging="a=b")
        for name in "GetObjectLegalHold", "GetObjectRetention", "GetObjectTagging":
            (self.home / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [
                {"Effect": effect, "Action": [action], "Resource": ["arn:aws:s3:::*"]}
                for effect, action in (("Allow", "s3:*"), ("Deny", f"s3:{name}"))]}))
            self.mc(old, "admin", "policy", "create", "old", name, self.home / "policy")
            self.mc(old, "admin", "user", "add", "old", name, SECRET)
            self.mc(old, "admin", "policy", "attach", "old", name, f"--user={name}")
            key = f"--from-access-key={name}", f"--from-secret-key={SECRET}"
            self.assertRegex(self.migrate(old, new, "--dry-run", *key, status=1),
                             "cannot read the .* of s3://vault/held: AccessDenied")

    def test_an_administrator_who_loses_permissions_must_be_accepted(self) -> None:
        old, new = self.minio(), self.server()
        old.s3.put("plain")
        self.mc(old, "admin", "user", "add", "old", "ada", SECRET)
        self.mc(old, "admin", "policy", "attach", "old", "readwrite", "--user=ada")
        self.assertIn("The switch needs --accept=unlisted.", self.migrate(old, new, "--dry-run"))
        self.mc(old, "admin", "policy", "attach", "old", "consoleAdmin", "--user=ada")
        self.assertIn("not accepted: skipped-users,unlisted.", self.migrate(old, new, "--switch", status=1))
        self.migrate(old, new, "--switch", "--accept=skipped-users,unlisted")

    def test_a_history_that_spans_pages_keeps_its_order(self) -> None:
        old, new = self.minio(), self.server()
        old.s3.put("long")
        for number in range(997):
            put(old.s3, f"long/a{number}", b"")
        for status in "Enabled", "Enabled", "Suspended", "Enabled", "Enabled":  # The first page ends with null.
            old.s3.versioning("long", status)
            put(old.s3, "long/key")
        self.migrate(old, new, "--switch", "--accept=unlisted")
        wanted, present = (site.s3.get("long", {"versions": "", "prefix": "key"}).all("Version/VersionId")
                           for site in (old, new))
        self.assertEqual((present, wanted[2]), (wanted, "null"))

    def test_it_converges_under_writers_and_kills_of_all_three_programs(self) -> None:
        old, new = self.minio(), self.server()
        for bucket in "mixed", "plain":
            old.s3.put(bucket)
        old.s3.versioning("mixed")
        dice, stop = random.Random(int(os.environ.get("SANDSTORE_TEST_SEED", "1"))), threading.Event()

        def write() -> None:
            s3 = S3(old.port)
            while not stop.wait(0.02):
                bucket = dice.choice(("mixed", "plain"))
                path, choice = f"{bucket}/key-{dice.randrange(20)}", dice.randrange(40)
                with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):  # MinIO is killed.
                    if choice == 0:
                        put_parts(s3, path)
                    elif choice < 22:
                        put(s3, path, dice.randbytes(dice.randrange(9000)))
                    elif choice < 28:
                        s3.ask("DELETE", path)
                    elif choice < 33:
                        configure(s3, path, "tagging", tagging(number=str(choice)))
                    elif choice < 35:
                        s3.versioning("mixed", dice.choice(("Enabled", "Suspended")))
                    elif listed := list(versions_of(s3, "mixed")):
                        chosen = dice.choice(listed)
                        s3.ask("DELETE", f"mixed/{chosen['Key']}", {"versionId": chosen["VersionId"]})

        writer = threading.Thread(target=write)
        writer.start()
        try:
            for victim in [None, old, new] * 2:
                with spawn([SANDSTORE, "migrate", f"--from-server={old.url}"], env=self.environment(new), text=True,
                           stdout=subprocess.PIPE) as copy:
                    next(line for line in copy.stdout if line.startswith("Pass 1"))
                    time.sleep(dice.random() / 20)  # Chooses the moment of the kill.
                    if victim:
                        victim.process.kill()
                        victim.start()
                        copy.communicate(timeout=10 * PATIENCE_S)
                    copy.send_signal(signal.SIGKILL)
        finally:
            stop.set()
            writer.join()
        self.migrate(old, new, "--switch", "--read-back", "--accept=unlisted,uploads")
        self.assert_same(old, new, "mixed", "plain")

    def test_clients_notice_nothing(self) -> None:
        old, new = self.minio(), self.server()
        for bucket in "files", "synced", "models", "restic":
            old.s3.put(bucket)
        old.s3.versioning("models")
        files = self.home / "files"
        files.mkdir()
        for name, content in {"small": b"small", "empty": b"", "long": PARTS[0] * 4}.items():
            (files / name).write_bytes(content)

        def rclone(source: object, target: str, *flags: str) -> str:
            remotes = {f"RCLONE_CONFIG_{remote}_{name}": value for remote, site in (("OLD", old), ("NEW", new))
                       for name, value in {"TYPE": "s3", "PROVIDER": "Minio", "ENV_AUTH": "true",
                                           "ENDPOINT": site.url}.items()}
            return self.command(old, "rclone", "sync", "-v", "--stats=0", "--s3-upload-cutoff=6M", source, target,
                                *flags, **remotes)

        def client(name: str, *words: object, **variables: str) -> str:
            program = CLIENTS / "bin" / name
            return self.command(old, program if program.exists() else name, *words, RESTIC_PASSWORD="secret",
                                RESTIC_REPOSITORY=f"s3:{old.url}/restic", RESTIC_CACHE_DIR=str(self.home / "cache"),
                                DVC_NO_ANALYTICS="1", DVC_TEST="true", AWS_DEFAULT_REGION="us-east-1",
                                DVC_SITE_CACHE_DIR=str(self.home / "site-cache"), **variables)

        self.assertIn("Copied", rclone(files, "old:files"))
        # MinIO sends no 100 Continue for an empty body, and botocore then misreads the connection's next response.
        self.assertIn("upload:", client("aws", "s3", "sync", files, "s3://synced",
                                        BOTO_EXPERIMENTAL__NO_EMPTY_CONTINUE="true"))
        client("restic", "init")
        client("restic", "backup", files)
        client("git", "init")
        client("dvc", "init")
        client("dvc", "config", "core.check_update", "false")
        client("dvc", "remote", "add", "--default", "store", "s3://models")
        for name, value in ("endpointurl", old.url), ("version_aware", "true"):
            client("dvc", "remote", "modify", "store", name, value)
        for content in "first", "second":
            (self.home / "model").write_text(content)
            client("dvc", "add", "model")
            client("dvc", "push")
            client("git", "add", "model.dvc", ".dvc/config")
            client("git", "-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-m", content)
        self.mc(old, "admin", "user", "add", "old", "ada", SECRET)
        self.mc(old, "admin", "policy", "attach", "old", "readonly", "--user=ada")
        link = S3(old.port, "ada").presign("GET", "files/small", 3600)

        self.migrate(old, new, "--switch", "--accept=unlisted")
        for bucket in "files", "synced", "models", "restic":
            for flags in [], ["--checksum"], ["--use-server-modtime", "--update"]:
                self.assertNotRegex(rclone(f"old:{bucket}", f"new:{bucket}", *flags), "Copied|Updated|Deleted")
        for site in old, new:  # Sandstore takes MinIO's address.
            site.process.terminate(PATIENCE_S)
        new.process.command[2] = f"--address=127.0.0.1:{old.port}"
        moved = Site(new.process, old.port, new.data)
        self.assertEqual(moved.s3.ask("GET", "").headers["server"], "Sandstore")
        self.assertNotRegex(rclone(files, "old:files"), "Copied|Updated|Deleted")
        self.assertEqual(client("aws", "s3", "sync", files, "s3://synced"), "")
        self.assertIn("no errors were found", client("restic", "check", "--read-data"))
        client("git", "checkout", "HEAD~", "model.dvc")
        self.assertIn("version_id", (self.home / "model.dvc").read_text())
        self.command(old, "rm", "-r", "model", ".dvc/cache", "site-cache")
        client("dvc", "pull")
        self.assertEqual((self.home / "model").read_text(), "first")
        self.assertEqual(moved.s3.send("GET", link).body, b"small")


if __name__ == "__main__":
    harness.main()
