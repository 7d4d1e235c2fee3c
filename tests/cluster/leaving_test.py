"""Hosts of `init` and `join` leave: by `cluster remove`, which must last, and by `sandstore leave`."""
import json
import shutil

import harness
from harness import PATIENCE_S, wait_until
from setup_kit import Host, SetupTest, output_of

CONTENT = "x" * 100_000


def members_of(host):
    lines = json.loads(host.ok("cluster", "members", "--json"))["members"]
    return {line["id"] for line in lines if line["member"] != "none"}


def keys_on(host):
    return sorted(path.name for path in host.etc.rglob("*.key"))


class Leaving(SetupTest):
    def assert_stays_out(self, host, first):
        advice = f"run `sandstore cluster add {host.name} {host.address()}`"
        before = host.log().count(advice)
        host.start()
        wait_until("it is refused", lambda: host.log().count(advice) > before)
        self.assertEqual(members_of(first), {"first"})

    def test_only_an_administrator_undoes_a_removal(self):
        first = self.founder()
        second = self.joined("second", first.token())
        wait_until("the members are recorded", (second.etc / "node/members").exists)
        second.kill()
        self.assertIn("still holds", first.ask("cluster", "remove", "second").stderr)
        self.assert_fails(second.ask("join", first.token()), f"cluster add second {second.address()}")
        first.ok("cluster", "snapshot")
        first.kill()
        first.serve()
        self.assert_stays_out(second, first)
        second.kill()
        shutil.rmtree(second.data)
        self.assert_stays_out(second, first)
        first.ok("cluster", "add", "second", second.address())
        self.assertEqual(members_of(first), {"first", "second"})
        self.assertIn("already set up", second.ok("join", first.token()))

    def test_a_removed_host_neither_displaces_nor_removes_its_successor(self):
        first = self.founder()
        old = self.joined("second", first.token())
        old.kill()
        first.ok("cluster", "remove", "second")
        new = Host(self.folder / "new", "second")
        self.addCleanup(self.end_host, new)
        output_of(new.set_up("join", first.token()))
        new.serve().kill()
        self.assertNotEqual(old.start().child.wait(PATIENCE_S), 0)
        self.assertIn("another node has its name", old.log())
        new.serve()
        old.ok("leave")
        self.assertEqual((members_of(first), keys_on(old)), ({"first", "second"}, []))

    def test_a_voter_that_was_off_at_its_removal_stays_out_while_its_successor_is_down(self):
        old = self.founder()
        second, _ = (self.joined(name, old.token()) for name in ("second", "third"))
        second.ok("health", "--fault-tolerant", f"--wait={2 * PATIENCE_S}")
        old.kill()
        second.ok("health", f"--wait={2 * PATIENCE_S}")
        second.ok("cluster", "remove", "first")
        new = Host(self.folder / "new", "first")
        self.addCleanup(self.end_host, new)
        output_of(new.set_up("join", second.token()))
        new.serve().kill()
        for is_emptied in (False, True):
            if is_emptied:
                shutil.rmtree(old.data)
            before = old.log().count("another node has its name")
            self.assertNotEqual(old.start().child.wait(2 * PATIENCE_S), 0)
            self.assertGreater(old.log().count("another node has its name"), before)
        self.assertIn(new.address(), second.ok("cluster", "members"))
        new.serve()

    def test_the_keys_are_erased_only_when_the_data_is_elsewhere(self):
        first = self.founder()
        first.ok("fs", "put", "-", "/file", input=CONTENT)
        first.ok("kv", "put", "key", "value")
        self.assert_fails(self.host("stranger").ask("leave"), "is not from `sandstore init`")
        self.assert_fails(first.ask("leave"), "last voter")
        second = self.joined("second", first.token())
        self.assert_fails(second.ask("leave", "--force"), "is still a member")
        first.kill()
        self.assert_fails(second.ask("leave", "--timeout=300ms"), "Nothing was changed")
        self.assertEqual(keys_on(second), ["ca.key", "cluster.key", "second.key"])

        self.assertIn("Stop the node", first.serve().ok("leave", "--shrink"))
        first.kill()
        self.assertEqual((members_of(second), keys_on(first)), ({"second"}, []))
        self.assertEqual(second.ok("fs", "cat", "/file"), CONTENT)
        self.assertEqual(second.ok("kv", "get", "key").strip(), "value")
        self.assertIn("already left", first.ok("leave"))

        shutil.rmtree(first.data)
        output_of(first.set_up("join", second.token()))
        self.assertEqual(members_of(first.serve()), {"first", "second"})

    def test_a_host_with_a_last_replica_keeps_its_keys_after_a_forced_removal(self):
        first = self.founder(settings="SANDSTORE_COPIES=1\n")
        second = self.joined("second", first.token())
        first.ok("cluster", "promote", "second")  # A standby would copy everything.
        for number in range(24):  # Each goes to one of the two.
            first.ok("fs", "put", "-", f"/file-{number}", input=CONTENT)
        wait_until("the members are recorded", lambda: "second=" in (first.etc / "node/members").read_text())
        second.ok("cluster", "remove", "first", "--force", "--shrink")
        first.kill()
        self.assert_fails(first.ask("leave", "--timeout=5s"), "may still need this node's data")
        self.assertIn("cluster.key", keys_on(first))
        first.ok("leave", "--force")
        self.assertEqual(keys_on(first), [])


if __name__ == "__main__":
    harness.main()
