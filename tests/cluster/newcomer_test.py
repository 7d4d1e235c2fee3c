"""What a user without a cluster is told, and that a user who has one still waits for it. It uses the default ports."""
import concurrent.futures
import os
import re
import shlex
import socket
import subprocess
import tempfile

from harness import SANDSTORE, ClusterTest, Process, clean_environment, main, run, spawn

ADVICE = "No cluster responds on this machine"
# These take --servers, but work without a cluster, wait for one by design, or first need an address, a file or keys.
OTHERS = re.compile(r"backup (verify|delete)|doctor|login|smoke|policy (add|set)|user import|token .*|.* rotate-keys")
STATUSES = {"fsck": 3, "lock": 125}  # For these, status 1 has another meaning.


class Newcomer(ClusterTest):
    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-newcomer-"))

    def sandstore(self, *words: str) -> subprocess.CompletedProcess:
        return run([SANDSTORE, *words], cwd=self.folder, env=clean_environment(), text=True, stdin=subprocess.DEVNULL)

    def examples(self, *command: str) -> dict[str, list[str]]:
        """The example of every command that connects to a cluster."""
        text = self.sandstore(*command, "--help").stdout
        if example := re.search(r"^Example: sandstore (.*)", text, re.M):
            return {" ".join(command): shlex.split(example[1])} if "--servers" in text else {}
        text = text if command else self.sandstore("--help-all").stdout
        names = set(re.findall(r"^  ([a-z][a-z0-9-]*) ", text, re.M)) - {"help", "sandstore"}
        return {name: words for word in names for name, words in self.examples(*command, word).items()}

    def test_every_command_says_how_to_start_a_cluster_and_ends(self) -> None:
        examples = {name: words for name, words in self.examples().items() if not OTHERS.fullmatch(name)}
        self.assertLessEqual({"status", "ls", "fs put", "kv get", "backup create", "cluster drain"}, set(examples))
        examples = {name: [word for word in words if not word.startswith(("--wait", "--timeout"))]
                    for name, words in examples.items()}
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            results = list(pool.map(lambda words: self.sandstore(*words), examples.values()))
        for name, done in zip(examples, results, strict=True):
            with self.subTest(name):
                self.assertIn(ADVICE, done.stderr)
                self.assertIn("`sandstore demo`", done.stderr)
                self.assertNotIn("retrying", done.stderr)
                self.assertEqual(done.returncode, 2 if "no S3 endpoint" in done.stderr else STATUSES.get(name, 1))

    def test_another_program_on_the_default_port_does_not_hide_the_advice(self) -> None:
        self.enterContext(socket.create_server(("127.0.0.1", 8080)))
        child = spawn([SANDSTORE, "ls", ":/"], env=clean_environment(), text=True, stderr=subprocess.PIPE)
        self.enterContext(child)
        self.addCleanup(child.kill)
        self.assertIn(ADVICE, child.stderr.readline() + child.stderr.readline())

    def test_a_command_that_needs_no_cluster_works(self) -> None:
        os.mkdir(f"{self.folder}/a")
        done = self.sandstore("ls", "./")
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "a/\n", ""))

    def test_a_cluster_that_was_named_or_is_expected_is_waited_for(self) -> None:
        waiting = []
        for flags, variables, says in ((["--servers=127.0.0.1:8080"], {}, "no response yet"),
                                       ([], {"SANDSTORE_SERVERS": "127.0.0.1:8080"}, "no response yet"),
                                       (["--timeout=60s"], {}, ADVICE), ([], {"NODE_ID": "a"}, ADVICE)):
            child = spawn([SANDSTORE, "ls", ":/", *flags], env=clean_environment(**variables), text=True,
                          stderr=subprocess.PIPE)
            waiting.append((self.enterContext(child), says))
        for child, says in waiting:
            self.assertIn(says, child.stderr.readline())
        node = Process("a", [SANDSTORE, "node", "--node-id=a", "--peers=a=127.0.0.1:8080", "--listen=127.0.0.1:8080",
                             "--http-listen=127.0.0.1:9400", f"--data-dir={self.folder}/data"], f"{self.folder}/log")
        node.start()
        self.addCleanup(node.kill)
        self.assertEqual([child.wait() for child, _ in waiting], [0] * len(waiting))
        done = self.sandstore("fs", "mkdir", ":/a")
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertNotIn("WARN", node.log().rpartition("Became Leader")[2])  # A probe of the port is not worth a line.

    def test_an_unknown_command_is_looked_up_among_the_subcommands(self) -> None:
        for word, hint in (("put", "`fs put` or `kv put`"), ("snapshot", "`cluster snapshot` or `fs snapshot`"),
                           ("mkdri", "`fs mkdir`"), ("stauts", "status"), ("stat", "`status`, or `fs stat`")):
            done = self.sandstore(word)
            self.assertEqual(done.returncode, 2)
            self.assertIn(f"did you mean {hint}", done.stderr)
        if self.sandstore("s3", "--help").returncode == 0:
            self.assertIn("did you mean `s3 mb`?", self.sandstore("mb").stderr)


if __name__ == "__main__":
    main(private_network=True)
