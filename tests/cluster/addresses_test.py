"""No command takes a URL or a :/path for a local name, or a URL for a path in the cluster."""
import os
import re
import tempfile

from harness import SANDSTORE, ClusterTest, clean_environment, free_port, main, run

ADDRESSES = ("s3://vault/nightly", "https://localhost/a", ":/path", "file:///tmp/a", "localhost:/srv", "s3:/vault",
             "ada@localhost:backups", ":path")
# Each @ is a path, which is replaced by an address in turn.
ARGUMENTS = {
    "audit verify": "--cluster-key-file=key @", "backup create": "@", "backup delete": "@ 1", "backup list": "@",
    "backup prune": "@ --keep=1", "backup restore": "@", "backup verify": "@", "cert revoke": "--dir=d @ @",
    "cert show": "@ @", "cert watch": "--dir=d --ca-out=ca @", "fs cat": "@ @", "fs chmod": "644 @", "fs chown": "1 @",
    "fs clone": "@ @", "fs cp": "@ @ @", "fs du": "@", "fs find": "@", "fs get": "@ @ @", "fs getfacl": "@",
    "fs getfattr": "@", "fs ln": "a @", "fs ls": "@", "fs mkdir": "-p @", "fs mv": "@ @", "fs put": "@ @ @",
    "fs restore": "@", "fs rm": "-rf @", "fs setcoding": "2+1 @", "fs setcopies": "1 @", "fs setfacl": "-b @",
    "fs setfattr": "-n user.a -v b @", "fs snapshot": "@ name", "fs stat": "@", "fs sync": "@ :@", "fs touch": "@",
    "fs trash": "@", "fs tree": "@", "fs truncate": "-s 0 @", "key cluster": "@", "lock": "@ -- true",
    "mount": "@", "policy add": "name @", "policy check": "@", "policy set": "name @", "quota set": "--inodes=1 @",
    "quota show": "@", "s3 cors": "s3://b @", "s3 cp": "@ @", "s3 lifecycle": "s3://b @", "s3 mv": "@ @",
    "s3 policy": "s3://b @", "s3 sync": "@ @", "scrub": "@", "server": "@", "trace diff": "@ @", "trace print": "@",
    "trace replay": "@ --actor=RaftNode", "trace sequence": "@ @", "trace stat": "@", "umount": "@",
    "cp": "@ @ @", "ls": "@", "mv": "@ @ @", "rm": "-rf @", "sync": "@ @", "user import": "@", "key master": "@",
    "s3 website": "s3://b @",
}
# The places in ARGUMENTS, counted from 1, that are paths of the cluster, and so accept :/path.
IN_CLUSTER = {**{command: (1, 2, 3) for command in ARGUMENTS if command.split()[0] in ("fs", "quota", "lock")},
              "fs get": (1, 2), "fs put": (3,)}
UNDERSTOOD = {"fs sync": ":", "s3 cp": "s3://", "s3 mv": "s3://", "s3 sync": "s3://",
              **{command: "s3://" for command in ARGUMENTS if command.startswith("backup ")},
              **dict.fromkeys(("cp", "ls", "mv", "rm", "sync"), ("s3://", ":/"))}
PATH_WORD = re.compile(r"[ \[](FILE|DIR|DIRECTORY|PATH|LOCAL|REMOTE|FROM|LEFT|PROGRAM|ADDRESS)\b")
PATH_FLAG = re.compile(r"^  --([a-z-]+) .*\n +(?:the node's YAML|also write the log|write \w+ settings|write PREFIX|"
                       r"(?:PEM |audit log )?file (?:of|with|that|in|to)|audit log file|"
                       r"absolute directories|(?:destination )?directory\b(?! of the cluster))", re.M)


