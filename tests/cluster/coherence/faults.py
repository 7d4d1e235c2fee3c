"""Faults that may delay calls, but never change an answer. One at a time strikes during a burst of changes."""
import json
import signal
import time

from harness import wait_until

KINDS = ("pause a mount", "pause a mount", "take over a mount", "take over a mount", "pause a node", "pause the leader",
         "pause the cluster", "kill the leader", "transfer leadership")
# Around the second that a lease lasts, an election, and the three seconds after which a fatal signal ends a call.
PAUSES_S = 0.3, 0.9, 1.2, 2.5, 4


def is_on_probation(node):
    return b"is on probation" in node.get("/readyz")[1]


class Fault:
    """Chosen while all nodes serve. `strike` returns when they do so again."""

    def __init__(self, site, random):
        self.site, self.kind = site, random.choice(KINDS)
        self.delay_s = random.uniform(0, 0.05)
        self.pause_s = random.choice(PAUSES_S)
        self.mount, self.node = random.choice(sorted(site.mounts)), random.choice(site.cluster.nodes)
        if "leader" in self.kind:
            self.node = wait_until("there is a leader", self._leader)
        # An S3 client has one server, and loses its request with it.
        self.s3_node = next(index for index, node in enumerate(site.cluster.nodes) if node is not self.node)

    def __str__(self):
        victim = self.mount if "mount" in self.kind else "all nodes" if "cluster" in self.kind else self.node.node_id
        return f"{self.kind} ({victim}{f', {self.pause_s} s' if 'pause' in self.kind else ''})"

    def strike(self):
        time.sleep(self.delay_s)
        if self.kind == "take over a mount":
            self._take_over()
        elif self.kind == "transfer leadership":
            self.site.sandstore("cluster", "transfer")
        elif self.kind == "kill the leader":
            self.node.kill()
            wait_until("another node leads", lambda: self._leader() not in (None, self.node))
            self.node.start()
        else:
            self._pause({"pause a mount": [self.site.mounts[self.mount]],
                         "pause the cluster": self.site.cluster.nodes}.get(self.kind, [self.node]))
        for node in self.site.cluster.nodes:
            # A node that was paused twice is not ready during its probation, for up to minutes, but still serves.
            wait_until(f"{node.node_id} serves", lambda node=node: node.ready() or is_on_probation(node))

    def _pause(self, victims):
        for victim in victims:
            victim.child.send_signal(signal.SIGSTOP)
        time.sleep(self.pause_s)
        for victim in victims:
            victim.child.send_signal(signal.SIGCONT)

    def _take_over(self):
        old = self.site.mounts[self.mount]
        self.site.start_mount(self.mount, "--takeover")
        new = self.site.mounts[self.mount]
        try:
            wait_until("the old or the new process has ended", lambda: not (old.running() and new.running()))
            assert (old.child.poll(), new.child.poll()) == (0, None), f"the takeover of {self.mount} failed"
        finally:
            old.kill()

    def _leader(self):
        try:
            leader = json.loads(self.site.sandstore("status", "--json"))["leader"]
        except AssertionError:
            return None
        return self.site.cluster.node(leader) if leader else None
