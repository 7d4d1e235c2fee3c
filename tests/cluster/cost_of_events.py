"""The rows of cost_test.py for a restart, an election, a failed drive and a drain, with N and 10 N chunks."""
import harness
from chunk_events import ChunkEvents

CHUNKS = 3000  # N
PAGE = 1000  # Chunks that the leader lists at once.


class CostOfEventsTest(harness.ClusterTest):
    def events(self, **flags):
        return ChunkEvents(self.cluster(size=4, **{"repair-interval": "10m", **flags}), 4 * harness.PATIENCE_S)

    def test_a_restart_and_an_election_cost_the_same_with_ten_times_the_chunks(self):
        # An automatic snapshot reads all rows, and could fall into an event.
        events, rows = self.events(**{"snapshot-log-size": 0}), {}
        for chunks in CHUNKS, 10 * CHUNKS:
            events.grow_to(chunks)
            for node in events.cluster.nodes:
                self.assertEqual(events.cluster.sandstore("cluster", "snapshot", node.node_id).returncode, 0)
            for event in events.restart, events.election:
                cost = event()
                self.assertEqual(cost.listed, 0, event.__name__)
                rows.setdefault(event.__name__, []).append(cost.rows)
        for event, (small, large) in rows.items():
            self.assertLess(large - small, 9 * CHUNKS, f"{event}: less than one row for each further chunk")

    def check_a_failed_drive_and_a_drain(self, chunks):
        events = self.events()
        events.grow_to(chunks)
        # A shared rebuild leaves a few surplus replicas, whose buckets every round lists. So it comes last.
        leader = events.cluster.await_leader()
        drained = next(node for node in events.cluster.nodes if node is not leader)
        self.assertLessEqual(events.drain(drained).listed, 2 * chunks + 10 * PAGE)
        first, rest = events.lose_drive()
        self.assertLessEqual(first.listed + rest.listed, 2 * chunks + 10 * PAGE)

    def test_a_failed_drive_and_a_drain_list_each_chunk_about_once(self):
        self.check_a_failed_drive_and_a_drain(CHUNKS)

    @harness.long_running
    def test_they_do_so_with_ten_times_the_chunks(self):
        self.check_a_failed_drive_and_a_drain(10 * CHUNKS)
