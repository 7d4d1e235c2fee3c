"""A cluster that is large enough to pace its connections, probe its peers in turn and record profiles in batches."""
import os
import re
import signal
import subprocess
import unittest

from harness import PATIENCE_S, SANDSTORE, SOURCE_DIR, ClusterTest, Node, long_running, wait_until

NODES = 16


def connected_peers(node: Node) -> set[str]:
    """Since the node's last start."""
    return set(re.findall(r" connected peer=(\S+) link=control", node.log().rpartition(" main Starting ")[2]))


class ManyNodes(ClusterTest):
    def setUp(self) -> None:
        self.nodes = self.cluster(size=NODES)
        for number, node in enumerate(self.nodes.nodes):
            node.flags["host"] = f"h{number % 4}"
        self.leader = self.nodes.start().await_ready()
        for node in self.nodes.nodes:
            wait_until(f"{node.node_id} connects to all", lambda node=node: len(connected_peers(node)) == NODES - 1)

    def test_profiles_are_recorded_in_batches(self) -> None:
        def changes() -> list[list[str]]:
            lines = [line for node in self.nodes.nodes for line in node.log().splitlines()]
            found = [re.findall(r'SET_PROFILE node_id: \\"([^\\]+)', line) for line in lines]
            return [nodes for nodes in found if nodes]

        wait_until("all have recorded a profile", lambda: len({node for one in changes() for node in one}) == NODES)
        self.assertLess(len(changes()), NODES)

    def test_frozen_peers_are_noticed_and_keep_no_node_from_the_others(self) -> None:
        frozen, restarted = self.nodes.nodes[2:8], self.nodes.node("node-2")  # None of them votes.
        others = [node for node in self.nodes.nodes if node not in frozen and node is not restarted]
        for node in frozen:
            node.child.send_signal(signal.SIGSTOP)
        restarted.kill()
        restarted.start()
        wait_until("the restarted node connects", lambda: len(connected_peers(restarted)) == len(others))
        reports = [f"requests avoid it peer={node.node_id}\n" for node in frozen]
        for node in others:
            wait_until(f"{node.node_id} notices", lambda node=node: all(line in node.log() for line in reports))
        for node in frozen:
            node.child.send_signal(signal.SIGCONT)
        wait_until("it connects to the rest", lambda: len(connected_peers(restarted)) == NODES - 1)


@long_running
class HostsOfTheLastRelease(ClusterTest):
    def test_upgrade_host_by_host(self) -> None:
        earlier = os.environ.get("SANDSTORE_TEST_EARLIER_PROGRAM") or subprocess.run(
            [f"{SOURCE_DIR}/scripts/release-program", "64dbe2de"], stdout=subprocess.PIPE, text=True,
            check=True).stdout.strip()
        cluster = self.cluster(size=12, **{"repair-interval": "1s"})
        hosts = {f"h{number}": cluster.nodes[number::4] for number in range(4)}
        for name, nodes in hosts.items():
            for node in nodes:
                node.binary, node.flags["rack"] = earlier, name  # Release 0.6 has no --host.
        cluster.start().await_ready()
        files: dict[str, bytes] = {}

        def write_and_read() -> None:
            path = f"/{len(files)}"
            files[path] = os.urandom(200_000)
            cluster.put(path, files[path])
            for path, content in files.items():
                self.assertTrue(cluster.cat(path) == content, path)

        def restart_hosts(labels: bool) -> None:
            for name, nodes in hosts.items():
                for node in nodes:
                    wait_until(f"{node.node_id} may stop", lambda node=node: node.get("/health?maintenance")[0] == 200,
                               2 * PATIENCE_S)
                for node in nodes:
                    node.terminate()
                write_and_read()
                for node in nodes:
                    node.binary = SANDSTORE
                    node.flags.update({"host": name} if labels else {})
                    node.start()
                cluster.await_ready()
                for node in nodes:
                    wait_until(f"{node.node_id} connects", lambda node=node: len(connected_peers(node)) == 11)
                write_and_read()

        write_and_read()
        restart_hosts(labels=False)
        raised = cluster.sandstore("cluster", "raise-features")
        self.assertEqual(raised.returncode, 0, raised.stderr)
        restart_hosts(labels=True)
        wait_until("a host may fail", lambda: b"any 1 host" in cluster.nodes[0].get("/health")[1], 4 * PATIENCE_S)
        write_and_read()


if __name__ == "__main__":
    unittest.main()
