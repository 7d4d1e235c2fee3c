"""A copy keeps setuid only with the source's owner, setgid only with its group, and capabilities only with both.

Local files and root's new files in the cluster belong to whoever runs the test, so it needs no privileges.
"""
import contextlib
import http.client
import os
import re
import subprocess
from pathlib import Path

from tools_kit import ToolsTest

# isort: split
from harness import PATIENCE_S, SANDSTORE, main, spawn, wait_until

ME = (os.geteuid(), os.getegid())
OTHER = (ME[0] + 4001, ME[1] + 4002)
CAPABILITY = "security.capability"
# The mode of a copy that belongs to ME, by the owner of a source with mode 6755.
KEPT = {ME: 0o6755, (ME[0], OTHER[1]): 0o4755, (OTHER[0], ME[1]): 0o2755, OTHER: 0o755}


def name_of(owner):
    return f"{owner[0]}.{owner[1]}"


class SetId(ToolsTest):
    def setUp(self):
        self.start_node()
        self.enterContext(contextlib.chdir(self.nodes.folder))

    def make(self, address, owner=ME, mode=0o6755, content=b"new"):
        """Creates a file, or without content a directory."""
        path = address.removeprefix(":")
        if path == address:
            Path(path).parent.mkdir(exist_ok=True)
            Path(path).write_bytes(content)
            Path(path).chmod(mode)
            return
        self.do("fs", "mkdir", path) if content is None else self.do("cp", "-", address, input=content)
        if owner != ME:
            self.do("fs", "chown", f"{owner[0]}:{owner[1]}", path)
        self.do("fs", "chmod", f"{mode:o}", path)

    def check(self, address, mode, owner=ME):
        if address.startswith(":"):
            shown = re.search(r"Mode: (\d+) .* Uid: (\d+) +Gid: (\d+)", self.do("fs", "stat", address[1:]).decode())
            found = (int(shown[1], 8), int(shown[2]), int(shown[3]))
        else:
            facts = os.stat(address)
            found = (facts.st_mode & 0o7777, facts.st_uid, facts.st_gid)
        self.assertEqual((oct(found[0]), *found[1:]), (oct(mode), *owner), address)

    def grant_capability(self, path):
        self.do("fs", "setfattr", "-n", CAPABILITY, "-v", "granted", path)

    def has_capability(self, path):
        return CAPABILITY.encode() in self.do("fs", "getfattr", path)

    def rest(self, method, target, body=None, who=None, **headers):
        who = who or self.root
        headers["Authorization"] = f"Bearer {who['SANDSTORE_ACCESS_KEY']}:{who['SANDSTORE_SECRET_KEY']}"
        connection = http.client.HTTPConnection("127.0.0.1", self.nodes.nodes[0].http_port, timeout=PATIENCE_S)
        with contextlib.closing(connection):
            connection.request(method, f"/api/files/{target}", body,
                               {name.replace("_", "-"): value for name, value in headers.items()})
            answer = connection.getresponse()
            self.assertEqual(answer.status, 200, answer.read())
            return answer.headers

    def test_new_copies_keep_each_bit_only_with_its_id(self):
        for owner in KEPT:
            self.make(f":/from/{name_of(owner)}", owner, content=bytes(5000))  # Large enough to share chunks.
            self.make(f":/from/{name_of(owner)}.d", owner, 0o2775, None)
        self.do("fs", "snapshot", "/from", "then")
        self.do("fs", "clone", "/from/.snapshots/then", "/clone")
        self.check(f":/clone/{name_of(OTHER)}", 0o6755, OTHER)
        self.do("fs", "mkdir", "/single")
        for *command, to in (("sync", ":/from", "./sync"), ("cp", "-r", ":/from", "./cp"), ("mv", ":/clone", "./mv"),
                             ("sync", ":/from/.snapshots/then", ":/sync"), ("cp", "-r", ":/from", ":/cp")):
            self.do(*command, to)
        self.do("fs", "cp", "-r", "/from", "/fs-cp")
        for owner, mode in KEPT.items():
            self.do("cp", f":/from/{name_of(owner)}", ":/single/")
            self.check(f":/single/{name_of(owner)}", mode)
            for to in ("./sync", "./cp", "./mv", ":/sync", ":/cp", ":/fs-cp"):
                self.check(f"{to}/{name_of(owner)}", mode)
                self.check(f"{to}/{name_of(owner)}.d", 0o775 | mode & 0o2000)

    def test_uploads_depend_on_the_owner_that_they_get(self):
        ada = self.with_home("ada", OTHER[0])
        self.make(":/shared", OTHER, 0o2777, None)
        self.make("./from/small")
        self.make("./from/large", content=bytes(9 << 20))
        for who, top, mode, owner in ((self.root, "", 0o6755, ME), (self.root, "/shared", 0o4755, (ME[0], OTHER[1])),
                                      (ada, "/users/ada", 0o755, (OTHER[0], OTHER[0]))):
            self.ok(who, "fs", "put", "from/small", "from/large", f"{top}/")
            self.check(f":{top}/small", mode, owner)
            self.check(f":{top}/large", mode, owner)
            self.ok(who, "fs", "rm", f"{top}/small", f"{top}/large")
            self.ok(who, "sync", "./from", f":{top}/", "--exclude=large")
            self.check(f":{top}/small", mode, owner)

    def test_sync_does_not_confer_the_bits_on_an_existing_file(self):
        self.make(":/from/file", OTHER, 0o755)
        self.make(":/from/shared", OTHER, 0o2775, None)
        for to in ("./to", ":/to"):
            self.do("sync", ":/from", to)
        self.do("fs", "chmod", "6750", "/from/file")
        os.chmod("to/file", 0o6750)  # As a copy by release 0.5 has it.
        os.chmod("to/shared", 0o2775)
        self.do("fs", "chmod", "2775", "/to/shared")
        for to in ("./to", ":/to"):
            self.assertIn(b"0 copied", self.do("sync", ":/from", to))
            self.check(f"{to}/file", 0o750)
            self.check(f"{to}/shared", 0o2775)

    def test_a_replacement_has_the_bits_of_neither_file(self):
        self.make("./from/file")
        self.make(":/to/file", OTHER, content=b"old content")
        self.do("sync", "./from", ":/to")
        self.check(":/to/file", 0o755, OTHER)
        # Ada cannot give the new file its predecessor's owner, which is also the source's.
        ada = self.with_home("ada", OTHER[0])
        self.make(":/users/ada/file", content=b"old content")
        self.ok(ada, "sync", "./from", ":/users/ada")
        self.check(":/users/ada/file", 0o755, (OTHER[0], OTHER[0]))

    def test_overwriting_clears_the_privileges_of_the_old_content(self):
        self.make(":/theirs", OTHER)
        self.make("./plain", mode=0o755)
        self.do("s3", "mb", "s3://bucket")
        self.do("cp", ":/theirs", "s3://bucket/object")
        upload = "content?path=/file"
        ways = (lambda: self.do("cp", ":/theirs", ":/file"),
                lambda: self.do("fs", "put", "plain", "/file"),
                lambda: self.do("fs", "put", "-", "/file", input=b"new"),
                lambda: self.do("cp", "s3://bucket/object", ":/file"),
                lambda: self.rest("PUT", upload, b"new"),
                lambda: self.rest("PUT", upload, b"new", If_Match=self.rest("GET", upload)["ETag"]))
        for number, overwrite in enumerate(ways):
            with self.subTest(number):
                self.make(":/file", content=b"old")
                self.grant_capability("/file")
                overwrite()
                self.check(":/file", 0o755)
                self.assertEqual((self.do("fs", "cat", "/file"), self.has_capability("/file")), (b"new", False))
        self.make(":/mine")
        for source, mode in ((":/theirs", 0o755), ("s3://bucket/object", 0o755), (":/mine", 0o6755)):
            for name in ("sole", "linked"):
                with self.subTest(source, name=name):
                    self.make(f"./{name}", content=b"old")
                    if name == "linked" and not os.path.exists("other-name"):
                        os.link(name, "other-name")
                    self.do("cp", source, f"./{name}")
                    self.check(f"./{name}", mode)

    def test_a_writer_who_is_not_the_owner(self):
        ada = self.with_home("ada", OTHER[0])
        for overwrite in (lambda: self.ok(ada, "fs", "put", "-", "/users/ada/file", input=b"new"),
                          lambda: self.rest("PUT", "content?path=/users/ada/file", b"new", ada)):
            self.make(":/users/ada/file", mode=0o6777, content=b"old")
            overwrite()
            self.check(":/users/ada/file", 0o777)
        self.grant_capability("/users/ada/file")
        self.refused(f"cannot remove its {CAPABILITY}", ada, "fs", "put", "-", "/users/ada/file", input=b"other")

    def test_capabilities_stay_with_the_owner(self):
        for owner in (ME, OTHER):
            self.make(f":/from/{name_of(owner)}", owner, 0o755)
            self.grant_capability(f"/from/{name_of(owner)}")
            self.make(f":/replaced/{name_of(owner)}", mode=0o755, content=b"old content")
        for to in ("/new", "/new", "/replaced"):  # The second run finds the content up to date.
            self.do("sync", ":/from", f":{to}")
            self.assertEqual([self.has_capability(f"{to}/{name_of(owner)}") for owner in (ME, OTHER)], [True, False])

    def test_a_new_owner_does_not_inherit_the_privileges(self):
        self.make(":/directory", OTHER, 0o2775, None)
        for chown in (lambda path: self.do("fs", "chown", f"{ME[0]}:{ME[1]}", path),
                      lambda path: self.rest("POST", f"attributes?path={path}&uid={ME[0]}&gid={ME[1]}")):
            self.make(":/file", OTHER)
            self.grant_capability("/file")
            for path, mode in (("/file", 0o755), ("/directory", 0o2775)):
                chown(path)
                self.check(f":{path}", mode)
            self.assertFalse(self.has_capability("/file"))

    def test_a_restore_sets_the_bits_together_with_the_owner(self):
        for number in range(300):  # More than a restore queues before it sends them.
            self.make(f"./many/{number}", mode=0o644)
        self.do("sync", "./many", ":/from/shared")
        self.make(":/from/shared/program", OTHER)
        self.do("fs", "chown", f"{OTHER[0]}:{OTHER[1]}", "/from/shared")
        self.do("fs", "chmod", "2775", "/from/shared")
        stream = self.do("backup", "create", "-")
        self.do("fs", "rm", "-r", "/from")
        restore = spawn([SANDSTORE, "backup", "restore", "-", "--into=/restored"], stdin=subprocess.PIPE,
                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=self.environment(self.root))
        self.addCleanup(self._end, restore)
        restore.stdin.write(stream[:-10_000])
        restore.stdin.flush()
        incomplete = wait_until("the directory is there", lambda: self.do("fs", "find", "/", "--name=shared"))
        self.check(f":{incomplete.decode().strip()}", 0o775)
        said = restore.communicate(stream[-10_000:], timeout=PATIENCE_S)[1]
        self.assertEqual(restore.returncode, 0, said)
        self.check(":/restored/from/shared", 0o2775, OTHER)
        self.check(":/restored/from/shared/program", 0o6755, OTHER)


if __name__ == "__main__":
    main()
