"""Hosts with their drives, on three servers in MinIO's distributed form."""
import os
from pathlib import Path

from browser_kit import ROOT_KEY, ConsoleTest, free_port, wait_until
from harness import PATIENCE_S, SANDSTORE, Process, clean_environment, http_get
from layout_cases import SCREENS, SCREENSHOTS


class Hosts(ConsoleTest):
    def start_hosts(self) -> list[Process]:
        port, console = free_port(), free_port()
        hosts = []
        for number in (1, 2, 3):
            address = f"127.0.0.{number}"
            command = [SANDSTORE, "server", f"--address={address}:{port}", f"--console-address={address}:{console}",
                       *(f"http://127.0.0.{each}:{port}{self.folder}/h{each}/data{{1...2}}" for each in (1, 2, 3))]
            hosts.append(Process(address, command, f"{self.folder}/{number}.log", clean_environment(
                MINIO_ROOT_USER=ROOT_KEY[0], MINIO_ROOT_PASSWORD=ROOT_KEY[1], HOME=str(self.folder))))
            self.addCleanup(hosts[-1].start().kill)
        self.origins.append(f"http://127.0.0.1:{console}")
        # The verdict changes while a new cluster settles.
        checks = (f"{self.origins[-1]}/health?maintenance",
                  f"http://127.0.0.1:{port}/minio/health/cluster?maintenance=true")
        wait_until("the host may be stopped", lambda: all(http_get(url, 15)[0] == 200 for url in checks),
                   4 * PATIENCE_S)
        return hosts

    def look(self, name: str) -> None:
        browser = self.page.browser
        for screen, (width, height, theme) in SCREENS.items():
            browser.resize(width, height)
            browser.prefer(prefers_color_scheme=theme)
            if SCREENSHOTS:
                browser.screenshot(f"{SCREENSHOTS}/{name}-{screen}.png")
            self.assertFalse(self.page.flaws(), f"{name}-{screen}")
        browser.devtools("Emulation.clearDeviceMetricsOverride")

    def test_hosts_show_their_drives_and_what_to_do_about_a_failure(self) -> None:
        hosts, page = self.start_hosts(), self.page
        self.open(self.origins[-1])
        page.log_in(ROOT_KEY)
        page.sees("Any 2 drives or any 1 host may still fail")
        page.sees("2 of 2 drives ready", ".badge")

        drive = Path(self.folder, "h2", "data2")
        os.rename(drive / ".sandstore", self.folder / "lost")
        page.sees("1 of 2 drives ready", ".badge")
        page.go("nodes")
        page.sees(f"touch {drive}/new-disk", "code")
        page.sees("The whole host is not safe to stop")
        self.look("hosts-drive-offline")

        os.rename(self.folder / "lost", drive / ".sandstore")
        wait_until("the drive is back", lambda: http_get(f"{self.origins[-1]}/health", 15)[0] == 200, 4 * PATIENCE_S)
        hosts[2].kill()
        page.sees("No drive of this host responds")
        self.look("hosts-host-down")
        page.go("overview")
        page.sees("is down, with 2 drives", ".problems")
        self.look("hosts-overview")
