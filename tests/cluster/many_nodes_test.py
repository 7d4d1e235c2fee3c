"""A cluster that is large enough to pace its connections, probe its peers in turn and record profiles in batches."""
import re
import signal
import unittest

from harness import ClusterTest, Node, wait_until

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


if __name__ == "__main__":
    unittest.main()
