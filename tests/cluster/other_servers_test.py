"""Commands use another node of --servers when theirs is frozen or dies."""
import select
import socket
import subprocess
import tempfile

import harness
from harness import PATIENCE_S, SANDSTORE, ClusterTest, clean_environment, free_port, run, spawn, wait_until

KEY, SECRET = "root-key", "a secret of some length"
ENVIRONMENT = clean_environment(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, AWS_EC2_METADATA_DISABLED="true")


def is_open(connection):
    poller = select.poll()
    poller.register(connection, select.POLLRDHUP)
    return not poller.poll(0)


class OtherServers(ClusterTest):
    def frozen_server(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(PATIENCE_S)
        return listener, f"127.0.0.1:{listener.getsockname()[1]}"

    def begin(self, *words, **options):
        child = self.enterContext(spawn([SANDSTORE, *words], env=ENVIRONMENT, **options))
        self.addCleanup(child.kill)
        return child

    def ok(self, servers, *words):
        done = run([SANDSTORE, *words, f"--servers={servers}"], env=ENVIRONMENT)
        self.assertEqual(done.returncode, 0, (words, done.stderr))
        return done.stdout

    def with_gateways(self, count):
        cluster = self.cluster()
        for node in cluster.nodes[:count]:
            node.flags |= {"s3-listen": f"127.0.0.1:{free_port()}", "root-access-key": KEY, "root-secret-key": SECRET}
        cluster.start().await_ready()
        self.ok(cluster.servers(), "s3", "mb", "s3://bucket")
        return cluster

    def dials_both_at_once(self, words):
        listeners, addresses = zip(self.frozen_server(), self.frozen_server(), strict=True)
        child = self.begin(*words, f"--servers={','.join(addresses)}", stderr=subprocess.DEVNULL)
        connections = [self.enterContext(listener.accept()[0]) for listener in listeners]
        at_once = all(map(is_open, connections))
        child.kill()
        return at_once

    def test_every_command_dials_the_next_server_before_it_gives_up_the_first(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for command in ("fs ls /", "kv get key", "status", "cluster members", "repair status", "fsck", "user list",
                        "token list", "s3 ls", f"cp s3://bucket/key {folder}/key", "search word", "index status",
                        f"search word --access-key={KEY} --secret-key=secret-of-some-length", "health --fault-tolerant",
                        f"backup create {folder}/backup"):
            with self.subTest(command):
                wait_until("both are dialed", lambda command=command: self.dials_both_at_once(command.split()))

    def test_commands_succeed_behind_a_frozen_server(self):
        servers = f"{self.frozen_server()[1]},{self.with_gateways(1).servers()}"
        for command, expected in ("s3 ls", b"bucket"), ("status", b"node-3"), ("cluster members", b"voter"):
            self.assertIn(expected, self.ok(servers, *command.split()))
        self.ok(servers, "backup", "create", self.enterContext(tempfile.TemporaryDirectory()))

    def test_an_upload_survives_the_death_of_its_gateway_and_leader(self):
        cluster = self.with_gateways(3)
        self.ok(cluster.servers(), "cluster", "transfer", "node-1")
        upload = self.begin("s3", "cp", "-", "s3://bucket/key", f"--servers={cluster.servers()}", stdin=subprocess.PIPE)
        content = bytes(2 << 20)  # More than a pipe holds, so the command has chosen its gateway.
        upload.stdin.write(content)
        cluster.nodes[0].kill()
        upload.stdin.close()
        self.assertEqual(upload.wait(3 * PATIENCE_S), 0)
        self.assertEqual(self.ok(cluster.servers(), "s3", "cp", "s3://bucket/key", "-"), content)

    def test_a_command_waits_for_the_only_gateway(self):
        cluster = self.with_gateways(1)
        cluster.nodes[0].kill()
        listener, address = self.frozen_server()
        listing = self.begin("s3", "ls", f"--servers={address},{cluster.servers()}", f"--timeout={3 * PATIENCE_S}s",
                             stdout=subprocess.PIPE)
        for _ in range(4):  # More connections than one search makes.
            listener.accept()[0].close()
        listener.close()
        cluster.nodes[0].start()
        self.assertIn(b"bucket", listing.communicate(timeout=3 * PATIENCE_S)[0])


if __name__ == "__main__":
    harness.main()
