"""`init`, `join` and `leave` on hosts with a node for each drive."""
import json
import re
import signal
import subprocess

import harness
from harness import PATIENCE_S, free_ports, wait_until
from setup_kit import LISTENERS, Host, SetupTest, output_of


class Drives(SetupTest):
    def host_with_drives(self, name: str) -> Host:
        host = self.host(name)
        host.ports["listen"] = free_ports(4)
        host.settings.write_text("SANDSTORE_REPAIR_INTERVAL=500ms\n")
        return host

    def set_up(self, host: Host, *words: str) -> subprocess.CompletedProcess[str]:
        return host.ask(*words, f"--node-id={host.name}", *(f"--{flag}={host.address(flag)}" for flag in LISTENERS))

    def members(self, host: Host) -> set[str]:
        return {member["id"] for member in json.loads(host.ok("cluster", "members", "--json"))["members"]}

    def await_members(self, host: Host, names: str) -> None:
        wait_until(f"the members are {names}", lambda: self.members(host) == set(names.split()), 2 * PATIENCE_S)
        wait_until("a drive may fail", lambda: re.search("any . drive", host.ask("status").stdout), 2 * PATIENCE_S)

    def test_hosts_join_add_a_drive_rotate_keys_and_leave(self) -> None:
        first, second = self.host_with_drives("a"), self.host_with_drives("b")
        self.assertIn("TOKEN DRIVE...", output_of(self.set_up(first, "init", f"{first.data}{{1...3}}")))
        first.serve().ok("fs", "put", "-", "/kept", input="x" * 100_000)
        token = first.token()
        self.assertEqual(token.count(f":{first.ports['http-listen']}"), 1, "the drives of a host share one address")
        self.assert_fails(self.set_up(second, "join", token, f"{second.data}{{1...65}}"), "--chunk-dirs")
        output_of(self.set_up(second, "join", token, f"{second.data}{{1...2}}"))
        self.await_members(second.serve(), "a-1 a-2 a-3 b-1 b-2")
        self.assertFalse(list(self.folder.glob("*/data*/.sandstore/*key*")))

        # A directory that is listed already may be a missing mount, so a second run must not mark it.
        second.terminate()
        (second.folder / "data1").rename(second.folder / "unmounted")
        output_of(second.ask("init", f"{second.data}{{1...3}}"))
        self.assertFalse((second.folder / "data1").exists())
        (second.folder / "unmounted").rename(second.folder / "data1")
        self.await_members(second.serve(), "a-1 a-2 a-3 b-1 b-2 b-3")
        self.assertNotIn("could not start again", str(second.ask("health", "--maintenance")))

        with open(second.settings, "a") as settings:
            settings.write("SANDSTORE_REPAIR_DELAY=11m\n")
        second.child.send_signal(signal.SIGHUP)
        wait_until("every node reloads", lambda: second.log().count("repair-delay=11m") == 3)
        self.assertNotIn("Settings need a restart", second.log())

        ca = (second.etc / "ca.crt").read_text()
        first.ok("cluster", "rotate-keys", "--overlap=0s")
        self.assertNotIn(ca, (second.etc / "ca.crt").read_text())
        self.assert_fails(first.ask("leave", "--force"), "is still a member")
        first.ok("leave", "--shrink")
        first.kill()
        self.await_members(second, "b-1 b-2 b-3")
        self.assertEqual(second.ok("fs", "cat", "/kept"), "x" * 100_000)

    def test_hosts_that_were_set_up_without_drives_gain_some(self) -> None:
        first, second = self.host_with_drives("a"), self.host_with_drives("b")
        output_of(first.set_up("init"))
        self.assert_fails(first.ask("init", f"{first.data}2"), "start it first")
        first.serve().ok("fs", "put", "-", "/kept", input="x" * 100_000)
        output_of(second.set_up("join", first.token()))
        second.serve()
        wait_until("it has recorded the members", (second.etc / "node/members").exists)
        for host, members in (first, "a a-2 a-3 b"), (second, "a a-2 a-3 b b-2 b-3"):
            host.ok("init", f"{host.data}{{2...3}}")
            host.terminate()
            self.await_members(host.serve(), members)
            self.assertNotIn("could not start again", str(host.ask("health", "--maintenance")))
        self.assertIn("Nothing was changed", first.ok("init", f"{first.data}{{2...3}}"))
        first.ok("leave", "--shrink")
        first.kill()
        self.await_members(second, "b b-2 b-3")
        self.assertEqual(second.ok("fs", "cat", "/kept"), "x" * 100_000)


if __name__ == "__main__":
    harness.main(private_network=True)
