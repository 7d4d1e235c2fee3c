"""Procedures outlast their commands: the leader finishes a removal, and health shows an interrupted restore."""
import contextlib
import json
import re
import socket
import struct
import subprocess
import urllib.request

import harness
from frames import HEADER_BYTES, field, fields_of, frame
from harness import PATIENCE_S, SANDSTORE, ClusterTest, clean_environment, spawn, wait_until

ACTOR_FILES, ACTOR_CLIENT = 5, 20


def ok(cluster, *words, **options):
    done = cluster.sandstore(*words, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def problems(cluster, kind):
    status = json.loads(cluster.sandstore("status", "--json").stdout or '{"problems": []}')
    return [problem for problem in status["problems"] if problem["kind"] == kind]


def members(cluster):
    lines = json.loads(cluster.sandstore("cluster", "members", "--json").stdout or '{"members": []}')["members"]
    return {line["id"]: line["member"] for line in lines if line["member"] != "none"}


def expected_voters(cluster):
    text = wait_until("the status has the size", lambda: re.search(
        rb'"expected_voters" *: *(\d+)', cluster.sandstore("status", "--json").stdout))
    return int(text[1])


def begin(cluster, *words, **options):
    return spawn([SANDSTORE, *words], env=clean_environment(SANDSTORE_SERVERS=cluster.servers()), **options)


class Removals(ClusterTest):
    def held_cluster(self):
        """Four nodes. The only node that could take the table's replica from node-4 is down."""
        cluster = self.cluster(size=4).start()
        cluster.await_ready()
        for number in range(20):
            ok(cluster, "kv", "put", f"--table=table-{number}", "key", "value")
            cluster.await_balanced()
            groups = json.loads(ok(cluster, "cluster", "groups", "--json"))
            for group in groups:
                holders = {replica["node"] for replica in group["replicas"]}
                if group["id"] != 0 and "node-4" in holders:
                    self.table = group["table"]
                    self.spare = next(node for node in cluster.nodes if node.node_id not in holders)
                    self.spare.kill()
                    cluster.await_leader(besides=self.spare)
                    return cluster
        raise AssertionError("node-4 has no replica")

    def interrupt(self, cluster, *words):
        with begin(cluster, "cluster", *words, stderr=subprocess.DEVNULL) as command:
            try:
                return wait_until("the removal is recorded", lambda: problems(cluster, "removal_pending"))[0]
            finally:
                command.kill()

    def assert_finishes(self, cluster, staying=("node-1", "node-2", "node-3")):
        self.spare.start()
        wait_until("the leader has removed node-4", lambda: set(members(cluster)) == set(staying), 3 * PATIENCE_S)
        cluster.node("node-4").kill()
        self.assertEqual(ok(cluster, "kv", "get", f"--table={self.table}", "key"), b"value\n")
        self.assertEqual(problems(cluster, "removal_pending"), [])

    def test_a_removal_can_be_cancelled_and_otherwise_survives_a_restart_of_all_nodes(self):
        cluster = self.held_cluster()
        self.assertIn("cluster drain node-4 --undo", self.interrupt(cluster, "remove", "node-4")["advice"])
        ok(cluster, "cluster", "drain", "node-4", "--undo")
        self.assertEqual(problems(cluster, "removal_pending"), [])
        self.interrupt(cluster, "remove", "node-4", "--shrink")
        for node in cluster.running():
            node.kill()
            node.start()
        self.assert_finishes(cluster)
        self.assertEqual(expected_voters(cluster), 3)

    def test_a_scale_down_finishes_without_its_command(self):
        cluster = self.held_cluster()
        self.interrupt(cluster, "scale-down", "node=4", "--shrink")
        self.assert_finishes(cluster)
        self.assertEqual(expected_voters(cluster), 3)

    def test_an_earlier_shrink_does_not_excuse_a_later_removal(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        ok(cluster, "cluster", "demote", "node-3", "--shrink")
        ok(cluster, "cluster", "promote", "node-3")
        with begin(cluster, "cluster", "remove", "node-3", stderr=subprocess.PIPE) as command:
            self.assertTrue(any(b"receives no new chunks" in line for line in command.stderr))
            command.kill()
        wait_until("node-3 is removed", lambda: set(members(cluster)) == {"node-1", "node-2"}, 3 * PATIENCE_S)
        cluster.node("node-3").kill()
        self.assertEqual(expected_voters(cluster), 3)

    def test_a_decommission_finishes_although_the_node_that_accepted_it_restarts(self):
        cluster = self.held_cluster()
        node = cluster.running()[0]
        request = urllib.request.Request(f"http://127.0.0.1:{node.http_port}/cluster/nodes/node-4/decommission", b"{}",
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
            self.assertEqual(response.status, 202)
        node.kill()
        node.start()
        self.assert_finishes(cluster)

    def test_the_successor_of_the_leader_gets_its_vote(self):
        cluster = self.cluster().start()
        old = cluster.await_ready()
        cluster.put("/file", b"x" * 100_000)
        new = cluster.join("node-4")
        new.start()
        words = "cluster", "replace", old.node_id, "node-4", new.address
        with begin(cluster, *words, stderr=subprocess.PIPE) as command:
            has_begun = any(b"receives no new chunks" in line for line in command.stderr)
            command.kill()
        self.assertTrue(has_begun)
        staying = {node.node_id: "voter" for node in cluster.nodes if node is not old}
        wait_until("node-4 has replaced it", lambda: members(cluster) == staying, 3 * PATIENCE_S)
        old.kill()
        self.assertEqual(cluster.cat("/file"), b"x" * 100_000)


class RemovedNodes(ClusterTest):
    def test_a_removed_node_exports_no_problem(self):
        cluster = self.cluster().start()
        old = cluster.await_ready()

        def raised():
            metrics = harness.http_get(f"http://127.0.0.1:{old.http_port}/metrics")[1]
            return re.findall(rb"(?m)^sandstore_problems.* [1-9]", metrics)
        ok(cluster, "cluster", "drain", old.node_id)
        wait_until("the leader exports the lack of a node", raised, 3 * PATIENCE_S)
        ok(cluster, "cluster", "remove", old.node_id, "--shrink")
        wait_until("the removed node exports nothing", lambda: not raised(), 3 * PATIENCE_S)


class Restores(ClusterTest):
    def test_an_interrupted_restore_is_a_warning_until_it_is_resumed_or_dismissed(self):
        cluster = self.cluster(size=1).start()
        cluster.await_ready()
        cluster.put("/file", b"x" * 1_000_000)
        stream = ok(cluster, "backup", "create", "-")
        for into in "/resumed", "/dismissed":
            restore = "backup", "restore", "-", f"--into={into}"
            with begin(cluster, *restore, stdin=subprocess.PIPE, bufsize=0) as command:
                command.stdin.write(stream[:len(stream) // 2])
                warning, = wait_until("the restore is recorded", lambda: problems(cluster, "command_unfinished"))
                command.kill()
            self.assertRegex(warning["message"], f"the restore of backup .* into {into} has begun")
            if into == "/resumed":
                ok(cluster, *restore, input=stream)
            else:
                self.assertEqual(cluster.sandstore("cluster", "dismiss", "another").returncode, 1)
                ok(cluster, "cluster", "dismiss", warning["advice"].split("cluster dismiss ")[1].split("`")[0])
            self.assertEqual(problems(cluster, "command_unfinished"), [])


class Session:
    """A client that keeps its route to one group, as the client library of every release does."""

    def __init__(self, port, group):
        self.group, self.sequence, self.id = group, 0, 0
        self.connection = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
        self.exchange(field(150, field(1, 1)))

    def exchange(self, body):
        self.connection.sendall(frame(body))
        body_bytes, payload_bytes = struct.unpack_from("<II", self.connection.recv(HEADER_BYTES, socket.MSG_WAITALL), 8)
        return fields_of(self.connection.recv(body_bytes + payload_bytes, socket.MSG_WAITALL)[:body_bytes])

    def mutate(self, operation):
        """Returns the fields of the MutationResult if it is a success, and otherwise None."""
        self.sequence += 1
        session = field(1, self.id) + field(2, self.sequence) if self.id else b""
        reply = self.exchange(field(2, ACTOR_CLIENT) + field(5, ACTOR_FILES) + field(6, self.group) +
                              field(7, self.sequence) + field(72, session + operation))
        result = fields_of(reply[73]) if 73 in reply else None
        return None if result is None or fields_of(result.get(1, b"")).get(1) else result

    def open(self):
        self.id = (self.mutate(field(10, b"")) or {}).get(2, 0)
        return self.id != 0


class DroppedTables(ClusterTest):
    def test_the_group_of_a_dropped_table_acknowledges_no_write_once_the_name_is_used_again(self):
        cluster = self.cluster(size=1, **{"debug-faults": "true"}).start()
        node = cluster.await_ready()
        names = [b"table-%d" % number for number in range(8)]
        with contextlib.ExitStack() as stack:
            def session(group):
                opened = Session(node.port, group)
                stack.enter_context(opened.connection)
                wait_until("the group has a leader", opened.open)
                return opened

            def create(name):
                made = wait_until("the table is created", lambda: root.mutate(field(60, field(1, name))))
                return fields_of(made[24])[1]

            root = session(0)
            writers = [session(create(name)) for name in names]
            put = field(62, field(2, field(1, field(1, b"key"))))
            self.assertTrue(all(writer.mutate(put) for writer in writers))
            # The node then removes replicas more slowly than the root group drops them.
            urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/debug/faults", b'{"disk_delay_ms": 10}').close()
            for name in names:
                self.assertIsNotNone(root.mutate(field(61, field(1, name))))
            acknowledged = []
            for name, writer in reversed(list(zip(names, writers, strict=True))):
                create(name)
                acknowledged += [name] if writer.mutate(put) else []
            self.assertEqual(acknowledged, [])


if __name__ == "__main__":
    harness.main()
