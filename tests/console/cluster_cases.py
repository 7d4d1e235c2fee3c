"""The overview and the nodes."""
import json
import os

from browser_kit import Cluster, ConsoleTest, wait_until


class Nodes(ConsoleTest):
    def state(self, path):
        return json.loads(self.store.ok("GET", f"/cluster/{path}"))

    def test_administrator_drains_maintains_and_rebalances(self):
        page = self.page
        self.visit("grace", "nodes")
        page.click("Drain node-3")
        page.sees("redundancy falls below what is configured")
        page.click("Drain")
        page.sees("drain", "td .badge")
        page.click("Undo drain of node-3")
        page.announces("node-3 accepts data again.")
        wait_until("all nodes are active", lambda: {node["state"] for node in self.state("nodes")} == {"active"})

        page.click("Turn on maintenance mode", "Overview")
        page.sees("maintenance mode is on")
        page.click("End maintenance mode")
        wait_until("maintenance mode is off", lambda: not self.state("overview")["maintenance"])

        page.click("Nodes", "Start rebalancing")
        page.announces("Rebalancing has started.")
        self.store.await_audit(user="grace", action="cluster:Rebalance")

    def sees_partial_progress(self, label):
        wait_until(f"{label} is partly done", lambda: 0 < self.page.browser.run(
            "return document.querySelector(`progress[aria-label='${arguments[0]}']`)?.position ?? 0", label) < 1)

    def test_rebalancing_and_draining_show_their_progress(self):
        # At this rate each job needs a minute or more, so it is still running when the test stops it.
        nodes = Cluster(**{"copies": 1, "chunk-size": "64KiB", "repair-rate": "32KiB", "repair-interval": "1s"})
        self.addCleanup(nodes.close)
        nodes.start().await_ready()
        page = self.page
        self.origins.append(f"http://127.0.0.1:{nodes.nodes[0].http_port}")
        self.open(self.origins[-1])
        page.click("Nodes", "Drain node-3", "Drain")
        page.sees("It can be removed")
        nodes.put("/large", os.urandom(200 << 16))
        page.click("Undo drain of node-3")
        page.announces("node-3 accepts data again.")  # Until then, rebalancing would have nothing to move.
        page.click("Start rebalancing")
        self.sees_partial_progress("Rebalancing")
        page.sees(" moved, ")
        page.click("Cancel rebalancing")
        page.sees("idle", ".badge")
        page.click("Drain node-2", "Drain")
        self.sees_partial_progress("Drain of node-2")
        page.sees(" chunks and 0 ranges left")
        self.assert_lacks("Remove node-2")

    def test_overview_shows_a_failure_and_only_administrators_get_the_fixes(self):
        page, failed = self.page, self.store.nodes.nodes[2]
        self.visit("ray", "overview")
        page.sees("3 of 3 nodes up")
        page.sees(" free", ".figure")
        self.store.put_file("/replicated", bytes(100_000))
        failed.kill()
        self.addCleanup(failed.start)
        page.sees("node-3 is down")
        page.sees("The cluster is degraded")
        page.sees("Incomplete", ".tile")
        self.assert_lacks("Drain the node", "Repair now")
        page.click("Manage nodes")
        page.lists("node-1", "node-2", "node-3")
        self.assertEqual(page.controls(), [])
        page.click("Live view")
        page.until("the live view shows the nodes", "document.querySelectorAll('.node').length === 3")
        page.until("it shows the Raft groups", "document.querySelector('#groups').innerText.includes('s3.team.')")

        self.visit("grace", "overview")
        page.click("Repair now")
        page.announces("Repair now: accepted.")
        page.click("Drain the node", "Drain the node")
        wait_until("node-3 is drained", lambda: self.state("nodes")[2]["state"] != "active")
        page.click("Undo the drain")
        wait_until("node-3 is active", lambda: self.state("nodes")[2]["state"] == "active")