class Addresses(ClusterTest):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-addresses-"))
        self.nobody = f"127.0.0.1:{free_port()}"

    def sandstore(self, *words, **variables):
        environment = clean_environment(SANDSTORE_SERVERS=self.nobody, SANDSTORE_ENDPOINT_URL=f"http://{self.nobody}",
                                        SANDSTORE_TIMEOUT="100ms", **variables)
        return run([SANDSTORE, *words], cwd=self.folder, env=environment)

    def helps(self, command=()):
        """The help text of every command, by its name."""
        text = self.sandstore(*command, "--help-all").stdout.decode()
        if command and " COMMAND " not in text.split("Usage:")[1].splitlines()[0]:
            return {" ".join(command): text}
        names = set(re.findall(r"^  ([a-z][a-z0-9-]*) ", text, re.M)) - {"help", "sandstore"}
        return {name: found for word in names for name, found in self.helps((*command, word)).items()}

    def assert_refused(self, address, *words, **variables):
        with self.subTest(" ".join(words)):
            done = self.sandstore(*words, **variables)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(address, done.stderr.decode())
            self.assertEqual(os.listdir(self.folder), [])

    def test_every_path_of_every_command(self):
        helps = self.helps()
        self.assertLessEqual({"fs put", "backup create", "node"}, set(helps))
        flags = {}
        for command, text in sorted(helps.items()):
            usage = re.sub(r"--[a-z-]+[= ]\S+", "", text.split("Usage:")[1].splitlines()[0])
            self.assertEqual(bool(PATH_WORD.search(usage)), command in ARGUMENTS, command)
            flags.update(dict.fromkeys(PATH_FLAG.findall(text), command))
        turn = 0
        for command in sorted(ARGUMENTS.keys() & helps.keys()):
            parts = ARGUMENTS[command].split("@")
            addresses = [address for address in ADDRESSES if not address.startswith(UNDERSTOOD.get(command, ()))]
            for place in range(1, len(parts)):
                for address in (addresses[0], addresses[1 + (turn := turn + 1) % (len(addresses) - 1)]):
                    if address.startswith(":/") and place in IN_CLUSTER.get(command, ()):
                        continue
                    words = "a".join(parts[:place]) + address + "a".join(parts[place:])
                    self.assert_refused(address, *command.split(), *words.split())
        self.assertLessEqual({"data-dir", "config", "log-dir", "into", "env-file"}, set(flags))
        for flag, command in flags.items():
            for address in ADDRESSES[0], ADDRESSES[-1 if flag == "into" else 2]:
                self.assert_refused(address, *command.split(), f"--{flag}={address}")

    def test_the_environment_and_the_configuration_file_count_too(self):
        self.assert_refused(ADDRESSES[0], "node", "--node-id=a", DATA_DIR=ADDRESSES[0])
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as config:
            print(f"data-dir: {ADDRESSES[0]}", file=config, flush=True)
            self.assert_refused(ADDRESSES[0], "node", "--node-id=a", f"--config={config.name}")

    def test_a_path_in_the_cluster_may_begin_with_a_colon(self):
        nodes = self.cluster(size=1).start()
        nodes.await_ready()
        for line in ("fs mkdir :/a", "fs put - :/a/one", "fs cp :/a/one :/a/two", "fs ln :/a/one :/a/hard",
                     "fs mv :/a/two /a/moved", "fs ln -s :/text :/a/link", "quota set :/a --inodes=99",
                     "lock :/a/lock -- test :/x != /x", "fs get :/a/hard copy", "backup create vault",
                     "backup restore vault --path=:/a --into=:/back"):
            done = nodes.sandstore(*line.split(), cwd=self.folder, input=b"content")
            self.assertEqual(done.returncode, 0, (line, done.stderr))
        self.assertEqual(nodes.fs("ls", ":/back").split(), [b"hard", b"link", b"lock", b"moved", b"one"])
        self.assertRegex(nodes.fs("ls", "-l", ":/a"), rb" 6 .* link\n")  # The text of a link keeps its colon.

    def test_such_a_file_can_still_be_named(self):
        nodes = self.cluster(size=1).start()
        nodes.await_ready()
        os.mkdir(f"{self.folder}/s3:")
        nodes.fs("mkdir", "/s3:")
        nodes.put("/s3:/a", b"content")
        for words in (("fs", "get", "/s3:/a", "./s3://a"), ("fs", "get", "./s3:/a", "12:30.log"),
                      ("fs", "put", "12:30.log", "a:b"), ("fs", "get", "a:b", "dump@12:30"),
                      ("fs", "sync", "./s3:", ":/copy"),
                      ("fs", "ln", "-s", "https://localhost/a", "/link"), ("kv", "put", "s3://key", "s3://value")):
            done = nodes.sandstore(*words, cwd=self.folder)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual((nodes.cat("/a:b"), nodes.cat("/copy/a")), (b"content", b"content"))


if __name__ == "__main__":
    main()
