"""`sandstore demo`, as a person at a terminal meets it: one block, the nodes' logs, and nothing left after Ctrl-C."""
import os
import re
import signal
import socket
import tempfile

import harness
from access_kit import settings_in
from demo_kit import consecutive_ports, gateway_port_flags
from harness import SANDSTORE, ClusterTest, Process, clean_environment, lines_with, run, wait_until


def children_of(pid):
    with open(f"/proc/{pid}/task/{pid}/children") as file:
        return [int(child) for child in file.read().split()]


def command_of(pid):
    with open(f"/proc/{pid}/cmdline", "rb") as file:
        return file.read()


class Demo(ClusterTest):
    def setUp(self):
        self.place = tempfile.TemporaryDirectory(prefix="sandstore-test-")
        self.addCleanup(self.place.cleanup)
        self.port, self.http_port = consecutive_ports(), consecutive_ports()
        self.gateway_ports = gateway_port_flags()

    def start(self, *flags):
        os.makedirs(f"{self.place.name}/tmp", exist_ok=True)
        ports = [f"--port={self.port}", f"--http-port={self.http_port}", *self.gateway_ports]
        demo = Process("demo", [SANDSTORE, "demo", *ports, *flags],
                       f"{self.place.name}/demo.log", env=clean_environment(TMPDIR=f"{self.place.name}/tmp"))
        self.addCleanup(demo.kill)
        return demo.start()

    def await_block(self, demo):
        def printed():
            self.assertTrue(demo.running(), demo.log())
            return "Try this" in demo.log() and "Ctrl-C" in demo.log()
        wait_until("the block is printed", printed)
        return demo.log()

    def stop(self, demo, nodes=3):
        children = children_of(demo.child.pid)
        self.assertEqual(len(children), nodes)
        demo.child.send_signal(signal.SIGINT)
        self.assertEqual(demo.wait(), 0, demo.log())
        for child in children:
            self.assertFalse(os.path.exists(f"/proc/{child}"), "a node outlived the demo")

    def fs(self, *arguments, input=b""):
        servers = ",".join(f"127.0.0.1:{self.port + i}" for i in range(3))
        return run([SANDSTORE, "fs", *arguments], input=input, env=clean_environment(SANDSTORE_SERVERS=servers))

    def test_secure_has_an_administrator_a_plain_user_and_nobody_else(self):
        if b"needs TLS=on" in run([SANDSTORE, "cert"]).stderr:
            self.skipTest("this build has no TLS")
        settings, data = f"{self.place.name}/env", f"{self.place.name}/data"
        demo = self.start("--secure", f"--env-file={settings}", f"--dir={data}")
        block = self.await_block(demo)
        for name, path, status in (("", "/hello", 0), (".ada", "/hello", 1), (".ada", "/users/ada/hello", 0)):
            with open(settings + name) as file:
                who = settings_in(file.read())
            self.assertIn(who["SANDSTORE_SECRET_KEY"], block)
            done = run([SANDSTORE, "fs", "put", "-", path], input=b"in the clear", env=clean_environment(**who))
            self.assertEqual(done.returncode, status, done.stderr)
        with open(settings) as file:
            who = settings_in(file.read())
        addresses = who["ORCHESTRATOR_ADDR"].split(",")
        self.assertEqual(len(addresses), 3)
        done = run(["curl", "-fsS", "--noproxy", "*", "--cacert", who["SANDSTORE_TLS_CA"], "-d", '{"key": "aw=="}',
                    "-H", f"Authorization: Bearer {who['ORCHESTRATOR_USER']}:{who['ORCHESTRATOR_PASSWORD']}",
                    f"https://{addresses[2]}/v3/kv/put"])
        self.assertIn(b'"revision":"2"', done.stdout, done.stderr)
        done = run(["curl", "-sS", "--noproxy", "*", "--cacert", who["SANDSTORE_TLS_CA"], "-d", "{}",
                    "-H", "Content-Type: application/json", f"{who['OPENSEARCH_URL']}/books/_doc/1"])
        self.assertIn(b'"result":"created"', done.stdout, done.stderr)
        self.assertIn(b"requires TLS", self.fs("ls", "--timeout=3s", "/").stderr)
        self.stop(demo)
        self.assertEqual(run(["grep", "-rl", "in the clear", data]).returncode, 1)

    def test_from_the_block_to_ctrl_c(self):
        demo = self.start()
        block = self.await_block(demo)
        for i in range(3):
            self.assertIn(f"127.0.0.1:{self.port + i}", block)
            self.assertIn(f"http://127.0.0.1:{self.http_port + i}", block)
        self.assertRegex(block, rf"web console +http://127\.0\.0\.1:{self.http_port}/\n")
        self.assertRegex(block, r"leader +node-[123]")
        self.assertRegex(block, r"data +" + re.escape(self.place.name))
        self.assertTrue(os.listdir(f"{self.place.name}/tmp"))
        wait_until("the log of the leader, with its name in front",
                   lambda: lines_with(demo.log(), r"^node-[123] \| .* Became Leader "))

        # The lines to try are true.
        for line in lines_with(block, r"^  .* --servers "):
            done = run(["bash", "-c", line.strip()], cwd=os.getcwd())
            self.assertEqual(done.returncode, 0, f"{line}: {done.stderr.decode()}")
        self.assertEqual(self.fs("mkdir", "/a").returncode, 0)
        self.assertEqual(self.fs("put", "-", "/a/b", input=b"text").returncode, 0)
        self.assertEqual(self.fs("cat", "/a/b").stdout, b"text")
        # A slow turn or a slow fsync reflects the load on this machine, not the start.
        unexpected = r"^node-[123] \| \S+ (warning|error) (?!.* (slow turn|a log fsync has taken longer) )"
        self.assertEqual(lines_with(demo.log(), unexpected), [])

        self.stop(demo)
        self.assertEqual(os.listdir(f"{self.place.name}/tmp"), [])

    def test_s3_commands_find_the_demo_and_a_node_that_is_left(self):
        if b"needs TLS=on" in run([SANDSTORE, "cert"]).stderr:
            self.skipTest("this build has no TLS")

        def s3(*arguments, port=self.port, **variables):
            return run([SANDSTORE, "s3", *arguments],
                       env=clean_environment(SANDSTORE_SERVERS=f"127.0.0.1:{port}", AWS_ENDPOINT_URL="",
                                             AWS_ENDPOINT_URL_S3="", **variables))
        demo = self.start()
        self.await_block(demo)
        # Keys for another service do not get in the way.
        made = s3("mb", "s3://photos", AWS_ACCESS_KEY_ID="other", AWS_SECRET_ACCESS_KEY="x", AWS_SESSION_TOKEN="x")
        self.assertEqual(made.returncode, 0, made.stderr)
        self.assertIn(b"AccessDenied", s3("ls", "--no-sign-request", "s3://photos").stderr)
        self.assertIn(b"no S3 endpoint", s3("ls", port=self.http_port).stderr)
        os.kill(min(children_of(demo.child.pid), key=lambda pid: b"--node-id=node-1" not in command_of(pid)),
                signal.SIGKILL)
        wait_until("the demo has noticed", lambda: "node-1 exited" in demo.log())
        self.assertIn(b"photos", s3("ls").stdout)
        self.stop(demo, nodes=2)
        self.assertIn(b"no S3 endpoint", s3("ls").stderr)

    def test_what_a_node_said_before_the_block_is_shown_although_it_says_nothing_more(self):
        demo = self.start("--nodes=1")
        self.await_block(demo)
        wait_until("the log of the leader, with its name in front",
                   lambda: lines_with(demo.log(), r"^node-1 \| .* Became Leader "))
        self.stop(demo, nodes=1)

    def test_kept_data_is_there_the_next_time(self):
        demo = self.start(f"--dir={self.place.name}/kept")
        self.await_block(demo)
        self.assertEqual(self.fs("put", "-", "/b", input=b"kept").returncode, 0)
        self.stop(demo)
        os.truncate(demo.log_path, 0)
        demo = self.start(f"--dir={self.place.name}/kept")
        self.await_block(demo)
        self.assertEqual(self.fs("cat", "/b").stdout, b"kept")
        self.stop(demo)

    def test_keep_leaves_the_directory(self):
        demo = self.start("--keep")
        self.await_block(demo)
        self.stop(demo)
        self.assertEqual(len(os.listdir(f"{self.place.name}/tmp")), 1)

    def test_a_taken_port_is_named_with_the_flag_that_changes_it(self):
        for port, flag in ((self.port + 1, "--port"), (self.http_port + 2, "--http-port")):
            with socket.socket() as taken:
                taken.bind(("127.0.0.1", port))
                taken.listen()
                demo = self.start()
                self.assertRefused(demo, rf"\b{port}\b.*in use.*{flag}\b")
        self.assertEqual(os.listdir(f"{self.place.name}/tmp"), [])

    def test_a_killed_demo_takes_its_nodes_along(self):
        demo = self.start()
        self.await_block(demo)
        children = children_of(demo.child.pid)
        demo.child.kill()
        demo.wait()
        wait_until("no node is left", lambda: not any(os.path.exists(f"/proc/{child}") for child in children))

    def test_errors_of_fs_read_as_a_shell_user_expects(self):
        demo = self.start()
        self.await_block(demo)
        self.assertEqual(self.fs("mkdir", "/d", "/d/e").returncode, 0)
        self.assertEqual(self.fs("put", "-", "/f", input=b"text").returncode, 0)
        for arguments, words in ((["cat", "/a/b"], "/a/b: No such file or directory"),
                                 (["mkdir", "/d"], "/d: File exists"),
                                 (["ls", "/f/x"], "/f/x: Not a directory"),
                                 (["rm", "/d"], "/d: Is a directory"),
                                 (["cat", "/d"], "/d: Is a directory"),
                                 (["mkdir", "/" + "n" * 256], "File name too long"),
                                 (["stat", "/d/../f"], "Invalid argument")):
            done = self.fs(*arguments)
            self.assertEqual(done.returncode, 1, arguments)
            self.assertRegex(done.stderr.decode(), f"^sandstore: .*{re.escape(words)}")
        done = self.fs("lss", "/")
        self.assertEqual(done.returncode, 2)
        self.assertIn("ls", done.stderr.decode())
        self.stop(demo)


if __name__ == "__main__":
    harness.main()
